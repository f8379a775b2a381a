"""The adapter for the EC2 API, through libcloud.

All but an order may be said twice, and is, when the network, the rate limit or the service fails. An order may have
been taken although its answer was lost, which is what :class:`OrderUncertain` says.
"""

from __future__ import annotations

import base64
import contextlib
import re
import time
from collections.abc import Callable, Iterator, Sequence
from functools import cache
from types import SimpleNamespace
from typing import Any, TypeVar
from urllib.parse import urlsplit

from swarmbook.base.codes import Code
from swarmbook.base.errors import OrderUncertain, ProviderError, UsageError
from swarmbook.base.secrets import mask
from swarmbook.base.translate import foreign
from swarmbook.net.http import bound
from swarmbook.providers.ec2.credentials import credentials
from swarmbook.providers.ec2.types import CLUSTER, Image, Instance, Kind, Spec, Subnet
from swarmbook.ssh.probe import device, line, name, number, understood

T = TypeVar("T")
_PAUSES_S = (0.5, 1.0, 2.0, 4.0, 8.0)
_HERE = "127.0.0.1", "localhost", "::1"
#: EC2's own word for what went wrong, as libcloud passes it on: before the first colon.
_CODE = re.compile(r"\b([A-Z][A-Za-z]+(?:\.[A-Za-z]+)*): ")
_NAMESPACE = re.compile(r' xmlns="[^"]*"')
_CREDENTIALS = ("AuthFailure", "InvalidClientTokenId", "SignatureDoesNotMatch", "RequestExpired", "ExpiredToken")
_LIMITED = ("RequestLimitExceeded", "Throttling")
#: For instances before Nitro, and for services without consoles.
_NOT_TOLD = ("UnsupportedOperation", "InvalidAction", "UnknownOperation")
#: What to do about a refusal, by how its code begins.
_NEXT = {
    "InvalidAMIID": "correct ec2_image in the parameters; image IDs differ between regions",
    "InvalidInstanceType": "correct ec2_type in the parameters; some instance types are not available in every region",
    "InvalidSubnet": "correct ec2_subnet or ec2_subnets in the parameters; the subnets must be in ec2_region",
    "InvalidGroup": "correct ec2_security_groups in the parameters; the groups must be in the subnet's VPC",
    "VcpuLimitExceeded": "request a higher quota from AWS (Service Quotas, Amazon EC2), or choose a smaller ec2_type; then run again",
    "InstanceLimitExceeded": "request a higher quota from AWS (Service Quotas, Amazon EC2), or use fewer nodes; then run again",
    "Insufficient": "EC2 has no capacity in that zone: choose another ec2_type, or ec2_subnets in other zones; or run again later",
    "UnauthorizedOperation": "grant these credentials the permissions listed in docs/rented-machines.md, then run again",
    "OperationNotPermitted": (
        "if termination protection is on, turn it off: "
        "aws ec2 modify-instance-attribute --no-disable-api-termination --instance-id ID"
    ),
}


def installed() -> str:
    """Return the version of libcloud.

    Raises:
        UsageError: It is not installed.
    """
    try:
        import libcloud
    except ImportError as error:
        raise UsageError(
            "the Python package for the EC2 provider is not installed",
            where="apache-libcloud",
            seen=str(error),
            next="pip install 'swarmbook[ec2]'",
        ) from None
    return str(libcloud.__version__)


