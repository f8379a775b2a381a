"""The life cycle of a three-node cluster: build, inspect, use, run again, extend and cancel.

Each test can run alone. The tests that make lasting changes to the lab come last.
"""

import base64
import contextlib
import gzip
import hashlib
import json
import lzma
import os
import re
import shutil
import ssl
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import nbformat
import pymysql
import pytest
import requests
import yaml

from swarmbook.model.ledger import read_run
from swarmbook.net.tls import FixedHostnameAdapter, FixedHostnameContext
from swarmbook.state.cluster import Cluster

from .conftest import ADMIN, COMMAND_S, Lab, Watch, program, until

pytestmark = pytest.mark.long
NODES = ["sw1", "sw2", "sw3"]
PHASE_NUMBERS = ["01", "02", "03", "04", "05", "06", "07", "08"]
STEP = "application/vnd.swarmbook.step+json"
SQL, CONSUL = 3306, 8501


@pytest.fixture(scope="module")
def watched() -> Watch:
    return Watch()


@pytest.fixture(scope="module")
def lab(make_lab: Callable[..., Lab]) -> Lab:
    return make_lab(NODES, lab_disk_gb=10, mariadb_port=SQL)


# -- helpers -----------------------------------------------------------------------------------------------------------


def code_cells(path: Path) -> list[Any]:
    book = nbformat.read(path, as_version=4)
    nbformat.validate(book)
    return [cell for cell in book.cells if cell.cell_type == "code"]


def steps(path: Path) -> Iterator[dict[str, Any]]:
    for cell in code_cells(path):
        for output in cell.outputs:
            if STEP in output.get("data", {}):
                yield {**output.data[STEP], "text": output.data["text/plain"], "html": output.data["text/html"]}


def secrets_of(lab: Lab) -> dict[str, bytes]:
    """Return every secret in plain and in base64 form, keyed by a name for the failure message."""
    found = {path.name: path.read_bytes().strip() for path in (lab.folder / "secrets").iterdir()}
    for path in lab.folder.glob("pki/*/*.key"):
        found[f"{path.parent.name}/{path.name}"] = path.read_bytes().splitlines()[1][
            -20:
        ]  # skip the header that all keys share
    found["id_ed25519"] = b"".join((lab.folder / "id_ed25519").read_bytes().splitlines()[1:-1])[
        216:256
    ]  # the position of the seed in OpenSSH's format
    assert len(found) >= 12, sorted(found)
    assert all(len(value) >= 8 for value in found.values()), "a short secret would match by chance"
    return {
        **found,
        **{f"{name} in base64": base64.b64encode(value).rstrip(b"=")[:-1] for name, value in found.items()},
    }


def leaks(secrets: dict[str, bytes], where: dict[str, bytes]) -> list[str]:
    return [
        f"{name} in {place}" for place, content in where.items() for name, value in secrets.items() if value in content
    ]


@contextlib.contextmanager
def login(
    lab: Lab, node: str, user: str = ADMIN, *, tls: bool = True, cluster: str = "galera", **options: Any
) -> Iterator[Any]:
    """Connect to a published port, trusting only this cluster's CA and verifying the host name."""
    host, _, port = lab.address_of(node, SQL).partition(":")
    assert host == "127.0.0.1"  # the certificate is issued for localhost, not for this address
    context = lab.admin(cluster) if user == ADMIN else ssl.create_default_context(cafile=str(lab.ca("database")))
    password = "" if user == ADMIN else lab.secret(f"{cluster}-password")
    connection = pymysql.connect(
        host="localhost", port=int(port), user=user, password=password, ssl=context if tls else None, ssl_disabled=not tls,
        autocommit=True, connect_timeout=60, read_timeout=120, **options,
    )  # fmt: skip
    with contextlib.closing(connection):
        yield connection


def ask(lab: Lab, node: str, query: str, **options: Any) -> list[tuple[Any, ...]]:
    with login(lab, node, **options) as connection, connection.cursor() as cursor:
        cursor.execute(query)
        return list(cursor.fetchall())


def wsrep(lab: Lab, node: str) -> dict[str, str]:
    return {str(key).removeprefix("wsrep_"): str(value) for key, value in ask(lab, node, "SHOW STATUS LIKE 'wsrep_%'")}


def containers(lab: Lab, nodes: list[str]) -> dict[str, str]:
    """Return the start times of the service containers, engines and machines of these nodes."""
    form = '{{.ID}} {{.Label "com.docker.swarm.service.name"}}'
    found = {}
    for node in nodes:
        machine = lab.machine(node)
        for line in machine.sh(
            f"docker ps --no-trunc --filter label=com.docker.swarm.service.name --format '{form}'"
        ).splitlines():
            id, service = line.split()
            found[f"{node} {service} {id}"] = machine.sh(f"docker inspect --format '{{{{.State.StartedAt}}}}' {id}")
        found[f"{node} engine"] = machine.sh("systemctl show -p ActiveEnterTimestampMonotonic --value docker.service")
        found[f"{node} machine"] = machine.inspect()["State"]["StartedAt"]
    return found


# -- the first run -----------------------------------------------------------------------------------------------------


