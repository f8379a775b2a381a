"""Failures on a two-node lab: killed runs, notebooks out of order, and broken disks, engines, networks and keys.

One lab is built phase by phase. At each phase, a test injects a fault, checks the error, and repairs the fault, so the
tests are in phase order. Each test calls :func:`run_up_to`, which does nothing if the lab has reached that phase.
"""

import hashlib
import json
import os
import signal
import subprocess
from collections.abc import Callable
from pathlib import Path
from typing import Any

import nbformat
import pytest

from swarmbook.model.ledger import read_run

from .conftest import SOON_S, Done, Lab, Running, until

NODES = ["n1", "n2"]
SQL = 3307
DISK = "/dev/disk/by-id/lab-second-disk"


@pytest.fixture(scope="module")
def lab(make_lab: Callable[..., Lab]) -> Lab:
    return make_lab(NODES, swarm_managers=1, lab_disk_gb=3, mariadb_port=SQL, wait_timeout=120)


def run_up_to(lab: Lab, last: str) -> None:
    """Run all phases up to `last`, unless they have already run."""
    done = getattr(lab, "done", "00")
    if done < last:
        if done < "02" < last:
            run_up_to(lab, "02")
        lab.book("run", "--to", last).expect(0)
        if last == "02":
            lab.done_listing = {node: list_files(lab, node) for node in NODES}  # type: ignore[attr-defined]
        lab.done = last  # type: ignore[attr-defined]


def mark_reached(lab: Lab, last: str) -> None:
    lab.done = last  # type: ignore[attr-defined]


def kill_run(lab: Lab, run: Running) -> None:
    """Kill a run with SIGKILL, and check that its kernels exit soon afterwards."""
    assert lab.kernels(), "the run's kernels were not found"
    run.process.send_signal(signal.SIGKILL)
    assert run.wait().code == -signal.SIGKILL
    until(lambda: not lab.kernels(), timeout=SOON_S, why=lambda: f"kernels left behind: {lab.kernels()}")
    assert lab.summary()["status"] == "running", "a run that was killed cannot have said more"


def cell_statuses(lab: Lab, number: str) -> list[str]:
    """Return the statuses of a notebook's code cells in the last run, or [] if the notebook does not exist yet."""
    for path in lab.runs[-1].glob(f"{number}_*.ipynb") if lab.runs else []:
        book = nbformat.read(path, as_version=4)
        return [cell.metadata.papermill.status for cell in book.cells if cell.cell_type == "code"]
    return []


def run_in_galera_volume(lab: Lab, node: str, script: str) -> str:
    return lab.machine(node).sh(f"cd /var/lib/docker/volumes/galera-data/_data && {script}")


# -- 01 ----------------------------------------------------------------------------------------------------------------


def test_a_run_killed_while_creating_machines_can_be_repeated(lab: Lab) -> None:
    run = lab.start("run")
    run.until(lambda: any(name.startswith(f"container /swarmbook-{lab.name}-") for name in lab.leftovers()))
    kill_run(lab, run)
    # A kill a moment earlier leaves this temporary network behind.
    network = lab.docker.networks.get(f"swarmbook-{lab.name}")
    lab.docker.networks.create(f"{network.name}-pick", labels=network.attrs["Labels"])
    lab.book("run", "--to", "01").expect(0)
    mark_reached(lab, "01")
    assert len(lab.leftovers()) == 5, lab.leftovers()
    for node in NODES:
        assert lab.ssh(node, "hostname").expect(0).out.strip() == node


@pytest.mark.parametrize("number", ["04", "07"])
def test_a_phase_that_needs_the_swarm_points_to_phase_03(lab: Lab, number: str) -> None:
    run_up_to(lab, "01")
    lab.book("run", "--only", number).refused(2, "n1", "swarmbook run PARAMS --from 03")


# -- 02: disks ---------------------------------------------------------------------------------------------------------


