"""Run an idle container on every node, which keeps the node attached to the overlay.

An engine leaves an overlay when its last container on it stops, and rejoins with the next container. If several engines
do so within seconds, the other engines can miss the update. They then cannot resolve or reach the new containers for
half a minute, or until the containers restart (https://github.com/moby/moby/issues/47728; observed with Docker 26.1).
Database members that had all crashed at once could not find each other for this reason.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import Any

from swarmbook.book.book import Book
from swarmbook.book.forecast import Forecast
from swarmbook.book.step import Step
from swarmbook.components.images.delivery import image_of
from swarmbook.components.preconditions import require_swarm
from swarmbook.components.swarm import stack
from swarmbook.components.swarm.anchor import ANCHOR_SERVICE, anchor_stack
from swarmbook.components.swarm.node_labels import apply_labels, labelled_nodes, labelled_placement, plan_labels
from swarmbook.model.change import Action, Change, Todo
from swarmbook.model.checks import Check, equal
from swarmbook.params import Params
from swarmbook.phases.overlay.discovery import ensure_discovery


@dataclass(frozen=True)
class AnchorState:
    """The hash of the anchor service's definition (empty without the service), and the nodes labelled to run it."""

    spec: str = ""
    labelled_nodes: frozenset[str] = field(default_factory=frozenset)


@dataclass(frozen=True)
class DesiredAnchor:
    """The desired anchor service: its stack's name, its nodes and its stack file."""

    stack: str
    nodes: tuple[str, ...]
    document: Mapping[str, Any]

    @property
    def spec(self) -> str:
        """The hash of the service's definition."""
        return str(self.document["services"][ANCHOR_SERVICE]["deploy"]["labels"][stack.SPEC_LABEL])


def desired_anchor(params: Params, cluster: str, image: str) -> DesiredAnchor:
    """Build the anchor service from an image with a shell and ping. The Consul image has both and is on every node."""
    name = anchor_stack(params.overlay_network)
    service = {
        "image": image,
        "entrypoint": ["sh", "-c", stack.IDLE_COMMAND],
        "user": "65534",  # Run as the user nobody, which owns no files.
        "networks": ["overlay"],
        "read_only": True,
        "cap_drop": ["ALL"],
        "healthcheck": {"disable": True},
        "deploy": {
            "mode": "global",
            "placement": labelled_placement(name),
            "endpoint_mode": "dnsrr",
            "restart_policy": {"condition": "any", "delay": "1s"},
            "update_config": {"parallelism": 0, "order": "stop-first"},
        },
    }
    document = {
        "version": "3.12",
        "services": {ANCHOR_SERVICE: stack.with_spec_labels(cluster, service)},
        "networks": {"overlay": {"external": True, "name": params.overlay_network}},
    }
    return DesiredAnchor(name, tuple(params.nodes), document)


class DeployAnchor(Step[AnchorState, DesiredAnchor]):
    """Keep every node attached to the overlay network, even when its other containers stop.

    Raises:
        OutOfOrder: There is no swarm.
    """

    name = "overlay anchor"

    def observe(self, book: Book) -> AnchorState:
        engine = book.engine(require_swarm(book))
        name = anchor_stack(book.params.overlay_network)
        return AnchorState(stack.spec_hashes(engine, name).get(ANCHOR_SERVICE, ""), labelled_nodes(engine, name))

    def want(self, book: Book, seen: AnchorState) -> DesiredAnchor:
        return desired_anchor(book.params, book.cluster.name, image_of(book, "consul"))

    def plan(self, wanted: DesiredAnchor, seen: AnchorState) -> list[Change]:
        changes = plan_labels(wanted.stack, wanted.nodes, seen.labelled_nodes)
        if seen.spec != wanted.spec:
            changes.append(Change("cluster", Action.DEPLOY, service=f"{wanted.stack}_{ANCHOR_SERVICE}"))
        return changes

    def apply(self, book: Book, wanted: DesiredAnchor, seen: AnchorState, changes: list[Change]) -> None:
        manager = require_swarm(book)
        with Todo(changes) as todo:
            labels = todo.take(Action.LABEL)
            if todo.take(Action.DEPLOY):
                stack.deploy(book, manager, wanted.stack, wanted.document)
            # Label the nodes after deploying. Otherwise the swarm would start containers from the old service
            # definition on them, and replace those containers at once.
            apply_labels(book, manager, labels)
        ensure_discovery(book, book.params.overlay_network, book.engine(manager))

    def verify(self, wanted: DesiredAnchor, seen: AnchorState) -> list[Check]:
        expected = "matches the stack file"
        return [
            equal(
                "cluster",
                f"definition of service {wanted.stack}_{ANCHOR_SERVICE}",
                expected,
                expected if seen.spec == wanted.spec else "different",
            ),
            equal(
                "cluster",
                "nodes excluded from the service",
                "none",
                ", ".join(name for name in wanted.nodes if name not in seen.labelled_nodes) or "none",
            ),
        ]

    def files(self, book: Book, wanted: DesiredAnchor) -> Mapping[str, str]:
        return {f"stack-{wanted.stack}.yaml": stack.render_file(book.cluster.name, wanted.stack, wanted.document)}

    def assume(self, ahead: Forecast, params: Params, seen: AnchorState | None) -> AnchorState:
        return replace(seen or AnchorState(), labelled_nodes=(seen or AnchorState()).labelled_nodes - ahead.absent)


anchor_overlay = DeployAnchor()
