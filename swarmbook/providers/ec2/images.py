"""Resolve ``ec2_image: debian-13`` to Debian's current image, and keep that image for the cluster."""

import re
from pathlib import Path

from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError, WorldError
from swarmbook.base.files import write_atomic
from swarmbook.base.text import shell_quoted
from swarmbook.providers.ec2.api import Ec2Api
from swarmbook.providers.ec2.types import Image

#: Debian's AWS account: https://wiki.debian.org/Cloud/AmazonEC2Image. Anyone can publish an image with Debian's names.
DEBIAN_OWNER = "136693071363"


class ImageChoice:
    """The image for new instances.

    Args:
        requested: The parameter ``ec2_image``: an image ID, or a release such as ``debian-13``.
        architecture: Docker's name for the instance type's CPU architecture.
        folder: The cluster's directory.
    """

    def __init__(self, api: Ec2Api, requested: str, architecture: str, folder: Path) -> None:
        self._api = api
        self._requested = requested
        self._prefix = f"{requested}-{architecture}"
        self._file = folder / "ec2-images" / f"{api.region}-{self._prefix}"
        self.image = api.image(requested) if requested.startswith("ami-") else self._pinned() or self._latest()

    def pin(self) -> None:
        """Save the chosen image in the cluster's folder, so that later orders use the same image."""
        if self.image.id != self._requested:
            write_atomic(self._file, f"{self.image.id}\n")

    def _pinned(self) -> Image | None:
        if not self._file.exists():
            return None
        try:
            return self._api.image(self._file.read_text(encoding="utf-8").strip())
        except WorldError as error:
            error.next = f"{error.next}; if the cluster's image was withdrawn, use the current one: rm {shell_quoted(self._file)}"
            raise

    def _latest(self) -> Image:
        # An image's name ends in its build date and number. The pattern excludes daily builds and backports, whose
        # names have an extra word before the date.
        builds = {
            (int(match[1]), int(match[2])): image
            for image in self._api.images(DEBIAN_OWNER, f"{self._prefix}-*")
            if (match := re.fullmatch(rf"{self._prefix}-(\d{{8}})-(\d+)", image.name))
        }
        if not builds:
            raise UsageError(
                f"Debian publishes no image {self._prefix} in {self._api.region}; nothing was ordered",
                where="ec2_image",
                next="correct ec2_image, or set it to an image ID from https://wiki.debian.org/Cloud/AmazonEC2Image",
                code=Code.NOT_OFFERED,
            )
        return builds[max(builds)]
