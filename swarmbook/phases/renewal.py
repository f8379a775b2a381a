"""Phase 03: renew expired certificates in place, before any engine restarts.

Normally a run renews certificates weeks before they expire, and restarts their services one node at a time. That fails
after expiry, because a restarted Consul agent or Galera member rejects peers with expired certificates. So after
expiry, all agents and members first receive new certificates while they keep running.
"""

import base64
import contextlib
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from typing import NamedTuple

from swarmbook.base.errors import WaitTimeout
from swarmbook.base.wait import wait_for
from swarmbook.book.book import Book
from swarmbook.book.forecast import Forecast
from swarmbook.book.step import Step
from swarmbook.components.consul.config import FOLDER as AGENT
from swarmbook.components.engine.probe import TASKS
from swarmbook.components.engine.restart import is_healthy
from swarmbook.components.swarm import stack
from swarmbook.model.change import Action, Change, Todo
from swarmbook.model.checks import Check
from swarmbook.params import Params
from swarmbook.ssh.commands import Script, lines, sh
from swarmbook.ssh.hosts import Host
from swarmbook.ssh.probe import Facts, Probe, name, number
from swarmbook.state.pki import CertificateAuthority, KeyUsage, Leaf, Purpose, alternative_names, expiry_of

__all__ = ["renew_certificates"]

#: A certificate that expires within this time counts as expired. ``galera-certificates`` uses the same margin.
EXPIRY_MARGIN = timedelta(hours=1)
#: Seconds to wait for members that were down because of an expired certificate to find each other. Notebook 07 handles
#: any that do not.
_REJOIN_TIMEOUT_S = 60
#: Skips a stopped engine. Notebook 03 starts it later, and its containers then load the new files.
_SKIP_IF_ENGINE_STOPPED = sh("set -e; systemctl is-active -q docker.service || exit 0")
_VOLUMES_FOLDER = "/var/lib/docker/volumes"
_DATA_VOLUME_PATH = re.compile(re.escape(_VOLUMES_FOLDER) + r"/([A-Za-z0-9_.-]+)-data/_data")


class CertificateHolder(NamedTuple):
    """A service that uses a certificate on a node: the Consul agent or a database member.

    ``folder`` receives the renewed certificate. ``cluster`` is the database's name, or empty for the Consul agent.
    """

    folder: str
    cluster: str = ""


@dataclass(frozen=True)
class DesiredCertificates:
    """The renewed files' contents, by node, holder and file name."""

    files: Mapping[str, Mapping[CertificateHolder, Mapping[str, bytes]]] = field(repr=False)


ExpiryDates = Mapping[CertificateHolder, datetime]


