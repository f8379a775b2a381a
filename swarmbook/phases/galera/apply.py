"""Bootstrap, join and update members."""

from __future__ import annotations

import time
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace

from swarmbook.base.codes import Code
from swarmbook.base.errors import SwarmbookError, WaitTimeout, WorldError
from swarmbook.base.text import subject
from swarmbook.base.wait import scaled, wait_for
from swarmbook.book.book import Book
from swarmbook.components.galera.data import RESTORED, data_folder, folder_made
from swarmbook.components.galera.exit_log import FAILED_LOG, keep_log
from swarmbook.components.galera.liveness import at_ease
from swarmbook.components.galera.members import member_name, running_of, service_name
from swarmbook.components.galera.positions import forget_positions
from swarmbook.components.galera.probe import Galera, Member, nobody_serves
from swarmbook.components.galera.stack import GaleraStack, document
from swarmbook.components.galera.wait_synced import SyncWait, ask_members
from swarmbook.components.preconditions import require_swarm
from swarmbook.components.swarm import stack
from swarmbook.phases.galera.plan import REUNION_S
from swarmbook.ssh.commands import sh
from swarmbook.ssh.hosts import Host


class MemberOperations:
    """The members of one cluster, at work.

    Args:
        book: The open book.
        made: What the swarm is given.
        seen: The cluster as it was observed.
    """

    def __init__(self, book: Book, made: GaleraStack, seen: Galera) -> None:
        self._book, self._made, self._seen = book, made, seen
        self._params = made.params
        self._manager = require_swarm(book)
        #: Members that were waited for, as they were then; no others are there once a service is deployed again.
        self.arrived: dict[str, Member] = {}

    def make_folders(self, folders: Mapping[str, str]) -> None:
        """Make data folders, or the volumes that hold them.

        Args:
            folders: By node.
        """
        command = folder_made(self._params, f"{stack.CLUSTER_LABEL}={self._made.cluster}")
        self._book.fleet.each(lambda host: host.run(command), folders)

    def set_aside(self, name: str, folder: str) -> None:
        """Move a half-made bootstrap aside, with the log of its failure.

        Args:
            name: The node.
            folder: Its data folder.
        """
        self._remove_services([name])
        self._book.fleet[name].run(
            sh(
                "cd @{folder} && mkdir aborted && mv data bootstrap.used aborted && { [ ! -e @{log} ] || mv @{log} aborted; } "
                "&& mv aborted aborted-$(date -u +%Y%m%dT%H%M%SZ)",
                folder=folder,
                log=FAILED_LOG,
            )
        )

    def found(self, first: str, others: list[str]) -> None:
        """Put the mark, start the first member, wait until it is Synced.

        The mark holds what only the founder's service is given, so that a mark which was left over elsewhere founds
        nothing. The first start uses it up before it does anything else; if the service is not deployed, it is
        withdrawn.

        Args:
            first: The node.
            others: Nodes whose members begin together with it: they take its data before it serves, and need no state
                transfer.
        """
        folder = data_folder(self._params)
        host = self._book.fleet[first]
        self._gather([first, *others] if others else [], f"{folder}/together")
        host.run(sh("rm -rf @{folder}", folder=f"{folder}/init.d"))
        scripts = self._made.scripts
        for path in scripts.files:
            host.put(f"{folder}/init.d/{path.name}", path)
        if scripts.run:
            host.put(f"{folder}/init.d/.run", "".join(f"{name}\n" for name in scripts.run))
        # Not if a start that we did not see has used the mark up meanwhile: a second one would lie beside data, and be
        # refused for ever.
        put = sh(
            "cd @{folder} && { [ ! -e bootstrap.used ] || { echo used; exit 0; }; } && echo @{founding} > bootstrap",
            folder=folder,
            founding=self._made.founding,
        )
        forget_positions(self._book.cluster, self._params.mariadb_cluster_name)
        used = host.run(put).stdout.strip() == "used"
        if begun := [*([] if used else [first]), *others]:
            try:
                self._deploy(begun)
            except SwarmbookError:
                self.withdraw(first, folder)
                raise
        # All are there at the same moment: to ask each of them until then would keep them from it.
        self._book.samples.append((time.time(), first, "not running"))
        self._book.samples += [(time.time(), name, "starting") for name in others]
        try:
            self.wait([first, *others], founder=first)
        except SwarmbookError:
            keep_log(self._book, first)
            # Restarting would not help and only fill the log: the mark is used up. The data stays; the next run sets it
            # aside. Once it has data for the others, though, they come together by themselves.
            if not ask_members(self._book, self._params, [first])[first].bootstrapped:
                self._remove_services([first, *others])
            raise

    def found_restored(self, name: str) -> None:
        """Found the cluster from data that a restore has put in place.

        The member is given the mark by which one goes on after an outage; it holds for this position, and for as long
        as we wait.

        Args:
            name: The node.
        """
        folder, host = data_folder(self._params), self._book.fleet[name]
        forget_positions(self._book.cluster, self._params.mariadb_cluster_name)
        marked = sh(
            "cd @{folder} && read -r snapshot position < @{mark} && echo $position $(($(date +%s) + @{limit})) > recover.new "
            "&& sync recover.new && mv -T recover.new recover",
            folder=folder,
            mark=RESTORED,
            limit=self._params.wait_timeout,
        )
        host.run(marked)
        try:
            self._deploy([name])
            self.wait([name], founder=name)
        except SwarmbookError:
            keep_log(self._book, name)
            self._remove_services([name])
            host.run(sh("rm -f @{mark}", mark=f"{folder}/recover"), check=False)
            raise
        # The cluster begins on this node, as if it had been founded there.
        host.run(
            sh(
                "cd @{folder} && { [ -e bootstrapped ] || date -u +%FT%TZ > bootstrapped; } && mv -T @{mark} @{used} && sync .",
                folder=folder,
                mark=RESTORED,
                used=f"{RESTORED}.used",
            )
        )
        self.arrived.clear()  # its marks have changed

    def withdraw(self, name: str, folder: str) -> None:
        """Take away a bootstrap mark, or that of a restore, which was not used up.

        Args:
            name: The node.
            folder: Its data folder.
        """
        marks = [f"{folder}/{mark}" for mark in ("bootstrap", "together", RESTORED)]
        self._book.fleet[name].run(sh("rm -f @{marks}", marks=marks))

    def list_members(self, lists: Mapping[str, Sequence[str]]) -> None:
        """Tell members for which members they must wait after an outage.

        Args:
            lists: The data folder followed by the names of all members, by node.
        """

        def write(host: Host) -> None:
            folder, *names = lists[host.name]
            # The image of release 0.1.0 reads the file `alone` instead.
            script = sh(
                "cd @{folder} && @{alone} alone && printf '%s\\n' @{names} > members.new && sync members.new "
                "&& mv -T members.new members && sync .",
                folder=folder,
                alone=["touch"] if len(names) == 1 else ["rm", "-f"],
                names=names,
            )
            host.run(script)

        self._book.fleet.each(write, lists)

    def join(self, names: list[str]) -> None:
        """Start joiners in waves, never more at once than there are members to donate.

        A joiner without a free donor asks again every second, and gives up after five minutes.

        Args:
            names: Their nodes.
        """
        donors = len(self._made.services) - len(names)
        while names:
            wave, names = names[: max(donors, 1)], names[max(donors, 1) :]
            self._deploy(wave)
            self.wait(wave)
            donors += len(wave)

    def update(self, names: Iterable[str]) -> None:
        """Restart members with what is new, one after the other: each is Synced again before the next one goes.

        Args:
            names: Their nodes.

        Raises:
            WorldError: One does not start with it.
        """
        for name in names:
            self._at_ease(name)
            self._deploy([name])
            try:
                self.wait([name], updating=True)
            except WorldError as error:
                if not isinstance(error, WaitTimeout):  # one that is late may be sent all data
                    self._put_back(name, error)
                raise

    def _put_back(self, name: str, failed: WorldError) -> None:
        """Give a member that does not start what it had before, unless a later server has had its data.

        Raises:
            WorldError: It serves again; carries why it did not start.
        """
        before = self._seen.members[name].wsrep
        if before is None or before.series != self._params.mariadb_version:
            return
        try:
            self._seen = replace(
                self._seen, members={**self._seen.members, **ask_members(self._book, self._params, [name])}
            )
            rollback = sh(
                "docker service rollback --detach @{service} >/dev/null", service=service_name(self._params, name)
            )
            self._book.fleet[self._manager].run(rollback)
            self.wait([name], updating=True)
        except SwarmbookError:
            return  # why it did not start with what is new says more
        raise WorldError(
            f"the member on {name} failed to start with the new settings or image, and was rolled back",
            where=failed.where,
            wanted=failed.wanted,
            seen=failed.seen,
            next=f"correct the parameters, then: swarmbook run PARAMS --from {self._book.phase}",
            code=Code.CHANGE_PUT_BACK,
        ) from None

    def _at_ease(self, name: str) -> None:
        """Wait until the other members can serve without a member that is about to stop.

        Stopping it is unsafe while another member is lagging.
        """
        others = [node for node, member in self._seen.members.items() if node != name and member.spec]
        wait_for(
            f"the other members are Synced and free of flow control, so that the member on {name} can restart",
            lambda: at_ease(self._book, others, None),
            timeout_s=self._params.wait_timeout,
            where=", ".join(others),
            next="swarmbook status PARAMS",
            code=Code.GATE_CLOSED,
            first_s=0.2,
        )

    def wait(self, names: list[str], *, founder: str = "", updating: bool = False) -> None:
        """Wait until members are Synced.

        Args:
            names: Their nodes.
            founder: The node of the one that founds the cluster, if any of them does.
            updating: The swarm replaces their containers.

        Raises:
            WorldError: One does not bootstrap or join; carries the last words of its log.
            WaitTimeout: It takes too long.
        """
        if names:
            seen = self._seen.members
            self.arrived |= SyncWait(
                self._book, self._params, self._manager, seen, names, founder=founder, updating=updating
            ).wait()

    def reunite(self, within_s: int) -> None:
        """Wait until a member serves.

        No member is bootstrapped: either the members resume automatically, or an operator decides.

        Args:
            within_s: Seconds that they may take.

        Raises:
            WorldError: None does; carries every member's position.
        """
        members: dict[str, Member] = {}

        def serving() -> tuple[bool, str]:
            members.update(ask_members(self._book, self._params, self._seen.members))
            return any(member.synced for member in members.values()), ""

        try:
            timeout_s = min(within_s, REUNION_S, self._params.wait_timeout)
            wait_for("a member is serving again", serving, timeout_s=timeout_s, first_s=0.2)
        except WaitTimeout:
            raise nobody_serves(members) from None

    # -- within --------------------------------------------------------------------------------------------------

    def _gather(self, names: list[str], mark: str) -> None:
        """Tell members that they start with a copy of the founder's data, or remove that order of an earlier bootstrap.

        Args:
            names: Their nodes, that of the founder first.
            mark: The file that says so.
        """
        lines = "".join(f"{member_name(self._params, name)}\n" for name in names)
        put = sh("printf %s @{lines} > @{mark}", lines=lines, mark=mark) if names else sh("rm -f @{mark}", mark=mark)
        self._book.fleet.each(lambda host: host.run(put), names or self._made.services)

    def _deploy(self, names: list[str]) -> None:
        self.arrived.clear()
        cluster = self._params.mariadb_cluster_name
        only = document(self._made, names)
        stack.deploy(self._book, self._manager, cluster, document(self._made), only)

    def _remove_services(self, names: list[str]) -> None:
        services = [service_name(self._params, name) for name in names]
        removed = sh("docker service rm @{services} >/dev/null", services=services)
        self._book.fleet[self._manager].run(removed, check=False)

        def stopped() -> tuple[bool, str]:
            left = self._book.fleet.each(
                lambda host: host.ask(running_of(service_name(self._params, host.name)), quiet=True), names
            )
            return not any(left.values()), ", ".join(name for name, ids in left.items() if ids)

        wait_for(
            f"{subject(names, 'has', 'have')} no running member",
            stopped,
            timeout_s=scaled(200, self._params.wait_timeout),
            where=", ".join(names),
            next=f"swarmbook ssh {names[0]} docker ps",
        )
