"""Regression tests for attacks that once succeeded against a live cluster.

The lab has one manager and two workers. The attacker controls a worker or one of its containers, including its keys and
its responses.
"""

import concurrent.futures
import contextlib
import itertools
import json
import re
import shlex
import shutil
import socket
import ssl
import threading
import time
from collections.abc import Callable, Iterator, Mapping
from dataclasses import replace
from pathlib import Path

import pymysql
import pytest
import requests

from swarmbook.base.codes import Code
from swarmbook.book.book import Book
from swarmbook.components.firewall.nftables import FirewallState
from swarmbook.model.checks import Check
from swarmbook.net.tls import FixedHostnameAdapter, FixedHostnameContext
from swarmbook.params import Params
from swarmbook.phases.firewalls import apply, step
from swarmbook.phases.firewalls.step import ConfigureFirewalls, DesiredFirewalls
from swarmbook.ssh import hosts
from swarmbook.ssh.hosts import Host
from swarmbook.state.cluster import Cluster
from swarmbook.state.pki import CertificateAuthority, Leaf, Purpose, issue_operator_certificate
from swarmbook.testing.errors import raises

from .conftest import Done, Lab, until
from .strangers import count_injected_pings, dns_answers, reachable_ports

pytestmark = pytest.mark.long
NODES = ["a1", "a2", "a3"]
SQL = 3308
#: Seconds without a response or a TLS alert, after which the server is assumed to have accepted the client.
QUIET_S = 3
#: The file that a successful attack creates.
OWNED = "/root/owned"


@pytest.fixture(scope="module")
def unbuilt_lab(make_lab: Callable[..., Lab]) -> Lab:
    return make_lab(NODES, swarm_managers=1, lab_disk_gb=3, mariadb_port=SQL)


@pytest.fixture(scope="module")
def lab(unbuilt_lab: Lab) -> Lab:
    unbuilt_lab.ensure_built()
    return unbuilt_lab


def member(lab: Lab, node: str) -> str:
    return lab.machine(node).sh(f"docker ps -q --filter label=com.docker.swarm.service.name=galera_{node}")


def address_of(lab: Lab, node: str) -> str:
    nodes = json.loads((lab.folder / "cluster.json").read_text())["nodes"]
    return str(next(entry for entry in nodes if entry["name"] == node)["private_address"])


def assert_unharmed(lab: Lab) -> None:
    owned = [node for node in NODES if lab.machine(node).try_sh(f"ls {OWNED}")[0] == 0]
    assert not owned, f"the attack succeeded on {owned}"


# -- a cluster is bootstrapped only once -------------------------------------------------------------------------------


def test_a_stale_bootstrap_marker_does_not_start_a_second_cluster(unbuilt_lab: Lab) -> None:
    """A failed deployment can leave a bootstrap marker on a member that should join the existing cluster."""
    lab = unbuilt_lab
    lab.book("run", "--to", "06").expect(0)
    machine = lab.machine("a2")
    folder = "/var/lib/docker/volumes/galera-data/_data"
    machine.sh(
        f"docker volume create --label swarmbook.cluster={lab.name} galera-data && echo left-over > {folder}/bootstrap"
    )
    lab.ensure_built(lambda: lab.book("run", "--from", "07"))
    assert machine.try_sh(f"ls {folder}/bootstrap")[0] != 0
    status = "docker exec {id} galera-status"
    uuids = {
        json.loads(lab.machine(node).sh(status.format(id=member(lab, node))))["cluster_state_uuid"] for node in NODES
    }
    assert len(uuids) == 1


def test_a_member_rejects_the_bootstrap_marker_of_another_deployment(lab: Lab, stolen: dict[str, Leaf]) -> None:
    """The container checks the marker itself, independently of notebook 07."""
    machine = lab.machine("a3")
    image = machine.sh("docker images --format '{{.Repository}}:{{.Tag}}' '*/swarmbook/galera' | head -n 1")
    files: dict[str, bytes] = {}
    for kind, names in (
        ("replication", ("ca", "cert", "key")),
        ("database", ("client_ca", "server_cert", "server_key")),
    ):
        contents = lab.ca(kind).read_bytes(), stolen[kind].certificate, stolen[kind].key
        files |= {f"{name}.pem": content for name, content in zip(names, contents, strict=True)}
    machine.sh(
        "mkdir -p /root/fresh /root/secrets && echo left-over > /root/fresh/bootstrap\n"
        + "\n".join(
            f"printf %s {shlex.quote(content.decode())} > /root/secrets/{name}" for name, content in files.items()
        )
    )
    start = (
        "timeout 60 docker run --rm -v /root/fresh:/var/lib/galera -v /root/secrets:/run/secrets:ro -e GALERA_CLUSTER=galera "
        f"-e GALERA_MEMBER=galera-a2 -e GALERA_PEERS=galera -e GALERA_SUBNET=172.16.0.0/12 {{more}} {image}"
    )
    try:
        for more in ("", "-e GALERA_FOUNDING=another"):
            code, output = machine.try_sh(start.format(more=more))
            assert code == 1 and "belongs to another deployment, so no cluster is bootstrapped" in output, output
        assert (
            machine.sh("cat /root/fresh/bootstrap") == "left-over"
            and machine.try_sh("ls /root/fresh/data/mysql")[0] != 0
        )
    finally:
        machine.sh("rm -rf /root/fresh /root/secrets")


