"""Render and deploy swarm stacks.

The stack file fully describes what runs, so the copy in the run's folder is enough to continue without swarmbook.
"""

import hashlib
import hmac
import json
import math
import re
from collections.abc import Callable, Container, Iterable, Mapping
from pathlib import Path
from typing import Any

import yaml

from swarmbook.base.files import write_atomic
from swarmbook.base.text import format_hosts
from swarmbook.book.book import Book
from swarmbook.components.swarm.conflicts import run_update
from swarmbook.docker.api import Engine
from swarmbook.docker.types import Service
from swarmbook.model.change import Action, Change
from swarmbook.model.checks import Check, equal
from swarmbook.model.command import Excerpt
from swarmbook.ssh.commands import sh, shown_as
from swarmbook.state.cluster import SALT_NAME, Cluster

#: The label that holds the hash of a service's definition. A later run compares it to detect changes.
SPEC_LABEL = "swarmbook.spec"
CLUSTER_LABEL = "swarmbook.cluster"
#: The container label that lists a service's published ports. A task's settings do not otherwise include them.
_PORTS_LABEL = "swarmbook.ports"
#: The name of Consul's stack. The name of Galera's stack is a parameter.
CONSUL = "consul"
#: The shell command of an idle container. A waiting shell handles SIGTERM, whereas ``sleep`` as PID 1 ignores it.
IDLE_COMMAND = 'trap "exit 0" TERM; sleep infinity & wait'
_FOLDER = "/etc/swarmbook/stacks"
_HASH_SUFFIX = re.compile("-[0-9a-f]{10}$")

#: Selects some of a service's settings.
ServiceFilter = Callable[[Mapping[str, Any]], dict[str, Any]]


class _DockerDumper(yaml.SafeDumper):
    """A YAML dumper whose output the Docker client parses correctly.

    PyYAML quotes strings that are numbers in YAML 1.1, but the client (go-yaml) reads YAML 1.2. PyYAML would leave a
    hash such as ``8915993665174e15`` unquoted, and the client would read it as a float and change the label. Every
    string that starts like a number or a time is therefore quoted.
    """


def _represent_string(dumper: yaml.SafeDumper, text: str) -> yaml.ScalarNode:
    style = "'" if text[:1] in tuple("0123456789+-.") else None
    return dumper.represent_scalar("tag:yaml.org,2002:str", text, style=style)


_DockerDumper.add_representer(str, _represent_string)


class _CompactDumper(_DockerDumper):
    """Writes each list on one line."""


def _represent_list(dumper: yaml.SafeDumper, items: list[Any]) -> yaml.SequenceNode:
    return dumper.represent_sequence("tag:yaml.org,2002:seq", items, flow_style=True)


_CompactDumper.add_representer(list, _represent_list)


def _to_yaml(document: Mapping[str, Any]) -> str:
    return yaml.dump(dict(document), Dumper=_DockerDumper, sort_keys=False)


def with_spec_labels(cluster: str, service: Mapping[str, Any]) -> dict[str, Any]:
    """Return the service with two labels added: the cluster's name, and the hash of the service's definition.

    Its containers get a label with the published ports, so that a task with other ports is recognized as outdated.
    """
    digest = hashlib.sha256(json.dumps(service, sort_keys=True).encode()).hexdigest()[:16]
    deploy = {**service.get("deploy", {}), "labels": {SPEC_LABEL: digest, CLUSTER_LABEL: cluster}}
    labelled = {**service, "deploy": deploy}
    if ports := service.get("ports"):
        published = " ".join(f"{port['published']}:{port['target']}" for port in ports)
        labelled["labels"] = {**service.get("labels", {}), _PORTS_LABEL: published}
    return labelled


def changed_part(
    name: str, document: Mapping[str, Any], specs: Mapping[str, str], changes: Iterable[Change]
) -> dict[str, Any]:
    """Return the stack file with only the services that ``changes`` deploy, or whose hash differs from ``specs``.

    Deploying an unchanged service would erase the status of its update, and resume that update if it is paused.
    """
    planned = {change.service for change in changes}
    services = {
        key: service
        for key, service in document["services"].items()
        if f"{name}_{key}" in planned or specs.get(key) != service["deploy"]["labels"][SPEC_LABEL]
    }
    return {**document, "services": services}


def render_file(cluster: str, name: str, document: Mapping[str, Any]) -> str:
    """Render the file of the stack ``name`` for ``docker stack deploy``."""
    command = f"docker stack deploy --resolve-image never -c stack-{name}.yaml {name}"
    head = f"# Stack {name} of cluster {cluster}; deploy: {command}\n"
    return head + _to_yaml(document)


def saved_file(cluster: Cluster, name: str) -> Path:
    """Return the path at which :func:`deploy` keeps a copy of a stack's file."""
    return cluster.folder / "stacks" / f"{name}.yaml"


def forget_saved_files(cluster: Cluster) -> None:
    """Delete the copies of all stack files, after the stacks have been removed."""
    for file in (cluster.folder / "stacks").glob("*.yaml"):
        file.unlink()


def typed_container(stack: str) -> str:
    """Return the shell expression with which a reader finds the stack's container on a node."""
    # A filter by name would also match the backup scheduler, whose stack's name starts with the database's.
    return f"$(docker ps -qf label=com.docker.stack.namespace={stack})"


