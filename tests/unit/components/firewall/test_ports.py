"""Finding the owner of a port. docker-proxy listens before its container runs, which is not a conflict."""

import os
import shlex
import subprocess
from pathlib import Path
from typing import cast

import pytest

from swarmbook.components.firewall.ports import port_owner_script
from swarmbook.components.galera.probe import member_probe
from swarmbook.params import Params
from swarmbook.params.phase_view import PhaseView

PROXY = 'LISTEN 0 4096 0.0.0.0:3306 0.0.0.0:* users:(("docker-proxy",pid=18743,fd=4))'
SERVER = 'LISTEN 0 80 0.0.0.0:3306 0.0.0.0:* users:(("mysqld",pid=9,fd=4))'


def find_owner(tmp_path: Path, listens: str, publishes: str, code: int = 0) -> str:
    """Run the script with the given output from ``ss`` and ``docker ps``."""
    for name, answer in (("ss", listens), ("docker", publishes)):
        program = tmp_path / name
        exit_code = code if name == "docker" else 0
        program.write_text(f"#!/bin/sh\nprintf %s {shlex.quote(answer)}\nexit {exit_code}\n")
        program.chmod(0o755)
    script = str(port_owner_script(3306, "galera_sw1"))
    result = subprocess.run(
        ["bash", "-euo", "pipefail", "-c", script],
        env={**os.environ, "PATH": f"{tmp_path}:{os.environ['PATH']}"},
        capture_output=True,
        text=True,
        timeout=20,
        check=True,
    )
    assert not result.stderr
    return result.stdout.strip()


@pytest.mark.parametrize(
    ("listens", "publishes", "expected"),
    [
        ("", "", ""),
        (f"{SERVER}\n", "", SERVER),
        # The swarm is starting the member's container: the proxy listens, but the container is not running yet.
        (f"{PROXY}\n", "", ""),
        # The container started between the two commands.
        (f"{PROXY}\n", "galera_sw1.1.5w19f29pdgwh galera_sw1\n", ""),
        (f"{PROXY}\n", "shop-db \n", "shop-db"),
        (f"{PROXY}\n", "shop_db.1.x shop_db\n", "shop_db.1.x"),
        # A container that is only named like the member's service does not belong to the cluster.
        (f"{PROXY}\n", "galera_sw1 \n", "galera_sw1"),
    ],
    ids=["free", "a-server", "starts", "started", "a-container", "a-service", "by-name"],
)
def test_a_port_is_reported_as_taken_only_if_another_service_listens_on_it(
    tmp_path: Path, listens: str, publishes: str, expected: str
) -> None:
    owner = find_owner(tmp_path, listens, publishes)
    assert expected in owner and bool(owner) == bool(expected)


def test_the_proxy_is_reported_as_owner_if_the_engine_does_not_respond(tmp_path: Path) -> None:
    assert find_owner(tmp_path, f"{PROXY}\n", "", code=1) == PROXY


def test_a_member_can_be_probed_without_the_port_parameter() -> None:
    declared = set(Params.model_fields) - {"mariadb_port"}
    params = cast(Params, PhaseView(Params(), "21", declared))
    assert "docker-proxy" not in str(member_probe(params, "sw1", port=False).script)
    with pytest.raises(AttributeError, match="mariadb_port"):
        member_probe(params, "sw1")
