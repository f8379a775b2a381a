"""Evaluate all rules on the first hour of a healthy cluster, whose metrics appear one after another."""

import itertools
import subprocess

import pytest
import yaml

from swarmbook.components.monitoring.config import required_metrics, rules_yaml
from swarmbook.params import Params
from tests.skips import require_programs

pytestmark = pytest.mark.slow

#: The input series have one sample every 20 s, for an hour.
SAMPLES = 180
#: The metrics whose healthy value is not 0.
VALUES = {
    "mysql_up": 1,
    "mysql_global_status_wsrep_cluster_size": 1,
    "swarmbook_member_primary": 1,
    "swarmbook_member_synced": 1,
    "swarmbook_member_writer": 1,
    "swarmbook_consul_leader": 1,
    "swarmbook_certificate_end_seconds": 100_000_000,
    "node_filesystem_avail_bytes": 1,
    "node_filesystem_size_bytes": 1,
}


def after(samples, values):
    return f"_x{samples} {values}x{SAMPLES}"


def new_cluster(*, endpoint=False, standby=False, backups=""):
    """Return the series of one node. Prometheus finds no target for 20 s, and its first scrapes fail."""
    series = {}
    for metric in (*required_metrics(Params(with_backups=False)), "mysql_global_status_wsrep_cluster_size"):
        series[metric] = after(2, VALUES.get(metric.partition("{")[0], 0))
    for job in ("node", "member", "mysqld", "consul", "alertmanager"):
        series[f'up{{job="{job}"}}'] = f"_ 0 1x{SAMPLES}"
    if endpoint:
        series["swarmbook_member_term"] = after(2, 1)
        series['up{job="endpoint",role="reader"}'] = f"_ 0 1x{SAMPLES}"
        series['swarmbook_endpoint_up{role="reader"}'] = after(2, 1)
        series['up{job="endpoint",role="writer"}'] = after(1, 0) if standby else f"_ 0 1x{SAMPLES}"
        if not standby:
            series['swarmbook_endpoint_up{role="writer"}'] = after(2, 1)
    if standby:
        series["swarmbook_member_writer"] = after(2, 0)
        series["swarmbook_member_follows"] = after(2, 1)
        series["swarmbook_member_replica_runs"] = after(2, 1)
    if backups == "manual":
        series['swarmbook_backup_last_taken_seconds{database="galera"}'] = after(6, 120)
    if backups == "scheduled":
        # The schedulers start after two minutes. The first backup ends after 30 minutes, and is not tested yet.
        series['swarmbook_backup_failures{database="galera",task="backup"}'] = after(6, 0)
        series['swarmbook_backup_failures{database="galera",task="restore"}'] = after(6, 0)
        series['swarmbook_binlog_excess_bytes{database="galera"}'] = after(6, 0)
        series['swarmbook_backup_oldest_seconds{database="galera"}'] = f"_x6 120+20x83 120x{SAMPLES}"
        series['swarmbook_backup_last_scheduled_seconds{database="galera"}'] = after(90, 120)
        series['swarmbook_archive_last_seconds{database="galera"}'] = after(93, "1860+20")
    return series


def assert_alerts(folder, series, expected, *, with_backups):
    """Assert which alerts fire at any time in the first hour, if no alert has a delay."""
    require_programs("promtool")
    params = Params(nodes=["n1"], swarm_managers=1, watch_alert_for=0, with_backups=with_backups, mariadb_binlog_days=7)
    (folder / "rules.yaml").write_text(rules_yaml(params))
    check = {
        "expr": 'group by (alertname) (count_over_time(ALERTS{alertstate="firing"}[2h]))',
        "eval_time": "1h",
        "exp_samples": [{"labels": f'{{alertname="{name}"}}', "value": 1} for name in expected],
    }
    inputs = [{"series": name, "values": values} for name, values in series.items()]
    case = {"interval": "20s", "input_series": inputs, "promql_expr_test": [check]}
    document = {"rule_files": ["rules.yaml"], "evaluation_interval": "20s", "tests": [case]}
    (folder / "cases.yaml").write_text(yaml.safe_dump(document))
    command = ["promtool", "test", "rules", "cases.yaml"]
    result = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)
    assert result.returncode == 0, result.stdout + result.stderr


@pytest.mark.parametrize(
    ("kind", "backups"), list(itertools.product(["plain", "endpoint", "standby"], ["", "manual", "scheduled"]))
)
def test_a_new_cluster_sends_no_alert(tmp_path, kind, backups):
    series = new_cluster(endpoint=kind != "plain", standby=kind == "standby", backups=backups)
    assert_alerts(tmp_path, series, [], with_backups=backups == "scheduled")


def test_a_first_backup_that_fails_is_reported(tmp_path):
    series = new_cluster(backups="scheduled")
    series['swarmbook_backup_failures{database="galera",task="backup"}'] = after(6, 1)
    assert_alerts(tmp_path, series, ["MetricMissing"], with_backups=True)


def test_a_standby_reports_a_missing_metric(tmp_path):
    series = new_cluster(endpoint=True, standby=True)
    del series["swarmbook_member_evicted"]
    assert_alerts(tmp_path, series, ["MetricMissing"], with_backups=False)


def test_targets_that_never_appear_are_reported(tmp_path):
    expected = ["GaleraSizeBelowWanted", "SwarmManagersLost", "AlertDeliveryFailing", "MetricMissing"]
    assert_alerts(tmp_path, {}, expected, with_backups=False)
