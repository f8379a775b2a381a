"""Read Consul's members and catalog through any server that responds."""

from collections.abc import Callable

from swarmbook.base.errors import HostUnreachable, OutOfOrder
from swarmbook.book.book import Book
from swarmbook.components.consul.api import ConsulApi, ConsulBusy, ConsulUnreachable, api
from swarmbook.components.consul.cli import MEMBER_STATES
from swarmbook.ssh.probe import line, number, understood
from swarmbook.state.pki import CertificateAuthority, Purpose


def ask_server[T](book: Book, read: Callable[[ConsulApi], T]) -> T:
    """Call ``read`` with each server in turn, until one answers."""
    if not CertificateAuthority.exists(book.cluster.pki_folder / Purpose.CONSUL.value):
        raise OutOfOrder("Consul is not deployed; run notebook 04 first", next="swarmbook run PARAMS")
    failures = []
    for node in book.ready(book.params.managers()):
        try:
            server = api(book, node)
            with understood(node):
                return read(server)
        except (ConsulBusy, ConsulUnreachable, HostUnreachable) as error:
            failures.append(error.what)
    raise ConsulUnreachable("no Consul server can answer", seen="\n".join(failures), next="swarmbook status PARAMS")


def read_members(server: ConsulApi) -> dict[str, dict[str, object]]:
    """Return the agents that a server knows, by node."""
    leader_address = server.leader().partition(":")[0]
    members: dict[str, dict[str, object]] = {}
    for member in server.get("agent/members"):
        state = MEMBER_STATES.get(member["Status"], "unknown")
        members[line(member["Name"])] = {
            "state": state,
            "role": "server" if member["Tags"]["role"] == "consul" else "client",
            "leader": state == "alive" and member["Addr"] == leader_address,
            "address": line(member["Addr"]),
            "version": line(member["Tags"].get("build", "")).partition(":")[0],
        }
    return members


def read_services(server: ConsulApi) -> list[dict[str, object]]:
    """Return every instance of every service, with the worst result of its health checks."""
    instances: list[dict[str, object]] = []
    for service in sorted(server.get("catalog/services")):
        for entry in server.get(f"health/service/{service}"):
            results = {check["Status"] for check in entry["Checks"]}
            instances.append(
                {
                    "service": line(service),
                    "node": line(entry["Node"]["Node"]),
                    "health": next((result for result in ("critical", "warning") if result in results), "passing"),
                    "address": line(entry["Service"]["Address"] or entry["Node"]["Address"]),
                    "port": number(entry["Service"]["Port"]),
                }
            )
    return instances
