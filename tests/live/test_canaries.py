"""Secrets must not appear in any record, log or process list, even when a failing init script prints them.

The search excludes the places where the operator put the secrets: the environment variables and files that the
parameters refer to, and the init script itself.
"""

import base64
import json
import os
import uuid
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

import pytest

from swarmbook.base.secrets import Secret
from swarmbook.components.galera.users import ED25519, password_hash

from ..canaries import files_below, search
from .conftest import Done, Lab, Watch

pytestmark = pytest.mark.long
NODE = "c1"
APP = "canary-app <51>&'q\"/+x"
#: The password's hash, which would allow offline guessing.
APP_HASH = password_hash(ED25519, Secret("app", APP))
TOKEN = str(uuid.UUID("ca4a51e5-0053-4053-8053-000000000053"))
GOSSIP = base64.b64encode(b"canary gossip 54, 32 bytes long!").decode()
CANARIES = (APP, TOKEN, GOSSIP)
ENV = {"CANARY_APP": APP, "CANARY_TOKEN": TOKEN}

#: An init script that prints the password in several encodings and the other secrets, and exits with CODE.
#: It prints no account statement, because those are masked whether or not their password is known.
SCRIPT = """value=$(cat <<'END'
PASSWORD
END
)
echo "the password is $value"
printf 'x%s' "$value" | base64 -w 0; echo
printf '%s' "$value" | od -An -v -tx1 | tr -d ' \\n'; echo
echo 'TOKEN GOSSIP'
echo 'ERROR: reported all I know'
exit CODE
"""


def write_init_script(lab: Lab, code: int) -> None:
    folder = lab.home / "init"
    folder.mkdir(exist_ok=True)
    (folder / "10-talks.sh").write_text(
        SCRIPT.replace("PASSWORD", APP).replace("TOKEN", TOKEN).replace("GOSSIP", GOSSIP).replace("CODE", str(code))
    )


@pytest.fixture(scope="module")
def lab(make_lab: Callable[..., Lab]) -> Lab:
    lab = make_lab(
        [NODE],
        swarm_managers=1,
        lab_disk_gb=3,
        mariadb_port=0,
        mariadb_init_scripts="init",
        mariadb_password="env:CANARY_APP",
        consul_management_token="env:CANARY_TOKEN",
        consul_gossip_key="file:by-file/gossip",
    )
    (lab.home / "by-file").mkdir()
    (lab.home / "by-file" / "gossip").write_text(GOSSIP + "\n")
    return lab


def node_outputs(lab: Lab) -> dict[str, bytes]:
    """Return the node's Docker metadata, container logs, processes and journal."""
    machine = lab.machine(NODE)
    scripts = {
        "docker inspect": "docker inspect $(docker ps -aq) $(docker service ls -q) $(docker network ls -q) $(docker volume ls -q) $(docker image ls -q)",
        "swarm objects": "docker node inspect self; for k in secret config; do docker $k inspect $(docker $k ls -q); done",
        "container logs": "for c in $(docker ps -aq); do docker logs $c 2>&1; done",
        "journal": "journalctl --no-pager -o export | cat; ls -R /root; cat /root/.*history 2>/dev/null; true",
        "ps": "ps -efww",
        "processes": "cat /proc/[0-9]*/environ /proc/[0-9]*/cmdline 2>/dev/null; true",
    }
    return {
        **{name: machine.sh(command).encode() for name, command in scripts.items()},
        "inspect of the machine": json.dumps(machine.inspect()).encode(),
    }


def without_references(process: bytes) -> bytes:
    """Return a process's environment without the variables in which the operator supplied the secrets."""
    for name, value in ENV.items():
        process = process.replace(f"{name}={value}".encode(), b"")
    return process


