"""The base class of the steps that deploy the endpoint, monitoring and scheduled backups."""

from abc import abstractmethod
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from typing import Any

from swarmbook.book.book import Book
from swarmbook.book.forecast import Forecast
from swarmbook.book.step import Step
from swarmbook.components.images.delivery import ensure_images, image_materials, image_of, image_sboms, missing_images
from swarmbook.components.preconditions import require_swarm
from swarmbook.components.swarm import stack
from swarmbook.components.swarm.node_labels import apply_labels, labelled_nodes, plan_labels
from swarmbook.components.swarm.rollout import outdated_services, plan_update_waits, wait_for_rollout
from swarmbook.components.swarm.updates import plan_resumption, resumable_services
from swarmbook.images.pins import recipe_of
from swarmbook.model.change import WAITS, Action, Change, Todo
from swarmbook.model.checks import Check, equal
from swarmbook.model.deployed import Material
from swarmbook.params import Params


@dataclass(frozen=True, kw_only=True)
class StackState:
    """The observed state of a stack. A subclass adds the state of its containers.

    Args:
        missing_images: The tags that each observed node lacks.
        configs: The names of the swarm's configs.
        secrets: The names of the swarm's secrets.
        specs: The definition hash of each deployed service.
        labelled_nodes: The nodes whose label allows the services to start there.
        paused: The services whose paused update can be resumed.
        outdated: The services that still have containers with an earlier definition.
    """

    missing_images: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    configs: frozenset[str] = frozenset()
    secrets: frozenset[str] = frozenset()
    specs: Mapping[str, str] = field(default_factory=dict)
    labelled_nodes: frozenset[str] = frozenset()
    paused: frozenset[str] = frozenset()
    outdated: frozenset[str] = frozenset()


@dataclass(frozen=True)
class DesiredStack:
    """A stack file, with the contents of its configs and secrets by name."""

    params: Params
    document: Mapping[str, Any]
    configs: Mapping[str, str] = field(default_factory=dict)
    secrets: Mapping[str, str] = field(default_factory=dict, repr=False)

    @property
    def specs(self) -> dict[str, str]:
        """The definition hash of each service."""
        services = self.document["services"]
        return {name: service["deploy"]["labels"][stack.SPEC_LABEL] for name, service in services.items()}


