"""A client for Consul's HTTPS API."""

import contextlib
import time
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

import requests
from requests.adapters import BaseAdapter

from swarmbook.base import secrets
from swarmbook.base.errors import WorldError
from swarmbook.base.external_errors import describe_error, is_external, translate_errors
from swarmbook.base.sanitize import sanitize_data
from swarmbook.base.secrets import Secret
from swarmbook.base.wait import wait_for
from swarmbook.book.book import Book
from swarmbook.components.consul.cli import cli_excerpts, setup_lines
from swarmbook.model.command import Via
from swarmbook.model.node import Endpoint
from swarmbook.model.transcript import Request, Transcript
from swarmbook.net.http import limit_responses
from swarmbook.net.tls import FixedHostnameAdapter, FixedHostnameContext
from swarmbook.ssh.probe import understood
from swarmbook.state.pki import Purpose

_AUTH_HEADER = "X-Consul-Token"


class ConsulBusy(WorldError):
    """Consul is temporarily unable to serve a request: it is electing a leader, or an agent has not responded yet."""


class ConsulUnreachable(WorldError):
    """An agent did not respond: it is down, or the swarm is replacing it."""


def _describe_request(node: str, method: str, path: str, *, is_anonymous: bool) -> Request:
    note = "   # without a token" if is_anonymous else ""
    text = f"curl -X {method} https://{node}/v1/{path}{note}"
    return Request(node, text, Via.CONSUL, read_only=method == "GET", quiet=True)


class ConsulApi:
    """One agent's API.

    Args:
        name: The agent's node. The agent's certificate must contain this name.
        endpoint: The address at which this computer reaches the HTTPS API.
        ca: The CA file against which the agent's certificate is verified.
        adapter: Sends the requests, instead of a direct TLS connection.
        transcript: Records the requests, without their bodies.
        cli_setup: The result of ``cli.setup_lines``. Only then does a step's transcript show the requests.
    """

    def __init__(
        self,
        name: str,
        endpoint: Endpoint,
        ca: Path,
        token: Secret,
        adapter: BaseAdapter | None = None,
        transcript: Transcript | None = None,
        cli_setup: tuple[str, ...] = (),
    ) -> None:
        self.name = name
        self._endpoint = endpoint
        self._ca = ca
        self._adapter = adapter
        self._transcript = transcript
        self._cli_setup = cli_setup
        self._base = f"https://{endpoint}/v1"
        self._session = requests.Session()
        limit_responses(self._session)
        # Ignore the environment, where REQUESTS_CA_BUNDLE would override the cluster's CA.
        self._session.trust_env = False
        self._session.verify = str(ca)
        with translate_errors(
            f"the Consul CA cannot be loaded to connect to {name}", next="swarmbook run PARAMS --only 04"
        ):
            self._session.mount(
                "https://", adapter or FixedHostnameAdapter(FixedHostnameContext.of(name, ca.read_bytes()))
            )
        self._session.headers[_AUTH_HEADER] = token.reveal()

    def request(self, method: str, path: str, body: Any = None, **query: str) -> requests.Response:
        """Send a request and return the response, whatever its status.

        Raises:
            ConsulUnreachable: The agent did not respond, or its certificate was not issued by the cluster's CA.
        """
        return self._send(method, path, headers={}, body=body, query=query)

    def with_token(self, token: Secret) -> ConsulApi:
        """Return a client for the same agent that uses another token."""
        return ConsulApi(self.name, self._endpoint, self._ca, token, self._adapter, self._transcript)

    def request_bootstrap_token(self) -> requests.Response:
        """Request the bootstrap token, which Consul issues only once."""
        return self._send("PUT", path="acl/bootstrap", headers={_AUTH_HEADER: None}, body=None, query={})

    def anonymous_status(self, path: str) -> int:
        """Return the HTTP status of a GET request without a token."""
        # A header value of None makes requests omit the session's token header.
        return self._send("GET", path, headers={_AUTH_HEADER: None}, body=None, query={}).status_code

    def _send(
        self, method: str, path: str, headers: Mapping[str, str | None], body: Any, query: Mapping[str, str]
    ) -> requests.Response:
        is_anonymous = _AUTH_HEADER in headers
        request = _describe_request(self.name, method, path, is_anonymous=is_anonymous)
        with self._transcript.sending(request) if self._transcript else contextlib.nullcontext():
            response = self._exchange(method, path, headers, body, query)
            if not response.ok:
                request.exit = 1
                request.error = f"HTTP status {response.status_code}"
            if self._cli_setup:
                request.excerpts = cli_excerpts(
                    f"{method} {path}", body, response, setup=self._cli_setup, is_anonymous=is_anonymous
                )
            return response

    def _exchange(
        self, method: str, path: str, headers: Mapping[str, str | None], body: Any, query: Mapping[str, str]
    ) -> requests.Response:
        data = body if isinstance(body, (bytes, type(None))) else None
        json = None if data is not None or body is None else body
        try:
            return self._session.request(
                method, f"{self._base}/{path}", params=query, data=data, json=json, headers=headers, timeout=10
            )
        except Exception as error:
            if not is_external(error):
                raise
            raise ConsulUnreachable(
                f"Consul on {self.name} does not respond",
                where=self._base,
                wanted="its HTTPS API",
                seen=describe_error(error),
                next=f"swarmbook logs PARAMS {self.name}",
            ) from None

    def get(self, path: str, **query: str) -> Any:
        """Send a GET request and return its JSON response."""
        with understood(self.name):
            return sanitize_data(self._checked_request("GET", path, None, **query).json())

    def get_if_allowed(self, path: str) -> Any:
        """Send a GET request and return its JSON response, or None if Consul denies access."""
        response = self.request("GET", path)
        if response.status_code < 500 and not response.ok:
            return None
        with understood(self.name):
            return sanitize_data(self._raise_for_status(response, "GET", path).json())

    def put(self, path: str, body: Any = None, **query: str) -> Any:
        """Send a PUT request and return its JSON response."""
        with understood(self.name):
            return sanitize_data(self._checked_request("PUT", path, body, **query).json())

    def write(self, method: str, path: str, body: Any) -> None:
        """Send a request with any method, and discard a successful response."""
        self._checked_request(method, path, body)

    def delete(self, path: str) -> None:
        """Send a DELETE request."""
        self._checked_request("DELETE", path, None)

    def _checked_request(self, method: str, path: str, body: Any, **query: str) -> requests.Response:
        return self._raise_for_status(self.request(method, path, body, **query), method, path)

    def _raise_for_status(self, response: requests.Response, method: str, path: str) -> requests.Response:
        if response.status_code >= 400:
            raise (ConsulBusy if response.status_code >= 500 else WorldError)(
                f"Consul on {self.name} refused {method} {path}",
                where=self._base,
                seen=f"{response.status_code} {response.text.strip()[:300]}",
                next="swarmbook run PARAMS --from 04",
            )
        return response

    def leader(self) -> str:
        """Return the Raft leader's address; empty if there is no leader or Consul does not respond."""
        try:
            return str(self.get("status/leader"))
        except WorldError:
            return ""

    def wait_for_key(self, key: str, value: str, timeout_s: float = 5) -> str:
        """Read a key from this server's own copy (a stale read), and wait briefly for Raft to replicate ``value``."""
        deadline = time.monotonic() + timeout_s
        while True:
            response = self.request("GET", f"kv/{key}", raw="", stale="")
            if response.text == value or time.monotonic() > deadline:
                return response.text if response.ok else f"{response.status_code} {response.text.strip()[:80]}"
            time.sleep(0.05)