def test_a_disk_with_foreign_data_is_wiped_only_with_approval(lab: Lab) -> None:
    run_up_to(lab, "01")
    n1, n2 = lab.machine("n1"), lab.machine("n2")
    n2.sh(
        f"mkfs.btrfs -q -L precious $(readlink -f {DISK}) && mount $(readlink -f {DISK}) /mnt && echo 'do not lose me' > /mnt/letter && umount /mnt"
    )
    done = lab.book("run", "--only", "02").refused(
        3,
        "ForeignData",
        "n2",
        "btrfs precious",
        "wipe_disks: [n2]",
        "swarmbook explain disk-not-empty",
    )
    assert DISK in done.output
    assert n2.sh(f"mount $(readlink -f {DISK}) /mnt && cat /mnt/letter && umount /mnt") == "do not lose me"
    assert n1.try_sh(f"blkid -p $(readlink -f {DISK})")[1] == "", "no disk of any node is touched"
    n2.sh(
        f"wipefs -a -q $(readlink -f {DISK}) && echo 'size=1G, type=83' | sfdisk -q --no-reread $(readlink -f {DISK})"
    )
    lab.book("run", "--only", "02", wipe_disks=["n1"]).refused(3, "n2", "dos")
    done = lab.book("run", "--only", "02", wipe_disks=["n2"]).expect(
        2, "ConfirmationMissing", f"n2: {DISK} wiped (dos)"
    )
    assert "n1" not in done.output, done
    assert n2.sh(f"blkid -p -o value -s PTTYPE $(readlink -f {DISK})") == "dos", "the wipe was not confirmed"
    lab.book("run", "--only", "02", "--yes", wipe_disks=["n2"]).expect(0)
    approvals = [event for event in read_run(lab.runs[-1]).events if event["event"] == "approval"]
    assert [(event["word"], event["how"], event["what"]) for event in approvals] == [
        ("DESTROY", "--yes", [f"n2: {DISK} wiped (dos)"])
    ]
    for machine in (n1, n2):
        assert machine.sh("findmnt -n -o FSTYPE,LABEL /var/lib/docker").split() == ["btrfs", "docker"]
    mark_reached(lab, "02")
    lab.done_listing = {node: list_files(lab, node) for node in NODES}  # type: ignore[attr-defined]


def list_files(lab: Lab, node: str) -> set[str]:
    """List a machine's files, except logs, caches, and files that systemd and apt may write at any time."""
    skip = " ".join(
        f"-path {path} -prune -o"
        for path in (
            "/proc",
            "/sys",
            "/dev",
            "/run",
            "/tmp",
            "/lab",
            "/var/log",
            "/var/cache",
            "/var/backups",  # dpkg-db-backup.timer, at midnight
            "/var/lib/systemd",
            "/var/lib/apt",
        )
    )
    return set(lab.machine(node).sh(f"find / {skip} -print").splitlines())


# -- 03: engines -------------------------------------------------------------------------------------------------------


@pytest.mark.long
def test_an_invalid_daemon_json_is_refused_and_left_unchanged(lab: Lab) -> None:
    run_up_to(lab, "02")
    n2 = lab.machine("n2")
    n2.sh("mkdir -p /etc/docker && echo '{\"debug\": tru' > /etc/docker/daemon.json")
    lab.book("run", "--only", "03").refused(
        3,
        "Docker's configuration file is invalid",
        "n2: /etc/docker/daemon.json",
        "swarmbook ssh n2",
        "swarmbook explain engine-settings-not-read",
    )
    assert n2.sh("cat /etc/docker/daemon.json") == '{"debug": tru', "it was left alone"
    lab.book("plan", "--only", "03").refused(3, "Docker's configuration file is invalid")
    # Follow the error's advice: move the file with `swarmbook ssh`.
    lab.ssh("n2", "mv /etc/docker/daemon.json /root/").expect(0)
    lab.book("plan", "--only", "03").expect(0)
    n2.sh("rm /root/daemon.json")


@pytest.mark.long
def test_an_engine_that_fails_to_start_is_reported_with_its_logs(lab: Lab) -> None:
    run_up_to(lab, "02")
    n2 = lab.machine("n2")
    n2.sh("mkdir -p /etc/docker && echo '{\"no-such-setting\": true}' > /etc/docker/daemon.json")
    done = lab.book("run", "--only", "03").refused(
        3,
        "EngineUnavailable",
        "the Docker Engine on n2 does not start",
        "no-such-setting",
        "swarmbook ssh n2 journalctl -u docker",
        "--from 03",
        "swarmbook explain engine-does-not-start",
    )
    logs = check_diagnostics(lab, done, "03", "n2  engine", "no-such-setting")
    assert "engine: does not answer" in logs["n2"] and "==== 1 system" in logs["n1"]
    # Repair the engine as a user would. The rollback has restored the broken file, so remove that file.
    n2.sh("rm -f /etc/docker/daemon.json /etc/docker/daemon.json.before-swarmbook")