def test_reordering_the_members_changes_nothing(lab: Lab) -> None:
    lab.book("run", "--only", "07", galera_nodes=["a2", "a1", "a3"]).expect(0)
    assert sum(chapter["changes"] for chapter in lab.summary()["chapters"]) == 0


# -- an image must match its tag ---------------------------------------------------------------------------------------


def test_an_image_that_does_not_match_its_tag_is_replaced(lab: Lab) -> None:
    """A tag contains a hash of the content, so the next run detects a different image under that tag."""
    expected = json.loads((lab.folder / "images.json").read_text())["images"]
    # Compute the image's content hash with the command that docs/security.md gives.
    content = f"""docker image inspect -f '{{{{join .RootFS.Layers "\\n"}}}}' {expected["consul"]} | head -c -1 | sha256sum | cut -c 1-12"""
    right = expected["consul"].rpartition("-")[2]
    assert lab.machine("a3").sh(content) == right
    lab.machine("a3").sh(f"docker tag {expected['galera']} {expected['consul']}")
    assert lab.machine("a3").sh(content) != right
    lab.book("plan", "--only", "03", "--check").expect(1)
    lab.book("run", "--only", "03").expect(0)
    assert lab.machine("a3").sh(content) == right
    for image in ("consul", "galera"):
        bill = json.loads((lab.runs[-1] / "sbom" / f"{image}.cdx.json").read_text())
        assert f"{bill['metadata']['component']['name']}:{bill['metadata']['component']['version']}" == expected[image]
        assert len(bill["components"]) > 50
    packages = {component["name"]: component["version"] for component in bill["components"]}
    installed = lab.machine("a3").sh(
        f"docker run --rm --entrypoint dpkg-query {expected['galera']} -W -f '${{Version}}' galera-4"
    )
    assert packages["galera-4"] == installed


# -- a certificate is valid for one purpose ----------------------------------------------------------------------------


def leaf_of(lab: Lab, purpose: Purpose, name: str) -> Leaf:
    folder = lab.folder / "pki" / purpose.value
    return Leaf(name, (folder / f"{name}.pem").read_bytes(), (folder / f"{name}.key").read_bytes())


@pytest.fixture(scope="module")
def stolen(lab: Lab) -> dict[str, Leaf]:
    """The certificates and keys on a worker, by purpose."""
    return {
        "engine": leaf_of(lab, Purpose.ENGINE, "a2"),
        "consul": leaf_of(lab, Purpose.CONSUL, "a2"),
        "replication": leaf_of(lab, Purpose.REPLICATION, "galera-a2"),
        "database": leaf_of(lab, Purpose.DATABASE, "galera-a2"),
    }


@contextlib.contextmanager
def chain(tmp_path: Path, leaf: Leaf) -> Iterator[Path]:
    file = tmp_path / "leaf.pem"
    file.touch(mode=0o600)
    file.write_bytes(leaf.key + leaf.certificate)
    yield file
    file.unlink()


def accepts(address: str, port: int, file: Path, *, before: bytes = b"", request: bytes = b"") -> bool:
    """Tell whether a server accepts a client certificate: it responds or waits, instead of sending a TLS alert."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    context.load_cert_chain(file)
    with socket.create_connection((address, port), timeout=30) as raw:
        raw.sendall(before)
        try:
            with context.wrap_socket(raw) as stream:
                stream.settimeout(QUIET_S)
                stream.sendall(request)
                return bool(stream.recv(1))
        except TimeoutError:
            return True
        except ssl.SSLError, ConnectionError:
            return False


def replication_accepts(lab: Lab, node: str, leaf: Leaf) -> bool:
    """Tell whether a member's replication port accepts a certificate. The client runs on the overlay network."""
    machine, id = lab.machine(node), member(lab, node)
    pem = (leaf.key + leaf.certificate).decode()
    output = machine.sh(
        f"printf %s {shlex.quote(pem)} | docker exec -i {id} sh -c 'cat > /tmp/stolen.pem'\n"
        f"docker exec {id} sh -c '(sleep {QUIET_S}) | timeout 20 openssl s_client -connect galera-a1:4567 -cert /tmp/stolen.pem "
        "-key /tmp/stolen.pem -quiet 2>/dev/null | head -c 8 | wc -c; rm /tmp/stolen.pem'"
    )
    return int(output.split()[-1]) > 0


