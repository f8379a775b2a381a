"""A cluster built by release 0.2.0 upgrades in place."""

import pytest

from swarmbook.components.galera.replication_source import gtid_domain_id
from swarmbook.params import Params

from .releases import Release, member_image
from .writer import SQL, ask, written

pytestmark = pytest.mark.long

RELEASE = "edee5f5"
NODES = ["u1", "u2"]


def test_a_released_cluster_upgrades_without_losing_a_commit(make_lab, tmp_path):
    lab = make_lab(NODES, swarm_managers=1, mariadb_port=SQL)
    release = Release(RELEASE, lab, tmp_path)
    release.swarmbook("run")
    first_run = lab.runs[-1]
    for verb in ("plan", "run"):
        lab.swarmbook(verb, release.file()).refused(2, "with_endpoint: false", "mariadb_sizing: manual")
    lab.swarmbook("status", release.file()).expect(1, "Every member accepts writes", "galera_backup_u1")
    ask(lab, "u1", "CREATE TABLE kept (id INT PRIMARY KEY) SELECT seq AS id FROM seq_1_to_2")
    images = {node: member_image(lab, node) for node in NODES}
    with written(lab, NODES, NODES, pause=0.25):
        lab.book("run").expect(0)
    for node in NODES:
        assert member_image(lab, node) not in ("", images[node])
        assert ask(lab, node, "SELECT id FROM kept ORDER BY id") == [(1,), (2,)]
    lab.params |= {"with_endpoint": True, "mariadb_binlog_days": 7, "mariadb_sizing": "auto", "with_backups": None}
    lab.book("run").expect(0)
    query = "SELECT @@read_only, @@log_bin, @@global.wsrep_sync_wait, @@global.auto_increment_increment"
    assert sorted(ask(lab, node, query)[0] for node in NODES) == [(0, 1, 1, 1), *[(1, 1, 1, 1)] * (len(NODES) - 1)]
    domain = gtid_domain_id(Params(cluster=lab.name))
    assert {ask(lab, node, "SELECT @@gtid_binlog_pos")[0][0].partition("-")[0] for node in NODES} == {str(domain)}
    lab.book("sql", "INSERT INTO kept VALUES (3); DROP TABLE kept").expect(0)
    lab.book("restore", "--only", "app.kept", "--into", "app").expect(0)
    assert ask(lab, "u2", "SELECT id FROM kept ORDER BY id") == [(1,), (2,), (3,)]
    lab.swarmbook("audit", str(first_run)).expect(0)
