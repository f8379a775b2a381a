"""A simulated instance."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from swarmbook.providers.softlayer.simulator.catalog import Catalog
from swarmbook.providers.softlayer.simulator.machines import MachineStatus


@dataclass
class Guest:
    """The stored state of an instance.

    Args:
        spec: The template passed to ``Virtual_Guest::createObject``.
        created: Order time, in the API's format.
        ordered: Order time, as a Unix timestamp.
        ready: Time at which it first ran, or empty if it has not run yet.
        never_up: Injected fault: the instance never finishes booting.
        no_private_address: Injected fault: the instance gets no private address.
        ending: Whether it was cancelled.
    """

    id: int
    spec: Mapping[str, Any]
    prices: Sequence[Mapping[str, Any]]
    created: str
    ordered: float
    ready: str = ""
    tags: list[str] = field(default_factory=list)
    never_up: bool = False
    no_private_address: bool = False
    ending: bool = False

    @property
    def hostname(self) -> str:
        """The hostname without the domain."""
        return str(self.spec["hostname"])

    @property
    def fqdn(self) -> str:
        """The fully qualified domain name."""
        return f"{self.hostname}.{self.spec['domain']}"

    def receipt(self) -> dict[str, Any]:
        """Return the instance's entry in an order receipt."""
        return {
            "id": self.id,
            "globalIdentifier": f"rehearsal-{self.id}",
            "fullyQualifiedDomainName": self.fqdn,
            "hostname": self.hostname,
            "createDate": self.created,
        }


def guest_document(
    guest: Guest, condition: MachineStatus, catalog: Catalog, keys: Mapping[int, Mapping[str, Any]], password: str
) -> dict[str, Any]:
    """Return the instance's full API object, before masking. Like the real API, it omits unset properties.

    ``password`` is the root password, which the client's default masks request.
    """
    spec = guest.spec
    running = condition.running and not guest.never_up
    transaction = "Setup Operating System" if guest.never_up and not condition.transaction else condition.transaction
    power = ("RUNNING", "Running") if running else ("HALTED", "Halted")
    disks = list(spec.get("blockDevices") or [])
    code = str(spec.get("operatingSystemReferenceCode", ""))
    software = {
        "manufacturer": "REHEARSAL",
        "name": code.partition("_")[0].capitalize(),
        "version": code,
        "referenceCode": code,
    }
    vlans = [v for v in catalog.networks() if v["datacenter"]["name"] == spec["datacenter"]["name"]]
    monthly = sum(float(price["recurringFee"] or 0) for price in guest.prices)
    document: dict[str, Any] = {
        **guest.receipt(),
        "domain": spec["domain"],
        "modifyDate": guest.created,
        "provisionDate": guest.ready,
        "notes": "REHEARSAL: nothing was rented",
        "maxCpu": spec.get("startCpus"),
        "maxMemory": spec.get("maxMemory"),
        "localDiskFlag": bool(spec.get("localDiskFlag")),
        "hourlyBillingFlag": bool(spec.get("hourlyBillingFlag")),
        "privateNetworkOnlyFlag": bool(spec.get("privateNetworkOnlyFlag")),
        "dedicatedAccountHostOnlyFlag": False,
        "transientGuestFlag": False,
        "primaryIpAddress": condition.public_address or None,
        "primaryBackendIpAddress": None if guest.no_private_address else condition.private_address or None,
        "powerState": {"keyName": power[0], "name": power[1]},
        "lastKnownPowerState": {"keyName": power[0], "name": power[1]},
        "status": {"keyName": "ACTIVE", "name": "Active"},
        "deviceStatus": {"name": "Running" if running else "Provisioning"},
        "datacenter": catalog.datacenter(spec["datacenter"]["name"]),
        "networkComponents": [
            {
                "id": guest.id * 10 + port,
                "name": "eth",
                "port": port,
                "maxSpeed": (spec.get("networkComponents") or [{"maxSpeed": 100}])[0]["maxSpeed"],
                "securityGroupBindings": [],
            }
            for port in (0, 1)
        ],
        "blockDevices": [
            {
                "id": guest.id * 10 + int(disk["device"]),
                "device": disk["device"],
                "mountType": "Disk",
                "diskImage": {
                    "capacity": int(disk["diskImage"]["capacity"]),
                    "units": "GB",
                    "description": f"REHEARSAL disk {disk['device']}",
                },
            }
            for disk in disks
        ],
        "operatingSystem": {
            "passwords": [{"username": "root", "password": password}],
            "softwareLicense": {"softwareDescription": software},
        },
        "softwareComponents": [
            {
                "passwords": [{"username": "root", "password": password}],
                "softwareLicense": {"softwareDescription": software},
            }
        ],
        "userData": [dict(data) for data in spec.get("userData") or []],
        "tagReferences": [
            {"id": guest.id * 10 + index, "tag": {"id": index, "name": tag}} for index, tag in enumerate(guest.tags)
        ],
        "networkVlans": vlans,
        "sshKeys": [keys[key["id"]] for key in spec.get("sshKeys") or [] if key["id"] in keys],
        "billingItem": {
            "id": guest.id + 5_000_000,
            "nextInvoiceTotalRecurringAmount": monthly,
            "nextInvoiceChildren": [],
            "orderItem": {
                "id": guest.id + 6_000_000,
                "order": {"id": guest.id + 7_000_000, "userRecord": {"username": "REHEARSAL"}},
            },
        },
    }
    if transaction:
        document["activeTransaction"] = {
            "id": guest.id + 8_000_000,
            "transactionStatus": {"name": transaction.upper().replace(" ", "_"), "friendlyName": transaction},
        }
    return {key: value for key, value in document.items() if value is not None}
