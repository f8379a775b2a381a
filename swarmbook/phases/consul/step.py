"""Deploy Consul servers on the managers, and client agents on the other nodes."""

import hashlib
import json
import posixpath
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Any

from swarmbook.base.codes import Code
from swarmbook.base.errors import WorldError
from swarmbook.book.book import Book
from swarmbook.book.forecast import Forecast
from swarmbook.book.shared_probes import ask_cached
from swarmbook.book.step import Step
from swarmbook.components.ca_rotation import advance, plan_ca_replacements
from swarmbook.components.consul import gossip
from swarmbook.components.consul.acl import bootstrap_acl, token_accepted
from swarmbook.components.consul.agent_tokens import (
    node_of_token,
    nodes_with_tokens,
    plan_revocations,
    revoke_agent_token,
)
from swarmbook.components.consul.agents import wait_for_agents, wait_for_container, wait_for_updates
from swarmbook.components.consul.api import api, retry_while_busy
from swarmbook.components.consul.config import (
    FOLDER,
    PUBLIC_CA,
    STACK,
    DesiredConsul,
    desired_consul,
    essential_settings,
)
from swarmbook.components.consul.probe import NodeState, node_probe
from swarmbook.components.consul.tokens import (
    delete_replaced_tokens,
    has_replaced_token,
    known_tokens,
    list_tokens,
    write_token,
)
from swarmbook.components.consul.version import (
    raft_check,
    refuse_raft_vulnerability,
    refuse_version_change,
    version_check,
)
from swarmbook.components.current_secrets import record_installed_secrets
from swarmbook.components.images.delivery import ensure_images, image_of, nodes_without_image
from swarmbook.components.preconditions import require_swarm
from swarmbook.components.swarm import stack
from swarmbook.components.swarm.conflicts import run_update
from swarmbook.components.swarm.rollout import outdated_services, plan_update_waits
from swarmbook.components.swarm.updates import plan_resumption, resumable_services
from swarmbook.docker.api import Engine
from swarmbook.images import has_verified_image
from swarmbook.images.labels import CONSUL_FALLBACK, CONSUL_VERSION
from swarmbook.model.change import Action, Change, Todo
from swarmbook.model.checks import Check, equal
from swarmbook.model.health import Role
from swarmbook.model.phases import PhaseId
from swarmbook.params import Params
from swarmbook.phases.consul.reload import reload_certificates
from swarmbook.phases.consul.restarts import MARK_OUTDATED, restart_agents
from swarmbook.ssh.commands import Script, lines, sh
from swarmbook.ssh.hosts import Host
from swarmbook.ssh.probe import number, understood
from swarmbook.state.pki import Purpose

_CONFIG_FILE = "node.json"
_CERTIFICATE_FILES = (PUBLIC_CA, "ca.pem", "key.pem", "cert.pem")
_MANAGEMENT_ACL_NAME = "management"
#: A paused update is not resumed while one of these is planned, because an agent may not work until then.
_AGENT_REPAIRS = (
    Action.IMAGES,
    Action.PUT_FILES,
    Action.LABEL,
    Action.DEPLOY,
    Action.RESTART_AGENT,
    Action.AWAIT_AGENT,
)


def _gossip_key_fingerprint(desired: DesiredConsul) -> str:
    return gossip.key_fingerprint(desired.gossip.reveal())


