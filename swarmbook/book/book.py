"""The book: the parameters, cluster and connections that a notebook's steps work on."""

from __future__ import annotations

import contextlib
import threading
import time
from collections.abc import Iterable, Iterator, Mapping, Sequence
from datetime import timedelta
from pathlib import Path
from typing import TYPE_CHECKING, Any, cast

from swarmbook.base.codes import Code
from swarmbook.base.errors import EngineUnavailable, UsageError
from swarmbook.base.secrets import Secret, mask
from swarmbook.base.wait import scaled
from swarmbook.book.display import display
from swarmbook.book.result import StepResult
from swarmbook.docker.api import Engine, connect
from swarmbook.model.names import exempt_names_from_masking
from swarmbook.model.node import Endpoint, Node
from swarmbook.model.notebooks import OwnNotebook
from swarmbook.model.phases import phase_of
from swarmbook.model.rundir import RunFolder
from swarmbook.model.transcript import Transcript
from swarmbook.params import Params
from swarmbook.render.widgets import confirm_box, is_interactive_kernel
from swarmbook.ssh.channel import Flow
from swarmbook.ssh.commands import Script
from swarmbook.ssh.fleet import HOSTS_AT_ONCE, Fleet, fan_out
from swarmbook.ssh.hosts import DEFAULT_TIMEOUT_S, ChangeRefused, Host
from swarmbook.state.cluster import Cluster
from swarmbook.state.pki import CertificateAuthority, KeyUsage, Leaf, Purpose, operator

if TYPE_CHECKING:
    import pandas