def check_diagnostics(lab: Lab, done: Done, number: str, *parts: str) -> dict[str, str]:
    """Check the diagnostics of a failed run, and return each node's log.

    Each node has a log file of bounded size. The relevant lines appear in the terminal, the notebook and the ledger.
    """
    run = lab.runs[-1]
    found = {path.stem: path.read_text() for path in (run / "logs").iterdir()}
    assert set(found) == set(NODES), done
    assert all(1000 < len(text.encode()) <= 512 * 1024 for text in found.values())
    shown = done.output.partition("relevant log lines:")[2].partition("logs of n1, n2")[0]
    book = nbformat.read(next(run.glob(f"{number}_*.ipynb")), as_version=4)
    (cell,) = [cell for cell in book.cells if cell.cell_type == "code" and cell.metadata.papermill.status == "failed"]
    (failure,) = [
        event
        for event in map(json.loads, (run / "ledger.jsonl").read_text().splitlines())
        if event["event"] == "failure"
    ]
    places = {"the terminal": shown, "the notebook": cell.outputs[-1].text, "the ledger": "\n".join(failure["lines"])}
    assert all(part in text for part in parts for text in places.values()), f"{parts} not in each of {places}"
    assert len(shown.strip().splitlines()) <= 12
    lab.swarmbook("audit", str(run)).expect(0, "unchanged since it was recorded", "failed")
    return found


@pytest.mark.long
def test_an_interrupted_run_records_where_it_stopped(lab: Lab) -> None:
    run_up_to(lab, "02")
    run = lab.start("run", "--only", "03")
    run.until(lambda: "running" in cell_statuses(lab, "03")[3:])  # skip the parameters and bootstrap cells
    done = run.send(signal.SIGINT).expect(130, "Interrupted", "interrupted", "next:", "swarmbook explain interrupted")
    statuses = cell_statuses(lab, "03")
    assert "interrupted" in statuses and statuses[-1] == "not-run", f"{statuses}{done}"
    assert "completed" not in statuses[statuses.index("interrupted") :]
    summary = lab.summary()
    assert (summary["status"], summary["exit_code"]) == ("interrupted", 130)
    assert summary["chapters"][0]["steps"][-1]["status"] == "not-run"
    until(lambda: not lab.kernels(), timeout=SOON_S, why=lambda: f"kernels left behind: {lab.kernels()}")


@pytest.mark.long
def test_a_run_can_be_killed_while_the_swarm_is_formed(lab: Lab) -> None:
    """This leaves a partly formed swarm, from which the next test's runs continue."""
    run_up_to(lab, "02")
    run = lab.start("run")
    run.until(
        lambda: lab.machine("n1").try_sh("docker info --format '{{.Swarm.LocalNodeState}}' 2>/dev/null")[1] == "active"
    )
    kill_run(lab, run)


@pytest.mark.long
def test_a_full_disk_is_reported_for_the_affected_node(lab: Lab) -> None:
    run_up_to(lab, "03")
    n1, n2 = lab.machine("n1"), lab.machine("n2")
    n2.sh("docker rmi -f $(docker images -q)")  # remove the images, which lab machines have preloaded
    # Leave 60 MB free, which is less than the images need.
    n2.sh(
        "free=$(df --output=avail -B1M /var/lib/docker | tail -n 1); fallocate -l $((free - 60))M /var/lib/docker/ballast"
    )
    try:
        done = lab.book("run", "--only", "03").refused(
            3, "space", "df -h /var/lib/docker", "swarmbook explain images-do-not-fit"
        )
        assert "n2" in done.output.partition("where:")[2].splitlines()[0], done
        assert "n1" not in done.output.partition("where:")[2].splitlines()[0], f"n1 has room:{done}"
    finally:
        n2.sh("rm /var/lib/docker/ballast; sync")
    lab.book("run", "--to", "03").expect(0)
    mark_reached(lab, "03")
    nodes = n1.sh("docker node ls --format '{{.Hostname}} {{.Status}} {{.ManagerStatus}}'").splitlines()
    assert sorted(line.strip() for line in nodes) == ["n1 Ready Leader", "n2 Ready"]