@dataclass(frozen=True)
class ConsulState:
    """The observed state of Consul.

    Args:
        specs: The definition hash of each service in the stack.
        leader: The Raft leader; empty if there is none.
        token_accepted: Whether Consul accepts the management token. Assumed to be true while there is no leader.
        gossip_key_fingerprints: The keys that the agents accept; empty if Consul does not report them.
        managers: The swarm managers, each of which runs a server.
        image_version: Empty if no node has the image.
        deployed_version: The version that the servers' service runs; empty if Consul is not deployed.
        fallback_reason: Why the image has Debian's Consul, unless that was requested.
        swarm_nodes: The names of all nodes in the swarm, including those that the run skips.
        api_server: A running server, preferably one that knows the leader; empty if none runs.
        paused: The services whose paused update can be resumed.
        outdated: The services that still have containers with an earlier definition.
    """

    nodes: Mapping[str, NodeState]
    specs: Mapping[str, str] = field(default_factory=dict)
    secrets: frozenset[str] = frozenset()
    leader: str = ""
    token_accepted: bool = True
    token_fingerprints: frozenset[str] = frozenset()
    gossip_key_fingerprints: frozenset[str] = frozenset()
    managers: tuple[str, ...] = ()
    image_version: tuple[int, ...] = ()
    deployed_version: tuple[int, ...] = ()
    fallback_reason: str = ""
    swarm_nodes: frozenset[str] = frozenset()
    api_server: str = ""
    paused: frozenset[str] = frozenset()
    outdated: frozenset[str] = frozenset()


