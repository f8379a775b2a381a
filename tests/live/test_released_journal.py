"""A cluster built by release 0.3.0 or 0.4.0 upgrades in place, and keeps its recorded schema changes and its archive."""

import pytest

from .releases import Release
from .test_endpoint import NODES, WRITER, writer
from .test_released_production import as_root, member_image
from .writer import SQL, ask, written

pytestmark = pytest.mark.long


@pytest.mark.parametrize("commit", ["1ee201f", "21342cd"])
def test_the_cluster_its_journal_and_its_archive_survive_the_upgrade(commit, make_lab, tmp_path):
    lab = make_lab(NODES, mariadb_port=SQL, with_endpoint=True, endpoint_writer_port=WRITER, mariadb_binlog_days=1)
    release = Release(commit, lab, tmp_path)
    release.swarmbook("run")
    ask(lab, "e1", "CREATE TABLE kept (id INT PRIMARY KEY, n INT) SELECT 1 id, 1 n", at=WRITER)
    release.swarmbook("backup")
    # An index without a name would be added again by every repetition.
    (lab.home / "change.sql").write_text("ALTER TABLE kept ADD INDEX (n);\n")
    changes = [("--file", "change.sql"), ("ALTER TABLE kept ADD INDEX (n, id)",)]
    for change in changes:
        release.swarmbook("alter", *change)
    ask(lab, "e1", "INSERT INTO kept VALUES (2, 2)", at=WRITER)
    ((gtid,),) = ask(lab, "e1", "SELECT @@gtid_binlog_pos", at=WRITER)
    ask(lab, "e1", "INSERT INTO kept VALUES (3, 3)", at=WRITER)
    release.swarmbook("archive")
    definition = ask(lab, "e1", "SHOW CREATE TABLE kept")
    images = {node: member_image(lab, node) for node in NODES}

    with written(lab, NODES, NODES, pause=0.2):
        lab.book("run").expect(0)
    for change in changes:
        lab.book("alter", *change).expect(0, "--again")
    for node in NODES:
        assert member_image(lab, node) not in ("", images[node])
        assert ask(lab, node, "SHOW CREATE TABLE kept") == definition
    lab.book("restore", "--only", "app.kept", "--to", gtid).expect(0)
    assert as_root(lab, writer(lab), "SELECT id FROM app_restored.kept ORDER BY id").split() == ["1", "2"]
    lab.swarmbook("audit", f"runs/{lab.name}").expect(0)
    lab.close()
