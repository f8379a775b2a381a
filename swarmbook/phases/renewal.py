"""Phase 03: renew expired certificates in place, before any engine restarts.

A run renews certificates weeks before they end, and restarts what uses them, one node after the other. That needs the
others: an agent of Consul or a member of Galera that has been restarted talks to no one whose certificate has ended. So
where no run came in time, all of them get new ones first, while they go on.
"""

from __future__ import annotations

import base64
import contextlib
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime, timedelta, timezone
from typing import NamedTuple

from swarmbook.base.errors import WaitTimeout
from swarmbook.base.wait import wait_for
from swarmbook.book.book import Book
from swarmbook.book.forecast import Forecast
from swarmbook.book.step import Step
from swarmbook.components.consul.config import FOLDER as AGENT
from swarmbook.components.engine.probe import tasks
from swarmbook.components.engine.restart import is_well
from swarmbook.components.swarm import stack
from swarmbook.model.change import Action, Change, Todo
from swarmbook.model.checks import Check
from swarmbook.params import Params
from swarmbook.ssh.commands import Script, lines, sh
from swarmbook.ssh.hosts import Host
from swarmbook.ssh.probe import Facts, Probe, name, number
from swarmbook.state.pki import CertificateAuthority, KeyUsage, Leaf, Purpose, describe, end_of

__all__ = ["renew"]

#: One that ends within a run's time counts as ended. ``galera-certificates`` says the same.
LATE = timedelta(hours=1)
#: Seconds for which members may look for each other that were down for want of a certificate. Those that do not find
#: each other are 07's.
_REUNION_S = 60
#: An engine that does not run is started later in 03, and what it starts finds what was laid there.
_IF_IT_RUNS = sh("set -e; systemctl is-active -q docker.service || exit 0")
_VOLUMES = "/var/lib/docker/volumes"
_VOLUME = re.compile(re.escape(_VOLUMES) + r"/([A-Za-z0-9_.-]+)-data/_data")


class Holder(NamedTuple):
    """Who shows a certificate on a node: Consul's agent, or the member of a database.

    Args:
        folder: Where a renewed one is laid.
        cluster: The database's name; nothing for the agent.
    """

    folder: str
    cluster: str = ""


@dataclass(frozen=True)
class DesiredCertificates:
    """Who gets what.

    Args:
        files: By node and holder: contents by name, never shown.
    """

    files: Mapping[str, Mapping[Holder, Mapping[str, bytes]]] = field(repr=False)


Ends = Mapping[Holder, datetime]


class Renew(Step[Mapping[str, Ends], DesiredCertificates]):
    """Renew, where they are, the certificates of Consul's agents and of members that have ended."""

    name = "certificates that have ended"

    def observe(self, book: Book) -> Mapping[str, Ends]:
        return book.fleet.each(lambda host: host.ask(_ends(book.params.mariadb_data_path)), book.ready())

    def want(self, book: Book, seen: Mapping[str, Ends]) -> DesiredCertificates:
        return DesiredCertificates({
            host: {holder: files for holder in _late(ends) if (files := _renewed(book, host, holder))}
            for host, ends in seen.items()
        })  # fmt: skip

    def plan(self, wanted: DesiredCertificates, seen: Mapping[str, Ends]) -> list[Change]:
        return [
            Change(
                host,
                Action.RENEW_IN_PLACE,
                (_name(host, holder),),
                because=f"expiry date: {seen[host][holder]:%Y-%m-%d}",
            )
            for host, holders in wanted.files.items()
            for holder in holders
        ]

    def apply(self, book: Book, wanted: DesiredCertificates, seen: Mapping[str, Ends], changes: list[Change]) -> None:
        with Todo(changes) as todo:
            names = {(change.host, change.things[0]) for change in todo.take(Action.RENEW_IN_PLACE)}
        files = {
            host: {holder: each for holder, each in holders.items() if (host, _name(host, holder)) in names}
            for host, holders in wanted.files.items()
            if any(host == each for each, _ in names)
        }
        ran = book.fleet.each(lambda host: host.ask(tasks), files)
        book.fleet.each(lambda host: _put(host, files[host.name]), files)
        # All at once: one that was alone with its new certificate would find no one to talk to.
        book.fleet.each(lambda host: host.run(lines(_IF_IT_RUNS, *map(_taken_up, files[host.name]))), files)
        agents = {
            host: [each for each in running if each.startswith(f"{stack.CONSUL}_")] for host, running in ran.items()
        }
        _wait(book, agents, book.params.wait_timeout)
        members = {
            host: [f"{each.cluster}_{host}" for each in holders if each.cluster] for host, holders in files.items()
        }
        with contextlib.suppress(WaitTimeout):
            _wait(book, members, _REUNION_S)

    def assume(self, ahead: Forecast, params: Params, seen: Mapping[str, Ends] | None) -> Mapping[str, Ends]:
        return seen or {}

    def verify(self, wanted: DesiredCertificates, seen: Mapping[str, Ends]) -> list[Check]:
        return [
            Check(
                host, f"certificate of {_name(host, holder)}", "has not ended",
                f"expired {seen[host][holder]:%Y-%m-%d}", False,
            )
            for host, holders in wanted.files.items()
            for holder in holders
        ] or [Check("cluster", "certificates in use", "none has ended", "none has ended", True)]  # fmt: skip


renew = Renew()


# -- what is there -----------------------------------------------------------------------------------------------------


