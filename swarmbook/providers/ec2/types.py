"""Types for EC2 requests and responses."""

from __future__ import annotations

import shlex
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from swarmbook.ssh.probe import address, line, name, word

#: Tags by which the book knows its instances; ``Name`` is for people, who may change it.
CLUSTER, NODE = "swarmbook-cluster", "swarmbook-node"
#: What the second disk is called in an order. The instance calls it otherwise: see :meth:`Instance.second_disk`.
SECOND_DISK = "/dev/sdf"


@dataclass(frozen=True)
class Kind:
    """A type of instance.

    Args:
        name: Such as ``t3.medium``.
        cpus: Virtual cores.
        memory_mb: Memory, MB.
        nvme: Whether its disks are NVMe's (Nitro).
        architectures: The CPU architectures that it runs, in EC2's names.
    """

    name: str
    cpus: int
    memory_mb: int
    nvme: bool
    architectures: tuple[str, ...]


@dataclass(frozen=True)
class Image:
    """A machine image.

    ``root`` is the device name of its disk. ``architecture`` is a value such as ``x86_64`` or ``arm64``.
    """

    id: str
    name: str
    root: str
    architecture: str


@dataclass(frozen=True)
class Subnet:
    """A subnet, with its availability zone and its VPC."""

    id: str
    zone: str
    vpc: str


@dataclass(frozen=True)
class Spec:
    """What one instance is to be.

    Args:
        cluster: Whose it is.
        node: Its name in the parameters.
        image: What its first disk begins with.
        kind: Its type.
        key: Name of the key pair that may log in.
        subnet: Id; empty: one of the account's default network.
        groups: Ids of its security groups; none: the network's default one.
        public: Whether it gets a public address in a subnet that gives none by itself.
        disks_gb: Sizes, the system's first.
        disk_type: Of both.
        encrypted: Whether to encrypt both disks. If false, the image and the account's default decide.
    """

    cluster: str
    node: str
    image: Image
    kind: str
    key: str
    subnet: str
    groups: tuple[str, ...]
    public: bool
    disks_gb: tuple[int, int]
    disk_type: str
    encrypted: bool

    @property
    def tags(self) -> dict[str, str]:
        """What it carries from its first moment on."""
        return {"Name": f"{self.cluster}-{self.node}", CLUSTER: self.cluster, NODE: self.node}

    def disks(self) -> list[dict[str, Any]]:
        """Return its disks as an order names them; they go with the instance."""
        options = {"VolumeType": self.disk_type, "DeleteOnTermination": "true"}
        if self.encrypted:  # EC2 rejects Encrypted=false for an encrypted image
            options["Encrypted"] = "true"
        return [
            {"DeviceName": device, "Ebs": {"VolumeSize": size, **options}}
            for device, size in zip((self.image.root, SECOND_DISK), self.disks_gb)
        ]

    def by_hand(self, region: str, token: str) -> str:
        """Render the order as a person would type it."""
        disks = [
            f"DeviceName={disk['DeviceName']},Ebs={{{','.join(f'{key}={value}' for key, value in disk['Ebs'].items())}}}"
            for disk in self.disks()
        ]
        tags = ",".join(f"{{Key={key},Value={value}}}" for key, value in self.tags.items())
        words = [
            "aws",
            "ec2",
            "run-instances",
            "--region",
            region,
            "--client-token",
            token,
            "--image-id",
            self.image.id,
        ]
        words += ["--instance-type", self.kind, "--key-name", self.key]
        words += ["--subnet-id", self.subnet] if self.subnet else []
        words += ["--security-group-ids", *self.groups] if self.groups else []
        words += ["--associate-public-ip-address"] if self.public else []
        words += ["--block-device-mappings", *disks, "--tag-specifications", f"ResourceType=instance,Tags=[{tags}]"]
        return shlex.join(words)


@dataclass(frozen=True)
class Instance:
    """What the account has.

    Args:
        id: Such as ``i-0123456789abcdef0``.
        state: EC2's word: ``pending``, ``running``, ``stopping``, ``stopped``, ``shutting-down`` or ``terminated``.
        kind: Its type.
        key: Name of the key pair that it was ordered with.
        token: By which its order can be repeated and is taken once.
        node: Its name in the parameters, by its tag.
        public_address: Empty while it has none.
        private_address: Likewise.
        volume: Id of its second disk; empty while it has none.
        zone: Its availability zone.
    """

    id: str
    state: str
    kind: str
    key: str
    token: str
    node: str
    public_address: str
    private_address: str
    volume: str
    zone: str

    @classmethod
    def from_libcloud(cls, found: Any) -> Instance:
        """Read what libcloud says of an instance.

        Raises:
            ValueError, KeyError, TypeError, AttributeError: It is not what it should be.
        """
        more: Mapping[str, Any] = found.extra
        volumes = {disk["device_name"]: disk["ebs"]["volume_id"] for disk in more["block_device_mapping"]}
        return cls(
            id=name(found.id),
            state=word(more["status"]),
            kind=name(more["instance_type"]),
            key=line(more["key_name"] or ""),
            token=line(more["client_token"] or ""),
            node=line(more["tags"].get(NODE) or ""),
            public_address=next((address(each) for each in found.public_ips), ""),
            private_address=next((address(each) for each in found.private_ips), ""),
            volume=name(volumes[SECOND_DISK]) if volumes.get(SECOND_DISK) else "",
            zone=line(more["availability"] or ""),
        )

    @property
    def ending(self) -> bool:
        """Whether it is gone, or goes and does not come back."""
        return self.state in ("shutting-down", "terminated")

    def second_disk(self, kind: Kind) -> str:
        """Return the path that the second disk has within the instance.

        On Nitro its number follows the order in which disks answer: only the volume's id, which it has for a serial
        number, is sure. Elsewhere the kernel has its own letters for the order's.
        """
        if not self.volume:
            return ""
        if kind.nvme:
            return f"/dev/disk/by-id/nvme-Amazon_Elastic_Block_Store_{self.volume.replace('-', '')}"
        return SECOND_DISK.replace("/sd", "/xvd")