class RenewCertificates(Step[Mapping[str, ExpiryDates], DesiredCertificates]):
    """Renew the expired certificates of Consul agents and members in place."""

    name = "expired certificates"

    def observe(self, book: Book) -> Mapping[str, ExpiryDates]:
        return book.fleet.each(lambda host: host.ask(_expiry_probe(book.params.mariadb_data_path)), book.ready())

    def want(self, book: Book, seen: Mapping[str, ExpiryDates]) -> DesiredCertificates:
        renewed = {}
        for host, expiries in seen.items():
            by_holder = {holder: _renewed_files(book, host, holder) for holder in _expired_holders(expiries)}
            renewed[host] = {holder: files for holder, files in by_holder.items() if files}
        return DesiredCertificates(renewed)

    def plan(self, wanted: DesiredCertificates, seen: Mapping[str, ExpiryDates]) -> list[Change]:
        changes = []
        for host, holders in wanted.files.items():
            for holder in holders:
                changes.append(
                    Change(
                        host,
                        Action.RENEW_IN_PLACE,
                        name=_holder_name(host, holder),
                        because=f"expiry date: {seen[host][holder]:%Y-%m-%d}",
                    )
                )
        return changes

    def apply(
        self, book: Book, wanted: DesiredCertificates, seen: Mapping[str, ExpiryDates], changes: list[Change]
    ) -> None:
        with Todo(changes) as todo:
            names = {(change.host, change.name) for change in todo.take(Action.RENEW_IN_PLACE)}
        files = {}
        for host, holders in wanted.files.items():
            if any(host == each for each, _ in names):
                files[host] = {
                    holder: each for holder, each in holders.items() if (host, _holder_name(host, holder)) in names
                }
        ran = book.fleet.each(lambda host: host.ask(TASKS), files)
        book.fleet.each(lambda host: _upload_renewed_files(host, files[host.name]), files)
        # Reload all services at once. A service that reloaded alone would reject its peers' expired certificates.
        book.fleet.each(
            lambda host: host.run(lines(_SKIP_IF_ENGINE_STOPPED, *map(_reload_script, files[host.name]))), files
        )
        agents = {}
        for host, running in ran.items():
            agents[host] = [each for each in running if each.startswith(f"{stack.CONSUL}_")]
        _wait_until_healthy(book, agents, book.params.wait_timeout)
        members = {}
        for host, holders in files.items():
            members[host] = [f"{each.cluster}_{host}" for each in holders if each.cluster]
        with contextlib.suppress(WaitTimeout):
            _wait_until_healthy(book, members, _REJOIN_TIMEOUT_S)

    def assume(
        self, ahead: Forecast, params: Params, seen: Mapping[str, ExpiryDates] | None
    ) -> Mapping[str, ExpiryDates]:
        return seen or {}

    def verify(self, wanted: DesiredCertificates, seen: Mapping[str, ExpiryDates]) -> list[Check]:
        expired = []
        for host, holders in wanted.files.items():
            for holder in holders:
                expired.append(
                    Check(
                        host,
                        f"certificate of {_holder_name(host, holder)}",
                        wanted="not expired",
                        seen=f"expired {seen[host][holder]:%Y-%m-%d}",
                        ok=False,
                    )
                )
        return expired or [Check("cluster", "certificates in use", wanted="none expired", seen="none expired", ok=True)]


renew_certificates = RenewCertificates()


# -- observing ---


def _expiry_probe(data_path: str) -> Probe[ExpiryDates]:
    """Return the probe for the expiry dates of the certificates in use on a node.

    A renewed certificate stored next to a member's data counts as that member's certificate.
    """
    agent_cert_script = sh("cat @{agent}/cert.pem", agent=AGENT)
    member_cert_script = sh(
        """sed -n 's/^swarmbook_certificate_end_seconds{.*} \\([0-9]*\\)$/\\1/p' "$folder/certificates\""""
    )
    script = sh(
        """@!{agent_cert_script} 2>/dev/null | base64 -w0 | as agent
for folder in @{volumes}/*-data/_data @!{own}; do
  # Match the metric name, because an unrelated volume may have a file with the same name.
  end=$(@!{member_cert_script} 2>/dev/null | sort -n | head -n 1)
  [ -z "$end" ] || echo "$folder $end $(base64 -w0 "$folder/renewed/cert.pem" 2>/dev/null)"
done | as members""",
        agent_cert_script=agent_cert_script,
        member_cert_script=member_cert_script,
        volumes=_VOLUMES_FOLDER,
        own=sh("@{path}/*", path=data_path) if data_path else sh(""),
    )

    def read(facts: Facts) -> ExpiryDates:
        found = {}
        if agent := "".join(facts["agent"]):
            found[CertificateHolder(AGENT)] = expiry_of(base64.b64decode(agent, validate=True))
        for folder, end, renewed in (each.split(" ") for each in facts["members"] if each):
            expiries = [datetime.fromtimestamp(number(end, 1 << 40), UTC)]
            expiries += [expiry_of(base64.b64decode(renewed, validate=True))] if renewed else []
            found[_holder_of_folder(folder, data_path)] = max(expiries)
        return found

    return Probe(script, read)


def _holder_of_folder(folder: str, data_path: str) -> CertificateHolder:
    if data_path and folder.startswith(f"{data_path}/"):
        return CertificateHolder(folder, name(folder.removeprefix(f"{data_path}/")))
    if not (found := _DATA_VOLUME_PATH.fullmatch(folder)):
        raise ValueError(f"not a member's data directory: {folder[:80]!r}")
    return CertificateHolder(folder, name(found[1]))


