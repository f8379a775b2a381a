"""Every adapter converts every exception of every library to a ``SwarmbookError``.

An adapter is a module that imports a library. The first test fails for a new adapter that is not listed here.
"""

import ast
import contextlib
import errno
import importlib
import inspect
import json
import socket
import ssl
import subprocess
import sys
import tempfile
import types
import typing
import zlib
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path
from typing import Any

import click
import pytest
import yaml
from click.testing import CliRunner

from swarmbook.base.codes import Code
from swarmbook.base.errors import CheckFailed, SwarmbookError
from swarmbook.base.external_errors import (
    LIBRARY_GROUPS,
    describe_error,
    internal_error,
    is_external,
    to_swarmbook_error,
    translate_errors,
)
from swarmbook.base.secrets import Secret
from swarmbook.book.book import Book
from swarmbook.book.step import look
from swarmbook.cli import main
from swarmbook.components.consul.api import ConsulApi
from swarmbook.components.galera import sql
from swarmbook.components.monitoring.api import Prometheus
from swarmbook.docker import api, credentials, host_engine, images, transfer
from swarmbook.docker.api import Engine
from swarmbook.docker.containers import Containers, ContainerSpec, Network, Privileges
from swarmbook.docker.images import Image
from swarmbook.docker.local import local_engine_environment
from swarmbook.images import releases
from swarmbook.model.checks import Check
from swarmbook.model.node import Endpoint
from swarmbook.notebook import open_book as open_in_notebook
from swarmbook.params.flat import read_flat_yaml
from swarmbook.providers.ec2 import api as ec2_api
from swarmbook.providers.ec2 import types as ec2_types
from swarmbook.providers.softlayer import api as softlayer_api
from swarmbook.runner.run import to_swarmbook_error as named_by_the_runner
from swarmbook.ssh import identities, keys, lease
from swarmbook.ssh.commands import sh
from swarmbook.ssh.fleet import Fleet, fan_out
from swarmbook.ssh.probe import Probe
from swarmbook.state.pki import issue_operator_certificate
from swarmbook.testing.errors import raises
from swarmbook.workload.session import Login, Session, log_in
from tests.unit.source import nodes_of
from tests.unit.sshd import Server

ROOT = Path(__file__).resolve().parents[3]

#: The modules that define each library's exceptions.
LIBRARIES = {
    "docker": ("docker.errors", "docker.credentials.errors"),
    "requests": ("requests.exceptions",),
    "urllib3": ("urllib3.exceptions",),
    "http": ("http.client",),
    "paramiko": ("paramiko.ssh_exception", "paramiko.sftp", "paramiko.config"),
    "fabric": ("fabric.exceptions",),
    "invoke": ("invoke.exceptions",),
    "pymysql": ("pymysql.err",),
    "SoftLayer": ("SoftLayer.exceptions",),
    "libcloud": ("libcloud.common.exceptions", "libcloud.common.types", "libcloud.compute.types"),
    "yaml": ("yaml.error", "yaml.scanner", "yaml.parser", "yaml.composer", "yaml.constructor", "yaml.reader"),
    "json": ("json",),
    "filelock": ("filelock",),
    "cryptography": ("cryptography.exceptions", "cryptography.x509"),
    "nbformat": ("nbformat.validator", "nbformat.reader"),
    "nbclient": ("nbclient.exceptions",),
    "papermill": ("papermill.exceptions",),
    "jupyter_client": ("jupyter_client.kernelspec",),
    "zmq": ("zmq.error",),
    "pydantic": ("pydantic.errors",),
    "compression": ("compression.zstd",),
    "system": ("ssl", "socket", "subprocess", "zlib", "tarfile", "zipfile", "gzip", "binascii", "tomllib", "configparser"),
}  # fmt: skip
_IGNORED = (KeyboardInterrupt, SystemExit, GeneratorExit, Warning)
SYSTEM = [
    OSError(errno.ENOSPC, "No space left on device", "/x/y"), OSError(errno.EMFILE, "Too many open files"), FileNotFoundError(errno.ENOENT, "No such file or directory", "/x/y"),
    PermissionError(errno.EACCES, "Permission denied", "/x/y"), IsADirectoryError(errno.EISDIR, "Is a directory", "/x/y"), NotADirectoryError(errno.ENOTDIR, "Not a directory", "/x/y"),
    FileExistsError(errno.EEXIST, "File exists", "/x/y"), OSError(errno.EROFS, "Read-only file system", "/x/y"), OSError(errno.EIO, "Input/output error", "/x/y"),
    OSError(errno.ELOOP, "Too many levels of symbolic links", b"/x/\xff"), OSError(errno.ENAMETOOLONG, "File name too long", "x" * 300), OSError(errno.EDQUOT, "Disk quota exceeded", "/x/y"),
    ConnectionRefusedError(errno.ECONNREFUSED, "Connection refused"), ConnectionResetError(errno.ECONNRESET, "Connection reset by peer"), BrokenPipeError(errno.EPIPE, "Broken pipe"),
    TimeoutError("timed out"), OSError(errno.EHOSTUNREACH, "No route to host"), OSError(), EOFError(), socket.gaierror(-2, "Name or service not known"), ssl.SSLEOFError(8, "EOF occurred"),
    BlockingIOError(errno.EAGAIN, "Resource temporarily unavailable"), UnicodeDecodeError("utf-8", b"\xff", 0, 1, "invalid start byte"), UnicodeEncodeError("latin-1", "a€", 1, 2, "ordinal not in range(256)"),
    UnicodeError("label too long"),
]  # fmt: skip


