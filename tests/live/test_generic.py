"""The generic provider, on lab machines reached only over SSH by a sudo user: directly, then through a jump host."""

import shutil
import signal
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
import yaml

from swarmbook.components.firewall.exposure import check_ports
from swarmbook.components.firewall.ports import cluster_ports
from swarmbook.model.node import Endpoint, Node
from swarmbook.params import Params
from swarmbook.record.reader import read_record

from .conftest import NO_PROFILE, Lab, Running, free_ports, program
from .strangers import reachable_ports

pytestmark = pytest.mark.long
ROOT = Path(__file__).parents[2]


@pytest.fixture(scope="module")
def lab(make_lab: Callable[..., Lab]) -> Lab:
    """Create two hosts on free ports, with the parameters of params/generic.yaml."""
    shipped = yaml.safe_load((ROOT / "params" / "generic.yaml").read_text())
    hosts = [f"{name}=deploy@127.0.0.1:{port}" for name, port in zip(("h1", "h2"), free_ports(2))]
    lab = make_lab(["h1", "h2"])
    lab.params = {**shipped, **NO_PROFILE, **lab.params, "hosts": hosts, "swarm_managers": 1, "wait_timeout": 120}
    lab.swarmbook("lab-hosts", lab.file()).expect(0, "h1 at deploy@127.0.0.1", "h2 at deploy@127.0.0.1")
    lab.swarmbook("lab-hosts", lab.file()).expect(0, "already exist")
    return lab


def test_host_problems_are_reported_before_anything_is_changed(lab: Lab) -> None:
    (free,) = free_ports(1)
    wrong = [f"h1=deploy@127.0.0.1:{free}", lab.params["hosts"][1]]
    lab.book("run", "--only", "01", hosts=wrong).refused(3, "h1", f"ssh -p {free} deploy@127.0.0.1", "ssh_jump")
    lab.book("run", "--only", "01", hosts=[entry.replace("deploy", "root") for entry in lab.params["hosts"]]).refused(
        3, "h1", "authorized_keys", "ssh-copy-id -i", "root@127.0.0.1"
    )
    lab.host("h2").sh("mv /etc/sudoers.d/50-host /root/")
    lab.book("run", "--only", "01").refused(
        3, "deploy", "h2", "NOPASSWD", "visudo", "password", "swarmbook explain sudo-asks"
    )
    lab.host("h2").sh("mv /root/50-host /etc/sudoers.d/")
    assert not (lab.folder / "cluster.json").exists(), "an inventory was written although a host is unusable"


@pytest.fixture
def agent(tmp_path: Path) -> Iterator[Path]:
    """Yield the socket of an empty ssh-agent."""
    if shutil.which("ssh-agent") is None:
        pytest.skip("no OpenSSH client here")
    with subprocess.Popen(["ssh-agent", "-D", "-a", tmp_path / "sock"], stdout=subprocess.PIPE) as process:
        assert process.stdout is not None
        process.stdout.readline()
        yield tmp_path / "sock"
        process.terminate()


