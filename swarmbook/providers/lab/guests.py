"""Lab machines that boot like cloud guests, with the real cloud-init. docs/internals/cloud-simulator.md lists their traits."""

import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from swarmbook.docker.api import Engine
from swarmbook.images import Recipe, ensure_image
from swarmbook.images.releases import CLOUD_GUEST

_CLOUD_INIT_SEED_FOLDER = "var/lib/cloud/seed/nocloud"


@dataclass(frozen=True)
class CloudGuest:
    """The settings that a cloud gives to a new instance.

    Args:
        public_keys: The SSH keys that may log in.
        user: The login user. Root may log in only if this is ``root``.
        interfaces: Interface names, by address.
        routes: The arguments of ``ip route add`` for each route, including the default route.
    """

    id: str
    fqdn: str
    public_keys: Sequence[str]
    user: str
    interfaces: Mapping[str, str]
    routes: Sequence[str]
    user_data: str = ""

    def files(self) -> dict[str, str]:
        """Return cloud-init's seed, by path below the guest's root directory."""
        meta_data = {"instance-id": self.id, "local-hostname": self.fqdn, "public-keys": list(self.public_keys)}
        config = {
            "disable_root": self.user != "root",
            "user": {"name": "debian" if self.user == "root" else self.user},
            "bootcmd": [
                ["cloud-guest", "interfaces", *(f"{address}={name}" for address, name in self.interfaces.items())],
                *(["ip", "route", "add", *route.split()] for route in self.routes),
                ["cloud-guest", "resolver"],
            ],
            "runcmd": [["cloud-guest", "first-boot"]],
        }
        return {
            f"{_CLOUD_INIT_SEED_FOLDER}/meta-data": json.dumps(meta_data),
            f"{_CLOUD_INIT_SEED_FOLDER}/vendor-data": f"#cloud-config\n{json.dumps(config)}\n",
            f"{_CLOUD_INIT_SEED_FOLDER}/user-data": self.user_data,
        }


def guest_image(engine: Engine, base: str) -> str:
    """Return the tag of the guests' image, and build the image if necessary."""
    return ensure_image(engine, Recipe("node", base, CLOUD_GUEST))[0]