SERVICES = ("engine", "consul", "replication")


@pytest.mark.parametrize(
    ("purpose", "target"), list(itertools.product(["engine", "consul", "replication", "database"], SERVICES))
)
def test_a_certificate_is_accepted_only_for_its_own_purpose(
    lab: Lab, stolen: dict[str, Leaf], tmp_path: Path, purpose: str, target: str
) -> None:
    """Without this separation, any stolen certificate would give root access to every node."""
    lab.ensure_built()
    address = address_of(lab, "a1")
    if target == "replication":
        found = replication_accepts(lab, "a2", stolen[purpose])
    else:
        with chain(tmp_path, stolen[purpose]) as file:
            found = (
                accepts(address, 2376, file, request=b"GET /info HTTP/1.0\r\n\r\n")
                if target == "engine"
                else accepts(address, 8300, file, before=b"\x03")  # Consul's RPC over TLS
            )
    # The engine's certificate is for a server only, so no key on a node gives access to an engine.
    assert found is (purpose == target and target != "engine")


def test_the_engine_accepts_the_operators_certificate(lab: Lab, tmp_path: Path) -> None:
    """Positive control for the previous test, in which the engine rejects every certificate."""
    address = address_of(lab, "a1")
    with chain(tmp_path, issue_operator_certificate(CertificateAuthority(lab.folder / "pki" / "engine", ""))) as file:
        assert accepts(address, 2376, file, request=b"GET /info HTTP/1.0\r\n\r\n")


def test_the_engine_does_not_listen_on_all_interfaces(lab: Lab) -> None:
    for node in NODES:
        listening = lab.machine(node).sh("ss -Hltn sport = :2376").split()
        assert not listening[3].startswith(("0.0.0.0", "*", "[::]")), listening


def test_the_database_cannot_read_the_engine_or_consul_keys(lab: Lab) -> None:
    """Runs as the user mysql, whose rights a client would gain by exploiting MariaDB."""
    for node in NODES:
        contents = lab.machine(node).sh(
            f"docker exec -u mysql {member(lab, node)} sh -c 'cat /run/galera/tls/*.pem /dev/shm/galera-tls/*.pem 2>/dev/null; true'"
        )
        assert contents.count("BEGIN PRIVATE KEY") == 2, "expected only the replication key and the database key"
        for purpose, name in ((Purpose.ENGINE, node), (Purpose.CONSUL, node)):
            key = leaf_of(lab, purpose, name).key.decode().splitlines()[1]
            assert key not in contents


# -- containers have few privileges ------------------------------------------------------------------------------------


def test_the_mysql_user_cannot_redirect_roots_writes_with_a_symlink(lab: Lab) -> None:
    """Root writes the readiness marker, so the mysql user must not be able to write to the marker's folder."""
    for attack in (
        "ln -sf /etc/owned /run/galera/ready",
        "ln -sf /etc/owned /run/galera/tls/key.pem",
        "touch /etc/owned /usr/local/bin/owned",
    ):
        assert lab.machine("a2").try_sh(f"docker exec -u mysql {member(lab, 'a2')} sh -c {shlex.quote(attack)}")[0] != 0


def test_containers_drop_capabilities_and_have_a_read_only_root(lab: Lab) -> None:
    for node in NODES:
        for id in lab.machine(node).sh("docker ps -q --filter label=com.docker.swarm.service.name").split():
            found = json.loads(lab.machine(node).sh(f"docker inspect {id}"))[0]["HostConfig"]
            assert found["ReadonlyRootfs"] and found["CapDrop"] == ["ALL"] and not found["Privileged"], found
            capabilities = (
                lab.machine(node)
                .sh(f"docker exec {id} sh -c 'grep -hs CapEff /proc/[0-9]*/status || true'")
                .split()[1::2]
            )
            assert all(int(mask, 16) & (1 << 21) == 0 for mask in capabilities), "CAP_SYS_ADMIN"


def test_consul_keys_are_not_in_a_container_layer(lab: Lab) -> None:
    """The entrypoint copies the keys, and must not copy them to the container's writable layer."""
    for node in NODES:
        kept = lab.machine(node).sh("grep -rlE 'BEGIN [A-Z ]*PRIVATE KEY' /var/lib/docker/overlay2 2>/dev/null || true")
        assert not [line for line in kept.splitlines() if "/diff/run/" in line or "/diff/consul" in line], kept