def _instantiate(cls: type[Exception]) -> Exception:
    """Instantiate an exception class by guessing its constructor's arguments."""
    sample = types.SimpleNamespace(
        get_name=lambda: "ed25519", get_base64=lambda: "AAAA", explanation="", status_code=500
    )
    for one in ("said", 7, ["said"], {("127.0.0.1", 9): OSError(111, "refused")}, sample):
        with contextlib.suppress(Exception):
            made = cls("said", "a text", 0)
            str(made), repr(made)
            return made
        for count in range(7):
            with contextlib.suppress(Exception):
                made = cls(*[one] * count)
                str(made), repr(made)
                return made
    attributes = {
        "__module__": cls.__module__,
        "__init__": lambda self: Exception.__init__(self, "said"),
        "original": None,
    }
    words = dict.fromkeys(("__str__", "__repr__"), lambda self: "said")
    return type(cls.__name__, (cls,), {**attributes, **words})()


def _foreign() -> Iterator[Exception]:
    for modules in LIBRARIES.values():
        for name in modules:
            module = importlib.import_module(name)
            for found in vars(module).values():
                if (
                    isinstance(found, type)
                    and issubclass(found, Exception)
                    and not issubclass(found, (*_IGNORED, SwarmbookError))
                    and found.__module__.partition(".")[0] == name.partition(".")[0]
                ):
                    yield _instantiate(found)
    yield json.JSONDecodeError("Expecting value", "a secret text", 0)
    yield yaml.MarkedYAMLError(problem="found 'a secret text'", problem_mark=yaml.Mark("x", 0, 3, 0, None, None))
    yield subprocess.CalledProcessError(7, ["apt-get"])
    yield zlib.error("Error -3 while decompressing data")
    yield from SYSTEM


FOREIGN = list(_foreign())
#: The fields that every converted error must have.
FIELDS = ("what", "where", "seen", "next")


class Broken:
    """A mock that has every attribute, and raises the error as soon as it is used."""

    def __init__(self, error: Exception) -> None:
        self.__dict__["_error"] = error

    def __getattr__(self, name: str) -> Broken:
        if name.startswith("__"):
            raise AttributeError(name)
        return self

    def _raise(self, *_: Any, **__: Any) -> Any:
        raise _fresh(self._error)

    __call__ = __iter__ = __getitem__ = __enter__ = __len__ = __contains__ = __setitem__ = _raise

    def __exit__(self, *_: object) -> None: ...


def _fresh(error: Exception) -> Exception:
    """Clear an exception's traceback and context, so that it can be raised again."""
    error.__traceback__ = error.__cause__ = error.__context__ = None
    if isinstance(error, SwarmbookError):
        raise TypeError("one of ours")
    return error


class DeadConnection:
    """A dead SSH connection."""

    def __init__(self, error: Exception) -> None:
        self.transport, self.sftp = Broken(error), Broken(error)

    def close(self) -> None: ...


# -- modules that import a library ---

_LIBRARY_PACKAGES = {
    "docker", "requests", "urllib3", "paramiko", "fabric", "invoke", "pymysql", "SoftLayer", "libcloud", "yaml", "filelock", "nbformat",
    "nbclient", "papermill", "jupyter_client", "zmq", "cryptography", "compression",
}  # fmt: skip

#: Modules that call a service, a host or an engine through a library. Each is tested with every exception below.
ADAPTERS = {
    "swarmbook.docker.api", "swarmbook.docker.containers", "swarmbook.docker.images", "swarmbook.docker.credentials", "swarmbook.ssh.hosts", "swarmbook.ssh.identities", "swarmbook.ssh.lease",
    "swarmbook.ssh.keys", "swarmbook.images.releases", "swarmbook.providers.softlayer.api", "swarmbook.providers.ec2.api", "swarmbook.params.flat",
    "swarmbook.components.consul.api", "swarmbook.components.galera.sql", "swarmbook.workload.session", "swarmbook.components.monitoring.api",
}  # fmt: skip

