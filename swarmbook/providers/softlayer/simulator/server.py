"""Serve the simulated API over XML-RPC and REST on the loopback interface."""

import base64
import binascii
import contextlib
import json
import threading
import xmlrpc.client
from collections.abc import Mapping
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from types import TracebackType
from typing import Any
from urllib.parse import parse_qs, unquote, urlsplit

from swarmbook.providers.softlayer.simulator.cloud import Call, CallResult, Cloud
from swarmbook.providers.softlayer.simulator.faults import HttpFailure, ServiceError

_PREFIX = "SoftLayer_"
#: Maximum request size. An order of 50 instances needs less than a tenth of this.
_MAX_BODY_BYTES = 1 << 20
#: Seconds after which an idle connection is closed.
_IDLE_TIMEOUT_S = 300
_XMLRPC = "/xmlrpc/v3.1"
_REST = "/rest/v3.1"


class Simulator:
    """A context manager that serves a :class:`Cloud` on 127.0.0.1. Port 0 selects a free port."""

    def __init__(self, cloud: Cloud, port: int = 0) -> None:
        self.cloud = cloud
        self._stopping = threading.Event()
        cloud.pause = self._stopping.wait  # a request that a fault is delaying must not keep the server from stopping
        self._server = _Server(("127.0.0.1", port), cloud)
        self._thread = threading.Thread(
            target=self._server.serve_forever, kwargs={"poll_interval": 0.05}, name="rehearsal", daemon=True
        )

    @property
    def url(self) -> str:
        """The server's base URL."""
        return f"http://127.0.0.1:{self._server.server_address[1]}"

    @property
    def xmlrpc(self) -> str:
        """The client's ``endpoint_url`` for XML-RPC."""
        return self.url + _XMLRPC

    @property
    def rest(self) -> str:
        """The client's ``endpoint_url`` for REST."""
        return self.url + _REST

    @property
    def key(self) -> str:
        """The API key that clients must send."""
        return self.cloud.api_key

    def __enter__(self) -> Simulator:
        self._thread.start()
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self._stopping.set()
        self._server.shutdown()
        self._server.server_close()
        self._thread.join()


class _Server(ThreadingHTTPServer):
    daemon_threads = True
    block_on_close = False  # do not wait for clients that keep their connections open
    request_queue_size = 128

    def __init__(self, address: tuple[str, int], cloud: Cloud) -> None:
        self.cloud = cloud
        super().__init__(address, _Handler)
        self.names = {f"{name}:{self.server_port}" for name in ("127.0.0.1", "localhost")}

    def handle_error(self, request: Any, client_address: Any) -> None:
        """Ignore connection errors, because some faults make clients time out on purpose."""


class _Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    timeout = _IDLE_TIMEOUT_S
    server_version = "swarmbook-REHEARSAL"
    server: _Server

    def log_message(self, format: str, *args: Any) -> None:
        """Disable logging, because :class:`Cloud` records the calls."""

    def _handle(self) -> None:
        # Prevent DNS rebinding, by which a web page could reach 127.0.0.1 under its own hostname.
        if self.headers.get("Host", "") not in self.server.names:
            return self._refuse(421, b"REHEARSAL: not called by this name")
        length = self.headers.get("Content-Length") or "0"
        if not (length.isascii() and length.isdigit() and len(length) < 10 and int(length) <= _MAX_BODY_BYTES):
            return self._refuse(413, b"REHEARSAL: too long")
        body = self.rfile.read(int(length))
        path = urlsplit(self.path).path
        if path.startswith(_XMLRPC + "/"):
            self._handle_xmlrpc(path, body)
        elif path.startswith(_REST + "/"):
            self._handle_rest(path, body)
        else:
            self._send(404, b"REHEARSAL: not found", "text/plain")

    def _refuse(self, status: int, message: bytes) -> None:
        self.close_connection = True  # close the connection, because the request body has not been read
        self._send(status, message, "text/plain")

    do_GET = do_POST = do_PUT = do_DELETE = _handle

    def _send(self, status: int, body: bytes, kind: str, total: int | None = None) -> None:
        """Send headers and body in one write. With two writes, Nagle and delayed ACKs add 40 ms per call."""
        head = [
            f"HTTP/1.1 {status} {self.responses.get(status, ('',))[0]}",
            f"Server: {self.server_version}",
            f"Content-Type: {kind}",
            f"Content-Length: {len(body)}",
        ]
        if total is not None:
            head.append(f"softlayer-total-items: {total}")
        self.wfile.write("\r\n".join([*head, "", ""]).encode("latin-1") + body)

    # -- XML-RPC -----------------------------------------------------------------------------------------------

    def _handle_xmlrpc(self, path: str, body: bytes) -> None:
        try:
            params, method = xmlrpc.client.loads(body)
            answer = self.server.cloud.call(
                _from_xmlrpc(path.rpartition("/")[2], method or "", params, self.headers.get("Authorization") or "")
            )
            payload = xmlrpc.client.dumps((_without_none(answer.value),), methodresponse=True)
        except ServiceError as error:
            self._send_fault(error.code, error.message)
        except HttpFailure as failure:
            self._send(failure.status, b"REHEARSAL: no answer", "text/plain")
        except Exception as error:  # a simulator bug must not look like a network failure
            self._send_fault("SoftLayer_Exception", f"REHEARSAL: {error!r}")
        else:
            self._send(200, payload.encode(), "text/xml", answer.total)

    def _send_fault(self, code: str, message: str) -> None:
        """Send an XML-RPC fault. SoftLayer's fault codes are strings, not integers."""
        fault = xmlrpc.client.Fault(code, message)  # type: ignore[arg-type]
        self._send(200, xmlrpc.client.dumps(fault).encode(), "text/xml")

    # -- REST --------------------------------------------------------------------------------------------------

    def _handle_rest(self, path: str, body: bytes) -> None:
        try:
            answer: CallResult = self.server.cloud.call(
                _from_rest(path, urlsplit(self.path).query, body, self.headers.get("Authorization") or "")
            )
            payload = json.dumps(_without_none(answer.value))
        except ServiceError as error:
            self._send(
                error.status, json.dumps({"error": error.message, "code": error.code}).encode(), "application/json"
            )
        except HttpFailure as failure:
            self._send(failure.status, b"REHEARSAL: no answer", "text/plain")
        except Exception as error:
            self._send(
                500,
                json.dumps({"error": f"REHEARSAL: {error!r}", "code": "SoftLayer_Exception"}).encode(),
                "application/json",
            )
        else:
            self._send(200, payload.encode(), "application/json", answer.total)


