"""Generate the Galera stack: one service per member, with its secrets and settings."""

import hashlib
import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from ipaddress import ip_address
from typing import Any

from swarmbook.base import secrets
from swarmbook.book.book import Book
from swarmbook.components.ca_rotation import cas_in_rotation
from swarmbook.components.galera.data import data_folder, volume_name
from swarmbook.components.galera.deployed_choices import choices_entry
from swarmbook.components.galera.members import ROLES, consul_name, endpoint_name, member_name
from swarmbook.components.galera.replication_source import source_secrets
from swarmbook.components.galera.scripts import Scripts
from swarmbook.components.galera.settings import allows_only_innodb, settings_of
from swarmbook.components.galera.sizing import Machine, Sizes, sizes_for
from swarmbook.components.images.delivery import image_of
from swarmbook.components.swarm import stack
from swarmbook.model.node import Node
from swarmbook.params import Params
from swarmbook.state.pki import KeyUsage, Purpose

_DATA = "/var/lib/galera"
#: Where phase 04 puts Consul's CA certificate for the clients on a node.
_CONSUL_CA = "/etc/swarmbook/consul/public"
#: The label of a service that has the refusals which an upgrade can defer. Its value comes from :func:`refusal_mode`.
REFUSALS_LABEL = "swarmbook.refusals"


@dataclass(frozen=True)
class GaleraStack:
    """The complete specification of the members' stack.

    Args:
        cluster: The swarmbook cluster's name.
        services: The service definition for each node, with labels.
        secrets: The secrets' contents, by full name.
        settings: The swarm configs with server settings, by name. Members of the same size share a config.
        externals: The names of the secrets that each service uses, by node.
        bootstrap_token: The token in the bootstrap marker. Only the bootstrap node's service receives it.
        rotating_cas: The purposes whose CAs are being rotated.
        scripts: The init scripts that the bootstrap node runs once.
    """

    params: Params
    cluster: str
    services: Mapping[str, Mapping[str, Any]]
    secrets: Mapping[str, bytes] = field(repr=False)
    settings: Mapping[str, str]
    externals: Mapping[str, tuple[str, ...]]
    bootstrap_token: str = ""
    rotating_cas: tuple[Purpose, ...] = ()
    scripts: Scripts = field(default_factory=Scripts)


def certificate_names(params: Params, node: Node, nodes: Sequence[Node]) -> list[str]:
    """List the names and addresses that a member's server certificate must cover.

    ``localhost`` is included for clients that connect through a tunnel. A published endpoint forwards from every node
    to every member, so the certificate then names all nodes.
    """
    entry_nodes = nodes if params.endpoint_writer_port or params.endpoint_reader_port else [node]
    cluster = params.mariadb_cluster_name
    names = [member_name(params, node.name), cluster, f"{cluster}.service.consul"]
    for role in ROLES:
        names += [endpoint_name(params, role), consul_name(params, role)]
    for entry in entry_nodes:
        names += [entry.name, entry.private_address]
    names += [entry.public_address for entry in entry_nodes if not ip_address(entry.public_address).is_loopback]
    names.append("localhost")
    return list(dict.fromkeys(names))


#: The secrets that differ for each member.
_PER_MEMBER_SECRETS = ("cert.pem", "key.pem", "server_cert.pem", "server_key.pem")


def _secret_base(owner: str, target: str) -> str:
    return f"{owner}-{target.replace('_', '-').replace('.', '-')}"


def member_secret_names(params: Params, node: str) -> frozenset[str]:
    """Return the names, without their hashes, of the swarm secrets that only this node's member uses.

    Example:
        >>> sorted(member_secret_names(Params(), "sw1"))[:2]
        ['galera-sw1-cert-pem', 'galera-sw1-key-pem']
    """
    return frozenset(_secret_base(member_name(params, node), target) for target in _PER_MEMBER_SECRETS)


def refusal_mode(params: Params) -> str:
    """Name the server's mode, because each mode refuses other statements."""
    if params.mariadb_corrections:
        return "corrections"
    return "stock" if allows_only_innodb(params) else "none"


