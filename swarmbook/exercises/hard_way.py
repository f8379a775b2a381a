"""The setup, checks and hints of notebooks/exercises/hard_way.ipynb."""

import contextlib
import json
from collections import Counter
from collections.abc import Iterable, Iterator
from typing import Any

from swarmbook import Book, Change, Check, Step, look, sh
from swarmbook.base.errors import OutOfOrder, UsageError, WaitTimeout
from swarmbook.base.wait import scaled, wait_for
from swarmbook.book.display import display
from swarmbook.components.consul.config import FOLDER
from swarmbook.components.images.delivery import image_of
from swarmbook.exercises.preconditions import require_lab
from swarmbook.model.checks import CheckTable, equal
from swarmbook.phases import engine
from swarmbook.phases.swarm.delivery import deliver

__all__ = ["HINTS", "bootstrap", "consul", "discard", "hint", "join", "overlay", "prepare", "swarm"]

HINTS = {
    "swarm": (
        "One node creates the swarm, and the others join it. Read `docker swarm init --help` and `docker swarm join --help`.",
        "A node has several addresses. Choose the private network with `--advertise-addr eth0`.",
        "The token determines the role. `docker swarm join-token manager` prints the complete command for a manager.",
    ),
    "consul": (
        "Use `docker run -d --name consul --network host --entrypoint consul localhost/consul`, followed by Consul's arguments.",
        "A server needs `agent -server`, a `-data-dir`, and the node's private address as `-bind`.",
        "`-retry-join ADDRESS` connects the agents, and `-bootstrap-expect 3` makes them elect a leader once all have joined.",
    ),
    "overlay": (
        "Run `docker network create --driver overlay` once, on any manager.",
        "By default, only services can use an overlay network. `docker run` requires `--attachable`.",
        "For an idle container, use `docker run -d --network backend --entrypoint sleep localhost/consul infinity`.",
    ),
    "bootstrap": (
        "Write an option file with a `[mariadbd]` section on the node, and mount it into the container with `-v`.",
        "Galera requires `wsrep_on`, `wsrep_provider`, `wsrep_cluster_address` and `binlog_format = ROW`. Notebook 07 explains them.",
        "The first member has no cluster to join. Start it with the argument `--wsrep-new-cluster`.",
    ),
    "join": (
        "Copy the first member's option file. Only `wsrep_node_address` must change.",
        "`wsrep_cluster_address` must name a running member. A joiner must not have `--wsrep-new-cluster`.",
        "The image has no rsync. Both members need `wsrep_sst_method = mariabackup` and `wsrep_sst_auth = mysql:`.",
    ),
}
_hints_shown: Counter[str] = Counter()

_READY_FILE = "/var/lib/docker/volumes/hard-way/_data/ready"
_RESET_DATA_SCRIPT = """set -e
{ docker ps -aq --filter volume=hard-way; docker ps -aq --filter 'name=^db[123]$'; } | sort -u | xargs -r docker rm -f
docker volume rm -f hard-way
# Docker creates a directory in place of a mounted file that does not exist.
[ ! -d /etc/galera.cnf ] || rmdir /etc/galera.cnf
docker run --rm --no-healthcheck --network none -v hard-way:/var/lib/galera --entrypoint mariadb-install-db localhost/galera \\
  --user=mysql --datadir=/var/lib/galera/data --skip-test-db --skip-name-resolve --force --debug-no-sync
touch @{ready}"""

#: The default of Consul's ``retry_interval``: the pause after a failed attempt of ``-retry-join``.
_CONSUL_RETRY_S = 30
#: The time allowed for gossip and the election after the last agent has joined.
_CONSUL_ELECTION_S = 15
_CONSUL_POLL_S = 3

#: A check, and the advice to show if it fails.
Finding = tuple[Check, str]


def _nodes(book: Book) -> list[str]:
    require_lab(book)
    return list(book.params.nodes[:3])


def _outputs_by_node(book: Book, command: str, nodes: Iterable[str]) -> dict[str, str]:
    """Return a command's output by node; it is empty where the command fails."""
    rows = book.run(command, nodes, check=False, read_only=True).to_dict("records")
    return {row["host"]: "" if row["exit_code"] else row["stdout"] for row in rows}


def _check_table(task: str, findings: Iterable[Finding]) -> CheckTable:
    found = list(findings)
    advice = next((advice for check, advice in found if not check.ok), "")
    return CheckTable([check for check, _ in found], f'{advice}\nFor a hint: hard_way.hint("{task}")')