#: Modules that use a library only on local files and values. The caller converts their exceptions. Each kind of caller
#: (a step, open_book, the notebook runner or a command) is tested with every exception.
WITHIN = {
    "swarmbook.images.network": "only finds CA files, and skips those that cannot be read",
    "swarmbook.state.ca_files": "reads a CA file, and reports an invalid one",
    "swarmbook.components.sql.server": "Server.errors converts the driver's exceptions",
    "swarmbook.components.sql.schema": "only escapes strings",
    "swarmbook.phases.migrate.objects": "only escapes strings",
    "swarmbook.phases.migrate.copy": "uses Server.errors",
    "swarmbook.phases.migrate.dump_file": "decompresses a dump, and reports a damaged file",
    "swarmbook.components.consul.container": "the transport of consul.api, which converts its exceptions",
    "swarmbook.record.ed25519_signature": "reports an invalid signature as an empty result",
    "swarmbook.components.galera.deployed_choices": "reads the stack files that swarmbook has saved",
    "swarmbook.net.http": "called by the adapters",
    "swarmbook.net.tls": "called by the adapters",
    "swarmbook.net.sql": "its callers convert the driver's exceptions",
    "swarmbook.base.locks": "converts the errors of a lock",
    "swarmbook.state.cluster": "a lock on a file",
    "swarmbook.cli.sql": "prints an SQL error",
    "swarmbook.components.galera.client": "called by cli.sql",
    "swarmbook.cli.new": "writes a notebook",
    "swarmbook.model.notebooks": "converts a notebook of format 3",
    "swarmbook.params.papermill_values": "parses YAML, and reports what does not parse",
    "swarmbook.runner.kernel_choice": "reads the installed kernel specifications",
    "swarmbook.runner.shared": "sets the working directory of papermill",
    "swarmbook.components.galera.query": "within a border of its own",
    "swarmbook.params.user_notebooks": "reads one value; what does not parse is a mistake",
    "swarmbook.ssh.compression": "unpacks what comes to ssh.hosts; its caller says what is wrong with it",
    "swarmbook.inventory.terraform": "reads a text; called by inventories.reading",
    "swarmbook.inventory.reader": "reads a list of hosts; what does not parse is one of its problems",
    "swarmbook.inventory.nodes": "parses YAML; what does not parse is a problem of the inventory",
    "swarmbook.base.inputs": "parses YAML; its callers report what does not parse",
    "swarmbook.components.galera.scripts": "decompresses init scripts, and reports a damaged file",
    "swarmbook.state.pki": "keys and certificates of the cluster's folder",
    "swarmbook.base.catalog": "a file of this package",
    "swarmbook.model.old_wording": "a file of this package",
    "swarmbook.cli.inventory": "writes parameters and inventories",
    "swarmbook.providers.softlayer.simulator.account": "a lock on a file, within the rehearsal's own service",
    "swarmbook.notebook": "imports for a warm kernel",
    "swarmbook.params.overrides": "reads one value; what does not parse is a mistake",
    "swarmbook.params.walkthrough": "writes a parameter file",
    "swarmbook.phases.start.form": "writes a parameter file",
    "swarmbook.components.backup.repository": "a lock on a file",
    "swarmbook.components.swarm.stack": "writes a stack's file",
    "swarmbook.components.monitoring.config": "writes Prometheus's settings",
    "swarmbook.components.monitoring.alertmanager": "writes Alertmanager's settings",
    "swarmbook.cli.kit": "writes a parameter file",
    "swarmbook.exercises.incidents": "a file of this package",
    "swarmbook.exercises.bench": "its sessions are used within steps",
    "swarmbook.record.envelope": "reads a signature; what cannot be read is not believed",
    "swarmbook.record.notebooks": "reads notebooks of a run",
    "swarmbook.record.signing": "reads keys; what cannot be read signs nothing",
    "swarmbook.runner.interactive": "within a border of its own",
    "swarmbook.runner.execution": "notebooks that are executed",
    "swarmbook.runner.failure": "notebooks that are executed",
    "swarmbook.runner.fork_provisioner": "kernels of notebooks that are executed",
    "swarmbook.components.consul.cli": "responses that swarmbook.components.consul.api has received",
    "swarmbook.runner.hooks": "after the run; test_hooks.py breaks it with every kind of error",
    "swarmbook.runner.kernels": "kernels of notebooks that are executed",
    "swarmbook.runner.papermill_engine": "notebooks that are executed",
    "swarmbook.runner.watchdog": "kernels of notebooks that are executed",
    "swarmbook.runner.run": "notebooks that are executed",
}


