"""Remove each metric that a rule reads from a healthy cluster, and expect an alert."""

import re
import subprocess

import pytest
import yaml

from swarmbook.components.monitoring.config import rules_yaml
from swarmbook.params import Params

PARAMS = Params(nodes=["n1"], swarm_managers=1, with_backups=True, mariadb_binlog_days=7, alert_heartbeat="env:URL")
#: The labels and values of a healthy cluster's series. Any other metric has one series with the value 0.
HEALTHY = {
    "up": (['job="consul"', 'job="alertmanager"', 'job="endpoint",role="reader"'], "1"),
    "swarmbook_endpoint_up": (['role="reader"'], "1"),
    "swarmbook_certificate_end_seconds": (['purpose="engine"', 'purpose="consul"', 'job="member"'], "100000000"),
    "swarmbook_archive_last_seconds": (['database="galera"'], "0+60"),
    # promtool's clock starts in 1970, so a time long ago is negative.
    "swarmbook_archive_last_gap_seconds": (['database="galera"'], "-86400"),
    **dict.fromkeys(
        "mysql_up mysql_global_status_wsrep_cluster_size swarmbook_member_primary swarmbook_member_writer "  # noqa: SIM905
        "swarmbook_consul_leader node_filesystem_avail_bytes node_filesystem_size_bytes".split(),
        ([""], "1"),
    ),
}
#: Metrics that a healthy cluster may lack. Each comes from the same source as a required metric, so an alert still
#: fires if that source fails.
OPTIONAL = re.compile(
    r"swarmbook_member_(logs_purged|waiting_for|follows|standby_fenced|lagging|definition_differs|rows_uncompared|replica_.*|(stalled|peer_down)_seconds)|swarmbook_(backup_last_(taken|restoring|verified|failed_test)|archive_last_gap|silence_(start|end))_seconds|alertmanager_.*"
)


@pytest.mark.slow
def test_an_alert_fires_when_any_required_metric_is_absent(tmp_path):
    (tmp_path / "rules.yaml").write_text(text := rules_yaml(PARAMS))
    expressions = " ".join(rule["expr"] for group in yaml.safe_load(text)["groups"] for rule in group["rules"])
    metrics = sorted(set(re.findall(r"\b(?:up|(?:swarmbook|mysql|node|alertmanager)_\w+)\b", expressions)))

    def case(absent):
        series = [
            {"series": f'{name}{{node="n1",{each}}}', "values": f"{values}x17"}
            for name in metrics
            for labels, values in [HEALTHY.get(name, (['database="galera"'], "0"))]
            for each in labels
            if name != absent
        ]
        expected = {"page|ticket": absent and not OPTIONAL.fullmatch(absent), "heartbeat": absent != "up"}
        checks = [
            {
                "expr": f'max(ALERTS{{alertstate="firing",severity=~"{severity}"}})',
                "eval_time": "16m",
                "exp_samples": [{"labels": "{}", "value": 1}] if fires else [],
            }
            for severity, fires in expected.items()
        ]
        return {"name": absent or "healthy", "interval": "1m", "input_series": series, "promql_expr_test": checks}

    cases = {
        "rule_files": ["rules.yaml"],
        "evaluation_interval": "4m",
        "tests": [case(absent) for absent in ("", *metrics)],
    }
    (tmp_path / "cases.yaml").write_text(yaml.safe_dump(cases))
    result = subprocess.run(
        ["promtool", "test", "rules", tmp_path / "cases.yaml"], capture_output=True, text=True, check=False
    )
    assert result.returncode == 0, result.stdout + result.stderr
