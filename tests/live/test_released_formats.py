"""One node runs the releases 0.2.0 to 0.5.0 in turn, and this version then uses what each of them has stored.

test_released_cluster.py covers release 0.1.0. The tests run in order.
"""

import time
from types import SimpleNamespace

import pytest

from .production import WRITER, archived, outside_servers, parameters
from .releases import Release, as_root, member_image, restore_kit
from .writer import SQL, ask

pytestmark = [pytest.mark.long, pytest.mark.timeout(3600)]

NODE = "f1"
RELEASES = [
    "edee5f5",  # 0.2.0: scheduled backups, the commit index and the recovery kit
    "1ee201f",  # 0.3.0: the sharded archive and the first journal
    "21342cd",  # 0.4.0: the second journal
    "f84af49e",  # 0.5.0: the archive's fingerprints and the third journal
]
WITH_JOURNAL = RELEASES[1:]
#: A target time has a resolution of one second, and the members record their position once a second.
MARGIN_S = 3


@pytest.fixture(scope="module")
def outside(docker_engine, tmp_path_factory):
    with outside_servers(docker_engine, tmp_path_factory.mktemp("outside")) as servers:
        yield servers


def app(lab, statement):
    return ask(lab, NODE, statement, at=WRITER)


def schema_changes(lab, commit):
    """Return the arguments of two changes. Each adds an index without a name, which a repetition would add again."""
    (lab.home / f"{commit}.sql").write_text(f"ALTER TABLE t_{commit} ADD INDEX (n);\n")
    return [("--file", f"{commit}.sql"), (f"ALTER TABLE t_{commit} ADD INDEX (n, id)",)]


@pytest.fixture(scope="module")
def released(outside, make_lab, tmp_path_factory):
    """A lab in which each release has added a row to `kept`. ``times`` holds a time just after each row's commit."""
    lab = make_lab([NODE], swarm_managers=1, mariadb_port=SQL, **parameters(outside) | {"with_watch": False})
    kit = outside.folder / "kit"
    times = {}
    for number, commit in enumerate(RELEASES, 1):
        release = Release(commit, lab, tmp_path_factory.mktemp("release"))
        release.swarmbook("run")
        app(lab, "CREATE TABLE IF NOT EXISTS kept (id INT PRIMARY KEY)")
        app(lab, f"INSERT INTO kept VALUES ({number})")
        time.sleep(MARGIN_S)
        times[commit] = time.strftime("%FT%T", time.gmtime())
        time.sleep(MARGIN_S)
        if commit in WITH_JOURNAL:
            app(lab, f"CREATE TABLE t_{commit} (id INT PRIMARY KEY, n INT)")
            for change in schema_changes(lab, commit):
                release.swarmbook("alter", *change)
        else:
            release.swarmbook("export-kit", "--to", str(outside.folder / "colleague.pub"), "--out", str(kit))
        archived(lab)
    return SimpleNamespace(lab=lab, kit=kit, times=times)


def test_the_upgraded_cluster_continues_its_archive(released):
    lab = released.lab
    image = member_image(lab, NODE)
    lab.book("run").expect(0)
    assert member_image(lab, NODE) not in ("", image)
    app(lab, f"INSERT INTO kept VALUES ({len(RELEASES) + 1})")
    assert archived(lab).scheduled


@pytest.mark.parametrize("commit", WITH_JOURNAL)
def test_a_released_schema_change_is_not_repeated(released, commit):
    lab = released.lab
    definition = app(lab, f"SHOW CREATE TABLE t_{commit}")
    for change in schema_changes(lab, commit):
        lab.book("alter", *change).expect(0, "--again")
    assert app(lab, f"SHOW CREATE TABLE t_{commit}") == definition


@pytest.mark.parametrize(("row", "commit"), list(enumerate(RELEASES, 1)))
def test_a_released_archive_restores_to_an_exact_time(released, row, commit):
    lab = released.lab
    restore = lab.book("restore", "--only", "app.kept", "--into", f"copy{row}", "--to", released.times[commit])
    assert "WARNING: the archive" not in restore.expect(0).output
    restored = as_root(lab, NODE, f"SELECT id FROM copy{row}.kept ORDER BY id")
    assert list(map(int, restored.split())) == list(range(1, row + 1))


def test_the_records_of_all_releases_verify_together(released):
    released.lab.swarmbook("audit", f"runs/{released.lab.name}").expect(0)


def test_the_oldest_kit_restores_the_commits_of_every_release(released, outside, make_lab):
    archived(released.lab)
    released.lab.book("cancel", "--yes").expect(0)
    new = make_lab([NODE])
    restore_kit(new, released.kit, outside.folder / "colleague")
    assert app(new, "SELECT id FROM kept ORDER BY id") == [(1,), (2,), (3,), (4,), (5,)]
