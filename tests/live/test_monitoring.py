"""Monitoring on three nodes. Each alert fires after a real fault, and clears after the repair.

The tests read the alerts from Prometheus, through `swarmbook alerts`.
"""

import contextlib
import json
import re
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from importlib.resources import files
from typing import Any

import pytest
from prometheus_client.parser import text_string_to_metric_families

from swarmbook.params import load_params

from .conftest import ROOT, Lab, until

pytestmark = pytest.mark.long

NODES = ["p1", "p2", "p3"]


@pytest.fixture(scope="module")
def lab(make_lab: Callable[..., Lab]) -> Lab:
    return make_lab(NODES, lab_disk_gb=8, with_endpoint=True, with_watch=True, watch_interval=2, watch_alert_for=2)


#: Selects the hash of the exporters' password.
HASH = "SELECT JSON_VALUE(Priv, '$.authentication_string') FROM mysql.global_priv WHERE User = 'swarmbook_watch'"


def container(lab: Lab, node: str, service: str) -> str:
    return lab.machine(node).sh(f"docker ps -q --filter label=com.docker.swarm.service.name={service} | head -n 1")


def sql(lab: Lab, node: str, statement: str) -> str:
    return lab.machine(node).sh(f'docker exec {container(lab, node, f"galera_{node}")} mariadb -N -e "{statement}"')


def firing(lab: Lab) -> list[dict[str, Any]]:
    done = lab.book("alerts", "--json")
    assert done.code in (0, 1), done
    found: list[dict[str, Any]] = done.json
    assert bool(found) == (done.code == 1)
    return found


def alerts_named(lab: Lab, alert: str, node: str = "") -> list[dict[str, Any]]:
    return [each for each in firing(lab) if each["name"] == alert and node in ("", each["node"])]


@contextlib.contextmanager
def fires(lab: Lab, alert: str, node: str = "") -> Iterator[None]:
    """Assert that an alert is not firing, let the ``with`` block inject a fault, and wait for the alert."""
    assert not alerts_named(lab, alert, node), "the alert fires before the fault"
    yield
    until(lambda: alerts_named(lab, alert, node), pause=0.5, why=lambda: f"{alert} does not fire: {firing(lab)}")
    for each in alerts_named(lab, alert, node):
        assert each["what"] and "swarmbook " in each["next"]


def wait_until_cleared(lab: Lab, *alerts: str) -> None:
    until(
        lambda: not [each for each in firing(lab) if each["name"] in alerts],
        pause=0.5,
        why=lambda: f"still fires: {firing(lab)}",
    )


def writer(lab: Lab) -> str:
    def found() -> str:
        numbers = lab.book("metrics", "--json").expect(0).json
        writers = [m["labels"]["node"] for m in numbers if m["name"] == "swarmbook_member_writer" and m["value"] == 1]
        return writers[0] if len(writers) == 1 else ""

    return str(until(found, pause=0.5, why="no writer"))


def query_prometheus(lab: Lab, code: str, **changes: Any) -> Any:
    """Evaluate ``code`` in a subprocess, where ``asked`` is the Prometheus client, and return the result."""
    script = (
        "import json, sys\nfrom swarmbook.book.book import Book\nfrom swarmbook.params import load_params\n"
        "from swarmbook.components.monitoring.api import prometheus\nbook = Book('', load_params(sys.argv[1]))\n"
        f"with prometheus(book) as asked:\n    print(json.dumps({code}))\nbook.close()\n"
    )
    return lab.call([sys.executable, "-c", script, lab.file(**changes)]).expect(0).json


def wait_until_scraped(lab: Lab) -> None:
    """Wait until all targets are up. On a busy computer, a single scrape can exceed its timeout of 2 s."""
    expected = [[job, node, "up"] for job in ("consul", "member", "mysqld", "node") for node in NODES]
    targets = "sorted((t.job, t.node, t.health) for t in asked.targets())"
    until(lambda: query_prometheus(lab, targets) == expected, pause=2, why=lambda: str(query_prometheus(lab, targets)))


