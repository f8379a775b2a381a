"""Generate Consul's agent settings, stack, secrets and tokens."""

import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from swarmbook.base import secrets
from swarmbook.base.secrets import Secret
from swarmbook.book.book import Book
from swarmbook.components.ca_rotation import cas_in_rotation
from swarmbook.components.consul.agent_tokens import agent_rules, agent_secret_name, agent_token_name
from swarmbook.components.consul.tokens import Token
from swarmbook.components.consul.version import TLS_STANZA_SINCE
from swarmbook.components.swarm import stack
from swarmbook.model.node import Node
from swarmbook.params import Params
from swarmbook.state.pki import KeyUsage, Purpose

STACK = stack.CONSUL
#: Holds the node-specific files. Data that all nodes share is delivered as swarm secrets.
FOLDER = "/etc/swarmbook/consul"
#: The path of Consul's CA certificate, relative to FOLDER. Containers that query the node's agent reread the file for
#: each request.
PUBLIC_CA = "public/consul-ca.pem"
#: The file in FOLDER with the ID of the container that was running when the other files last changed.
OUTDATED_CONTAINER = "outdated-container"
#: The minimal ACL rules for answering DNS queries: read access to nodes and services. swarmbook uses no prepared
#: queries.
_DNS_RULES = 'node_prefix "" { policy = "read" }\nservice_prefix "" { policy = "read" }\n'


@dataclass(frozen=True)
class DesiredConsul:
    """The desired state of Consul. ``private`` and ``secrets`` are never displayed.

    Args:
        document: The stack file.
        configs: Each agent's configuration, by node.
        private: The contents of each node's token, certificate and key files.
        rotating_cas: Identifies Consul's CA while that CA is being rotated; otherwise empty.
        raft_risk_accepted: Whether the parameters accept that client agents can write to Raft (CVE-2021-37219).
        version_requested: Whether ``consul_version`` is set, which permits an upgrade.
        secrets: The contents of the swarm secrets, by full name.
        tokens: The ACL tokens, by name.
    """

    cluster: str
    document: Mapping[str, Any]
    configs: Mapping[str, Mapping[str, Any]]
    private: Mapping[str, Mapping[str, bytes]] = field(repr=False)
    secrets: Mapping[str, str] = field(repr=False)
    tokens: Mapping[str, Token]
    gossip: Secret
    rotating_cas: tuple[Purpose, ...] = ()
    raft_risk_accepted: bool = False
    version_requested: bool = False


def agent_config(
    params: Params, node: Node, role: str, servers: list[str], nameservers: tuple[str, ...], modern: bool
) -> dict[str, Any]:
    """Build one agent's configuration, which contains no secrets.

    Args:
        role: ``server`` or ``client``.
        servers: The private addresses of all servers.
        nameservers: The node's name servers, which resolve names outside Consul's domain.
        modern: Whether Consul is 1.12 or newer, which has a separate stanza for TLS settings.
    """
    files = {"ca_file": "/run/consul/ca.pem", "cert_file": "/run/consul/cert.pem", "key_file": "/run/consul/key.pem"}
    config: dict[str, Any] = {
        "node_name": node.name,
        "datacenter": params.datacenter,
        "primary_datacenter": params.datacenter,
        "server": role == "server",
        "bind_addr": node.private_address,
        "retry_join": sorted(servers),
        "retry_interval": "1s",
        "ports": {"dns": 53, "https": params.consul_https_port, "http": -1, "grpc": -1},
        "addresses": {"dns": node.private_address, "https": f"{node.private_address} 127.0.0.1"},
        "recursors": [a for a in (params.dns_primary, params.dns_secondary) if a] or list(nameservers),
        "acl": {"enabled": True, "default_policy": "deny", "down_policy": "extend-cache"},
        # Do not leave the cluster on shutdown. A server that leaves gives up its vote, so every restart would shrink
        # the quorum. Phase 90 runs `leave` explicitly.
        "leave_on_terminate": False,
        "skip_leave_on_interrupt": True,
        "disable_update_check": True,
        # Prometheus (phase 24) scrapes every few seconds, with a token. Metrics expire after a minute.
        "telemetry": {"prometheus_retention_time": "60s", "disable_hostname": True},
        # The default of 5 saves CPU time, but slows the election of a leader. The writer's name depends on that leader.
        "performance": {"raft_multiplier": 1},
    }
    if role == "server":
        config["bootstrap_expect"] = len(servers)
    if modern:
        config["ports"]["grpc_tls"] = -1
        # swarmbook uses neither the service mesh nor peering, which Consul enables by default since 1.14.
        config["connect"] = {"enabled": False}
        config["peering"] = {"enabled": False}
        config["tls"] = {
            "defaults": {**files, "verify_outgoing": True},
            "internal_rpc": {"verify_incoming": True, "verify_server_hostname": True},
            "https": {"verify_incoming": False},
        }
    else:
        config |= {**files, "verify_outgoing": True, "verify_incoming_rpc": True, "verify_server_hostname": True}
    return config