def _importers() -> set[str]:
    found = set()
    for file in sorted((ROOT / "swarmbook").rglob("*.py")):
        module = ".".join(file.relative_to(ROOT).with_suffix("").parts).removesuffix(".__init__")
        for node in nodes_of(file):
            names = [node.module or ""] if isinstance(node, ast.ImportFrom) and not node.level else []
            names += [alias.name for alias in node.names] if isinstance(node, ast.Import) else []
            if {name.partition(".")[0] for name in names} & _LIBRARY_PACKAGES and not module.startswith(
                "swarmbook.testing"
            ):
                found.add(module)
    # These modules import no library, but are adapters because they use another adapter's client.
    return found | {"swarmbook.ssh.lease", "swarmbook.docker.images", "swarmbook.components.galera.sql"}


@pytest.mark.slow
def test_every_module_that_imports_a_library_is_covered_by_these_tests() -> None:
    known = ADAPTERS | WITHIN.keys()
    assert _importers() - known == set(), "add it to ADAPTERS with a test case below, or to WITHIN with its caller"
    assert known - _importers() == set(), "it uses no library any more"


def test_exception_translation_covers_every_library_in_use() -> None:
    named = set().union(*(kind.packages for kind in LIBRARY_GROUPS))
    assert named >= _LIBRARY_PACKAGES and LIBRARIES.keys() - {"system"} <= named


# -- adapters, method by method ----------------------------------------------------------------------------------------


def _value(kind: Any, name: str) -> Any:
    """Create a sample argument of a type."""
    if kind in (int, float):
        return 7
    if kind is bool:
        return False
    if kind is bytes:
        return b"content"
    if kind is Path:
        return Path("/nowhere/at-all")
    if kind is Image:
        return Image("sha256:abc", ("a:1",))
    if kind is Network:
        return Network("id", "net", "10.0.0.0/24")
    if kind is ContainerSpec:
        return ContainerSpec("image", {"a": "b"}, {"v": "/x"}, Privileges(), network="net", publish={22: None})
    if kind is Secret:
        return Secret("pw", "Vo4ieghu8eeNgei")
    if kind in (softlayer_api.Spec, ec2_types.Spec, ec2_types.Image):
        return kind(**{name: _value(each, name) for name, each in typing.get_type_hints(kind).items()})
    if getattr(kind, "__origin__", None) is Probe:
        return Probe(sh("true"), lambda facts: facts)
    origin = typing.get_origin(kind)
    if origin in (Mapping, dict, __import__("collections").abc.Mapping):
        return {"a": "b"}
    if origin is __import__("collections").abc.Callable:
        return lambda *_: None
    if typing.get_args(kind) == (ec2_types.Rule,):
        return [ec2_types.Rule("tcp", 22, 22, "192.0.2.0/24")]
    if origin is not None:
        return ["a"]
    return sh("true") if name == "command" else "a:1"


def _arguments(function: Callable[..., Any], skip: int = 1) -> dict[str, Any]:
    hints = typing.get_type_hints(function)
    wanted = list(inspect.signature(function).parameters.values())[skip:]
    return {
        each.name: _value(hints.get(each.name, str), each.name)
        for each in wanted
        if each.kind not in (each.VAR_KEYWORD, each.VAR_POSITIONAL) and each.default is each.empty
    }


def _methods(cls: type, *without: str) -> list[str]:
    return [
        name
        for name, found in vars(cls).items()
        if isinstance(found, types.FunctionType) and not name.startswith("_") and name not in without
    ]


Trial = Callable[[Exception, pytest.MonkeyPatch, Any], Any]
#: Methods that test whether something is available. Each may return the listed value instead of raising an error.
TOLERANT = {"reachable": False, "leader": "", "has_file": False, "has_image": False, "image_layers_hash": ""}


def _consul(error: Exception, patch: pytest.MonkeyPatch, book: Book) -> ConsulApi:
    authority = book.authority(importlib.import_module("swarmbook.state.pki").Purpose.CONSUL)
    patch.setattr("requests.Session.request", Broken(error)._raise)
    return ConsulApi("sw1", Endpoint("127.0.0.1", 8501), authority.file, Secret("token", "Vo4ieghu8eeNgei"))


def _prometheus(error: Exception, patch: pytest.MonkeyPatch, _: Any) -> Prometheus:
    patch.setattr("requests.Session.request", Broken(error)._raise)
    return Prometheus("sw1", 9)


