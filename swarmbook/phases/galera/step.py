"""Bootstrap the first Galera member, and join the others."""

from collections.abc import Mapping
from dataclasses import replace

from swarmbook.base.errors import OutOfOrder, WorldError
from swarmbook.book.book import Book
from swarmbook.book.forecast import Forecast
from swarmbook.book.shared_probes import ask_cached, record_reuse
from swarmbook.book.step import Step
from swarmbook.components.ca_rotation import advance
from swarmbook.components.consul.api import api
from swarmbook.components.consul.tokens import (
    Token,
    delete_replaced_tokens,
    has_replaced_token,
    list_tokens,
    write_token,
)
from swarmbook.components.galera.members import ROLES, endpoint_name
from swarmbook.components.galera.positions import load_positions
from swarmbook.components.galera.probe import Galera, Member, Wsrep, member_probe
from swarmbook.components.galera.scripts import initial_scripts
from swarmbook.components.galera.settings import validate_settings
from swarmbook.components.galera.sizing import machine_probe
from swarmbook.components.galera.stack import GaleraStack, build_stack, stack_document
from swarmbook.components.images.delivery import ensure_images, image_of, nodes_without_image
from swarmbook.components.preconditions import ask_with_leader, require_swarm
from swarmbook.components.standby.replaced_source import fence_replaced_source, observe_replacement
from swarmbook.components.swarm import stack
from swarmbook.components.swarm.updates import stopping_services
from swarmbook.model.change import Action, Change, Todo
from swarmbook.model.checks import Check, equal
from swarmbook.model.phases import PhaseId
from swarmbook.model.transcript import folded
from swarmbook.params import Params
from swarmbook.phases.galera.apply import MemberOperations
from swarmbook.phases.galera.deferral import (
    find_deferral,
    find_mixed_writes,
    find_refused_grants,
    find_stopped_programs,
)
from swarmbook.phases.galera.interim_certificates import load_interim_certificates
from swarmbook.phases.galera.plan import consul_token_name, plan_galera, retired_secrets
from swarmbook.phases.galera.states import show_state_timeline
from swarmbook.ssh.commands import sh
from swarmbook.ssh.probe import Probe
from swarmbook.state.pki import Purpose


