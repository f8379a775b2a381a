"""Adapter for the EC2 API, through libcloud.

Calls are retried after network errors, rate limiting and server errors. An order is retried only after rate limiting.
If the response to an order is lost, EC2 may still have accepted it, so :class:`OrderUncertain` is raised.
"""

import base64
import contextlib
import re
import shlex
import sys
import time
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from functools import cache, partial
from types import SimpleNamespace
from typing import Any
from urllib.parse import urlsplit

lazy from libcloud.common.exceptions import BaseHTTPError
lazy from libcloud.common.types import LibcloudError, MalformedResponseError
lazy from libcloud.compute.drivers.ec2 import NAMESPACE, EC2NodeDriver, EC2Response, IdempotentParamError
lazy from libcloud.pricing import get_size_price

from swarmbook.base.codes import Code
from swarmbook.base.errors import OrderUncertain, ProviderError, UsageError
from swarmbook.base.external_errors import is_external
from swarmbook.base.secrets import mask
from swarmbook.base.text import shell_quoted
from swarmbook.model.transcript import Transcript
from swarmbook.net.http import limit_responses
from swarmbook.providers.ec2.credentials import credentials
from swarmbook.providers.ec2.types import CLUSTER_TAG, Image, Instance, InstanceType, Rule, SecurityGroup, Spec, Subnet
from swarmbook.providers.recording import cloud_request
from swarmbook.ssh.probe import device, line, name, network, number, understood

_RETRY_DELAYS_S = (0.5, 1.0, 2.0, 4.0, 8.0)
_LOOPBACK = "127.0.0.1", "localhost", "::1"
#: Matches the EC2 error code, which libcloud puts before the first colon of the message.
_ERROR_CODE = re.compile(r"\b([A-Z][A-Za-z]+(?:\.[A-Za-z]+)*): ")
_NAMESPACE = re.compile(r' xmlns="[^"]*"')
_CREDENTIAL_ERRORS = ("AuthFailure", "InvalidClientTokenId", "SignatureDoesNotMatch", "RequestExpired", "ExpiredToken")
_RATE_LIMIT_ERRORS = ("RequestLimitExceeded", "Throttling")
#: The error codes for an unsupported call. A request for console output returns them on instance types older than
#: Nitro, and on EC2-compatible services that have no console.
_UNSUPPORTED_ERRORS = ("UnsupportedOperation", "InvalidAction", "UnknownOperation")
#: The suggested next action for each error code prefix.
_HINTS = {
    "InvalidAMIID": "correct ec2_image in the parameters; image IDs differ between regions",
    "InvalidInstanceType": "correct ec2_type in the parameters; some instance types are not available in every region",
    "InvalidSubnet": "correct ec2_subnet or ec2_subnets in the parameters; the subnets must be in ec2_region",
    "InvalidGroup": "correct ec2_security_groups in the parameters; the groups must be in the subnet's VPC",
    "VcpuLimitExceeded": "request a higher quota from AWS (Service Quotas, Amazon EC2), or choose a smaller ec2_type; then run again",
    "InstanceLimitExceeded": "request a higher quota from AWS (Service Quotas, Amazon EC2), or use fewer nodes; then run again",
    "Insufficient": "EC2 has no capacity in that zone: choose another ec2_type, or ec2_subnets in other zones; or run again later",
    "UnauthorizedOperation": "grant these credentials the permissions listed in docs/cloud-providers.md, then run again",
    "OperationNotPermitted": (
        "if termination protection is on, turn it off: "
        "aws ec2 modify-instance-attribute --no-disable-api-termination --instance-id ID"
    ),
}


def libcloud_version() -> str:
    """Return the version of libcloud, or raise UsageError if it is not installed."""
    try:
        import libcloud
    except ImportError as error:
        raise UsageError(
            "the Python package for the EC2 provider is not installed",
            where="apache-libcloud",
            seen=str(error),
            next=f"{shell_quoted(sys.executable)} -m pip install apache-libcloud",
        ) from None
    return str(libcloud.__version__)


