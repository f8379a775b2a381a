"""Build lab machine images that already contain the cluster's images."""

from __future__ import annotations

import hashlib
from collections.abc import Sequence

from swarmbook.base.activity import doing
from swarmbook.base.errors import WorldError
from swarmbook.docker.containers import Containers, ContainerSpec
from swarmbook.docker.images import commit_image
from swarmbook.docker.transfer import export_images
from swarmbook.images.labels import LABEL, PREFIX, RECIPE
from swarmbook.providers.lab.machines import Machines
from swarmbook.providers.lab.privileges import machine_privileges

#: Timeout for packing the images, which usually takes about ten seconds.
_PACK_TIMEOUT_S = 300
#: Working directory of the helper container. It is a volume, because Docker cannot store its data on a container's root
#: file system.
_HELPER_FOLDER = "/srv"
#: Labels the helper container and its volume, so that the next run can clean up after a killed run.
_HELPER_LABEL = "swarmbook.packs"


def preloaded_machine_image(machines: Machines, machine: str, images: Sequence[str]) -> str:
    """Return the tag of a machine image with other images preloaded. It is built once for each set of images.

    ``lab-machine pack`` archives Docker's image store, and ``lab-machine unpack`` restores it before a machine's engine
    first starts. Unpacking takes a third of the work of loading the images. minikube's "preload" works the same way.

    Args:
        machine: Tag of the base machine image.
        images: Tags of the images to preload. All must exist in the lab's engine.

    Raises:
        WorldError: The images cannot be packed on this engine.
    """
    engine = machines.engine
    containers = Containers(machines.engine)
    recipe = hashlib.sha256("\0".join([machine, *sorted(images)]).encode()).hexdigest()[:12]
    tag = f"{PREFIX}node-with-images:{recipe}"
    volume = f"{machines.network}-images"
    labels = {**machines.labels, _HELPER_LABEL: machines.cluster}
    selector = f"{_HELPER_LABEL}={machines.cluster}"
    for leftover in containers.all(selector):
        containers.remove(leftover.id)
    for name in containers.volumes(selector):
        containers.remove_volume(name)
    if engine.has_image(tag):
        return tag
    with doing("here", f"preloading {' '.join(images)} into the lab's machine image"):
        containers.create_volume(volume, labels)
        spec = ContainerSpec(
            machine,
            command=["lab-machine", "pack"],
            labels=labels,
            volumes={volume: _HELPER_FOLDER},
            privileges=machine_privileges(),
        )
        helper = containers.create(spec)
        try:
            with export_images(engine, images) as archive:
                containers.put(helper, _HELPER_FOLDER, archive)
            containers.start(helper)
            if containers.wait(helper, _PACK_TIMEOUT_S) != 0:
                raise WorldError(
                    "the images cannot be preloaded into the lab's machine image",
                    where=engine.name,
                    seen=containers.logs(helper),
                )
            # Clear the helper's labels, because other labs share the image.
            image_labels = {**dict.fromkeys(labels, ""), LABEL: "node-with-images", RECIPE: recipe}
            commit_image(engine, helper, tag, like=machine, labels=image_labels)
        finally:
            containers.remove(helper)
            containers.remove_volume(volume)
    return tag