def kill_member(lab: Lab, node: str) -> None:
    """Kill a member, and keep the swarm from starting it again."""
    manager = next(each for each in NODES if each != node)
    killed = container(lab, node, f"galera_{node}")
    # Scale down first, or Swarm would start a replacement. Then kill the member before it stops cleanly.
    lab.machine(manager).sh(f"docker service scale -d galera_{node}=0 >/dev/null")
    lab.machine(node).try_sh(f"docker kill {killed}")


def restart_members(lab: Lab, *nodes: str) -> None:
    for node in nodes:
        lab.machine(NODES[0]).sh(f"docker service scale -d galera_{node}=1 >/dev/null")


def listening(lab: Lab, node: str) -> list[str]:
    """Return the monitoring ports that the machine listens on or publishes."""
    output = lab.machine(node).sh("ss -Hltn | awk '{print $4}'; docker ps --format '{{.Ports}}'")
    return [
        line
        for line in output.split()
        if line.rpartition(":")[2].partition("->")[0] in ("9090", "9100", "9104", "9200")
    ]


def test_monitoring_works_end_to_end(lab: Lab) -> None:
    """Covers the targets, the dashboard, the metrics, one alert, the open ports and the secrets."""
    output = lab.ensure_built().output
    assert "24 watch" in output
    wait_until_scraped(lab)
    missing = "[each.labels for each in asked.query('swarmbook:nodes_without_metric > 0')]"
    until(lambda: not query_prometheus(lab, missing), pause=2, why=lambda: str(query_prometheus(lab, missing)))
    # A second run changes nothing.
    lab.book("run", "--only", "24").expect(0)
    assert {chapter["changes"] for chapter in lab.summary()["chapters"]} == {0}

    # Every dashboard query is valid and returns data.
    board = json.loads(lab.swarmbook("dashboard").expect(0).out)
    assert board == json.loads(files("swarmbook.components.monitoring").joinpath("dashboard.json").read_text())
    queries = [target["expr"] for panel in board["panels"] for target in panel["targets"]]
    counts = query_prometheus(lab, f"[(query, len(asked.query(query))) for query in {queries!r}]")
    assert not [query for query, count in counts if not count], counts

    # `swarmbook metrics` works without Prometheus, and the Prometheus client can parse its output.
    text = lab.book("metrics").expect(0).out
    numbers = {
        (s.name, s.labels.get("node", "")): s.value for f in text_string_to_metric_families(text) for s in f.samples
    }
    assert (
        numbers["swarmbook_members_wanted", ""] == sum(numbers["swarmbook_member_synced", node] for node in NODES) == 3
    )

    # Kill a member that is not the writer.
    other = next(node for node in NODES if node != writer(lab))
    with fires(lab, "GaleraSizeBelowWanted"):
        kill_member(lab, other)
    restart_members(lab, other)
    wait_until_cleared(lab, "GaleraSizeBelowWanted")

    # Nothing listens on the machines' addresses. On the overlay, the exporters are reachable but Prometheus is not.
    for node in NODES:
        assert not listening(lab, node)
    first = NODES[0]
    member = container(lab, first, f"galera_{first}")
    reach = "docker exec {} curl -s -m 3 -o /dev/null http://galera-watch_{}"
    assert lab.machine(first).try_sh(reach.format(member, "prometheus:9090/-/ready"))[0] != 0
    assert lab.machine(first).try_sh(reach.format(member, "mysqld-exporter:9104/"))[0] == 0

    # The secrets do not appear in process lists, container metadata or run records.
    for name in ("galera-watch-password", "galera-watch-reads-token", "galera-watch-registers-token"):
        secret = lab.secret(name)
        for node in NODES:
            assert secret not in lab.machine(node).sh("ps axeww; docker ps -q | xargs docker inspect")
        assert not any(secret in path.read_text(errors="replace") for path in lab.runs[-1].rglob("*") if path.is_file())

    # `swarmbook prometheus` gives the operator access to the web interface.
    running = lab.start("prometheus")
    running.until(lambda: "http://127.0.0.1:" in running.output)
    url = running.output.split("http://")[1].split("/")[0]
    got = subprocess.run(
        ["curl", "-s", "-m", "10", f"http://{url}/-/ready"], capture_output=True, text=True, check=False
    )
    assert "Ready" in got.stdout, got
    running.process.send_signal(2)
    running.wait()