class StackStep[State: StackState, Desired: DesiredStack](Step[State, Desired]):
    """Send a stack's images, create its secrets and configs, deploy it, and wait for its services."""

    #: The state that a plan assumes before any node exists.
    empty_state: State

    @abstractmethod
    def stack_name(self, params: Params) -> str:
        """Return the name of the stack."""

    @abstractmethod
    def images(self, params: Params) -> Mapping[str, tuple[str, ...]]:
        """Return the nodes that run the stack, each with the names of the images that it needs."""

    @abstractmethod
    def observe_services(self, book: Book) -> State:
        """Observe the fields that the subclass adds to :class:`StackState`."""

    @abstractmethod
    def plan_waits(self, wanted: Desired, seen: State) -> list[Change]:
        """Plan to wait for the services that are up to date but not ready."""

    @abstractmethod
    def wait(self, book: Book) -> None:
        """Wait until the services are ready."""

    def plan_preparation(self, wanted: Desired, seen: State) -> list[Change]:
        """Plan the changes that this stack requires before it is deployed."""
        return []

    def prepare(self, book: Book, wanted: Desired, seen: State, todo: Todo) -> None:
        """Apply the changes of :meth:`plan_preparation`."""

    def obsolete_secrets(self, wanted: Desired, seen: State) -> tuple[str, ...]:
        """List the secrets to remove once the services are ready."""
        return stack.replaced_secrets(seen.secrets, wanted.secrets)

    def observe(self, book: Book) -> State:
        engine = book.engine(require_swarm(book))
        name = self.stack_name(book.params)
        tags = self._tags(book)
        services = engine.stack_services(name)
        return replace(
            self.observe_services(book),
            missing_images=missing_images(book.engines(tags), tags),
            configs=engine.configs(),
            secrets=engine.secrets(),
            specs=stack.hashes_of(services),
            paused=resumable_services(book.params, services),
            outdated=outdated_services(book.params, engine, name, services),
            labelled_nodes=labelled_nodes(engine, name),
        )

    def plan(self, wanted: Desired, seen: State) -> list[Change]:
        name = self.stack_name(wanted.params)
        changes = self.plan_preparation(wanted, seen)
        for node, tags in seen.missing_images.items():
            if tags:
                # Omit the content hash: it is unknown until the image is built, so the plan would change after the build.
                image_names = tuple(tag.partition("-")[0] for tag in tags)
                changes.append(Change(node, Action.IMAGES, names=image_names))
        changes += plan_labels(name, self.images(wanted.params), seen.labelled_nodes)
        changes += stack.plan_secrets(wanted.secrets, seen.secrets)
        changes += stack.plan_configs(wanted.configs, seen.configs)
        changes += [
            Change("cluster", Action.DEPLOY, service=f"{name}_{service}")
            for service, spec in wanted.specs.items()
            if seen.specs.get(service) != spec
        ]
        changes = changes or self.plan_waits(wanted, seen)
        changes = changes or plan_resumption(name, seen.paused & wanted.specs.keys())
        changes = changes or plan_update_waits(name, seen.outdated & wanted.specs.keys())
        if obsolete := self.obsolete_secrets(wanted, seen):
            changes.append(Change("cluster", Action.REMOVE_SECRETS, names=obsolete))
        return changes

    def apply(self, book: Book, wanted: Desired, seen: State, changes: list[Change]) -> None:
        params = wanted.params
        manager = require_swarm(book)
        labels = {"swarmbook.galera": params.mariadb_cluster_name}
        with Todo(change for change in changes if change.action not in WAITS) as todo:
            self.prepare(book, wanted, seen, todo)
            ensure_images(book, {change.host: self.images(params)[change.host] for change in todo.take(Action.IMAGES)})
            # Recompute the desired stack, because the images' full tags are known only after the build.
            wanted = self.want(book, seen)
            stack.create_secrets(
                book, manager, changes=todo.take(Action.SECRET), contents=wanted.secrets, labels=labels
            )
            stack.create_configs(
                book, manager, changes=todo.take(Action.CONFIG), contents=wanted.configs, labels=labels
            )
            if deployments := todo.take(Action.DEPLOY):
                name = self.stack_name(params)
                part = stack.changed_part(name, wanted.document, seen.specs, deployments)
                stack.deploy(book, manager, name, wanted.document, part=part)
            # Deploy first, or Swarm would start the old version on newly labelled nodes and replace it at once.
            apply_labels(book, manager, todo.take(Action.LABEL))
            self.wait(book)
            for change in todo.take(Action.REMOVE_SECRETS):
                stack.remove_secrets(book, manager, change.names)

    def wait_for_rollout(self, book: Book, goal: str, main_service: str, problems: Callable[[], list[str]]) -> None:
        """Wait until Swarm has updated every service and ``problems`` returns nothing."""
        name = self.stack_name(book.params)
        command = f"swarmbook ssh {book.params.nodes[0]} docker service ps --no-trunc {name}_{main_service}"
        wait_for_rollout(book, name, goal, next=command, problems=problems)

    def check_definitions(self, wanted: Desired, seen: State) -> list[Check]:
        """Check that each deployed service matches the stack file."""
        checks = []
        for service, spec in wanted.specs.items():
            name = f"{self.stack_name(wanted.params)}_{service}"
            actual = "matches the stack file" if seen.specs.get(service) == spec else "different"
            if service in seen.outdated:
                actual += ", but old containers remain"
            checks.append(equal("cluster", f"definition of service {name}", "matches the stack file", actual))
        return checks

    def files(self, book: Book, wanted: Desired) -> Mapping[str, str]:
        name = self.stack_name(wanted.params)
        files = {f"stack-{name}.yaml": stack.render_file(book.cluster.name, name, wanted.document)}
        node, tags = max(self._tags(book).items(), key=lambda item: len(item[1]))
        if not missing_images(book.engines([node]), {node: tags})[node]:
            files |= image_sboms(book.engine(node), tags)
        return files

    def materials(self, book: Book, wanted: Desired, seen: State) -> list[Material]:
        tags = self._tags(book)
        return image_materials(book.engines(tags), tags)

    def assume(self, ahead: Forecast, params: Params, seen: State | None) -> State:
        known = seen or self.empty_state
        new = {}
        for node, images in self.images(params).items():
            if node not in known.missing_images:
                new[node] = tuple(recipe_of(params, image).tag for image in images)
        return replace(
            known, missing_images={**known.missing_images, **new}, labelled_nodes=known.labelled_nodes - set(new)
        )

    def _tags(self, book: Book) -> dict[str, list[str]]:
        """Return the tags of the images that each ready node needs."""
        images = self.images(book.params)
        tags = {name: image_of(book, name) for name in set().union(*images.values())}
        return {node: [tags[name] for name in images[node]] for node in book.ready(images)}
