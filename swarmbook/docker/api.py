"""A typed adapter for the Docker SDK, connected over mutual TLS.

Every request is recorded as its stock command. The phases change a swarm through shell commands on a node.
They use the API when a command would expose a secret, for bulk data, and for polling. See
:mod:`swarmbook.docker.containers` for containers and :mod:`swarmbook.docker.images` for building images.
"""

import contextlib
import hashlib
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

lazy import docker
lazy import docker.credentials
lazy import docker.errors
lazy import docker.tls

from swarmbook.base.calls import CallKind, log_call
from swarmbook.base.catalog import code_for_message
from swarmbook.base.codes import Code
from swarmbook.base.errors import EngineUnavailable, WorldError
from swarmbook.base.external_errors import describe_error, is_external
from swarmbook.base.redaction import MASK
from swarmbook.docker.credentials import client_config_error, drop_missing_helpers
from swarmbook.docker.local import local_engine_environment
from swarmbook.docker.types import Info, JoinTokens, Service, SwarmNode, Task, labels, object_names
from swarmbook.model.command import UNKNOWN_EXIT, Excerpt, Via
from swarmbook.model.node import Endpoint
from swarmbook.model.transcript import Request, Transcript
from swarmbook.net.http import limit_responses
from swarmbook.ssh.probe import number, understood
lazy from swarmbook.net.tls import FixedHostnameAdapter, FixedHostnameContext
lazy from swarmbook.state.pki import Leaf

__all__ = ["Engine", "Info", "JoinTokens", "Service", "SwarmNode", "Task", "connect", "local_engine"]

_TIMEOUT_S = 60
_LOCAL_TIMEOUT_S = 600
#: The newest API version that swarmbook was tested with (Docker 28). With an older engine, the engine's own API version
#: is used.
_NEWEST_API = (1, 51)
_MAX_MESSAGE_LENGTH = 4000


def no_leader_error(manager: str, output: str, code: Code | None = None) -> WorldError:
    """Build the error for a manager that cannot list the swarm's nodes, given its engine's output."""
    return WorldError(
        "the swarm has no leader, because too many managers are down",
        where=manager,
        wanted="a majority of the managers",
        seen=output,
        next="start the managers that are down: swarmbook run PARAMS --to 03; then: swarmbook status PARAMS",
        code=code,
    )