class DeployConsul(Step[ConsulState, DesiredConsul]):
    """Deploy Consul, wait for a leader, and give every agent its own token.

    Raises:
        WorldError: A port that an agent needs is taken.
    """

    name = "Consul"
    _installs_secrets = PhaseId.CONSUL

    def observe(self, book: Book) -> ConsulState:
        manager = require_swarm(book)
        engines = book.engines()
        image = image_of(book, "consul")
        without_image = nodes_without_image(engines, image)
        swarm_nodes = engines[manager].swarm_nodes()
        labels = {node.labels.get("name"): node.labels.get("consul", "") for node in swarm_nodes}
        drained = {node.labels.get("name") for node in swarm_nodes if node.availability != "active"}
        manager_names = (node.labels.get("name", "") for node in swarm_nodes if node.role is Role.MANAGER)
        managers = tuple(sorted(filter(None, manager_names)))
        if not managers:
            raise WorldError(
                "the swarm has no manager with the name label that notebook 03 sets",
                where=manager,
                next="swarmbook run PARAMS --from 03",
            )

        def observe_host(host: Host) -> NodeState:
            probe = node_probe(host.name not in without_image, labels.get(host.name, ""), host.name in drained)
            return ask_cached(book, host, probe)

        nodes = book.fleet.each(observe_host)
        accepted = True
        tokens = frozenset[str]()
        keys = frozenset[str]()
        server, leader = _find_leader(book, nodes)
        if leader:
            consul = api(book, server)
            accepted, tokens = retry_while_busy(
                book, "Consul lists its tokens", lambda: (token_accepted(consul), known_tokens(consul))
            )
            keys = gossip.known_keys(consul)
        engine_with_image = next((engine for name, engine in engines.items() if name not in without_image), None)
        services = engines[manager].stack_services(STACK)
        return ConsulState(
            nodes=nodes,
            specs=stack.hashes_of(services),
            paused=resumable_services(book.params, services),
            outdated=outdated_services(book.params, engines[manager], STACK, services),
            secrets=engines[manager].secrets(),
            leader=leader,
            token_accepted=accepted,
            token_fingerprints=tokens,
            gossip_key_fingerprints=keys,
            managers=managers,
            image_version=_consul_version_of(engine_with_image, image) if engine_with_image is not None else (),
            deployed_version=_deployed_version(engines, manager),
            fallback_reason=engine_with_image.image_labels(image).get(CONSUL_FALLBACK, "") if engine_with_image else "",
            api_server=server,
            swarm_nodes=frozenset(node.name for node in swarm_nodes),
        )

    def want(self, book: Book, seen: ConsulState) -> DesiredConsul:
        nameservers = {name: state.nameservers for name, state in seen.nodes.items()}
        image = image_of(book, "consul")
        return desired_consul(book, nameservers, seen.managers, version=seen.image_version, image=image)

    def plan(self, wanted: DesiredConsul, seen: ConsulState) -> list[Change]:
        _refuse_unsupported_version(wanted, seen)
        changes = stack.plan_secrets(wanted.secrets, seen.secrets)
        for name, state in seen.nodes.items():
            config = wanted.configs[name]
            _refuse_taken_ports(name, state, config)
            if not state.image:
                changes.append(Change(name, Action.IMAGES, names=["Consul's image"]))
            stale = _stale_files(state, config, wanted.private[name])
            if stale:
                changes.append(
                    Change(name, Action.PUT_FILES, paths=tuple(f"{FOLDER}/{file}" for file in sorted(stale)))
                )
            role = "server" if config["server"] else "client"
            service = wanted.document["services"][role]["deploy"]["labels"][stack.SPEC_LABEL]
            if state.label != role:
                changes.append(Change(name, Action.LABEL, label=f"consul={role}"))
            elif state.needs_restart or (set(stale) - {PUBLIC_CA} and state.running):
                changes.append(Change(name, Action.RESTART_AGENT, service=state.running))
            elif not state.running and not state.drained and seen.specs.get(role) == service:
                # The agent is deployed but not running, for example because its node has just restarted. Wait for it
                # only if its service is unchanged, because a redeployment does its own waiting.
                changes.append(Change(name, Action.AWAIT_AGENT, service=f"{STACK}_{role}"))
        for service, spec in wanted.document["services"].items():
            if seen.specs.get(service) != spec["deploy"]["labels"][stack.SPEC_LABEL]:
                because = "its definition has changed" if service in seen.specs else ""
                changes.append(Change("cluster", Action.DEPLOY, service=f"{STACK}_{service}", because=because))
        # Install a new gossip key first: an agent is isolated if it starts with a key that the other agents lack. If
        # Consul does not report its keys, assume that a changed secret means a changed key.
        new_key = (
            not seen.secrets >= wanted.secrets.keys()
            if not seen.gossip_key_fingerprints
            else seen.gossip_key_fingerprints != {_gossip_key_fingerprint(wanted)}
        )
        if seen.leader and new_key:
            changes.append(Change("cluster", Action.GOSSIP_KEY))
        if not seen.token_accepted:
            changes.append(Change("cluster", Action.TOKEN, name=_MANAGEMENT_ACL_NAME))
        for name, token in wanted.tokens.items():
            if token.fingerprint not in seen.token_fingerprints:
                changes.append(Change("cluster", Action.TOKEN, name=name))
            elif has_replaced_token(token, seen.token_fingerprints):
                changes.append(Change("cluster", Action.REMOVE_TOKEN, name=name))
        changes += plan_revocations(_departed_nodes(wanted, seen, seen.token_fingerprints))
        if old := stack.replaced_secrets(seen.secrets, wanted.secrets):
            changes.append(Change("cluster", Action.REMOVE_SECRETS, names=old))
        if not any(change.action in _AGENT_REPAIRS for change in changes):
            changes += plan_resumption(STACK, seen.paused & wanted.document["services"].keys())
        changes = changes or plan_update_waits(STACK, seen.outdated & wanted.document["services"].keys())
        return changes + plan_ca_replacements(wanted.rotating_cas)

    def apply(self, book: Book, wanted: DesiredConsul, seen: ConsulState, changes: list[Change]) -> None:
        manager = require_swarm(book)
        if _can_rotate_in_place(wanted, seen, changes):
            wanted = self._rotate_in_place(book, wanted, seen)
            changes = self.plan(wanted, seen)
        with Todo(changes) as todo:
            todo.take(Action.REPLACE_AUTHORITY)  # Skip these changes: `advance` rotates the CA in stages.
            ensure_images(book, {c.host: ["consul"] for c in todo.take(Action.IMAGES)})
            # No node had the image, so the configuration was rendered without a Consul version. Render it again.
            if not seen.image_version:
                image = image_of(book, "consul")
                seen = replace(seen, image_version=_consul_version_of(book.engine(min(seen.nodes)), image))
                wanted = self.want(book, seen)
                _refuse_unsupported_version(wanted, seen)
            servers = [name for name, config in wanted.configs.items() if config["server"]]
            api_server = seen.api_server if seen.api_server in servers else servers[0]
            stack.create_secrets(book, manager, changes=todo.take(Action.SECRET), contents=wanted.secrets, labels={})
            files = {c.host: c.paths for c in todo.take(Action.PUT_FILES)}
            book.fleet.each(lambda host: _upload_files(host, wanted, files[host.name], seen), files)
            tokens = [change.name for change in todo.take(Action.TOKEN)]
            replaced = [*tokens, *(change.name for change in todo.take(Action.REMOVE_TOKEN))]
            new_key = bool(todo.take(Action.GOSSIP_KEY))
            # Create the tokens first. An agent that starts before its token exists caches the token as unknown.
            if seen.leader:
                # A killed run may have stopped after the leader election, but before it bootstrapped the ACLs.
                bootstrap_acl(book, api_server)
                _create_tokens(book, wanted, api_server, tokens)
            if new_key:  # The running agents must have the gossip key before any agent starts with it.
                gossip.install_key(book, api(book, api_server), wanted.gossip)
            labels = todo.take(Action.LABEL)
            if labels:
                run_update(book.fleet[manager], lines(sh("set -e"), *map(_label_command, labels)))
            todo.take(Action.AWAIT_UPDATE)  # Every unfinished update is awaited below.
            if deployments := todo.take(Action.DEPLOY):
                # Only a resumed update waits for the agents. A changed definition may be what repairs them.
                if seen.paused and _has_wanted_definitions(wanted, seen):
                    wait_for_agents(book, {name: api(book, name) for name in servers})
                part = stack.changed_part(STACK, wanted.document, seen.specs, deployments)
                stack.deploy(book, manager, STACK, wanted.document, part=part, essentials=essential_settings)
                wait_for_updates(book, manager, part["services"].keys() & seen.specs.keys())
            # Let a running update finish before any agent is restarted, or two servers could be down at once.
            wait_for_updates(book, manager, seen.outdated - seen.paused)
            api_server = bootstrap_acl(book, api_server)
            if not seen.leader:
                _create_tokens(book, wanted, api_server, tokens)
            outdated = {change.host: change.service for change in todo.take(Action.RESTART_AGENT)}
            restart_agents(book, outdated, servers, had_leader=bool(seen.leader))
            awaited = {change.host: change.service for change in todo.take(Action.AWAIT_AGENT)}
            book.fleet.each(lambda host: wait_for_container(book, host, awaited[host.name]), awaited)
            wait_for_agents(book, {name: api(book, name) for name in servers})
            # An old container may still use a replaced token, secret or gossip key.
            wait_for_updates(book, manager, seen.outdated & seen.paused)
            if seen.specs:
                consul = api(book, api_server)
                delete_replaced_tokens(
                    book, consul, [wanted.tokens[name] for name in replaced if name in wanted.tokens]
                )
                # List the tokens again. The plan could not list them without a leader, or with a new management token.
                for node in _departed_nodes(wanted, seen, list_tokens(book, api_server)):
                    revoke_agent_token(book, consul, node)
            for change in todo.take(Action.REMOVE_SECRETS):
                stack.remove_secrets(book, manager, change.names)
            if new_key:
                gossip.remove_other_keys(book, api(book, api_server), wanted.gossip)

    def _rotate_in_place(self, book: Book, wanted: DesiredConsul, seen: ConsulState) -> DesiredConsul:
        """Advance the CA's rotation as far as the running agents follow, and return the new desired state."""
        bootstrap_acl(book, seen.api_server)  # Reloading requires the management token, which may be new.
        paths = tuple(f"{FOLDER}/{file}" for file in _CERTIFICATE_FILES)
        containers = {name: state.container for name, state in seen.nodes.items()}
        while wanted.rotating_cas:
            book.fleet.each(partial(_upload_files, desired=wanted, paths=paths, seen=seen), containers)
            if not (reload_certificates(book, containers) and self.advance(book)):
                break
            wanted = self.want(book, seen)
        return wanted

    def verify(self, wanted: DesiredConsul, seen: ConsulState) -> list[Check]:
        rows = []
        for name, config in wanted.configs.items():
            role = "server" if config["server"] else "client"
            state = seen.nodes[name]
            stale = _stale_files(state, config, wanted.private[name])
            rows += [
                equal(name, "running agent service", f"{STACK}_{role}", state.running or "none"),
                equal(name, f"outdated files in {FOLDER}", "none", " ".join(sorted(stale)) or "none"),
            ]
        known = [token for token in wanted.tokens.values() if token.fingerprint in seen.token_fingerprints]
        return [
            *rows,
            *version_check(seen.image_version, seen.fallback_reason),
            *raft_check(seen.image_version, wanted.configs, wanted.raft_risk_accepted),
            Check("cluster", "raft leader", wanted="one", seen=seen.leader or "none", ok=bool(seen.leader)),
            equal("cluster", "tokens and policies", len(wanted.tokens), len(known)),
            # Consul does not list the gossip keys while an agent is down, so an unknown count passes the check.
            Check(
                "cluster",
                "gossip keys",
                wanted="one",
                seen=str(len(seen.gossip_key_fingerprints) or "unknown"),
                ok=len(seen.gossip_key_fingerprints) < 2,
            ),
            stack.replaced_secrets_check(seen.secrets, wanted.secrets),
        ]

    def advance(self, book: Book) -> bool:
        return advance(book, Purpose.CONSUL)

    def _conclude(self, book: Book) -> None:
        record_installed_secrets(book, PhaseId.CONSUL)

    def files(self, book: Book, wanted: DesiredConsul) -> Mapping[str, str]:
        return {f"stack-{STACK}.yaml": stack.render_file(wanted.cluster, STACK, wanted.document)}

    def assume(self, ahead: Forecast, params: Params, seen: ConsulState | None) -> ConsulState:
        # Assume that new nodes have the Consul image, because notebook 03 sends it before this step runs.
        known = seen or ConsulState({})
        nodes = {name: known.nodes.get(name) or NodeState(image=True) for name in params.nodes}
        for name in ahead.revoked & nodes.keys():
            files = {file: digest for file, digest in nodes[name].files.items() if file != "tokens.json"}
            nodes[name] = replace(nodes[name], files=files)
        tokens = frozenset(token for token in known.token_fingerprints if node_of_token(token) not in ahead.revoked)
        managers = tuple(sorted({*known.managers, *ahead.managers}))
        return replace(known, nodes=nodes, token_fingerprints=tokens, managers=managers)