def test_hosts_from_an_ssh_config_work_with_a_key_in_an_agent(lab: Lab, agent: Path) -> None:
    """One host is reached directly, and is the jump host for the other. The key has a passphrase."""
    # Cancel first, so that the cluster forgets the SSH key that it has already adopted.
    lab.book("cancel", "--yes").expect(0)
    folder, locked = lab.home / "ssh", lab.home / "ssh" / "id_db"
    folder.mkdir()
    shutil.copy(lab.home / "hosts" / "id_ed25519", locked)
    lab.call(["ssh-keygen", "-q", "-p", "-N", "secret words", "-f", str(locked)]).expect(0)
    inner, port = lab.host("h2").sh("hostname -I").split()[0], lab.params["hosts"][0].rpartition(":")[2]
    (folder / "config").write_text(
        f"Include {folder}/*.conf\nHost db?\n  User deploy\n  IdentityFile {locked}\n  IdentitiesOnly yes\n"
    )
    (folder / "1.conf").write_text(
        f"Host db1\n  HostName 127.0.0.1\n  Port {port}\nHost db2\n  HostName {inner}\n  ProxyJump db1\n"
    )
    overrides = {"hosts": ["h1=db1", "h2=db2"], "ssh_config": "ssh/config", "ssh_key_file": ""}
    env = {"SSH_AUTH_SOCK": ""}
    lab.book("run", "--only", "01", env=env, **overrides).refused(2, "h1", "ssh_agent: SSH_AUTH_SOCK")
    overrides["ssh_agent"] = "SSH_AUTH_SOCK"
    lab.book("run", "--only", "01", env=env, **overrides).refused(3, 'eval "$(ssh-agent)"')
    env = {"SSH_AUTH_SOCK": str(agent)}
    refused = lab.book("run", "--only", "01", env=env, **overrides).refused(
        3, "ssh-add", "swarmbook explain ssh-agent-lacks-key"
    )
    assert not (lab.folder / "cluster.json").exists(), refused
    ask = folder / "ask"
    ask.write_text("#!/bin/sh\necho secret words\n")
    ask.chmod(0o755)
    lab.call(
        ["ssh-add", "-q", str(locked)], env={**env, "SSH_ASKPASS": str(ask), "SSH_ASKPASS_REQUIRE": "force"}
    ).expect(0)
    lab.book("run", "--only", "01", env=env, **{**overrides, "hosts": ["h1=db1", "h2=db9"]}).refused(
        2,
        "the address of db9 cannot be resolved",
        "similar names in the file: db",
        "swarmbook explain ssh-config-unclear",
    )
    lab.book("plan", "--only", "01", env=env, **overrides).expect(
        0,
        f"deploy@127.0.0.1:{port} (db1 in ",
        f"deploy@{inner}:22 (db2 in ",
        "1.conf, line 4) via deploy@127.0.0.1",
    )
    lab.book("run", "--only", "01", env=env, **overrides).expect(0)
    assert lab.call([*program("swarmbook"), "ssh", "h2", "hostname"], env=env).expect(0).out == "h2\n"
    lab.book("run", "--only", "01", env=env, **overrides).expect(0)
    assert sum(chapter["changes"] for chapter in lab.summary()["chapters"]) == 0
    assert not (lab.folder / "id_ed25519").exists(), "an unnecessary cluster key was generated"
    lab.call(["ssh-add", "-q", "-D"], env=env).expect(0)
    lab.book("status", env=env, **overrides).expect(3, "the agent has only")
    lab.call(
        ["ssh-add", "-q", str(locked)], env={**env, "SSH_ASKPASS": str(ask), "SSH_ASKPASS_REQUIRE": "force"}
    ).expect(0)
    lab.book("cancel", "--yes", env=env, **overrides).expect(0)


#: For each case: the command that breaks h2, the command that repairs it, and the expected output.
BROKEN_LOGINS = {
    "an expired password": (
        "chage -d 0 deploy",
        "chage -d $(date +%F) deploy",
        ["the password of deploy on h2 has expired", "ssh -t -p"],
    ),
    "no shell": (
        "usermod -s /usr/sbin/nologin deploy",
        "usermod -s /bin/bash deploy",
        ["deploy on h2 has no login shell", "currently not available", "chsh -s /bin/sh deploy"],
    ),
    "a forced command": (
        """sed -i '1s/^/command="echo Please login as the user \\\\"admin\\\\" rather than this one." /' /home/deploy/.ssh/authorized_keys""",
        "sed -i '1s/^command=.*one\\.\" //' /home/deploy/.ssh/authorized_keys",
        ["h2 requires a login as a user other than deploy", "h2=admin@127.0.0.1"],
    ),
    "an account that has expired": (
        "chage -E 0 deploy",
        "chage -E -1 deploy",
        ["the account deploy on h2 has expired", "chage -E -1 deploy"],
    ),
}