class _PrepareExercise(Step[dict[str, str], Any]):
    """Give the images short names, and initialize a data directory as installing the MariaDB package would."""

    name = "exercise materials"

    def observe(self, book: Book) -> dict[str, str]:
        ready = sh(
            "docker image inspect localhost/consul localhost/galera >/dev/null && test -e @{ready} && echo ready",
            ready=_READY_FILE,
        )
        return _outputs_by_node(book, ready, book.params.nodes[:3])

    def plan(self, wanted: Any, seen: dict[str, str]) -> list[Change]:
        return [
            Change.custom(node, "tag the images and initialize a data directory") for node in seen if not seen[node]
        ]

    def apply(self, book: Book, wanted: Any, seen: dict[str, str], changes: list[Change]) -> None:
        nodes = [change.host for change in changes]
        for name in ("consul", "galera"):
            book.run(sh("docker tag @{image} @{short}", image=image_of(book, name), short=f"localhost/{name}"), nodes)
        book.run(sh(_RESET_DATA_SCRIPT, ready=_READY_FILE), nodes)

    def verify(self, wanted: Any, seen: dict[str, str]) -> list[Check]:
        return [equal(node, "images and data directory", "ready", state or "missing") for node, state in seen.items()]


def prepare(book: Book) -> None:
    """Start Docker on bare lab nodes, and provide the images and a data directory.

    Raises:
        OutOfOrder: swarmbook has already deployed services on the nodes.
    """
    built = _outputs_by_node(book, sh("test -e @{folder} && echo built", folder=FOLDER), _nodes(book))
    if any(built.values()):
        raise OutOfOrder(
            "this exercise requires bare nodes, but the lab already runs a cluster; nothing was changed",
            where=f"cluster {book.params.cluster}",
            next="to delete that cluster and its data: swarmbook destroy PARAMS",
        )
    engine.configure_engines(book)
    deliver(book)
    _PrepareExercise()(book)


def discard(book: Book, node: str) -> None:
    """Remove the exercise's database container on a node, and reinitialize its data directory."""
    require_lab(book)
    book.run(sh(_RESET_DATA_SCRIPT, ready=_READY_FILE), node)
    display({"text/plain": f"{node} has no database container, and a new data directory."}, raw=True)


def hint(task: str) -> None:
    """Show one more hint for a task on each call."""
    if task not in HINTS:
        raise UsageError(f"there is no task {task!r}", wanted=", ".join(HINTS), next='hard_way.hint("swarm")')
    hints = HINTS[task]
    _hints_shown[task] += 1
    lines = [f"Hint {number} of {len(hints)}: {text}" for number, text in enumerate(hints[: _hints_shown[task]], 1)]
    if _hints_shown[task] > len(hints):
        lines.append("There are no more hints. The solution is below.")
    display(dict.fromkeys(("text/plain", "text/markdown"), "\n\n".join(lines)), raw=True)


@look(hosts=3)
def swarm(book: Book) -> CheckTable:
    """Check that the three nodes are managers of one swarm, and that only lab nodes have joined it."""
    answers = _outputs_by_node(book, "docker info --format '{{json .Swarm}}'", _nodes(book))
    swarms = {node: json.loads(text or "{}") for node, text in answers.items()}
    # A stray machine comes first, because it explains why the intended node has not joined.
    return _check_table("swarm", [*_stray_findings(book, swarms), *_swarm_findings(swarms)])


def _stray_findings(book: Book, swarms: dict[str, Any]) -> Iterator[Finding]:
    managers = [node for node, info in swarms.items() if info.get("ControlAvailable")]
    if not managers:
        return
    # A node that is still joining has no hostname yet, and a node that has left stays listed under its old ID.
    lab_ids = {info.get("NodeID") for info in swarms.values()}
    title = "machines that are not lab nodes"
    for manager, listing in _outputs_by_node(book, "docker node ls --format '{{json .}}'", managers).items():
        if not listing:
            yield (
                equal(manager, title, "none", "unknown, because docker node ls failed"),
                f"On {manager}, run docker node ls. If the swarm has no leader, too many managers have left. "
                "In that case, run docker swarm leave --force on every machine that has joined, and start again.",
            )
            continue
        entries = [json.loads(line) for line in listing.splitlines()]
        strays = [
            entry for entry in entries if entry["ID"] not in lab_ids and entry["Hostname"] not in book.params.nodes
        ]
        names = ", ".join(_machine_name(stray) for stray in strays)
        yield (
            Check(manager, title, wanted="none", seen=names or "none", ok=not strays),
            "\n".join(_stray_repair(stray, manager) for stray in strays),
        )