def _expired_holders(expiries: ExpiryDates) -> Sequence[CertificateHolder]:
    return [holder for holder, end in expiries.items() if end < datetime.now(UTC) + EXPIRY_MARGIN]


def _holder_name(host: str, holder: CertificateHolder) -> str:
    return f"{holder.cluster}-{host}" if holder.cluster else f"{stack.CONSUL} agent"


# -- renewing ---


def _renewed_files(book: Book, host: str, holder: CertificateHolder) -> Mapping[str, bytes]:
    """Return a holder's renewed files, or nothing if swarmbook never issued it a certificate.

    A node receives only its own certificates, even if it reports another node's member. A member's name ends in its
    node's name. If several node names match, the longest is used.
    """
    if not holder.cluster:
        agent = _reissue(book, Purpose.CONSUL, host, KeyUsage.PEER)
        return {"cert.pem": agent.certificate, "key.pem": agent.key} if agent else {}
    member = _holder_name(host, holder)
    owner = max((node.name for node in book.nodes if member.endswith(f"-{node.name}")), key=len)
    peer, server = (
        _reissue(book, purpose, member, use)
        for purpose, use in ((Purpose.REPLICATION, KeyUsage.PEER), (Purpose.DATABASE, KeyUsage.SERVER))
    )
    if owner != host or peer is None or server is None:
        return {}
    return {
        "cert.pem": peer.certificate,
        "key.pem": peer.key,
        "server_cert.pem": server.certificate,
        "server_key.pem": server.key,
    }


def _reissue(book: Book, purpose: Purpose, name: str, use: KeyUsage) -> Leaf | None:
    """Reissue a stored certificate for the same names. Return None if there is no stored certificate."""
    folder = book.cluster.pki_folder / purpose.value
    stored = folder / f"{name}.pem"
    if not CertificateAuthority.exists(folder) or not stored.exists():
        return None
    life = timedelta(days=book.params.certificate_days)
    return book.authority(purpose).leaf(
        name, alternative_names(stored.read_bytes()), use, life=life, renew=EXPIRY_MARGIN
    )


def _upload_renewed_files(host: Host, holders: Mapping[CertificateHolder, Mapping[str, bytes]]) -> None:
    for holder, files in holders.items():
        folder = f"{holder.folder}/renewed" if holder.cluster else holder.folder
        # Write the certificate last, because its presence marks the holder as renewed.
        for file, content in sorted(files.items(), key=lambda each: each[0] == "cert.pem"):
            host.put(f"{folder}/{file}", content, mode=0o600)


def _reload_script(holder: CertificateHolder) -> Script:
    """Return the script that makes a certificate holder load its new certificate.

    A Consul agent restarts, and a member reloads while serving. A stopped holder loads the certificate when it starts.
    """
    if not holder.cluster:
        return sh(
            "docker ps -q --filter @{ours} | xargs -r docker rm -f >/dev/null",
            ours=f"label=com.docker.stack.namespace={stack.CONSUL}",
        )
    found = _DATA_VOLUME_PATH.fullmatch(holder.folder)
    return sh(
        "for c in $(docker ps -q --filter @{source}); do\n"
        "  ! docker exec $c test -e /run/galera/ready || docker exec $c galera-certificates reload >/dev/null\ndone",
        source=f"volume={found[1]}-data" if found else f"volume={holder.folder}",
    )


def _wait_until_healthy(book: Book, services: Mapping[str, Sequence[str]], timeout_s: float) -> None:
    def all_healthy() -> tuple[bool, str]:
        found = book.fleet.each(lambda host: host.ask(TASKS, quiet=True), services)
        unhealthy = []
        for host, names in services.items():
            for service in names:
                if not is_healthy(found[host].get(service, "")):
                    unhealthy.append(f"{host}: {service}: {found[host].get(service, 'not started')}")
        return not unhealthy, "; ".join(unhealthy)

    wait_for(
        "the services with renewed certificates are healthy",
        all_healthy,
        timeout_s=timeout_s,
        where=", ".join(services),
        next=f"swarmbook ssh {next(iter(services))} docker ps -a",
        first_s=0.2,
    )
