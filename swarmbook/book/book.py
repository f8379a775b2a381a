"""The book: the parameters, cluster and connections that a notebook's steps work on."""

import contextlib
import threading
import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, Protocol, cast

lazy import pandas

from swarmbook.base.codes import Code
from swarmbook.base.errors import CellLeftOut, OutOfOrder, UsageError
from swarmbook.base.extensions import Extension
from swarmbook.base.proxies import register_proxy_passwords
from swarmbook.base.secrets import Secret, mask
from swarmbook.base.sql_text import looks_like_query
from swarmbook.book.display import display
from swarmbook.model.names import exempt_names_from_masking
from swarmbook.model.node import Endpoint, Node
from swarmbook.model.notebooks import UserNotebook
from swarmbook.model.registry import phase_of
from swarmbook.model.rundir import RunFolder
from swarmbook.model.transcript import Transcript
from swarmbook.params import Params
from swarmbook.params.standalone import host_names
from swarmbook.ssh.channel import CommandStreams
from swarmbook.ssh.commands import Script, user_command
from swarmbook.ssh.fleet import MAX_CONCURRENT_HOSTS, Fleet, fan_out
from swarmbook.ssh.hosts import DEFAULT_TIMEOUT_S, ChangeRefused, Host, Output
from swarmbook.state.cluster import Cluster
lazy from swarmbook.book.command_output import COLUMNS, CommandOutput
lazy from swarmbook.book.result import StepResult
lazy from swarmbook.book.shell_text import refuse_unclosed_here_document
lazy from swarmbook.model.change import Change
lazy from swarmbook.render.changes import sentence
lazy from swarmbook.render.widgets import confirm_box, is_interactive_kernel
lazy from swarmbook.ssh.routes import RouteSettings
lazy from swarmbook.ssh.standalone import StandaloneHost, with_openssh_defaults

# The runbook core must not import these modules. Their names are quoted, so that inspect.signature does not fail.
# ruff: noqa: UP037
if TYPE_CHECKING:
    from swarmbook.docker.api import Engine
    from swarmbook.state.pki import CertificateAuthority, KeyUsage, Leaf, Purpose

__all__ = ["Book"]


class Services(Protocol):
    """The cluster's CAs, Docker Engines and database. :class:`Book` documents the methods of the same names."""

    def authority(self, purpose: "Purpose") -> "CertificateAuthority": ...

    def leaf(self, purpose: "Purpose", name: str, names: list[str], use: "KeyUsage") -> "Leaf": ...

    def engine(self, name: str) -> "Engine": ...

    def sql(
        self,
        text: str,
        args: Sequence[Any] | Mapping[str, Any] | None,
        member: str,
        *,
        read_only: bool,
        unknown_effect: bool,
    ) -> pandas.DataFrame: ...

    def close(self) -> None: ...


#: Creates a book's services, given a timeout in seconds.
SERVICES: Extension[Callable[[Book, float], Services]] = Extension("swarmbook.components.services:ClusterServices")


