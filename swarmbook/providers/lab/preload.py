"""Build lab machine images that already contain the cluster's images."""

from __future__ import annotations

import hashlib
from collections.abc import Sequence

from swarmbook.base.activity import doing
from swarmbook.base.errors import WorldError
from swarmbook.docker.containers import Containers, ContainerSpec
from swarmbook.docker.images import commit_image
from swarmbook.docker.transfer import archive_of
from swarmbook.images.labels import LABEL, PREFIX, RECIPE
from swarmbook.providers.lab.machines import Machines
from swarmbook.providers.lab.privileges import wanted_privileges

#: Seconds for packing the images; it takes some ten.
_PACK_S = 300
#: Of the helper: on a volume, since an engine's data do not lie on a container's own file system.
_FOLDER = "/srv"
#: Label of the helper and its volume, by which the next run finds what a killed one has left.
_HELPER = "swarmbook.packs"


def with_images(machines: Machines, machine: str, images: Sequence[str]) -> str:
    """Return a machine image that has other images on board; it is made once for each set of them.

    What an engine has made of the images is packed (``lab-machine pack``), and a machine's engine takes it over before
    its first start (``lab-machine unpack``). That takes a machine a third of the work of loading them. minikube's
    "preload" is the same.

    Args:
        machines: Of the lab that needs it.
        machine: Tag of the machine image.
        images: Tags of the images to take on board. The lab's engine has them all.

    Raises:
        WorldError: The images cannot be packed here.
    """
    engine, containers = machines.engine, Containers(machines.engine)
    recipe = hashlib.sha256("\0".join([machine, *sorted(images)]).encode()).hexdigest()[:12]
    tag = f"{PREFIX}node-with-images:{recipe}"
    volume, labels = f"{machines.network}-images", {**machines.labels, _HELPER: machines.cluster}
    mine = f"{_HELPER}={machines.cluster}"
    for left in containers.all(mine):
        containers.remove(left.id)
    for name in containers.volumes(mine):
        containers.remove_volume(name)
    if engine.has_image(tag):
        return tag
    with doing("here", f"preloading {' '.join(images)} into the lab's machine image"):
        containers.create_volume(volume, labels)
        spec = ContainerSpec(
            machine,
            command=["lab-machine", "pack"],
            labels=labels,
            volumes={volume: _FOLDER},
            privileges=wanted_privileges(),
        )
        helper = containers.create(spec)
        try:
            with archive_of(engine, images) as archive:
                containers.put(helper, _FOLDER, archive)
            containers.start(helper)
            if containers.wait(helper, _PACK_S) != 0:
                raise WorldError(
                    "the images cannot be preloaded into the lab's machine image", where=engine.name,
                    seen=containers.said(helper),
                )  # fmt: skip
            # The helper's own labels name the lab that needed it first.
            own = {**dict.fromkeys(labels, ""), LABEL: "node-with-images", RECIPE: recipe}
            commit_image(engine, helper, tag, like=machine, labels=own)
        finally:
            containers.remove(helper)
            containers.remove_volume(volume)
    return tag
