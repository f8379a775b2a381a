"""Control a lab's machines and members from outside."""

import random
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager

from swarmbook.agent.client import NO_SYNC_WAIT_OPTION
from swarmbook.base.codes import Code
from swarmbook.base.errors import CheckFailed, CommandFailed, EngineUnavailable, OutOfOrder
from swarmbook.base.sanitize import sanitize_text
from swarmbook.base.wait import wait_for
from swarmbook.book.book import Book
from swarmbook.components.consul.api import api
from swarmbook.components.endpoint.addresses import current_writer
from swarmbook.components.galera.data import data_folder
from swarmbook.components.galera.members import (
    client_command,
    docker_ps_command,
    find_container,
    member_name,
    service_name,
)
from swarmbook.components.preconditions import require_lab, require_swarm
from swarmbook.model.health import MachineState
from swarmbook.providers.lab.machines import Machines
from swarmbook.providers.lab.provider import LabProvider
from swarmbook.ssh.commands import Script, lines, sh

#: The name suffix of the folder whose files fill a disk. The folder is next to the data folder.
_FILL_SUFFIX = "swarmbook-drill"
#: To force an SST, a member's data is moved to this subfolder of the data folder. The subfolder is removed once all
#: members are serving again.
_MOVED_DATA_FOLDER = "data.drill"
# A swarm manager stops permanently if it cannot write its Raft log.
_FREE_DISK_SCRIPT = """[ -d @{folder} ] || exit 0
rm -rf @{folder} || exit
[ "$(docker info --format '{{.Swarm.LocalNodeState}}')" != error ] || systemctl restart docker"""
_FREEZE_SCRIPT = """pid=$(docker top $(@!{running} -q) -o pid,comm | awk -v name=@{program} '$2 == name { print $1; exit }')
kill -STOP $pid && echo $pid"""
_SIGNAL_SCRIPT = "kill @{signal} @{pid} && echo sent"


def machines_of(book: Book) -> Machines:
    """Return the machines of a lab.

    Raises:
        UsageError: The cluster is not a lab.
        EngineUnavailable: The engine that runs the machines does not respond.
    """
    require_lab(book.params)
    machines = LabProvider(book).existing_machines()
    if machines is None:
        raise EngineUnavailable(
            "the Docker Engine that runs the lab's machines does not respond",
            where="this computer",
            wanted="the Docker Engine on which the machines were created",
            next="swarmbook run PARAMS",
            code=Code.ENGINE_NOT_THERE,
        )
    return machines


def require(condition: str, holds: bool) -> None:
    """Fail the drill with CheckFailed unless a condition holds."""
    if not holds:
        raise CheckFailed("the drill could not confirm a condition", seen=condition, next="swarmbook logs PARAMS")


