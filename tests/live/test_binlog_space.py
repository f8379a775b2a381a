"""A default cluster with a small disk, under writes that would fill it with binary logs."""

import pytest

from .conftest import until
from .writer import ask

pytestmark = pytest.mark.long
WRITER = 3307
DISK_MB = 2048
RESERVE_MB = 512
DATA = "/srv/small"


@pytest.fixture
def lab(make_lab):
    return make_lab(
        ["b1"], defaults=True, swarm_managers=1, endpoint_writer_port=WRITER, mariadb_data_path=DATA, with_backups=False
    )


def test_binary_logs_do_not_fill_the_disk(lab):
    lab.book("run", "--to", "06").expect(0)
    machine = lab.machine("b1")
    machine.sh(f"mkdir -p {DATA} && mount -t tmpfs -o size={DISK_MB}m,mode=755 tmpfs {DATA}")
    lab.ensure_built()
    ask(lab, "b1", "CREATE TABLE churn (id INT PRIMARY KEY, v LONGBLOB) SELECT 1 AS id", at=WRITER)
    lab.book("backup").expect(0)

    # Each update logs 16 MB: the old value and the new one.
    for number in range(2 * DISK_MB // 16):
        ask(lab, "b1", "UPDATE churn SET v = REPEAT(%s, 2 << 20)", f"{number:04}", at=WRITER)
    until(lambda: int(machine.sh(f"df -m --output=avail {DATA} | tail -n 1")) >= RESERVE_MB)
    assert ask(lab, "b1", "SELECT LEFT(v, 4) FROM churn", at=WRITER) == [(b"0255",)]
    lab.book("status").expect(1, "swarmbook explain binlogs-purged")
    assert "gap" in lab.book("archive").output
