"""The lab provider."""

import hashlib
import time
from collections.abc import Sequence
from functools import cached_property
from pathlib import Path

from swarmbook.base.activity import doing
from swarmbook.base.codes import Code
from swarmbook.base.errors import EngineUnavailable, WorldError
from swarmbook.base.files import write_atomic
from swarmbook.base.text import shell_quoted
from swarmbook.book.book import Book
from swarmbook.docker.api import Engine, local_engine
from swarmbook.docker.containers import Containers, ContainerSpec
from swarmbook.docker.host_engine import ensure_engine, running_engine
from swarmbook.docker.local import local_engine_environment
from swarmbook.docker.transfer import export_images
from swarmbook.images import Recipe, ensure_image, has_verified_image, node_image
from swarmbook.images.labels import LABEL
from swarmbook.images.pins import REQUIRED_IMAGES, pin, pinned_tag, recipe_of, with_deployed_version
from swarmbook.model.change import Action, Change
from swarmbook.model.checks import Check
from swarmbook.model.health import MachineState
from swarmbook.model.node import Node
from swarmbook.params import load_params
from swarmbook.providers.base import Found, Offer, Provider
from swarmbook.providers.lab.machines import IMAGE_STORE_FOLDER, Machines
from swarmbook.providers.lab.privileges import machine_privileges
from swarmbook.providers.lab.requirements import check_lab_host, require_lab_host
from swarmbook.ssh.fleet import fan_out
from swarmbook.state.cluster import Cluster

#: A lab machine publishes SSH, the Docker API, Consul's HTTPS API and MariaDB on 127.0.0.1. MariaDB is published on
#: every machine, because ports are fixed at creation and any machine may run a member later.
_MARIADB_PORT = 3306
_SSH_PORT = 22
#: The images of a default cluster.
_PRELOADED_IMAGES = (*REQUIRED_IMAGES, "haproxy")

#: Engine labels that notebook 03 sets on cluster nodes. See :mod:`swarmbook.components.engine.settings`.
_NODE_LABELS = frozenset({"dc", "instance_type"})
#: The folder of the helper container that receives the exported images.
_EXPORT_FOLDER = "/srv"
#: Labels the helper container, so that the next run can clean up after a killed run.
_HELPER_LABEL = "swarmbook.packs"


def _preloaded_volume(machines: Machines, machine: str, images: Sequence[str], timeout_s: float) -> str:
    """Return the name of a volume that holds the unpacked images. It is filled once for each set of images.

    ``lab-machine pack`` loads the images, and ``lab-machine unpack`` links their layers into a machine's engine.

    Args:
        machine: Tag of the machine image.
        images: Tags of the images to preload. All must exist in the lab's engine.

    Raises:
        WorldError: The images cannot be unpacked on this engine.
    """
    engine = machines.engine
    containers = Containers(engine)
    for leftover in containers.all(f"{_HELPER_LABEL}={machines.cluster}"):
        containers.remove(leftover.id)
    digest = hashlib.sha256("\0".join([machine, *sorted(images)]).encode()).hexdigest()
    volume = f"swarmbook-images-{digest[:12]}"
    containers.create_volume(volume, {LABEL: "layers"})
    spec = ContainerSpec(
        machine,
        command=["lab-machine", "pack"],
        labels={**machines.labels, _HELPER_LABEL: machines.cluster},
        volumes={volume: IMAGE_STORE_FOLDER},
        privileges=machine_privileges(),
    )
    helper = containers.create(spec)
    try:
        if containers.has_file(helper, f"{IMAGE_STORE_FOLDER}/complete"):
            return volume
        with doing("here", f"unpacking {' '.join(images)} for the lab's machines"):
            with export_images(engine, images) as archive:
                containers.put(helper, _EXPORT_FOLDER, archive)
            containers.start(helper)
            if containers.wait(helper, timeout_s) != 0:
                raise WorldError("the images cannot be preloaded", where=engine.name, seen=containers.logs(helper))
    finally:
        containers.remove(helper)
    return volume


