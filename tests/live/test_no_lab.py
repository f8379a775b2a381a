"""Errors that are reported before any machine exists. These tests create no lab."""

import os
import secrets
import shutil
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

pytestmark = pytest.mark.long
MISTAKES = """\
cluster: {name}
nodes: [sw1, sw2, sw2]
nodes: [sw1, sw2]
swarm_managers: 2
colour: green
mariadb_prot: 3306
lab_disk_gb: many
overlay_subnet: 10.201.7.0/24
mariadb_password: hunter2-hunter2
"""


@pytest.fixture(scope="module")
def lab(make_lab: Callable[..., Any]) -> Any:
    return make_lab(["sw1", "sw2", "sw3"])


def untouched(lab: Any) -> bool:
    return not lab.leftovers() and not (lab.home / "clusters").exists() and not (lab.home / "runs").exists()


def test_all_parameter_mistakes_are_reported_at_once(lab: Any) -> None:
    path = lab.home / "params" / "mistakes.yaml"
    path.write_text(MISTAKES.format(name=lab.name))
    done = lab.swarmbook("run", "params/mistakes.yaml").expect(
        2, "params/mistakes.yaml", "next:", "swarmbook explain parameters-wrong"
    )
    lines = [line.strip().removeprefix("actual:").strip() for line in done.output.splitlines()]
    reported = {int(line.split(":")[0].removeprefix("line ")): line for line in lines if line.startswith("line ")}
    for number, part in {
        3: "given twice",
        5: "colour",
        6: "mariadb_port",
        7: "lab_disk_gb",
        9: "mariadb_password",
    }.items():
        assert any(part in line for line in done.output.splitlines()), f"{part}:{done}"
        assert number in reported, f"line {number} is not reported:{done}"
    assert done.output.count("fix:") == len(reported)
    assert "hunter2" not in done.output, "the output shows a secret that was given instead of a reference"
    # Follow the message's advice: list the parameters, and correct the lines.
    listed = lab.swarmbook("params").expect(0).output
    assert all(name in listed for name in ("mariadb_port", "lab_disk_gb", "overlay_subnet", "mariadb_password"))
    path.write_text(
        f"cluster: {lab.name}\nnodes: [sw1, sw2]\nswarm_managers: 1\nmariadb_port: 3306\nlab_disk_gb: 10\nmariadb_password: generate\n"
    )
    lab.swarmbook("plan", "params/mistakes.yaml").expect(0, "machine created")
    assert untouched(lab)


@pytest.mark.parametrize(
    ("changes", "parts"),
    [
        ({"swarm_managers": 2}, ["swarm_managers", "2 managers", "1 or 3"]),
        ({"swarm_managers": 5}, ["swarm_managers", "5 managers, but 3 nodes"]),
        ({"nodes": ["sw1", "sw1", "sw3"]}, ["nodes", "sw1 is listed twice"]),
        ({"overlay_subnet": "10.201.7.0/24"}, ["overlay_subnet", "10.201.7.0/24", "10.201.0.0/16"]),
    ],
    ids=lambda value: next(iter(value)) if isinstance(value, dict) else "",
)
def test_parameters_that_contradict_each_other_are_refused(lab: Any, changes: dict[str, Any], parts: list[str]) -> None:
    lab.swarmbook("run", lab.file(**changes)).expect(2, "line ", "fix:", "next:", *parts)
    assert untouched(lab)


def test_a_missing_parameter_file_is_reported(lab: Any) -> None:
    lab.swarmbook("run", "params/nowhere.yaml").refused(
        2, "params/nowhere.yaml", "swarmbook explain parameters-not-read"
    )
    name = Path(lab.file()).name
    assert name in lab.call(["ls", "params/"]).expect(0).out.split()
    lab.swarmbook("plan", f"params/{name}").expect(0)
    lab.swarmbook("init", "mybook").expect(0)
    lab.swarmbook("plan", "mybook/params/lab.yaml", env={"SWARMBOOK_HOME": str(lab.home / "mybook")}).expect(0)
    shutil.rmtree(lab.home / "mybook")


def test_a_folder_without_notebooks_is_reported(lab: Any, tmp_path: Path) -> None:
    lab.call([*_swarmbook(), "run", str(lab.home / lab.file())], env={"SWARMBOOK_HOME": str(tmp_path)}).refused(
        2, str(tmp_path), "SWARMBOOK_HOME", "swarmbook explain book-not-here"
    )
    lab.call([*_swarmbook(), "init", "mine"], env={"SWARMBOOK_HOME": str(tmp_path)}).expect(0)
    lab.call(
        [*_swarmbook(), "plan", str(lab.home / lab.file())], env={"SWARMBOOK_HOME": str(lab.home / "mine")}
    ).expect(0)
    shutil.rmtree(lab.home / "mine")


def test_an_unresolved_secret_reference_is_reported(lab: Any) -> None:
    lab.swarmbook("run", lab.file(mariadb_password="env:NO_SUCH_VARIABLE")).expect(2, "NO_SUCH_VARIABLE", "next:")
    assert untouched(lab)


@pytest.mark.parametrize("value", ["galera", "Galera-2026!", "bootstrap_galera", "7 chars", "two\nlines of it"])
def test_an_unsuitable_database_password_is_refused_without_being_printed(lab: Any, value: str) -> None:
    done = lab.swarmbook("run", lab.file(mariadb_password="env:MY_PW"), env={"MY_PW": value})
    done.refused(2, "mariadb_password", "environment variable MY_PW", "swarmbook explain secret-unfit")
    assert value not in done.output or value == "galera", (
        "the output shows the secret (galera is exempt, because it occurs in a URL)"
    )
    lab.swarmbook("plan", lab.file(mariadb_password="env:MY_PW"), env={"MY_PW": secrets.token_urlsafe(18)}).expect(0)
    lab.swarmbook("plan", lab.file(mariadb_password="generate")).expect(0)
    assert untouched(lab)


