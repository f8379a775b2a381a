"""Generate the Prometheus configuration and alert rules."""

from __future__ import annotations

import re
from importlib.resources import files
from typing import Any

import yaml

from swarmbook.components.ca_rotation import alarm_days
from swarmbook.components.galera.members import watch_service, watch_stack
from swarmbook.params import Params

#: What is asked: node exporters, members' agents, members by the mysqld exporter, Consul's servers.
JOBS = ("node", "member", "mysqld", "consul")
_PLACE = re.compile(r"@\{(\w+)\}")
#: Always fires, so that an outside service notices when its notifications stop.
_HEARTBEAT = """
  - name: heartbeat
    rules:
      - {alert: Heartbeat, expr: vector(1), labels: {severity: heartbeat}, annotations: {what: Alerting works.}}
"""
_TOKEN = "/run/secrets/consul_token"  # noqa: S105 - where it lies
_CA = "/etc/swarmbook/consul-ca/consul-ca.pem"


def node_targets(params: Params) -> str:
    """Return the name under which Consul lists the node exporters."""
    return f"{watch_stack(params)}-node"


def rules_yaml(params: Params) -> str:
    """Return the rules: ``rules.yaml``, with the parameters put in."""
    values: dict[str, object] = {
        "for": f"{params.watch_alert_for}s",
        "members": len(params.members()),
        "managers": len(params.managers()),
        "days": alarm_days(params),
        "database": params.mariadb_cluster_name,
        "verified": 8 * 24 if params.with_backups else 26,
        "scheduled": 2 * params.backup_hours,
    }
    text = files("swarmbook.components.monitoring").joinpath("rules.yaml").read_text("utf-8")
    body = text.partition("\ngroups:\n")[2]
    return (
        "groups:\n"
        + _PLACE.sub(lambda place: str(values[place[1]]), body)
        + (_HEARTBEAT if params.alert_heartbeat else "")
    )


def prometheus_yml(params: Params) -> str:
    """Return Prometheus's settings.

    Targets are what Consul lists, whatever state they are in: one that is down is asked, and found down. One whose node
    has left is listed no more. Debian's Prometheus is built without its own discovery through Consul, so
    ``watch-targets`` of its image asks.
    """
    ask: dict[str, dict[str, Any]] = {
        "node": {},
        "member": {},
        # The target is asked for by its name, which is the one in its certificate; who asks it is the exporter.
        "mysqld": {
            "metrics_path": "/probe",
            "relabel_configs": [
                {"source_labels": ["__address__"], "target_label": "__param_target"},
                {"target_label": "__address__", "replacement": f"{watch_service(params, 'mysqld-exporter')}:9104"},
            ],
        },
        "consul": {
            "scheme": "https",
            "metrics_path": "/v1/agent/metrics",
            "params": {"format": ["prometheus"]},
            "authorization": {"credentials_file": _TOKEN},
            "tls_config": {"ca_file": _CA},
        },
    }
    jobs = [
        {
            "job_name": job,
            "file_sd_configs": [{"files": [f"/run/watch/{job}.json"], "refresh_interval": "30s"}],
            **ask[job],
        }
        for job in JOBS
    ]
    every = f"{params.watch_interval}s"
    settings = {
        "global": {
            "scrape_interval": every,
            "scrape_timeout": f"{min(params.watch_interval, 10)}s",
            "evaluation_interval": every,
            "external_labels": {"cluster": params.cluster},
        },
        "alerting": {"alertmanagers": [{"static_configs": [{"targets": ["127.0.0.1:9093"]}]}]},
        "rule_files": ["/etc/swarmbook/rules.yaml"],
        "scrape_configs": jobs,
    }
    return yaml.safe_dump(settings, sort_keys=False)
