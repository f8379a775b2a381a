"""Configure each engine, and its API over mutual TLS."""

import contextlib
import hashlib
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from datetime import timedelta

from swarmbook.base.codes import Code
from swarmbook.base.errors import EngineUnavailable, ForeignData, SwarmbookError
from swarmbook.base.text import join_with_verb
from swarmbook.book.book import Book
from swarmbook.book.forecast import Forecast
from swarmbook.book.step import Step
from swarmbook.components.endpoint.switch import move_writer_off
from swarmbook.components.engine.api import API_IS_SECURE, api_address, api_names, describe_api_access
from swarmbook.components.engine.probe import DROP_IN, ENGINE, EngineState
from swarmbook.components.engine.restart import restart, start_engine, start_error
from swarmbook.components.engine.rollback import INVALID_SETTINGS, RESTORE_SETTINGS, VALIDATE, save_settings_script
from swarmbook.components.engine.settings import (
    FOLDER,
    SETTINGS,
    driver_for,
    drop_in_for,
    merge_settings,
    refuse_unsupported_driver,
    settings_for,
)
from swarmbook.components.host.distros import install_engine_commands
from swarmbook.components.host.engine_data import MOUNT_POINT, require_supported_engine
from swarmbook.components.host.ownership import claim_node_script
from swarmbook.components.host.readiness import run_package_command
from swarmbook.components.monitoring.silences import planned_restart
from swarmbook.components.swarm.autolock import require_listed_manager, unlock_manager
from swarmbook.model.change import Action, Change, by_host, refuse_unknown
from swarmbook.model.checks import Check, equal
from swarmbook.model.deployed import Material, MaterialKind, parse_deployed_software
from swarmbook.model.health import OriginalEngineState, SwarmState
from swarmbook.model.node import Endpoint, Node
from swarmbook.model.phases import PhaseId
from swarmbook.params import Params
from swarmbook.ssh.commands import Script, lines, sh
from swarmbook.ssh.hosts import Host
from swarmbook.state.pki import CertificateAuthority, KeyUsage, Leaf, Purpose, reason_to_renew

_SETTINGS_BACKUP = f"{SETTINGS}.before-swarmbook"
#: Records the engine's state before swarmbook configured it (:class:`OriginalEngineState`).
_ORIGINAL_STATE_FILE = "/etc/swarmbook/engine-before"


@dataclass(frozen=True)
class DesiredEngine:
    """The desired configuration of one node's engine.

    Args:
        settings: The text of daemon.json, including the settings that swarmbook does not manage.
        drop_in: The text of the systemd drop-in. None until an engine is installed, because it needs the start command.
        install_commands: Empty if the engine is already installed.
    """

    node: Node
    api_certificate: Leaf = field(repr=False)
    settings: str = ""
    drop_in: str | None = None
    install_commands: tuple[Script, ...] = ()


@dataclass(frozen=True)
class DesiredEngines:
    """The desired configuration of all engines.

    Args:
        issuer_certificate: The PEM certificate of the CA generation that signs the engines' certificates.
        ca_bundle: The PEM bundle of all CA generations that the engines trust.
    """

    params: Params
    issuer_certificate: bytes
    ca_bundle: bytes
    targets: Mapping[str, DesiredEngine]


