"""A mock EC2 account, served by moto so that the tests can use the real client."""

from collections.abc import Callable
from pathlib import Path
from typing import Any

import boto3
from moto.core import DEFAULT_ACCOUNT_ID
from moto.ec2.models import EC2Backend, ec2_backends
from moto.ec2.models.amis import AMIS, Ami
from moto.ec2.utils import random_ami_id

from swarmbook.book.book import Book
from swarmbook.model.node import Endpoint
from swarmbook.params import Params
from swarmbook.providers.ec2.provider import Ec2Provider
from swarmbook.ssh.keys import generate_key
from swarmbook.state.cluster import Cluster

#: An image that ships with moto. Its root device is /dev/sda1.
IMAGE = "ami-785db401"
REGION = "eu-central-1"


def publish_image(name, owner="136693071363", architecture="x86_64"):
    """Add a public image to the moto server in this process, by default as Debian's account. Return its ID."""
    backend = ec2_backends[DEFAULT_ACCOUNT_ID][REGION]
    options = {"public": True, "architecture": architecture, "root_device_type": "ebs", "root_device_name": "/dev/xvda"}
    image = Ami(backend, random_ami_id(), name=name, owner_id=owner, **options)
    backend.amis[image.id] = image
    return image.id


def load_only_one_image(patch):
    """Stop moto from creating a thousand images for every test. The variable turns off its regional lists."""
    patch.setenv("MOTO_AMIS_PATH", "unused")
    patch.setattr("moto.ec2.models.amis.AMIS", [image for image in AMIS if image["ami_id"] == IMAGE])


def report_interface_groups(patch):
    """Make moto report the groups of an instance's interface as the instance's groups, as EC2 does."""
    original = EC2Backend.run_instances

    def run_instances(*arguments, **options):
        reservation = original(*arguments, **options)
        for instance in reservation.instances:
            interface = instance.nics[0]
            instance.security_groups, interface._group_set = list(interface.group_set), []
        return reservation

    patch.setattr(EC2Backend, "run_instances", run_instances)


class Account:
    """A mock account, with factories for providers that use it.

    Args:
        url: The URL of the moto server.
        root: The project folder.
    """

    def __init__(self, url: str, root: Path) -> None:
        self.url = url
        self.root = root
        self.ec2 = boto3.client("ec2", endpoint_url=url, region_name=REGION)

    def params(self, cluster: str = "one", **overrides: Any) -> Params:
        letter = {"one": "n", "two": "m"}.get(cluster, "x")
        defaults = {
            "cluster": cluster,
            "nodes": [f"{letter}{number}" for number in (1, 2, 3)],
            "provider": "ec2",
        }
        return Params(**{**defaults, "ec2_endpoint": self.url, "ec2_region": REGION, "ec2_image": IMAGE, **overrides})

    def provider(
        self, cluster: str = "one", *, scan: Callable[[Endpoint], str] | None = None, **overrides: Any
    ) -> Ec2Provider:
        """Create a provider as a new process would. Its fake host keys are derived from the hosts' addresses."""
        timing = {name: overrides.pop(name) for name in ("settle_s", "console_s") if name in overrides}
        # Set the timeout separately from validation, because a test may use a value below the parameter's minimum.
        timeout = {"wait_timeout": overrides.pop("wait_timeout", 60)}
        folder = Cluster(cluster, self.root)
        folder.folder.mkdir(parents=True, exist_ok=True)
        generate_key(folder.key_file, cluster)
        book = Book("01", self.params(cluster, **overrides).model_copy(update=timeout), cluster=folder)
        pauses: dict[str, Any] = {"settle_s": 0.2, "console_s": 0, "first_s": 0.01, "slowest_s": 0.05, **timing}
        return Ec2Provider(book, scan=scan or (lambda endpoint: f"ssh-ed25519 KEY-OF-{endpoint.host}"), **pauses)

    def instances(self, *states: str) -> list[dict[str, Any]]:
        """Return the instances in the given states, or by default all instances, including terminated ones."""
        found = [each for r in self.ec2.describe_instances()["Reservations"] for each in r["Instances"]]
        return [each for each in found if not states or each["State"]["Name"] in states]

    def id_of(self, node: str) -> str:
        """Return the ID of the node's instance, ignoring terminated instances."""
        tag = {"Key": "swarmbook-node", "Value": node}
        (found,) = [
            each["InstanceId"] for each in self.instances("pending", "running", "stopped") if tag in each["Tags"]
        ]
        return str(found)