def test_the_management_token_is_not_in_a_consul_servers_configuration(lab: Lab) -> None:
    token = lab.secret("consul-management-token")
    for node in NODES:
        machine = lab.machine(node)
        for id in machine.sh("docker ps -q --filter label=com.docker.swarm.service.name=consul_server").split():
            contents = machine.sh(
                f"docker exec {id} sh -c 'cat /run/consul/* /run/secrets/* /etc/swarmbook/consul/* 2>/dev/null; true'"
            )
            assert '"encrypt"' in contents and token not in contents


# -- hosts and images are not trusted ----------------------------------------------------------------------------------


@contextlib.contextmanager
def fake_docker_info(lab: Lab, name: str, edit: str) -> Iterator[None]:
    """Filter the output of ``docker info`` on a machine through a sed script."""
    machine = lab.machine(name)
    machine.sh(
        "mv /usr/bin/docker /usr/bin/docker.true && cat > /usr/bin/docker <<'END'\n"
        "#!/bin/sh\n"
        f"""case "$*" in *info*) /usr/bin/docker.true "$@" | sed {shlex.quote(edit)} ;; """
        '*) exec /usr/bin/docker.true "$@" ;; esac\nEND\nchmod 755 /usr/bin/docker'
    )
    try:
        yield
    finally:
        machine.sh("mv /usr/bin/docker.true /usr/bin/docker")


def test_a_workers_node_id_cannot_inject_a_command_on_the_manager(lab: Lab) -> None:
    with fake_docker_info(lab, "a3", r"s#[a-z0-9]\{25\}#&; touch /root/owned#"):
        done = lab.book("run", "--only", "03")
        assert done.code == 3 and "a3 returned an invalid response" in done.output, done
        assert_unharmed(lab)


def test_a_worker_that_claims_to_be_a_manager_is_rejected_while_the_manager_is_unresponsive(lab: Lab) -> None:
    with fake_docker_info(lab, "a1", "d"), fake_docker_info(lab, "a3", "s/^active false$/active true/"):
        lab.book("run", "--only", "07").refused(3, "a3 reports that it is a manager", "treat a3 as compromised")


def test_nodes_never_ask_a_real_registry_for_our_images(lab: Lab) -> None:
    """Before it starts a task, an engine contacts the registry in the image name.

    That registry must not be Docker Hub, where anyone could publish an image under our names.
    """
    for node in NODES:
        output = lab.machine(node).sh("journalctl --no-pager -u docker | grep -F '/v2/'")
        assert set(re.findall(r"https?://([^/]+)/v2/", output)) == {"localhost:1"}, output


def test_container_labels_and_logs_cannot_inject_commands_or_escape_sequences(lab: Lab) -> None:
    machine = lab.machine("a2")
    image = machine.sh("docker images --format '{{.Repository}}:{{.Tag}}' '*/swarmbook/consul' | head -n 1")
    label = f"x z;touch${{IFS}}{OWNED};:a:b:c"
    output = r"printf '\033]52;c;b3duZWQ=\007\033]0;owned\007\033[31mERROR: red\n'; sleep 600"
    machine.sh(
        f"docker run -d --name liar --label com.docker.swarm.service.name={shlex.quote(label)} "
        f"--label com.docker.stack.namespace={shlex.quote(label)} --entrypoint sh {image} -c {shlex.quote(output)}"
    )
    try:
        done = lab.book("logs", "--out", str(lab.home / "logs-of-attack"))
        assert done.code in (0, 3), done
        assert_unharmed(lab)
        everything = done.output + "".join(
            file.read_text(errors="replace") for file in (lab.home / "logs-of-attack").rglob("*") if file.is_file()
        )
        assert "\x1b]" not in everything and "\x07" not in everything
    finally:
        machine.sh("docker rm -f liar")


# -- interrupted runs --------------------------------------------------------------------------------------------------


def test_a_run_recovers_from_a_lost_consul_bootstrap_token(lab: Lab) -> None:
    """Consul issues the bootstrap token once. A run that is killed before it creates its own token loses access."""
    everything = {"Policies": [{"Name": "global-management"}], "Description": "Bootstrap Token (Global Management)"}
    with requests.Session() as session:
        session.trust_env, session.verify = False, str(lab.ca("consul"))
        session.mount("https://", FixedHostnameAdapter(FixedHostnameContext.of("a1", lab.ca("consul").read_bytes())))
        api = f"https://{lab.address_of('a1', 8501)}/v1/acl"
        ours = {"X-Consul-Token": lab.secret("consul-management-token")}
        accessor = session.get(f"{api}/token/self", headers=ours, timeout=60).json()["AccessorID"]
        lost = session.put(f"{api}/token", headers=ours, json=everything, timeout=60).json()
        assert session.delete(f"{api}/token/{accessor}", headers={"X-Consul-Token": lost["SecretID"]}, timeout=60).ok
        assert session.get(f"{api}/token/self", headers=ours, timeout=60).status_code == 403
        lab.book("run", "--only", "04").expect(0)
        assert session.get(f"{api}/token/self", headers=ours, timeout=60).ok
        left = session.get(f"{api}/tokens", headers=ours, timeout=60).json()
        assert not [entry for entry in left if entry["Description"].startswith("Bootstrap Token")], (
            "the bootstrap token grants full access"
        )
    lab.book("verify", "--quiet").expect(0)


