"""Adapter for the SoftLayer client.

Every call has a timeout and an explicit object mask, because the client's default masks request root passwords. Client
exceptions become swarmbook errors that keep the service's message.

Reads are retried after network errors, server errors and rate limiting (50 calls a second, softlayer-python issue 884).
Writes are never retried. If the response to an order is lost, SoftLayer may still have accepted it, so
:class:`OrderUncertain` is raised.
"""

import contextlib
import shlex
import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Any
from urllib.parse import urlsplit

lazy import SoftLayer
lazy from SoftLayer import auth, config, consts, exceptions, transports

from swarmbook.base.codes import Code
from swarmbook.base.errors import OrderUncertain, ProviderError, UsageError
from swarmbook.base.external_errors import is_external
from swarmbook.base.proxies import register_proxy_password
from swarmbook.base.secrets import mask, register
from swarmbook.model.transcript import Transcript
from swarmbook.net.http import limit_responses
from swarmbook.providers.recording import cloud_request
from swarmbook.providers.softlayer.simulator.auth import USERNAME
from swarmbook.providers.softlayer.types import AccountKey, Instance, Offering, Price, Spec, parse_price, parse_text
from swarmbook.ssh.probe import understood

_INSTANCE_MASK = (
    "mask[id,hostname,domain,primaryIpAddress,primaryBackendIpAddress,provisionDate,powerState[keyName],"
    "activeTransaction[id,transactionStatus[name,friendlyName]],tagReferences[tag[name]],userData[value],sshKeys[fingerprint]]"
)
_KEY_MASK = "mask[id,label,fingerprint,key,notes]"
_RETRY_DELAYS_S = (0.5, 1.0, 2.0, 4.0)
LOOPBACK_HOSTS = "127.0.0.1", "localhost", "::1"