class Ec2Api:
    """The calls that the provider makes.

    Args:
        region: Such as ``eu-central-1``.
        endpoint: URL of the service; empty: Amazon's in that region.
        timeout_s: Seconds that a single call may take.
        sleep: Pauses between tries.

    Raises:
        UsageError: libcloud is not installed, there are no credentials, or the endpoint must not get them.
    """

    def __init__(
        self, region: str, endpoint: str = "", *, timeout_s: float = 60, sleep: Callable[[float], None] = time.sleep
    ) -> None:
        installed()
        self.region = region
        # libcloud knows the regions of some years ago; their names follow from a rule.
        self.endpoint = endpoint or f"https://ec2.{region}.amazonaws.com{'.cn' if region.startswith('cn-') else ''}"
        self._address = urlsplit(self.endpoint)
        if self._address.scheme != "https" and self._address.hostname not in _HERE:
            raise UsageError(
                "the endpoint does not use HTTPS, so its responses could be read or modified in transit",
                where=f"ec2_endpoint {self.endpoint}",
                wanted="https://",
                next="correct ec2_endpoint",
                code=Code.CLEARTEXT_REFUSED,
            )
        self._who = credentials()
        self._timeout_s = timeout_s
        self._sleep = sleep

    @contextlib.contextmanager
    def _driver(self) -> Iterator[Any]:
        """Open a separate connection for each call.

        A libcloud connection holds per-request state, and several threads make calls concurrently.
        """
        from libcloud.compute.drivers.ec2 import EC2NodeDriver

        host = self._address.hostname or ""
        driver = EC2NodeDriver(
            self._who.key,
            self._who.secret,
            secure=self._address.scheme == "https",
            host=f"[{host}]" if ":" in host else host,
            port=self._address.port,
            token=self._who.token or None,
            signature_version="4",
            timeout=self._timeout_s,
        )
        driver.connection.responseCls = _answers()
        driver.region_name = self.region
        driver.path = self._address.path or "/"
        session = driver.connection.connection.session
        bound(session)
        session.trust_env = host not in _HERE  # no proxy for what is on this computer
        try:
            yield driver
        finally:
            session.close()

    # -- looking -----------------------------------------------------------------------------------------------

    def image(self, id: str) -> Image:
        """Look an image up.

        Raises:
            ProviderError: The region has none of that id.
        """
        found = self._described(f"the image {id}", "DescribeImages", {"ImageId.1": id}, "imagesSet/item")
        with self._understood():
            return Image(
                name(found("imageId")),
                line(found("name")),
                device(found("rootDeviceName")),
                line(found("architecture")),
            )

    def kind(self, type: str) -> Kind:
        """Look a type of instance up.

        Raises:
            ProviderError: The region has none of that name.
        """
        asked = {"InstanceType.1": type}
        found = self._described(f"the type {type}", "DescribeInstanceTypes", asked, "instanceTypeSet/item")
        with self._understood():
            cpus, memory = number(found("vCpuInfo/defaultVCpus")), number(found("memoryInfo/sizeInMiB"))
            nvme = found("ebsInfo/nvmeSupport") == "required"
            architectures = line(found("processorInfo/supportedArchitectures/item")).split()
            return Kind(name(found("instanceType")), cpus, memory, nvme, tuple(architectures))

    def subnets(self, ids: Sequence[str]) -> list[Subnet]:
        """Look up subnets by ID; without IDs, list the default subnets of the region.

        The default subnets are optional: the list is empty if the credentials or the service do not allow the call.

        Raises:
            ProviderError: The region lacks one of the IDs.
        """
        asked = {f"SubnetId.{place}": id for place, id in enumerate(ids, 1)} or _filter("default-for-az", "true")
        found = self._items("the subnets", "DescribeSubnets", asked, "subnetSet/item", optional=not ids)
        with self._understood():
            return [
                Subnet(*(name(_text(each, key)) for key in ("subnetId", "availabilityZone", "vpcId"))) for each in found
            ]

    def zones(self, type: str) -> set[str]:
        """List the availability zones that offer an instance type.

        The result is empty if the credentials or the service do not allow the call.
        """
        asked = {"LocationType": "availability-zone", **_filter("instance-type", type)}
        action, path = "DescribeInstanceTypeOfferings", "instanceTypeOfferingSet/item"
        return {
            _text(each, "location") for each in self._items(f"the zones of {type}", action, asked, path, optional=True)
        }

    def instances(self, cluster: str) -> list[Instance]:
        """List the instances that carry a cluster's tag, also those that ended lately, in the order of their ids."""
        found = self._ask("the account's instances", lambda ec2: ec2.list_nodes(ex_filters={f"tag:{CLUSTER}": cluster}))
        with self._understood():
            return sorted((Instance.from_libcloud(each) for each in found), key=lambda instance: instance.id)

    def console(self, id: str) -> str:
        """Return what an instance has written on its console so far; empty where EC2 does not tell it at any time."""
        asked = {"Action": "GetConsoleOutput", "InstanceId": id, "Latest": "true"}

        def read(ec2: Any) -> str:
            try:
                return _text(ec2.connection.request(ec2.path, params=asked).object, "output")
            except Exception as error:
                if _code(error) in _NOT_TOLD:
                    return ""
                raise

        written = self._ask(f"the console of {id}", read)
        with self._understood():
            return base64.b64decode(written).decode("utf-8", "replace")

    def has_key(self, label: str) -> bool:
        """Tell whether a key pair of this name is registered."""
        return label in [key.name for key in self._ask("the account's SSH keys", lambda ec2: ec2.list_key_pairs())]

    def _described(self, what: str, action: str, asked: dict[str, str], path: str) -> Callable[[str], str]:
        """Ask for one thing that libcloud has no call for; return what reads its fields."""
        found = self._items(what, action, asked, path)
        with self._understood():
            if not found:
                raise ValueError(f"{what}: missing from the response")
            return lambda field: _text(found[0], field)

    def _items(self, what: str, action: str, asked: dict[str, str], path: str, *, optional: bool = False) -> list[Any]:
        """Call an action and return the XML elements at a path.

        An ``optional`` call that is not allowed returns no elements.
        """

        def read(ec2: Any) -> list[Any]:
            try:
                answer = ec2.connection.request(ec2.path, params={"Action": action, **asked}).object
            except Exception as error:
                if optional and _code(error) in ("UnauthorizedOperation", *_NOT_TOLD):
                    return []
                raise
            return list(answer.findall(_path(path)))

        return self._ask(what, read)

    def _understood(self) -> contextlib.AbstractContextManager[None]:
        return understood("EC2", f"check that {self.endpoint} is the correct API endpoint, then run again")

    # -- writing -----------------------------------------------------------------------------------------------

    def register_key(self, public: str, label: str) -> None:
        """Register a public SSH key."""
        self._ask(f"registering the SSH key {label}", lambda ec2: ec2.import_key_pair_from_string(label, public))

    def remove_key(self, label: str) -> None:
        """Take a registered key away."""
        key = SimpleNamespace(name=label)
        self._ask(f"removing the SSH key {label}", lambda ec2: ec2.delete_key_pair(key))

    def start(self, id: str) -> None:
        """Start a stopped instance."""
        self._ask(f"starting instance {id}", lambda ec2: ec2.start_node(SimpleNamespace(id=id)))

    def terminate(self, id: str) -> None:
        """End an instance, with its disks."""
        self._ask(f"terminating instance {id}", lambda ec2: ec2.destroy_node(SimpleNamespace(id=id)))

    def order(self, spec: Spec, token: str) -> None:
        """Order one instance. This costs money.

        Args:
            spec: What it is to be.
            token: EC2 takes an order with it once, however often it comes.

        Raises:
            OrderUncertain: It was sent, and whether it was accepted is unknown: check before you order again.
            ProviderError: It was refused; nothing was ordered.
        """
        what = f"ordering {spec.node}"
        self._ask(
            what,
            lambda ec2: ec2.create_node(
                spec.tags["Name"],
                SimpleNamespace(id=spec.kind),
                SimpleNamespace(id=spec.image.id),
                ex_keyname=spec.key,
                ex_metadata=spec.tags,
                ex_clienttoken=token,
                ex_blockdevicemappings=spec.disks(),
                ex_subnet=SimpleNamespace(id=spec.subnet) if spec.subnet else None,
                ex_security_group_ids=list(spec.groups),
                ex_assign_public_ip=spec.public,
            ),
            once=True,
        )

    # -- errors ------------------------------------------------------------------------------------------------

    def _ask(self, what: str, call: Callable[[Any], T], *, once: bool = False) -> T:
        """Ask until there is an answer; what may be said once only, again only after a no that means later."""
        for pause in (*_PAUSES_S, None):
            try:
                with self._driver() as driver:
                    return call(driver)
            except Exception as error:
                if not foreign(error) and not isinstance(error, (ValueError, KeyError, TypeError, AttributeError)):
                    raise
                unanswered, limited = _unanswered(error), _limited(error)
                if once and (unanswered or not _no(error)):
                    raise self._uncertain(what, error) from None
                if pause is None or not (unanswered or limited):
                    raise self._translated(what, error, unanswered=unanswered, limited=limited) from None
            self._sleep(pause)
        raise AssertionError("not reached")

    def _uncertain(self, what: str, error: Exception) -> OrderUncertain:
        return OrderUncertain(
            f"{what}: the request was sent but no response arrived, so its outcome is unknown",
            where=self.endpoint,
            wanted=f"a response within {self._timeout_s:g} s",
            seen=_words(error),
            next="check the current state before you retry: swarmbook plan PARAMS",
        )

    def _translated(self, what: str, error: Exception, *, unanswered: bool, limited: bool) -> ProviderError:
        code, words = _code(error), _words(error)
        if code.startswith(_CREDENTIALS):
            return ProviderError(
                "EC2 rejected the credentials",
                where=self.endpoint,
                wanted=f"credentials that are valid for this endpoint and have not expired; these came from {self._who.place}",
                seen=words,
                next="check this computer's clock, and test the credentials: aws sts get-caller-identity",
                code=Code.CREDENTIALS_REFUSED,
            )
        if limited:
            return ProviderError(
                f"{what}: the API rate limit was exceeded",
                where=self.endpoint,
                wanted="a lower request rate across the account",
                seen=words,
                next="wait a few seconds and run again",
                code=Code.RATE_LIMITED,
            )
        if unanswered:
            return ProviderError(
                f"{what}: EC2 does not respond",
                where=self.endpoint,
                wanted=f"a response within {self._timeout_s:g} s, in {len(_PAUSES_S) + 1} attempts",
                seen=words,
                next=f"check ec2_region ({self.region}) and ec2_endpoint, then run again",
            )
        return ProviderError(
            f"{what}: EC2 refused",
            where=f"{self.endpoint}, region {self.region}",
            seen=words,
            next=next(
                (then for begins, then in _NEXT.items() if code.startswith(begins)),
                "fix the error shown above, then run again",
            ),
            code=Code.PROVIDER_SAYS_NO,
        )