def test_the_first_run_completes_every_step(lab: Lab, watched: Watch) -> None:
    with watched:
        done = lab.ensure_built()
    done.expect(0, 'eval "$(swarmbook env sw1)"')
    summary = lab.summary()
    assert (summary["status"], summary["exit_code"]) == ("completed", 0)
    assert [chapter["number"] for chapter in summary["chapters"]] == PHASE_NUMBERS
    assert summary["changes"] > 0
    for chapter in summary["chapters"]:
        assert chapter["status"] == "completed", chapter
        assert chapter["steps"], chapter
        for step in chapter["steps"]:
            assert (step["status"], step["failed"]) == ("completed", 0), step
            assert step["title"][:30] in done.output, f"no line for {step['title']}:{done}"
        cells = code_cells(lab.runs[-1] / chapter["notebook"])
        assert {cell.metadata.papermill.status for cell in cells} == {"completed"}, chapter["notebook"]
        assert not [output for cell in cells for output in cell.outputs if output.output_type == "error"], chapter[
            "notebook"
        ]
    # Notebook 08 runs at least eight checks on each of the three members.
    assert sum(step["checks"] for step in summary["chapters"][-1]["steps"]) >= 24


def test_the_notebooks_show_the_commands_that_were_run(lab: Lab) -> None:
    lab.ensure_built()
    run = lab.runs[0]
    shown = {
        number: "".join(step["html"] for step in steps(next(run.glob(f"{number}_*.ipynb")))) for number in PHASE_NUMBERS
    }
    for number in ("02", "03", "04", "05", "06", "07"):
        assert "<details" in shown[number], number
        assert all(node in shown[number] for node in NODES), number
    for number, command in {
        "02": "mkfs.btrfs",
        "03": "docker swarm init",
        "04": "docker stack deploy",
        "06": "docker network create",
        "07": "docker stack deploy",
    }.items():
        assert command in shown[number], f"{number} does not show {command}"
    # Members whose startup took equally long share a row of the table.
    assert "copy of the bootstrap node" in shown["07"] and "SST by" not in shown["07"], (
        "the output must show how each member got its data"
    )


def test_deploying_the_recorded_stack_files_changes_nothing(lab: Lab) -> None:
    lab.ensure_built()
    for stack in ("consul", "galera"):
        text = next(
            (run / f"stack-{stack}.yaml").read_text() for run in lab.runs if (run / f"stack-{stack}.yaml").exists()
        )
        assert set(yaml.safe_load(text)["services"]) == ({"server", "client"} if stack == "consul" else set(NODES))
        before = containers(lab, NODES)
        lab.ssh("sw1", f"docker stack deploy --resolve-image never -c - {stack}", input=text).expect(0)
        # Read the desired state too, because it changes as soon as a task is about to be replaced.
        tasks = (
            lab.machine("sw1")
            .sh(f"docker stack ps {stack} --format '{{{{.Name}}}} {{{{.DesiredState}}}} {{{{.CurrentState}}}}'")
            .splitlines()
        )
        assert len(tasks) == 3 and all(line.split()[1:3] == ["Running", "Running"] for line in tasks), tasks
        assert containers(lab, NODES) == before


def test_no_secret_appears_in_any_output_file_or_process(lab: Lab, watched: Watch) -> None:
    done = lab.ensure_built()
    places = {"the terminal": done.output.encode()}
    places |= {
        str(path.relative_to(lab.home)): path.read_bytes() for path in (lab.home / "runs").rglob("*") if path.is_file()
    }
    places |= {
        str(path.relative_to(lab.home)): path.read_bytes()
        for path in [lab.folder / "cluster.json", *lab.folder.glob("stacks/*")]
    }
    for node in NODES:
        machine = lab.machine(node)
        places[f"{node}: docker inspect of the machine"] = json.dumps(machine.inspect()).encode()
        places[f"{node}: docker inspect"] = machine.sh(
            "docker inspect $(docker ps -aq) $(docker service ls -q) $(docker network ls -q) $(docker volume ls -q)"
        ).encode()
        places[f"{node}: swarm objects"] = machine.sh(
            "for k in secret config; do docker $k inspect $(docker $k ls -q); done"
        ).encode()
        places[f"{node}: container logs"] = machine.sh(
            "for c in $(docker ps -aq); do docker logs $c 2>&1; done"
        ).encode()
        places[f"{node}: journal"] = machine.sh(
            "journalctl --no-pager -o cat; ls -R /root; cat /root/.*history 2>/dev/null; true"
        ).encode()
        places[f"{node}: ps -ef"] = machine.sh("ps -ef").encode()
        places[f"{node}: environments"] = machine.sh(
            "cat /proc/[0-9]*/environ /proc/[0-9]*/cmdline 2>/dev/null; true"
        ).encode()
    assert min(len(content) for place, content in places.items() if "inspect" in place) > 1000
    # Also search the processes that were seen during the run. If the machines share this computer's kernel, their
    # processes are included.
    if watched.seen and os.geteuid() == 0:
        assert any(b"mariadbd" in process for process in watched.seen), "no processes were recorded during the run"
    for process in watched.seen:
        start = process[:60].replace(b"\0", b" ").decode(errors="replace")
        places[f"a process during the run, {start!r}"] = process
    found = leaks(secrets_of(lab), places)
    assert not found, "\n".join(found)


# -- a second run, and the lock ----------------------------------------------------------------------------------------