class SoftLayerApi:
    """The SoftLayer calls that the provider uses.

    Args:
        endpoint: URL of the service. Defaults to the URL in ``~/.softlayer``, or else the public endpoint.
        rehearsal_key: API key for a simulator on a loopback address. A real account's key is never sent there.

    Raises:
        UsageError: The credentials are missing, or a remote endpoint does not use HTTPS.
    """

    def __init__(
        self,
        endpoint: str = "",
        rehearsal_key: str = "",
        *,
        timeout_s: float = 60,
        sleep: Callable[[float], None] = time.sleep,
    ) -> None:
        settings = config.get_client_settings()
        # Use XML-RPC. Over REST, the client drops error codes, so a rejection looks like a server failure.
        self.endpoint = (endpoint or settings.get("endpoint_url") or consts.API_PUBLIC_ENDPOINT).replace(
            "/rest/", "/xmlrpc/"
        )
        address = urlsplit(self.endpoint)
        self.rehearsal = address.hostname in LOOPBACK_HOSTS
        if not self.rehearsal and address.scheme != "https":
            raise UsageError(
                "this endpoint would receive the API key unencrypted",
                where=f"sl_endpoint {self.endpoint}",
                wanted="https://",
                next="correct sl_endpoint",
                code=Code.CLEARTEXT_REFUSED,
            )
        username = settings.get("username")
        api_key = settings.get("api_key")
        if self.rehearsal:
            username = USERNAME
            api_key = rehearsal_key
            if not rehearsal_key:
                raise UsageError(
                    "the endpoint is a local address, but no rehearsal server of this project runs there; "
                    "a real API key is never sent to a local address",
                    where=f"sl_endpoint {self.endpoint}",
                    wanted="the key file that `swarmbook rehearse --serve` writes in this project directory",
                    next="set sl_endpoint: rehearsal, which needs no separate server",
                    code=Code.CREDENTIALS_MISSING,
                )
        if not username or not api_key:
            raise UsageError(
                "no credentials for SoftLayer",
                where="environment and ~/.softlayer",
                wanted="SL_USERNAME and SL_API_KEY, or the section [softlayer] of ~/.softlayer with username and api_key",
                seen="no user name" if not username else "no API key",
                next="export SL_USERNAME=... SL_API_KEY=..., or: slcli config setup",
                code=Code.CREDENTIALS_MISSING,
            )
        register(str(api_key))
        register_proxy_password(settings.get("proxy") or "")
        transport = transports.XmlRpcTransport(
            endpoint_url=self.endpoint,
            timeout=timeout_s,
            proxy=None if self.rehearsal else settings.get("proxy"),
            verify=settings.get("verify", True),
        )
        limit_responses(transport.client)
        transport.client.trust_env = not self.rehearsal  # bypass proxies for loopback addresses
        self._transport = transport
        self._client = SoftLayer.BaseClient(auth=auth.BasicAuthentication(username, api_key), transport=transport)
        self._guests = SoftLayer.VSManager(self._client)
        self._sleep = sleep
        self._timeout_s = timeout_s
        #: Receives the listings of instances and the changes, except orders, which ``Orders`` records.
        self.transcript = Transcript()

    def close(self) -> None:
        """Close the HTTP connections."""
        self._transport.client.close()

    # -- reads -------------------------------------------------------------------------------------------------

    def order_options(self) -> Offering:
        """Return the available datacenters and operating systems."""
        response = self._read(
            "the available order options", lambda: self._client.call("Virtual_Guest", "getCreateObjectOptions")
        )
        with self._parsing():
            datacenters = [entry["template"]["datacenter"]["name"] for entry in response.get("datacenters", ())]
            systems = [
                entry["template"]["operatingSystemReferenceCode"] for entry in response.get("operatingSystems", ())
            ]
            return Offering(tuple(sorted(map(parse_text, datacenters))), tuple(sorted(map(parse_text, systems))))

    def price(self, spec: Spec) -> Price:
        """Return the price of an instance by verifying an order without placing it."""
        response = self._read(
            f"the price of {spec.hostname}", lambda: self._guests.order_guest(spec.arguments(), test=True)
        )
        fee = "hourlyRecurringFee" if spec.hourly else "recurringFee"
        with self._parsing():
            total = sum(parse_price(price.get(fee) or 0) for price in response["prices"])
        return Price(total, 0.0) if spec.hourly else Price(0.0, total)

    def keys(self, label: str) -> list[AccountKey]:
        """List the registered SSH keys with exactly this label, or all keys if the label is empty."""
        label_filter = {"sshKeys": {"label": {"operation": label}}} if label else {}
        response = self._read(
            "the account's SSH keys",
            lambda: self._client.call("Account", "getSshKeys", mask=_KEY_MASK, filter=label_filter),
        )
        with self._parsing():
            # Filter again here, because the service silently ignores filters that it does not understand.
            return [AccountKey.from_json(entry) for entry in response if label in ("", entry.get("label"))]

    def instances(self, domain: str, tag: str) -> list[Instance]:
        """List the instances that are in the domain or have the tag, sorted by ID."""
        by_id: dict[int, Instance] = {}
        tagged = {
            "tagReferences": {"tag": {"name": {"operation": "in", "options": [{"name": "data", "value": [tag]}]}}}
        }
        order = {"id": {"operation": "orderBy", "options": [{"name": "sort", "value": ["ASC"]}]}}
        searches: dict[str, Mapping[str, Any]] = {
            f"--domain={domain}": {"domain": {"operation": domain}},
            f"--tag={tag}": tagged,
        }
        for option, criteria in searches.items():
            for instance in self._list_instances({"virtualGuests": {**criteria, **order}}, option):
                if instance.domain == domain or tag in instance.tags:
                    by_id[instance.id] = instance
        return [by_id[id] for id in sorted(by_id)]

    def _list_instances(self, criteria: Mapping[str, Any], option: str) -> list[Instance]:
        response = self._read(
            "the account's instances",
            lambda: self._client.call("Account", "getVirtualGuests", mask=_INSTANCE_MASK, filter=criteria, iter=True),
            ["vs", "list", option],
        )
        with self._parsing():
            return [Instance.from_json(entry) for entry in response]

    def _parsing(self) -> contextlib.AbstractContextManager[None]:
        return understood("SoftLayer", f"check that {self.endpoint} is the correct API endpoint, then run again")

    # -- writes (never retried) --------------------------------------------------------------------------------

    def register_key(self, public: str, label: str, notes: str) -> int:
        """Register a public SSH key; return its id."""
        return int(
            self._write(
                f"registering the SSH key {label}",
                lambda: SoftLayer.SshKeyManager(self._client).add_key(public, label, notes)["id"],
                ["sshkey", "add", label, "--in-file", "/dev/stdin", "--note", notes],
            )
        )

    def remove_key(self, id: int) -> None:
        """Delete a registered SSH key."""
        self._write(
            f"removing the SSH key {id}",
            lambda: SoftLayer.SshKeyManager(self._client).delete_key(id),
            ["sshkey", "remove", str(id)],
        )

    def order(self, spec: Spec, key_ids: Iterable[int]) -> int:
        """Order one instance and return its ID. This costs money.

        Raises:
            OrderUncertain: The order was sent, but its outcome is unknown. Check before you order again.
            ProviderError: SoftLayer rejected the order.
        """
        ids = tuple(key_ids)
        return int(
            self._write(f"ordering {spec.fqdn}", lambda: self._guests.create_instance(**spec.arguments(ids))["id"])
        )

    def tag(self, id: int, tags: Iterable[str]) -> None:
        """Replace an instance's tags."""
        tags = list(tags)
        names = ",".join(tags)
        command = ["vs", "edit", str(id), *(f"--tag={tag}" for tag in tags)]
        self._write(
            f"tagging instance {id}", lambda: self._client.call("Virtual_Guest", "setTags", names, id=id), command
        )

    def power_on(self, id: int) -> None:
        """Power on an instance."""
        self._write(
            f"powering on instance {id}",
            lambda: self._client.call("Virtual_Guest", "powerOn", id=id),
            ["vs", "power-on", str(id)],
        )

    def cancel(self, id: int) -> None:
        """Cancel an instance, which deletes all its data."""
        self._write(f"cancelling instance {id}", lambda: self._guests.cancel_instance(id), ["vs", "cancel", str(id)])

    # -- errors ------------------------------------------------------------------------------------------------

    @contextlib.contextmanager
    def _recorded(self, command: Sequence[str], *, read_only: bool = False) -> Iterator[None]:
        """Record a call as the equivalent arguments of ``slcli``. Without arguments, record nothing."""
        if not command:
            yield
            return
        text = shlex.join(["slcli", *command])
        if self.rehearsal:
            text += "  # REHEARSAL"
        with self.transcript.sending(cloud_request(text, read_only=read_only)) as request:
            try:
                yield
            except Exception as error:
                request.error = _error_text(error)
                if not _outcome_unknown(error):
                    request.exit = 1
                raise

    def _read[T](self, what: str, call: Callable[[], T], command: Sequence[str] = ()) -> T:
        for pause in (*_RETRY_DELAYS_S, None):
            try:
                with self._recorded(command, read_only=True):
                    return call()
            except Exception as error:
                if not _is_call_error(error):
                    raise
                if pause is None or not _is_transient(error):
                    raise self._provider_error(what, error) from None
            self._sleep(pause)
        raise AssertionError("not reached")

    def _write[T](self, what: str, call: Callable[[], T], command: Sequence[str] = ()) -> T:
        try:
            with self._recorded(command):
                return call()
        except Exception as error:
            if not _is_call_error(error):
                raise
            if _outcome_unknown(error):
                raise OrderUncertain(
                    f"{what}: the request was sent but no response arrived, so its outcome is unknown",
                    where=self.endpoint,
                    wanted=f"a response within {self._timeout_s:g} s",
                    seen=_error_text(error),
                    next="check the current state before you retry: swarmbook plan PARAMS, or: slcli vs list",
                ) from None
            raise self._provider_error(what, error) from None

    def _provider_error(self, what: str, error: Exception) -> ProviderError:
        text = str(error)
        detail = _error_text(error)
        if "Invalid API token" in text or str(getattr(error, "faultCode", "")) == "401":
            return ProviderError(
                "SoftLayer rejected the credentials",
                where=self.endpoint,
                wanted="the user name and API key of the account",
                seen=detail,
                next="check SL_USERNAME and SL_API_KEY, or ~/.softlayer; then: slcli account summary",
                code=Code.CREDENTIALS_REFUSED,
            )
        if _is_rate_limited(error):
            return ProviderError(
                f"{what}: the API rate limit was exceeded",
                where=self.endpoint,
                wanted="at most 50 requests per second across the account",
                seen=detail,
                next="wait a few seconds and run again",
                code=Code.RATE_LIMITED,
            )
        if _outcome_unknown(error):
            tries = f"{len(_RETRY_DELAYS_S) + 1} attempts"
            return ProviderError(
                f"{what}: SoftLayer does not respond",
                where=self.endpoint,
                wanted=f"a response within {self._timeout_s:g} s, in {tries}",
                seen=detail,
                next="run it again",
            )
        return ProviderError(
            f"{what}: SoftLayer refused",
            where=self.endpoint,
            seen=detail,
            next="fix the error shown above, then run again",
            code=Code.PROVIDER_SAYS_NO,
        )