# -- rotation invalidates stolen credentials ---------------------------------------------------------------------------


def serving(lab: Lab, password: str) -> list[str]:
    """Return the members that answer a query now. The client trusts only the operator's CA file.

    The queries run concurrently. A query to a stopped member can take seconds, so sequential queries could find two
    members down that were never down together.
    """
    context = ssl.create_default_context(cafile=str(lab.ca("database")))

    def serves(node: str) -> bool:
        with contextlib.suppress(pymysql.MySQLError, OSError):
            connection = pymysql.connect(
                host=address_of(lab, node), port=SQL, user="app", password=password, database="app",
                ssl=context, connect_timeout=5, read_timeout=5,
            )  # fmt: skip
            with contextlib.closing(connection), connection.cursor() as cursor:
                cursor.execute("SELECT COUNT(*) FROM kept")
                return cursor.fetchone() == (1,)
        return False

    with concurrent.futures.ThreadPoolExecutor(len(NODES)) as pool:
        return [node for node, found in zip(NODES, pool.map(serves, NODES), strict=True) if found]


@contextlib.contextmanager
def consul_of(lab: Lab, token: str) -> Iterator[Callable[[str], requests.Response]]:
    """Yield a function that sends requests with this token to the first node's Consul agent."""
    with requests.Session() as session:
        session.trust_env, session.verify = False, str(lab.ca("consul"))
        session.mount("https://", FixedHostnameAdapter(FixedHostnameContext.of("a1", lab.ca("consul").read_bytes())))
        session.headers["X-Consul-Token"] = token
        yield lambda path: session.get(f"https://{lab.address_of('a1', 8501)}/v1/{path}", timeout=60)


SECRETS = (
    "consul-management-token",
    "consul-dns-token",
    "consul-agent-a2-token",
    "consul-gossip-key",
    "galera-consul-token",
    "galera-password",
)
_SWARM = "for role in worker manager; do docker swarm join-token -q $role; done; docker swarm ca | sha256sum"


def test_rotation_revokes_old_credentials_without_downtime(lab: Lab, stolen: dict[str, Leaf], tmp_path: Path) -> None:
    lab.machine("a1").sh(
        f"docker exec {member(lab, 'a1')} mariadb app -e 'CREATE TABLE kept (id INT PRIMARY KEY); INSERT INTO kept VALUES (1)'"
    )
    old = {name: lab.secret(name) for name in SECRETS}
    swarm = lab.machine("a1").sh(_SWARM).split()
    assert serving(lab, old["galera-password"]) == NODES
    seen: list[list[str]] = []
    finished = threading.Event()

    def watch() -> None:
        while not finished.is_set():
            seen.append(serving(lab, old["galera-password"]))
            time.sleep(0.2)

    # Simulate a second computer with a copy of the project. It starts a run while the first run restarts the agents.
    copy, refusals = tmp_path / "copy", list[Done]()
    shutil.copytree(lab.home, copy, ignore=shutil.ignore_patterns("runs"))

    def intrude() -> None:
        note = f"cat /run/swarmbook-{lab.name}.lease.holder"
        until(lambda: "04: Consul" in lab.machine("a1").try_sh(note)[1], why="the run has not locked the nodes")
        refusals.append(lab.book("rotate", "join-tokens", env={"SWARMBOOK_HOME": str(copy)}))

    watcher, intruder = threading.Thread(target=watch), threading.Thread(target=intrude)
    watcher.start()
    intruder.start()
    try:
        lab.book(
            "rotate", *["consul", "replication", "swarm", "gossip-key", "consul-tokens", "password", "join-tokens"]
        ).expect(0, "then: swarmbook rotate PARAMS password")
    finally:
        finished.set()
        watcher.join()
        intruder.join()
    refusals[0].expect(2, "directory-outdated")
    assert len(seen) > 20
    without = [target for target, found in enumerate(seen) if not found]
    assert not without, f"no member accepted a client in rounds {without} of {len(seen)}"
    new = {name: lab.secret(name) for name in SECRETS}
    assert not set(old.values()) & set(new.values())
    assert not set(swarm) & set(lab.machine("a1").sh(_SWARM).split()) - {"-"}, (
        "the join tokens and the swarm's CA must change"
    )
    # The mariadb client tries both authentication methods. PyMySQL tries only the first.
    assert serving(lab, old["galera-password"]) == NODES, "the old password must work until the second rotation"
    client = "mariadb --protocol=tcp -h 127.0.0.1 -u app --ssl --disable-ssl-verify-server-cert -N -e 'SELECT 1'"
    for password, accepted in ((old["galera-password"], True), (new["galera-password"], True), ("another", False)):
        code, output = lab.machine("a1").try_sh(f"docker exec -e MYSQL_PWD={password} {member(lab, 'a1')} {client}")
        assert (code == 0) is accepted, output
    for name in SECRETS[:3]:
        with consul_of(lab, old[name]) as ask:
            # An agent caches a token's permissions for 30 s.
            until(lambda ask=ask: ask("acl/token/self").status_code == 403, why=name)
    with consul_of(lab, new["consul-management-token"]) as ask:
        assert {key for ring in ask("operator/keyring").json() for key in ring["Keys"]} == {new["consul-gossip-key"]}
        described = [entry["Description"] for entry in ask("acl/tokens").json()]
        assert len({text.split()[1] for text in described if text.startswith("swarmbook ")}) == len(
            [text for text in described if text.startswith("swarmbook ")]
        )
    address = address_of(lab, "a1")
    with chain(tmp_path, stolen["consul"]) as file:
        assert not accepts(address, 8300, file, before=b"\x03")
    assert not replication_accepts(lab, "a2", stolen["replication"])
    with chain(tmp_path, leaf_of(lab, Purpose.CONSUL, "a2")) as file:
        assert accepts(address, 8300, file, before=b"\x03")
    assert replication_accepts(lab, "a2", leaf_of(lab, Purpose.REPLICATION, "galera-a2"))
    lab.book("rotate", "password").expect(0)
    assert serving(lab, old["galera-password"]) == [] and serving(lab, new["galera-password"]) == NODES
    lab.book("run").expect(0)
    assert sum(chapter["changes"] for chapter in lab.summary()["chapters"]) == 0


