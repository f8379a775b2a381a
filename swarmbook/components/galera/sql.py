"""SQL connections to a member or the endpoint, through SSH with a client certificate."""

import contextlib
import time
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from swarmbook.base.codes import Code
from swarmbook.base.errors import OutOfOrder, WorldError
from swarmbook.base.external_errors import describe_error, is_external, translate_errors
from swarmbook.base.secrets import Secret
from swarmbook.book.book import Book
from swarmbook.book.shared_probes import ask_cached
from swarmbook.components.galera.members import (
    DEPLOY_ENDPOINT,
    docker_ps_command,
    endpoint_name,
    endpoint_service,
    find_container,
    member_name,
    service_name,
)
from swarmbook.model.phases import PhaseId
from swarmbook.model.transcript import Request
from swarmbook.params.accounts import password_name
from swarmbook.ssh.commands import sh
from swarmbook.ssh.probe import Facts, Probe, address, line
lazy from swarmbook.components.preconditions import ask_with_leader, require_swarm
lazy from swarmbook.net.sql import Connection, Content, Recording
lazy from swarmbook.net.tls import FixedHostnameContext
lazy from swarmbook.state.pki import Purpose, issue_operator_certificate

#: The account that swarmbook uses for verification.
VERIFIER = "swarmbook"
_TLS_OPTIONS = (
    "--ssl-verify-server-cert --ssl-cert=OPERATOR.pem   # through an SSH tunnel, with a temporary certificate"
)


@contextlib.contextmanager
def connect(
    book: Book, name: str, *, tls: bool = True, database: str | None = None, endpoint: str = "", at: str = ""
) -> Iterator[Any]:
    """Connect to the member on a node through an SSH tunnel, with swarmbook's client certificate.

    Args:
        name: The node.
        tls: Set to false to test that a login without TLS is refused.
        endpoint: Connect to the node's endpoint container for this role instead of to its member.
        at: The result of :func:`address_of`, if it is already known.

    Raises:
        OutOfOrder: The service has not been deployed.
        WorldError: The container is not running, or the login fails.
    """
    server_name = endpoint_name(book.params, endpoint) if endpoint else member_name(book.params, name)
    # Look up the address first. If phase 07 has not run, the lookup fails before a CA is created.
    address = at or address_of(book, name, endpoint)
    ca = book.authority(Purpose.DATABASE)
    context = FixedHostnameContext.of(server_name, ca.bundle, issue_operator_certificate(ca)) if tls else None
    recording = Recording(book.transcript, name, Content.OWN, f"the {endpoint} endpoint" if endpoint else "")
    with book.fleet[name].forward(address, 3306) as port:
        login = Request(name, f"mariadb --user={VERIFIER} {_TLS_OPTIONS if tls else '--skip-ssl'}", read_only=True)
        started = time.monotonic()
        try:
            connection = Connection(
                recording,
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
            if not is_external(error):
                raise
            login.exit = 1
            login.error = describe_error(error)
            full = error.args[:1] == (1040,)
            raise WorldError(
                f"cannot log in to {server_name}",
                where=name,
                wanted=f"a login as {VERIFIER} with a client certificate",
                seen=describe_error(error),
                next="swarmbook status PARAMS" if full else "swarmbook run PARAMS --from 07",
                code=Code.TOO_MANY_CONNECTIONS if full else None,
            ) from None
        finally:
            book.transcript.add(login, time.monotonic() - started)
        with (
            translate_errors(f"a statement failed on {server_name}", where=name, next=f"swarmbook logs PARAMS {name}"),
            contextlib.closing(connection),
        ):
            yield connection


@dataclass(frozen=True)
class ContainerAddress:
    """A container's address on its node's bridge network, or the status of the last container if none runs."""

    address: str = ""
    ended: str = ""


def container_address_probe(service: str) -> Probe[ContainerAddress]:
    """Build a probe for a service's container address on the bridge. The node cannot reach overlay addresses."""
    script = sh(
        """@!{container_lookup}
[ -n "$c" ] || { @!{containers} -a --format '{{.Status}}' | head -n 1 | as ended; exit; }
docker network inspect --format "{{(index .Containers \\"$c\\").IPv4Address}}" docker_gwbridge | as address""",
        container_lookup=find_container(service),
        containers=docker_ps_command(service),
    )

    def read(facts: Facts) -> ContainerAddress:
        text = "".join(facts.get("address", ()))
        has_address = bool(text) and text != "<no value>"
        return ContainerAddress(address(text) if has_address else "", line("".join(facts.get("ended", ()))))

    return Probe(script, read)


def application_password(book: Book) -> Secret:
    """Return a password of ``mariadb_user``. During a rotation, PyMySQL can log in only with the old one."""
    name = password_name(book.params, book.params.mariadb_user)
    previous = book.cluster.previous_secret(name)
    return previous[0] if previous else book.cluster.secret(name, book.params.mariadb_password)


def address_of(book: Book, name: str, endpoint: str = "") -> str:
    """Return the address at which a node reaches its member, or its endpoint container for the role ``endpoint``.

    Raises:
        OutOfOrder: The swarm has no such service.
        WorldError: The container is not running, or the swarm has no leader.
    """
    host = book.fleet[name]
    phase = PhaseId.ENDPOINT if endpoint else PhaseId.GALERA
    service = endpoint_service(book.params, endpoint) if endpoint else service_name(book.params, name)
    container = ask_cached(book, host, container_address_probe(service))
    # Scaling a service to zero removes its container, so only a manager can tell whether the service exists.
    if container.ended or (not container.address and _service_exists(book, service)):
        raise WorldError(
            f"the {'member' if phase == '07' else 'endpoint'} on {host.name} is not running",
            where=host.name,
            wanted=f"a running container of the service {service}",
            seen=container.ended or "the service exists, but has no running container on this node",
            next=f"swarmbook logs PARAMS {host.name}; then: "
            + ("swarmbook run PARAMS" if phase == PhaseId.GALERA else "swarmbook run PARAMS --only 20"),
            code=Code.MEMBER_DOWN,
        )
    if not container.address:
        raise OutOfOrder(
            f"{service} has no container on {host.name}; run notebook {phase} first",
            where=host.name,
            wanted=f"a running container of the service {service}",
            next="swarmbook run PARAMS --from 07" if phase == PhaseId.GALERA else DEPLOY_ENDPOINT,
        )
    return container.address


def _service_exists_probe(service: str) -> Probe[bool]:
    script = sh("docker service inspect --format '{{.ID}}' @{service} 2>/dev/null | as found", service=service)
    return Probe(script, lambda facts: any(facts["found"]))


def _service_exists(book: Book, service: str) -> bool:
    return ask_with_leader(book, require_swarm(book), _service_exists_probe(service))