def stack_file(cluster: str, image: str, server_secret: str, client_secret: str) -> dict[str, Any]:
    """Build the stack file: two global services, distinguished by a node label.

    ``server_secret`` and ``client_secret`` are the full names of the swarm secrets with each role's keys.
    """

    def service(role: str, secret: str) -> dict[str, Any]:
        return stack.with_spec_labels(
            cluster,
            {
                "image": image,
                "networks": ["host"],
                "secrets": [{"source": secret, "target": "keys.json", "mode": 0o400}],
                # Keys and tokens are copied to a tmpfs, from which the agent reads them.
                "volumes": [
                    f"{FOLDER}:{FOLDER}:ro",
                    "data:/consul/data",
                    *({"type": "tmpfs", "target": target} for target in ("/run/consul", "/tmp")),  # noqa: S108
                ],
                "read_only": True,
                "cap_drop": ["ALL"],
                "cap_add": ["CHOWN", "DAC_OVERRIDE", "FOWNER", "NET_BIND_SERVICE", "SETGID", "SETPCAP", "SETUID"],
                "stop_grace_period": "20s",
                # The start period is long, because the agent's token may not exist yet. The interval is long, because
                # each check starts the Consul CLI, and the check always passes after its first success.
                "healthcheck": {
                    "test": ["CMD", "consul-health"],
                    "interval": "10m",
                    "timeout": "5s",
                    "retries": 3,
                    "start_period": "24h",
                    "start_interval": "3s",
                },
                "deploy": {
                    "mode": "global",
                    "placement": {"constraints": [f"node.labels.consul == {role}"]},
                    "restart_policy": {"condition": "any", "delay": "2s"},
                    # Update one agent at a time. The health check of a server passes only after it has its vote.
                    "update_config": {
                        "parallelism": 1,
                        "delay": "1s",
                        "monitor": "1s",
                        "failure_action": "pause",
                        "order": "stop-first",
                    },
                },
            },
        )

    return {
        "version": "3.12",
        "services": {"server": service("server", server_secret), "client": service("client", client_secret)},
        "networks": {"host": {"external": True, "name": "host"}},
        "secrets": {name: {"external": True} for name in sorted({server_secret, client_secret})},
        "volumes": {"data": {}},
    }


def essential_settings(service: Mapping[str, Any]) -> dict[str, Any]:
    """Select the settings that tell where an agent runs, and where its configuration and data are."""
    return {
        "image": service["image"],
        "networks": service["networks"],
        "volumes": service["volumes"][:2],
        "deploy": {key: service["deploy"][key] for key in ("mode", "placement")},
    }


def certificate_names(node: Node, role: str, datacenter: str) -> list[str]:
    """List the names in an agent's certificate. Clients identify a server by the name ``server.DC.consul``."""
    names = [node.name, node.private_address, "consul.service.consul"]
    return [*names, *([f"server.{datacenter}.consul"] if role == "server" else [])]


#: From this version on, DNS has its own token. Older versions use the ``default`` token, which also applies to every
#: API request without a token.
_DNS_TOKEN_SINCE = (1, 17)


def desired_consul(
    book: Book,
    nameservers: Mapping[str, tuple[str, ...]],
    managers: Sequence[str],
    version: tuple[int, ...],
    image: str,
) -> DesiredConsul:
    """Return the desired state of Consul.

    Args:
        nameservers: Each node's own name servers.
        managers: The swarm managers, each of which runs a server.
        version: The Consul version in the image; empty if not known yet.
    """
    params = book.params
    gossip = book.cluster.secret("consul-gossip-key", params.consul_gossip_key, secrets.gossip_key)
    dns = Token.of(book, "dns", _DNS_RULES, "consul-dns-token")
    nodes = {node.name: node for node in book.nodes}
    servers = [nodes[name].private_address for name in nodes if name in managers]
    keys = dict.fromkeys(("server", "client"), json.dumps({"encrypt": gossip.reveal()}))
    salt = stack.salt_of(book.cluster)
    names = {role: stack.secret_name(salt, f"consul-{role}", content) for role, content in keys.items()}
    dns_token_key = "dns" if version >= _DNS_TOKEN_SINCE else "default"
    configs = {}
    private = {}
    tokens = {dns.name: dns}
    ca = book.authority(Purpose.CONSUL)
    for name, node in nodes.items():
        role = "server" if name in managers else "client"
        agent = Token.of(book, agent_token_name(name), agent_rules(name, role), agent_secret_name(name))
        leaf = book.leaf(Purpose.CONSUL, name, certificate_names(node, role, params.datacenter), KeyUsage.PEER)
        configs[name] = agent_config(
            params,
            node,
            role,
            servers=servers,
            nameservers=nameservers.get(name, ()),
            modern=version >= TLS_STANZA_SINCE,
        )
        private[name] = {
            "tokens.json": json.dumps(
                {"acl": {"tokens": {"agent": agent.secret.reveal(), dns_token_key: dns.secret.reveal()}}}
            ).encode(),
            "ca.pem": ca.bundle,
            PUBLIC_CA: ca.bundle,
            "cert.pem": leaf.certificate,
            "key.pem": leaf.key,
        }
        tokens[agent.name] = agent
    return DesiredConsul(
        cluster=book.cluster.name,
        document=stack_file(book.cluster.name, image, names["server"], names["client"]),
        configs=configs,
        private=private,
        secrets={names[r]: keys[r] for r in keys},
        tokens=tokens,
        gossip=gossip,
        rotating_cas=cas_in_rotation(book, Purpose.CONSUL),
        raft_risk_accepted=params.consul_source == "debian",
        version_requested=bool(params.consul_version),
    )