def test_the_exporters_password_is_rotated(lab: Lab) -> None:
    """The command also runs notebook 24, which waits until the exporters log in with the new password."""
    lab.ensure_built()
    password_file = lab.home / "clusters" / lab.name / "secrets" / "galera-watch-password"
    before, hash_before = password_file.read_text("utf-8"), sql(lab, NODES[0], HASH)
    lab.book("rotate", "watch-password").expect(0)
    assert password_file.read_text("utf-8") != before and sql(lab, NODES[0], HASH) != hash_before
    wait_until_scraped(lab)
    services = lab.machine(NODES[0]).sh("docker service inspect --format '{{json .Spec}}' galera-watch_mysqld-exporter")
    lab.book("run", "--only", "24").expect(0)
    assert {chapter["changes"] for chapter in lab.summary()["chapters"]} == {0}
    assert (
        lab.machine(NODES[0]).sh("docker service inspect --format '{{json .Spec}}' galera-watch_mysqld-exporter")
        == services
    )
    listed = lab.machine(NODES[0]).sh("docker secret ls --format '{{.Name}}'")
    assert len([name for name in listed.split() if "watch-my-cnf" in name]) == 1, listed


def test_metrics_report_an_unreachable_node_as_down(lab: Lab) -> None:
    lab.ensure_built()
    lab.machine("p3").sh("systemctl stop ssh.service ssh.socket 2>/dev/null; systemctl stop ssh.service")
    try:
        numbers = lab.book("metrics", "--json").expect(0).json
        assert {m["labels"]["node"]: m["value"] for m in numbers if m["name"] == "swarmbook_node_up"} == {
            "p1": 1,
            "p2": 1,
            "p3": 0,
        }
    finally:
        lab.machine("p3").sh("systemctl start ssh.service")


# -- each alert, triggered by a real fault -----------------------------------------------------------------------------


def test_a_member_without_quorum_raises_an_alert(lab: Lab) -> None:
    lab.ensure_built()
    node = next(each for each in NODES if each != writer(lab))
    ns = f"nsenter -t $(docker inspect -f '{{{{.State.Pid}}}}' {container(lab, node, f'galera_{node}')}) -n iptables"
    with fires(lab, "GaleraNotPrimary", node):
        for rule in ("INPUT -p tcp --dport 4567", "INPUT -p tcp --sport 4567", "OUTPUT -p tcp --dport 4567"):
            lab.machine(node).sh(f"{ns} -A {rule} -j DROP")
    lab.machine(node).sh(f"{ns} -F")
    wait_until_cleared(lab, "GaleraNotPrimary", "GaleraSizeBelowWanted")


def test_a_restart_of_prometheus_does_not_reset_the_outage_of_a_member(lab: Lab) -> None:
    lab.ensure_built()
    prometheus_node = query_prometheus(lab, "asked.node")
    node = next(each for each in NODES if each != writer(lab))
    query = "[each.points[0][1] for each in asked.query('min(swarmbook_member_peer_down_seconds{peer=\"galera-%s\"})')]"
    with fires(lab, "GaleraMemberDown"):
        kill_member(lab, node)
    (down_s,) = query_prometheus(lab, query % node)
    killed = container(lab, prometheus_node, "galera-watch_prometheus")
    lab.machine(prometheus_node).sh(f"docker kill {killed}")
    until(lambda: lab.book("alerts").code == 1 and alerts_named(lab, "GaleraMemberDown"), why="no alert")
    assert killed not in [container(lab, each, "galera-watch_prometheus") for each in NODES]
    assert query_prometheus(lab, query % node)[0] > down_s
    restart_members(lab, node)
    wait_until_cleared(lab, "GaleraMemberDown", "GaleraSizeBelowWanted")


