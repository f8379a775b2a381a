"""The simulated API methods for keys, instances, orders and tags."""

import base64
import binascii
import contextlib
import hashlib
import secrets
import threading
import time
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from datetime import UTC, datetime
from typing import Any

from swarmbook.providers.softlayer.simulator.account import Account, AccountFile
from swarmbook.providers.softlayer.simulator.auth import USERNAME, new_key
from swarmbook.providers.softlayer.simulator.catalog import Catalog
from swarmbook.providers.softlayer.simulator.faults import CALL_KINDS, Fault, FaultPlan, ServiceError, error_for_fault
from swarmbook.providers.softlayer.simulator.guests import Guest, guest_document
from swarmbook.providers.softlayer.simulator.machines import Machines, MachineStatus
from swarmbook.providers.softlayer.simulator.query import apply_mask, parse_mask, select

#: The root password of every instance. Tests use it to detect calls that request passwords.
ROOT_PASSWORD = "REHEARSAL-root-password"  # noqa: S105


@dataclass(frozen=True)
class Call:
    """A parsed API call.

    Args:
        name: Service and method without the prefix, such as ``Virtual_Guest::getObject``.
        id: ID of the target object.
        mask: The object mask, as text.
        limit: Maximum number of results, or 0 for all.
    """

    name: str
    id: int | None = None
    args: tuple[Any, ...] = ()
    mask: str = ""
    filter: Mapping[str, Any] = field(default_factory=dict)
    limit: int = 0
    offset: int = 0
    username: str = ""
    api_key: str = field(default="", repr=False)


@dataclass(frozen=True)
class CallResult:
    """The result of a call. For a list, ``total`` is the number of items before pagination."""

    value: Any
    total: int | None = None