def test_a_second_run_changes_nothing_and_locks_out_other_runs(lab: Lab) -> None:
    lab.ensure_built()
    before, count = containers(lab, NODES), len(lab.runs)
    running = lab.start("run")
    running.until((lab.folder / "lock.json").exists)
    with running.held():  # otherwise the run could finish, and `cancel` would succeed
        for verb in ("run", "verify"):
            other = lab.book(verb).refused(
                3, "LockHeld", f"process {running.process.pid}", "run, for ", "swarmbook explain somebody-works-on-it"
            )
            assert re.search(r"for \d+ s \(since 20\d\d-", other.output), other
        assert "swarmbook" in lab.call(["ps", "-fwwp", str(running.process.pid)]).expect(0).out
        lab.book("cancel", "--yes").refused(3, "LockHeld", f"process {running.process.pid}")
    done = running.wait().expect(0)
    assert len(lab.runs) == count + 1, "a refused run left a folder behind"
    summary = lab.summary()
    assert summary["status"] == "completed", done
    reported = {
        f"{chapter['number']} {step['title']}": step["changes"]
        for chapter in summary["chapters"]
        for step in chapter["steps"]
    }
    assert not {step: changes for step, changes in reported.items() if changes}, done
    assert "Nothing to change." in "".join(step["text"] for step in steps(lab.runs[-1] / "03_build_swarm.ipynb"))
    assert containers(lab, NODES) == before
    assert {path.name for path in lab.runs[-1].glob("stack-*.yaml")} == {
        "stack-backend-overlay.yaml",
        "stack-consul.yaml",
        "stack-galera.yaml",
    }
    assert not (lab.folder / "lock.json").exists()


# -- plans, drift and resuming ----------------------------------------------------------------------------------------------


def test_a_plan_changes_nothing(lab: Lab) -> None:
    lab.ensure_built()
    before, runs = containers(lab, NODES), len(lab.runs)
    kept = {path: path.read_bytes() for path in lab.folder.rglob("*") if path.is_file()}
    done = lab.book("plan", "--check", "--out", "plan.json").expect(0, "digest sha256:")
    assert lab.book("plan", "--json").expect(0).out == (lab.home / "plan.json").read_text(), (
        "the same state must give the same plan"
    )
    assert hashlib.sha256((lab.home / "plan.json").read_bytes()).hexdigest() in done.output
    for command, word in (("destroy", "DESTROY"), ("cancel", "CANCEL"), ("rebuild", "DESTROY")):
        lab.book("plan", "--for", command).expect(0, f"requires {word}")
    assert containers(lab, NODES) == before
    assert {path: path.read_bytes() for path in lab.folder.rglob("*") if path.is_file()} == kept
    assert len(lab.runs) == runs and not (lab.folder / "lock.json").exists()


def test_drift_invalidates_a_saved_plan_and_is_repaired_by_a_resume(lab: Lab) -> None:
    lab.ensure_built()
    parent = lab.runs[0]
    sw2 = lab.machine("sw2")
    fstab = sw2.sh("cat /etc/fstab")
    lab.book("plan", "--out", "plan.json").expect(0)
    sw2.sh("sed -i /var.lib.docker/d /etc/fstab")
    lab.book("plan", "--check").expect(1, "added to fstab", "sw2", "1 change on 1 host")
    before = containers(lab, NODES)
    lab.swarmbook("run", "--plan", "plan.json").refused(
        3,
        "PlanMismatch",
        "02, second disk",
        "not planned: sw2: added to fstab",
        "swarmbook plan PARAMS",
        "swarmbook explain plan-no-longer-holds",
    )
    assert "docker" not in sw2.sh("cat /etc/fstab"), "the step must not have started"
    assert (lab.runs[-1] / "plan.json").read_bytes() == (lab.home / "plan.json").read_bytes()
    done = lab.swarmbook("run", "--resume", str(parent)).expect(0, f"resuming {parent.name} (completed)")
    proofs = {chapter["number"]: (chapter["proof"], chapter["changes"]) for chapter in lab.summary()["chapters"]}
    assert proofs == {number: ("drifted", 1) if number == "02" else ("verified", 0) for number in PHASE_NUMBERS}, done
    assert sw2.sh("cat /etc/fstab") == fstab
    assert containers(lab, NODES) == before
    first = read_run(lab.runs[-1]).run
    assert first["parent"] == {"run": parent.name, "status": "completed", "head": read_run(parent).head}
    lab.swarmbook("audit", str(lab.runs[-1])).expect(0)
    report = (lab.runs[-1] / "report.html").read_text()
    assert parent.name in report


# -- inspection commands -----------------------------------------------------------------------------------------------


def test_verify_changes_nothing_and_prints_one_line_with_the_quiet_option(lab: Lab) -> None:
    lab.ensure_built()
    result = lab.book("verify", "--json").expect(0).json
    assert [chapter["number"] for chapter in result["chapters"]] == ["05", "08"]
    assert (result["status"], result["exit_code"], result["changes"]) == ("completed", 0, 0)
    line = (
        lab.book("verify", "--quiet").expect(0, f"{lab.name}: fine: ", " checks, 0 failed; ", str(lab.runs[-1])).output
    )
    assert line.count("\n") == 1, line
    with cluster_locked(lab):
        line = lab.book("verify", "--quiet").expect(3, f"{lab.name}: ", f"clusters/{lab.name}/lock").output
        assert line.count("\n") == 1, line


