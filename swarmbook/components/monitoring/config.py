"""Generate the Prometheus configuration and alert rules."""

import re
from importlib.resources import files
from typing import Any

import yaml

from swarmbook.base.text import shell_quoted
from swarmbook.components.ca_rotation import expiry_alert_days
from swarmbook.components.galera.members import ROLES, endpoint_name, member_name, monitoring_service, monitoring_stack
from swarmbook.params import Params

#: The scrape jobs: node exporters, the members' agents, the members through the mysqld exporter, and Consul servers.
JOBS = ("node", "member", "mysqld", "consul")
#: The scrape job that logs in through the endpoint. Its targets are the endpoint's roles, not nodes.
ENDPOINT_JOB = "endpoint"
#: Logins through the endpoint must fail for at least this many seconds, which is longer than a failover takes.
_MIN_ENDPOINT_OUTAGE_S = 30
#: Seconds, in addition to two scrape intervals, that a new Prometheus may need to scrape every target.
_WARM_UP_S = 30
_PLACEHOLDER = re.compile(r"@\{(\w+)\}")
#: An alert that fires constantly. An external service detects broken alerting when these notifications stop.
_HEARTBEAT = {
    "alert": "Heartbeat",
    "expr": 'vector(1) and on() up{job="alertmanager"} == 1 unless on() swarmbook:alert_delivery_failing',
    "labels": {"severity": "heartbeat"},
    "annotations": {"what": "Alerting works."},
}
_ALERTMANAGER = "127.0.0.1:9093"
_TOKEN = "/run/secrets/consul_token"  # noqa: S105 - a path, not a token
_CA = "/etc/swarmbook/consul-ca/consul-ca.pem"


def node_exporter_service_name(params: Params) -> str:
    """Return the name under which Consul lists the node exporters."""
    return f"{monitoring_stack(params)}-node"


def required_metrics(params: Params) -> dict[str, int]:
    """Return the metrics without which an alert could not fire, each with the number of nodes that must report it."""
    of_nodes = (
        "node_filesystem_avail_bytes",
        "node_filesystem_size_bytes",
        "node_time_seconds",
        "swarmbook_consul_leader",
        'swarmbook_certificate_end_seconds{purpose="engine"}',
        'swarmbook_certificate_end_seconds{purpose="consul"}',
    )
    of_members = (
        "mysql_up",
        "mysql_global_status_wsrep_flow_control_paused_ns",
        "mysql_global_variables_read_only",
        "swarmbook_member_primary",
        "swarmbook_member_synced",
        "swarmbook_member_writer",
        "swarmbook_member_term",
        "swarmbook_member_diverged_datadirs",
        "swarmbook_member_connections_exhausted",
        "swarmbook_member_evicted",
        'swarmbook_certificate_end_seconds{job="member"}',
    )
    required = dict.fromkeys(of_nodes, len(params.nodes)) | dict.fromkeys(of_members, len(params.members()))
    if params.schedules_backups():
        database = f'{{database="{params.mariadb_cluster_name}"}}'
        required[f"swarmbook_backup_last_scheduled_seconds{database}"] = 1
        required[f"swarmbook_backup_failures{database}"] = 1
        required[f"swarmbook_backup_oldest_seconds{database}"] = 1
        if params.mariadb_binlog_days:
            required[f"swarmbook_archive_last_seconds{database}"] = 1
            required[f"swarmbook_binlog_excess_bytes{database}"] = 1
    return required