def build_stack(
    book: Book,
    founder: str | None = None,
    configs: Iterable[str] = (),
    machines: Mapping[str, Machine] | None = None,
    *,
    defer_refusals: bool = False,
) -> GaleraStack:
    """Build the services, secrets and configs for all members.

    Args:
        founder: The bootstrap node, or an empty string for none. Defaults to the first node.
        configs: The names of the swarm's existing configs.
        machines: The resources of the existing nodes, for automatic sizing.
        defer_refusals: Allow the statements that existing objects need, as earlier releases did.
    """
    params = book.params
    cluster = book.params.mariadb_cluster_name
    image = image_of(book, "galera")
    replication = book.authority(Purpose.REPLICATION)
    database = book.authority(Purpose.DATABASE)
    shared = {
        "ca.pem": replication.bundle,
        "client_ca.pem": database.bundle,
        "consul_token": book.cluster.secret(f"{cluster}-consul-token", make=secrets.token).reveal().encode(),
        **source_secrets(book),
    }
    # A database that version 0.1.0 created keeps its default character set. Its Swarm configs identify it, because
    # their names have a shorter hash.
    legacy = any(re.fullmatch(f"{cluster}-settings-[0-9a-f]{{10}}", name) for name in configs)
    all_settings: dict[str, str] = {}
    contents: dict[str, bytes] = {}
    services = {}
    externals = {}
    nodes = {node.name: node for node in book.nodes}
    salt = stack.salt_of(book.cluster)
    founder = params.members()[0] if founder is None else founder
    # The bootstrap token is specific to this cluster and node. A marker that was left by another cluster, or by a
    # former bootstrap node, therefore does not match.
    founding = stack.secret_name(salt, f"{cluster}-founding", founder)
    for name in params.members():
        member = member_name(params, name)
        sizes = None
        if params.mariadb_sizing == "auto":
            sizes = sizes_for((machines or {}).get(name, Machine()), len({*params.nodes, *params.without}))
        settings = settings_of(params, utf8mb4=not legacy, sizes=sizes, defer_refusals=defer_refusals)
        settings_name = f"{cluster}-settings-{hashlib.sha256(settings.encode()).hexdigest()[: 10 if legacy else 12]}"
        all_settings[settings_name] = settings
        # The certificate has only the member's name, because a donor verifies the joiner by that name.
        peer = book.leaf(Purpose.REPLICATION, member, [member], KeyUsage.PEER)
        server = book.leaf(
            Purpose.DATABASE, member, certificate_names(params, nodes[name], book.cluster.nodes), KeyUsage.SERVER
        )
        files = {
            **shared,
            "cert.pem": peer.certificate,
            "key.pem": peer.key,
            "server_cert.pem": server.certificate,
            "server_key.pem": server.key,
        }
        names = {}
        for target, content in files.items():
            owner = cluster if target in shared else member
            names[target] = stack.secret_name(salt, _secret_base(owner, target), content)
            contents[names[target]] = content
        service = _service(
            params,
            node=nodes[name],
            image=image,
            names=names,
            settings=settings_name,
            founding=founding if name == founder else "",
            sizes=sizes,
        )
        if defer_refusals:
            service["environment"]["GALERA_DEFER_REFUSALS"] = "yes"
        services[name] = stack.with_spec_labels(book.cluster.name, service)
        if not defer_refusals:
            services[name]["deploy"]["labels"][REFUSALS_LABEL] = refusal_mode(params)
        externals[name] = tuple(names.values())
    rotating_cas = cas_in_rotation(book, Purpose.REPLICATION, Purpose.DATABASE)
    return GaleraStack(
        params=params,
        cluster=book.cluster.name,
        services=services,
        secrets=contents,
        settings=all_settings,
        externals=externals,
        bootstrap_token=founding,
        rotating_cas=rotating_cas,
    )