class LabProvider(Provider):
    """The lab's implementation of :class:`swarmbook.providers.base.Provider`. Its machines are local containers."""

    name = "lab"
    logs_in = False

    def __init__(self, book: Book) -> None:
        self._book = book

    @cached_property
    def _machines(self) -> Machines:
        return self._machines_on(ensure_engine())

    def _machines_on(self, engine: Engine) -> Machines:
        info = engine.info()
        recorded_id = self._engine_file.read_text().strip() if self._engine_file.exists() else ""
        where = local_engine_environment().get("DOCKER_HOST") or "the local Docker socket"
        if recorded_id and info.id != recorded_id:
            raise WorldError(
                "the lab's machines were created on a different Docker Engine; nothing was changed",
                where=where,
                wanted=f"engine {recorded_id}",
                seen=f"engine {info.id}",
                next=(
                    "unset DOCKER_HOST, or set it to the original engine; "
                    f"if that engine and its machines are permanently lost: rm {shell_quoted(self._engine_file)}"
                ),
            )
        if not recorded_id and {label.partition("=")[0] for label in info.labels} >= _NODE_LABELS:
            raise WorldError(
                "this Docker Engine is a node of a swarmbook cluster, so a lab cannot be created on it",
                where=where,
                wanted="a Docker Engine that is not a cluster node",
                seen=", ".join(info.labels),
                next="unset DOCKER_HOST DOCKER_TLS_VERIFY DOCKER_CERT_PATH",
            )
        return Machines(engine.recording_to(self._book.transcript), self._book.cluster.name, self._book.cluster.folder)

    @property
    def _engine_file(self) -> Path:
        return self._book.cluster.folder / "engine"

    def _machines_if_engine_runs(self) -> Machines | None:
        engine = running_engine()
        return None if engine is None else self._machines_on(engine)

    def prerequisites(self) -> list[Check]:
        return [check_lab_host()]

    def offers(self, names: Sequence[str]) -> list[Offer]:
        disk = self._book.params.lab_disk_gb
        cost = self._book.params.lab_hourly_cost
        return [Offer(name, f"container with systemd, second disk {disk} GiB (sparse)", cost) for name in names]

    def machines(self) -> list[Found]:
        lab = self._machines_if_engine_runs()
        if lab is None:
            # The machines in the inventory may still exist, but cannot be checked without an engine.
            note = "no local Docker Engine is running"
            return [
                Found(
                    name=node.name,
                    id=node.id,
                    state=MachineState.UNKNOWN,
                    private_address=node.private_address,
                    public_address=node.public_address,
                    note=note,
                )
                for node in self._book.cluster.nodes
            ]
        public = self._book.cluster.key_file.with_suffix(".pub")
        key = public.read_text() if public.exists() else ""
        machines = {m.name: m for m in lab.all()}
        keyless = fan_out(
            lambda m: m.state is MachineState.RUNNING and bool(key) and not lab.accepts_key(m.name, key),
            machines,
        )
        return [
            Found(
                name=m.name,
                id=m.id,
                state=MachineState.KEYLESS if keyless[m.name] else m.state,
                private_address=m.private_address,
                public_address=m.private_address,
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
        machines = {machine.name: machine for machine in found}
        changes = []
        for name in names:
            if name not in machines:
                changes.append(Change(name, Action.CREATE))
            elif machines[name].state is MachineState.KEYLESS:
                changes.append(Change(name, Action.PUT_KEY))
            elif machines[name].state is not MachineState.RUNNING:
                changes.append(Change(name, Action.START_MACHINE, because=f"was {machines[name].word}"))
        return changes

    def provision(self, changes: Sequence[Change]) -> None:
        params = self._book.params
        if any(change.action is Action.CREATE for change in changes):
            require_lab_host(second_disk=False)
        planned_without_engine = self._machines_if_engine_runs() is None and any(
            change.action is Action.START_MACHINE for change in changes
        )
        image, preloaded = self._images(changes)
        # The plan was made without an engine. Now that the engine is running, check that the machines exist.
        if planned_without_engine:
            existing = {machine.name for machine in self._machines.all()}
            if missing := sorted(change.host for change in changes if change.host not in existing):
                raise WorldError(
                    f"the local Docker Engine has no machine for {', '.join(missing)}; nothing was created",
                    where="this computer",
                    wanted=f"containers of the cluster {self._book.cluster.name}",
                    seen=", ".join(sorted(existing)) or "none",
                    next="to see what a run would do now: swarmbook plan PARAMS",
                )
        write_atomic(self._engine_file, self._machines.engine.info().id + "\n")
        key = self._book.cluster.key_file.with_suffix(".pub").read_text()
        if any(change.action is Action.CREATE for change in changes):
            self._join_source_network()
        self._machines.ensure_network()
        addresses = self._machines.addresses([c.host for c in changes if c.action is Action.CREATE])

        def apply(change: Change) -> None:
            if change.action is Action.CREATE:
                self._machines.create(
                    change.host,
                    address=addresses[change.host],
                    image=image,
                    disk_gb=params.lab_disk_gb,
                    login=key,
                    preloaded=preloaded,
                    ports=dict.fromkeys(
                        [
                            *(
                                _SSH_PORT,
                                params.docker_api_port,
                                params.consul_https_port,
                                params.mariadb_port or _MARIADB_PORT,
                            ),
                            *filter(None, (params.endpoint_writer_port, params.endpoint_reader_port)),
                        ]
                    ),
                )
            else:
                self._machines.start(change.host, key)  # if the machine is already running, this only installs the key

        fan_out(apply, {change.host: change for change in changes})

    def _join_source_network(self) -> None:
        """Put a new standby lab on its source lab's network, because Docker isolates its networks from each other."""
        book = self._book
        if self._machines.all() or not book.params.standby_of:
            return
        source = load_params(book.cluster.root / Path(book.params.standby_of).expanduser())
        if source.provider == self.name:
            folder = Cluster(source.cluster, book.cluster.root).folder
            self._machines.join_network_of(Machines(self._machines.engine, source.cluster, folder))

    def _images(self, changes: Sequence[Change]) -> tuple[str, str]:
        """Return the image for new machines, and the volume with the services' images or an empty string.

        The later notebooks send those images to machines that do not have them.
        """
        engine = self._machines.engine
        params = self._book.params
        folder = self._book.cluster.folder
        machine = Recipe("node", params.lab_base_image)
        if all(change.action is not Action.CREATE for change in changes):
            return ensure_image(engine, machine)[0], ""

        def prepare(recipe: Recipe) -> str:
            tag = pinned_tag(folder, recipe)
            if tag == recipe.tag:
                return ensure_image(engine, with_deployed_version(folder, recipe, [engine]))[0]
            # Never rebuild a pinned image that is missing here. The existing nodes supply it instead.
            return tag if has_verified_image(engine, tag) else ""

        recipes = {"node": machine, **{name: recipe_of(params, name, may_fall_back=True) for name in _PRELOADED_IMAGES}}
        tags = fan_out(prepare, recipes)
        image = tags.pop("node")
        if not all(tags.values()):
            return image, ""
        pin(folder, tags)
        started = time.monotonic()
        try:
            return image, _preloaded_volume(self._machines, image, list(tags.values()), params.wait_timeout)
        except WorldError as error:  # for example, the engine's file system does not support overlays
            output = f"{error.seen or ''}\n{error.what}; notebook 03 will send the images instead"
            self._book.transcript.record(
                "here", "lab-machine pack", exit=1, seconds=time.monotonic() - started, output=output, shown=False
            )
            return image, ""

    def wait(self, names: Sequence[str]) -> list[Node]:
        timeout_s = self._book.params.wait_timeout
        return list(fan_out(lambda name: self._machines.node(name, timeout_s), {name: name for name in names}).values())

    def doomed(self) -> list[str]:
        return machines.resources() if (machines := self.existing_machines()) is not None else []

    def existing_machines(self) -> Machines | None:
        """Return the existing lab, or None if no machines can exist.

        Raises:
            EngineUnavailable: Machines were created, but no engine responds.
        """
        engine = local_engine()
        machines = None if engine is None else self._machines_on(engine)
        if machines is None and (self._book.cluster.nodes or self._engine_file.exists()):
            raise EngineUnavailable(
                "the lab's machines cannot be listed, because no Docker Engine responds; nothing was changed",
                where=local_engine_environment().get("DOCKER_HOST") or "this computer",
                wanted="the Docker Engine on which the machines were created",
                next=(
                    "run systemctl start docker, or unset DOCKER_HOST; "
                    "if swarmbook had started the engine: swarmbook run PARAMS --only 01"
                ),
                code=Code.ENGINE_NOT_THERE,
            )
        return machines

    def parts(self, names: Sequence[str]) -> list[tuple[str, str]]:
        machines = self.existing_machines()
        return [] if machines is None else [(name, part) for name in names for part in machines.resources_of(name)]

    def remove(self, names: Sequence[str]) -> None:
        if (machines := self.existing_machines()) is not None:
            image = node_image(machines.engine)
            fan_out(lambda name: machines.remove(name, image), {name: name for name in names})

    def destroy(self) -> list[str]:
        machines = self.existing_machines()
        if machines is None:
            return []
        return machines.destroy(node_image(machines.engine))