def all_outputs(lab: Lab, results: Mapping[str, Done], watched: Watch) -> dict[str, bytes]:
    places = {f"terminal: {name}": done.output.encode() for name, done in results.items()}
    for folder in ("runs", "logs"):
        places |= {f"{folder}/{name}": content for name, content in files_below(lab.home / folder).items()}
    places |= {
        f"cluster/{path.name}": path.read_bytes()
        for path in [lab.folder / "cluster.json", *lab.folder.glob("stacks/*")]
    }
    places |= {f"{NODE}: {name}": content for name, content in node_outputs(lab).items()}
    for process in watched.seen:
        start = without_references(process)[:60].replace(b"\0", b" ").decode(errors="replace")
        places[f"a process during the run, {start!r} {hash(process)}"] = without_references(process)
    return places


def test_secrets_appear_in_no_output_unless_masking_is_turned_off(lab: Lab, watch: type[Watch]) -> None:
    machine = lab.machine(NODE)
    results: dict[str, Done] = {}
    watched = watch()
    write_init_script(lab, 1)
    with watched:
        results["failing"] = lab.book("run", env=ENV).refused(
            3,
            "failed to bootstrap",
            "10-talks.sh",
            "********",
            "relevant log lines:",
            "swarmbook explain founding-failed",
        )
        failed = lab.runs[-1]
        results["logs"] = lab.swarmbook("logs", lab.file(), "--json", env=ENV).expect(0)
        write_init_script(lab, 0)
        results["fixed"] = lab.book("run", env=ENV).expect(0, "swarmbook env ")
        results["verify"] = lab.book("verify", env=ENV).expect(0)
        results["status"] = lab.book("status", env=ENV).expect(0)
    if os.geteuid() == 0 and watched.seen:
        assert any(b"mariadbd" in process for process in watched.seen), "no processes were recorded during the run"

    # Check that the script did print the secrets, and that each file has them masked.
    for path in (
        failed / "07_bootstrap_galera.ipynb",
        failed / "ledger.jsonl",
        failed / "summary.json",
        failed / "report.html",
        failed / "logs" / f"{NODE}.txt",
    ):
        text = path.read_text()
        assert "10-talks.sh" in text and "********" in text, path
    saved_log = machine.sh("cat /var/lib/docker/volumes/galera-data/_data/aborted-*/failed-start.log")
    assert "10-talks.sh" in saved_log and not search(CANARIES, {"failed-start.log": saved_log.encode()})
    inside = "docker exec $(docker ps -q --filter label=com.docker.swarm.service.name=galera_c1)"
    assert APP_HASH in machine.sh(f"{inside} mariadb -N -e 'SELECT Priv FROM mysql.global_priv'")
    assert "password" not in machine.sh(f"{inside} ls /run/secrets"), "a member must not have the password"

    places = all_outputs(lab, results, watched)
    assert {f"logs/{lab.name}/{Path(results['logs'].json['folder']).name}/{NODE}.txt"} <= places.keys()
    assert min(len(content) for place, content in places.items() if place.startswith(f"{NODE}: ")) > 1000
    found = search((*CANARIES, APP_HASH), places)
    assert not found, sorted(found)

    # Positive control: the same step and search, with masking turned off.
    write_init_script(lab, 1)
    lab.book("run", "--only", "07", env={**ENV, "SWARMBOOK_MASK": "off"}, mariadb_cluster_name="open").expect(
        3, "failed to bootstrap", APP
    )
    found = search(CANARIES, files_below(lab.runs[-1]))
    assert {canary for canary, _ in found} == set(CANARIES)
    assert {"07_bootstrap_galera.ipynb", "ledger.jsonl", "summary.json", f"logs/{NODE}.txt"} <= {
        place for _, place in found
    }, found


def test_the_logs_command_is_refused_if_a_secret_to_mask_is_missing(lab: Lab) -> None:
    """Without the environment variable, the secret cannot be masked. The command fails before it contacts a node."""
    if not lab.folder.exists():
        write_init_script(lab, 0)
        lab.book("run", "--to", "01", env=ENV).expect(0)
    folders: list[Any] = list((lab.home / "logs").rglob("*"))
    lab.swarmbook("logs", lab.file()).refused(
        2,
        "the secret consul_management_token was not found",
        "export CANARY_TOKEN=",
        "swarmbook explain secret-not-there",
    )
    assert list((lab.home / "logs").rglob("*")) == folders
    lab.swarmbook("logs", lab.file(), env=ENV).expect(0)