class Cloud:
    """The simulated API of one account. Thread-safe.

    Args:
        machines: The backend that runs the instances.
        file: Stores the account, including its faults, so that it outlives this process.

    Attributes:
        api_key: The random API key of :data:`~swarmbook.providers.softlayer.simulator.auth.USERNAME`.
    """

    def __init__(
        self,
        machines: Machines,
        *,
        catalog: Catalog | None = None,
        faults: Iterable[Fault] = (),
        file: AccountFile | None = None,
    ) -> None:
        self.machines = machines
        self.catalog = catalog or Catalog()
        self.account = Account(faults=FaultPlan(faults))
        self.calls: list[Call] = []
        self.pause: Callable[[float], object] = time.sleep
        self.on_call: Callable[[Call], object] = lambda call: None
        self.api_key = new_key()
        self._lock = threading.RLock()
        self._file = file
        self._created: set[int] = set()
        self._removed: set[int] = set()
        self._handlers: dict[str, Callable[[Call], Any]] = {
            "Account::getObject": lambda call: {"id": 1, "companyName": "REHEARSAL (no account)"},
            "Account::getCurrentUser": lambda call: {"id": 1, "username": "REHEARSAL"},
            "Account::getSshKeys": lambda call: self._list_response(call, "sshKeys", list(self.keys.values())),
            "Account::getVirtualGuests": lambda call: self._list_response(call, "virtualGuests", self._documents()),
            "Account::getHourlyVirtualGuests": lambda call: self._list_response(
                call, "virtualGuests", [g for g in self._documents() if g["hourlyBillingFlag"]]
            ),
            "Account::getMonthlyVirtualGuests": lambda call: self._list_response(
                call, "virtualGuests", [g for g in self._documents() if not g["hourlyBillingFlag"]]
            ),
            "Account::getNetworkVlans": lambda call: self._list_response(call, "networkVlans", self._networks()),
            "Security_Ssh_Key::createObject": self._add_key,
            "Security_Ssh_Key::getObject": lambda call: self._masked(call, self._key_for(call)),
            "Security_Ssh_Key::deleteObject": lambda call: bool(self.keys.pop(int(self._key_for(call)["id"]))),
            "Virtual_Guest::getCreateObjectOptions": lambda call: self.catalog.options(),
            "Virtual_Guest::generateOrderTemplate": lambda call: self._template(call.args[0]),
            "Virtual_Guest::createObject": lambda call: self._order([call.args[0]])[0].receipt(),
            "Virtual_Guest::createObjects": lambda call: [guest.receipt() for guest in self._order(call.args[0])],
            "Virtual_Guest::getObject": lambda call: self._masked(call, self._document(self._guest_for(call))),
            "Virtual_Guest::getBlockDevices": lambda call: self._masked(
                call, self._document(self._guest_for(call))["blockDevices"]
            ),
            "Virtual_Guest::getBandwidthAllotmentDetail": lambda call: {},
            "Virtual_Guest::getBillingCycleBandwidthUsage": lambda call: [],
            "Virtual_Guest::getReverseDomainRecords": lambda call: [],
            "Virtual_Guest::setTags": lambda call: self._set_tags(self._guest_for(call), str(call.args[0])),
            "Virtual_Guest::powerOn": self._power_on,
            "Virtual_Guest::deleteObject": self._cancel,
            "Tag::setTags": lambda call: self._set_tags(self._guest_by_id(int(call.args[2])), str(call.args[0])),
            "Tag::getAttachedTagsForCurrentUser": lambda call: self._list_response(call, "", self._tags()),
            "Tag::getUnattachedTagsForCurrentUser": lambda call: self._list_response(call, "", []),
            "Tag::getReferences": self._tag_references,
            "Product_Order::verifyOrder": lambda call: {**self._with_current_prices(call.args[0]), "orderId": None},
            "Product_Order::placeOrder": self._place_order,
            "Product_Package::getAllObjects": lambda call: self._list_response(call, "", self.catalog.packages()),
            "Product_Package::getItems": lambda call: self._list_response(
                call, "items", [item.document() for item in self.catalog.items]
            ),
            "Product_Package::getActivePresets": lambda call: [],
            "Product_Package::getAccountRestrictedActivePresets": lambda call: [],
            "Product_Package::getRegions": lambda call: self.catalog.regions(),
            "Location::getDatacenters": lambda call: self._list_response(
                call, "", [self.catalog.datacenter(name) for name in self.catalog.datacenters]
            ),
            "Network_Pod::getAllObjects": lambda call: self._list_response(call, "", []),
        }

    def call(self, call: Call) -> CallResult:
        """Execute a call.

        Raises:
            ServiceError: The API returns an error.
            HttpFailure: An injected fault returns a bare HTTP error.
        """
        self._authenticate(call)
        with self._locked():
            self.calls.append(call)
            self.on_call(call)
            fault = self.faults.take(CALL_KINDS, call.name)
        if fault is not None and fault.kind == "slow":
            self.pause(fault.seconds)
        elif fault is not None and fault.kind != "lost-answer":
            raise error_for_fault(fault)
        handler = self._handlers.get(call.name)
        if handler is None:
            raise ServiceError("SoftLayer_Exception", f"REHEARSAL: {call.name} is not simulated.", 404)
        with self._locked():
            value = handler(call)
        if fault is not None and fault.kind == "lost-answer":
            self.pause(fault.seconds)
        return value if isinstance(value, CallResult) else CallResult(value)

    def _authenticate(self, call: Call) -> None:
        """Reject a call with wrong credentials, before it is recorded or consumes a fault."""
        key_matches = secrets.compare_digest(call.api_key.encode(), self.api_key.encode())
        if not key_matches or call.username not in (USERNAME, "apikey"):
            raise ServiceError("SoftLayer_Exception_InvalidApiToken", "Invalid API token.", 401)

    @contextlib.contextmanager
    def _locked(self) -> Iterator[None]:
        """Lock the account, and reload it if it is stored in a file."""
        with self._lock:
            if self._file is None:
                yield
                return
            with self._file.locked() as self.account:
                yield

    @property
    def keys(self) -> dict[int, dict[str, Any]]:
        """The account's SSH keys by id."""
        return self.account.keys

    @property
    def guests(self) -> dict[int, Guest]:
        """The account's instances by ID."""
        return self.account.guests

    @property
    def faults(self) -> FaultPlan:
        """The pending faults."""
        return self.account.faults

    # -- responses ---------------------------------------------------------------------------------------------

    def _list_response(self, call: Call, key: str, items: list[dict[str, Any]]) -> CallResult:
        """Return a list response after filtering, sorting, paginating and masking.

        ``key`` is the top-level property of an Account filter, such as ``sshKeys``.
        """
        criteria = call.filter.get(key, {}) if key else call.filter
        matching = select(items, criteria)
        page = matching[call.offset : call.offset + call.limit if call.limit else None]
        return CallResult([self._masked(call, item) for item in page], len(matching))

    @staticmethod
    def _masked(call: Call, value: Any) -> Any:
        return apply_mask(value, parse_mask(call.mask) if call.mask else None)

    # -- keys --------------------------------------------------------------------------------------------------

    def _add_key(self, call: Call) -> dict[str, Any]:
        template = call.args[0]
        text = str(template.get("key", "")).strip()
        label = str(template.get("label", ""))
        try:
            body = base64.b64decode(text.split()[1], validate=True)
        except IndexError, binascii.Error:
            raise ServiceError("SoftLayer_Exception_Public", "REHEARSAL: invalid public SSH key.") from None
        digest = hashlib.md5(body, usedforsecurity=False).hexdigest()
        fingerprint = ":".join(digest[index : index + 2] for index in range(0, 32, 2))
        if any(key["fingerprint"] == fingerprint for key in self.keys.values()):
            raise ServiceError("SoftLayer_Exception_Public", "SSH Key already exists.")
        id = self._next_id()
        key: dict[str, Any] = {
            "id": id,
            "label": label,
            "key": text,
            "fingerprint": fingerprint,
            "notes": str(template.get("notes") or ""),
            "createDate": _now(),
        }
        self.keys[id] = key
        return dict(key)

    def _key_for(self, call: Call) -> dict[str, Any]:
        if call.id not in self.keys:
            raise _not_found("SoftLayer_Security_Ssh_Key", call.id)
        return self.keys[call.id]

    # -- instances ---------------------------------------------------------------------------------------------

    def _guest_for(self, call: Call) -> Guest:
        return self._guest_by_id(call.id)

    def _guest_by_id(self, id: int | None) -> Guest:
        self._forget_removed()
        if id not in self.guests:
            raise _not_found("SoftLayer_Virtual_Guest", id)
        self._sync_machine(self.guests[id])
        return self.guests[id]

    def _condition(self, guest: Guest) -> MachineStatus:
        self._sync_machine(guest)
        condition = self.machines.condition(guest.id)
        progress = (time.time() - guest.ordered) / self.account.up_s if self.account.up_s else 1.0
        if progress < 1 and not guest.ending and not guest.ready:
            # Report boot stages until up_s has passed, even if the machine is already running.
            if progress < 0.5:
                return MachineStatus(transaction="Assign Host")
            return MachineStatus(
                transaction="Setup Operating System",
                public_address=condition.public_address,
                private_address=condition.private_address,
            )
        if condition.running and not guest.never_up and not guest.ready:
            guest.ready = _now()
        return condition

    def _sync_machine(self, guest: Guest) -> None:
        """Create or remove the guest's machine, in case another process died while creating or removing it."""
        if guest.ending:
            if guest.id not in self._removed:
                self.machines.start_removing(guest.id)
                self._removed.add(guest.id)
        elif guest.id not in self._created:
            disks = [
                int(disk["diskImage"]["capacity"])
                for disk in guest.spec.get("blockDevices") or []
                if disk["device"] == "2"
            ]
            keys = tuple(
                self.keys[key["id"]]["key"] for key in guest.spec.get("sshKeys") or [] if key["id"] in self.keys
            )
            user_data = "".join(str(data["value"]) for data in guest.spec.get("userData") or [])
            self.machines.start_creating(
                guest.id,
                fqdn=guest.fqdn,
                public_keys=keys,
                second_disk_gb=disks[0] if disks else 0,
                user_data=user_data,
            )
            self._created.add(guest.id)

    def _forget_removed(self) -> None:
        for guest in list(self.guests.values()):
            if guest.ending and self._condition(guest).gone:
                del self.guests[guest.id]

    def _document(self, guest: Guest) -> dict[str, Any]:
        return guest_document(
            guest, condition=self._condition(guest), catalog=self.catalog, keys=self.keys, password=ROOT_PASSWORD
        )

    def _documents(self) -> list[dict[str, Any]]:
        self._forget_removed()
        return [self._document(guest) for guest in self.guests.values()]

    def _networks(self) -> list[dict[str, Any]]:
        found = self.catalog.networks()
        for vlan in found:
            vlan["virtualGuestCount"] = sum(
                guest.spec["datacenter"]["name"] == vlan["datacenter"]["name"] for guest in self.guests.values()
            )
        return found

    def _order(self, specs: Iterable[Mapping[str, Any]]) -> list[Guest]:
        """Order instances atomically: if one specification is invalid, none is ordered."""
        checked = [(spec, self.catalog.prices_for(spec)) for spec in specs]
        for spec, _ in checked:
            for key in spec.get("sshKeys") or []:
                if key["id"] not in self.keys:
                    raise _not_found("SoftLayer_Security_Ssh_Key", key["id"])
        guests = []
        for spec, prices in checked:
            guest = Guest(id=self._next_id(), spec=dict(spec), prices=prices, created=_now(), ordered=time.time())
            guest.never_up = self.faults.take(("never-up",), guest.hostname) is not None
            guest.no_private_address = self.faults.take(("no-private-address",), guest.hostname) is not None
            self.guests[guest.id] = guest
            self._sync_machine(guest)
            guests.append(guest)
        return guests

    def _set_tags(self, guest: Guest, tags: str) -> bool:
        guest.tags = [tag.strip() for tag in tags.split(",") if tag.strip()]
        return True

    def _tags(self) -> list[dict[str, Any]]:
        names = sorted({tag for guest in self.guests.values() for tag in guest.tags})
        tags = []
        for index, name in enumerate(names, 1):
            references = sum(name in guest.tags for guest in self.guests.values())
            tags.append({"id": index, "name": name, "referenceCount": references})
        return tags

    def _tag_references(self, call: Call) -> CallResult:
        name = next((tag["name"] for tag in self._tags() if tag["id"] == call.id), None)
        found = [
            {"id": g.id, "resourceTableId": g.id, "tagType": {"keyName": "GUEST"}}
            for g in self.guests.values()
            if name in g.tags
        ]
        return self._list_response(call, "", found)

    def _power_on(self, call: Call) -> bool:
        self.machines.power_on(self._guest_for(call).id)
        return True

    def _cancel(self, call: Call) -> bool:
        guest = self._guest_for(call)
        guest.ending = True
        self._sync_machine(guest)
        return True

    # -- orders by template, as slcli places them --------------------------------------------------------------

    def _template(self, spec: Mapping[str, Any]) -> dict[str, Any]:
        prices = self.catalog.prices_for(spec)
        return {
            "complexType": "SoftLayer_Container_Product_Order_Virtual_Guest",
            "packageId": 46,
            "location": str(self.catalog.datacenter(spec["datacenter"]["name"])["id"]),
            "quantity": 1,
            "useHourlyPricing": bool(spec.get("hourlyBillingFlag")),
            "prices": prices,
            "virtualGuests": [{key: value for key, value in spec.items() if key != "userData" and value is not None}],
        }

    def _with_current_prices(self, order: Mapping[str, Any]) -> dict[str, Any]:
        return {
            **order,
            "prices": [price for spec in order["virtualGuests"] for price in self.catalog.prices_for(spec)],
        }

    def _place_order(self, call: Call) -> dict[str, Any]:
        order = self._with_current_prices(call.args[0])
        guests = self._order(order["virtualGuests"])
        details = {**order, "virtualGuests": [guest.receipt() for guest in guests]}
        return {"orderId": self._next_id(), "orderDate": _now(), "orderDetails": details}

    def _next_id(self) -> int:
        self.account.last_id += 1
        return self.account.last_id


def _now() -> str:
    return datetime.now(UTC).isoformat(timespec="seconds")


def _not_found(kind: str, id: object) -> ServiceError:
    return ServiceError("SoftLayer_Exception_ObjectNotFound", f"Unable to find object with id of '{id}'. ({kind})", 404)