def _is_call_error(error: Exception) -> bool:
    """Tell whether an exception came from an API call.

    This includes exceptions from the client, from its dependencies, and from parsing a response that is not XML-RPC.
    """
    return is_external(error) or isinstance(error, (ValueError, KeyError, TypeError))


def _outcome_unknown(error: Exception) -> bool:
    server_errors = (
        exceptions.TransportError,
        exceptions.ServerError,
        exceptions.ApplicationError,
        exceptions.RemoteSystemError,
    )
    if isinstance(error, exceptions.TransportError):
        # A 4xx status means that the service rejected the call.
        return not 400 <= _http_status(error) < 500
    if isinstance(error, (exceptions.SoftLayerError, ValueError)) and not isinstance(error, UnicodeError):
        return isinstance(error, server_errors)
    return True


def _http_status(error: Exception) -> int:
    with contextlib.suppress(TypeError, ValueError):
        return int(getattr(error, "faultCode", 0))
    return 0


def _is_rate_limited(error: Exception) -> bool:
    return "RateLimit" in str(getattr(error, "faultCode", "")) or _http_status(error) == 429


def _is_transient(error: Exception) -> bool:
    return _is_rate_limited(error) or _outcome_unknown(error)


def _error_text(error: Exception) -> str:
    code = getattr(error, "faultCode", type(error).__name__)
    return mask(f"{code}: {getattr(error, 'faultString', None) or error}")[:500]