class DrillLab:
    """Injects faults into a lab through this computer's engine, so it does not depend on the lab's network or SSH.

    Args:
        book: The book of a healthy lab that has an endpoint.
        rng: The source of random choices, seeded by the drill.

    Raises:
        UsageError: The cluster is not a lab.
        EngineUnavailable: The engine that runs the machines does not respond.
        OutOfOrder: There is no swarm, endpoint or writer, or there are too few members.
    """

    def __init__(self, book: Book, rng: random.Random) -> None:
        self._machines = machines_of(book)
        self.book = book
        self.rng = rng
        self.nodes = list(book.params.members())
        #: The node and path of each copy of a member's data that was moved aside because of the drill.
        self.copies = [(node, f"{data_folder(book.params)}/{_MOVED_DATA_FOLDER}") for node in self.nodes]
        self._revert_earlier_faults()
        if len(self.nodes) < 2:
            raise OutOfOrder(
                "a drill requires more than one member",
                where=f"cluster {book.cluster.name}",
                wanted="at least two members, preferably three",
                seen=f"{len(self.nodes)}",
                next="add members to the parameters, then: swarmbook scale PARAMS",
            )
        node_of = {member_name(book.params, node): node for node in self.nodes}
        writer = current_writer(book)
        if writer not in node_of:
            raise OutOfOrder(
                "the cluster is not ready for a drill, because no member is the writer",
                where=f"cluster {book.cluster.name}",
                wanted="one writer",
                seen=writer or "none",
                next="swarmbook status PARAMS",
            )
        self.writer = node_of[writer]
        others = [node for node in self.nodes if node != self.writer]
        self.other = rng.choice(others)
        self.third = next((node for node in others if node != self.other), self.other)
        listed = book.engine(require_swarm(book)).swarm_nodes()
        self.leader = next((node.name for node in listed if node.manager == "leader"), book.params.nodes[0])

    def _revert_earlier_faults(self) -> None:
        """Revert the faults that a killed drill left: network cuts, full disks and paused members."""
        for machine in self._machines.all():
            if machine.name in self.book.params.nodes and machine.state is MachineState.RUNNING:
                self.output_of(machine.name, _drop_rules("-D"))
                self.output_of(machine.name, sh(_FREE_DISK_SCRIPT, folder=self._filler_folder))
                self.output_of(machine.name, sh("docker ps -q --filter status=paused | xargs -r docker unpause"))

    @property
    def _filler_folder(self) -> str:
        return f"{data_folder(self.book.params)}.{_FILL_SUFFIX}"

    # -- machines ----------------------------------------------------------------------------------------------

    def power_off(self, *nodes: str) -> None:
        """Cut the power of machines."""
        for node in nodes:
            self._machines.power_off(node)

    def power_on(self, *nodes: str) -> None:
        """Power machines on."""
        for node in nodes:
            self._machines.power_on(node)

    def run(self, node: str, script: Script, *, read_only: bool = False) -> str:
        """Run a script as root in a machine, through this computer's engine.

        With ``read_only``, the script is recorded as a query, so its repetitions become one entry.

        Raises:
            CommandFailed: The script failed.
        """
        done = self._machines.run(node, ["sh", "-c", script], read_only=read_only)
        if not done.ok:
            raise CommandFailed(
                f"a script failed on the lab machine {node}",
                where=node,
                seen=sanitize_text(done.output)[-500:],
                next="swarmbook status PARAMS",
            )
        return sanitize_text(done.output)

    def output_of(self, node: str, script: Script, *, read_only: bool = False) -> str:
        """Return the output of a script in a machine, or an empty string if it fails."""
        try:
            return self.run(node, script, read_only=read_only)
        except CommandFailed:
            return ""

    @contextmanager
    def drop_traffic(self, node: str, *, inwards: bool = True, outwards: bool = True) -> Iterator[None]:
        """Drop a machine's traffic in one or both directions, including the traffic of its containers."""

        try:
            self.run(node, lines(sh("set -e"), _drop_rules("-I", inwards=inwards, outwards=outwards)))
            yield
            # Fail unless the rules' counters show that packets were dropped.
            self.run(node, sh("iptables-save -c | grep -q '^.[1-9].*ROUTING -. eth0 -j DROP'"))
        finally:
            self.output_of(node, _drop_rules("-D", inwards=inwards, outwards=outwards))

    def data_disk(self, node: str) -> str:
        """Return the mount point of a member's data disk.

        Raise CheckFailed if the data is on this computer's own disk.
        """
        script = sh(
            """[ "$(stat -f -c %i @{folder})" != "$(stat -f -c %i /lab)" ] &&
[ "$(df -BG --output=size @{folder} | tail -n 1 | tr -dc 0-9)" -le @{size} ] && stat -c %m @{folder}""",
            folder=data_folder(self.book.params),
            size=self.book.params.lab_disk_gb,
        )
        mount = self.output_of(node, script)
        require("the data is on the lab machine's second disk", bool(mount))
        return mount.strip()

    def fill_disk(self, node: str, seconds: int) -> None:
        """Fill the disk that holds a member's data to the last byte, and keep it full even if files are deleted.

        Afterwards, take the operator's actions: free the disk, and restart Docker if its swarm manager has stopped.
        """
        self.data_disk(node)
        script = sh(
            """mkdir -p @{folder} && n=0
for size in @{sizes}; do
  while n=$((n + 1)); fallocate -l "$size" @{folder}/$n 2>/dev/null; do :; done
  rm -f @{folder}/$n
done
for pass in 1 2; do sync -f @{folder}; LC_ALL=C cat /dev/urandom 2>&1 >> @{folder}/rest | grep -q 'No space'; done || exit
end=$(($(date +%s) + @{seconds}))
while [ "$(date +%s)" -lt $end ]; do cat /dev/zero 2>/dev/null >> @{folder}/rest; sleep 0.5; done""",
            seconds=seconds,
            folder=self._filler_folder,
            sizes=[f"{2**power}M" for power in range(16, -1, -1)],
        )
        try:
            self.run(node, script)
        finally:
            self.run(node, sh(_FREE_DISK_SCRIPT, folder=self._filler_folder))

    def kill_engine(self, node: str) -> None:
        """Kill a machine's engine; systemd starts it again."""
        self.run(node, sh("systemctl kill -s KILL docker"))

    # -- members -----------------------------------------------------------------------------------------------

    def member(self, verb: str, node: str) -> None:
        """Run ``docker VERB`` on a member's container, or raise CommandFailed if it is not running."""
        running = docker_ps_command(service_name(self.book.params, node))
        self.run(node, sh("docker @{verb} $(@!{running} -q)", running=running, verb=verb))

    def freeze_until_replaced(self, nodes: Sequence[str], program: str, service: str = "") -> None:
        """Send SIGSTOP to a program in a service's containers, by default the members', and wait until it is killed."""
        running = {node: docker_ps_command(service or service_name(self.book.params, node)) for node in nodes}
        pids = {node: int(self.run(node, sh(_FREEZE_SCRIPT, running=running[node], program=program))) for node in nodes}

        def send(signal: str) -> list[str]:
            scripts = {node: sh(_SIGNAL_SCRIPT, signal=signal, pid=pids[node]) for node in nodes}
            return [node for node in nodes if self.output_of(node, scripts[node], read_only=signal == "-0")]

        try:
            self.until(f"the frozen {program} has been killed", lambda: (not (alive := send("-0")), alive))
        finally:
            send("-CONT")

    def kill_consul(self, node: str) -> None:
        """Kill the Consul containers on a machine."""
        self.run(node, sh("docker kill $(docker ps -q --filter name=consul)"))

    def consul_leader(self) -> str:
        """Return the node that runs the Consul leader."""
        consul = api(self.book, self.leader)

        def elected() -> tuple[bool, str]:
            address = consul.leader().partition(":")[0]
            found = (node.name for node in self.book.nodes if node.private_address == address)
            return (name := next(found, "")) != "", name

        return self.until("Consul has a leader", elected)

    def force_full_transfer(self, node: str) -> None:
        """Kill a member and move its data aside, so that it rejoins with a full state transfer."""
        script = sh(
            "rm -rf @{aside} && docker kill $(@!{running} -q) >/dev/null && mv -T @{data} @{aside}",
            running=docker_ps_command(service_name(self.book.params, node)),
            data=f"{data_folder(self.book.params)}/data",
            aside=f"{data_folder(self.book.params)}/{_MOVED_DATA_FOLDER}",
        )
        self.run(node, script)

    def remove_moved_data(self) -> None:
        """Remove the data that was moved aside. Call this only when all members serve again."""
        for node, path in self.copies:
            self.run(node, sh("rm -rf @{path}", path=path))

    def sql(self, node: str, sql: str) -> str:
        """Execute SQL as root on a member, in the application's database.

        Raises:
            CommandFailed: The statement failed.
        """
        return self.run(node, self._sql(node, sql))

    def _sql(self, node: str, sql: str) -> Script:
        return self.in_member(
            node, "mariadb", NO_SYNC_WAIT_OPTION, "-NB", "-D", self.book.params.mariadb_database, "-e", sql
        )

    def in_member(self, node: str, *command: str) -> Script:
        """Build the script that runs a command as root in a member's container."""
        running = docker_ps_command(service_name(self.book.params, node))
        return sh("docker exec $(@!{running} -q) @{command}", running=running, command=command)

    # -- timing ---

    def sleep(self, seconds: float) -> None:
        time.sleep(seconds)

    def until[T](self, what: str, probe: Callable[[], tuple[bool, T]]) -> T:
        """Wait until a precondition for injecting the fault holds.

        Raises:
            WaitTimeout: The condition never held, so the fault was not injected.
        """
        timeout_s = self.book.params.wait_timeout
        where = ", ".join(self.nodes)
        return wait_for(what, probe, timeout_s=timeout_s, where=where, next="swarmbook status PARAMS", slowest_s=0.5)

    def sql_in_background(self, node: str, sql: str) -> None:
        """Execute SQL on a member in the background, ignoring the outcome."""
        threading.Thread(target=self.output_of, args=(node, self._sql(node, sql)), daemon=True).start()

    def sql_as_agent(self, node: str, sql: str) -> None:
        """Execute SQL in the background with the agent's account, whose sessions the remedies never end."""
        client = client_command("-e", sql, exec_options=["-d", "-u", "mysql"])
        self.run(node, lines(find_container(service_name(self.book.params, node)), client))

    def wait_for_rows(self, node: str, sql: str) -> str:
        """Wait until a query on a member returns rows, and return them."""

        def query() -> tuple[bool, str]:
            rows = self.run(node, self._sql(node, sql), read_only=True).strip()
            return bool(rows), rows

        return self.until(f"{sql} returns a row", query)

    def retry_sql(self, node: str, sql: str) -> None:
        """Execute SQL on a member, retrying until it succeeds.

        Raises:
            WaitTimeout: The statement never succeeded.
        """

        def attempt() -> tuple[bool, str]:
            try:
                return True, self.sql(node, sql)
            except CommandFailed as error:
                return False, error.seen or ""

        self.until(f"the member on {node} accepts statements again", attempt)

    def wait_for_transfer(self, node: str) -> None:
        """Wait until a state transfer to a member has started."""
        data = f"{data_folder(self.book.params)}/data"
        script = sh("[ -e @{data}/.sst ] || [ -e @{data}/sst_in_progress ] && echo yes", data=data)
        self.until(
            f"a state transfer to the member on {node} has started",
            lambda: ((output := self.output_of(node, script, read_only=True)) != "", output),
        )

    def donor(self) -> str:
        """Wait until a member is the donor of a state transfer, and return its node."""
        sql = "SHOW STATUS LIKE 'wsrep_local_state_comment'"

        def is_donor(node: str) -> bool:
            return "Donor" in self.output_of(node, self._sql(node, sql), read_only=True)

        def find_donor() -> tuple[bool, str]:
            found = filter(is_donor, self.nodes)
            return (node := next(found, "")) != "", node

        return self.until("a member has become the donor", find_donor)


def _drop_rules(verb: str, *, inwards: bool = True, outwards: bool = True) -> Script:
    """Build the command that disconnects a machine from the network (``-I``) or reconnects it (``-D``).

    The command also affects forwarded traffic.
    """
    into = sh("iptables -w -t raw @{verb} PREROUTING -i eth0 -j DROP", verb=verb)
    out = sh("iptables -w -t mangle @{verb} POSTROUTING -o eth0 -j DROP", verb=verb)
    return lines(*([into] if inwards else []), *([out] if outwards else []))
