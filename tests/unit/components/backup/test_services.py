"""The name of the backup schedulers' stack."""

import pytest

from swarmbook.base.errors import UsageError
from swarmbook.components.backup.services import backup_stack
from swarmbook.params import Params, load_params


def test_the_backup_stack_name_cannot_collide_with_a_valid_database_name(tmp_path):
    file = tmp_path / "lab.yaml"
    file.write_text("mariadb_cluster_name: galera-backup\n")
    assert load_params(str(file)).mariadb_cluster_name == "galera-backup"

    file.write_text(f"mariadb_cluster_name: {backup_stack(Params())}\n")
    with pytest.raises(UsageError, match="mariadb_cluster_name"):
        load_params(str(file))