deploy = DeployConsul()

#: Settings that an agent reads only at its first start. They are ignored when configurations are compared, so that
#: adding a node does not restart the other agents.
_FIRST_START_SETTINGS = ("retry_join", "bootstrap_expect")


def _find_leader(book: Book, nodes: Mapping[str, NodeState]) -> tuple[str, str]:
    """Return a running server and the leader that it reports. A node that missed a rotation knows no leader."""
    servers = [name for name, state in nodes.items() if state.running == f"{STACK}_server"]
    for server in servers:
        if leader := api(book, server).leader():
            return server, leader
    return next(iter(servers), ""), ""


def _has_wanted_definitions(wanted: DesiredConsul, seen: ConsulState) -> bool:
    services = wanted.document["services"]
    return all(seen.specs.get(name) == spec["deploy"]["labels"][stack.SPEC_LABEL] for name, spec in services.items())


def _can_rotate_in_place(desired: DesiredConsul, seen: ConsulState, changes: list[Change]) -> bool:
    """Tell whether the planned restarts can deploy the last stage of a CA rotation, instead of the current stage."""
    restarted = {change.host for change in changes if change.action is Action.RESTART_AGENT}
    return bool(desired.rotating_cas and seen.leader) and restarted == seen.nodes.keys()


def _departed_nodes(desired: DesiredConsul, seen: ConsulState, fingerprints: Iterable[str]) -> list[str]:
    """List the nodes that have a token, but are neither in the swarm nor in the parameters."""
    return sorted(nodes_with_tokens(fingerprints) - seen.swarm_nodes - desired.configs.keys())