# -- 04: Consul --------------------------------------------------------------------------------------------------------


@pytest.mark.long
def test_a_phase_that_needs_consul_points_to_phase_04(lab: Lab) -> None:
    run_up_to(lab, "03")
    lab.book("run", "--only", "05").refused(2, "run notebook 04 first", "--from 04")


@pytest.mark.long
def test_a_consul_port_in_use_is_reported(lab: Lab) -> None:
    run_up_to(lab, "03")
    n1 = lab.machine("n1")
    occupy_port(n1, 8501)
    try:
        lab.book("run", "--only", "04", wait_timeout=20).refused(
            3, "8501", "n1", "in use", "swarmbook explain consul-port-taken"
        )
        assert "sshd" in lab.ssh("n1", "ss -lntup").expect(0).out, "it shows who it is"
    finally:
        n1.sh("systemctl stop squatter")
    lab.book("run", "--only", "04").expect(0)
    mark_reached(lab, "04")


def occupy_port(machine: Any, port: int) -> None:
    """Occupy the port with a second sshd, which every machine has installed."""
    machine.sh(f"systemd-run -q --unit=squatter /usr/sbin/sshd -D -p {port} -o PidFile=none")
    until(lambda: machine.try_sh(f"ss -Hltn 'sport = :{port}' | grep -q .")[0] == 0)


# -- 06: the overlay ---------------------------------------------------------------------------------------------------


@pytest.mark.long
def test_phases_that_need_the_overlay_or_galera_point_to_the_missing_phase(lab: Lab) -> None:
    run_up_to(lab, "04")
    lab.book("run", "--only", "07").refused(2, "backend", "--from 06")
    lab.book("run", "--only", "08").refused(2, "galera_n", "--from 07")


@pytest.mark.long
def test_an_overlay_subnet_that_overlaps_the_node_network_is_refused(lab: Lab) -> None:
    run_up_to(lab, "04")
    route = next(
        r["dst"]
        for r in json.loads(lab.machine("n1").sh("ip -j -4 route"))
        if r.get("dev") == "eth0" and r["dst"] != "default"
    )
    lab.book("run", "--only", "06", overlay_subnet=route).refused(
        2,
        f"overlay_subnet {route}",
        f"set overlay_subnet: 10.200.0.0/{route.partition('/')[2]}",
        "swarmbook explain subnet-taken",
    )
    assert lab.machine("n1").try_sh("docker network inspect backend")[0] != 0
    assert route in lab.ssh("n1", "ip route").expect(0).out, "the advice shows it"
    lab.book("run", "--only", "06").expect(0)


# -- 07: Galera --------------------------------------------------------------------------------------------------------


@pytest.mark.long
def test_a_database_port_in_use_is_reported_with_its_owner(lab: Lab) -> None:
    run_up_to(lab, "06")
    n2 = lab.machine("n2")
    occupy_port(n2, SQL)
    try:
        lab.book("run", "--only", "07").refused(
            3,
            str(SQL),
            "n2",
            "sshd",
            "mariadb_port",
            "swarmbook explain member-port-taken",
        )
        assert lab.machine("n1").try_sh("docker volume inspect galera-data")[0] != 0, "nothing was begun"
    finally:
        n2.sh("systemctl stop squatter")
    image = n2.sh("docker inspect --format '{{.Image}}' $(docker ps -q | head -n 1)")
    n2.sh(f"docker run -d --name shop-db -p {SQL}:9 --entrypoint sleep {image} 300")
    try:
        lab.book("run", "--only", "07").refused(3, str(SQL), "n2", "shop-db")
    finally:
        n2.sh("docker rm -f shop-db")