def test_the_on_change_option_reports_a_failure_and_its_recovery_once_each(lab: Lab) -> None:
    """Pausing a swarm node fails notebook 05, but not 08. The hook runs only when the result changes."""
    lab.ensure_built()
    lab.book("verify").expect(0)
    hook = lab.home / "tell"
    hook.write_text('#!/bin/sh\ncat >> "$SWARMBOOK_HOME/heard"; printf "\\n\\n" >> "$SWARMBOOK_HOME/heard"\n')
    hook.chmod(0o755)

    def verify(code: int) -> str:
        return lab.book("verify", "--on-change", on_finish="tell").expect(code).output

    def hook_calls() -> list[dict[str, Any]]:
        text = (lab.home / "heard").read_text() if (lab.home / "heard").exists() else ""
        return [json.loads(part) for part in text.split("\n\n") if part.strip()]

    assert verify(0) == "" and not hook_calls()
    update = "docker node update --availability {} $(docker node ls -q --filter node.label=name=sw3)"
    lab.machine("sw1").sh(update.format("pause"))
    try:
        output = verify(1)
        assert (
            output.count("\n") == 1 and "; 05 verify_swarm failed" in output and "08 verify_galera failed" not in output
        )
        assert [chapter["status"] for chapter in lab.summary()["chapters"]] == ["failed", "completed"]
        (first,) = hook_calls()
        assert first["exit_code"] == 1 and {check["host"] for check in first["failed_checks"]} == {"sw3"}
        assert verify(1) == "" and len(hook_calls()) == 1
    finally:
        lab.machine("sw1").sh(update.format("active"))
    assert "fine" in verify(0)
    report = hook_calls()
    assert [each["exit_code"] for each in report] == [1, 0]
    assert verify(0) == "" and hook_calls() == report


@contextlib.contextmanager
def cluster_locked(lab: Lab) -> Iterator[None]:
    """Hold the cluster's lock, as another run would."""
    with Cluster(lab.name, lab.home).lock("a test"):
        yield


def test_status_reports_healthy_nodes(lab: Lab) -> None:
    lab.ensure_built()
    rows = lab.book("status", "--json").expect(0).json
    assert [row["node"] for row in rows] == NODES
    for row in rows:
        assert (row["ssh"], row["engine"], row["swarm"], row["galera"]) == (
            "ok",
            "active",
            "active manager",
            "Synced, Primary",
        ), row
    lab.book("status").expect(0, "swarmbook env ", *NODES)


def test_ls_ssh_and_scp_reach_the_nodes(lab: Lab, tmp_path: Path) -> None:
    lab.ensure_built()
    lab.swarmbook("ls").expect(0, *NODES, "port 3306")
    assert lab.ssh("sw1", "hostname").expect(0).out.strip() == "sw1"
    lab.ssh("sw2", "exit 7").expect(7)
    lab.swarmbook("ssh", "sw9", "hostname").refused(2, "no node sw9", "sw1, sw2, sw3", "swarmbook explain node-unknown")
    there, back = tmp_path / "there", tmp_path / "back"
    there.write_text("there and back\n")
    lab.swarmbook("scp", str(there), "sw3:/root/there").expect(0)
    lab.swarmbook("scp", "sw3:/root/there", str(back)).expect(0)
    assert back.read_text() == "there and back\n"
    lab.machine("sw3").sh("rm /root/there")


def test_tmp_stays_world_writable_after_docker_is_installed(lab: Lab) -> None:
    lab.ensure_built()
    for node in NODES:
        assert lab.machine(node).sh("stat -c %a /tmp").strip() == "1777"


def test_the_env_command_configures_the_docker_client(lab: Lab) -> None:
    lab.ensure_built()
    inventory = json.loads((lab.folder / "cluster.json").read_text())["nodes"]
    address = next(node["private_address"] for node in inventory if node["name"] == "sw2")
    exports = (
        lab.swarmbook("env", "sw2").expect(0, f"export DOCKER_HOST=tcp://{address}:2376", "DOCKER_TLS_VERIFY=1").out
    )
    lab.swarmbook("env", "sw2", "--unset").expect(0, "unset DOCKER_HOST")
    if shutil.which("docker") is None:
        pytest.skip("no docker command here")
    done = lab.call(
        ["sh", "-c", f"{exports}\ndocker node ls --format '{{{{.Hostname}}}} {{{{.Status}}}} {{{{.ManagerStatus}}}}'"]
    ).expect(0)
    listed = sorted(line.split() for line in done.out.splitlines())
    assert [line[:2] for line in listed] == [[node, "Ready"] for node in NODES]
    assert sorted(line[2] for line in listed) == ["Leader", "Reachable", "Reachable"]


# -- Consul ------------------------------------------------------------------------------------------------------------