def _without_first_start_settings(config: Mapping[str, Any]) -> dict[str, Any]:
    return {key: value for key, value in config.items() if key not in _FIRST_START_SETTINGS}


def _stale_files(state: NodeState, config: Mapping[str, Any], private_files: Mapping[str, bytes]) -> list[str]:
    stale = [
        file for file, content in private_files.items() if state.files.get(file) != hashlib.sha256(content).hexdigest()
    ]
    return [
        *stale,
        *(
            [_CONFIG_FILE]
            if _without_first_start_settings(state.config) != _without_first_start_settings(config)
            else []
        ),
    ]


def _refuse_taken_ports(name: str, state: NodeState, config: Mapping[str, Any]) -> None:
    taken = [listener.line for listener in state.listeners if listener.conflicts_with(config)]
    if taken:
        raise WorldError(
            f"a port that Consul needs is in use on {name}",
            where=name,
            wanted=f"port 53 on {config['bind_addr']} and port {config['ports']['https']} are free",
            seen="\n".join(taken),
            next="stop the process that listens on the port, or choose another consul_https_port",
            code=Code.CONSUL_PORT_TAKEN,
        )


def _refuse_unsupported_version(desired: DesiredConsul, agents: ConsulState) -> None:
    refuse_raft_vulnerability(agents.image_version, desired.configs, desired.raft_risk_accepted)
    refuse_version_change(agents.image_version, agents.deployed_version, desired.version_requested)


