"""Types for SoftLayer requests and responses."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Any

from swarmbook.base.sanitize import sanitize_text
from swarmbook.ssh.probe import address, number

#: The maximum length of a text field.
_MAX_TEXT_LENGTH = 4096
#: The maximum number of tags, keys or user data entries of an instance.
_MAX_ENTRIES = 1000


def parse_text(text: object) -> str:
    """Sanitize a text field from the API. Any user of the account can set many of these fields."""
    clean = sanitize_text(str(text))
    if len(clean) > _MAX_TEXT_LENGTH:
        raise ValueError(f"text too long ({len(clean)} characters): {clean[:80]!r}")
    return clean


def parse_price(text: object) -> float:
    """Parse a price in dollars."""
    value = float(str(text))
    if not 0 <= value < 1e7:
        raise ValueError(f"invalid price: {value}")
    return value


def _parse_id(id: object) -> int:
    return number(str(id))


def _parse_list(value: object) -> list[Any]:
    entries: list[Any] = list(value or ())  # type: ignore[call-overload]
    if len(entries) > _MAX_ENTRIES:
        raise ValueError(f"too many entries for one instance: {len(entries)}")
    return entries


@dataclass(frozen=True)
class Spec:
    """The specification of an instance to order.

    Args:
        datacenter: Short name, such as ``dal10``.
        os_code: Reference code of the operating system.
        hourly: Whether billing is hourly rather than monthly.
        local_disk: Whether the disks are local rather than on the SAN.
        disks_gb: Disk sizes, starting with the system disk.
        public_vlan: VLAN ID (not the VLAN number), or 0 to let SoftLayer choose.
        private_vlan: VLAN ID, or 0 to let SoftLayer choose.
        mark: User data that identifies the cluster. It is set with the order, whereas tags need a second call.
    """

    hostname: str
    domain: str
    datacenter: str
    os_code: str
    cpus: int
    memory_mb: int
    hourly: bool
    local_disk: bool
    disks_gb: tuple[int, ...]
    nic_mbps: int
    public_vlan: int
    private_vlan: int
    mark: str

    @property
    def fqdn(self) -> str:
        """The fully qualified domain name."""
        return f"{self.hostname}.{self.domain}"

    def arguments(self, key_ids: Iterable[int] = ()) -> dict[str, Any]:
        """Return the arguments for ``VSManager.create_instance``, which silently ignores unknown names."""
        arguments: dict[str, Any] = {
            "hostname": self.hostname,
            "domain": self.domain,
            "datacenter": self.datacenter,
            "os_code": self.os_code,
            "cpus": self.cpus,
            "memory": self.memory_mb,
            "hourly": self.hourly,
            "local_disk": self.local_disk,
            "disks": [str(size) for size in self.disks_gb],
            "nic_speed": self.nic_mbps,
            "ssh_keys": list(key_ids),
            "userdata": self.mark,
        }
        vlans = {"public_vlan": self.public_vlan, "private_vlan": self.private_vlan}
        return {**arguments, **{name: id for name, id in vlans.items() if id}}

    def describe(self) -> str:
        """Describe the specification in one line, for display."""
        disks = " + ".join(str(size) for size in self.disks_gb)
        return (
            f"{self.cpus} cores, {self.memory_mb} MB, {self.os_code}, "
            f"{disks} GB {'local' if self.local_disk else 'SAN'}, {self.nic_mbps} Mbps, "
            f"{self.datacenter}, {'hourly' if self.hourly else 'monthly'}"
        )


@dataclass(frozen=True)
class Instance:
    """An existing SoftLayer instance. Addresses are empty until they are assigned.

    Args:
        provisioned: Whether the initial provisioning has finished.
        power: ``RUNNING`` or ``HALTED``.
        transaction: Name of the active transaction, or empty if there is none.
        marks: The user data of its order.
        keys: Fingerprints of the SSH keys that it was ordered with.
    """

    id: int
    hostname: str
    domain: str
    public_address: str
    private_address: str
    provisioned: bool
    power: str
    transaction: str
    tags: tuple[str, ...]
    marks: tuple[str, ...]
    keys: tuple[str, ...] = ()

    @classmethod
    def from_json(cls, entry: Mapping[str, Any]) -> Instance:
        """Parse an API object. Malformed data raises ValueError, KeyError, TypeError or AttributeError."""
        public = entry.get("primaryIpAddress") or ""
        private = entry.get("primaryBackendIpAddress") or ""
        status = (entry.get("activeTransaction") or {}).get("transactionStatus") or {}
        busy = "busy" if entry.get("activeTransaction") else ""
        return cls(
            id=_parse_id(entry["id"]),
            hostname=parse_text(entry.get("hostname", "")),
            domain=parse_text(entry.get("domain", "")),
            public_address=address(public) if public else "",
            private_address=address(private) if private else "",
            provisioned=bool(entry.get("provisionDate")),
            power=parse_text((entry.get("powerState") or {}).get("keyName", "")),
            transaction=parse_text(status.get("friendlyName") or status.get("name") or busy),
            tags=tuple(parse_text(reference["tag"]["name"]) for reference in _parse_list(entry.get("tagReferences"))),
            marks=tuple(parse_text(data.get("value", "")) for data in _parse_list(entry.get("userData"))),
            keys=tuple(parse_text(key.get("fingerprint", "")) for key in _parse_list(entry.get("sshKeys"))),
        )

    @property
    def fqdn(self) -> str:
        """The fully qualified domain name."""
        return f"{self.hostname}.{self.domain}"


@dataclass(frozen=True)
class AccountKey:
    """A public SSH key that is registered in the account."""

    id: int
    label: str
    fingerprint: str
    text: str
    notes: str

    @classmethod
    def from_json(cls, entry: Mapping[str, Any]) -> AccountKey:
        """Parse an API object. Malformed data raises ValueError, KeyError, TypeError or AttributeError."""
        return cls(
            id=_parse_id(entry["id"]),
            label=parse_text(entry["label"]),
            fingerprint=parse_text(entry.get("fingerprint", "")),
            text=parse_text(entry.get("key", "")),
            notes=parse_text(entry.get("notes") or ""),
        )


@dataclass(frozen=True)
class Offering:
    """The datacenters and operating systems that the account can order."""

    datacenters: tuple[str, ...]
    systems: tuple[str, ...]


@dataclass(frozen=True)
class Price:
    """The hourly or monthly price of one instance, in dollars."""

    hourly: float
    monthly: float