def test_the_consul_api_requires_a_token_and_a_valid_certificate(lab: Lab) -> None:
    lab.ensure_built()
    with requests.Session() as session:
        session.trust_env, session.verify = False, str(lab.ca("consul"))
        token = {"X-Consul-Token": lab.secret("consul-management-token")}
        for node in NODES:
            session.mount(
                "https://", FixedHostnameAdapter(FixedHostnameContext.of(node, lab.ca("consul").read_bytes()))
            )
            api = f"https://{lab.address_of(node, CONSUL)}/v1"
            members = session.get(f"{api}/agent/members", headers=token, timeout=60).json()
            assert sorted((member["Name"], member["Status"]) for member in members) == [(name, 1) for name in NODES]
            assert session.put(f"{api}/kv/tests/{node}", headers=token, data=node, timeout=60).json() is True
            for method, path in (
                ("GET", f"kv/tests/{node}"),
                ("PUT", f"kv/tests/{node}"),
                ("GET", "acl/tokens"),
                ("PUT", "agent/leave"),
            ):
                assert session.request(method, f"{api}/{path}", timeout=60).status_code == 403, (
                    f"{method} {path} without a token"
                )
            healthy = session.get(
                f"{api}/health/service/galera", params={"passing": "1"}, headers=token, timeout=60
            ).json()
            assert len(healthy) == 3, healthy
        other = FixedHostnameAdapter(FixedHostnameContext.of("sw1", lab.ca("consul").read_bytes()))
        session.mount("https://", other)
        with pytest.raises(requests.exceptions.SSLError):  # the certificate of sw2 does not name sw1
            session.get(f"https://{lab.address_of('sw2', CONSUL)}/v1/agent/members", headers=token, timeout=60)
    with (
        requests.Session() as session,
        pytest.raises(requests.exceptions.SSLError),
    ):  # no public CA signed the certificate
        session.get(f"{api}/agent/members", headers=token, timeout=60, verify=True)


# -- the database ------------------------------------------------------------------------------------------------------


def test_writes_over_tls_replicate_to_all_members(lab: Lab) -> None:
    lab.ensure_built()
    for number, node in enumerate(NODES):
        status = wsrep(lab, node)
        assert (status["local_state_comment"], status["cluster_size"], status["cluster_status"], status["ready"]) == (
            "Synced",
            "3",
            "Primary",
            "ON",
        )
        with login(lab, node, "app", database="app") as connection, connection.cursor() as cursor:
            cursor.execute("SHOW STATUS LIKE 'Ssl_version'")
            assert cursor.fetchone()[1] in ("TLSv1.2", "TLSv1.3")
            cursor.execute("CREATE TABLE IF NOT EXISTS visits (node VARCHAR(8) PRIMARY KEY)")
            cursor.execute("INSERT INTO visits VALUES (%s)", (node,))
        for other in NODES:
            rows = ask(
                lab,
                other,
                "SET STATEMENT wsrep_sync_wait = 1 FOR SELECT node FROM visits ORDER BY node",
                user="app",
                database="app",
            )
            assert [row[0] for row in rows] == NODES[: number + 1]
        with pytest.raises(pymysql.err.OperationalError) as error, login(lab, node, "app"):
            ask(lab, node, "SELECT User FROM mysql.user", user="app")
        assert error.value.args[0] == 1142  # the application's user can read only its own database


@pytest.mark.parametrize("statement", ["SELECT 1", "UPDATE contested SET number = 9 WHERE id = 2", "COMMIT"])
def test_the_transaction_that_loses_a_write_conflict_fails_at_its_next_statement(lab: Lab, statement: str) -> None:
    """Notebook 07 claims that the error appears at the next statement, whatever kind of statement that is."""
    lab.ensure_built()
    as_app: dict[str, Any] = {"user": "app", "database": "app"}
    ask(lab, "sw1", "CREATE OR REPLACE TABLE contested (id INT PRIMARY KEY, number INT)", **as_app)
    ask(lab, "sw1", "INSERT INTO contested VALUES (1, 0), (2, 0)", **as_app)
    with login(lab, "sw1", **as_app) as loser, loser.cursor() as cursor:
        loser.begin()
        cursor.execute("UPDATE contested SET number = 1 WHERE id = 1")
        ask(lab, "sw2", "SET STATEMENT wsrep_sync_wait = 15 FOR UPDATE contested SET number = 2 WHERE id = 1", **as_app)
        read = "SET STATEMENT wsrep_sync_wait = 1 FOR SELECT id, number FROM contested ORDER BY id"
        assert ask(lab, "sw1", read, **as_app) == [(1, 2), (2, 0)], "the winner's change has not arrived"
        with pytest.raises(pymysql.err.OperationalError) as error:
            cursor.execute(statement)
        assert error.value.args[0] == 1213
    assert ask(lab, "sw1", read, **as_app) == [(1, 2), (2, 0)]


def test_sql_without_tls_is_refused(lab: Lab) -> None:
    lab.ensure_built()
    for node in NODES:
        for user in (ADMIN, "app"):
            with pytest.raises(pymysql.err.OperationalError) as error, login(lab, node, user, tls=False):
                pass
            assert error.value.args[0] in (1045, 3159, 4151), error.value


def test_the_server_certificate_is_not_signed_by_a_public_ca(lab: Lab) -> None:
    lab.ensure_built()
    host, _, port = lab.address_of("sw1", SQL).partition(":")
    with pytest.raises(pymysql.err.OperationalError, match="certificate verify failed"):
        pymysql.connect(host=host, port=int(port), user="root", password="", ssl=ssl.create_default_context())


def test_a_removed_administrator_cannot_log_in(lab: Lab) -> None:
    lab.ensure_built()
    assert ask(lab, "sw2", "SELECT 1") == [(1,)]
    lab.book("run", "--only", "07", mariadb_admin="").expect(0)
    with pytest.raises(pymysql.err.OperationalError) as error:
        ask(lab, "sw2", "SELECT 1")
    assert error.value.args[0] == 1045
    lab.book("run", "--only", "07").expect(0)
    assert ask(lab, "sw2", "SELECT 1") == [(1,)]


