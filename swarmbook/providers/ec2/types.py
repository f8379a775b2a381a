"""Types for EC2 requests and responses."""

import shlex
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from swarmbook.ssh.probe import address, line, name, word

#: Tags that identify a cluster's instances. ``Name`` is only for display, because users may change it.
CLUSTER_TAG = "swarmbook-cluster"
NODE_TAG = "swarmbook-node"
#: Device name of the second disk in an order. For its path inside the instance, see :meth:`Instance.second_disk`.
SECOND_DISK = "/dev/sdf"
ALL_PROTOCOLS = "-1"


@dataclass(frozen=True)
class InstanceType:
    """An EC2 instance type, such as ``t3.medium``.

    Args:
        nvme: Whether its disks appear as NVMe devices, as on Nitro.
        architectures: The supported CPU architectures, in EC2's names.
    """

    name: str
    cpus: int
    memory_mb: int
    nvme: bool
    architectures: tuple[str, ...]


@dataclass(frozen=True)
class Image:
    """A machine image.

    ``architecture`` is a value such as ``x86_64`` or ``arm64``.
    """

    id: str
    name: str
    root_device: str
    architecture: str


@dataclass(frozen=True)
class Subnet:
    """A subnet, with its availability zone, its VPC and its address range."""

    id: str
    zone: str
    vpc: str
    cidr: str


@dataclass(frozen=True)
class Rule:
    """An inbound rule of a security group.

    Args:
        protocol: ``tcp``, ``udp``, ``icmp``, a protocol number, or ``ALL_PROTOCOLS``.
        from_port: The first port; 0 for protocols other than TCP and UDP.
        source: An IPv4 range, or the ID of a group or of a prefix list.
    """

    protocol: str
    from_port: int
    to_port: int
    source: str

    @property
    def is_range(self) -> bool:
        return "/" in self.source

    @property
    def is_prefix_list(self) -> bool:
        return self.source.startswith("pl-")

    def covers(self, protocol: str, port: int) -> bool:
        return self.protocol == ALL_PROTOCOLS or (self.protocol == protocol and self.from_port <= port <= self.to_port)


@dataclass(frozen=True)
class SecurityGroup:
    """A security group with its inbound rules."""

    id: str
    name: str
    rules: frozenset[Rule]


@dataclass(frozen=True)
class Spec:
    """The specification of an instance to order.

    Args:
        subnet: Subnet ID. If empty, EC2 chooses a subnet of the default VPC.
        groups: Security group IDs. If empty, the VPC's default group applies.
        assign_public_ip: Whether to request a public address even if the subnet does not assign one by default.
        disks_gb: Sizes of the system disk and the second disk.
        encrypted: Whether to encrypt both disks. If false, the image and the account's default decide.
    """

    cluster: str
    node: str
    image: Image
    instance_type: str
    key_name: str
    subnet: str
    groups: tuple[str, ...]
    assign_public_ip: bool
    disks_gb: tuple[int, int]
    disk_type: str
    encrypted: bool

    @property
    def tags(self) -> dict[str, str]:
        """The tags that the instance is created with."""
        return {"Name": f"{self.cluster}-{self.node}", CLUSTER_TAG: self.cluster, NODE_TAG: self.node}

    def disks(self) -> list[dict[str, Any]]:
        """Return the block device mappings. Both disks are deleted when the instance is terminated."""
        options = {"VolumeType": self.disk_type, "DeleteOnTermination": "true"}
        if self.encrypted:  # EC2 rejects Encrypted=false for an encrypted image
            options["Encrypted"] = "true"
        return [
            {"DeviceName": device, "Ebs": {"VolumeSize": size, **options}}
            for device, size in zip((self.image.root_device, SECOND_DISK), self.disks_gb)
        ]

    def cli_command(self, region: str, token: str) -> str:
        """Return the equivalent AWS CLI command for this order."""
        disks = []
        for disk in self.disks():
            ebs = ",".join(f"{key}={value}" for key, value in disk["Ebs"].items())
            disks.append(f"DeviceName={disk['DeviceName']},Ebs={{{ebs}}}")
        tags = ",".join(f"{{Key={key},Value={value}}}" for key, value in self.tags.items())
        command = [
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
        command += ["--instance-type", self.instance_type, "--key-name", self.key_name]
        command += ["--subnet-id", self.subnet] if self.subnet else []
        command += ["--security-group-ids", *self.groups] if self.groups else []
        command += ["--associate-public-ip-address"] if self.assign_public_ip else []
        command += ["--block-device-mappings", *disks, "--tag-specifications", f"ResourceType=instance,Tags=[{tags}]"]
        return shlex.join(command)


@dataclass(frozen=True)
class Instance:
    """An existing EC2 instance. Addresses are empty until they are assigned.

    Args:
        state: ``pending``, ``running``, ``stopping``, ``stopped``, ``shutting-down`` or ``terminated``.
        key_name: Name of the SSH key pair that it was ordered with.
        node: Node name, from its tag.
        second_disk_volume: The volume ID, or empty if none is attached yet.
        groups: Security group IDs.
    """

    id: str
    state: str
    instance_type: str
    key_name: str
    client_token: str
    node: str
    public_address: str
    private_address: str
    second_disk_volume: str
    zone: str
    groups: tuple[str, ...]

    @classmethod
    def from_libcloud(cls, libcloud_node: Any) -> Instance:
        """Convert a libcloud node. Malformed data raises ValueError, KeyError, TypeError or AttributeError."""
        extra: Mapping[str, Any] = libcloud_node.extra
        volumes = {disk["device_name"]: disk["ebs"]["volume_id"] for disk in extra["block_device_mapping"]}
        return cls(
            id=name(libcloud_node.id),
            state=word(extra["status"]),
            instance_type=name(extra["instance_type"]),
            key_name=line(extra["key_name"] or ""),
            client_token=line(extra["client_token"] or ""),
            node=line(extra["tags"].get(NODE_TAG) or ""),
            public_address=next((address(each) for each in libcloud_node.public_ips), ""),
            private_address=next((address(each) for each in libcloud_node.private_ips), ""),
            second_disk_volume=name(volumes[SECOND_DISK]) if volumes.get(SECOND_DISK) else "",
            zone=line(extra["availability"] or ""),
            groups=tuple(name(group["group_id"]) for group in extra["groups"]),
        )

    @property
    def terminating(self) -> bool:
        """Whether the instance is shutting down or already terminated."""
        return self.state in ("shutting-down", "terminated")

    def second_disk(self, kind: InstanceType) -> str:
        """Return the device path of the second disk inside the instance.

        On Nitro, NVMe devices are numbered in the order in which they respond, so only the serial number (the volume
        ID) is reliable. On other instances, the kernel renames ``/dev/sd*`` to ``/dev/xvd*``.
        """
        if not self.second_disk_volume:
            return ""
        if kind.nvme:
            return f"/dev/disk/by-id/nvme-Amazon_Elastic_Block_Store_{self.second_disk_volume.replace('-', '')}"
        return SECOND_DISK.replace("/sd", "/xvd")