@pytest.mark.long
def test_a_run_killed_while_a_member_joins_resumes_without_a_second_bootstrap(lab: Lab) -> None:
    """The joiner's container starts before there is a cluster to join, and waits."""
    run_up_to(lab, "06")
    run = lab.start("run", "--from", "07")
    n2 = lab.machine("n2")
    run.until(lambda: n2.sh("docker ps -q --filter label=com.docker.swarm.service.name=galera_n2"))
    kill_run(lab, run)
    until(
        lambda: "bootstrapped" in run_in_galera_volume(lab, "n1", "ls").split(),
        why="the first does not go on by itself",
    )
    marks = "cat bootstrapped; ls -d bootstrap*"
    initial_marks = run_in_galera_volume(lab, "n1", marks)
    assert "bootstrap.used" in initial_marks.split() and "bootstrap" not in initial_marks.split()
    killed_run = lab.runs[-1]
    assert lab.swarmbook("audit", str(killed_run), "--json").expect(1).json["code"] == "record-unfinished"
    lab.swarmbook("run", "--resume", str(killed_run)).expect(
        0, "swarmbook env ", f"resuming {killed_run.name} (running)"
    )
    assert [chapter["number"] for chapter in lab.summary()["chapters"]] == ["07", "08"], (
        "the notebooks of the killed run"
    )
    lab.book("plan", "--check").expect(0)
    mark_reached(lab, "08")
    assert run_in_galera_volume(lab, "n1", marks) == initial_marks, "bootstrapped a second time"
    assert lab.summary()["status"] == "completed"


# -- pinned keys and saved state ---------------------------------------------------------------------------------------


@pytest.mark.long
def test_a_changed_host_key_is_refused_and_pinned_again_by_phase_01(lab: Lab) -> None:
    run_up_to(lab, "08")
    known = lab.folder / "known_hosts"
    good = known.read_text()
    lines = good.splitlines()
    keys = [line.split()[-1] for line in lines]
    known.write_text("".join(line.replace(keys[1], keys[0]) + "\n" for line in lines))
    try:
        lab.book("verify").refused(
            3,
            "HostKeyMismatch",
            "n2",
            keys[1],
            "n2 (root@127.0.0.1:",
            "swarmbook explain host-key-changed",
        )
        rows = lab.book("status", "--json").expect(3).json
        assert [row["ssh"].split(":")[0] for row in rows] == ["ok", "HostKeyMismatch"]
        # Follow the error's advice: phase 01 reads the keys inside the machines and pins them again.
        lab.book("run", "--only", "01").expect(0)
        assert known.read_text() == good
    finally:
        known.write_text(good)


@pytest.mark.long
def test_a_replaced_ssh_key_is_refused_and_installed_by_phase_01(lab: Lab, tmp_path: Path) -> None:
    run_up_to(lab, "08")
    key, public = lab.folder / "id_ed25519", lab.folder / "id_ed25519.pub"
    original = key.read_bytes(), public.read_bytes()
    subprocess.run(
        ["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", str(tmp_path / "key")],
        check=True,
        stdin=subprocess.DEVNULL,
    )
    key.write_bytes((tmp_path / "key").read_bytes())
    public.write_bytes((tmp_path / "key.pub").read_bytes())
    try:
        lab.book("verify").refused(3, "LoginRefused", "n1", str(key), "swarmbook explain login-refused")
        assert {row["ssh"].split(":")[0] for row in lab.book("status", "--json").expect(3).json} == {"LoginRefused"}
        # Follow the error's advice: phase 01 installs the local key on the machines.
        lab.book("run", "--only", "01").expect(0)
        lab.book("status").expect(0)
    finally:
        key.write_bytes(original[0])
        public.write_bytes(original[1])
        for node in NODES:
            lab.machine(node).sh(f"echo '{original[1].decode().strip()}' > /root/.ssh/authorized_keys")


@pytest.mark.long
def test_a_missing_ssh_key_is_reported(lab: Lab) -> None:
    run_up_to(lab, "08")
    key = lab.folder / "id_ed25519"
    original = key.read_bytes()
    key.unlink()
    try:
        lab.book("verify").refused(3, str(key), "swarmbook explain key-gone")
    finally:
        key.write_bytes(original)
        key.chmod(0o600)
    lab.book("status").expect(0)