def test_flow_control_raises_an_alert(lab: Lab) -> None:
    """Table locks on one member make all the others wait. Each lock is too short for the agent to intervene."""
    lab.ensure_built()
    first = writer(lab)
    other = next(each for each in NODES if each != first)
    sql(
        lab,
        first,
        "CREATE DATABASE IF NOT EXISTS slow; CREATE TABLE IF NOT EXISTS slow.t (id BIGINT AUTO_INCREMENT PRIMARY KEY) ENGINE=InnoDB",
    )
    until(lambda: "t" in sql(lab, other, "SHOW TABLES IN slow"))

    def pauses_requested() -> int:
        return int(sql(lab, other, "SHOW GLOBAL STATUS LIKE 'wsrep_flow_control_sent'").split()[1])

    before = pauses_requested()
    repeated = {
        other: "LOCK TABLES t READ; DO SLEEP(2); UNLOCK TABLES; DO SLEEP(0.2);",
        first: "INSERT INTO t VALUES ();",
    }
    try:
        with fires(lab, "GaleraFlowControl"):
            for node, statements in repeated.items():
                member = container(lab, node, f"galera_{node}")
                lab.machine(node).sh(f"docker exec -d {member} sh -c \"yes '{statements}' | mariadb slow\"")
            until(lambda: pauses_requested() > before, pause=0.5, why="the locks do not cause flow control")
    finally:
        for node in repeated:
            lab.machine(node).try_sh("pkill -xf 'mariadb slow'")
    wait_until_cleared(lab, "GaleraFlowControl")
    sql(lab, first, "DROP DATABASE slow")


def test_a_missing_writer_raises_an_alert(lab: Lab) -> None:
    lab.ensure_built()
    first = writer(lab)
    with fires(lab, "WriterMissing"):
        lab.machine(first).signal_agent("STOP")
    lab.machine(first).signal_agent("CONT")
    wait_until_cleared(lab, "WriterMissing", "TargetDown")


def endpoint_logins(lab: Lab) -> dict[str, float]:
    """Return the result of the last login through each role. A role is missing if its scrape timed out."""
    logins = "{each.labels['role']: each.points[0][1] for each in asked.query('swarmbook_endpoint_up')}"
    return dict(query_prometheus(lab, logins))


def test_a_missing_endpoint_raises_an_alert_but_a_switchover_does_not(lab: Lab) -> None:
    lab.ensure_built()
    until(lambda: endpoint_logins(lab) == {"writer": 1, "reader": 1}, pause=1, why=lambda: str(endpoint_logins(lab)))

    successor = next(each for each in NODES if each != writer(lab))
    started = time.monotonic()
    lab.book("switch-writer", successor).expect(0)
    assert writer(lab) == successor
    until(lambda: endpoint_logins(lab) == {"writer": 1, "reader": 1}, pause=1, why=lambda: str(endpoint_logins(lab)))
    elapsed_s = round(time.monotonic() - started)
    pages = f'count_over_time(ALERTS{{alertname="EndpointDown",alertstate="firing"}}[{elapsed_s}s])'
    assert query_prometheus(lab, f"len(asked.query({pages!r}))") == 0

    try:
        with fires(lab, "EndpointDown"):
            lab.machine(NODES[0]).sh("docker service rm galera-endpoint_writer")
            until(lambda: not any(container(lab, node, "galera-endpoint_writer") for node in NODES), pause=0.5)
        assert endpoint_logins(lab).get("writer") != 1
        until(lambda: endpoint_logins(lab).get("reader") == 1, pause=1, why="the reader must still work")
    finally:
        lab.book("run", "--only", "20").expect(0)
    wait_until_cleared(lab, "EndpointDown")


