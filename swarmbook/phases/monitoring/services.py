"""Generate the stack of Prometheus and its exporters."""

import hashlib
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from swarmbook.base import secrets
from swarmbook.base.secrets import Secret
from swarmbook.book.book import Book
from swarmbook.components.consul.tokens import Token
from swarmbook.components.galera.members import monitoring_service, monitoring_stack
from swarmbook.components.images.delivery import image_of
from swarmbook.components.monitoring.alertmanager import alertmanager_yml
from swarmbook.components.monitoring.config import node_exporter_service_name, prometheus_yml, rules_yaml
from swarmbook.components.monitoring.named_file import file_for_alerts
from swarmbook.components.stack_step import DesiredStack
from swarmbook.components.swarm import stack
from swarmbook.components.swarm.node_labels import labelled_placement
from swarmbook.params import Params
from swarmbook.state.ca_files import read_ca_file
from swarmbook.state.pki import Purpose

#: The database account with which the exporter reads the members' status and variables.
LOGIN = "swarmbook_watch"
#: The folder on each node that holds the node's identity for its exporter.
FOLDER = "/etc/swarmbook/watch"
#: The folder where notebook 04 puts Consul's CA certificate, with which containers verify the node's Consul agent.
_CONSUL_CA = "/etc/swarmbook/consul/public"
#: The path of the CA certificate for alert receivers. Go programs trust every certificate in /etc/ssl/certs.
_ALERT_CA = "/etc/ssl/certs/swarmbook-alerts.pem"
#: The containers run as Debian's unprivileged user, nobody.
_NOBODY_UID = "65534"
_IS_MANAGER = "node.role == manager"


@dataclass(frozen=True, kw_only=True)
class DesiredMonitoring(DesiredStack):
    """The desired monitoring stack, and the identity line of each node (see :func:`node_identity_line`)."""

    identities: Mapping[str, str]


def password_of(book: Book) -> Secret:
    """Return the password of :data:`LOGIN`, generating it if necessary."""
    return book.cluster.secret(f"{book.params.mariadb_cluster_name}-watch-password", make=secrets.password)


def consul_tokens(book: Book) -> tuple[Token, Token]:
    """Return the Consul tokens for monitoring.

    One token reads the catalog and the agents' metrics. The other registers the node exporters.
    """
    name = monitoring_stack(book.params)
    reads = 'node_prefix "" { policy = "read" }\nservice_prefix "" { policy = "read" }\nagent_prefix "" { policy = "read" }\n'
    writes = f'service "{node_exporter_service_name(book.params)}" {{ policy = "write" }}\n'
    return (
        Token.of(book, f"{name}-reads", reads, f"{name}-reads-token"),
        Token.of(book, f"{name}-registers", writes, f"{name}-registers-token"),
    )


def node_identity_line(node: str, address: str, port: int, role: str) -> str:
    """Return a node's identity line: its name, the address of its Consul agent, and its swarm role."""
    return f"{node} {address}:{port} {role}\n"


def images_by_node(params: Params) -> dict[str, tuple[str, ...]]:
    """Return the names of the images that each node needs. Only managers run Prometheus."""
    return {node: ("exporters", *(("prometheus",) if node in params.managers() else ())) for node in params.nodes}


def desired_monitoring(book: Book) -> DesiredMonitoring:
    """Build the desired monitoring stack."""
    params = book.params
    salt = stack.salt_of(book.cluster)
    reads, registers = consul_tokens(book)
    my_cnf = f"[client]\nuser={LOGIN}\npassword={password_of(book).reveal()}\nssl-ca=/etc/swarmbook/database-ca.pem\n"
    contents = {
        "reads": reads.secret.reveal(),
        "registers": registers.secret.reveal(),
        "my-cnf": my_cnf,
        "alertmanager": alertmanager_yml(book),
    }
    secrets = {
        part: stack.secret_name(salt, f"{monitoring_stack(params)}-{part}", text) for part, text in contents.items()
    }
    texts = {
        "prometheus": prometheus_yml(params),
        "rules": rules_yaml(params, file_for_alerts(book)),
        "ca": book.authority(Purpose.DATABASE).bundle.decode(),
    }
    if alert_ca := read_ca_file(params, "alert_ca_file"):
        texts["alert-ca"] = alert_ca
    configs = {
        part: f"{monitoring_stack(params)}-{part}-{hashlib.sha256(text.encode()).hexdigest()[:10]}"
        for part, text in texts.items()
    }
    tags = {name: image_of(book, name) for name in ("exporters", "prometheus")}
    managers = params.managers()
    return DesiredMonitoring(
        params,
        stack_document(params, cluster=book.cluster.name, tags=tags, secrets=secrets, configs=configs),
        {configs[part]: text for part, text in texts.items()},
        {secrets[part]: text for part, text in contents.items()},
        identities={
            node.name: node_identity_line(
                node.name,
                node.private_address,
                params.consul_https_port,
                "manager" if node.name in managers else "worker",
            )
            for node in book.nodes
        },
    )