def test_logins_that_cannot_run_commands_are_diagnosed(lab: Lab) -> None:
    h2 = lab.host("h2")
    for do, undo, words in BROKEN_LOGINS.values():
        h2.sh(do)
        lab.book("run", "--only", "01").refused(3, *words, "swarmbook explain login-runs-nothing")
        h2.sh(undo)
    h2.sh("echo 'System is booting up. See pam_nologin(8)' > /run/nologin")
    lab.book("run", "--only", "01", wait_timeout=10).refused(
        3, "h2", "System is booting up", "swarmbook explain login-not-yet"
    )
    running = lab.start("run", "--only", "01")
    running.until(lambda: "System is booting up" in running.output)
    h2.sh("rm /run/nologin")
    running.wait().expect(0)
    h2.sh("echo 'AllowTcpForwarding no' > /etc/ssh/sshd_config.d/00-hard.conf && systemctl reload ssh")
    lab.book("run", "--only", "01").refused(
        1, "h2: SSH port forwarding", "not to 2376", "swarmbook explain forwarding-refused"
    )
    h2.sh("rm /etc/ssh/sshd_config.d/00-hard.conf && systemctl reload ssh")


def test_hosts_with_common_customizations_are_accepted(lab: Lab) -> None:
    """The hosts have a login banner, no SFTP, a hand-edited resolv.conf and a multi-line ExecStart."""
    for name in ("h1", "h2"):
        lab.host(name).sh(
            """sed -i '1i echo "*** Welcome to $(hostname) ***"; echo facts >&2' /home/deploy/.bashrc
printf 'echo from sshrc\\n' > /home/deploy/.ssh/rc
sed -i '/^Subsystem/d' /etc/ssh/sshd_config && systemctl reload ssh
sed 's/^nameserver */nameserver\\t/; s/$/ # by hand/' /etc/resolv.conf > /root/resolv && printf 'nameserver nowhere\\n' >> /root/resolv && cat /root/resolv > /etc/resolv.conf
sed -i 's|^ExecStart=\\(.*\\) -H fd://|ExecStart=\\1 \\\\\\n  -H fd://|' /usr/lib/systemd/system/docker.service
grep -q '^ExecStart=.*\\\\$' /usr/lib/systemd/system/docker.service && systemctl daemon-reload"""
        )
    lab.book("run", "--only", "01").expect(0)


def test_a_full_run_succeeds_and_is_idempotent(lab: Lab) -> None:
    """Images are sent to one host and relayed to the other, through a service that is removed afterwards."""
    lab.book("run").expect(0, "ssh_config -N -L 8501:127.0.0.1:8501")
    assert lab.summary()["status"] == "completed"
    loads = [
        (command.host, command.exit)
        for step in read_record(lab.runs[-1]).steps
        for command in step.commands
        if "docker load" in command.text
    ]
    assert loads == [("h1", 0), ("h2", 0)]
    for node in ("h1", "h2"):
        left = "ls -d /run/swarmbook-images /run/systemd/transient/swarmbook-images.service 2>/dev/null | grep ."
        assert lab.host(node).try_sh(left)[0] == 1, node
    lab.book("run").expect(0)
    assert sum(chapter["changes"] for chapter in lab.summary()["chapters"]) == 0
    exports = lab.swarmbook("env", "h1").expect(
        0, "DOCKER_HOST=unix:///", "# first, in a separate terminal: swarmbook tunnel h1"
    )
    tunnel = Running([*program("swarmbook"), "tunnel", "h1"], lab.env, lab.home, lab.home / "tunnel.txt")
    try:
        tunnel.until(lambda: "Press Ctrl-C to stop" in tunnel.output)
        listed = lab.call(["sh", "-c", f"{exports.out}\ndocker node ls --format '{{{{.Hostname}}}}'"]).expect(0)
        assert sorted(listed.out.split()) == ["h1", "h2"]
    finally:
        tunnel.send(signal.SIGINT).expect(0, "stopped")
    lab.book("status").expect(0, "Synced, Primary")