@pytest.mark.long
@pytest.mark.parametrize(
    ("content", "parts"),
    [({"format": 99}, ["newer swarmbook", "format 99"]), ("{", ["inventory cannot be read"])],
    ids=["newer", "torn"],
)
def test_an_unreadable_inventory_is_refused_and_left_unchanged(lab: Lab, content: Any, parts: list[str]) -> None:
    run_up_to(lab, "08")
    file = lab.folder / "cluster.json"
    original = file.read_text()
    file.write_text(content if isinstance(content, str) else json.dumps({**json.loads(original), **content}))
    written = file.read_text()
    try:
        for verb in ("run", "verify", "status", "destroy"):
            lab.book(verb, *(["--yes"] if verb == "destroy" else [])).refused(3, str(file), *parts)
        lab.swarmbook("ls").refused(3, str(file), *parts, "swarmbook explain inventory-not-read")
        assert file.read_text() == written
    finally:
        file.write_text(original)
    lab.swarmbook("ls").expect(0, "n1")


@pytest.mark.long
def test_a_lab_owned_by_another_project_folder_is_refused(lab: Lab, make_lab: Callable[..., Lab]) -> None:
    """A cluster with the same name in another home is refused, and the first lab is not touched."""
    run_up_to(lab, "01")
    other = make_lab(NODES)
    other.params["cluster"] = lab.name
    other.name = lab.name
    before = lab.leftovers()
    try:
        other.book("run", swarm_managers=1).refused(
            3,
            "ForeignData",
            "belongs to another directory",
            str(lab.folder),
            "change `cluster`",
            "swarmbook explain lab-of-another-folder",
        )
        other.book("cancel", "--yes", swarm_managers=1).refused(3, "belongs to another directory")
        assert lab.leftovers() == before
        other.params["cluster"] = other.name = f"{lab.name}b"
        other.book("plan", swarm_managers=1).expect(0)
    finally:
        other.name = "t-nobody"  # rename the second lab, so that its teardown does not remove the first


# -- stopped machines and services -------------------------------------------------------------------------------------


@pytest.mark.long
def test_a_stopped_machine_is_reported_and_started_again(lab: Lab) -> None:
    run_up_to(lab, "08")
    lab.machine("n2").stop()
    done = lab.book("verify").refused(
        3,
        "HostUnreachable",
        "n2 does not respond over SSH",
        "n2 (root@127.0.0.1:",
        "swarmbook run PARAMS --only 01",
        "swarmbook explain host-unreachable",
    )
    assert "n2  node: does not answer: provider status: container" in done.output and "is exited" in done.output, done
    assert "galera: galera_n1, running" in (lab.runs[-1] / "logs" / "n1.txt").read_text()
    found = lab.book("logs", "--since", "1h", "--json").expect(3).json
    assert [(node["node"], node["answered"]) for node in found["nodes"]] == [("n1", True), ("n2", False)]
    lab.book("logs", "n1", "--out", "why").expect(0, "n1.txt")
    assert [path.name for path in (lab.home / "why").iterdir()] == ["n1.txt"]
    lab.book("logs", "n9").refused(2, "n9", "n1, n2")
    rows = lab.book("status", "--json").expect(3).json
    assert [row["ssh"].split(":")[0] for row in rows] == ["ok", "HostUnreachable"]
    lab.book("run", "--only", "01").expect(0)
    assert lab.machine("n2").inspect()["State"]["Running"]
    lab.book("run").expect(0)


@pytest.mark.long
def test_a_stopped_member_is_reported_and_started_again(lab: Lab) -> None:
    run_up_to(lab, "08")
    n1, n2 = lab.machine("n1"), lab.machine("n2")
    n1.sh("docker service scale -d galera_n2=0")
    until(
        lambda: not n2.sh("docker ps -q --filter label=com.docker.swarm.service.name=galera_n2"),
        why="the member still runs",
    )
    n2.sh("docker container prune -f")  # an earlier test may have left an exited container
    try:
        lab.book("verify").refused(3, "swarmbook logs PARAMS n2", "swarmbook explain member-down")
        line = (
            lab.book("verify", "--quiet")
            .expect(
                3, f"{lab.name}: NOT FINE: ", "08 verify_galera failed: WorldError: the member on n2 is not running"
            )
            .output
        )
        assert line.count("\n") == 1, line
    finally:
        n1.sh("docker service scale -d galera_n2=1")
    lab.book("run", "--only", "07").expect(0)
    lab.book("verify", "--quiet").expect(0, f"{lab.name}: fine: ")