def _softlayer(error: Exception, patch: pytest.MonkeyPatch, _: Any) -> Any:
    import SoftLayer

    patch.setattr(SoftLayer.transports.XmlRpcTransport, "__call__", Broken(error)._raise)
    return softlayer_api.SoftLayerApi("http://127.0.0.1:9/xmlrpc/v3.1", "Vo4ieghu8eeNgei", sleep=lambda _: None)


def _ec2(error: Exception, patch: pytest.MonkeyPatch, _: Any) -> Any:
    patch.setenv("AWS_ACCESS_KEY_ID", "AKIA")
    patch.setenv("AWS_SECRET_ACCESS_KEY", "Vo4ieghu8eeNgei")
    patch.setattr(ec2_api.Ec2Api, "_driver", lambda _: contextlib.nullcontext(Broken(error)))
    return ec2_api.Ec2Api("eu-central-1", "http://127.0.0.1:9", sleep=lambda _: None)


def _host(error: Exception, _: pytest.MonkeyPatch, book: Book) -> Any:
    host = book.fleet["sw1"]
    host._connection = DeadConnection(error)
    return host


def _trials() -> Iterator[tuple[str, Trial]]:
    def of(make: Callable[..., Any], method: str) -> Trial:
        def trial(error: Exception, patch: pytest.MonkeyPatch, book: Any) -> Any:
            called = getattr(make(error, patch, book), method)
            return called(**_arguments(called, 0))

        return trial

    def engine(error: Exception, *_: Any) -> Engine:
        return Engine(Broken(error), "sw1")

    for method in _methods(Engine, "request", "query", "recording_to", "close"):
        yield f"Engine.{method}", of(engine, method)
    for method in _methods(Containers):
        yield f"Containers.{method}", of(lambda *given: Containers(engine(*given)), method)
    for name, value in vars(images).items():
        if isinstance(value, types.FunctionType) and value.__module__ == images.__name__ and not name.startswith("_"):
            yield (
                name,
                lambda error, patch, book, name=name: getattr(images, name)(
                    engine(error), **_arguments(getattr(images, name))
                ),
            )
    yield "send_images, reading", lambda error, *_: transfer.send_images(engine(error), ["a"], {"b": Engine(Broken(error), "b")})  # fmt: skip
    yield "connect", _connect
    for method in _methods(ConsulApi, "wait_for_key", "with_token"):
        yield f"ConsulApi.{method}", of(_consul, method)
    for method in _methods(Prometheus):
        yield f"Prometheus.{method}", of(_prometheus, method)
    for method in _methods(softlayer_api.SoftLayerApi, "close"):
        yield f"SoftLayerApi.{method}", of(_softlayer, method)
    for method in _methods(ec2_api.Ec2Api):
        yield f"Ec2Api.{method}", of(_ec2, method)
    for method in ("run", "ask", "put"):
        yield f"Host.{method}", of(_host, method)
    yield "Host.connection", _login
    yield "Host.connection, pinned keys", _pins
    yield "Lease", lambda error, patch, book: lease.Lease(_host(error, patch, book), "lab", "me")
    yield "scan_host_key, connecting", lambda error, patch, _: _scan(patch, "socket.create_connection", error)
    yield "scan_host_key, asking", lambda error, patch, _: _scan(patch, "paramiko.Transport", error)
    yield "list_agent_keys", _agent
    yield "reachable", _reachable
    yield "sql.connect", lambda error, patch, book: _member(error, patch, book, connecting=True)
    yield "sql, a statement", lambda error, patch, book: _member(error, patch, book, connecting=False)
    yield "session.log_in", lambda error, patch, _: _log_in(error, patch)
    yield "session.query", lambda error, *_: Session(Broken(error), "sw1").query("SELECT 1")
    yield "session.write", lambda error, *_: Session(Broken(error), "sw1").write("INSERT", [(1,)])
    yield "session.commit", lambda error, *_: Session(Broken(error), "sw1").commit()


def _connect(error: Exception, patch: pytest.MonkeyPatch, book: Book) -> Any:
    purpose = importlib.import_module("swarmbook.state.pki").Purpose.ENGINE
    authority = book.authority(purpose)
    patch.setattr("docker.DockerClient", Broken(error))
    return api.connect("sw1", Endpoint("127.0.0.1", 9), authority.file, issue_operator_certificate(authority))


def _login(error: Exception, patch: pytest.MonkeyPatch, book: Book) -> Any:
    patch.setattr("fabric.Connection.open", Broken(error)._raise)
    return book.fleet["sw1"].connection()