def test_fish_and_tcsh_login_shells_are_supported(lab: Lab) -> None:
    """Each shell prints a greeting. A rerun changes nothing, and files can still be uploaded."""
    lab.book("run").expect(0)  # `make test-long` skips the previous test, which builds the cluster
    shells = {"h1": "fish", "h2": "tcsh"}
    for name, shell in shells.items():
        lab.host(name).sh(
            f"export DEBIAN_FRONTEND=noninteractive; apt-get update -q && apt-get install -q -y --no-install-recommends {shell}\n"
            f"chsh -s $(command -v {shell}) deploy\n"
            "install -d -o deploy /home/deploy/.config/fish\n"
            "echo 'echo Welcome; echo facts' | tee /home/deploy/.config/fish/config.fish > /home/deploy/.cshrc"
        )
    try:
        lab.book("run").expect(0)
        assert sum(chapter["changes"] for chapter in lab.summary()["chapters"]) == 0
        lab.host("h2").sh("rm /etc/swarmbook/consul/node.json")
        lab.book("run", "--only", "04").expect(0)
        assert sum(chapter["changes"] for chapter in lab.summary()["chapters"]) > 0
    finally:
        for name in shells:
            lab.host(name).sh("chsh -s /bin/bash deploy")


def test_an_existing_engine_is_restored_if_it_rejects_the_new_settings(lab: Lab) -> None:
    h1, files = lab.host("h1"), "/etc/docker/daemon.json /etc/systemd/system/docker.service.d/swarmbook.conf"
    h1.sh("cp /etc/docker/daemon.json /root/")
    before = h1.sh(f"cat {files}; ls -A /etc/docker /etc/systemd/system/docker.service.d")
    started = h1.sh("systemctl show -p MainPID docker")

    # Settings that are incompatible with a swarm are detected before anything is written.
    h1.sh("sed -i '1s/{/{ \"live-restore\": true,/' /etc/docker/daemon.json")
    lab.book("run", "--only", "03").refused(
        3, "h1", "live-restore", "not changed", "swarmbook explain engine-settings-rule-out"
    )
    # Settings that dockerd can validate are rejected before the restart.
    h1.sh('sed -i \'1s/"live-restore": true/"no-such-setting": 1/\' /etc/docker/daemon.json')
    lab.book("run", "--only", "03", log_max_files=4).refused(3, "h1", "no-such-setting")
    assert "no-such-setting" in h1.sh("cat /etc/docker/daemon.json") and "4" not in h1.sh(
        "grep max-file /etc/docker/daemon.json"
    )
    h1.sh("cat /root/daemon.json > /etc/docker/daemon.json")
    assert h1.sh("systemctl show -p MainPID docker") == started, "it was never restarted"

    # A change that fails only at startup is rolled back, and the engine runs as before.
    h1.sh(
        "systemd-run -q --unit=squatter /usr/sbin/sshd -D -o ListenAddress=127.0.0.1:2399 -o PidFile=none; for i in $(seq 100); do ss -Hltn 'sport = :2399' | grep -q . && break; sleep 0.1; done"
    )
    lab.book("run", "--only", "03", docker_api_port=2399).refused(
        3,
        "the Docker Engine on h1 does not start; the configuration change was rolled back, and Docker is running with its previous configuration",
        "address already in use",
        "swarmbook explain engine-does-not-start",
    )
    h1.sh("systemctl stop squatter && systemctl is-active docker")
    assert h1.sh(f"cat {files}; ls -A /etc/docker /etc/systemd/system/docker.service.d") == before
    lab.book("run", "--only", "03").expect(0)


def test_generic_hosts_get_a_firewall_by_default(lab: Lab) -> None:
    """Only SSH is reachable, both from this computer and from a non-node machine on the hosts' network."""
    ((network, _),) = lab.host("h1").inspect()["NetworkSettings"]["Networks"].items()
    addresses = [lab.host(name).inspect()["NetworkSettings"]["Networks"][network]["IPAddress"] for name in ("h1", "h2")]
    assert reachable_ports(lab, addresses, [22, 2377, 7946, 8300, 8501], network) == [
        f"{address}:22" for address in addresses
    ]
    nodes = [
        Node(name, name, address, address, Endpoint(address, 22), "", tunnel=True)
        for name, address in zip(("h1", "h2"), addresses)
    ]
    ports = cluster_ports(Params().view("05"))
    assert [
        check.seen for check in check_ports(Params(firewall="always").view("05"), nodes, ports, before_wall=False)
    ] == ["closed"] * 2
    lab.host("h2").sh("nft flush chain inet swarmbook entrance")
    found = check_ports(Params(firewall="always").view("05"), nodes, ports, before_wall=False)[1]
    assert not found.ok and "7946/tcp (swarm gossip)" in found.seen, "so that the look can tell"
    lab.book("run", "--only", "03").expect(0)