def test_two_writable_members_raise_an_alert(lab: Lab) -> None:
    """A reader's agent is frozen, and the member is then made writable manually."""
    lab.ensure_built()
    other = next(each for each in NODES if each != writer(lab))
    with fires(lab, "WriterDoubled"):
        lab.machine(other).signal_agent("STOP")
        sql(lab, other, "SET GLOBAL read_only = 0")
    lab.machine(other).signal_agent("CONT")
    wait_until_cleared(lab, "WriterDoubled", "TargetDown")


def test_an_expiring_certificate_raises_an_alert(lab: Lab) -> None:
    lab.ensure_built()
    file = "/etc/docker/swarmbook/cert.pem"
    with fires(lab, "CertificateDays", "p2"):
        lab.machine("p2").sh(
            f"cp -a {file} /run/cert.before; openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj /CN=x -days 3 "
            f"-keyout /run/x.key -out {file} 2>/dev/null"
        )
    lab.machine("p2").sh(f"mv -f /run/cert.before {file}; rm -f /run/x.key")
    wait_until_cleared(lab, "CertificateDays")


def test_a_nearly_full_disk_raises_an_alert(lab: Lab) -> None:
    lab.ensure_built()
    at = "/var/lib/docker"
    with fires(lab, "DiskFilling", "p3"):
        lab.machine("p3").sh(
            f"fallocate -l $(($(df --output=avail -B1 {at} | tail -n 1) - $(df --output=size -B1 {at} | tail -n 1) * 7 / 100)) {at}/filled"
        )
    lab.machine("p3").sh(f"rm {at}/filled")
    wait_until_cleared(lab, "DiskFilling")


def test_lost_consul_servers_raise_alerts(lab: Lab) -> None:
    """Two Consul servers are frozen in turn. After the second, there is no majority and no leader."""
    lab.ensure_built()
    prometheus_node = query_prometheus(lab, "asked.node")
    frozen = [node for node in NODES if node != prometheus_node]
    consul_containers = {node: container(lab, node, "consul_server") for node in frozen}
    try:
        with fires(lab, "SwarmManagersLost"):
            lab.machine(frozen[0]).sh(f"docker pause {consul_containers[frozen[0]]}")
        assert alerts_named(lab, "TargetDown", frozen[0]), "the target must also be reported as down"
        with fires(lab, "RaftNoLeader"):
            lab.machine(frozen[1]).sh(f"docker pause {consul_containers[frozen[1]]}")
    finally:
        for node in frozen:
            lab.machine(node).try_sh(f"docker unpause {consul_containers[node]}")
    wait_until_cleared(lab, "SwarmManagersLost", "RaftNoLeader", "TargetDown")


def test_old_backups_and_archives_raise_alerts(lab: Lab) -> None:
    lab.ensure_built()
    put = "f=/etc/swarmbook/metrics/backup.prom; echo \"swarmbook_backup_last_verified_seconds $(date -d '{}' +%s)\" > $f.new && mv $f.new $f"
    assert not alerts_named(lab, "BackupAge"), "the alert must not fire before the first backup"
    with fires(lab, "BackupAge"):
        lab.machine("p1").sh(put.format("2 days ago"))
    lab.machine("p1").sh(put.format("now"))
    wait_until_cleared(lab, "BackupAge")
    with fires(lab, "BackupAge"):  # the alert also fires when the metric is missing
        lab.machine("p1").sh("rm /etc/swarmbook/metrics/backup.prom")
    archived = 'echo "swarmbook_archive_last_seconds{{database=\\"galera\\"}} $(date -d \'{}\' +%s)" > /etc/swarmbook/metrics/galera-archived.prom'
    with fires(lab, "ArchiveAge"):
        lab.machine("p1").sh(archived.format("1 hour ago"))
    lab.machine("p1").sh(archived.format("now"))
    wait_until_cleared(lab, "ArchiveAge")