def _machine_name(entry: dict[str, str]) -> str:
    return entry["Hostname"] or entry["ID"]


def _stray_repair(stray: dict[str, str], manager: str) -> str:
    name = _machine_name(stray)
    lines = [f"{name} is not a lab node. A docker swarm command probably ran in a terminal of this computer."]
    # A manager that leaves without being demoted still counts for the quorum.
    if stray["ManagerStatus"]:
        lines.append(f"First, on {manager}, run: docker node demote {stray['ID']}")
    lines.append(f"On {name}, unless it has already left, run: docker swarm leave")
    lines.append(f"Then, on {manager}, run: docker node rm --force {stray['ID']}")
    return "\n".join(lines)


def _swarm_findings(swarms: dict[str, Any]) -> Iterator[Finding]:
    first = next(iter(swarms))
    ids = {node: (info.get("Cluster") or {}).get("ID") for node, info in swarms.items()}
    for node, info in swarms.items():
        state = info.get("LocalNodeState") or "Docker does not respond"
        start = "create a swarm" if node == first else f"join the swarm of {first}"
        yield equal(node, "swarm state", "active", state), f"On {node}, {start}."
        if state != "active":
            continue
        yield (
            equal(node, "swarm role", "manager", "manager" if info.get("ControlAvailable") else "worker"),
            f"{node} joined with the worker token. On a manager, run: docker node promote {node}",
        )
        if node != first and ids[node] and ids[first]:
            yield (
                equal(node, "swarm ID", ids[first], ids[node]),
                f"{node} has created its own swarm. Run docker swarm leave --force there, and join the swarm of {first}.",
            )


def _container_checks(book: Book, name: str, nodes: Iterable[str]) -> dict[str, Check]:
    states = _outputs_by_node(
        book, sh("docker container inspect --format '{{.State.Status}}' @{name}", name=name), nodes
    )
    return {node: equal(node, f"container {name}", "running", state or "missing") for node, state in states.items()}


@look(hosts=3)
def consul(book: Book) -> CheckTable:
    """Check that three Consul servers know each other and have a leader.

    An agent that started before its ``-retry-join`` address joins only at its next attempt, so the check waits for that.
    """
    nodes = _nodes(book)
    findings: list[Finding] = []

    def settled() -> tuple[bool, str]:
        findings[:] = _consul_container_findings(book, nodes)
        if not all(check.ok for check, _ in findings):
            return True, ""
        findings.extend(_consul_cluster_findings(book, nodes))
        return all(check.ok for check, _ in findings), ""

    wait_timeout = book.params.wait_timeout
    with contextlib.suppress(WaitTimeout):
        wait_for(
            f"Consul's agents to join and elect a leader; they retry every {_CONSUL_RETRY_S} s",
            settled,
            timeout_s=min(scaled(_CONSUL_RETRY_S + _CONSUL_ELECTION_S, wait_timeout), wait_timeout),
            first_s=_CONSUL_POLL_S,
            slowest_s=_CONSUL_POLL_S,
        )
    return _check_table("consul", findings)


def _consul_container_findings(book: Book, nodes: list[str]) -> Iterator[Finding]:
    for node, running in _container_checks(book, "consul", nodes).items():
        failed = f"On {node}, read docker logs consul. Then remove the container, and start a new one."
        yield running, f"On {node}, start a container named consul." if running.seen == "missing" else failed


def _consul_cluster_findings(book: Book, nodes: list[str]) -> Iterator[Finding]:
    members = _outputs_by_node(book, "docker exec consul consul members", nodes)
    peers = _outputs_by_node(book, "docker exec consul consul operator raft list-peers", nodes)
    caveat = ""
    if book.params.wait_timeout < _CONSUL_RETRY_S + _CONSUL_ELECTION_S:
        caveat = f"Check again first: Consul retries every {_CONSUL_RETRY_S} s, and wait_timeout ended the wait early. "
    for node in nodes:
        servers = sum(line.split()[2:4] == ["alive", "server"] for line in members[node].splitlines())
        yield (
            equal(node, "Consul servers", len(nodes), servers),
            f"{caveat}The agent on {node} does not see all servers. "
            "Each agent needs -server, and another agent's address as -retry-join.",
        )
    for node in nodes:
        yield (
            equal(node, "Consul leader", "elected", "elected" if "leader" in peers[node].split() else "none"),
            f"{caveat}The servers have not elected a leader. An election starts only if they have -bootstrap-expect 3.",
        )