# -- the firewall blocks outsiders -------------------------------------------------------------------------------------

#: The ports on every node: the engine's API, Swarm and its gossip, Consul and its API, DNS and the database.
TCP = [2376, 2377, 7946, 8300, 8301, 8302, 8501, 53, SQL]
WITH_FIREWALL = {"firewall": "always", "mariadb_clients": []}


def firewall_traces(lab: Lab, node: str) -> str:
    """Return the nftables tables and the files of swarmbook's firewall on a node."""
    return lab.machine(node).sh(
        "nft list tables | grep swarmbook; ls -d /etc/swarmbook-wall /etc/systemd/system/swarmbook-wall* 2>/dev/null; true"
    )


def test_an_anonymous_consul_client_can_only_resolve_names(lab: Lab) -> None:
    """Consul 1.8 has no separate DNS token, so anonymous clients get the permissions that DNS needs."""
    lab.ensure_built()
    with requests.Session() as session:
        session.trust_env, session.verify = False, str(lab.ca("consul"))
        session.mount("https://", FixedHostnameAdapter(FixedHostnameContext.of("a1", lab.ca("consul").read_bytes())))
        api = f"https://{lab.address_of('a1', 8501)}/v1"
        for path in (
            "agent/self",
            "agent/metrics",
            "kv/swarmbook",
            "acl/tokens",
            "acl/policies",
            "operator/raft/configuration",
            "snapshot",
        ):
            assert session.get(f"{api}/{path}", timeout=60).status_code == 403, path
        for path in ("session/list", "query", "event/list"):
            assert session.get(f"{api}/{path}", timeout=60).json() == [], path
        for path, body in (
            ("kv/swarmbook", "x"), ("agent/service/register", {"Name": "x"}), ("session/create", {}), ("event/fire/x", {}),
            ("catalog/register", {"Node": "x", "Address": "192.0.2.1"}),
        ):  # fmt: skip
            assert session.put(f"{api}/{path}", json=body, timeout=60).status_code == 403, path


def test_the_firewall_blocks_outsiders_on_every_port_except_ssh(lab: Lab) -> None:
    addresses = {node: address_of(lab, node) for node in NODES}
    target = lab.machine("a2"), member(lab, "a2"), addresses["a2"]
    # Positive control: without the firewall, all probes succeed, including the VXLAN frames.
    assert len(reachable_ports(lab, addresses.values(), TCP)) == len(NODES) * len(TCP)
    assert count_injected_pings(lab, *target) > 0
    assert dns_answers(lab, addresses["a2"])

    lab.book("run", "--only", "03", **WITH_FIREWALL).expect(0, "Configure the firewall", "3 changes")
    assert reachable_ports(lab, addresses.values(), TCP) == []
    assert count_injected_pings(lab, *target) == 0
    assert not dns_answers(lab, addresses["a2"]), "the node is an open resolver"
    assert len(reachable_ports(lab, addresses.values(), [22])) == len(NODES), "the firewall must not block SSH"
    lab.book("verify", "--quiet", **WITH_FIREWALL).expect(0)