def stack_document(
    params: Params, cluster: str, tags: Mapping[str, str], secrets: Mapping[str, str], configs: Mapping[str, str]
) -> dict[str, Any]:
    """Build the stack file.

    Args:
        tags: The images' tags, by name.
        secrets: The swarm secrets' full names, under the keys reads, registers, my-cnf and alertmanager.
        configs: The swarm configs' full names, under the keys prometheus, rules, ca and optionally alert-ca.
    """

    def service(image: str, deploy: Mapping[str, Any], **more: Any) -> dict[str, Any]:
        common = {
            # The name resolves to the containers' own addresses, because a virtual IP would need IPVS (decision 0009).
            "endpoint_mode": "dnsrr",
            "restart_policy": {"condition": "any", "delay": "2s"},
            "update_config": {"parallelism": 1, "order": "stop-first", "failure_action": "pause", "monitor": "1s"},
        }
        return stack.with_spec_labels(
            cluster,
            {
                "image": tags[image],
                "networks": ["overlay"],
                "read_only": True,
                "cap_drop": ["ALL"],
                "stop_grace_period": "10s",
                **more,
                "deploy": {**common, **deploy},
            },
        )

    def secret(source: str, target: str) -> dict[str, Any]:
        return {"source": secrets[source], "target": target, "uid": _NOBODY_UID, "mode": 0o400}

    consul_ca = {"type": "bind", "source": _CONSUL_CA, "target": "/etc/swarmbook/consul-ca", "read_only": True}
    alert_ca = [{"source": configs["alert-ca"], "target": _ALERT_CA}] if "alert-ca" in configs else []
    on_managers = {"mode": "replicated", "replicas": 1, "placement": {"constraints": [_IS_MANAGER]}}
    labelled = labelled_placement(monitoring_stack(params))
    services = {
        "prometheus": service(
            "prometheus",
            on_managers,
            environment={
                "WATCH_NODES": node_exporter_service_name(params),
                "WATCH_DATABASE": params.mariadb_cluster_name,
                "WATCH_CONSUL_PORT": str(params.consul_https_port),
            },
            secrets=[secret("reads", "consul_token"), secret("alertmanager", "alertmanager.yml")],
            configs=[
                {"source": configs["prometheus"], "target": "/etc/swarmbook/prometheus.yml"},
                {"source": configs["rules"], "target": "/etc/swarmbook/rules.yaml"},
                *alert_ca,
            ],
            volumes=[
                consul_ca,
                {"type": "volume", "source": "data", "target": "/var/lib/watch"},
                {"type": "tmpfs", "target": "/run/watch", "tmpfs": {"size": 1 << 20}},
            ],
            stop_grace_period="30s",
        ),
        "node-exporter": service(
            "exporters",
            {"mode": "global", "placement": labelled},
            environment={"WATCH_SERVICE": node_exporter_service_name(params), "WATCH_SUBNET": params.overlay_subnet},
            secrets=[secret("registers", "consul_token")],
            volumes=[
                consul_ca,
                {"type": "bind", "source": FOLDER, "target": FOLDER, "read_only": True},
                # Mount the file system that the exporter measures. The exporter has no capabilities, so it can read
                # only world-readable files.
                {
                    "type": "bind",
                    "source": "/",
                    "target": "/host",
                    "read_only": True,
                    "bind": {"propagation": "rslave"},
                },
                {"type": "tmpfs", "target": "/run/watch", "tmpfs": {"size": 1 << 20}},
            ],
        ),
        "mysqld-exporter": service(
            "exporters",
            on_managers,
            entrypoint=["watch-mysqld"],
            secrets=[secret("my-cnf", "my.cnf")],
            configs=[{"source": configs["ca"], "target": "/etc/swarmbook/database-ca.pem"}],
        ),
        # `docker image prune` deletes every image that no container uses, and the nodes have no registry to pull from.
        # This service keeps Prometheus's image on each manager, as the node exporters keep the mysqld exporter's.
        "image-keeper": service(
            "prometheus",
            {"mode": "global", "placement": {"constraints": [_IS_MANAGER, *labelled["constraints"]]}},
            entrypoint=["sh", "-c", stack.IDLE_COMMAND],
            healthcheck={"disable": True},
            # The container opens no socket. On the overlay, it would use up an address.
            networks=["host"],
        ),
    }
    return {
        "version": "3.12",
        "services": services,
        "networks": {
            "overlay": {"external": True, "name": params.overlay_network},
            "host": {"external": True, "name": "host"},
        },
        "secrets": {name: {"external": True} for name in sorted(secrets.values())},
        "configs": {name: {"external": True} for name in sorted(configs.values())},
        "volumes": {
            "data": {"name": f"{monitoring_service(params, 'data')}", "labels": {stack.CLUSTER_LABEL: cluster}}
        },
    }