def list_price(type: str, region: str) -> float:
    """Return the hourly on-demand price in US dollars from libcloud's list, or 0 if the type is not listed.

    The EC2 API reports no prices.
    """
    return float(get_size_price("compute", "ec2_linux", type, region) or 0)


class Ec2Api:
    """The EC2 calls that the provider uses.

    Args:
        region: Region name, such as ``eu-central-1``.
        endpoint: URL of the service. Defaults to Amazon's endpoint in the region.

    Raises:
        UsageError: libcloud or the credentials are missing, or a remote endpoint does not use HTTPS.
    """

    def __init__(
        self, region: str, endpoint: str = "", *, timeout_s: float = 60, sleep: Callable[[float], None] = time.sleep
    ) -> None:
        libcloud_version()
        self.region = region
        # libcloud's list of regions is years out of date, so build the URL from the region name.
        self.endpoint = endpoint or f"https://ec2.{region}.amazonaws.com{'.cn' if region.startswith('cn-') else ''}"
        self._address = urlsplit(self.endpoint)
        if self._address.scheme != "https" and self._address.hostname not in _LOOPBACK:
            raise UsageError(
                "the endpoint does not use HTTPS, so its responses could be read or modified in transit",
                where=f"ec2_endpoint {self.endpoint}",
                wanted="https://",
                next="correct ec2_endpoint",
                code=Code.CLEARTEXT_REFUSED,
            )
        self._credentials = credentials()
        self._timeout_s = timeout_s
        self._sleep = sleep
        #: Receives the listings of instances and the changes, except orders, which ``Orders`` records.
        self.transcript = Transcript()

    @contextlib.contextmanager
    def _driver(self) -> Iterator[Any]:
        """Open a separate connection for each call.

        A libcloud connection holds per-request state, and several threads make calls concurrently.
        """
        host = self._address.hostname or ""
        driver = EC2NodeDriver(
            self._credentials.key,
            self._credentials.secret,
            secure=self._address.scheme == "https",
            host=f"[{host}]" if ":" in host else host,
            port=self._address.port,
            token=self._credentials.token or None,
            signature_version="4",
            timeout=self._timeout_s,
        )
        driver.connection.responseCls = _response_class()
        driver.region_name = self.region
        driver.path = self._address.path or "/"
        session = driver.connection.connection.session
        limit_responses(session)
        session.trust_env = host not in _LOOPBACK  # bypass proxies for loopback addresses
        try:
            yield driver
        finally:
            session.close()

    # -- reads -------------------------------------------------------------------------------------------------

    def image(self, id: str) -> Image:
        """Look up an image, or raise ProviderError if the region does not have it."""
        field = self._describe_one(f"the image {id}", "DescribeImages", {"ImageId.1": id}, "imagesSet/item")
        with self._parsing():
            return _parse_image(field)

    def images(self, owner: str, pattern: str) -> list[Image]:
        """List an account's available images whose names match a pattern."""
        params = {"Owner.1": owner, **_filter_params({"name": [pattern], "state": ["available"]})}
        found = self._items(f"the images {pattern}", "DescribeImages", params, "imagesSet/item")
        with self._parsing():
            return [_parse_image(partial(_field_text, each)) for each in found]

    def security_groups(self, filters: Mapping[str, Sequence[str]], *, optional: bool) -> list[SecurityGroup]:
        """List security groups. With ``optional``, return an empty list if the credentials do not allow the call."""
        action = "DescribeSecurityGroups"
        path = "securityGroupInfo/item"
        found = self._items("the security groups", action, _filter_params(filters), path, optional=optional)
        with self._parsing():
            return [
                SecurityGroup(
                    name(_field_text(each, "groupId")),
                    line(_field_text(each, "groupName")),
                    frozenset(_parse_rules(each)),
                )
                for each in found
            ]

    def instance_type(self, type: str) -> InstanceType:
        """Look up an instance type, or raise ProviderError if the region does not have it."""
        params = {"InstanceType.1": type}
        field = self._describe_one(f"the type {type}", "DescribeInstanceTypes", params, "instanceTypeSet/item")
        with self._parsing():
            cpus = number(field("vCpuInfo/defaultVCpus"))
            memory = number(field("memoryInfo/sizeInMiB"))
            nvme = field("ebsInfo/nvmeSupport") == "required"
            architectures = line(field("processorInfo/supportedArchitectures/item")).split()
            return InstanceType(
                name=name(field("instanceType")),
                cpus=cpus,
                memory_mb=memory,
                nvme=nvme,
                architectures=tuple(architectures),
            )

    def subnets(self, ids: Sequence[str], *, optional: bool = False) -> list[Subnet]:
        """Look up subnets by ID; without IDs, list the default subnets of the region.

        The default subnets are optional: the list is empty if the credentials or the service do not allow the call.

        Raises:
            ProviderError: The region lacks one of the IDs.
        """
        params = {f"SubnetId.{place}": id for place, id in enumerate(ids, 1)} or _filter_params(
            {"default-for-az": ["true"]}
        )
        found = self._items("the subnets", "DescribeSubnets", params, "subnetSet/item", optional=optional or not ids)
        with self._parsing():
            return [
                Subnet(
                    name(_field_text(each, "subnetId")),
                    name(_field_text(each, "availabilityZone")),
                    name(_field_text(each, "vpcId")),
                    network(_field_text(each, "cidrBlock")),
                )
                for each in found
            ]

    def zones(self, type: str) -> set[str]:
        """List the availability zones that offer an instance type.

        The result is empty if the credentials or the service do not allow the call.
        """
        params = {"LocationType": "availability-zone", **_filter_params({"instance-type": [type]})}
        action = "DescribeInstanceTypeOfferings"
        path = "instanceTypeOfferingSet/item"
        return {
            _field_text(each, "location")
            for each in self._items(f"the zones of {type}", action, params, path, optional=True)
        }

    def instances(self, cluster: str) -> list[Instance]:
        """List the instances with a cluster's tag, sorted by ID. Recently terminated instances are included."""
        command = ["describe-instances", "--filters", f"Name=tag:{CLUSTER_TAG},Values={cluster}"]
        found = self._call(
            "the account's instances", lambda ec2: ec2.list_nodes(ex_filters={f"tag:{CLUSTER_TAG}": cluster}), command
        )
        with self._parsing():
            return sorted((Instance.from_libcloud(each) for each in found), key=lambda instance: instance.id)

    def console(self, id: str) -> str:
        """Return an instance's latest console output, or an empty string if the service does not support that."""
        params = {"Action": "GetConsoleOutput", "InstanceId": id, "Latest": "true"}

        def read(ec2: Any) -> str:
            try:
                return _field_text(ec2.connection.request(ec2.path, params=params).object, "output")
            except Exception as error:
                if _error_code(error) in _UNSUPPORTED_ERRORS:
                    return ""
                raise

        output = self._call(f"the console of {id}", read)
        with self._parsing():
            return base64.b64decode(output).decode("utf-8", "replace")

    def has_key(self, label: str) -> bool:
        """Tell whether a key pair of this name is registered."""
        return label in [key.name for key in self._call("the account's SSH keys", lambda ec2: ec2.list_key_pairs())]

    def _describe_one(self, what: str, action: str, params: dict[str, str], path: str) -> Callable[[str], str]:
        """Describe one resource for which libcloud has no method, and return a function that reads its fields."""
        found = self._items(what, action, params, path)
        with self._parsing():
            if not found:
                raise ValueError(f"{what}: missing from the response")
            return lambda field: _field_text(found[0], field)

    def _items(self, what: str, action: str, params: dict[str, str], path: str, *, optional: bool = False) -> list[Any]:
        """Call an action and return the XML elements at a path.

        With ``optional``, return an empty list if the call is not allowed.
        """

        def read(ec2: Any) -> list[Any]:
            try:
                response = ec2.connection.request(ec2.path, params={"Action": action, **params}).object
            except Exception as error:
                if optional and _error_code(error) in ("UnauthorizedOperation", *_UNSUPPORTED_ERRORS):
                    return []
                raise
            return list(response.findall(_xml_path(path)))

        return self._call(what, read)

    def _parsing(self) -> contextlib.AbstractContextManager[None]:
        return understood("EC2", f"check that {self.endpoint} is the correct API endpoint, then run again")

    # -- writes ------------------------------------------------------------------------------------------------

    def register_key(self, public: str, label: str) -> None:
        """Register a public SSH key."""
        command = ["import-key-pair", "--key-name", label, "--public-key-material", "fileb:///dev/stdin"]
        self._call(
            f"registering the SSH key {label}", lambda ec2: ec2.import_key_pair_from_string(label, public), command
        )

    def remove_key(self, label: str) -> None:
        """Delete a registered key pair."""
        key = SimpleNamespace(name=label)
        command = ["delete-key-pair", "--key-name", label]
        self._call(f"removing the SSH key {label}", lambda ec2: ec2.delete_key_pair(key), command)

    def create_security_group(self, label: str, description: str, vpc: str) -> None:
        """Create a security group without inbound rules."""
        params = {"GroupName": label, "GroupDescription": description, "VpcId": vpc}
        command = ["create-security-group", "--group-name", label, "--description", description, "--vpc-id", vpc]
        self._write(
            f"creating the security group {label}",
            "CreateSecurityGroup",
            params,
            command=command,
            done="InvalidGroup.Duplicate",
        )

    def change_rules(self, verb: str, group: str, rules: Collection[Rule]) -> None:
        """Add or remove a group's inbound rules. ``verb`` is ``Authorize`` or ``Revoke``."""
        for rule in rules:
            fields = {"IpProtocol": rule.protocol}
            fields |= {"FromPort": str(rule.from_port), "ToPort": str(rule.to_port)} if rule.to_port else {}
            fields["IpRanges.1.CidrIp" if rule.is_range else "Groups.1.GroupId"] = rule.source
            params = {"GroupId": group, **{f"IpPermissions.1.{key}": value for key, value in fields.items()}}
            done = "InvalidPermission.Duplicate" if verb == "Authorize" else "InvalidPermission.NotFound"
            command = [f"{verb.lower()}-security-group-ingress", "--group-id", group, *_rule_options(rule)]
            self._write(
                f"changing the rules of {group}", f"{verb}SecurityGroupIngress", params, command=command, done=done
            )

    def set_security_groups(self, id: str, groups: Sequence[str]) -> None:
        """Replace an instance's security groups."""
        params = {"InstanceId": id, **{f"GroupId.{place}": group for place, group in enumerate(groups, 1)}}
        command = ["modify-instance-attribute", "--instance-id", id, "--groups", *groups]
        self._write(f"setting the security groups of {id}", "ModifyInstanceAttribute", params, command=command)

    def delete_security_group(self, id: str) -> None:
        """Delete a security group."""
        self._write(
            f"deleting the security group {id}",
            "DeleteSecurityGroup",
            {"GroupId": id},
            command=["delete-security-group", "--group-id", id],
            done="InvalidGroup.NotFound",
        )

    def _write(
        self, what: str, action: str, params: dict[str, str], *, command: Sequence[str], done: str | None = None
    ) -> None:
        """Call an action that changes something.

        ``done`` is the error code which means that an earlier attempt succeeded. That error is ignored.
        """

        def write(ec2: Any) -> None:
            try:
                ec2.connection.request(ec2.path, params={"Action": action, **params})
            except Exception as error:
                if _error_code(error) != done:
                    raise

        self._call(what, write, command)

    def start(self, id: str) -> None:
        """Start a stopped instance."""
        command = ["start-instances", "--instance-ids", id]
        self._call(f"starting instance {id}", lambda ec2: ec2.start_node(SimpleNamespace(id=id)), command)

    def terminate(self, id: str) -> None:
        """Terminate an instance, which also deletes its disks."""
        command = ["terminate-instances", "--instance-ids", id]
        self._call(f"terminating instance {id}", lambda ec2: ec2.destroy_node(SimpleNamespace(id=id)), command)

    def order(self, spec: Spec, token: str) -> None:
        """Order one instance. This costs money.

        EC2 accepts only one order for each ``token``, so repeating an order with the same token is safe.

        Raises:
            OrderUncertain: The order was sent, but its outcome is unknown. Check before you order again.
            ProviderError: EC2 rejected the order.
        """
        what = f"ordering {spec.node}"
        self._call(
            what,
            lambda ec2: ec2.create_node(
                spec.tags["Name"],
                SimpleNamespace(id=spec.instance_type),
                SimpleNamespace(id=spec.image.id),
                ex_keyname=spec.key_name,
                ex_metadata=spec.tags,
                ex_clienttoken=token,
                ex_blockdevicemappings=spec.disks(),
                ex_subnet=SimpleNamespace(id=spec.subnet) if spec.subnet else None,
                ex_security_group_ids=list(spec.groups),
                ex_assign_public_ip=spec.assign_public_ip,
            ),
            is_order=True,
        )

    # -- errors ------------------------------------------------------------------------------------------------

    @contextlib.contextmanager
    def _recorded(self, command: Sequence[str]) -> Iterator[None]:
        if not command:
            yield
            return
        action, *options = command
        text = shlex.join(["aws", "ec2", action, "--region", self.region, *options])
        request = cloud_request(text, read_only=action.startswith("describe-"))
        with self.transcript.sending(request):
            try:
                yield
            except Exception as error:
                request.error = _error_text(error)
                if _is_api_error(error) and not _outcome_unknown(error):
                    request.exit = 1
                raise

    def _call[T](
        self, what: str, call: Callable[[Any], T], command: Sequence[str] = (), *, is_order: bool = False
    ) -> T:
        """Make an API call with retries. An order is retried only after rate limiting.

        ``command`` has the equivalent arguments of ``aws ec2``, with which each attempt is recorded.
        """
        for pause in (*_RETRY_DELAYS_S, None):
            try:
                with self._driver() as driver, self._recorded(command):
                    return call(driver)
            except Exception as error:
                if not is_external(error) and not isinstance(error, (ValueError, KeyError, TypeError, AttributeError)):
                    raise
                unanswered = _outcome_unknown(error)
                limited = _is_rate_limited(error)
                if is_order and (unanswered or not _is_api_error(error)):
                    raise self._uncertain_error(what, error) from None
                if pause is None or not (unanswered or limited):
                    raise self._provider_error(what, error, unanswered=unanswered, limited=limited) from None
            self._sleep(pause)
        raise AssertionError("not reached")

    def _uncertain_error(self, what: str, error: Exception) -> OrderUncertain:
        return OrderUncertain(
            f"{what}: the request was sent but no response arrived, so its outcome is unknown",
            where=self.endpoint,
            wanted=f"a response within {self._timeout_s:g} s",
            seen=_error_text(error),
            next="check the current state before you retry: swarmbook plan PARAMS",
        )

    def _provider_error(self, what: str, error: Exception, *, unanswered: bool, limited: bool) -> ProviderError:
        code = _error_code(error)
        detail = _error_text(error)
        if code.startswith(_CREDENTIAL_ERRORS):
            return ProviderError(
                "EC2 rejected the credentials",
                where=self.endpoint,
                wanted=f"credentials that are valid for this endpoint and have not expired; these came from {self._credentials.source}",
                seen=detail,
                next="check this computer's clock, and test the credentials: aws sts get-caller-identity",
                code=Code.CREDENTIALS_REFUSED,
            )
        if limited:
            return ProviderError(
                f"{what}: the API rate limit was exceeded",
                where=self.endpoint,
                wanted="a lower request rate across the account",
                seen=detail,
                next="wait a few seconds and run again",
                code=Code.RATE_LIMITED,
            )
        if unanswered:
            return ProviderError(
                f"{what}: EC2 does not respond",
                where=self.endpoint,
                wanted=f"a response within {self._timeout_s:g} s, in {len(_RETRY_DELAYS_S) + 1} attempts",
                seen=detail,
                next=f"check ec2_region ({self.region}) and ec2_endpoint, then run again",
            )
        return ProviderError(
            f"{what}: EC2 refused",
            where=f"{self.endpoint}, region {self.region}",
            seen=detail,
            next=next(
                (hint for prefix, hint in _HINTS.items() if code.startswith(prefix)),
                "fix the error shown above, then run again",
            ),
            code=Code.PROVIDER_SAYS_NO,
        )