@cache
def _answers() -> type:
    """Return a libcloud response class that supports EC2-compatible services.

    These services use a different XML namespace than Amazon, or declare it in different places.
    """
    from libcloud.compute.drivers.ec2 import NAMESPACE, EC2Response

    class Answer(EC2Response):  # type: ignore[misc]
        body: Any

        def parse_body(self) -> Any:
            self.body = _NAMESPACE.sub(f' xmlns="{NAMESPACE}"', self.body, count=1)
            return super().parse_body()

        def parse_error(self) -> Any:
            self.body = _NAMESPACE.sub("", self.body, count=1)
            return super().parse_error()

    return Answer


def _path(path: str) -> str:
    """Return a path within an answer as ElementTree wants it: in the service's namespace, whatever it is called."""
    return "/".join(f"{{*}}{part}" for part in path.split("/"))


def _filter(key: str, value: str) -> dict[str, str]:
    return {"Filter.1.Name": key, "Filter.1.Value.1": value}


def _text(found: Any, field: str) -> str:
    """Return a field's text; the items of a list are separated by spaces."""
    return " ".join(str(each.text or "").strip() for each in found.findall(_path(field)))


def _code(error: Exception) -> str:
    match = _CODE.search(str(error))
    return match[1] if match else ""


def _status(error: Exception) -> int:
    status = getattr(error, "code", 0)
    return status if isinstance(status, int) else 0