class BootstrapGalera(Step[Galera, GaleraStack]):
    """Bootstrap the first member once, start or join the others, and wait until all are Synced.

    Raises:
        OutOfOrder: The overlay network or Consul is missing.
        WorldError: A member fails to bootstrap or join, or the members have data but none is serving.
    """

    name = "Galera"
    _installs_secrets = PhaseId.GALERA

    def hosts(self, book: Book) -> int:
        return len(book.params.members())

    def observe(self, book: Book) -> Galera:
        return self._observe(book, {})

    def _observe(self, book: Book, known: Mapping[str, Member]) -> Galera:
        manager = require_swarm(book)
        params = book.params
        network_probe = _network_exists_probe(params.overlay_network)
        if not (book.fleet[manager].ask(network_probe) or ask_with_leader(book, manager, network_probe)):
            raise OutOfOrder(
                f"the network {params.overlay_network} does not exist; run notebook 06 first",
                where=manager,
                next="swarmbook run PARAMS --from 06",
            )
        engines = book.engines(params.members())
        without_image = nodes_without_image(engines, image_of(book, "galera"))
        client = book.engine(manager)
        with folded():
            services = client.stack_services(params.mariadb_cluster_name)
            updating = {
                name: service
                for name, service in services.items()
                if service.update in ("updating", "rollback_started")
            }
            tasks = client.tasks(params.mariadb_cluster_name) if updating else []
        specs = stack.hashes_of(services)
        probes = {
            name: member_probe(params, name, image=name not in without_image, spec=specs.get(name, ""))
            for name in book.ready(params.members())
        }
        for name in known:
            record_reuse(book, name, probes[name], {})
        members = {name: replace(member, spec=specs.get(name, "")) for name, member in known.items()}
        members |= book.fleet.each(
            lambda host: ask_cached(book, host, probes[host.name], fresh=True), probes.keys() - known.keys()
        )
        return Galera(
            members={name: members[name] for name in probes},
            secrets=client.secrets(),
            configs=client.configs(),
            token=_has_current_token(book),
            unlisted_members=tuple(sorted(set(specs) - {*params.members(), *params.without})),
            left_out=tuple(sorted(set(specs) & set(params.without))),
            has_served=bool(load_positions(book.cluster, params.mariadb_cluster_name)),
            machines=book.fleet.each(lambda host: host.ask(machine_probe(params)), probes)
            if params.mariadb_sizing == "auto"
            else {},
            updating=stopping_services(updating, tasks),
            replacement=observe_replacement(book),
            deferral=find_deferral(book, services.values(), members),
            refused_grants=find_refused_grants(book, services.values(), members),
            mixed_writes=find_mixed_writes(book, services.values(), members),
            stopped_programs=find_stopped_programs(book, services.values(), members),
        )

    def want(self, book: Book, seen: Galera) -> GaleraStack:
        desired = build_stack(
            book, seen.bootstrap_node, seen.configs, seen.machines, defer_refusals=bool(seen.deferral)
        )
        if all(change.action is not Action.BOOTSTRAP for change in plan_galera(desired, seen)):
            return desired
        return replace(desired, scripts=initial_scripts(book.params.mariadb_init_scripts))

    def plan(self, wanted: GaleraStack, seen: Galera) -> list[Change]:
        return plan_galera(wanted, seen)

    def apply(self, book: Book, wanted: GaleraStack, seen: Galera, changes: list[Change]) -> Galera:
        if any(change.action is Action.FENCE_SOURCE for change in changes):  # do not accept writes during the restarts
            fence_replaced_source(book)
        if _can_rotate_in_place(wanted, seen, changes):
            while wanted.rotating_cas and load_interim_certificates(book, wanted) and self.advance(book):
                wanted = self.want(book, seen)
            changes = self.plan(wanted, seen)
        with show_state_timeline(book), Todo(changes) as todo:
            todo.take(Action.REPLACE_AUTHORITY)  # Skip these changes: `advance` rotates the CA in stages.
            if images := {c.host: ["galera"] for c in todo.take(Action.IMAGES)}:
                ensure_images(book, images)
                # Recompute the desired stack, because an image's full tag is known only after the build.
                wanted = self.want(book, seen)
            operations = MemberOperations(book, wanted, seen)
            _validate_new_settings(book, wanted, changes)
            new_token = Action.TOKEN in todo
            self._create_swarm_objects(book, wanted, todo)
            operations.make_folders({c.host: c.path for c in todo.take(Action.MAKE_FOLDER)})
            for change in todo.take(Action.WITHDRAW_MARK):
                member = seen.members[change.host]
                if member.restored and member.synced:  # an earlier run was interrupted
                    operations.finish_restore(change.host)
                operations.remove_markers(change.host, change.path)
            operations.write_member_lists({c.host: (c.path, *c.names) for c in todo.take(Action.LIST_MEMBERS)})
            for change in todo.take(Action.SET_ASIDE):
                operations.move_failed_bootstrap_aside(change.host, change.path)
            joining = [c.host for c in todo.take(Action.JOIN_CLUSTER)]
            # With init scripts, the other members join later by state transfer, because the scripts may run for hours.
            awaited = [c.host for c in todo.take(Action.AWAIT_MEMBER)]
            together = [*joining, *awaited] if Action.BOOTSTRAP in todo and not wanted.scripts.run else []
            for change in todo.take(Action.BOOTSTRAP):
                operations.bootstrap(change.host, together)
            for change in todo.take(Action.FOUND_RESTORED):
                operations.bootstrap_restored(change.host)
            for change in todo.take(Action.AWAIT_FIRST):
                operations.wait_until_synced(
                    [change.host], founder="" if seen.members[change.host].bootstrapped else change.host
                )
            for change in todo.take(Action.REUNITE):
                operations.wait_for_resume(change.seconds)
            if not together:
                operations.wait_until_synced(seen.about_to_restart, updating=True)
                operations.join(joining)
                operations.wait_until_synced(awaited)
            if todo.take(Action.FENCE_SOURCE):  # the members may have started only now
                fence_replaced_source(book)
            operations.update([c.host for c in todo.take(Action.UPDATE_MEMBER)])
            for change in todo.take(Action.REMOVE_SECRETS):
                stack.remove_secrets(book, require_swarm(book), change.names)
            if new_token:  # Delete the old Consul token, which no member uses any more.
                delete_replaced_tokens(book, api(book, wanted.params.nodes[0]), [_consul_token(book)])
        with book.asking():
            return self._observe(book, operations.synced)  # reuse the states of the members that were just awaited

    def _create_swarm_objects(self, book: Book, wanted: GaleraStack, todo: Todo) -> None:
        """Create the secrets, the config with the server's settings, and the members' token."""
        cluster = wanted.params.mariadb_cluster_name
        manager = require_swarm(book)
        labels = {"swarmbook.galera": cluster}
        stack.create_secrets(book, manager, changes=todo.take(Action.SECRET), contents=wanted.secrets, labels=labels)
        stack.create_configs(book, manager, changes=todo.take(Action.CONFIG), contents=wanted.settings, labels=labels)
        for change in todo.take(Action.TOKEN):
            token = _consul_token(book)
            assert change.name == token.name
            write_token(book, api(book, wanted.params.nodes[0]), token)

    def verify(self, wanted: GaleraStack, seen: Galera) -> list[Check]:
        params = wanted.params
        uuids = {member.wsrep.uuid if member.wsrep else "" for member in seen.members.values()}
        rows = []
        first = seen.bootstrap_node
        for name, member in seen.members.items():
            wsrep = member.wsrep or Wsrep("down", "down")
            is_bootstrap_node = name == first
            if member.has_marker:
                mark = "present"
            elif member.marker_consumed:
                mark = "consumed"
            else:
                mark = "none"
            rows += [
                equal(name, "member", "Synced, Primary", f"{wsrep.state}, {wsrep.component}"),
                equal(name, "cluster size", len(seen.members), wsrep.size),
                Check(
                    name,
                    "cluster state uuid",
                    wanted="the same on all members",
                    seen=wsrep.uuid or "none",
                    ok=len(uuids) == 1 and "" not in uuids,
                ),
                Check(
                    name,
                    "source of the initial data",
                    wanted="bootstrap, SST or IST" if is_bootstrap_node else "initial copy, SST or IST",
                    seen=member.transfer or "no longer in the log",
                    ok=is_bootstrap_node or not member.transfer.startswith("bootstrap"),
                ),
                # Only an unconsumed marker fails the check. A consumed marker stays on any node that has ever
                # bootstrapped, unless its disk was replaced.
                Check(
                    name,
                    "bootstrap marker file",
                    wanted="consumed, or none",
                    seen=mark,
                    ok=mark != "present",
                ),
            ]
        if seen.left_out:
            return rows
        retired = retired_secrets(params.mariadb_cluster_name)
        return [*rows, stack.replaced_secrets_check(seen.secrets, wanted.secrets, retired)]

    def advance(self, book: Book) -> bool:
        return advance(book, Purpose.REPLICATION, Purpose.DATABASE)

    def files(self, book: Book, wanted: GaleraStack) -> Mapping[str, str]:
        cluster = wanted.params.mariadb_cluster_name
        return {f"stack-{cluster}.yaml": stack.render_file(wanted.cluster, cluster, stack_document(wanted))}

    def assume(self, ahead: Forecast, params: Params, seen: Galera | None) -> Galera:
        # Assume that new nodes have the Galera image, because phase 03 sends it before this step runs.
        known = seen or Galera({})
        if ahead.restored:
            node, snapshot = ahead.restored
            new = Member(image=True, folder=True)
            founder = {node: replace(new, data=True, restored=snapshot)}
            members = {name: founder.get(name, new) for name in params.members()}
            return replace(known, members=members, replacement=replace(known.replacement, is_fenced=False))
        return replace(
            known, members={name: known.members.get(name) or Member(image=True) for name in params.members()}
        )


