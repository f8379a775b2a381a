"""No one has run the book for a year: every certificate has ended. What serves goes on, and one run heals the rest."""

from __future__ import annotations

import contextlib
import os
import threading
from collections.abc import Callable
from typing import Any

import pymysql
import pytest

from .conftest import BOUND_S, Lab, until
from .writer import SQL, ask, connect

pytestmark = pytest.mark.long
NODES = ["y1", "y2", "y3"]
PURPOSES = ("engine", "consul", "replication", "database")
#: Seconds for which the first certificates hold: a lab is built, and its certificates are replaced, in half of that.
LIFE_S = 300
#: A year that passes in minutes: where the book signs for a year, it signs for this long. All else is as it always is.
YEAR = """
import datetime
from swarmbook.state import pki

signed = pki.CertificateAuthority.sign

def sign(self, name, names, use, life):
    return signed(self, name, names, use, datetime.timedelta(seconds={life}) if life.days > 1 else life)

pki.CertificateAuthority.sign = sign
"""


@pytest.fixture(scope="module")
def lab(make_lab: Callable[..., Lab]) -> Lab:
    return make_lab(NODES, lab_disk_gb=3, mariadb_port=SQL, certificate_renew_days=0)


@pytest.fixture(scope="module")
def a_year(lab: Lab, tmp_path_factory: pytest.TempPathFactory) -> Callable[[], pymysql.Connection[Any]]:
    """Runs the book, and lets a year pass; returns a connection that was opened before its end."""
    folder = tmp_path_factory.mktemp("year")
    (folder / "sitecustomize.py").write_text(YEAR.format(life=LIFE_S))
    path = os.pathsep.join(filter(None, [str(folder), os.environ.get("PYTHONPATH", "")]))

    def passes() -> pymysql.Connection[Any]:
        for file in (lab.folder / "pki").glob("*/*.pem"):
            if not file.stem.startswith("ca"):
                file.unlink()
        lab.book("run", env={"PYTHONPATH": path}).expect(0)
        opened = connect(lab, "y1")
        # What was signed last is deployed last, and ends last.
        until(
            lambda: lab.book("status").out.count("expired within the last day") == len(PURPOSES),
            timeout=LIFE_S + BOUND_S,
            pause=5,
        )
        return opened

    return passes


def containers(lab: Lab) -> dict[str, str]:
    return {node: lab.machine(node).sh(f"docker ps -q --filter name=galera_{node}").strip() for node in NODES}


def states(lab: Lab) -> set[str]:
    """What root hears in each member's container."""
    query = "SHOW STATUS LIKE 'wsrep_local_state_comment'"
    return {
        lab.machine(node).sh(f'docker exec {container} mariadb -N -e "{query}"').split()[-1]
        for node, container in containers(lab).items()
    }


def renewed(lab: Lab) -> None:
    """All is as it was a year ago, and another run finds nothing to do."""
    assert states(lab) == {"Synced"}
    assert "expired" not in lab.book("status").expect(0).out
    lab.book("verify").expect(0)
    lab.book("run").expect(0)
    assert lab.summary()["changes"] == 0


def test_what_serves_goes_on_and_says_so(lab: Lab, a_year: Callable[[], pymysql.Connection[Any]]) -> None:
    with contextlib.closing(a_year()) as opened, opened.cursor() as cursor:
        before = containers(lab)
        cursor.execute("CREATE TABLE kept (number INT PRIMARY KEY)")
        with pytest.raises(pymysql.OperationalError, match="certificate has expired"):
            ask(lab, "y1", "SELECT 1")
        # Longer than the swarm gives a container that is not healthy.
        threading.Event().wait(90)
        cursor.execute("INSERT INTO kept VALUES (1)")
    assert containers(lab) == before
    assert states(lab) == {"Synced"}
    lab.book("status").expect(0, "To renew the expired certificates: swarmbook run PARAMS")
    lab.book("verify").refused(1, "swarmbook run PARAMS")


def test_one_run_renews_all(lab: Lab) -> None:
    lab.need()
    assert ask(lab, "y2", "SELECT number FROM kept") == [(1,)]
    renewed(lab)


def test_machines_that_come_back_after_their_certificates_have_ended(
    lab: Lab, a_year: Callable[[], pymysql.Connection[Any]]
) -> None:
    lab.need()
    ask(lab, "y1", "CREATE OR REPLACE TABLE kept (number INT PRIMARY KEY)")
    a_year().close()
    for node in NODES:
        lab.docker.api.kill(lab.machine(node).container)
    lab.book("run").expect(0)
    assert ask(lab, "y2", "SELECT COUNT(*) FROM kept") == [(0,)]
    renewed(lab)