# -- running a single notebook -----------------------------------------------------------------------------------------


def test_papermill_runs_a_notebook(lab: Lab) -> None:
    lab.ensure_built()
    out = lab.home / "out.ipynb"
    done = lab.call([*program("papermill"), "notebooks/05_verify_swarm.ipynb", str(out), "-f", lab.file()])
    # Do not use expect(), because ipykernel can print a traceback if its sockets close during the shutdown request.
    assert done.code == 0, done
    cells = code_cells(out)
    assert {cell.metadata.papermill.status for cell in cells} == {"completed"}
    found = list(steps(out))
    assert len(found) == 4 and all(step["checks"] for step in found)
    assert not any(step["failed"] or step["changes"] for step in found)


def test_jupyter_execute_runs_an_edited_notebook(lab: Lab) -> None:
    """Without SWARMBOOK_HOME, the project directory is found from ``notebooks/``."""
    lab.ensure_built()
    mine = lab.home / "notebooks" / "mine.ipynb"
    book = nbformat.read(lab.home / "notebooks" / "05_verify_swarm.ipynb", as_version=4)
    cell = next(cell for cell in book.cells if "parameters" in cell.metadata.get("tags", []))
    cell.source = re.sub(r'^cluster: str = "\w+"', f'cluster: str = "{lab.name}"', cell.source, flags=re.M)
    assert lab.name in cell.source
    nbformat.write(book, mine)
    env = {key: value for key, value in lab.env.items() if key != "SWARMBOOK_HOME"}
    done = subprocess.run(
        [*program("jupyter-execute"), "--inplace", str(mine)],
        cwd=lab.home,
        env=env,
        capture_output=True,
        text=True,
        timeout=COMMAND_S,
        check=False,
    )
    assert done.returncode == 0, done.stderr
    found = list(steps(mine))
    assert len(found) == 4 and all(step["checks"] and not step["failed"] for step in found)
    mine.unlink()


# -- failures ----------------------------------------------------------------------------------------------------------


def test_a_killed_member_rejoins_without_a_bootstrap(lab: Lab) -> None:
    """The killed member is the one that bootstrapped the cluster. It must not start a second cluster."""
    lab.ensure_built()
    ask(lab, "sw2", "CREATE TABLE IF NOT EXISTS app.kept (id INT PRIMARY KEY)")
    ask(lab, "sw1", "REPLACE INTO app.kept VALUES (42)")
    uuid = wsrep(lab, "sw2")["cluster_state_uuid"]
    read_markers = "cd /var/lib/docker/volumes/galera-data/_data; ls bootstrap bootstrap.used bootstrapped 2>/dev/null; cat bootstrapped"
    _, before = lab.machine("sw1").try_sh(read_markers)
    machine, label = lab.machine("sw1"), "com.docker.swarm.service.name=galera_sw1"
    old = machine.sh(f"docker ps -q --filter label={label}")
    # Simulate the exited containers that Swarm keeps from earlier starts. They must not count as new failures.
    image = machine.sh(f"docker inspect --format '{{{{.Config.Image}}}}' {old}")
    machine.sh(
        f"for i in 1 2 3 4 5; do docker run --name ended$i --label {label} --entrypoint false {image}; done; true"
    )
    try:
        lab.ssh("sw1", f"docker exec {old} bash -c 'kill -9 $(pidof mariadbd)'").expect(0)
        until(
            lambda: not machine.sh(f"docker ps -q --filter id={old}"), why="the container still runs without its server"
        )
        lab.book("run", "--from", "07").expect(0)
    finally:
        machine.sh("docker rm ended1 ended2 ended3 ended4 ended5")
    status = wsrep(lab, "sw1")
    assert (status["local_state_comment"], status["cluster_size"]) == ("Synced", "3")
    assert machine.sh(f"docker ps -q --filter label={label}") != old
    assert {wsrep(lab, node)["cluster_state_uuid"] for node in NODES} == {uuid}
    assert ask(lab, "sw1", "SELECT id FROM app.kept") == [(42,)]
    _, after = lab.machine("sw1").try_sh(read_markers)
    assert after == before
    assert before.split()[:2] == ["bootstrap.used", "bootstrapped"], before


def test_custom_settings_are_validated_and_then_rolled_out(lab: Lab) -> None:
    lab.ensure_built()
    lab.book("run", "--from", "07", mariadb_settings=["max_conections=77"]).refused(
        2, "unknown variable 'max_conections=77'", "swarmbook explain settings-refused"
    )
    (lab.home / "my.cnf").write_text("[mysqld]\nmax_connections = 77\n")
    lab.book("run", "--from", "07", mariadb_settings=["file:my.cnf", "innodb_io_capacity=444"]).expect(0)
    for node in NODES:
        assert ask(lab, node, "SELECT @@max_connections, @@innodb_io_capacity") == [(77, 444)]
        assert wsrep(lab, node)["cluster_size"] == "3"
    lab.book("run", "--from", "07").expect(0)
    assert ask(lab, "sw1", "SELECT @@innodb_io_capacity") == [(200,)]


