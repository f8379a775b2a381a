"""The lab provider."""

from __future__ import annotations

import time
from collections.abc import Sequence
from functools import cached_property
from pathlib import Path

from swarmbook.base.codes import Code
from swarmbook.base.errors import EngineUnavailable, WorldError
from swarmbook.base.files import write_atomic
from swarmbook.base.text import typed
from swarmbook.book.book import Book
from swarmbook.docker.api import Engine, local_engine
from swarmbook.docker.host_engine import engine_outlook, engine_there, ensure_engine
from swarmbook.docker.local import own_environment
from swarmbook.images import Recipe, carries, ensure_image, node_image
from swarmbook.images.pins import ALWAYS, keeping_version, pin, pinned, recipe_of
from swarmbook.model.change import Action, Change
from swarmbook.model.checks import Check
from swarmbook.model.health import MachineState
from swarmbook.model.node import Node
from swarmbook.providers.base import Found, Offer, Provider
from swarmbook.providers.lab.machines import Machines
from swarmbook.providers.lab.preload import with_images
from swarmbook.providers.lab.requirements import require_lab_host
from swarmbook.ssh.fleet import fan_out

#: What a lab machine shows on 127.0.0.1: SSH, the engine's API, Consul's HTTPS API, MariaDB.
#: Published even where no member is: it may be later, and a machine's ports are chosen when it is made.
_MARIADB = 3306
_SSH = 22
#: Machines from which on it is quicker to pack the images once than to send them to each.
_WORTH_PACKING = 6

#: What 03 says of an engine; see :mod:`swarmbook.components.engine.settings`.
_NODE_LABELS = frozenset({"dc", "instance_type"})