class ConfigureEngines(Step[Mapping[str, EngineState], DesiredEngines]):
    """Install the engine if it is missing, merge its settings, protect its API with mutual TLS, and start it."""

    name = "Docker Engine"
    _installs_secrets = PhaseId.SWARM

    def observe(self, book: Book) -> Mapping[str, EngineState]:
        # Read book.nodes first, so that the error names the missing inventory if this step runs too early.
        has_ca = bool(book.nodes) and CertificateAuthority.exists(book.cluster.pki_folder / Purpose.ENGINE.value)

        def observe_host(host: Host) -> EngineState:
            engine = host.ask(ENGINE)
            ready = has_ca and engine.active and engine.certificate
            return replace(engine, api=describe_api_access(book, host.node)) if ready else engine

        return book.fleet.each(observe_host)

    def want(self, book: Book, seen: Mapping[str, EngineState]) -> DesiredEngines:
        authority = book.authority(Purpose.ENGINE)
        nodes = {node.name: node for node in book.nodes}

        def api_certificate(name: str) -> Leaf:
            return book.leaf(Purpose.ENGINE, name, api_names(nodes[name]), KeyUsage.SERVER)

        targets = {
            name: self._desired_engine(book.params, nodes[name], engine, api_certificate(name))
            for name, engine in seen.items()
        }
        return DesiredEngines(book.params, authority.certificate, authority.bundle, targets)

    @staticmethod
    def _desired_engine(params: Params, node: Node, engine: EngineState, leaf: Leaf) -> DesiredEngine:
        _refuse_foreign_swarm(node.name, engine)
        if engine.swarm is SwarmState.LOCKED:
            require_listed_manager(params, node.name)
        require_supported_engine(node.name, engine.version)
        refuse_unsupported_driver(node.name, params.storage_driver, engine.data_filesystem)
        driver = driver_for(params.storage_driver, engine.driver, engine.settings)
        settings = settings_for(params, node, engine.nameservers, driver)
        release = engine.release or {"ID": "debian", "VERSION_CODENAME": "stable"}
        return DesiredEngine(
            node=node,
            api_certificate=leaf,
            settings=merge_settings(node.name, engine.settings, settings, engine.options),
            drop_in=_drop_in_text(params, node, engine.start_line) if engine.start_line else None,
            install_commands=()
            if engine.version
            else tuple(install_engine_commands(node.name, release, params.docker_source)),
        )

    def plan(self, wanted: DesiredEngines, seen: Mapping[str, EngineState]) -> list[Change]:
        changes = []
        for name, engine in seen.items():
            host_changes = _plan_node(wanted, wanted.targets[name], engine)
            if engine.active and (host_changes or engine.unloaded_changes):
                because = "" if host_changes else "an earlier run changed its settings, but stopped before the restart"
                host_changes.append(Change(name, Action.RESTART, because=because))
            elif not engine.active:
                host_changes.append(Change(name, Action.START))
            elif engine.swarm is SwarmState.LOCKED:
                # Unlock a running engine whose swarm is locked, for example after a reboot. If this step starts the
                # engine, the start also unlocks the swarm.
                host_changes.append(Change(name, Action.UNLOCK))
            changes += host_changes
        return changes

    def apply(self, book: Book, wanted: DesiredEngines, seen: Mapping[str, EngineState], changes: list[Change]) -> None:
        hosts = by_host(changes)
        refuse_unknown([change for host_changes in hosts.values() for change in host_changes], _ACTION_HANDLERS)

        def prepare(host: Host) -> None:
            # Record the original state before the first change, so that notebook 90 can undo an interrupted run.
            if not seen[host.name].drop_in:
                host.run(
                    lines(
                        sh("@!{claim} || exit", claim=claim_node_script(book.cluster.name)),
                        _record_original_state(seen[host.name]),
                    )
                )
            for change in hosts[host.name]:
                _ACTION_HANDLERS[change.action](book, host, wanted, seen[host.name])

        try:
            book.fleet.each(prepare, hosts)
            # Restart one engine at a time, and wait for its tasks to recover. Stopping two managers, Consul servers or
            # Galera members at once can lose quorum.
            for change in changes:
                if change.action is Action.RESTART:
                    with planned_restart(book, change.host):
                        move_writer_off(book, change.host)
                        restart(book, book.fleet[change.host], seen[change.host])
        except EngineUnavailable:
            # Restore the old settings of the engines that have not restarted yet. Otherwise their next reboot would
            # apply the new settings. Ignore a failed rollback, so that it does not hide the startup error.
            with contextlib.suppress(SwarmbookError):
                book.fleet.each(lambda host: host.run(RESTORE_SETTINGS), hosts)
            raise

    def verify(self, wanted: DesiredEngines, seen: Mapping[str, EngineState]) -> list[Check]:
        params = wanted.params
        labels = {f"dc={params.datacenter}", f"instance_type={params.instance_type}"}
        rows = []
        for name, engine in seen.items():
            state = f"{engine.version} {'running' if engine.active else 'stopped'}"
            boots = ", starts at boot" if engine.enabled else ""
            healthy = engine.active and engine.enabled
            has_labels = labels <= set(engine.labels)
            driver = driver_for(params.storage_driver, engine.driver, engine.settings)
            rows += [
                Check(name, "engine", wanted="running, starts at boot", seen=f"{state}{boots}", ok=healthy),
                equal(name, "storage driver", driver, engine.driver),
                Check(
                    name, "labels", wanted=" ".join(sorted(labels)), seen=" ".join(sorted(engine.labels)), ok=has_labels
                ),
                equal(
                    name,
                    f"API on {params.docker_api_port} (mutual TLS)",
                    API_IS_SECURE,
                    engine.api or "not available",
                ),
            ]
        return rows

    def materials(self, book: Book, wanted: DesiredEngines, seen: Mapping[str, EngineState]) -> list[Material]:
        return [
            parse_deployed_software(name, MaterialKind.SERVER, "docker", engine.version)
            for name, engine in seen.items()
        ]

    def assume(
        self, ahead: Forecast, params: Params, seen: Mapping[str, EngineState] | None
    ) -> Mapping[str, EngineState]:
        # Ignore the current data file system: notebook 02 may not have mounted the second disk yet.
        return {name: replace((seen or {}).get(name) or EngineState(), data_filesystem=()) for name in params.nodes}

    def forecast(self, ahead: Forecast, seen: Mapping[str, EngineState], changes: list[Change]) -> None:
        # An engine that swarmbook never configured has no swarmbook objects. The contents of an engine that is
        # configured but unreachable are unknown.
        ahead.absent |= {name for name, engine in seen.items() if not engine.drop_in}
        down = [name for name, engine in seen.items() if engine.drop_in and engine.api != API_IS_SECURE]
        locked = [change.host for change in changes if change.action is Action.UNLOCK]
        if locked:
            ahead.unplannable_reason = f"{join_with_verb(locked, 'is', 'are')} locked until notebook 03 has run (swarmbook run PARAMS --only 03)"
        if down:
            ahead.unplannable_reason = (
                f"Docker is unreachable on {', '.join(down)} until notebook 03 has run (swarmbook run PARAMS --only 03)"
            )