def test_a_setting_that_prevents_startup_is_rolled_back(lab: Lab) -> None:
    """The setting is valid, but does not match the existing data. Only the first member is restarted."""
    lab.ensure_built()
    sizes = {node: wsrep(lab, node)["cluster_size"] for node in NODES}
    lab.book("run", "--from", "07", mariadb_settings=["innodb_page_size=8k"]).refused(
        3, "page size", "swarmbook explain change-put-back"
    )
    assert {node: wsrep(lab, node)["cluster_size"] for node in NODES} == sizes
    lab.book("run", "--from", "07").expect(0)
    assert not [step for chapter in lab.summary()["chapters"] for step in chapter["steps"] if step["changes"]]


# -- a second database --------------------------------------------------------------------------------------------------


def test_a_second_cluster_runs_its_init_scripts_once(lab: Lab) -> None:
    """The second cluster runs on two nodes of the same swarm, with its own data and no published port."""
    lab.ensure_built()
    scripts = lab.home / "scripts"
    scripts.mkdir(exist_ok=True)
    (scripts / "1-table.sql").write_text(
        "CREATE TABLE reported (id INT AUTO_INCREMENT PRIMARY KEY, by_whom VARCHAR(20), host VARCHAR(40));\n"
    )
    (scripts / "2-rows.sql.gz").write_bytes(
        gzip.compress(b"INSERT INTO reported (by_whom, host) VALUES ('sql.gz', @@hostname);\n")
    )
    (scripts / "3-more.sh").write_text(
        """mariadb app -e "INSERT INTO reported (by_whom, host) VALUES ('sh', @@hostname)"\n"""
    )
    (scripts / "4-whole.sql.xz").write_bytes(lzma.compress(b"source rows.dump;\n"))
    (scripts / "rows.dump").write_text("INSERT INTO reported (by_whom, host) VALUES ('source', @@hostname);\n")
    (scripts / "5-slow.sql").write_text("SELECT SLEEP(35);\nCREATE TABLE cache (id INT) ENGINE=MyISAM;\n")
    (scripts / "README").write_text("not a script\n")
    other = {
        "mariadb_cluster_name": "other",
        "mariadb_port": 0,
        "galera_nodes": ["sw2", "sw3"],
        "mariadb_init_scripts": "scripts",
        "wait_timeout": 30,  # this timeout does not apply while an init script is running
    }
    before = containers(lab, NODES)
    lab.book("run", "--from", "07", **other).refused(2, "README", "swarmbook explain init-scripts-refused")
    assert containers(lab, NODES) == before, "nothing must be bootstrapped"
    (scripts / "README").unlink()
    other |= {"mariadb_unreplicated": ["app.cache"]}
    lab.book("run", "--from", "07", **other).expect(0)
    lab.book("run", "--only", "08", **other | {"mariadb_unreplicated": []}).refused(1, "app.cache (MyISAM)")
    lab.book("run", "--from", "07", **other).expect(0)
    assert [chapter["number"] for chapter in lab.summary()["chapters"]] == ["07", "08"]
    assert {key: value for key, value in containers(lab, NODES).items() if " other_" not in key} == before
    for node in ("sw2", "sw3"):
        inside = f"docker exec $(docker ps -q --filter label=com.docker.swarm.service.name=other_{node}) mariadb -N -e"
        assert lab.machine(node).sh(f'{inside} "SELECT by_whom, host FROM app.reported ORDER BY id"').split() == [
            "sql.gz",
            "other-sw2",
            "sh",
            "other-sw2",
            "source",
            "other-sw2",
        ]
        assert lab.machine(node).sh(f"{inside} \"SHOW STATUS LIKE 'wsrep_cluster_size'\"").split()[-1] == "2"
        assert "kept" not in lab.machine(node).sh(f'{inside} "SHOW TABLES IN app"')
    assert lab.secret("other-password") != lab.secret("galera-password")
    with pytest.raises(pymysql.err.OperationalError) as refused, login(lab, "sw2", cluster="other"):
        pass
    assert refused.value.args[0] == 1045, "the other cluster's administrator must be refused"
    assert ("reported",) not in ask(lab, "sw2", "SHOW TABLES IN app")
    assert wsrep(lab, "sw2")["cluster_size"] == "3"
    # A second run changes nothing, and does not repeat the scripts.
    lab.book("run", "--from", "07", **other).expect(0)
    assert lab.summary()["changes"] == 0
    assert lab.machine("sw3").sh(f'{inside} "SELECT COUNT(*) FROM app.reported"') == "3"


# -- a fourth node ------------------------------------------------------------------------------------------------------

FOUR_NODES = [*NODES, "sw4"]


def test_adding_a_node_leaves_the_others_unchanged(lab: Lab) -> None:
    lab.ensure_built()
    before = containers(lab, NODES)
    known = (lab.folder / "known_hosts").read_text()
    planned = lab.book("plan", "--out", "four.json", nodes=FOUR_NODES).expect(0, "machine created", "assumed").out
    assert not re.search(r"\bsw[123]\b.*(created|installed|joined|merged)", planned), planned
    # With --plan, the run fails if it would do anything that was not planned.
    lab.swarmbook("run", "--plan", "four.json").expect(0, "applying the plan sha256:")
    assert containers(lab, NODES) == before
    assert (lab.folder / "known_hosts").read_text().startswith(known)
    changes = [
        (notebook.name[:2], change["host"], change["action"])
        for notebook in lab.runs[-1].glob("*.ipynb")
        for step in steps(notebook)
        for change in step["changes"]
    ]
    assert {number for number, _, _ in changes} == {"01", "02", "03", "04", "06", "07"}, changes
    assert {action for _, host, action in changes if host in NODES} == {"list-members"}, changes
    node = json.loads(lab.machine("sw1").sh("docker node inspect sw4"))[0]
    assert (node["Spec"]["Role"], node["Status"]["State"]) == ("worker", "ready")
    services = lab.machine("sw4").sh("docker ps --format '{{.Label \"com.docker.swarm.service.name\"}}'").split()
    assert sorted(services) == ["backend-overlay_anchor", "consul_client", "galera_sw4"]
    assert "btrfs" in lab.machine("sw4").sh("findmnt -n -o FSTYPE /var/lib/docker")
    for name in FOUR_NODES:
        assert wsrep(lab, name)["cluster_size"] == "4"
    assert ask(lab, "sw4", "SELECT COUNT(*) FROM mysql.user WHERE User = 'app'") == [(1,)]