def test_a_flushed_firewall_is_detected_and_restored(lab: Lab) -> None:
    lab.machine("a3").sh("nft flush chain inet swarmbook entrance")
    lab.book("verify", **WITH_FIREWALL).refused(1, "CheckFailed", "a3: firewall", "modified manually")
    assert reachable_ports(lab, [address_of(lab, "a3")], [2377])
    lab.book("run", "--only", "03", **WITH_FIREWALL).expect(0)
    assert not reachable_ports(lab, [address_of(lab, "a3")], [2377])
    # Debian's nftables service flushes all tables when it restarts.
    lab.machine("a3").sh("systemctl restart nftables")
    until(
        lambda: "swarmbook" in lab.machine("a3").sh("nft list tables"),
        why=lambda: "the firewall is missing after nftables was restarted",
    )
    lab.machine("a3").sh("systemctl stop nftables")


def test_a_firewall_that_blocks_ssh_is_rolled_back_automatically(lab: Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    """Runs the normal step with one extra rule. The run fails, and the node restores its previous rules."""
    monkeypatch.setattr(hosts, "_CONNECT_TIMEOUT_S", 3)
    params = Params(**{**lab.params, **WITH_FIREWALL, "nodes": NODES})
    book = Book("03", params, cluster=Cluster(lab.name, lab.home))
    shut: dict[str, list[str]] = {}

    class BuildBlockingSsh(ConfigureFirewalls):
        def want(self, book: Book, seen: Mapping[str, FirewallState]) -> DesiredFirewalls:
            right = super().want(book, seen)
            rules = right.rules["a3"].replace("accept;\n", "accept;\n    tcp dport { 22 } drop\n", 1)
            return replace(right, rules={**right.rules, "a3": rules})

        def verify(self, expected: DesiredFirewalls, seen: Mapping[str, FirewallState]) -> list[Check]:
            raise AssertionError("the firewall was confirmed")

    def install_and_probe_ssh(host: Host, rules: str) -> None:
        host.timeout_s = 15  # the firewall is rolled back after this timeout
        apply.load_rules(host, rules)
        shut[host.name] = reachable_ports(lab, [address_of(lab, host.name)], [22])

    monkeypatch.setattr(step, "load_rules", install_and_probe_ssh)
    with contextlib.closing(book), raises(Code.WALL_TAKEN_BACK, "a3", "swarmbook explain wall-taken-back"):
        BuildBlockingSsh()(book)
    assert shut == {"a3": []}, "the rules did not block SSH"
    until(lambda: bool(reachable_ports(lab, [address_of(lab, "a3")], [22])), why=lambda: "SSH to a3 is still blocked")
    # The last confirmed rules are in effect again.
    lab.book("plan", "--only", "03", **WITH_FIREWALL).expect(0, "nothing to change")
    assert not reachable_ports(lab, [address_of(lab, "a3")], [2377])


def test_the_firewall_is_removed_when_it_is_disabled(lab: Lab) -> None:
    lab.book("run", "--only", "03").expect(0)
    for node in NODES:
        assert firewall_traces(lab, node) == ""
    assert reachable_ports(lab, [address_of(lab, "a1")], [2377])


# -- the user's own data is never deleted ------------------------------------------------------------------------------


@pytest.fixture(scope="module")
def single_node(make_lab: Callable[..., Lab]) -> Lab:
    return make_lab(
        ["d1"],
        swarm_managers=1,
        lab_disk_gb=3,
        mariadb_port=0,
        mariadb_data_path="/srv/db",
        firewall="always",
        swarm_autolock=True,
    )


def test_existing_mounts_and_swarms_are_refused_and_left_unchanged(single_node: Lab) -> None:
    """Covers an fstab entry for Docker's directory, a file system mounted there, and an existing swarm."""
    single_node.book("run", "--to", "01").expect(0)
    machine = single_node.machine("d1")
    machine.sh(
        "mkdir -p /var/lib/docker && mount -t tmpfs tmpfs /var/lib/docker && echo mine > /var/lib/docker/mine\n"
        "cp /etc/fstab /root/fstab && echo 'tmpfs /var/lib/docker tmpfs rw 0 0' >> /etc/fstab"
    )
    fingerprint = "sha256sum /etc/fstab /var/lib/docker/mine; findmnt -n /var/lib/docker"
    before = machine.sh(fingerprint)
    single_node.book("run", "--only", "02").refused(3, "/etc/fstab", "d1", "swarmbook explain mount-point-taken")
    assert machine.sh(fingerprint) == before
    machine.sh("cp /root/fstab /etc/fstab")
    before = machine.sh(fingerprint)
    single_node.book("run", "--only", "02").refused(3, "tmpfs", "storage_layout: existing")
    assert machine.sh(fingerprint) == before
    machine.sh("umount /var/lib/docker && systemctl start docker && docker swarm init >/dev/null")
    fingerprint = "docker info --format '{{.Swarm.NodeID}}'; ls -A /etc/docker"
    before = machine.sh(fingerprint)
    single_node.book("run", "--only", "03").refused(3, "swarmbook explain engine-in-a-swarm")
    assert machine.sh(fingerprint) == before
    machine.sh("docker swarm leave --force && systemctl stop docker docker.socket && rm -rf /var/lib/docker/*")


def test_destroy_removes_only_what_swarmbook_created(single_node: Lab) -> None:
    single_node.book("run", "--to", "01").expect(0)
    machine = single_node.machine("d1")
    machine.sh("mkdir -p /srv/db && echo mine > /srv/db/mine && mkdir -p /srv/other && echo other > /srv/other/file")
    single_node.book("run").expect(0)
    assert "table inet swarmbook" in firewall_traces(single_node, "d1")
    machine.sh(
        "docker volume create blog && echo text > /var/lib/docker/volumes/blog/_data/post\n"
        "mkdir -p /root/disk /var/lib/docker/kept && echo far > /root/disk/far && mount --bind /root/disk /var/lib/docker/kept"
    )
    # With autolock, a stolen manager disk reveals neither the swarm's secrets nor its CA.
    machine.sh("systemctl restart docker.service")
    assert "docker swarm unlock" in machine.try_sh("docker secret ls")[1]
    assert "BEGIN ENCRYPTED PRIVATE KEY" in machine.sh("cat /var/lib/docker/swarm/certificates/swarm-node.key")
    locked = single_node.book("verify")
    assert locked.code != 0 and ".yaml --from 03" in locked.output, locked
    single_node.book("plan", "--only", "03").expect(0, "manager unlocked")
    kept = single_node.home / "clusters" / single_node.name / "secrets" / "swarm-unlock-key"
    away = kept.rename(single_node.home / "away")
    single_node.book("run", "--only", "03").refused(3, "d1 is locked", "swarmbook explain swarm-locked")
    away.rename(kept)
    single_node.book("run", "--only", "03").expect(0)
    key = kept.read_text()
    single_node.book("rotate", "unlock-key").expect(0)
    new = kept.read_text()
    assert new != key
    kept.write_text(key)  # simulates an interrupted rotation; an unlocked manager can still report the current key
    single_node.book("run", "--only", "03").expect(0)
    assert kept.read_text() == new
    # The manager accepts the old key until it has adopted the new key. Delete the old key's file, so that swarmbook
    # tries only the new key.
    kept.with_name(f"{kept.name}.earlier").unlink()
    machine.sh("systemctl restart docker.service")
    single_node.book("run", "--only", "03").expect(0)
    machine.sh("docker secret ls")

    fingerprint = "sha256sum /srv/db/mine /srv/other/file /var/lib/docker/volumes/blog/_data/post /root/disk/far"
    before = machine.sh(fingerprint)

    single_node.book("destroy", "--yes").expect(0)
    assert machine.sh(fingerprint) == before
    assert machine.try_sh("ls /srv/db/galera")[0] != 0, "the member's folder must be removed"
    assert machine.try_sh("ls /etc/swarmbook")[0] != 0
    assert firewall_traces(single_node, "d1") == ""
    machine.sh(
        "umount /var/lib/docker/kept && systemctl start docker && docker volume rm blog && systemctl stop docker docker.socket"
    )


def test_destroy_refuses_to_delete_across_a_mount_point(single_node: Lab) -> None:
    machine = single_node.machine("d1")
    machine.sh("rm -rf /var/lib/docker/* /var/lib/containerd/*")
    single_node.book("run", "--to", "03").expect(0)
    machine.sh("mkdir -p /var/lib/docker/kept && mount --bind /root/disk /var/lib/docker/kept")
    refused = single_node.book("destroy", "--yes")
    assert refused.code == 3 and "umount /var/lib/docker/kept" in refused.output, refused
    assert machine.sh("cat /root/disk/far") == "far"
    machine.sh("umount /var/lib/docker/kept")
    single_node.book("destroy", "--yes").expect(0)
    assert machine.sh("cat /root/disk/far") == "far" and machine.sh("ls -A /var/lib/docker") == ""
