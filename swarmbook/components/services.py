"""Gives a :class:`Book` access to the cluster's CAs, Docker Engines and database."""

import threading
from collections.abc import Mapping, Sequence
from datetime import timedelta
from typing import Any

lazy import pandas

from swarmbook.base.errors import EngineUnavailable
from swarmbook.base.wait import scaled
from swarmbook.book.book import Book
from swarmbook.docker.api import Engine, connect
from swarmbook.ssh.hosts import DEFAULT_TIMEOUT_S
from swarmbook.state.pki import CertificateAuthority, KeyUsage, Leaf, Purpose, issue_operator_certificate
lazy from swarmbook.components.galera.query import query


class ClusterServices:
    """Implements the methods of the same names in :class:`Book`."""

    def __init__(self, book: Book, timeout_s: float) -> None:
        self._book = book
        self._timeout_s = timeout_s
        self._engines: dict[str, Engine] = {}
        self._ca_lock = threading.Lock()

    def authority(self, purpose: Purpose) -> CertificateAuthority:
        # An older cluster has one CA for all purposes, and keeps trusting that CA until all nodes have the CA for this
        # purpose. Only the engines switch to their own CA at once, because they can be reconfigured over SSH.
        cluster = self._book.cluster
        before = None if purpose is Purpose.ENGINE else cluster.pki_folder
        with self._ca_lock:  # Steps call this method concurrently, from one thread per node.
            return CertificateAuthority(
                cluster.pki_folder / purpose.value, f"swarmbook {cluster.name} {purpose.value} CA", before
            )

    def leaf(self, purpose: Purpose, name: str, names: list[str], use: KeyUsage) -> Leaf:
        params = self._book.params
        life = timedelta(days=params.certificate_days)
        renew = timedelta(days=params.certificate_renew_days)
        return self.authority(purpose).leaf(name, names, use, life=life, renew=renew)

    def engine(self, name: str) -> Engine:
        if name not in self._engines:
            if not CertificateAuthority.exists(self._book.cluster.pki_folder / Purpose.ENGINE.value):
                raise EngineUnavailable(
                    f"the Docker API on {name} is not set up yet",
                    where=name,
                    wanted="a CA for the Docker API",
                    seen="none",
                    next="swarmbook run PARAMS --only 03",
                )
            engines = self.authority(Purpose.ENGINE)
            end = self._book.reach(name, self._book.params.docker_api_port)
            self._engines[name] = connect(
                name,
                endpoint=end,
                ca_file=engines.file,
                operator=issue_operator_certificate(engines),
                timeout_s=scaled(DEFAULT_TIMEOUT_S, self._timeout_s),
            ).recording_to(self._book.transcript)
        return self._engines[name]

    def sql(
        self,
        text: str,
        args: Sequence[Any] | Mapping[str, Any] | None,
        member: str,
        *,
        read_only: bool,
        unknown_effect: bool,
    ) -> pandas.DataFrame:
        return query(self._book, text, args, member, read_only=read_only, unknown_effect=unknown_effect)

    def close(self) -> None:
        for client in self._engines.values():
            client.close()