def retry_while_busy[T](book: Book, what: str, operation: Callable[[], T]) -> T:
    """Run an idempotent operation, and retry it for up to ``wait_timeout`` while Consul is busy.

    The whole operation is repeated, because a request that returned an error may still have taken effect. ``what``
    describes the awaited result in the timeout message.
    """
    results: list[T] = []

    def attempt() -> tuple[bool, str]:
        try:
            results.append(operation())
        except ConsulBusy as busy:
            return False, busy.seen or busy.what
        return True, ""

    wait_for(what, attempt, timeout_s=book.params.wait_timeout, next="swarmbook run PARAMS --from 04")
    return results[0]


def retry_if_leader_exists[T](book: Book, consul: ConsulApi, what: str, query_consul: Callable[[], T]) -> T:
    """Run a query, with retries only if Consul has a leader. Without a leader, the first failure is raised at once."""
    return retry_while_busy(book, what, query_consul) if consul.leader() else query_consul()


def api(book: Book, name: str, *, ca: Path | None = None, shown: bool = False) -> ConsulApi:
    """Return a client for one node's agent that uses the management token.

    ``ca`` replaces the trusted CAs. With ``shown``, the step's transcript has the equivalent ``consul`` commands.
    """
    token = book.cluster.secret("consul-management-token", book.params.consul_management_token, secrets.token)
    endpoint = book.reach(name, book.params.consul_https_port)
    ca = ca or book.authority(Purpose.CONSUL).file
    cli_setup = setup_lines(book.params.consul_https_port) if shown else ()
    return ConsulApi(name, endpoint, ca, token, transcript=book.transcript, cli_setup=cli_setup)