class Book:
    """The parameters, cluster and connections that the steps of one notebook work on.

    Args:
        phase: The notebook's number.
        params: All parameters.
        cluster: The cluster; by default the one that the parameters name.
        file: The parameter file of an interactive notebook.
    """

    def __init__(self, phase: str, params: Params, *, cluster: Cluster | None = None, file: Path | None = None) -> None:
        self.file = file
        self._all_params = params
        self.turn_to(phase)
        self.cluster = cluster or Cluster(params.cluster)
        self.transcript = Transcript()
        #: The time at which the book was opened, on the monotonic clock.
        self.opened = time.monotonic()
        exempt_names_from_masking(params.names())
        self.cluster.register_secrets()
        register_proxy_passwords()
        self._fleet: Fleet | None = None
        #: The user's notebook that has opened this book, if any.
        self.notebook: UserNotebook | None = None
        #: True during a plan or a verification. Steps then apply no changes, and cells may not run commands directly.
        self.checks_only = False
        #: True while ``swarmbook verify`` runs a built-in notebook. A cell that tries to change something is left out.
        self.leaves_out_changes = False
        #: The changes that tests have made; see :meth:`announce`.
        self.announced: list[Change] = []
        #: Whether a person is running the notebook, in JupyterLab or an editor.
        self.interactive = False
        self._in_observe = False
        self._in_look = False
        self._command_trusted = False
        #: The book from which :meth:`over` has derived this book.
        self._parent: Book | None = None
        #: Whether the book has no cluster, and works on the hosts in the `hosts` parameter instead.
        self.standalone = False
        self._opened_services: Services | None = None
        self._tunnels: dict[tuple[str, int], Endpoint] = {}
        self._open_tunnels = contextlib.ExitStack()
        self._tunnel_lock = threading.Lock()
        self._services_lock = threading.Lock()
        self._granted: set[tuple[str, tuple[str, ...]]] = set()
        #: The states of the Galera members, as a step observed them while waiting. Each sample is the Unix time, the
        #: member and its state.
        self.samples: list[tuple[float, str, str]] = []

    def turn_to(self, phase: str) -> None:
        """Switch to another phase, keeping the connections open."""
        self.phase = phase
        self.params: Params = self._all_params.view(phase)

    def use_listed_hosts(self) -> None:
        """Work on the hosts in the parameter ``hosts``, which may be empty, instead of on a cluster's nodes."""
        self.standalone = True
        self._all_params = self._all_params.model_copy(update={"nodes": host_names(self._all_params)})
        self.turn_to(self.phase)

    @property
    def leaving(self) -> list[str]:
        """The nodes to remove: those in the inventory but not in the ``nodes`` or ``without`` parameter."""
        return self.cluster.leaving([*self._all_params.nodes, *self._all_params.without])

    def over(self, names: Iterable[str]) -> Book:
        """Return a book for the same cluster and phase that works on a different selection of the inventory's nodes.

        The new book records to the same transcript, and has the same restrictions during a plan or a verification.

        Args:
            names: The nodes, managers first. All other nodes are excluded, and no worker is promoted to replace a
                manager.
        """
        nodes = list(names)
        without = [*self._all_params.without, *self.cluster.leaving([*nodes, *self._all_params.without])]
        managers = len(set(nodes) & set(self._all_params.managers()))
        only = self._all_params.model_copy(update={"nodes": nodes, "without": without, "swarm_managers": managers})
        other = Book(self.phase, only, cluster=self.cluster)
        other.transcript = self.transcript
        other.checks_only = self.checks_only
        other.leaves_out_changes = self.leaves_out_changes
        other._parent = self
        return other

    @property
    def _removes_nodes(self) -> bool:
        return phase_of(self.phase).removes_nodes

    @property
    def nodes(self) -> list[Node]:
        """The inventory entries of the nodes listed in the parameters.

        In a phase that shrinks the cluster, nodes that do not exist yet are omitted.
        """
        if self.standalone:
            return [host.node for host in self.fleet]
        if self._removes_nodes:
            return [node for node in self.cluster.nodes if node.name in self._all_params.nodes]
        return self.cluster.require_nodes(self._all_params.nodes, self.phase, self._all_params.without)

    def ready(self, names: Iterable[str] | None = None) -> list[str]:
        """Return the given nodes, or all nodes by default.

        Nodes that were removed from :attr:`fleet` are omitted. During planning, so are nodes that are not ready.
        """
        removed = self._fleet.removed if self._fleet is not None else ()
        return [name for name in (self.params.nodes if names is None else names) if name not in removed]

    def node(self, name: str) -> Node:
        """Return one node by name."""
        return next(node for node in self.nodes if node.name == name)

    @property
    def fleet(self) -> Fleet:
        """The SSH connections to all ready nodes."""
        if self._fleet is None:
            options: dict[str, Any] = {
                "read_only": lambda: self._read_only and not self._command_trusted,
                "timeout_s": max(DEFAULT_TIMEOUT_S, self._all_params.wait_timeout),
            }
            fleet = Fleet(self.cluster, [] if self.standalone else self.nodes, self.transcript, **options)
            if self.standalone:
                fleet.hosts = self._listed_hosts(options)
            self._fleet = fleet
        return self._fleet

    def _listed_hosts(self, options: Mapping[str, Any]) -> dict[str, Host]:
        p = self._all_params
        if not p.nodes:
            raise OutOfOrder(
                "there are no hosts to run commands on",
                where=self.cluster.name,
                wanted="the parameter hosts, or a cluster that has been built",
                next="add -p 'hosts=[USER@ADDRESS]'; or, to build a cluster: swarmbook run PARAMS",
                code=Code.CLUSTER_NOT_THERE,
            )
        settings = RouteSettings(
            root=self.cluster.root, config=p.ssh_config, key=p.ssh_key_file, agent=p.ssh_agent, jump=p.ssh_jump
        )
        routes = with_openssh_defaults(settings).routes(p.hosts)
        return {name: StandaloneHost(name, routes[name], self.cluster, self.transcript, **options) for name in p.nodes}

    @property
    def asked(self) -> list[Host]:
        """The hosts in :attr:`fleet`, or an empty list if the fleet has not been used yet."""
        return list(self._fleet) if self._fleet is not None else []

    @property
    def _services(self) -> Services:
        with self._services_lock:  # a step may call this from several threads, one per node
            if self._opened_services is None:
                self._opened_services = SERVICES.load()(self, self._all_params.wait_timeout)
            return self._opened_services

    def authority(self, purpose: "Purpose") -> "CertificateAuthority":
        """Return the cluster's CA for a purpose."""
        return self._services.authority(purpose)

    def leaf(self, purpose: "Purpose", name: str, names: list[str], use: "KeyUsage") -> "Leaf":
        """Return a certificate for a purpose, with the lifetime and renewal period from the parameters."""
        return self._services.leaf(purpose, name, names, use)

    def engine(self, name: str) -> "Engine":
        """Return a Docker client for a node's engine, connected over mutual TLS. The client is cached."""
        return self._services.engine(name)

    def reach(self, name: str, port: int) -> Endpoint:
        """Return the endpoint at which this computer reaches a port of a node.

        If the port needs an SSH tunnel, the tunnel is opened and stays open until the book is closed.
        """
        node = self.node(name)
        if not node.tunnelled(port):
            return node.reach(port)
        host = self.fleet[name]
        host.connection()  # log in outside the lock, so that logins run in parallel
        with self._tunnel_lock:
            if (name, port) not in self._tunnels:
                self._tunnels[name, port] = Endpoint(
                    "127.0.0.1", self._open_tunnels.enter_context(host.forward("127.0.0.1", port))
                )
            return self._tunnels[name, port]

    def engines(self, names: Iterable[str] | None = None) -> dict[str, "Engine"]:
        """Return the Docker clients of several nodes; by default of all ready nodes."""
        return fan_out(self.engine, {name: name for name in self.ready(names)}, MAX_CONCURRENT_HOSTS)

    def grants(self, word: str, things: list[str]) -> bool:
        """Tell whether the user has typed the confirmation word for exactly these items.

        If the user has not, an interactive notebook shows the confirmation prompt. Each confirmation can be used once.

        Args:
            word: The confirmation, such as ORDER, DESTROY or CANCEL.
            things: The items that the confirmation covers.
        """
        request = (word, tuple(things))
        if request in self._granted:
            self._granted.remove(request)
            return True
        if is_interactive_kernel():
            display(confirm_box(word, things, lambda: self._granted.add(request)))
        return False

    def keep_files(self, files: Mapping[str, str]) -> None:
        """Store files in the run's folder. Outside a run, do nothing.

        Args:
            files: The contents, by file name.
        """
        if (folder := RunFolder.of_this_process()) is not None:
            for name, content in files.items():
                folder.keep(name, content)

    @property
    def _is_observing(self) -> bool:
        return self._in_observe or (self._parent is not None and self._parent._is_observing)

    @property
    def _is_looking(self) -> bool:
        return self._in_look or (self._parent is not None and self._parent._is_looking)

    @property
    def _read_only(self) -> bool:
        return self._in_observe or (self.checks_only and not self._is_looking)

    @contextlib.contextmanager
    def _with_flag(self, flag: str) -> Iterator[None]:
        before = getattr(self, flag)
        setattr(self, flag, True)
        try:
            yield
        finally:
            setattr(self, flag, before)

    def asking(self) -> contextlib.AbstractContextManager[None]:
        """Within the ``with`` block, allow only probes on the hosts. A step observes inside this block."""
        return self._with_flag("_in_observe")

    def looking(self) -> contextlib.AbstractContextManager[None]:
        """Within the ``with`` block, allow commands even during a plan or a verification.

        A step that only checks runs inside this block.
        """
        return self._with_flag("_in_look")

    def announce(self, change: Change) -> None:
        """Record a change that a test is about to make without a plan, such as an injected fault."""
        self.announced.append(change)
        self.transcript.record_plan("", [(change, sentence(change))])

    @property
    def _in_planned_step(self) -> bool:
        """Whether a :class:`Step` is running. Its changes describe the effects of its requests."""
        return self._is_observing or (self.transcript.in_step and not self._is_looking)

    def select_hosts(self, hosts: str | Iterable[str] | None) -> list[str]:
        """Return the names of one node, several nodes or, for None, all nodes. An unknown name is an error."""
        if hosts is None:
            names = self.ready()
        elif isinstance(hosts, str):
            names = [hosts]
        else:
            names = list(hosts)
        if self._read_only:  # A plan skips the nodes that do not exist yet.
            names = self.ready(names)
        if unknown := [name for name in names if name not in self.params.nodes]:
            raise UsageError(
                f"there is no node {', '.join(unknown)}",
                wanted=", ".join(self.params.nodes),
                next="swarmbook status PARAMS",
                code=Code.NODE_UNKNOWN,
            )
        return names

    def admit_command(self, *, read_only: bool) -> bool:
        """Refuse a user's command where it must not be sent. Otherwise, tell whether its effect is unknown."""
        if self._read_only and not self._is_observing and not read_only:
            if self.leaves_out_changes:
                raise CellLeftOut
            raise ChangeRefused(
                "a plan or a verification runs commands only in a step; move this call into a step, "
                "or pass read_only=True if the command only reads"
            )
        return not (read_only or self._in_planned_step)

    def run(
        self,
        command: str,
        hosts: str | Iterable[str] | None = None,
        *,
        check: bool = True,
        input: str | bytes | Secret | None = None,
        root: bool | None = None,
        read_only: bool = False,
    ) -> pandas.DataFrame:
        """Run a shell command on nodes, in parallel, and record it.

        Args:
            command: The command. Use ``sh`` to insert values safely.
            hosts: A node or several nodes; all by default.
            check: Raise ``CommandFailed`` if the command fails on any node.
            input: Its standard input, which is not recorded. Pass secrets this way.
            root: Run as root, with sudo if necessary. This is the default on a cluster's nodes. On other hosts,
                commands run as the login user by default.
            read_only: Declare that the command changes nothing, so that ``plan`` and ``verify`` may send it. Any other
                command outside a ``Step`` is counted as a request with unknown effects.

        Returns:
            One row per node: host, exit_code, stdout and stderr. A notebook shows these as text.
        """
        unknown_effect = self.admit_command(read_only=read_only)
        refuse_unclosed_here_document(command)
        names = self.select_hosts(hosts)
        data = input.reveal() if isinstance(input, Secret) else input
        if isinstance(data, str):
            data = data.encode()
        flow = CommandStreams(sent=None if data is None else [data])
        script = user_command(cast("Script", command))

        def run_on(host: Host) -> Output:
            return host.run(
                script, check=check, flow=flow, root=root, read_only=read_only, unknown_effect=unknown_effect
            )

        # Trust the command to be read-only if a step runs it in observe(), just as a probe is trusted.
        with self._with_flag("_command_trusted"):
            outputs = self.fleet.each(run_on, names)
        rows = [
            (name, out.exit, mask(out.stdout.rstrip("\n")), mask(out.stderr.rstrip("\n")))
            for name, out in outputs.items()
        ]
        return CommandOutput(rows, columns=COLUMNS)

    def sql(
        self,
        query: str,
        args: Sequence[Any] | Mapping[str, Any] | None = None,
        *,
        member: str = "writer",
        read_only: bool = False,
    ) -> pandas.DataFrame:
        """Run one SQL statement as the database's root user, and record it.

        Args:
            query: The statement, with ``%s`` or ``%(name)s`` for each argument.
            args: The values to bind. The record has only their placeholders.
            member: ``writer``, a node's or member's name, or ``all``. With ``all``, the statement cannot write.
            read_only: Declare that a statement other than a query, such as ``CALL``, changes nothing. It then runs in
                a read-only session.

        Returns:
            The rows, with a first column ``member`` for ``all``. A statement without rows returns ``rows_affected``.
        """
        if self.standalone:
            raise OutOfOrder(
                "book.sql requires a cluster",
                where=self.cluster.name,
                next="swarmbook run PARAMS",
                code=Code.CLUSTER_NOT_THERE,
            )
        may_write = not (read_only or self._read_only or self.checks_only)
        send = partial(self._services.sql, query, args, member)
        if self._in_planned_step:
            return send(read_only=not may_write, unknown_effect=False)
        if read_only or looks_like_query(query):
            try:
                return send(read_only=True, unknown_effect=False)
            except ChangeRefused:
                # A query can call a function that writes. The server has refused it without executing it.
                if not (may_write or self.leaves_out_changes):
                    raise
        # A read-only session is not enough here, because it permits statements such as SET GLOBAL and SHUTDOWN.
        if self.leaves_out_changes:
            raise CellLeftOut
        return send(read_only=not may_write, unknown_effect=True)

    def secret(self, name: str) -> Secret:
        """Return the value of a parameter that the notebook declares as a ``Secret``."""
        declared = self.notebook.parameters.get(name) if self.notebook else None
        if declared is None or not declared.secret:
            raise UsageError(
                f"the notebook declares no secret {name}",
                next=f'add to the parameters cell: {name}: Secret = "generate"',
                code=Code.NOTEBOOK_INVALID,
            )
        return self.cluster.secret(f"notebook-{name}", getattr(self.params, name))

    def plans(self, step: Any) -> StepResult | None:
        """Return None, which tells the caller to run the step.

        ``PlannedBook`` overrides this to plan the step instead.
        """
        return None

    def __enter__(self) -> Book:
        return self

    def __exit__(self, *error: object) -> None:
        self.close()

    def reconnect(self) -> None:
        """Close every connection, so that the next use connects to the addresses in the current inventory."""
        self.close()
        self._fleet = None
        self._opened_services = None
        self._tunnels.clear()

    def close(self) -> None:
        """Close every connection."""
        if self._opened_services is not None:
            self._opened_services.close()
        self._open_tunnels.close()
        if self._fleet is not None:
            self._fleet.close()
