"""SQL connections to a member or the endpoint, through SSH with a client certificate."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

import pymysql

from swarmbook.base.codes import Code
from swarmbook.base.errors import OutOfOrder, WorldError
from swarmbook.base.translate import border, foreign, words
from swarmbook.book.book import Book
from swarmbook.book.shared_probes import ask_lately
from swarmbook.components.galera.members import endpoint_name, endpoint_service, member_name, of_service, service_name
from swarmbook.components.preconditions import ask_with_leader, require_swarm
from swarmbook.net.tls import NamedContext
from swarmbook.ssh.commands import sh
from swarmbook.ssh.probe import Facts, Probe, address, line
from swarmbook.state.pki import Purpose, operator

#: The book's own login, by which it verifies; it may write in a schema of its own, and nowhere else.
VERIFIER, VERIFY_SCHEMA = "swarmbook", "swarmbook_verify"


@contextlib.contextmanager
def connect(
    book: Book, name: str, *, tls: bool = True, database: str | None = None, endpoint: str = "", at: str = ""
) -> Iterator[Any]:
    """Connect to the member on a node, by the book's own certificate, through SSH: it needs no published port.

    Args:
        book: The open book.
        name: The node.
        tls: Off to see it refused.
        database: Default database.
        endpoint: A role: not the node's member, but the endpoint's container there is connected to, under that role's
            name.
        at: What :func:`address_of` has just said, if it was asked.

    Raises:
        OutOfOrder: No member was ever started there.
        WorldError: It does not run, or does not let us in.
    """
    known_as = endpoint_name(book.params, endpoint) if endpoint else member_name(book.params, name)
    address = at or address_of(book, name, endpoint)  # which says so where 07 has not run: a look makes no authority
    authority = book.authority(Purpose.DATABASE)
    context = NamedContext.of(known_as, authority.bundle, operator(authority)) if tls else None
    with book.fleet[name].forward(address, 3306) as port:
        try:
            connection = pymysql.connect(
                host="127.0.0.1",
                port=port,
                user=VERIFIER,
                database=database,
                ssl=context,
                ssl_disabled=not tls,
                connect_timeout=book.params.wait_timeout,
                read_timeout=book.params.wait_timeout,
                write_timeout=book.params.wait_timeout,
            )
        except Exception as error:
            if not foreign(error):
                raise
            full = error.args[:1] == (1040,)
            raise WorldError(
                f"cannot log in to {known_as}",
                where=name,
                wanted=f"a login as {VERIFIER} with a client certificate",
                seen=words(error),
                next="swarmbook status PARAMS" if full else "swarmbook run PARAMS --from 07",
                code=Code.TOO_MANY_CONNECTIONS if full else None,
            ) from None
        book.transcript.record(
            name,  # typed here, recorded with its node, so that the order is the same every time
            # Not the port of this forward, which is gone by the time the record is read.
            f"mariadb --protocol=tcp --host=localhost --port=3306 --user={VERIFIER} --ssl-ca={authority.file} --ssl-verify-server-cert "
            "--ssl-cert=OPERATOR.pem --ssl-key=OPERATOR.key   # through an SSH tunnel, with a temporary certificate",
            0,
            0.0,
        )
        with (
            border(f"a statement failed on {known_as}", where=name, next=f"swarmbook logs PARAMS {name}"),
            contextlib.closing(connection),
        ):
            yield connection


@dataclass(frozen=True)
class ContainerAddress:
    """Where a member's container is: its address on its node's own bridge, or how the last one ended."""

    address: str = ""
    ended: str = ""


def place_of(service: str) -> Probe[ContainerAddress]:
    """Ask where the container of a service runs; overlay addresses are not reached from the node itself."""
    script = sh(
        """c=$(@!{containers} -q | head -n 1)
[ -n "$c" ] || { @!{containers} -a --format '{{.Status}}' | head -n 1 | as ended; exit; }
docker network inspect --format "{{(index .Containers \\"$c\\").IPv4Address}}" docker_gwbridge | as address""",
        containers=of_service(service),
    )

    def read(facts: Facts) -> ContainerAddress:
        found = "".join(facts.get("address", ()))
        there = bool(found) and found != "<no value>"
        return ContainerAddress(address(found) if there else "", line("".join(facts.get("ended", ()))))

    return Probe(script, read)


def address_of(book: Book, name: str, endpoint: str = "") -> str:
    """Return where a member's or the endpoint's container is reached from its node.

    Args:
        book: The open book.
        name: The node.
        endpoint: A role of the endpoint's; the member's container by default.

    Raises:
        OutOfOrder: The swarm has no such service.
        WorldError: It does not run, or the swarm has no leader.
    """
    host, phase = book.fleet[name], "20" if endpoint else "07"
    service = endpoint_service(book.params, endpoint) if endpoint else service_name(book.params, name)
    place = ask_lately(book, host, place_of(service))
    # The swarm removes the container of a service that is scaled down, so the node alone cannot tell.
    if place.ended or (not place.address and _deployed(book, service)):
        raise WorldError(
            f"the {'member' if phase == '07' else 'endpoint'} on {host.name} is not running",
            where=host.name,
            wanted=f"a running container of the service {service}",
            seen=place.ended or "the service exists, but has no running container on this node",
            next=f"swarmbook logs PARAMS {host.name}; then: "
            + ("swarmbook run PARAMS" if phase == "07" else "swarmbook run PARAMS --only 20"),
            code=Code.MEMBER_DOWN,
        )
    if not place.address:
        raise OutOfOrder(
            f"{service} has no container on {host.name}; run notebook {phase} first",
            where=host.name,
            wanted=f"a running container of the service {service}",
            next="swarmbook run PARAMS --from 07" if phase == "07" else "swarmbook run PARAMS --only 20",
        )
    return place.address


def _there(service: str) -> Probe[bool]:
    """Ask whether the swarm has a service."""
    script = sh("docker service inspect --format '{{.ID}}' @{service} 2>/dev/null | as found", service=service)
    return Probe(script, lambda facts: any(facts["found"]))


def _deployed(book: Book, service: str) -> bool:
    return ask_with_leader(book, require_swarm(book), _there(service))