def _from_xmlrpc(service: str, method: str, params: tuple[Any, ...], authorization: str) -> Call:
    """Parse an XML-RPC call.

    The first parameter holds the credentials, object ID, mask, filter and pagination.
    """
    headers: Mapping[str, Any] = params[0].get("headers", {}) if params and isinstance(params[0], Mapping) else {}
    credentials = headers.get("authenticate", {})
    basic = _parse_basic_auth(authorization)  # the client sends IAM keys this way, with the user "apikey"
    limits = headers.get("resultLimit", {})
    mask = (headers.get("SoftLayer_ObjectMask") or headers.get(f"{service}ObjectMask") or {}).get("mask", "")
    return Call(
        name=f"{service.removeprefix(_PREFIX)}::{method}",
        id=_parse_id((headers.get(f"{service}InitParameters") or {}).get("id")),
        args=tuple(params[1:]),
        mask=mask if isinstance(mask, str) else "",
        filter=headers.get(f"{service}ObjectFilter") or {},
        limit=int(limits.get("limit") or 0),
        offset=int(limits.get("offset") or 0),
        username=str(credentials.get("username", basic[0])),
        api_key=str(credentials.get("apiKey", basic[1])),
    )


def _from_rest(path: str, query: str, body: bytes, authorization: str) -> Call:
    parts = [unquote(part) for part in path.removeprefix(_REST).removesuffix(".json").strip("/").split("/")]
    service = parts[0]
    method = parts[-1]
    id = parts[1] if len(parts) == 3 else None
    options = {key: values[0] for key, values in parse_qs(query).items()}
    offset, _, limit = options.get("resultLimit", "0,0").partition(",")
    username, api_key = _parse_basic_auth(authorization)
    return Call(
        name=f"{service.removeprefix(_PREFIX)}::{method}",
        id=_parse_id(id),
        args=tuple(json.loads(body)["parameters"]) if body.strip() else (),
        mask=options.get("objectMask", ""),
        filter=json.loads(options["objectFilter"]) if "objectFilter" in options else {},
        limit=int(limit or 0),
        offset=int(offset or 0),
        username=username,
        api_key=api_key,
    )


def _parse_basic_auth(authorization: str) -> tuple[str, str]:
    """Return the user and key from an HTTP Basic header, or empty strings if it is invalid."""
    with contextlib.suppress(binascii.Error, UnicodeDecodeError):
        username, _, api_key = base64.b64decode(authorization.removeprefix("Basic ")).decode().partition(":")
        return username, api_key
    return "", ""


def _parse_id(id: Any) -> int | None:
    if id is None:
        return None
    try:
        return int(id)
    except ValueError:
        raise ServiceError(
            "SoftLayer_Exception_ObjectNotFound", f"Unable to find object with id of '{id}'.", 404
        ) from None


def _without_none(value: Any) -> Any:
    """Remove None values recursively. The real API omits them, and XML-RPC cannot encode them."""
    if isinstance(value, Mapping):
        return {str(key): _without_none(item) for key, item in value.items() if item is not None}
    if isinstance(value, (list, tuple)):
        return [_without_none(item) for item in value]
    return value