def _deployed_version(engines: Mapping[str, Engine], manager: str) -> tuple[int, ...]:
    """Return the Consul version in the image of the server service.

    The result is empty if the service does not exist or no node has its image.
    """
    service = engines[manager].stack_services(STACK).get("server")
    image = service.labels.get("com.docker.stack.image", "") if service else ""
    engine_with_image = next((engine for engine in engines.values() if has_verified_image(engine, image)), None)
    return _consul_version_of(engine_with_image, image) if engine_with_image is not None else ()


def _consul_version_of(engine: Engine, image: str) -> tuple[int, ...]:
    """Return the Consul version in an image, which determines the format of the agents' configuration."""
    text = engine.image_labels(image).get(CONSUL_VERSION, "")
    with understood(engine.name):
        return tuple(number(part) for part in text.split("."))


def _upload_files(host: Host, desired: DesiredConsul, paths: tuple[str, ...], seen: ConsulState) -> None:
    files = {}
    for path in paths:
        file = posixpath.relpath(path, FOLDER)
        config = dict(desired.configs[host.name])
        if seen.leader:  # a server that joins later must not try to bootstrap a cluster
            config.pop("bootstrap_expect", None)
        content = json.dumps(config, indent=2).encode() if file == _CONFIG_FILE else desired.private[host.name][file]
        files[path] = content, 0o644 if file == PUBLIC_CA else 0o600
    if not seen.specs or paths == (f"{FOLDER}/{PUBLIC_CA}",):
        host.put_all(files)
        return
    host.run(MARK_OUTDATED)
    host.put_all(files)
    host.run(MARK_OUTDATED)  # The swarm may have started another container during the upload.


def _label_command(change: Change) -> Script:
    return sh(
        "docker node update --label-add @{label} $(docker node ls -q --filter @{filter})",
        label=change.label,
        filter=f"node.label=name={change.host}",
    )


def _create_tokens(book: Book, desired: DesiredConsul, server: str, names: list[str]) -> None:
    consul = api(book, server)
    for name in names:
        if name != _MANAGEMENT_ACL_NAME:  # `bootstrap_acl` has already created this token
            write_token(book, consul, desired.tokens[name])