def rules_yaml(params: Params, params_file: str = "") -> str:
    """Return ``rules.yaml`` with the parameters substituted. The alerts' commands name ``params_file``, if given."""
    # Both certificate alerts have thresholds well below certificate_renew_days, so they fire only if renewal is
    # overdue.
    page_days = min(45, params.certificate_renew_days // 4)
    values: dict[str, object] = {
        "for": f"{params.watch_alert_for}s",
        "for_s": params.watch_alert_for,
        "endpoint_for": f"{max(params.watch_alert_for, _MIN_ENDPOINT_OUTAGE_S)}s",
        "warm_up": f"{2 * params.watch_interval + _WARM_UP_S}s",
        "recent": f"{2500 * params.watch_interval}ms",
        "members": len(params.members()),
        "names": "|".join(member_name(params, node) for node in params.members()),
        "managers": len(params.managers()),
        "days": max(expiry_alert_days(params), 2 * page_days),
        "page_days": page_days,
        "database": params.mariadb_cluster_name,
        "verified": 8 * 24 if params.schedules_backups() else 26,
        "verify": "--maintain --verify" if params.schedules_to_repository() else "--verify",
        "scheduled": 2 * params.backup_hours,
        "retained": params.backup_days + 30,
    }
    text = files("swarmbook.components.monitoring").joinpath("rules.yaml").read_text("utf-8")
    rules = yaml.safe_load(_PLACEHOLDER.sub(lambda match: str(values[match[1]]), text.partition("\ngroups:\n")[2]))
    for annotations in (rule.get("annotations", {}) for group in rules for rule in group["rules"]):
        if params_file and "next" in annotations:
            annotations["next"] = annotations["next"].replace(" PARAMS", f" {shell_quoted(params_file)}")
    generated: list[object] = [
        {
            "record": "swarmbook:nodes_without_metric",
            "expr": f"{nodes} - (count(count by (node) ({metric})) or vector(0))",
            "labels": {"metric": metric},
        }
        for metric, nodes in required_metrics(params).items()
    ]
    rules.append({"name": "generated", "rules": generated + ([_HEARTBEAT] if params.alert_heartbeat else [])})
    return yaml.safe_dump({"groups": rules}, sort_keys=False)


def _through_mysqld_exporter(params: Params) -> dict[str, Any]:
    """Return the settings of a job whose targets the exporter logs in to, by a name in the servers' certificates."""
    return {
        "metrics_path": "/probe",
        "relabel_configs": [
            {"source_labels": ["__address__"], "target_label": "__param_target"},
            {"target_label": "__address__", "replacement": f"{monitoring_service(params, 'mysqld-exporter')}:9104"},
        ],
    }


def _endpoint_job(params: Params) -> dict[str, Any]:
    names = {role: endpoint_name(params, role) for role in ROLES}
    return {
        "job_name": ENDPOINT_JOB,
        # The trailing dot turns off the DNS search domain. While HAProxy is down, the name would otherwise resolve
        # through Consul, directly to a member.
        "static_configs": [
            {"targets": [f"{name}.:3306"], "labels": {"role": role, "instance": name}} for role, name in names.items()
        ],
        **_through_mysqld_exporter(params),
        # Without this parameter, the exporter runs all its collectors.
        "params": {"collect[]": ["global_variables"]},
        # Keep only the result of the login, under its own name. Otherwise queries would count a member twice.
        "metric_relabel_configs": [
            {"source_labels": ["__name__"], "regex": "mysql_up", "action": "keep"},
            {"target_label": "__name__", "replacement": "swarmbook_endpoint_up"},
        ],
    }


def prometheus_yml(params: Params) -> str:
    """Return Prometheus's configuration.

    The targets are everything that Consul lists, regardless of health, so that a failed target is scraped and reported
    as down. The targets of a node that has left are no longer listed. Debian's Prometheus is built without Consul
    service discovery, so the image's ``watch-targets`` script queries Consul instead.
    """
    job_settings: dict[str, dict[str, Any]] = {
        "node": {},
        "member": {},
        "mysqld": _through_mysqld_exporter(params),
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
    if params.with_endpoint:
        jobs.append(_endpoint_job(params))
    interval = f"{params.watch_interval}s"
    settings = {
        "global": {
            "scrape_interval": interval,
            "scrape_timeout": f"{min(params.watch_interval, 10)}s",
            "evaluation_interval": interval,
            "external_labels": {"cluster": params.cluster},
        },
        "alerting": {"alertmanagers": [{"static_configs": [{"targets": [_ALERTMANAGER]}]}]},
        "rule_files": ["/etc/swarmbook/rules.yaml"],
        "scrape_configs": [*jobs, {"job_name": "alertmanager", "static_configs": [{"targets": [_ALERTMANAGER]}]}],
    }
    return yaml.safe_dump(settings, sort_keys=False)