def _pins(error: Exception, patch: pytest.MonkeyPatch, book: Book) -> Any:
    patch.setattr("paramiko.SSHClient.load_host_keys", Broken(error)._raise)
    return book.fleet["sw1"].connection()


def _scan(patch: pytest.MonkeyPatch, where: str, error: Exception) -> Any:
    if where == "paramiko.Transport":
        one, other = socket.socketpair()
        other.close()
        patch.setattr("socket.create_connection", lambda *_: one)
    patch.setattr(where, Broken(error)._raise)
    return keys.scan_host_key(Endpoint("127.0.0.1", 9), 1)


def _agent(error: Exception, patch: pytest.MonkeyPatch, _: Any) -> Any:
    patch.setattr("paramiko.agent.AgentSSH._connect", Broken(error)._raise)
    with tempfile.TemporaryDirectory() as folder, contextlib.closing(socket.socket(socket.AF_UNIX)) as listener:
        listener.bind(f"{folder}/agent")
        listener.listen()
        return identities.list_agent_keys(f"{folder}/agent")


def _reachable(error: Exception, patch: pytest.MonkeyPatch, _: Any) -> Any:
    patch.setattr("requests.head", Broken(error)._raise)
    slow = isinstance(error, releases.requests.ReadTimeout)  # a slow server counts as reachable
    return not releases.download_problem("https://nowhere.example", 0.3) and not slow


def _log_in(error: Exception, patch: pytest.MonkeyPatch) -> Session:
    patch.setattr("swarmbook.workload.session.Connection", Broken(error)._raise)
    login = Login("app", Secret("pw", "Vo4ieghu8eeNgei"), "app")
    return log_in("sw1", "127.0.0.1", 9, login, ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT))


def _member(error: Exception, patch: pytest.MonkeyPatch, book: Book, *, connecting: bool) -> None:
    host = book.fleet["sw1"]
    patch.setattr(sql, "address_of", lambda *_: "172.18.0.3")
    patch.setattr(host, "forward", lambda *_: contextlib.nullcontext(9))
    opened = types.SimpleNamespace(close=lambda: None, cursor=Broken(error))
    patch.setattr(sql, "Connection", Broken(error)._raise if connecting else lambda *_, **__: opened)
    with sql.connect(book, "sw1") as connection, connection.cursor():
        pass


TRIALS = dict(_trials())


@pytest.mark.slow
@pytest.mark.parametrize("name", TRIALS)
def test_an_adapter_converts_every_library_exception_to_a_swarmbook_error(
    name: str, open_book: Callable[..., Book], monkeypatch: pytest.MonkeyPatch
) -> None:
    book = open_book("08")
    raw, named = [], 0
    for error in FOREIGN:
        with monkeypatch.context() as patch:
            try:
                answer = TRIALS[name](error, patch, book)
                if inspect.isgenerator(answer):  # a generator does nothing until it is consumed
                    answer = list(answer)
            except SwarmbookError as caught:
                named += 1
                missing = [field for field in FIELDS if not getattr(caught, field)]
                if missing:
                    raw.append(f"{type(error)} {error!r}: says no {', '.join(missing)}: {caught}")
            except Exception as caught:
                raw.append(f"{type(error)} {error!r}: came out as {caught!r}")
            else:
                kind = name.rpartition(".")[2]
                if kind not in TOLERANT or answer != TOLERANT[kind]:
                    raw.append(f"{type(error)} {error!r}: was taken for the answer {answer!r}")
    assert not raw, "\n".join(raw[:20])
    assert named or name.rpartition(".")[2] in TOLERANT


def test_an_exception_from_a_bug_in_swarmbook_is_not_converted_to_a_swarmbook_error() -> None:
    for fault in (KeyError("x"), TypeError("x"), AttributeError("x"), ZeroDivisionError("x"), AssertionError("x")):
        with pytest.raises(type(fault)), translate_errors("asked"):
            raise fault
        with pytest.raises(type(fault)):
            fan_out(lambda _, fault=fault: (_ for _ in ()).throw(fault), {"sw1": 1})


# -- conversion outside the adapters ---


def _step(error: Exception, open_book: Callable[..., Book]) -> None:
    @look()
    def raising_step(book: Book) -> list[Check]:
        raise _fresh(error)

    raising_step(open_book("08"))


def _opened(error: Exception, patch: pytest.MonkeyPatch) -> None:
    patch.setattr("swarmbook.notebook.Book", Broken(error)._raise)
    open_in_notebook("05", dict(vars(_params())))


def _params() -> Any:
    return importlib.import_module("swarmbook.params").Params()