configure_engines = ConfigureEngines()


def _refuse_foreign_swarm(name: str, engine: EngineState) -> None:
    """Refuse to configure an engine, even a stopped one, that is in a swarm which swarmbook did not create."""
    if engine.drop_in or (engine.swarm in (SwarmState.INACTIVE, SwarmState.NONE) and not engine.foreign_swarm):
        return
    raise ForeignData(
        f"{name} is in a swarm that swarmbook did not create; Docker was not changed",
        where=name,
        wanted="a Docker Engine that is not in a swarm",
        seen=f"swarm: {engine.swarm}",
        next=f"use another host; or, to leave that swarm: swarmbook ssh {name} docker swarm leave --force",
        code=Code.ENGINE_IN_A_SWARM,
    )


def _plan_node(desired: DesiredEngines, target: DesiredEngine, engine: EngineState) -> list[Change]:
    name = target.node.name
    params = desired.params
    changes = []
    if not engine.version:
        changes.append(Change(name, Action.INSTALL_ENGINE, source=params.docker_source))
    names = api_names(target.node)
    key_and_ca_match = (engine.authority.encode(), engine.key) == (
        desired.ca_bundle,
        hashlib.sha256(target.api_certificate.key).hexdigest(),
    )
    if engine.certificate.encode() != target.api_certificate.certificate or not key_and_ca_match:
        renew = timedelta(days=params.certificate_renew_days)
        reason = reason_to_renew(
            engine.certificate.encode(),
            authority=desired.issuer_certificate,
            names=names,
            use=KeyUsage.SERVER,
            renew=renew,
        )
        why = reason or ("a new certificate was issued" if key_and_ca_match else "its key or CA does not match")
        because = why if engine.certificate else ""
        changes.append(Change(name, Action.CERTIFICATE, names=tuple(names), because=because))
    if engine.settings != target.settings:
        changes.append(Change(name, Action.SETTINGS, path=SETTINGS))
    if target.drop_in is None or engine.drop_in != target.drop_in:
        port = params.docker_api_port
        # Omit the address itself, which is unknown when planning for machines that do not exist yet.
        where = "loopback" if target.node.tunnelled(port) else "private address"
        changes.append(Change(name, Action.LISTEN, addresses=[where], port=port))
    if not engine.enabled:
        changes.append(Change(name, Action.ENABLE))
    return changes