__all__ = ["Book"]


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
        self._all = params
        self.turn_to(phase)
        self.cluster = cluster or Cluster(params.cluster)
        self.transcript = Transcript()
        #: The time at which the book was opened, on the monotonic clock.
        self.opened = time.monotonic()
        exempt_names_from_masking(params.names())
        self.cluster.register_secrets()
        self._fleet: Fleet | None = None
        #: The user's notebook that has opened this book, if any.
        self.notebook: OwnNotebook | None = None
        #: Set during a plan or a verification: steps do not apply changes, and cells may not run commands directly.
        self.checks_only = False
        #: Whether a person is running the notebook, in JupyterLab or an editor.
        self.interactive = False
        self._asking = self._looking = self._trusted = False
        self._engines: dict[str, Engine] = {}
        self._tunnels: dict[tuple[str, int], Endpoint] = {}
        self._open_tunnels = contextlib.ExitStack()
        self._tunnel_lock = threading.Lock()
        self._ca_lock = threading.Lock()
        self._granted: set[tuple[str, tuple[str, ...]]] = set()
        #: The member states that a step observed while waiting: Unix time, member and state.
        self.samples: list[tuple[float, str, str]] = []

    def turn_to(self, phase: str) -> None:
        """Switch to another phase, keeping the connections open."""
        self.phase = phase
        self.params: Params = self._all.view(phase)

    @property
    def leaving(self) -> list[str]:
        """The inventory's nodes that the parameters no longer list. Nodes in ``without`` do not count."""
        return self.cluster.leaving([*self._all.nodes, *self._all.without])

    def over(self, names: Iterable[str]) -> Book:
        """Return a book for the same cluster and phase on other nodes of the inventory.

        The new book records to the same transcript.

        Args:
                names: The nodes, managers first. All other nodes are excluded, and no worker is promoted to replace a
                    manager.
        """
        nodes = list(names)
        without = [*self._all.without, *self.cluster.leaving([*nodes, *self._all.without])]
        managers = len(set(nodes) & set(self._all.managers()))
        only = self._all.model_copy(update={"nodes": nodes, "without": without, "swarm_managers": managers})
        other = Book(self.phase, only, cluster=self.cluster)
        other.transcript = self.transcript
        return other

    @property
    def _shrinks(self) -> bool:
        return phase_of(self.phase).shrinks

    @property
    def nodes(self) -> list[Node]:
        """The inventory entries of the nodes listed in the parameters.

        In a phase that shrinks the cluster, nodes that do not exist yet are omitted.
        """
        if self._shrinks:
            return [node for node in self.cluster.nodes if node.name in self._all.nodes]
        return self.cluster.require_nodes(self._all.nodes, self.phase, self._all.without)

    def ready(self, names: Iterable[str] | None = None) -> list[str]:
        """Return the given nodes, or all nodes by default. During planning, nodes that are not ready are omitted."""
        return list(self.params.nodes if names is None else names)

    def node(self, name: str) -> Node:
        """Return one node by name."""
        return next(node for node in self.nodes if node.name == name)

    @property
    def fleet(self) -> Fleet:
        """The SSH connections to all ready nodes."""
        if self._fleet is None:
            self._fleet = Fleet(
                self.cluster,
                self.nodes,
                self.transcript,
                lambda: self._read_only and not self._trusted,
                max(DEFAULT_TIMEOUT_S, self._all.wait_timeout),
            )
        return self._fleet

    @property
    def asked(self) -> list[Host]:
        """The hosts of :attr:`fleet` if it has been used, otherwise an empty list."""
        return list(self._fleet) if self._fleet is not None else []

    def authority(self, purpose: Purpose) -> CertificateAuthority:
        """Return the cluster's CA for a purpose.

        A cluster that was created with a single CA keeps trusting it until all nodes have the new CA. The engines' CA
        is replaced at once, because the engines can be reconfigured over SSH.
        """
        folder = self.cluster.pki_folder
        before = None if purpose is Purpose.ENGINE else folder
        with self._ca_lock:  # steps call this from one thread per node
            return CertificateAuthority(
                folder / purpose.value, f"swarmbook {self.cluster.name} {purpose.value} CA", before
            )

    def leaf(self, purpose: Purpose, name: str, names: list[str], use: KeyUsage) -> Leaf:
        """Return a certificate for a purpose, with the lifetime and renewal period from the parameters."""
        params = self.params
        life, renew = timedelta(days=params.certificate_days), timedelta(days=params.certificate_renew_days)
        return self.authority(purpose).leaf(name, names, use, life=life, renew=renew)

    def engine(self, name: str) -> Engine:
        """Return a Docker client for a node's engine, connected over mutual TLS. The client is cached."""
        if name not in self._engines:
            if not CertificateAuthority.exists(self.cluster.pki_folder / Purpose.ENGINE.value):
                raise EngineUnavailable(
                    f"the Docker API on {name} is not set up yet",
                    where=name,
                    wanted="a CA for the Docker API",
                    seen="none",
                    next="swarmbook run PARAMS --only 03",
                )
            engines = self.authority(Purpose.ENGINE)
            end = self.reach(name, self.params.docker_api_port)
            self._engines[name] = connect(
                name, end, engines.file, operator(engines), scaled(DEFAULT_TIMEOUT_S, self._all.wait_timeout)
            )
        return self._engines[name]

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

    def engines(self, names: Iterable[str] | None = None) -> dict[str, Engine]:
        """Return the Docker clients of several nodes; by default of all ready nodes."""
        return fan_out(self.engine, {name: name for name in self.ready(names)}, HOSTS_AT_ONCE)

    def grants(self, word: str, things: list[str]) -> bool:
        """Tell whether the word was typed into the notebook's prompt for exactly these items.

        If it was not, show the prompt in an interactive notebook. Each confirmation can be used once.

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
    def _read_only(self) -> bool:
        return self._asking or (self.checks_only and not self._looking)

    @contextlib.contextmanager
    def _with_flag(self, flag: str) -> Iterator[None]:
        before = getattr(self, flag)
        setattr(self, flag, True)
        try:
            yield
        finally:
            setattr(self, flag, before)

    def asking(self) -> contextlib.AbstractContextManager[None]:
        """Allow only probes on the hosts while a step observes."""
        return self._with_flag("_asking")

    def looking(self) -> contextlib.AbstractContextManager[None]:
        """Allow commands while a step that only checks is running."""
        return self._with_flag("_looking")

    def run(
        self,
        command: str,
        hosts: str | Iterable[str] | None = None,
        *,
        check: bool = True,
        input: str | bytes | Secret | None = None,
    ) -> pandas.DataFrame:
        """Run a shell command as root on nodes, in parallel, and record it.

        Args:
            command: The command. Use ``sh`` to insert values safely.
            hosts: A node or several nodes; all by default.
            check: Raise ``CommandFailed`` if the command fails on any node.
            input: Its standard input, which is not recorded. Pass secrets this way.

        Returns:
            One row per node: host, exit_code, stdout and stderr.
        """
        import pandas

        if self._read_only and not self._asking:
            raise ChangeRefused("a plan or a verification runs commands only in a step; move this call into a step")
        names = self.ready([hosts] if isinstance(hosts, str) else hosts)
        if unknown := [name for name in names if name not in self.params.nodes]:
            raise UsageError(
                f"there is no node {', '.join(unknown)}",
                wanted=", ".join(self.params.nodes),
                next="swarmbook status PARAMS",
                code=Code.NODE_UNKNOWN,
            )
        data = input.reveal() if isinstance(input, Secret) else input
        flow = Flow(sent=None if data is None else [data.encode() if isinstance(data, str) else data])
        with self._with_flag("_trusted"):  # like a probe, a command in observe is trusted to be read-only
            outputs = self.fleet.each(lambda host: host.run(cast("Script", command), check=check, flow=flow), names)
        rows = [
            (name, out.exit, mask(out.stdout.rstrip("\n")), mask(out.stderr.rstrip("\n")))
            for name, out in outputs.items()
        ]
        return pandas.DataFrame(rows, columns=["host", "exit_code", "stdout", "stderr"])

    def sql(
        self, query: str, args: Sequence[Any] | Mapping[str, Any] | None = None, *, member: str = "writer"
    ) -> pandas.DataFrame:
        """Run one SQL statement as the database's root user, and record it.

        Args:
            query: The statement, with ``%s`` or ``%(name)s`` for each argument.
            args: The values to bind. A ``Secret`` is masked in the record.
            member: ``writer``, a node's or member's name, or ``all``. With ``all``, the statement cannot write.

        Returns:
            The rows, with a first column ``member`` for ``all``. A statement without rows returns ``rows_affected``.
        """
        from swarmbook.components.galera import query as implementation

        return implementation.query(self, query, args, member, read_only=self._read_only or self.checks_only)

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
        """Return None, so that a step runs. While a plan is made, the book plans the step and returns its result."""
        return None

    def __enter__(self) -> Book:
        return self

    def __exit__(self, *error: object) -> None:
        self.close()

    def close(self) -> None:
        """Close every connection."""
        for client in self._engines.values():
            client.close()
        self._open_tunnels.close()
        if self._fleet is not None:
            self._fleet.close()
