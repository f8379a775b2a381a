"""The RO-Crate of a run, and the commands in docs/records.md."""

import json
import os
import re
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from swarmbook.model.deployed import Material, MaterialKind
from swarmbook.model.record import Record
from swarmbook.record import crate
from swarmbook.record.signing import SigningKey
from swarmbook.state.cluster import Cluster

Recorded = Callable[..., Path]


def entities(folder: Path) -> dict[str, dict[str, Any]]:
    return {entity["@id"]: entity for entity in json.loads((folder / crate.FILE).read_text())["@graph"]}


def test_the_ro_crate_metadata_describes_the_run(cluster: Cluster, recorded: Recorded) -> None:
    folder = recorded(cluster, status="failed")
    known = entities(folder)
    run, notebook = known["#run"], known["#notebook-02"]
    assert run["actionStatus"] == notebook["actionStatus"] == "http://schema.org/FailedActionStatus"
    assert "one of two" in notebook["error"]
    # Notebook 05 is missing from the crate, because the run did not reach it.
    assert notebook["result"] == {"@id": "02_post_provision.ipynb"} and "#notebook-05" not in known
    assert notebook["startTime"] >= run["startTime"] and run["description"].startswith("1 step, 1 change, ")
    assert known["#parameter-nodes"]["value"] == '["sw1", "sw2"]'
    assert known["#parameter-mariadb_password"]["value"] == "generate"


def test_the_ro_crate_metadata_lists_the_files_and_is_covered_by_the_manifest(
    cluster: Cluster, recorded: Recorded
) -> None:
    folder = recorded(cluster)
    parts = {part["@id"] for part in entities(folder)["./"]["hasPart"]}
    covered = {entry["path"] for entry in json.loads((folder / "manifest.json").read_text())["files"]}
    assert crate.FILE in covered and parts == covered - {crate.FILE} | {"manifest.json"}


def test_deployed_software_is_listed_once_with_its_hosts() -> None:
    materials = tuple(Material(host, MaterialKind.SERVER, "consul", "1.22.5") for host in ("sw2", "sw1"))
    document = crate.build_ro_crate(Record(Path("run"), "run", "lab", materials=materials), {})
    (consul,) = (entity for entity in document["@graph"] if entity["@id"] == "pkg:generic/consul@1.22.5")
    assert consul["softwareVersion"] == "1.22.5" and consul["description"] == "deployed on sw1, sw2"


# -- docs/records.md -----------------------------------------------------------------------------------------------------


def command_blocks(root: Path) -> list[str]:
    """Return the shell blocks of the section "Verify a run without swarmbook"."""
    page = (root / "docs" / "records.md").read_text()
    section = page.partition("\n## Verify a run without swarmbook\n")[2].partition("\n## ")[0]
    blocks = re.findall(r"^```sh\n(.*?)^```", section, re.MULTILINE | re.DOTALL)
    assert len(blocks) == 5
    return blocks


def run_blocks(root: Path, folder: Path) -> list[subprocess.CompletedProcess[str]]:
    """Run the documented commands in a run's folder. The validator's block is left to `make check-crate`."""
    path = os.pathsep.join([str(Path(sys.executable).parent), os.environ["PATH"]])
    return [
        subprocess.run(
            ["bash", "-c", block.replace("/tmp/allowed_signers", str(folder.parent / "allowed"))],
            cwd=folder,
            env={**os.environ, "PATH": path},
            capture_output=True,
            text=True,
            timeout=300,
        )
        for block in command_blocks(root)
        if "rocrate-validator" not in block
    ]


@pytest.mark.needs("ssh-keygen")
def test_the_documented_commands_verify_a_run(cluster: Cluster, recorded: Recorded, root: Path) -> None:
    folder = recorded(cluster, signing=SigningKey(cluster))
    key, signature, files, statement = run_blocks(root, folder)
    for done in (key, signature, files, statement):
        assert done.returncode == 0, done.args[-1] + done.stdout + done.stderr
    assert SigningKey(cluster).fingerprint() in key.stdout and "Good" in signature.stdout
    assert files.stdout == statement.stdout == ""


@pytest.mark.slow
@pytest.mark.needs("ssh-keygen")
def test_the_documented_verification_commands_detect_a_modified_run(
    cluster: Cluster, recorded: Recorded, root: Path
) -> None:
    folder = recorded(cluster, signing=SigningKey(cluster))
    (folder / "summary.json").write_text("{}")
    _, signature, files, statement = run_blocks(root, folder)
    assert signature.returncode == 0
    assert files.returncode and statement.returncode and "summary.json: FAILED" in files.stdout
    (folder / "manifest.json").write_text((folder / "manifest.json").read_text().replace('"lab"', '"shop"'))
    envelope = folder / "manifest.intoto.jsonl"
    envelope.write_text(envelope.read_text().replace('"payload": "', '"payload": "AAAA'))
    _, signature, _, statement = run_blocks(root, folder)
    assert signature.returncode and "InvalidSignature" in statement.stderr and statement.returncode