class Engine:
    """A connected Docker Engine.

    Every method raises :class:`~swarmbook.base.errors.EngineUnavailable` if the engine does not respond, and a
    :class:`~swarmbook.base.errors.WorldError` with the engine's message if it rejects the request. The error code is
    derived from the message if possible; otherwise it is ``not-found`` or ``engine-says-no``.

    Args:
        name: The node's name, or ``this computer``.
    """

    def __init__(self, client: Any, name: str, transcript: Transcript | None = None) -> None:
        self.client = client
        self.name = name
        self._transcript = transcript

    def recording_to(self, transcript: Transcript) -> Engine:
        """Return an engine on the same connection that records its requests."""
        return Engine(self.client, self.name, transcript)

    def __repr__(self) -> str:
        return f"Engine({self.name})"

    @contextlib.contextmanager
    def request(self, command: str, *, read_only: bool = False, shown: bool = False) -> Iterator[Request]:
        """Record a request as the equivalent stock command, and translate the SDK's errors.

        A step's transcript has the ``shown`` commands, which must be complete enough to be typed.
        """
        host = "here" if self.name == _LOCAL_ENGINE_NAME else self.name
        request = Request(host, command, Via.DOCKER, read_only=read_only, quiet=True)
        if shown:
            request.excerpts = [Excerpt(command)]
        with self._transcript.sending(request) if self._transcript else contextlib.nullcontext():
            try:
                with self._translated_errors(command.partition("\n")[0]):
                    yield request
            except WorldError as error:
                request.exit = UNKNOWN_EXIT if isinstance(error, EngineUnavailable) else 1
                request.error = error.seen or ""
                raise

    def query(self, command: str) -> contextlib.AbstractContextManager[Request]:
        """Like :meth:`request`, for a request that changes nothing."""
        return self.request(command, read_only=True)

    @contextlib.contextmanager
    def _translated_errors(self, what: str) -> Iterator[None]:
        try:
            yield
        except docker.errors.NotFound as error:
            raise self._request_error(what, error, Code.NOT_FOUND) from None
        except (docker.errors.APIError, docker.errors.BuildError, docker.errors.ImageLoadError) as error:
            raise self._request_error(what, error, Code.ENGINE_SAYS_NO) from None
        except (docker.credentials.StoreError, docker.errors.InvalidConfigFile) as error:
            raise client_config_error(what, error) from None
        except Exception as error:
            if not is_external(error):
                raise
            raise EngineUnavailable(
                f"the Docker API on {self.name} does not respond",
                where=self.name,
                wanted=what,
                seen=describe_error(error),
                next=self._advice,
            ) from None

    def _request_error(self, what: str, error: Exception, code: Code) -> WorldError:
        message = str(getattr(error, "explanation", None) or error)[:_MAX_MESSAGE_LENGTH]
        if "swarm does not have a leader" in message:
            return no_leader_error(self.name, message, code)
        return WorldError(
            f"{what} failed", where=self.name, seen=message, next=self._advice, code=code_for_message(message) or code
        )

    @property
    def _advice(self) -> str:
        return (
            "docker info"
            if self.name == _LOCAL_ENGINE_NAME
            else f"swarmbook ssh {self.name} journalctl -u docker -n 50"
        )

    # -- the engine --------------------------------------------------------------------------------------------

    @property
    def is_remote(self) -> bool:
        """Whether the client connects to another computer, through ``DOCKER_HOST`` or a Docker context."""
        api = self.client.api
        url = api.base_url
        # For SSH, the SDK's URL is a placeholder. For a Unix socket, the URL's host is localhost.
        if url == "http+docker://ssh":
            url = f"ssh://{api.get_adapter(url).ssh_host}"
        return urlsplit(url).hostname not in ("localhost", "127.0.0.1", "::1")

    def ping(self) -> None:
        """Raise an error if the engine does not respond."""
        with self.query("docker version"):
            self.client.ping()

    def close(self) -> None:
        """Close the client's connections."""
        self.client.close()

    def info(self) -> Info:
        """Return the result of ``docker info``."""
        with self.query("docker info"):
            data = self.client.api.info()
        with understood(self.name):
            return Info.from_json(data)

    # -- images ------------------------------------------------------------------------------------------------

    def has_image(self, tag: str) -> bool:
        """Tell whether the engine has an image."""
        return self._find_image(tag) is not None

    def image_labels(self, tag: str) -> Mapping[str, str]:
        """Return an image's labels. A missing image raises ``not-found``."""
        data = self._inspect_image(tag)
        with understood(self.name):
            return labels((data.get("Config") or {}).get("Labels"))

    def image_size(self, tag: str) -> int:
        """Return an image's size in bytes. A missing image raises ``not-found``."""
        data = self._inspect_image(tag)
        with understood(self.name):
            return number(data["Size"])

    def image_id(self, tag: str) -> str:
        """Return an image's ID, ``sha256:...``. A missing image raises ``not-found``."""
        return str(self._inspect_image(tag)["Id"])

    def image_layers_hash(self, tag: str) -> str:
        """Return the SHA-256 of an image's layer list, in hex; empty if the image is missing.

        Unlike the image ID, this hash does not depend on the engine's image store.
        """
        if (data := self._find_image(tag)) is None:
            return ""
        with understood(self.name):
            layers = [str(layer) for layer in data["RootFS"]["Layers"]]
        return hashlib.sha256("\n".join(layers).encode()).hexdigest()

    def image_digest(self, tag: str) -> str:
        """Return an image's name with its registry digest; empty if it has none."""
        data = self._inspect_image(tag)
        with understood(self.name):
            return min((str(digest) for digest in data.get("RepoDigests") or ()), default="")

    def _find_image(self, tag: str) -> dict[str, Any] | None:
        try:
            return self._inspect_image(tag)
        except WorldError as error:
            if error.code is not Code.NOT_FOUND:
                raise
            return None

    def _inspect_image(self, tag: str) -> dict[str, Any]:
        with self.query(f"docker image inspect {tag}"):
            return dict(self.client.api.inspect_image(tag))

    # -- the swarm (managers only) -------------------------------------------------------------------------------------

    def swarm_nodes(self) -> list[SwarmNode]:
        """List the nodes of the engine's swarm."""
        with self.query("docker node ls"):
            data = self.client.api.nodes()
        with understood(self.name):
            return [SwarmNode.from_json(entry) for entry in data]

    def stack_services(self, stack: str) -> dict[str, Service]:
        """Return a stack's services, by name without the stack prefix."""
        with self.query(f"docker stack services {stack}") as request:
            data = self.client.api.services(filters={"label": f"com.docker.stack.namespace={stack}"})
            with understood(self.name):
                services = [Service.from_json(entry) for entry in data]
            if services:  # the command fails for an empty stack
                request.excerpts = [Excerpt(request.text, "\n".join(sorted(service.name for service in services)))]
        return {service.name.removeprefix(f"{stack}_"): service for service in services}

    def tasks(self, stack: str) -> list[Task]:
        """List a stack's tasks, including the finished ones that the swarm still keeps."""
        with self.query(f"docker stack ps {stack}"):
            data = self.client.api.tasks(filters={"label": f"com.docker.stack.namespace={stack}"})
        with understood(self.name):
            return [Task.from_json(entry) for entry in data]

    def secrets(self) -> frozenset[str]:
        """Return the names of the swarm's secrets."""
        with self.query("docker secret ls"):
            data = self.client.api.secrets()
        with understood(self.name):
            return object_names(data)

    def configs(self) -> frozenset[str]:
        """Return the names of the swarm's configs."""
        with self.query("docker config ls"):
            data = self.client.api.configs()
        with understood(self.name):
            return object_names(data)

    def create_secret(self, name: str, content: bytes, labels: Mapping[str, str]) -> None:
        """Create a swarm secret. Using the API keeps its content out of command lines and files."""
        with self.request(f"docker secret create {name} -"):
            self.client.api.create_secret(name, content, labels=dict(labels))

    def create_config(self, name: str, content: bytes, labels: Mapping[str, str]) -> None:
        """Create a swarm config."""
        with self.request(f"docker config create {name} - <<'END'\n{content.decode(errors='replace')}END"):
            self.client.api.create_config(name, content, labels=dict(labels))

    def join_tokens(self, shown_roles: Iterable[str] = ()) -> JoinTokens:
        """Return the tokens that a node needs to join the engine's swarm. The transcript shows ``shown_roles``."""
        with self.query("docker swarm join-token") as request:
            request.excerpts = [Excerpt(f"docker swarm join-token --quiet {role}", MASK) for role in shown_roles]
            data = self.client.api.inspect_swarm()
        with understood(self.name):
            return JoinTokens.from_json(data)

    def join_swarm(self, remote: str, token: str, *, listen: str, advertise: str) -> None:
        """Join a swarm. Using the API keeps the token out of the node's process list.

        Args:
            remote: A manager's address and port.
            token: One of :meth:`join_tokens`.
            listen: The address and port to listen on.
            advertise: The address that other nodes use for control and overlay traffic.
        """
        addresses = f"--advertise-addr {advertise} --data-path-addr {advertise} --listen-addr {listen}"
        with self.request(f"docker swarm join --token {MASK} {addresses} {remote}") as request:
            typed = f'docker swarm join --token "$token" {addresses} {remote}'
            setup = ("read -rs token  # paste the join token of the node's role",)
            request.excerpts = [Excerpt(typed, setup=setup, is_emphasized=True)]
            self.client.api.join_swarm(
                [remote], token, listen_addr=listen, advertise_addr=advertise, data_path_addr=advertise
            )

    def reaches_leader(self, within_s: float) -> bool:
        """Tell whether this manager gets a response from the swarm's leader.

        Raises:
            EngineUnavailable: The manager did not respond in ``within_s`` seconds.
        """
        api = self.client.api
        with self.query("docker info --format {{.Swarm.Cluster}}"):
            return bool(api._get(api._url("/swarm"), timeout=within_s).ok)