def availability(lab: Lab, node: str) -> str:
    select = f"$(docker node ls -q --filter node.label=name={node})"
    return lab.machine("sw1").sh(f"docker node inspect --format '{{{{.Spec.Availability}}}}' {select}")


def test_the_without_option_skips_a_dead_node(lab: Lab) -> None:
    lab.ensure_built()
    if not lab.machine("sw4").exists:
        lab.book("run", nodes=FOUR_NODES).expect(0)
    lab.docker.api.kill(lab.machine("sw4").container)
    until(lambda: wsrep(lab, "sw1")["cluster_size"] == "3", why="the other members did not notice the loss")
    done = lab.book("run", "--from", "03", "--without", "sw4", nodes=FOUR_NODES)
    done.expect(0, "WITHOUT sw4: services, data and swarm membership there are left unchanged")
    assert availability(lab, "sw4") == "drain", "otherwise a swarm update would wait for the node"
    lab.book("verify", "--without", "sw4", "--quiet", nodes=FOUR_NODES).expect(0)
    lab.machine("sw4").start()
    lab.book("run", nodes=FOUR_NODES).expect(0)
    assert availability(lab, "sw4") == "active" and wsrep(lab, "sw1")["cluster_size"] == "4"


def test_a_manager_with_a_replaced_machine_rejoins_in_one_run(lab: Lab) -> None:
    lab.ensure_built()
    nodes = FOUR_NODES if lab.machine("sw4").exists else NODES
    machine, api = lab.machine("sw3"), lab.docker.api
    machine.try_sh("lab-machine detach")
    api.remove_container(machine.container, force=True, v=True)
    api.remove_volume(f"swarmbook-{lab.name}-sw3-disk", force=True)
    lab.book("run", nodes=nodes).expect(0)
    listed = (
        lab.machine("sw1").sh("docker node ls --format '{{.Hostname}} {{.Status}} {{.ManagerStatus}}'").splitlines()
    )
    assert sorted(line.split()[0] for line in listed) == nodes, "the old node's entry must be removed"
    assert sum("Reachable" in line or "Leader" in line for line in listed) == 3, listed
    for name in nodes:
        assert wsrep(lab, name)["cluster_size"] == str(len(nodes))


# -- teardown ----------------------------------------------------------------------------------------------------------


def test_destructive_commands_require_confirmation(lab: Lab) -> None:
    lab.ensure_built()
    before = lab.leftovers()
    for verb, word in (("destroy", "DESTROY"), ("cancel", "CANCEL"), ("rebuild", "DESTROY")):
        done = lab.book(verb, nodes=FOUR_NODES if lab.machine("sw4").exists else NODES)
        done.expect(
            2,
            "ConfirmationMissing",
            word,
            "--yes",
            "swarmbook explain not-confirmed",
        )
    assert lab.leftovers() == before


def test_cancel_removes_every_resource(lab: Lab) -> None:
    lab.ensure_built()
    nodes = FOUR_NODES if lab.machine("sw4").exists else NODES
    api = lab.docker.api
    bridge = "br-" + api.networks(names=[f"swarmbook-{lab.name}"])[0]["Id"][:12]
    disks = [api.inspect_volume(f"swarmbook-{lab.name}-{node}-disk")["Mountpoint"] + "/disk.img" for node in nodes]
    root = os.geteuid() == 0 and all(Path(disk).exists() for disk in disks)
    inodes = [f"]:{Path(disk).stat().st_ino} (" for disk in disks] if root else []
    if inodes:
        attached = subprocess.run(["losetup", "-a"], capture_output=True, text=True, check=True).stdout
        assert all(inode in attached for inode in inodes), attached
    assert len(lab.leftovers()) == 2 * len(nodes) + 1
    lab.book("cancel", "--yes", nodes=nodes).expect(0, "will be permanently removed:", *nodes)
    assert lab.leftovers() == []
    assert not lab.folder.exists()
    assert not lab.kernels()
    assert lab.runs, "the run records must be kept"
    if inodes:
        attached = subprocess.run(["losetup", "-a"], capture_output=True, text=True, check=True).stdout
        assert not [inode for inode in inodes if inode in attached], attached
    if root:
        assert not Path("/sys/class/net", bridge).exists()
        for tool in ("iptables-save", "ip6tables-save", "iptables-legacy-save"):
            if shutil.which(tool):
                assert bridge not in subprocess.run([tool], capture_output=True, text=True, check=False).stdout
    lab.book("cancel", "--yes", nodes=nodes).expect(0, "Nothing to cancel.")
    lab.mark_unbuilt()
