"""All certificates have expired. The members keep running, and one run renews the certificates."""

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
#: Lifetime of the short certificates, in seconds. Building a lab and replacing its certificates takes half as long.
LIFE_S = 300
#: A sitecustomize module that shortens the lifetime of long-lived certificates, and changes nothing else.
SHORT_LIFETIME = """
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
def expire_certificates(lab: Lab, tmp_path_factory: pytest.TempPathFactory) -> Callable[[], pymysql.Connection[Any]]:
    """Return a function that issues short-lived certificates and waits until they expire.

    The function returns a connection that was opened before the expiry.
    """
    folder = tmp_path_factory.mktemp("year")
    (folder / "sitecustomize.py").write_text(SHORT_LIFETIME.format(life=LIFE_S))
    path = os.pathsep.join(filter(None, [str(folder), os.environ.get("PYTHONPATH", "")]))

    def expire() -> pymysql.Connection[Any]:
        for file in (lab.folder / "pki").glob("*/*.pem"):
            if not file.stem.startswith("ca"):
                file.unlink()
        lab.book("run", env={"PYTHONPATH": path}).expect(0)
        opened = connect(lab, "y1")
        # The certificates that are signed last are deployed last, and expire last.
        until(
            lambda: lab.book("status").out.count("expired within the last day") == len(PURPOSES),
            timeout=LIFE_S + BOUND_S,
            pause=5,
        )
        return opened

    return expire


def containers(lab: Lab) -> dict[str, str]:
    return {node: lab.machine(node).sh(f"docker ps -q --filter name=galera_{node}").strip() for node in NODES}


def states(lab: Lab) -> set[str]:
    """Return the members' states, queried as root inside each container."""
    query = "SHOW STATUS LIKE 'wsrep_local_state_comment'"
    return {
        lab.machine(node).sh(f'docker exec {container} mariadb -N -e "{query}"').split()[-1]
        for node, container in containers(lab).items()
    }


def assert_renewed(lab: Lab) -> None:
    """Assert that the cluster is healthy, and that another run changes nothing."""
    assert states(lab) == {"Synced"}
    status = lab.book("status").expect(0).out
    assert "expired" not in status.replace(str(lab.home), "")
    lab.book("verify").expect(0)
    lab.book("run").expect(0)
    assert lab.summary()["changes"] == 0


def test_members_keep_running_with_expired_certificates_and_status_reports_the_expiry(
    lab: Lab, expire_certificates: Callable[[], pymysql.Connection[Any]]
) -> None:
    with contextlib.closing(expire_certificates()) as opened, opened.cursor() as cursor:
        before = containers(lab)
        cursor.execute("CREATE TABLE kept (number INT PRIMARY KEY)")
        with pytest.raises(pymysql.OperationalError, match="certificate has expired"):
            ask(lab, "y1", "SELECT 1")
        # Wait longer than Swarm tolerates an unhealthy container.
        threading.Event().wait(90)
        cursor.execute("INSERT INTO kept VALUES (1)")
    assert containers(lab) == before
    assert states(lab) == {"Synced"}
    lab.book("status").expect(0, "swarmbook run PARAMS")
    lab.book("verify").refused(1, "swarmbook run PARAMS")


def test_one_run_renews_all_certificates(lab: Lab) -> None:
    lab.ensure_built()
    assert ask(lab, "y2", "SELECT number FROM kept") == [(1,)]
    assert_renewed(lab)


def test_a_run_recovers_machines_that_restart_with_expired_certificates(
    lab: Lab, expire_certificates: Callable[[], pymysql.Connection[Any]]
) -> None:
    lab.ensure_built()
    ask(lab, "y1", "CREATE OR REPLACE TABLE kept (number INT PRIMARY KEY)")
    expire_certificates().close()
    for node in NODES:
        lab.docker.api.kill(lab.machine(node).container)
    lab.book("run").expect(0)
    assert ask(lab, "y2", "SELECT COUNT(*) FROM kept") == [(0,)]
    assert_renewed(lab)