def _limited(error: Exception) -> bool:
    return _status(error) == 429 or _code(error).startswith(_LIMITED)


def _no(error: Exception) -> bool:
    """Tell whether it is an answer; what else goes wrong may go wrong behind one."""
    from libcloud.common.exceptions import BaseHTTPError
    from libcloud.common.types import LibcloudError

    return isinstance(error, (BaseHTTPError, LibcloudError))


def _unanswered(error: Exception) -> bool:
    """Tell whether the service has not said what became of the call."""
    from libcloud.common.exceptions import BaseHTTPError
    from libcloud.common.types import LibcloudError, MalformedResponseError
    from libcloud.compute.drivers.ec2 import IdempotentParamError

    if isinstance(error, BaseHTTPError):
        # EC2 answers with 500 also where it has no room for an instance.
        return _status(error) >= 500 and not _code(error).startswith(("Insufficient", *_LIMITED))
    if isinstance(error, LibcloudError):
        # The order with this token was taken, and was another one.
        return isinstance(error, (MalformedResponseError, IdempotentParamError))
    return not isinstance(error, (ValueError, KeyError, TypeError, AttributeError)) or isinstance(error, UnicodeError)


def _words(error: Exception) -> str:
    """Return what the service or the network said, shortened, without secrets."""
    return mask(f"{type(error).__name__}: {error}" if not _code(error) else str(error))[:500]