def test_a_missing_init_script_folder_is_reported(lab: Any) -> None:
    lab.swarmbook("run", lab.file(mariadb_init_scripts="no/such/folder")).refused(
        2, "no/such/folder", "mariadb_init_scripts", "swarmbook explain init-scripts-not-there"
    )
    lab.swarmbook("plan", lab.file(mariadb_init_scripts="no/such/folder")).refused(2, "no/such/folder")
    (lab.home / "there").mkdir()
    (lab.home / "there" / "a.sql").write_text("SELECT 1;\n")
    for folder in ("", str(lab.home / "there")):
        lab.swarmbook("plan", lab.file(mariadb_init_scripts=folder)).expect(0)
    assert untouched(lab)


def test_init_scripts_that_cannot_be_loaded_are_refused(lab: Any) -> None:
    (lab.home / "init").mkdir()
    (lab.home / "init" / "seed.zip").write_bytes(b"PK")
    (lab.home / "init" / "a.sql").write_text("source b.dump;\n")
    lab.swarmbook("run", lab.file(mariadb_init_scripts="init")).refused(
        2, "seed.zip: an archive", "a.sql: reads b.dump", "swarmbook explain init-scripts-refused"
    )
    lab.swarmbook("plan", lab.file(mariadb_init_scripts="init")).refused(2, "seed.zip: an archive")
    (lab.home / "init" / "seed.zip").unlink()
    (lab.home / "init" / "b.dump").write_text("SELECT 1;\n")
    lab.swarmbook("plan", lab.file(mariadb_init_scripts="init")).expect(0)
    assert untouched(lab)


def test_an_unsigned_plan_is_refused(lab: Any) -> None:
    lab.swarmbook("plan", lab.file(), "--out", "sent.json").expect(0)
    assert not (lab.home / "sent.json.sig").exists()
    lab.swarmbook("run", "--plan", "sent.json").refused(
        2, "unsigned", "--approve sha256:", "swarmbook explain record-not-believed"
    )
    assert untouched(lab)


@pytest.mark.parametrize("verb", ["verify", "status", "rebuild"])
def test_commands_without_a_cluster_suggest_run(lab: Any, verb: str) -> None:
    done = lab.swarmbook(verb, lab.file())
    done.refused(
        2,
        "swarmbook run PARAMS",
        "swarmbook explain out-of-order" if verb == "verify" else "swarmbook explain cluster-not-there",
    )
    assert not lab.leftovers()


def test_a_notebook_that_needs_machines_suggests_notebook_01(lab: Any) -> None:
    lab.swarmbook("run", lab.file(), "--only", "03").refused(
        2, "run notebook 01 first", "sw1, sw2, sw3", "swarmbook run PARAMS --only 01", "swarmbook explain out-of-order"
    )
    assert not lab.leftovers()
    assert not lab.folder.exists(), "keys were created for a cluster that does not exist"


def test_paid_machines_are_not_ordered_without_approval(lab: Any) -> None:
    file, runs = lab.file(lab_hourly_cost=0.1), len(lab.runs)
    lab.swarmbook("plan", file).expect(0, "machine created, 0.100 an hour", "requires ORDER", "3 machines", "0.300")
    lab.swarmbook("run", file).expect(2, "ConfirmationMissing", "3 machines, 0.300 an hour", "ORDER", "--approve")
    lab.swarmbook("run", file, "--approve", "0" * 64).refused(2, "swarmbook explain approved-another-plan")
    assert not lab.leftovers() and not lab.folder.exists() and len(lab.runs) == runs


def test_destroy_and_cancel_succeed_without_a_cluster(lab: Any) -> None:
    lab.swarmbook("destroy", lab.file(), "--yes").expect(0, "Nothing to destroy.")
    lab.swarmbook("cancel", lab.file(), "--yes").expect(0, "Nothing to cancel.")


def test_an_unreachable_engine_is_reported(lab: Any) -> None:
    missing_socket = f"unix://{lab.home}/no.sock"
    lab.swarmbook("run", lab.file(), env={"DOCKER_HOST": missing_socket}).refused(
        3, "EngineUnavailable", "DOCKER_HOST", missing_socket, "swarmbook explain engine-not-there"
    )
    # Only the SSH key was created, and removing it needs no engine.
    lab.swarmbook("cancel", lab.file(), "--yes", env={"DOCKER_HOST": missing_socket}).expect(0)
    assert not lab.folder.exists()
    suggested_command = "unset DOCKER_HOST; exec swarmbook plan"  # run the command that the message suggests
    path = {"DOCKER_HOST": missing_socket, "PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}"}
    lab.call(["sh", "-c", f"{suggested_command} {lab.file()}"], env=path).expect(0, "machine created")


def _swarmbook() -> list[str]:
    return [str(Path(sys.executable).parent / "swarmbook")]


def test_a_drill_is_refused_outside_a_lab(lab: Any) -> None:
    (lab.home / "params" / "own.yaml").write_text(
        f"cluster: {lab.name}\nprovider: generic\nnodes: [sw1]\nswarm_managers: 1\n"
        "hosts: [sw1=root@192.0.2.1]\nssh_key_file: ~/.ssh/id_ed25519\n"
    )
    lab.swarmbook("drill", "params/own.yaml", "--fault", "power").expect(
        2, "provider: generic", "next:", "swarmbook explain drill-needs-lab"
    )
    lab.swarmbook("explain", "drill-needs-lab").expect(0, "swarmbook drill params/lab.yaml")
