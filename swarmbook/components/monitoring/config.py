"""Generate the Prometheus configuration and alert rules."""

from __future__ import annotations

import re
from importlib.resources import files
from typing import Any

import yaml

from swarmbook.components.ca_rotation import alarm_days
from swarmbook.components.galera.members import monitoring_service, monitoring_stack
from swarmbook.params import Params

#: The scrape jobs: node exporters, the members' agents, the members through the mysqld exporter, and Consul servers.
JOBS = ("node", "member", "mysqld", "consul")
_PLACEHOLDER = re.compile(r"@\{(\w+)\}")
#: Always fires, so that an external service notices when its notifications stop.
_HEARTBEAT = """
  - name: heartbeat
    rules:
      - {alert: Heartbeat, expr: vector(1), labels: {severity: heartbeat}, annotations: {what: Alerting works.}}
"""
_TOKEN = "/run/secrets/consul_token"  # noqa: S105 - a path, not a token
_CA = "/etc/swarmbook/consul-ca/consul-ca.pem"


def node_targets(params: Params) -> str:
    """Return the name under which Consul lists the node exporters."""
    return f"{monitoring_stack(params)}-node"


def rules_yaml(params: Params) -> str:
    """Return ``rules.yaml`` with the parameters substituted."""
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
        + _PLACEHOLDER.sub(lambda match: str(values[match[1]]), body)
        + (_HEARTBEAT if params.alert_heartbeat else "")
    )


def prometheus_yml(params: Params) -> str:
    """Return Prometheus's configuration.

    The targets are everything that Consul lists, regardless of health, so that a failed target is scraped and reported
    as down. The targets of a node that has left are no longer listed. Debian's Prometheus is built without Consul
    service discovery, so the image's ``watch-targets`` script queries Consul instead.
    """
    job_settings: dict[str, dict[str, Any]] = {
        "node": {},
        "member": {},
        # Prometheus scrapes the exporter, which connects to the member by the name in its certificate.
        "mysqld": {
            "metrics_path": "/probe",
            "relabel_configs": [
                {"source_labels": ["__address__"], "target_label": "__param_target"},
                {"target_label": "__address__", "replacement": f"{monitoring_service(params, 'mysqld-exporter')}:9104"},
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
            **job_settings[job],
        }
        for job in JOBS
    ]
    interval = f"{params.watch_interval}s"
    settings = {
        "global": {
            "scrape_interval": interval,
            "scrape_timeout": f"{min(params.watch_interval, 10)}s",
            "evaluation_interval": interval,
            "external_labels": {"cluster": params.cluster},
        },
        "alerting": {"alertmanagers": [{"static_configs": [{"targets": ["127.0.0.1:9093"]}]}]},
        "rule_files": ["/etc/swarmbook/rules.yaml"],
        "scrape_configs": jobs,
    }
    return yaml.safe_dump(settings, sort_keys=False)