def test_prometheus_moves_to_another_manager_when_its_node_is_drained(lab: Lab) -> None:
    lab.ensure_built()

    def on(node: str) -> str:
        return lab.machine(node).sh("docker ps -q --filter name=galera-watch_prometheus --filter health=healthy")

    prometheus_node = query_prometheus(lab, "asked.node")
    lab.machine(prometheus_node).sh(
        "docker node update --availability drain $(docker info --format '{{.Swarm.NodeID}}') >/dev/null"
    )
    try:
        until(
            lambda: any(on(node) for node in NODES if node != prometheus_node) and lab.book("alerts").code in (0, 1),
            pause=1,
            why="Prometheus is not running on another node",
        )
    finally:
        lab.machine(prometheus_node).sh(
            "docker node update --availability active $(docker info --format '{{.Swarm.NodeID}}') >/dev/null"
        )
    lab.book("run").expect(0)
    # Poll, because a scrape can exceed its 2 s timeout on a busy computer.
    until(
        lambda: len(query_prometheus(lab, "[t.node for t in asked.targets() if t.health == 'up']")) == 12,
        why=lambda: str(query_prometheus(lab, "[str(t) for t in asked.targets()]")),
    )


def test_the_loss_of_the_prometheus_node_is_reported_after_the_documented_image_cleanup(lab: Lab) -> None:
    lab.ensure_built()
    (cleanup,) = re.findall(r"'(docker image prune [^']*)'", (ROOT / "docs" / "maintenance.md").read_text("utf-8"))
    for node in NODES:
        machine = lab.machine(node)
        # The stopped containers of earlier tests would keep their images too.
        machine.sh("docker container prune -f")
        machine.sh("tar -cf - -C /etc passwd | docker import -c 'LABEL swarmbook.image=unused' - unused:1")
        machine.sh(cleanup)
        assert not machine.sh("docker images -q unused:1"), "the command must delete an unused image"
        assert machine.sh("docker images -q --filter label=swarmbook.image=prometheus"), node

    def members_down() -> list[str]:
        done = lab.book("alerts", "--json")
        # The exit code is 3 until Prometheus runs on another node.
        alerts = done.json if done.code == 1 else []
        return [alert["node"] for alert in alerts if alert["name"] == "GaleraMemberDown"]

    wait_until_cleared(lab, "GaleraMemberDown")
    lost = query_prometheus(lab, "asked.node")
    lab.docker.api.kill(lab.machine(lost).container)
    try:
        until(lambda: lost in members_down(), timeout=180, pause=2, why=lambda: str(lab.book("alerts")))
        assert query_prometheus(lab, "asked.node") != lost
    finally:
        lab.book("run").expect(0)


def test_a_removed_node_is_no_longer_scraped(lab: Lab) -> None:
    lab.ensure_built()
    more = [*NODES, "p4"]
    lab.book("run", "--yes", nodes=more).expect(0)
    assert "p4" in query_prometheus(lab, "[t.node for t in asked.targets()]", nodes=more)
    lab.book("scale", "--yes").expect(0)
    assert "p4" not in query_prometheus(lab, "[t.node for t in asked.targets()]")


def test_destroy_leaves_nothing(lab: Lab) -> None:
    lab.ensure_built()
    assert load_params(lab.home / lab.file()).with_watch
    for node in NODES:
        assert lab.machine(node).sh("docker ps -q --filter label=com.docker.stack.namespace=galera-watch"), node
    lab.book("destroy", "--yes").expect(0)
    for node in NODES:
        lab.machine(node).sh("test ! -e /etc/swarmbook && test ! -e /etc/docker/swarmbook/cert.pem")
        lab.machine(node).sh(
            '! systemctl is-active -q docker.service || test -z "$(docker ps -aq; docker volume ls -q; docker images -q)"'
        )
        assert "watch" not in lab.machine(node).sh("ls /var/lib/docker/volumes 2>/dev/null || true")
    lab.mark_unbuilt()
    lab.book("alerts").refused(2, "Prometheus is not running on any node", "set with_watch: true")
    lab.book("endpoint").refused(3, "no member responds")