def _can_rotate_in_place(wanted: GaleraStack, seen: Galera, changes: list[Change]) -> bool:
    """Tell whether the planned restarts can deploy the last stage of a CA rotation, instead of the current stage."""
    updated = {change.host for change in changes if change.action is Action.UPDATE_MEMBER}
    return bool(wanted.rotating_cas) and all(name in updated and member.synced for name, member in seen.members.items())


def _validate_new_settings(book: Book, wanted: GaleraStack, changes: list[Change]) -> None:
    """Try each new option file on a temporary server, before any member gets it."""
    for change in changes:
        if change.action is Action.CONFIG:
            name, service = next(iter(wanted.services.items()))
            validate_settings(book.fleet[name], str(service["image"]), wanted.settings[change.name])


def _network_exists_probe(network: str) -> Probe[bool]:
    return Probe(
        sh("docker network inspect --format '{{.Id}}' @{network} 2>/dev/null | as found", network=network),
        lambda facts: any(facts["found"]),
    )


def _consul_token(book: Book) -> Token:
    cluster = book.params.mariadb_cluster_name
    names = [cluster, *(endpoint_name(book.params, role) for role in ROLES)]
    return Token.of(
        book,
        consul_token_name(cluster),
        "".join(f'service "{name}" {{ policy = "write" }}\n' for name in names),
        f"{cluster}-consul-token",
    )


def _has_current_token(book: Book) -> bool | None:
    """Tell whether Consul has the members' current token and no old one. Return None if Consul does not respond."""
    try:
        with book.cluster.read_only():  # `observe` must not generate a token
            token = _consul_token(book)
            known = list_tokens(book, book.ready()[0])
    except WorldError:
        return None
    return token.fingerprint in known and not has_replaced_token(token, known)


bootstrap = BootstrapGalera()
