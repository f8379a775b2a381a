"""A standby takes over from its source, on two single-node clusters. test_standby.py has the longer cases."""

from .conftest import until
from .test_standby import LabPair, rows, takes_writes, write
from .writer import SQL


def test_a_takeover_keeps_every_commit_and_leaves_one_writer(make_lab, request):
    common = {
        "swarm_managers": 1,
        "lab_disk_gb": 4,
        "mariadb_port": SQL,
        "mariadb_binlog_days": 1,
        "with_endpoint": True,
    }
    source = make_lab(["o1"], **common)
    standby = make_lab(
        ["s1"],
        beside=source,
        **common,
        standby_of=source.file(),
        backup_repository=f"backups/{source.name}",
        backup_password=f"file:{source.folder}/secrets/backup-password",
        mariadb_password=f"file:{source.folder}/secrets/galera-password",
    )
    both = LabPair(source, standby, f"zz-{source.name}")
    request.addfinalizer(both.close)
    both.ensure_built()
    write(source, "CREATE TABLE kept (number INT PRIMARY KEY)", "INSERT INTO kept VALUES (1)")
    standby.book("restore", "--of", source.name, "--yes").expect(0)
    standby.book("standby").expect(0)
    until(lambda: rows(standby, ["s1"]) == [[1]])

    standby.book("standby", "--take-over", "lost", "--yes").refused(3, "swarmbook explain standby-lags")
    assert (takes_writes(source), takes_writes(standby)) == (["o1"], [])

    source.book("alter", "CREATE INDEX online ON kept (number)", "--max-pause", "0").expect(0, "online index")
    write(source, "INSERT INTO kept VALUES (2)")
    standby.book("standby", "--take-over", "switch", "--yes").expect(0)
    assert (takes_writes(source), takes_writes(standby)) == ([], ["s1"])
    write(standby, "INSERT INTO kept SELECT MAX(number) + 1 FROM kept FORCE INDEX (online)")
    assert (rows(source, ["o1"]), rows(standby, ["s1"])) == ([[1, 2]], [[1, 2, 3]])