class LabProvider(Provider):
    """See :class:`swarmbook.providers.base.Provider`."""

    name = "lab"
    logs_in = False

    def __init__(self, book: Book) -> None:
        self._book = book

    @cached_property
    def _machines(self) -> Machines:
        return self._on(ensure_engine())

    def _on(self, engine: Engine) -> Machines:
        """Return the machines on an engine.

        Raises:
            WorldError: It is not the one on which they were made, or a node of a cluster.
        """
        about, kept = engine.about(), self._engine_file.read_text().strip() if self._engine_file.exists() else ""
        where = own_environment().get("DOCKER_HOST") or "the local Docker socket"
        if kept and about.id != kept:
            raise WorldError(
                "the lab's machines were created on a different Docker Engine; nothing was changed",
                where=where,
                wanted=f"engine {kept}",
                seen=f"engine {about.id}",
                next=(
                    "unset DOCKER_HOST, or set it to the original engine; "
                    f"if that engine and its machines are permanently lost: rm {typed(self._engine_file)}"
                ),
            )
        if not kept and {label.partition("=")[0] for label in about.labels} >= _NODE_LABELS:
            raise WorldError(
                "this Docker Engine is a node of a swarmbook cluster, so a lab cannot be created on it",
                where=where,
                wanted="a Docker Engine that is not a cluster node",
                seen=", ".join(about.labels),
                next="unset DOCKER_HOST DOCKER_TLS_VERIFY DOCKER_CERT_PATH",
            )
        return Machines(engine, self._book.cluster.name, self._book.cluster.folder)

    @property
    def _engine_file(self) -> Path:
        return self._book.cluster.folder / "engine"

    def _there(self) -> Machines | None:
        """Return the machines, or None when no engine runs that could hold any: none is started to find that out."""
        engine = engine_there()
        return None if engine is None else self._on(engine)

    def prerequisites(self) -> list[Check]:
        return [engine_outlook()]

    def offers(self, names: Sequence[str]) -> list[Offer]:
        disk = self._book.params.lab_disk_gb
        cost = self._book.params.lab_hourly_cost
        return [Offer(name, f"container with systemd, second disk {disk} GiB (sparse)", cost) for name in names]

    def machines(self) -> list[Found]:
        there = self._there()
        if there is None:
            # Without an engine there is no way to look: the machines of the inventory may still exist.
            note = "no local Docker Engine is running"
            return [
                Found(node.name, node.id, MachineState.UNKNOWN, node.private_address, node.public_address, note)
                for node in self._book.cluster.nodes
            ]
        public = self._book.cluster.key_file.with_suffix(".pub")
        key = public.read_text() if public.exists() else ""
        machines = {m.name: m for m in there.all()}
        keyless = fan_out(
            lambda m: m.state is MachineState.RUNNING and bool(key) and not there.lets_in(m.name, key),
            machines,
        )
        return [
            Found(
                m.name,
                m.id,
                MachineState.KEYLESS if keyless[m.name] else m.state,
                m.private_address,
                m.private_address,
            )
            for m in machines.values()
        ]

    def states(self) -> dict[str, str]:
        engine = local_engine()
        if engine is None:
            return {"": "the local Docker Engine does not respond, so the state of the machines is unknown"}
        machines = Machines(engine, self._book.cluster.name, self._book.cluster.folder).all()
        return {machine.name: f"container {machine.id} is {machine.state}" for machine in machines}

    def plan(self, names: Sequence[str], found: Sequence[Found]) -> list[Change]:
        there = {machine.name: machine for machine in found}
        changes = []
        for name in names:
            if name not in there:
                changes.append(Change(name, Action.CREATE))
            elif there[name].state is MachineState.KEYLESS:
                changes.append(Change(name, Action.PUT_KEY))
            elif there[name].state is not MachineState.RUNNING:
                changes.append(Change(name, Action.START_MACHINE, because=f"was {there[name].word}"))
        return changes

    def provision(self, changes: Sequence[Change]) -> None:
        params = self._book.params
        blind = self._there() is None and any(change.action is Action.START_MACHINE for change in changes)
        if any(change.action is Action.CREATE for change in changes):
            require_lab_host(self._machines.engine)
        image = self._image(changes)
        if blind:  # with the engine up, it can be seen which of them are there
            there = {machine.name for machine in self._machines.all()}
            if gone := sorted(change.host for change in changes if change.host not in there):
                raise WorldError(
                    f"the local Docker Engine has no machine for {', '.join(gone)}; nothing was created",
                    where="this computer",
                    wanted=f"containers of the cluster {self._book.cluster.name}",
                    seen=", ".join(sorted(there)) or "none",
                    next="to see what a run would do now: swarmbook plan PARAMS",
                )
        write_atomic(self._engine_file, self._machines.engine.about().id + "\n")
        key = self._book.cluster.key_file.with_suffix(".pub").read_text()
        self._machines.ensure_network()
        addresses = self._machines.addresses([c.host for c in changes if c.action is Action.CREATE])

        def one(change: Change) -> None:
            if change.action is Action.CREATE:
                self._machines.create(
                    change.host,
                    addresses[change.host],
                    image,
                    params.lab_disk_gb,
                    key,
                    dict.fromkeys(
                        [
                            *(_SSH, params.docker_api_port, params.consul_https_port, params.mariadb_port or _MARIADB),
                            *filter(None, (params.endpoint_writer_port, params.endpoint_reader_port)),
                        ]
                    ),
                )
            else:
                self._machines.start(change.host, key)  # a machine that runs takes the key and goes on running

        fan_out(one, {change.host: change for change in changes})

    def _image(self, changes: Sequence[Change]) -> str:
        """Return the image for machines that are to be created, with Consul's and MariaDB's images on board.

        03 sends them to a machine that does not get them this way.
        """
        engine, params, folder = self._machines.engine, self._book.params, self._book.cluster.folder
        machine = Recipe("node", params.lab_base_image)
        if all(change.action is not Action.CREATE for change in changes):
            return ensure_image(engine, machine)[0]

        def one(recipe: Recipe) -> tuple[str, bool]:
            tag = pinned(folder, recipe)
            if tag == recipe.tag:
                return ensure_image(engine, keeping_version(folder, recipe, [engine]))
            # One that the cluster runs and that is not here must not become another one: the nodes pass it on.
            return tag if carries(engine, tag) else "", False

        recipes = {"node": machine, **{name: recipe_of(params, name) for name in ALWAYS}}
        found = fan_out(one, recipes)
        tags = {name: tag for name, (tag, _) in found.items()}
        image = tags.pop("node")
        if not all(tags.values()):
            return image
        pin(folder, tags)
        # The first lab of new images may stay the only one.
        if any(built for _, built in found.values()) and len(changes) < _WORTH_PACKING:
            return image
        began = time.monotonic()
        try:
            return with_images(self._machines, image, list(tags.values()))
        except WorldError as error:  # an engine whose data lie on a file system without overlays, say
            said = f"{error.seen or ''}\n{error.what}; notebook 03 will send the images instead"
            self._book.transcript.record("here", "lab-machine pack", 1, time.monotonic() - began, said)
            return image

    def wait(self, names: Sequence[str]) -> list[Node]:
        timeout_s = self._book.params.wait_timeout
        return list(fan_out(lambda name: self._machines.node(name, timeout_s), {name: name for name in names}).values())

    def doomed(self) -> list[str]:
        return machines.parts() if (machines := self.existing()) is not None else []

    def existing(self) -> Machines | None:
        """Return the machines that were made, or None where there can be none.

        Raises:
            EngineUnavailable: There are some, by the inventory, and no engine says what is left of them.
        """
        engine = local_engine()
        machines = None if engine is None else self._on(engine)
        if machines is None and (self._book.cluster.nodes or self._engine_file.exists()):
            raise EngineUnavailable(
                "the lab's machines cannot be listed, because no Docker Engine responds; nothing was changed",
                where=own_environment().get("DOCKER_HOST") or "this computer",
                wanted="the Docker Engine on which the machines were created",
                next=(
                    "run systemctl start docker, or unset DOCKER_HOST; "
                    "if swarmbook had started the engine: swarmbook run PARAMS --only 01"
                ),
                code=Code.ENGINE_NOT_THERE,
            )
        return machines

    def parts(self, names: Sequence[str]) -> list[tuple[str, str]]:
        machines = self.existing()
        return [] if machines is None else [(name, part) for name in names for part in machines.parts_of(name)]

    def remove(self, names: Sequence[str]) -> None:
        if (machines := self.existing()) is not None:
            image = node_image(machines.engine)
            fan_out(lambda name: machines.remove(name, image), {name: name for name in names})

    def destroy(self) -> list[str]:
        machines = self.existing()
        if machines is None:
            return []
        return machines.destroy(node_image(machines.engine))