_LOCAL_ENGINE_NAME = "this computer"


def connect(name: str, endpoint: Endpoint, ca_file: Path, operator: Leaf, timeout_s: float = _TIMEOUT_S) -> Engine:
    """Connect to a node's engine over mutual TLS.

    Args:
        name: The node's name, which the engine's certificate must contain.
        endpoint: The address at which this computer reaches the API.
        operator: The client certificate.

    Raises:
        EngineUnavailable: The engine does not respond, or its certificate is not valid for this node and CA.
    """
    try:
        # Without a TLS configuration, docker-py accepts any certificate.
        tls = docker.tls.TLSConfig(ca_cert=str(ca_file), verify=True)
        context = FixedHostnameContext.of(name, ca_file.read_bytes(), operator)
        # This API version is a placeholder, which _negotiate_api_version replaces below.
        client = docker.DockerClient(base_url=f"tcp://{endpoint}", tls=tls, timeout=timeout_s, version="1.44")
        client.api.mount("https://", FixedHostnameAdapter(context))
        client.api.trust_env = False  # otherwise REQUESTS_CA_BUNDLE would replace the cluster's CA
        limit_responses(client.api)
        _record_calls(client, name)
        _negotiate_api_version(client)
    except docker.errors.InvalidConfigFile as error:
        raise client_config_error(f"the Docker API on {name}", error) from None
    except Exception as error:
        if not is_external(error):
            raise
        raise EngineUnavailable(
            f"the Docker API on {name} does not respond",
            where=f"{name} ({endpoint})",
            wanted=f"the Docker API over mutual TLS, with a certificate for {name} from the engine CA",
            seen=describe_error(error),
            next="swarmbook run PARAMS --only 03",
        ) from None
    return Engine(client, name)


