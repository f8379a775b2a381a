"""Bootstrap, join and update members."""

import time
from collections.abc import Mapping, Sequence
from dataclasses import replace

from swarmbook.base.codes import Code
from swarmbook.base.errors import SwarmbookError, WaitTimeout, WorldError
from swarmbook.base.text import join_with_verb
from swarmbook.base.wait import scaled, wait_for
from swarmbook.book.book import Book
from swarmbook.components.galera.data import RESTORED_FILE, RESTORED_GTIDS_FILE, create_folder_command, data_folder
from swarmbook.components.galera.exit_log import FAILED_LOG, save_log
from swarmbook.components.galera.gtid_numbers import (
    forget_used_numbers,
    has_binary_log,
    set_domain_before_logging,
    skip_used_numbers,
)
from swarmbook.components.galera.liveness import members_stable
from swarmbook.components.galera.members import member_name, running_containers_probe, service_name
from swarmbook.components.galera.positions import forget_positions
from swarmbook.components.galera.probe import Galera, Member, no_serving_member_error
from swarmbook.components.galera.stack import GaleraStack, essential_settings, stack_document
from swarmbook.components.monitoring.silences import planned_restart
from swarmbook.components.preconditions import require_swarm
from swarmbook.components.swarm import stack
from swarmbook.phases.galera.plan import RESUME_TIMEOUT_S
from swarmbook.phases.galera.wait_synced import SyncWait, ask_members
from swarmbook.ssh.commands import main_command, sh
from swarmbook.ssh.hosts import Host


