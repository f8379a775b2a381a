"""A standby takes over from its source, on two single-node clusters. test_standby.py has the longer cases."""

import pytest

from .conftest import until
from .pages import commands_of, type_commands
from .test_standby import LabPair, rows, takes_writes, write
from .writer import SQL


@pytest.fixture
def both(make_lab, request):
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
    for part in (source, standby, both):
        request.addfinalizer(part.close)
    both.ensure_built()
    write(source, "CREATE TABLE kept (number INT PRIMARY KEY)", "INSERT INTO kept VALUES (1)")
    standby.book("restore", "--of", source.name, "--yes").expect(0)
    standby.book("standby").expect(0)
    until(lambda: rows(standby, ["s1"]) == [[1]])
    return both


def test_a_takeover_keeps_every_commit_and_leaves_one_writer(both):
    source = both.first
    standby = both.second
    standby.book("standby", "--take-over", "lost", "--yes").refused(3, "swarmbook explain standby-lags")
    assert (takes_writes(source), takes_writes(standby)) == (["o1"], [])

    source.book("alter", "CREATE INDEX online ON kept (number)", "--max-pause", "0").expect(0, "online index")
    write(source, "INSERT INTO kept VALUES (2)")
    standby.book("standby", "--take-over", "switch", "--yes").expect(0)
    assert (takes_writes(source), takes_writes(standby)) == ([], ["s1"])
    write(standby, "INSERT INTO kept SELECT MAX(number) + 1 FROM kept FORCE INDEX (online)")
    assert (rows(source, ["o1"]), rows(standby, ["s1"])) == ([[1, 2]], [[1, 2, 3]])


@pytest.mark.long
def test_the_manual_makes_a_lost_source_the_standby(both):
    near = both.first
    far = both.second
    near.machine("o1").stop()
    far.book("standby", "--take-over", "lost", "--yes").expect(0)
    write(far, "INSERT INTO kept VALUES (2)")
    near.machine("o1").start()
    both.routes()
    until(lambda: near.book("status").code == 0, pause=3)
    write(near, "INSERT INTO kept VALUES (99)")

    names = {
        "params/near.yaml": near.file(),
        "params/far.yaml": far.file(),
        "--of near": f"--of {near.name}",
        "--of far": f"--of {far.name}",
        "# asks for RESTORE": "--yes",
    }
    backup, *repair = commands_of("standby.md", "Make a lost source the standby", names)
    type_commands(near, [backup])
    near.params["standby_of"] = far.file()
    near.file()
    type_commands(near, repair)
    write(far, "INSERT INTO kept VALUES (3)")
    until(lambda: rows(near, ["o1"]) == [[1, 2, 3]], timeout=60, pause=1)
    assert takes_writes(near) == []
    assert "99" in far.book("sql", "--root", "SELECT number FROM rescue.kept").expect(0).out

    names["--take-over switch"] = "--take-over switch --yes"
    type_commands(near, commands_of("standby.md", "Switch back", names))
    write(near, "INSERT INTO kept VALUES (4)")
    until(lambda: rows(far, ["s1"]) == [[1, 2, 3, 4]], timeout=60, pause=1)