def test_cancel_refuses_while_the_cluster_is_installed(lab: Lab) -> None:
    lab.book("cancel", "--yes").refused(
        2,
        "the cluster is still installed on h1, h2; run notebook 90 first",
        "swarmbook destroy PARAMS",
        "swarmbook explain cluster-still-there",
    )
    assert (lab.folder / "cluster.json").exists()


def test_the_provider_waits_for_a_stopped_host_and_does_not_start_it(lab: Lab) -> None:
    lab.host("h2").stop()
    lab.book("plan", "--only", "01").expect(0, "wait for the machine")
    lab.book("run", "--only", "01", wait_timeout=10).refused(3, "h2", "swarmbook explain host-off")
    running = lab.start("run", "--only", "01")
    running.until(lambda: "Create the machines" in running.output)
    lab.host("h2").start()
    running.wait().expect(0)


def test_destroy_and_cancel_keep_the_hosts(lab: Lab) -> None:
    lab.book("destroy", "--yes").expect(0)
    lab.book("cancel", "--yes").expect(0)
    assert not lab.folder.exists()
    for name in ("h1", "h2"):
        machine = lab.host(name)
        assert machine.exists and machine.try_sh("ls /etc/swarmbook /etc/docker/daemon.json 2>/dev/null")[1] == ""
        assert machine.try_sh("nft list tables | grep swarmbook; ls -d /etc/swarmbook-wall 2>/dev/null")[1] == ""
    lab.book("cancel", "--yes").expect(0)


def test_hosts_are_reached_through_a_jump_host(lab: Lab) -> None:
    """Both hosts are reached through the first host, at their private addresses."""
    lab.book("destroy", "--yes").expect(0)  # an earlier test may have left a cluster
    jump = lab.params["hosts"][0].partition("=")[2]
    inner = {name: lab.host(name).sh("hostname -I").split()[0] for name in ("h1", "h2")}
    overrides = {"hosts": [f"{name}=deploy@{address}" for name, address in inner.items()], "ssh_jump": jump}
    lab.book("run", "--only", "01", **overrides).expect(0)
    lab.swarmbook("ls").expect(0, inner["h2"], f"via {jump.partition('@')[2]}")
    if shutil.which("ssh"):
        assert lab.ssh("h2", "hostname").expect(0).out.splitlines()[-1] == "h2", "its login prints, as before"
    lab.book("run", "--only", "01", **overrides).expect(0)
    assert sum(chapter["changes"] for chapter in lab.summary()["chapters"]) == 0

    # A changed host key is refused until the user removes the old key.
    lab.host("h2").sh(
        "rm /etc/ssh/ssh_host_*; ssh-keygen -q -t ed25519 -N '' -f /etc/ssh/ssh_host_ed25519_key && systemctl restart ssh"
    )
    refused = lab.book("run", "--only", "01", **overrides).refused(3, "h2", "ssh-keygen -f", f"-R '{inner['h2']}'")
    command = (
        next(line for line in refused.output.splitlines() if "ssh-keygen -f" in line)
        .partition("if you reinstalled the machine: ")[2]
        .partition(" &&")[0]
    )
    lab.call(["sh", "-c", command]).expect(0)
    lab.book("run", "--only", "01", **overrides).expect(0)
    lab.book("cancel", "--yes", **overrides).expect(0)
    notes = lab.home / "hosts" / "notes.txt"
    notes.write_text("someone's")
    lab.swarmbook("lab-hosts", lab.file(), "--down").expect(0, "machine h1", "key hosts/id_ed25519")
    assert notes.exists() and not (lab.home / "hosts" / "id_ed25519").exists(), "only the generated key is removed"