@look(hosts=3)
def overlay(book: Book) -> CheckTable:
    """Check that the network ``backend`` is an attachable overlay with a container on every node."""
    return _check_table("overlay", _overlay_findings(book, _nodes(book)))


def _overlay_findings(book: Book, nodes: list[str]) -> Iterator[Finding]:
    first = nodes[0]
    found = _outputs_by_node(book, "docker network inspect --format '{{.Driver}} {{.Attachable}}' backend", [first])[
        first
    ]
    driver, _, attachable = found.partition(" ")
    again = "Remove the network with docker network rm backend, and create it again with"
    yield (
        equal(first, "driver of the network backend", "overlay", driver or "no such network"),
        f"{again} --driver overlay." if driver else "On a manager, create a network named backend.",
    )
    if not driver:
        return
    yield equal(first, "attachable", "true", attachable), f"Only services can use this network. {again} --attachable."
    for node, ids in _outputs_by_node(book, "docker ps -q --filter network=backend", nodes).items():
        yield (
            Check(node, "containers on backend", wanted="1 or more", seen=str(len(ids.split())), ok=bool(ids)),
            f"On {node}, start a container that is attached to backend and keeps running.",
        )


@look(hosts=1)
def bootstrap(book: Book) -> CheckTable:
    """Check that ``db1`` is a Synced member of a primary component."""
    node = _nodes(book)[0]
    cause = "Without --wsrep-new-cluster, the first member waits for other members and then exits."
    return _check_table(
        "bootstrap", _member_findings(book, node, name="db1", status=_wsrep_status(book, node, "db1"), cause=cause)
    )


@look(hosts=2)
def join(book: Book) -> CheckTable:
    """Check that ``db2`` is a Synced member of the same cluster as ``db1``."""
    first, second, _ = _nodes(book)
    donor = _wsrep_status(book, first, "db1")
    joiner = _wsrep_status(book, second, "db2")
    cause = "A joiner exits if it reaches no member in wsrep_cluster_address, or if the state transfer fails."
    findings = [
        *_member_findings(book, node=first, name="db1", status=donor, cause="Complete the previous task first."),
        *_member_findings(book, node=second, name="db2", status=joiner, cause=cause),
    ]
    if all(check.ok for check, _ in findings):
        uuid = "wsrep_cluster_state_uuid"
        size = "wsrep_cluster_size"
        split = (
            "db2 has bootstrapped a second cluster, which can never merge with the first. "
            f'Run hard_way.discard(book, "{second}"), and start db2 without --wsrep-new-cluster or an empty gcomm://.'
        )
        findings += [
            (equal(second, uuid, donor[uuid], joiner[uuid]), split),
            (Check(second, size, wanted="2 or more", seen=joiner[size], ok=joiner[size] not in ("0", "1")), split),
        ]
    return _check_table("join", findings)


def _wsrep_status(book: Book, node: str, name: str) -> dict[str, str]:
    command = sh("docker exec -u root @{name} mariadb -NB -e @{query}", name=name, query="SHOW STATUS LIKE 'wsrep%'")
    return dict(line.partition("\t")[::2] for line in _outputs_by_node(book, command, [node])[node].splitlines())


def _member_findings(book: Book, node: str, name: str, status: dict[str, str], cause: str) -> Iterator[Finding]:
    running = _container_checks(book, name, [node])[node]
    logs = f'On {node}, read docker logs {name}. To start again, run hard_way.discard(book, "{node}").'
    yield running, f"On {node}, start a container named {name}." if running.seen == "missing" else f"{cause} {logs}"
    if not running.ok:
        return
    yield (
        equal(node, "SQL server", "responds", "responds" if status else "does not respond"),
        f"The server may still be starting, so check again. {cause} {logs}",
    )
    if not status:
        return
    yield (
        equal(node, "wsrep_cluster_status", "Primary", status.get("wsrep_cluster_status")),
        f"Galera is not active, or has no quorum. Check wsrep_on, wsrep_provider and wsrep_cluster_address. {logs}",
    )
    yield (
        equal(node, "wsrep_local_state_comment", "Synced", status.get("wsrep_local_state_comment")),
        "A state transfer is in progress. Check again in a few seconds.",
    )