BORDERS: dict[str, Callable[[Exception, Callable[..., Book], pytest.MonkeyPatch], Any]] = {
    "a step": lambda error, open_book, patch: _step(error, open_book),
    "several at once": lambda error, open_book, patch: fan_out(Broken(error)._raise, {"sw1": 1}),
    "translate_errors": lambda error, open_book, patch: _within(error),
}


def _within(error: Exception) -> None:
    with translate_errors():
        raise _fresh(error)


@pytest.mark.slow
@pytest.mark.parametrize("name", BORDERS)
def test_steps_and_parallel_calls_convert_every_library_exception(
    name: str, open_book: Callable[..., Book], monkeypatch: pytest.MonkeyPatch
) -> None:
    for error in FOREIGN:
        with pytest.raises(SwarmbookError) as caught:
            BORDERS[name](error, open_book, monkeypatch)
        assert all(getattr(caught.value, field) for field in FIELDS), (error, str(caught.value))
        assert caught.value.code is not Code.OWN_FAULT and caught.value.exit_code == 3


@pytest.mark.slow
def test_a_command_prints_one_error_message_for_any_exception() -> None:
    for error in [*FOREIGN, KeyError("x"), RecursionError("deep"), MemoryError()]:
        if isinstance(error, (BrokenPipeError, click.ClickException)):
            continue  # a closed pipe and click's errors are handled separately

        @main.command("breaks")
        def breaks(error: Exception = error) -> None:
            raise _fresh(error)

        try:
            done = CliRunner().invoke(main, ["breaks"])
        finally:
            main.commands.pop("breaks")
        assert done.exit_code == 3 and "Traceback" not in done.output, (error, done.output, done.exception)
        for label in ("where:", "actual:", "next:"):
            assert label in done.output, (error, done.output)


def test_a_file_error_names_the_file_and_the_next_step() -> None:
    full = to_swarmbook_error(OSError(errno.ENOSPC, "No space left on device", "/x/y"))
    assert full.code is Code.NO_ROOM_HERE and full.where == "/x/y" and "df -h" in (full.next or "")
    assert "explain" not in str(full), "a full local disk must not be explained as a node's full disk"
    assert to_swarmbook_error(OSError(errno.EMFILE, "Too many open files")).code is Code.TOO_MANY_FILES
    missing = to_swarmbook_error(FileNotFoundError(errno.ENOENT, "No such file or directory", "/x/y"))
    assert missing.code is Code.FILE_FAILED and missing.where == "/x/y"
    elsewhere = to_swarmbook_error(FileNotFoundError(errno.ENOENT, "No such file or directory", "/x/y"), where="sw1")
    assert elsewhere.where == "sw1" and "/x/y" in (elsewhere.seen or "")


def test_an_error_does_not_quote_unparsable_input() -> None:
    for error in (
        UnicodeEncodeError("latin-1", "Hunter€2", 6, 7, "ordinal not in range(256)"),
        json.JSONDecodeError("Expecting value", "Hunter2Hunter2", 0),
        yaml.MarkedYAMLError(problem="found 'Hunter2Hunter2'", problem_mark=yaml.Mark("x", 0, 3, 0, None, None)),
    ):
        assert (
            is_external(error) and "Hunter" not in str(to_swarmbook_error(error)) and "€" not in describe_error(error)
        )


def test_a_swarmbook_error_passes_through_unchanged() -> None:
    failed = CheckFailed("no")
    assert to_swarmbook_error(failed) is failed and named_by_the_runner(failed) is failed and not is_external(failed)


# -- unusual local configuration ---


def test_files_are_uploaded_to_an_sshd_without_sftp(
    fleet: Callable[..., Fleet], server: Server, tmp_path: Path
) -> None:
    folder = tmp_path / "without"
    folder.mkdir()
    without = Server(folder, Subsystem="other /bin/false")
    try:
        host = fleet(port=without.port, host_key=without.key)["sw1"]
        without.authorized.write_text(server.authorized.read_text())
        assert host.run(sh("echo here")).stdout == "here\n"
        host.put(str(tmp_path / "x"), "content")
        assert (tmp_path / "x").read_text() == "content"
    finally:
        without.stop()