def local_engine() -> Engine | None:
    """Return this computer's Docker Engine, as the environment selects it, or None if it does not respond.

    The variables that `swarmbook env` has set are ignored, because they select a node's engine.
    """
    try:
        client = docker.from_env(timeout=_LOCAL_TIMEOUT_S, environment=local_engine_environment())
        _record_calls(client, _LOCAL_ENGINE_NAME)
        _negotiate_api_version(client)
    except docker.errors.InvalidConfigFile as error:
        raise client_config_error(f"the Docker Engine on {_LOCAL_ENGINE_NAME}", error) from None
    except Exception as error:
        if not is_external(error):
            raise
        return None
    drop_missing_helpers(client)
    return Engine(client, _LOCAL_ENGINE_NAME)


def _record_calls(client: Any, name: str) -> None:
    client.api.hooks["response"].append(
        lambda response, **_: log_call(CallKind.DOCKER, name, response.elapsed.total_seconds())
    )


def _negotiate_api_version(client: Any) -> None:
    """Set the client's API version from an unversioned ping, as the docker command does.

    The SDK's own negotiation has no upper limit. It also runs in the constructor, before our TLS adapter is mounted.
    """
    api = client.api
    try:
        response = api._get(api._url("/_ping", versioned_api=False))
        api._raise_for_status(response)
        major, _, minor = response.headers.get("Api-Version", api.api_version).partition(".")
        api._version = "{}.{}".format(*min((number(major), number(minor)), _NEWEST_API))
    except BaseException:
        client.close()
        raise
