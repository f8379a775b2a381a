"""A rolling upgrade from MariaDB 10.11 to 11.8 under load. A downgrade is refused.

Both images are built here, from Debian 12 and Debian 13.
"""

import json
import signal
from collections.abc import Callable
from typing import Any

import pytest

from .conftest import Lab

pytestmark = pytest.mark.long
NODES = ["u1", "u2", "u3"]
OLD = {"mariadb_version": "10.11"}


@pytest.fixture(scope="module")
def lab(make_lab: Callable[..., Lab]) -> Lab:
    """A lab with an endpoint. :func:`built` builds it with the older MariaDB series."""
    return make_lab(NODES, with_endpoint=True)


def built(lab: Lab) -> None:
    lab.ensure_built(lambda: lab.book("run", **OLD))


def member_sql(lab: Lab, node: str, sql: str) -> str:
    return lab.machine(node).sh(
        f'docker exec $(docker ps -q --filter name=galera_{node}) mariadb -u root -N -B -e "{sql}"'
    )


def status(lab: Lab, node: str) -> dict[str, Any]:
    found: dict[str, Any] = json.loads(
        lab.machine(node).sh(f"docker exec $(docker ps -q --filter name=galera_{node}) galera-status")
    )
    return found


def missing_edits(lab: Lab) -> list[str]:
    """Return the Dockerfile's edits that are missing from a member's SST script.

    If Debian changes the script so that an edit no longer applies, the image build prints a note but does not fail.
    """
    script = lab.machine("u1").sh(
        "docker exec $(docker ps -q --filter name=galera_u1) cat /usr/bin/wsrep_sst_mariabackup"
    )
    edits = ("*retry=*", "GALERA_STAY_S", "socat -b 65536 -u openssl-listen", "socat -b 65536 -u stdio openssl-connect")
    return [edit for edit in edits if edit not in script]


def test_a_cluster_is_built_with_the_older_series(lab: Lab) -> None:
    built(lab)
    assert not missing_edits(lab)
    for node in NODES:
        assert status(lab, node)["version"].startswith("10.11."), node
    assert sum(status(lab, node)["writer"] for node in NODES) == 1
    lab.book("plan", "--check", **OLD).expect(0)


def test_a_backup_from_another_mariadb_series_is_refused(lab: Lab) -> None:
    """The backup itself is valid: it passes a test restore on the series that made it."""
    built(lab)
    lab.book("backup", "--verify", **OLD).expect(0)
    lab.book("restore", "--snapshot", "latest").refused(
        2, "MariaDB 10.11", "swarmbook explain snapshot-of-another-series"
    )


def test_members_are_upgraded_one_after_the_other_and_nothing_is_lost(lab: Lab) -> None:
    built(lab)
    member_sql(
        lab,
        "u1",
        "CREATE TABLE app.kept (id INT PRIMARY KEY, text VARCHAR(20)); INSERT INTO app.kept VALUES (7, 'seven')",
    )
    application = lab.start("use", "--seconds", "900", "--json")
    application.until(
        lambda: any(
            "acknowledged" in path.read_text() for path in (lab.home / "use" / lab.name).glob("*/writer-*.jsonl")
        )
    )
    lab.book("run", "--only", "07").expect(0)
    for node in NODES:
        found = status(lab, node)
        assert found["version"].startswith("11.8."), node
        assert (found["state_comment"], found["cluster_size"]) == ("Synced", 3)
        assert member_sql(lab, node, "SELECT text FROM app.kept") == "seven"
        log = lab.machine(node).sh(
            f"docker logs $(docker ps -q --filter name=galera_{node}) 2>&1 | grep -c 'upgrading the system tables to MariaDB 11.8'"
        )
        assert log == "1", node
    done = application.send(signal.SIGINT).expect(0)
    found = json.loads(done.out[done.out.index("{\n") :])
    assert found["holds"] and not found["wrong"] and not found["undone"], done
    assert len(found["writers"]) == 2, "the writer must be upgraded last, with one handover"
    assert not missing_edits(lab)
    lab.book("run").expect(0)
    lab.book("plan", "--check").expect(0)


def test_a_downgrade_is_refused(lab: Lab) -> None:
    built(lab)
    if status(lab, "u1")["version"].startswith("10.11."):
        lab.book("run", "--only", "07").expect(0)
    before = {node: status(lab, node)["version"] for node in NODES}
    lab.book("run", **OLD).refused(2, "swarmbook explain no-downgrade")
    assert {node: status(lab, node)["version"] for node in NODES} == before