def _ends(data_path: str) -> Probe[Ends]:
    """Return the probe for the expiry dates of the certificates in use on a node.

    A renewed certificate stored next to a member's data counts as that member's certificate.
    """
    script = sh(
        """cat @{agent}/cert.pem 2>/dev/null | base64 -w0 | as agent
for folder in @{volumes}/*-data/_data @!{own}; do
  # By its words: other people's volumes may hold a file of that name.
  end=$(sed -n 's/^swarmbook_certificate_end_seconds{.*} \\([0-9]*\\)$/\\1/p' "$folder/certificates" 2>/dev/null | sort -n | head -n 1)
  [ -z "$end" ] || echo "$folder $end $(base64 -w0 "$folder/renewed/cert.pem" 2>/dev/null)"
done | as members""",
        agent=AGENT,
        volumes=_VOLUMES,
        own=sh("@{path}/*", path=data_path) if data_path else sh(""),
    )

    def read(facts: Facts) -> Ends:
        found = {}
        if agent := "".join(facts["agent"]):
            found[Holder(AGENT)] = end_of(base64.b64decode(agent, validate=True))
        for folder, end, renewed in (each.split(" ") for each in facts["members"] if each):
            ends = [datetime.fromtimestamp(number(end, 1 << 40), timezone.utc)]
            ends += [end_of(base64.b64decode(renewed, validate=True))] if renewed else []
            found[_holder(folder, data_path)] = max(ends)
        return found

    return Probe(script, read)


def _holder(folder: str, data_path: str) -> Holder:
    """Say whose data folder one is."""
    if data_path and folder.startswith(f"{data_path}/"):
        return Holder(folder, name(folder.removeprefix(f"{data_path}/")))
    if not (found := _VOLUME.fullmatch(folder)):
        raise ValueError(f"not a member's data directory: {folder[:80]!r}")
    return Holder(folder, name(found[1]))


def _late(ends: Ends) -> Sequence[Holder]:
    return [holder for holder, end in ends.items() if end < datetime.now(timezone.utc) + LATE]


def _name(host: str, holder: Holder) -> str:
    return f"{holder.cluster}-{host}" if holder.cluster else f"{stack.CONSUL} agent"


# -- what is given -----------------------------------------------------------------------------------------------------


def _renewed(book: Book, host: str, holder: Holder) -> Mapping[str, bytes]:
    """Return the files that a holder gets; none where it never had a certificate of ours.

    A node is given its own and no others, whatever it says: a name that ends with another node's is that node's.
    """
    if not holder.cluster:
        agent = _again(book, Purpose.CONSUL, host, KeyUsage.PEER)
        return {"cert.pem": agent.certificate, "key.pem": agent.key} if agent else {}
    member = _name(host, holder)
    owner = max((node.name for node in book.nodes if member.endswith(f"-{node.name}")), key=len)
    peer, server = (
        _again(book, purpose, member, use)
        for purpose, use in ((Purpose.REPLICATION, KeyUsage.PEER), (Purpose.DATABASE, KeyUsage.SERVER))
    )
    if owner != host or peer is None or server is None:
        return {}
    return {
        "cert.pem": peer.certificate, "key.pem": peer.key,
        "server_cert.pem": server.certificate, "server_key.pem": server.key,
    }  # fmt: skip


def _again(book: Book, purpose: Purpose, name: str, use: KeyUsage) -> Leaf | None:
    """Return a certificate for the same names as the one that is kept; None where none is."""
    folder = book.cluster.pki_folder / purpose.value
    kept = folder / f"{name}.pem"
    if not CertificateAuthority.there(folder) or not kept.exists():
        return None
    life = timedelta(days=book.params.certificate_days)
    return book.authority(purpose).leaf(name, describe(kept.read_bytes()), use, life=life, renew=LATE)


def _put(host: Host, holders: Mapping[Holder, Mapping[str, bytes]]) -> None:
    for holder, files in holders.items():
        folder = f"{holder.folder}/renewed" if holder.cluster else holder.folder
        # The certificate last: with it, the holder counts as renewed.
        for file, content in sorted(files.items(), key=lambda each: each[0] == "cert.pem"):
            host.put(f"{folder}/{file}", content, mode=0o600)


def _taken_up(holder: Holder) -> Script:
    """Return the script that makes a certificate holder load its new certificate.

    A Consul agent restarts, and a member reloads while serving. A stopped holder loads the certificate when it starts.
    """
    if not holder.cluster:
        return sh(
            "docker ps -q --filter @{ours} | xargs -r docker rm -f >/dev/null",
            ours=f"label=com.docker.stack.namespace={stack.CONSUL}",
        )
    found = _VOLUME.fullmatch(holder.folder)
    return sh(
        "for c in $(docker ps -q --filter @{source}); do\n"
        "  ! docker exec $c test -e /run/galera/ready || docker exec $c galera-certificates reload >/dev/null\ndone",
        source=f"volume={found[1]}-data" if found else f"volume={holder.folder}",
    )


def _wait(book: Book, services: Mapping[str, Sequence[str]], timeout_s: float) -> None:
    """Wait until services are well on their nodes."""

    def well() -> tuple[bool, str]:
        found = book.fleet.each(lambda host: host.ask(tasks, quiet=True), services)
        late = [
            f"{host}: {each}: {found[host].get(each, 'not started')}"
            for host, wanted in services.items()
            for each in wanted
            if not is_well(found[host].get(each, ""))
        ]
        return not late, "; ".join(late)

    wait_for(
        "the services with renewed certificates are healthy",
        well,
        timeout_s=timeout_s,
        where=", ".join(services),
        next=f"swarmbook ssh {next(iter(services))} docker ps -a",
        first_s=0.2,
    )