@pytest.mark.long
def test_a_port_that_is_not_listening_yet_is_not_reported_as_firewalled(lab: Lab) -> None:
    """The host publishes the port, but the container refuses connections, as it does while a member joins."""
    run_up_to(lab, "08")
    n1, n2 = lab.machine("n1"), lab.machine("n2")
    n1.sh("docker service scale -d galera_n2=0")
    until(
        lambda: not n2.sh("docker ps -q --filter label=com.docker.swarm.service.name=galera_n2"),
        why="the member still runs",
    )
    try:
        image = n2.sh("docker images -q '*/swarmbook/galera'").split()[0]
        n2.sh(f"docker run -d --name quiet -p {SQL}:3306 --entrypoint sleep {image} 600")
        n1.sh(f"! bash -c 'exec 3<>/dev/tcp/{n2.sh('hostname -i').split()[0]}/{SQL}' 2>/dev/null")
        lab.book("run", "--only", "01").expect(0)
    finally:
        # Pass -v, because nothing else would remove the container's volume.
        n2.sh("docker rm -fv quiet")
        n1.sh("docker service scale -d galera_n2=1")
    lab.book("run", "--only", "07").expect(0)


@pytest.mark.long
def test_a_run_waits_for_a_consul_agent_that_swarm_is_about_to_restart(lab: Lab) -> None:
    """The swarm waits five seconds before it replaces a container."""
    run_up_to(lab, "08")
    lab.machine("n2").sh("docker rm -f $(docker ps -q --filter label=com.docker.swarm.service.name=consul_client)")
    lab.book("run", "--only", "04").expect(0)
    assert lab.summary()["changes"] <= 1, "the swarm may have been faster"
    # After the run, the agent must be running and visible to the others.
    assert lab.machine("n2").sh("docker ps -q --filter label=com.docker.swarm.service.name=consul_client")
    lab.book("run", "--only", "05").expect(0)
    lab.book("verify", "--quiet").expect(0, f"{lab.name}: fine: ")


@pytest.mark.long
def test_a_stopped_engine_is_started_by_an_approved_plan(lab: Lab) -> None:
    """The plan must include the waits in phases 04 and 07, or the run would stop at an unapproved change."""
    run_up_to(lab, "08")
    lab.machine("n2").sh("systemctl stop docker.service docker.socket")
    lab.book("plan", "--out", "stopped.json").expect(0, "engine started")
    digest = hashlib.sha256((lab.home / "stopped.json").read_bytes()).hexdigest()
    lab.book("run", "--approve", digest).expect(0)
    lab.book("verify", "--quiet").expect(0, f"{lab.name}: fine: ")


# -- destroy and rebuild -----------------------------------------------------------------------------------------------


@pytest.mark.long
def test_destroy_removes_everything_except_the_machines(lab: Lab) -> None:
    run_up_to(lab, "08")
    ids = [lab.machine(node).inspect()["Id"] for node in NODES]
    lab.book("destroy", "--yes").expect(0, "galera-data", "consul_server")
    assert [lab.machine(node).inspect()["Id"] for node in NODES] == ids
    for node in NODES:
        machine = lab.machine(node)
        assert lab.ssh(node, "hostname").expect(0).out.strip() == node
        # Ignore /var/lib/containerd, an empty folder that belongs to the containerd package.
        new = list_files(lab, node) - lab.done_listing[node] - {"/var/lib/containerd"}
        assert not new, f"on {node}: {sorted(new)}"
        assert machine.sh("ls -A /var/lib/docker") == ""
        assert machine.sh("findmnt -n -o FSTYPE /var/lib/docker") == "btrfs", "the changes of phase 02 remain"
        running = machine.sh("ps -eo comm").split()
        assert not {"dockerd", "containerd", "mariadbd", "consul"} & set(running), running
        assert not {"docker0", "docker_gwbridge"} & {link["ifname"] for link in json.loads(machine.sh("ip -j link"))}
        assert "DOCKER-USER" not in machine.sh("iptables-save"), "rules of the engine"
    lab.book("destroy", "--yes").expect(0, "Nothing to destroy.")
    lab.done = "02"  # type: ignore[attr-defined]