def _drop_in_text(params: Params, node: Node, start_line: str) -> str:
    port = params.docker_api_port
    return drop_in_for(start_line, Endpoint(api_address(node, port), port))


# -- apply -------------------------------------------------------------------------------------------------------------


def _install_engine(book: Book, host: Host, desired: DesiredEngines, engine: EngineState) -> None:
    for command in desired.targets[host.name].install_commands:
        run_package_command(host, command, book.params.wait_timeout)


def _put_certificate(book: Book, host: Host, desired: DesiredEngines, engine: EngineState) -> None:
    leaf = desired.targets[host.name].api_certificate
    host.put_all(
        {
            f"{FOLDER}/ca.pem": (desired.ca_bundle, 0o644),
            f"{FOLDER}/key.pem": (leaf.key, 0o600),
            f"{FOLDER}/cert.pem": (leaf.certificate, 0o644),
        },
    )


def _put_settings(book: Book, host: Host, desired: DesiredEngines, engine: EngineState) -> None:
    host.run(save_settings_script())
    host.put(SETTINGS, desired.targets[host.name].settings)
    # Validate while the engine still runs with the old settings. An error found at startup would leave it down.
    if engine.active and (validation := host.run(VALIDATE, check=False)).exit == INVALID_SETTINGS:
        host.run(RESTORE_SETTINGS)
        raise start_error(
            host, "the new configuration failed validation and was rolled back before the restart", validation.stdout
        )


def _record_original_state(engine: EngineState) -> Script:
    """Record Docker's original state and save its settings, so that notebook 90 can restore both."""
    was = OriginalEngineState.STOPPED if engine.version else OriginalEngineState.ABSENT
    return sh(
        """mkdir -p @{folder}
held() { { find @{data}/containers @{data}/volumes -mindepth 1 -maxdepth 1 -type d; find @{data}/image -path '*/content/sha256/*'; ls @{data}/swarm/certificates; } 2>/dev/null | head -n 1; }
was=@{was}
[ "$was" != @{stopped} ] || [ -z "$(held)" ] || was=@{kept}
[ -e @{record} ] || { echo "$was" > @{record} && sync @{record}; }
[ ! -e @{settings} ] || [ -e @{before} ] || grep -qF @{ours} @{settings} || { cp @{settings} @{before} && sync @{before}; }""",
        ours=f"{FOLDER}/",
        folder=_ORIGINAL_STATE_FILE.rpartition("/")[0],
        data=MOUNT_POINT,
        was=OriginalEngineState.RUNNING if engine.active else was,
        stopped=OriginalEngineState.STOPPED,
        kept=OriginalEngineState.HELD,
        record=_ORIGINAL_STATE_FILE,
        settings=SETTINGS,
        before=_SETTINGS_BACKUP,
    )


def _put_drop_in(book: Book, host: Host, desired: DesiredEngines, engine: EngineState) -> None:
    # Probe the start command now if the engine was not installed yet when it was observed.
    line = engine.start_line or host.ask(ENGINE).start_line
    host.run(save_settings_script())
    host.put(DROP_IN, _drop_in_text(desired.params, host.node, line))


def _enable_at_boot(book: Book, host: Host, desired: DesiredEngines, engine: EngineState) -> None:
    # This only creates a link for the next boot, so systemd does not need to reload.
    host.run(sh("systemctl enable -q --no-reload docker.service"))


def _start_engine(book: Book, host: Host, desired: DesiredEngines, engine: EngineState) -> None:
    start_engine(book, host, engine)


def _unlock_swarm(book: Book, host: Host, desired: DesiredEngines, engine: EngineState) -> None:
    unlock_manager(book, host.name)


def _defer_restart(book: Book, host: Host, desired: DesiredEngines, engine: EngineState) -> None:
    """Do nothing: restarts run one at a time, after every node has been prepared."""


_ACTION_HANDLERS: Mapping[Action, Callable[[Book, Host, DesiredEngines, EngineState], None]] = {
    Action.INSTALL_ENGINE: _install_engine,
    Action.CERTIFICATE: _put_certificate,
    Action.SETTINGS: _put_settings,
    Action.LISTEN: _put_drop_in,
    Action.ENABLE: _enable_at_boot,
    Action.START: _start_engine,
    Action.RESTART: _defer_restart,
    Action.UNLOCK: _unlock_swarm,
}