def _service(
    params: Params, node: Node, image: str, names: Mapping[str, str], settings: str, founding: str, sizes: Sizes | None
) -> dict[str, Any]:
    cluster = params.mariadb_cluster_name
    member = member_name(params, node.name)
    gcache_mb = params.galera_gcache_mb
    if sizes is not None and gcache_mb == Params.model_fields["galera_gcache_mb"].default:
        gcache_mb = sizes.gcache_mb
    environment = {
        "GALERA_CLUSTER": cluster,
        "GALERA_MEMBER": member,
        "GALERA_SUBNET": params.overlay_subnet,
        # All members share this alias. With dnsrr, it resolves to the healthy members that a joiner can contact.
        "GALERA_PEERS": cluster,
        "GALERA_DATABASE": params.mariadb_database,
        "GALERA_USER": params.mariadb_user,
        "GALERA_UNREPLICATED": f",{','.join(params.mariadb_unreplicated)}," if params.mariadb_unreplicated else "",
        "GALERA_NETWORK": params.galera_network,
        "GALERA_GCACHE_MB": str(gcache_mb),
        "GALERA_FOUNDING": founding,
        # Do not derive this timeout from wait_timeout: changing that parameter would restart every member.
        "GALERA_JOIN_TIMEOUT": "300",
        "CONSUL_ADDR": f"{node.private_address}:{params.consul_https_port}",
    }
    service: dict[str, Any] = {
        "image": image,
        "hostname": member,
        "environment": {key: value for key, value in environment.items() if value},
        "networks": {"overlay": {"aliases": [member, cluster]}},
        "secrets": [{"source": source, "target": target, "mode": 0o400} for target, source in sorted(names.items())],
        "configs": [{"source": settings, "target": "/etc/swarmbook/galera.cnf"}],
        "volumes": [
            {"type": "bind", "source": data_folder(params), "target": _DATA}
            if params.mariadb_data_path
            else {"type": "volume", "source": "data", "target": _DATA},
            *({"type": "tmpfs", "target": target} for target in ("/run/galera", "/run/mysqld", "/tmp")),  # noqa: S108
            # The CA file is read for each Consul request, so a member need not restart when the CA is rotated.
            {"type": "bind", "source": _CONSUL_CA, "target": "/etc/swarmbook/consul-ca", "read_only": True},
        ],
        # The entrypoint runs as root to read secrets and switch users. The server keeps none of these capabilities.
        "read_only": True,
        "cap_drop": ["ALL"],
        "cap_add": ["CHOWN", "DAC_OVERRIDE", "FOWNER", "KILL", "SETGID", "SETUID"],
        # A donor commits nothing while it connects to a joiner for an IST. If it cannot reach the joiner, the connection
        # attempt must fail after 3 to 7 s, depending on the kernel, instead of after the default two minutes.
        "sysctls": {"net.ipv4.tcp_syn_retries": "1"},
        # mariadbd flushes its buffer pool on shutdown. If killed meanwhile, it would need crash recovery and could not
        # rejoin by IST.
        "stop_grace_period": "180s",
        "healthcheck": {
            "test": ["CMD", "galera-health"],
            # The interval is long, because each check starts a process in the container. Checking fifteen members and
            # fifteen agents every 5 s used a sixth of two cores.
            "interval": "30s",
            # The timeout is long, so that Swarm does not kill a member that is merely slow. Galera evicts a hung member
            # much sooner anyway.
            "timeout": "60s",
            "retries": 2,
            "start_period": "24h",
            "start_interval": "500ms",
        },
        "deploy": {
            "mode": "replicated",
            "replicas": 1,
            # A virtual IP would need IPVS, which drops connections that are idle for 15 minutes (moby 31208, 37466).
            # Members also need each other's real addresses.
            "endpoint_mode": "dnsrr",
            "placement": {"constraints": [f"node.labels.name == {node.name}"]},
            "restart_policy": {"condition": "any", "delay": "5s"},
            # swarmbook waits until the member is Synced, so Swarm's default 5 s of monitoring is unnecessary.
            "update_config": {"parallelism": 1, "order": "stop-first", "failure_action": "pause", "monitor": "1s"},
        },
    }
    if params.mariadb_port:
        service["ports"] = [{"target": 3306, "published": params.mariadb_port, "protocol": "tcp", "mode": "host"}]
        service["environment"]["CONSUL_SERVICE_ADDRESS"] = node.private_address
        service["environment"]["CONSUL_SERVICE_PORT"] = str(params.mariadb_port)
    return service


def essential_settings(service: Mapping[str, Any]) -> dict[str, Any]:
    """Select the settings that tell where a member runs, how it finds the others, and whether it may bootstrap."""
    variables = ("GALERA_MEMBER", "GALERA_PEERS", "GALERA_FOUNDING")
    return {
        "image": service["image"],
        "environment": {name: value for name, value in service["environment"].items() if name in variables},
        "networks": service["networks"],
        "volumes": service["volumes"][:1],
        "deploy": {key: service["deploy"][key] for key in ("endpoint_mode", "placement")},
    }


def stack_document(galera_stack: GaleraStack, names: Iterable[str] | None = None) -> dict[str, Any]:
    """Build the stack file for the members on the nodes ``names``, or for all members."""
    params = galera_stack.params
    names = list(galera_stack.services if names is None else names)
    used = sorted({secret for name in names for secret in galera_stack.externals[name]})
    configs = {}
    for name in names:
        for config in galera_stack.services[name]["configs"]:
            configs[config["source"]] = {"external": True}
    stack_file: dict[str, Any] = {
        "version": "3.12",
        "services": {name: dict(galera_stack.services[name]) for name in names},
        "networks": {"overlay": {"external": True, "name": params.overlay_network}},
        "secrets": {name: {"external": True} for name in used},
        "configs": configs,
    }
    stack_file |= choices_entry(params)
    if not params.mariadb_data_path:
        stack_file["volumes"] = {"data": {"external": True, "name": volume_name(params)}}
    return stack_file