class MemberOperations:
    """Operations on the members of one cluster."""

    def __init__(self, book: Book, desired: GaleraStack, observed: Galera) -> None:
        self._book = book
        self._desired = desired
        self._observed = observed
        self._params = desired.params
        self._manager = require_swarm(book)
        #: The states of the members that have become Synced, by node. Every deployment clears this cache.
        self.synced: dict[str, Member] = {}

    def make_folders(self, folders: Mapping[str, str]) -> None:
        """Create the data folder or its volume on each node in ``folders``."""
        command = create_folder_command(self._params, f"{stack.CLUSTER_LABEL}={self._desired.cluster}")
        self._book.fleet.each(lambda host: host.run(command), folders)

    def move_failed_bootstrap_aside(self, name: str, folder: str) -> None:
        """Move an unfinished bootstrap aside, together with the log of its failure."""
        self._remove_services([name])
        self._book.fleet[name].run(
            sh(
                "cd @{folder} && mkdir aborted && mv data bootstrap.used aborted && { [ ! -e @{log} ] || mv @{log} aborted; } "
                "&& mv aborted aborted-$(date -u +%Y%m%dT%H%M%SZ)",
                folder=folder,
                log=FAILED_LOG,
            )
        )

    def bootstrap(self, first: str, others: list[str]) -> None:
        """Write the bootstrap marker, start the first member, and wait until it is Synced.

        The marker holds a token that only this node's service receives, so a leftover marker cannot bootstrap another
        cluster. The member consumes the marker as soon as it starts. If the deployment fails, the marker is removed.

        The members on ``others`` start at the same time. They copy the new datadir, and need no state transfer.
        """
        folder = data_folder(self._params)
        host = self._book.fleet[first]
        self._set_initial_members([first, *others] if others else [], f"{folder}/together")
        host.run(sh("rm -rf @{folder}", folder=f"{folder}/init.d"))
        scripts = self._desired.scripts
        for path in scripts.files:
            host.put(f"{folder}/init.d/{path.name}", path)
        if scripts.run:
            host.put(f"{folder}/init.d/.run", "".join(f"{name}\n" for name in scripts.run))
        # Do not write the marker if the member has started since the last observation and consumed an earlier marker. A
        # new marker next to existing data would block every later start.
        write_marker = sh(
            "cd @{folder} && if [ -e bootstrap.used ]; then echo used; else echo @{token} > bootstrap; fi",
            folder=folder,
            token=self._desired.bootstrap_token,
        )
        forget_positions(self._book.cluster, self._params.mariadb_cluster_name)
        used = host.run(main_command(write_marker, has_safe_output=True)).stdout.strip() == "used"
        if to_deploy := [*([] if used else [first]), *others]:
            try:
                self._deploy(to_deploy, essentials=essential_settings)
            except SwarmbookError:
                self.remove_markers(first, folder)
                raise
        # Record the initial states without probing, which would slow down the members' startup.
        self._book.samples.append((time.time(), first, "not running"))
        self._book.samples += [(time.time(), name, "starting") for name in others]
        try:
            self.wait_until_synced([first, *others], founder=first)
        except SwarmbookError:
            save_log(self._book, first)
            # If the bootstrap did not complete, stop the members: the marker is consumed, so restarts would only fill
            # the log. The next run moves their data aside. If the bootstrap did complete, leave the members running,
            # because they can still form the cluster.
            if not ask_members(self._book, self._params, [first])[first].bootstrapped:
                self._remove_services([first, *others])
            raise

    def bootstrap_restored(self, name: str) -> None:
        """Bootstrap the cluster from the data that a restore installed on a node.

        The member gets a ``recover`` file, as in a recovery. The file is valid only for the restored position, and
        expires after ``wait_timeout``.
        """
        folder = data_folder(self._params)
        host = self._book.fleet[name]
        forget_positions(self._book.cluster, self._params.mariadb_cluster_name)
        write_order = sh(
            "cd @{folder} && read -r snapshot position < @{mark} && echo $position $(($(date +%s) + @{limit})) > recover.new "
            "&& sync recover.new && mv -T recover.new recover",
            folder=folder,
            mark=RESTORED_FILE,
            limit=self._params.wait_timeout,
        )
        host.run(write_order)
        try:
            self._deploy([name])
            self.wait_until_synced([name], founder=name)
        except SwarmbookError:
            save_log(self._book, name)
            self._remove_services([name])
            host.run(sh("rm -f @{mark}", mark=f"{folder}/recover"), check=False)
            raise
        self.finish_restore(name)

    def finish_restore(self, name: str) -> None:
        """Correct the GTIDs of a member that has started on restored data, and then consume the restore's marker."""
        folder = data_folder(self._params)
        host = self._book.fleet[name]
        if has_binary_log(self._book, name):
            skip_used_numbers(self._book, name)
        else:
            forget_used_numbers(self._book, name)
            # This copy cannot become a standby, because no log would show the writes that it accepts.
            host.run(sh("rm -f @{origin}", origin=f"{folder}/{RESTORED_GTIDS_FILE}"))
        # Mark this node as the bootstrap node.
        host.run(
            sh(
                "cd @{folder} && { [ -e bootstrapped ] || date -u +%FT%TZ > bootstrapped; } && mv -T @{mark} @{used} && sync .",
                folder=folder,
                mark=RESTORED_FILE,
                used=f"{RESTORED_FILE}.used",
            )
        )
        self.synced.clear()  # The cached states are outdated, because the node's marker files have changed.

    def remove_markers(self, name: str, folder: str) -> None:
        """Remove a node's unconsumed bootstrap and restore markers."""
        markers = [f"{folder}/{mark}" for mark in ("bootstrap", "together", RESTORED_FILE)]
        self._book.fleet[name].run(sh("rm -f @{marks}", marks=markers))

    def write_member_lists(self, lists: Mapping[str, Sequence[str]]) -> None:
        """Write each member's list of the members to wait for after an outage.

        ``lists`` maps each node to ``(data folder, *member names)``.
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
        """Start the joiners on these nodes in waves, with at most one joiner per available donor.

        A joiner without a free donor retries every second, and gives up after five minutes.
        """
        donors = len(self._desired.services) - len(names)
        while names:
            wave, names = names[: max(donors, 1)], names[max(donors, 1) :]
            self._deploy(wave)
            self.wait_until_synced(wave)
            donors += len(wave)

    def update(self, names: Sequence[str]) -> None:
        """Restart members with their new specification one at a time, waiting until each is Synced again.

        Raises:
            WorldError: A member does not start with the new specification.
        """
        if names and self._params.mariadb_binlog_days:
            set_domain_before_logging(
                self._book, [name for name, member in self._observed.members.items() if member.synced]
            )
        for name in names:
            if name not in self._observed.outside_cluster:
                self._wait_until_others_stable(name)
            with planned_restart(self._book, name):
                self._deploy([name])
                try:
                    self.wait_until_synced([name], updating=True)
                except WorldError as error:
                    # Do not roll back after a timeout, because a slow member may still be receiving an SST.
                    if not isinstance(error, WaitTimeout):
                        self._roll_back(name, error)
                    raise

    def _roll_back(self, name: str, error: WorldError) -> None:
        """Roll back a member that fails to start, and raise an error that describes the original failure.

        Do nothing if the update may have changed the MariaDB series, because the newer server may have opened the data.
        """
        before = self._observed.members[name].wsrep
        if before is None or before.series != self._params.mariadb_version:
            return
        try:
            self._observed = replace(
                self._observed, members={**self._observed.members, **ask_members(self._book, self._params, [name])}
            )
            rollback = sh(
                "docker service rollback --detach @{service} >/dev/null", service=service_name(self._params, name)
            )
            self._book.fleet[self._manager].run(rollback)
            self.wait_until_synced([name], updating=True)
        except SwarmbookError:
            return  # Give up silently, so that the caller raises the original startup error.
        raise WorldError(
            f"the member on {name} failed to start with the new settings or image, and was rolled back",
            where=error.where,
            wanted=error.wanted,
            seen=error.seen,
            next=f"correct the parameters, then: swarmbook run PARAMS --from {self._book.phase or '07'}",
            code=Code.CHANGE_PUT_BACK,
        ) from None

    def _wait_until_others_stable(self, name: str) -> None:
        """Wait until no other member is lagging, so that the member on ``name`` can stop safely."""
        others = [node for node, member in self._observed.members.items() if node != name and member.spec]
        wait_for(
            f"the other members are Synced and free of flow control, so that the member on {name} can restart",
            lambda: members_stable(self._book, others, None),
            timeout_s=self._params.wait_timeout,
            where=", ".join(others),
            next="swarmbook status PARAMS",
            code=Code.GATE_CLOSED,
            first_s=0.2,
        )

    def wait_until_synced(self, names: list[str], *, founder: str = "", updating: bool = False) -> None:
        """Wait until the members on these nodes are Synced. See :class:`SyncWait`."""
        if names:
            observed = self._observed.members
            self.synced |= SyncWait(
                book=self._book,
                params=self._params,
                manager=self._manager,
                before=observed,
                names=names,
                founder=founder,
                updating=updating,
            ).wait()

    def wait_for_resume(self, within_s: int) -> None:
        """Wait until a member serves, or raise a WorldError that lists every member's position.

        No member is bootstrapped: either the members resume automatically, or an operator decides.
        """
        members: dict[str, Member] = {}

        def any_member_serves() -> tuple[bool, str]:
            members.update(ask_members(self._book, self._params, self._observed.members))
            return any(member.synced for member in members.values()), ""

        try:
            timeout_s = min(within_s, RESUME_TIMEOUT_S, self._params.wait_timeout)
            wait_for("a member is serving again", any_member_serves, timeout_s=timeout_s, first_s=0.2)
        except WaitTimeout:
            raise no_serving_member_error(members) from None

    # -- helpers -------------------------------------------------------------------------------------------------

    def _set_initial_members(self, names: list[str], mark: str) -> None:
        """Write the list of members that share the new datadir, with the bootstrap node first.

        If ``names`` is empty, remove the list that an earlier bootstrap may have left.
        """
        lines = "".join(f"{member_name(self._params, name)}\n" for name in names)
        write_marker = (
            sh("printf %s @{lines} > @{mark}", lines=lines, mark=mark) if names else sh("rm -f @{mark}", mark=mark)
        )
        self._book.fleet.each(lambda host: host.run(write_marker), names or self._desired.services)

    def _deploy(self, names: list[str], essentials: stack.ServiceFilter | None = None) -> None:
        self.synced.clear()
        cluster = self._params.mariadb_cluster_name
        subset = stack_document(self._desired, names)
        document = stack_document(self._desired)
        stack.deploy(self._book, self._manager, name=cluster, document=document, part=subset, essentials=essentials)

    def _remove_services(self, names: list[str]) -> None:
        services = [service_name(self._params, name) for name in names]
        remove = sh("docker service rm @{services} >/dev/null", services=services)
        self._book.fleet[self._manager].run(remove, check=False)

        def poll() -> tuple[bool, str]:
            containers = self._book.fleet.each(
                lambda host: host.ask(running_containers_probe(service_name(self._params, host.name)), quiet=True),
                names,
            )
            return not any(containers.values()), ", ".join(name for name, ids in containers.items() if ids)

        wait_for(
            f"{join_with_verb(names, 'has', 'have')} no running member",
            poll,
            timeout_s=scaled(200, self._params.wait_timeout),
            where=", ".join(names),
            next=f"swarmbook ssh {names[0]} docker ps",
        )