@pytest.mark.long
def test_destroy_keeps_the_data_of_a_previously_stopped_engine(lab: Lab) -> None:
    """The user's engine has a volume, and is stopped when swarmbook first configures it. The volume must survive."""
    run_up_to(lab, "02")
    lab.book("destroy", "--yes").expect(0)  # an earlier test may have run later phases
    n1 = lab.machine(NODES[0])
    n1.sh("systemctl start docker && docker volume create theirs && systemctl stop docker docker.socket")
    lab.book("run", "--only", "03").expect(0)
    assert n1.sh("cat /etc/swarmbook/engine-before") == "held"
    lab.book("destroy", "--yes").expect(
        0,
        "state afterwards: stopped, data kept",
        "/var/lib/docker, /var/lib/containerd, /opt/containerd emptied",
    )
    assert (
        n1.sh("ls -d /var/lib/docker/volumes/theirs/_data")
        and n1.sh("systemctl is-active docker || true") == "inactive"
    )
    assert lab.machine(NODES[1]).sh("ls -A /var/lib/docker") == ""
    lab.book("destroy", "--yes").expect(0, "Nothing to destroy.")
    n1.sh("find /var/lib/docker -mindepth 1 -delete")
    lab.done = "02"  # type: ignore[attr-defined]


@pytest.mark.long
def test_destroy_does_not_treat_an_unresponsive_engine_as_empty(lab: Lab) -> None:
    run_up_to(lab, "03")
    n1 = lab.machine(NODES[0])
    n1.sh(
        "printf '#!/bin/sh\\necho no answer >&2; exit 1\\n' > /usr/local/bin/docker && chmod +x /usr/local/bin/docker"
    )
    lab.book("destroy", "--yes").refused(3, f"a command failed on {NODES[0]}", "no answer")
    n1.sh("rm /usr/local/bin/docker")
    mark_reached(lab, "03")


@pytest.mark.long
def test_a_rebuild_follows_an_approved_plan(lab: Lab) -> None:
    """Every step must match the plan, although the plan had to assume the starting state of most steps."""
    run_up_to(lab, "02")
    lab.book("plan", "--for", "rebuild", "--out", "rebuild.json").expect(0, "assumed")
    digest = hashlib.sha256((lab.home / "rebuild.json").read_bytes()).hexdigest()
    lab.book("rebuild", "--approve", "0" * 64).refused(2, digest, "swarmbook explain approved-another-plan")
    lab.book("rebuild", "--approve", digest).expect(0, "swarmbook env ")
    assert [chapter["number"] for chapter in lab.summary()["chapters"]] == ["90", "03", "04", "05", "06", "07", "08"]
    mark_reached(lab, "08")


@pytest.mark.long
def test_resuming_a_killed_rebuild_does_not_repeat_the_destroy_phase(lab: Lab) -> None:
    run_up_to(lab, "08")
    runs = len(lab.runs)
    run = lab.start("rebuild", "--yes")
    run.until(lambda: len(lab.runs) > runs and "completed" in cell_statuses(lab, "03")[2:])
    kill_run(lab, run)
    parent = lab.runs[-1]
    lab.swarmbook("run", "--resume", str(parent)).expect(0, "swarmbook env ")
    assert [chapter["number"] for chapter in lab.summary()["chapters"]] == ["03", "04", "05", "06", "07", "08"]
    assert next(c["proof"] for c in lab.summary()["chapters"] if c["number"] == "08") == "", (
        "no one said that it was done"
    )


@pytest.mark.long
def test_a_killed_cancel_can_be_repeated(lab: Lab) -> None:
    run_up_to(lab, "01")
    run = lab.start("cancel", "--yes")
    run.until(lambda: len([name for name in lab.leftovers() if name.startswith("container")]) < len(NODES))
    run.process.send_signal(signal.SIGKILL)
    run.wait()
    until(lambda: not lab.kernels(), timeout=SOON_S, why=lambda: f"kernels left behind: {lab.kernels()}")
    lab.book("cancel", "--yes").expect(0)
    assert lab.leftovers() == []
    assert not lab.folder.exists()
    if os.geteuid() == 0:
        assert not [line for line in Path("/proc/self/mounts").read_text().splitlines() if lab.name in line]