@cache
def _response_class() -> type:
    """Return a libcloud response class that supports EC2-compatible services.

    These services use a different XML namespace than Amazon, or declare it in different places.
    """

    class Response(EC2Response):  # type: ignore[misc]
        body: Any

        def parse_body(self) -> Any:
            self.body = _NAMESPACE.sub(f' xmlns="{NAMESPACE}"', self.body, count=1)
            return super().parse_body()

        def parse_error(self) -> Any:
            self.body = _NAMESPACE.sub("", self.body, count=1)
            return super().parse_error()

    return Response


def _xml_path(path: str) -> str:
    """Return an ElementTree path that matches in any XML namespace."""
    return "/".join(f"{{*}}{part}" for part in path.split("/"))


def _filter_params(filters: Mapping[str, Sequence[str]]) -> dict[str, str]:
    params = {}
    for place, (key, values) in enumerate(filters.items(), 1):
        params[f"Filter.{place}.Name"] = key
        params |= {f"Filter.{place}.Value.{index}": value for index, value in enumerate(values, 1)}
    return params


def _rule_options(rule: Rule) -> list[str]:
    ports = ["--port", f"{rule.from_port}-{rule.to_port}"] if rule.to_port else []
    source = "--cidr" if rule.is_range else "--source-group"
    return ["--protocol", rule.protocol, *ports, source, rule.source]