@pytest.mark.parametrize("settings", [{"credsStore": "nowhere-at-all"}, {"credHelpers": {"ghcr.io": "nowhere-at-all"}}])
def test_missing_credential_helpers_are_ignored(
    settings: dict[str, Any], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    import docker

    (tmp_path / "config.json").write_text(json.dumps({**settings, "auths": {"a.example": {}}}))
    monkeypatch.setenv("DOCKER_CONFIG", str(tmp_path))
    client = docker.DockerClient(base_url="tcp://127.0.0.1:9", version="1.41")
    with pytest.raises(Exception, match="nowhere-at-all"):
        client.api._auth_configs.get_all_credentials()
    credentials.drop_missing_helpers(client)
    assert client.api._auth_configs.get_all_credentials() == {"a.example": {}}


def test_a_failing_credential_helper_is_reported(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    import docker

    helper = tmp_path / "docker-credential-broken"
    helper.write_text("#!/bin/sh\necho the keychain is locked\nexit 1\n")
    helper.chmod(0o755)
    (tmp_path / "config.json").write_text(json.dumps({"credsStore": "broken"}))
    monkeypatch.setenv("DOCKER_CONFIG", str(tmp_path))
    monkeypatch.setenv("PATH", f"{tmp_path}:/usr/bin:/bin")
    client = docker.DockerClient(base_url="tcp://127.0.0.1:9", version="1.41")
    credentials.drop_missing_helpers(client)
    with raises(Code.CREDENTIALS_REFUSED, "config.json", "keychain is locked"):
        images.build_image(
            Engine(client, "this computer"), "a:1", b"", "Dockerfile", arguments={}, labels={}, say=lambda _: None
        )


def test_an_invalid_docker_config_is_named_in_the_error(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, open_book: Callable[..., Book]
) -> None:
    (tmp_path / "config.json").write_text('{"auths": {"a.example": "not a mapping"}}')
    monkeypatch.setenv("DOCKER_CONFIG", str(tmp_path))
    monkeypatch.setenv("DOCKER_HOST", "tcp://127.0.0.1:9")
    with raises(Code.ENGINE_SETTINGS_NOT_READ, "config.json"):
        api.local_engine()
    purpose = importlib.import_module("swarmbook.state.pki").Purpose.ENGINE
    authority = open_book("03").authority(purpose)
    with raises(Code.ENGINE_SETTINGS_NOT_READ, "config.json"):
        api.connect("sw1", Endpoint("127.0.0.1", 9), authority.file, issue_operator_certificate(authority))


@pytest.mark.parametrize(
    "docker_host", ["unix:///nope.sock", "tcp://host:abc", "tcp://127.0.0.1:99999", "nonsense", "fd://"]
)
@pytest.mark.parametrize("command", [["plan"], pytest.param(["run"], marks=pytest.mark.slow), ["prune"], ["images"]])
def test_an_unusable_docker_host_is_named_in_the_error(
    command: list[str], docker_host: str, home: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("DOCKER_HOST", docker_host)
    monkeypatch.setattr(host_engine, "local_engine_environment", local_engine_environment)
    for folder in ("notebooks", "params"):
        (home / folder).symlink_to(ROOT / folder)
    monkeypatch.chdir(home)
    (home / "p.yaml").write_text("cluster: nowhere-at-all\n")
    given = [] if command == ["prune"] else [str(home / "p.yaml")]
    done = CliRunner().invoke(main, [*command, *given])
    assert done.exit_code == 3 and docker_host in done.output and "DOCKER_HOST" in done.output, done.output


@pytest.mark.parametrize(
    ("module", "content"), [("secrets", "open('/nowhere/at/all')"), ("random", "PIN = 7"), ("uuid", "NAMES = []")]
)
def test_a_file_that_shadows_the_standard_library_is_named(module: str, content: str, tmp_path: Path) -> None:
    (tmp_path / f"{module}.py").write_text(content + "\n")
    done = subprocess.run(
        [sys.executable, "-m", "swarmbook", "params"],
        env={"PYTHONPATH": str(tmp_path), "PATH": "/usr/bin:/bin"},
        cwd=ROOT,
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 3 and "Traceback" not in done.stderr, done.stderr
    assert f"{tmp_path}/{module}.py" in done.stderr and "PYTHONPATH" in done.stderr


def test_an_internal_error_names_a_local_file_that_shadows_a_standard_module(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    assert internal_error(AttributeError("module 'secrets' has no attribute 'token_hex'")).code is Code.OWN_FAULT
    (tmp_path / "secrets.py").write_text("PASSWORD = 7\n")
    (tmp_path / "mine.py").write_text("")
    monkeypatch.syspath_prepend(str(tmp_path))
    fault = internal_error(AttributeError("module 'secrets' has no attribute 'token_hex'"))
    assert fault.code is Code.MODULE_SHADOWED and fault.where == f"{tmp_path}/secrets.py"


def test_malformed_yaml_is_reported_without_an_exception() -> None:
    for text in ("a: [", "a: *b", "a: !!python/object:os.system x", "\x00", "a: &x [*x]", "? [a]\n: b", "- a"):
        values, _, mistakes = read_flat_yaml(text)
        assert mistakes or values, text