def _essential_lines(document: Mapping[str, Any], select: ServiceFilter) -> str:
    first, *others = document["services"]
    shown = {"services": {first: select(document["services"][first])}}
    text = yaml.dump(shown, Dumper=_CompactDumper, sort_keys=False, width=math.inf)
    return text + (f"  # similar: {format_hosts(others)}" if others else "")


def deploy(
    book: Book,
    manager: str,
    name: str,
    document: Mapping[str, Any],
    part: Mapping[str, Any] | None = None,
    *,
    essentials: ServiceFilter | None = None,
) -> None:
    """Deploy a stack from a manager. Services that are not in the file are left unchanged.

    The whole ``document`` is saved in the cluster's folder. If ``part`` is given, only that part is deployed.
    ``essentials`` selects the settings of a service that the transcript shows.
    """
    write_atomic(saved_file(book.cluster, name), render_file(book.cluster.name, name, document))
    host = book.fleet[manager]
    path = f"{_FOLDER}/{name}.yaml"
    host.put(path, _to_yaml(part or document))
    command = sh("docker stack deploy --resolve-image never -c @{path} @{name}", path=path, name=name)
    excerpts = [Excerpt(command, is_emphasized=True)]
    if essentials:
        heading = f"# the essential lines of the uploaded {path}:"
        excerpts.insert(0, Excerpt(heading, _essential_lines(part or document, essentials)))
    run_update(host, shown_as(command, *excerpts, has_safe_output=True))


def spec_hashes(engine: Engine, stack: str) -> dict[str, str]:
    """Return the definition hash of each service in a stack, by name without the stack prefix.

    The hash of a service that was scaled to zero is empty, so that the service is deployed again.
    """
    return hashes_of(engine.stack_services(stack))


def hashes_of(services: Mapping[str, Service]) -> dict[str, str]:
    """Return the definition hashes of services that are already listed. See :func:`spec_hashes`."""
    return {name: "" if service.stopped else service.labels.get(SPEC_LABEL, "") for name, service in services.items()}


def salt_of(cluster: Cluster) -> bytes:
    """Return the HMAC key for the hashes in the names of the cluster's swarm secrets."""
    return cluster.secret(SALT_NAME).reveal().encode()


def secret_name(salt: bytes, name: str, content: str | bytes) -> str:
    """Return a swarm secret's full name. Secrets are immutable, so the name includes a hash of the content.

    The hash is keyed with ``salt`` (:func:`salt_of`), so that a weak secret cannot be guessed from its name.
    """
    data = content.encode() if isinstance(content, str) else content
    return f"{name}-{hmac.new(salt, data, hashlib.sha256).hexdigest()[:10]}"


def secret_base(name: str) -> str:
    """Return a swarm secret's name without the hash of its content."""
    return name.rpartition("-")[0]


def replaced_secrets(existing: Iterable[str], desired: Iterable[str], bases: Iterable[str] = ()) -> tuple[str, ...]:
    """List the swarm secrets that have been replaced.

    The caller removes them, so that their contents do not remain in the managers' Raft logs.

    Args:
        existing: The names of the existing secrets.
        desired: The full names of the secrets in use.
        bases: The names, without the hash, of secrets that only earlier versions used.
    """
    desired = set(desired)
    own_bases = {*map(secret_base, desired), *bases}
    return tuple(
        sorted(n for n in existing if n not in desired and secret_base(n) in own_bases and _HASH_SUFFIX.search(n))
    )


def replaced_secrets_check(existing: Iterable[str], desired: Iterable[str], bases: Iterable[str] = ()) -> Check:
    """Check that none of :func:`replaced_secrets` is left."""
    left = replaced_secrets(existing, desired, bases)
    return equal("cluster", "obsolete swarm secrets", "none", " ".join(left) or "none")


def remove_secrets(book: Book, manager: str, names: Iterable[str]) -> None:
    """Remove swarm secrets. A secret that a service still uses remains, and the next observation reports it."""
    for name in names:
        book.fleet[manager].run(sh("docker secret rm @{name}", name=name), check=False)


def plan_secrets(desired: Iterable[str], existing: Container[str]) -> list[Change]:
    """Plan the missing swarm secrets. The changes omit the hash, which differs each time a secret is generated."""
    return [Change("cluster", Action.SECRET, name=secret_base(name)) for name in desired if name not in existing]


def create_secrets(
    book: Book, manager: str, changes: Iterable[Change], contents: Mapping[str, str | bytes], labels: Mapping[str, str]
) -> None:
    """Apply the changes of :func:`plan_secrets`. Each secret gets the cluster's label and ``labels``."""
    engine = book.engine(manager)
    planned = {change.name for change in changes}
    existing = engine.secrets()
    for name, content in contents.items():
        if name in existing or secret_base(name) not in planned:
            continue
        data = content.encode() if isinstance(content, str) else content
        engine.create_secret(name, data, labels={CLUSTER_LABEL: book.cluster.name, **labels})


def plan_configs(desired: Iterable[str], existing: Container[str]) -> list[Change]:
    """Plan the missing swarm configs."""
    return [Change("cluster", Action.CONFIG, name=name) for name in desired if name not in existing]


def create_configs(
    book: Book, manager: str, changes: Iterable[Change], contents: Mapping[str, str], labels: Mapping[str, str]
) -> None:
    """Apply the changes of :func:`plan_configs`. Each config gets the cluster's label and ``labels``."""
    for change in changes:
        name = change.name
        book.engine(manager).create_config(name, contents[name].encode(), {CLUSTER_LABEL: book.cluster.name, **labels})