def _parse_image(field: Callable[[str], str]) -> Image:
    return Image(
        name(field("imageId")), line(field("name")), device(field("rootDeviceName")), line(field("architecture"))
    )


def _parse_rules(group: Any) -> Iterator[Rule]:
    for permission in group.findall(_xml_path("ipPermissions/item")):
        protocol = line(_field_text(permission, "ipProtocol"))
        first, last = (
            number(_field_text(permission, key)) if protocol in ("tcp", "udp") else 0 for key in ("fromPort", "toPort")
        )
        ranges = map(network, _field_text(permission, "ipRanges/item/cidrIp").split())
        ids = f"{_field_text(permission, 'groups/item/groupId')} {_field_text(permission, 'prefixListIds/item/prefixListId')}"
        yield from (Rule(protocol, first, last, source) for source in (*ranges, *map(name, ids.split())))


def _field_text(element: Any, field: str) -> str:
    """Return a field's text; the items of a list are separated by spaces."""
    return " ".join(str(each.text or "").strip() for each in element.findall(_xml_path(field)))


def _error_code(error: Exception) -> str:
    match = _ERROR_CODE.search(str(error))
    return match[1] if match else ""


def _http_status(error: Exception) -> int:
    status = getattr(error, "code", 0)
    return status if isinstance(status, int) else 0


def _is_rate_limited(error: Exception) -> bool:
    return _http_status(error) == 429 or _error_code(error).startswith(_RATE_LIMIT_ERRORS)


def _is_api_error(error: Exception) -> bool:
    """Tell whether the error is an API response. Other errors may occur after EC2 has accepted the call."""
    return isinstance(error, (BaseHTTPError, LibcloudError))


def _outcome_unknown(error: Exception) -> bool:
    if isinstance(error, BaseHTTPError):
        # EC2 also returns 500 when it has no capacity for an instance, which is a definite rejection.
        return _http_status(error) >= 500 and not _error_code(error).startswith(("Insufficient", *_RATE_LIMIT_ERRORS))
    if isinstance(error, LibcloudError):
        # IdempotentParamError means that EC2 accepted a different order with this token.
        return isinstance(error, (MalformedResponseError, IdempotentParamError))
    return not isinstance(error, (ValueError, KeyError, TypeError, AttributeError)) or isinstance(error, UnicodeError)


def _error_text(error: Exception) -> str:
    return mask(f"{type(error).__name__}: {error}" if not _error_code(error) else str(error))[:500]
