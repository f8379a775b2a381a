"""A temporary Consul container, reached through ``docker exec`` so that its engine may be remote."""

import io
from collections.abc import Mapping
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import requests
from requests.adapters import BaseAdapter

from swarmbook.base.errors import WorldError
from swarmbook.base.secrets import Secret
from swarmbook.components.consul.api import ConsulApi
from swarmbook.components.consul.config import FOLDER
from swarmbook.docker.api import Engine
from swarmbook.docker.archive import build_tar
from swarmbook.docker.containers import Containers, ContainerSpec, Privileges
from swarmbook.model.node import Endpoint

#: The container removes itself after this many seconds, in case this process is killed.
_LIFETIME_S = 1800
_SEND_REQUEST_SCRIPT = (
    'printf %s "$1" | timeout 30 openssl s_client -quiet -verify_quiet -connect "$2" -CAfile "$3" '
    '-verify_return_error -verify_hostname "$4" 2> /dev/null'
)


class ConsulContainer(BaseAdapter):
    """A container with an agent's files. It is also the transport adapter for that agent's API.

    Args:
        requests: The list to which each command and API request is appended.
        network_of: Another container, whose loopback interface this container shares.
    """

    def __init__(
        self,
        engine: Engine,
        image: str,
        files: Mapping[str, str | bytes],
        node: str,
        *,
        requests: list[str],
        network_of: ConsulContainer | None,
    ) -> None:
        super().__init__()
        self._containers = Containers(engine)
        self._node = node
        self._requests = requests
        spec = ContainerSpec(
            image,
            labels={},
            volumes={},
            privileges=Privileges(),
            entrypoint=["sleep", str(_LIFETIME_S)],
            auto_remove=True,
            network_of=network_of._id if network_of else "",
        )
        self._id: str = self._containers.create(spec)
        self._containers.put(self._id, "/", build_tar(files))
        self._containers.start(self._id)

    def run(self, script: str) -> str:
        """Run a shell script and return its output. Raise WorldError if the script fails."""
        self._requests.append(script)
        result = self._containers.run(self._id, ["sh", "-c", script])
        if not result.ok:
            raise WorldError(f"exit code {result.exit}", seen=result.output.strip()[-1000:])
        return result.output

    def start(self, command: str) -> None:
        """Start a server in the background."""
        self.run(f"(log=$(mktemp); {command} > $log 2>&1; tail -n 5 $log >> /tmp/exited) > /dev/null 2>&1 &")

    def require_running(self) -> None:
        """Raise WorldError with the end of its log if a server has exited."""
        self.run("! cat /tmp/exited 2> /dev/null # consul agent")

    def api(self, port: int, ca: Path, token: Secret) -> ConsulApi:
        """Return a client for the agent's HTTPS API."""
        return ConsulApi(self._node, Endpoint("127.0.0.1", port), ca, token, adapter=self)

    def send(self, request: requests.PreparedRequest, *args: Any, **kwargs: Any) -> requests.Response:
        request_line = f"{request.method} {request.path_url}"
        self._requests.append(request_line)
        # Use HTTP/1.0, which has no chunked responses and closes the connection after one response.
        headers = {**request.headers, "Host": self._node, "Accept-Encoding": "identity", "Connection": "close"}
        body = request.body.decode() if isinstance(request.body, bytes) else str(request.body or "")
        lines = [f"{request_line} HTTP/1.0", *(f"{name}: {value}" for name, value in headers.items()), "", body]
        arguments = ["\r\n".join(lines), urlsplit(str(request.url)).netloc, f"{FOLDER}/ca.pem", self._node]
        output = self._containers.run(self._id, ["sh", "-c", _SEND_REQUEST_SCRIPT, "sh", *arguments]).output
        if not output.startswith("HTTP/"):
            raise requests.ConnectionError("no HTTP response")
        response = requests.Response()
        response.status_code = int(output.split()[1])
        response.encoding = "utf-8"
        response.raw = io.BytesIO(output.partition("\r\n\r\n")[2].encode())
        return response

    def close(self) -> None:
        """Remove the container."""
        self._containers.remove(self._id)
