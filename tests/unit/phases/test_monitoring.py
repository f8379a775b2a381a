"""Phase 24: alert rules, Prometheus's configuration, the stack, API responses and exported metrics."""

import json
import re
import shutil
import subprocess
from collections import Counter
from importlib.resources import files
from pathlib import Path
from typing import Any

import pytest
import yaml
from prometheus_client.parser import text_string_to_metric_families

from swarmbook.agent.status import Status, metrics
from swarmbook.api.selection import selected_notebooks
from swarmbook.base.codes import Code
from swarmbook.components.ca_rotation import expiry_alert_days
from swarmbook.components.monitoring.alertmanager import delivery_result
from swarmbook.components.monitoring.api import _alert, _series
from swarmbook.components.monitoring.config import node_exporter_service_name, prometheus_yml, rules_yaml
from swarmbook.diagnosis.metrics import render_prometheus_text, row_metrics
from swarmbook.diagnosis.status import NodeStatus
from swarmbook.model.health import ClusterStatus, ContainerState, EngineState, GaleraState, Role, SwarmState
from swarmbook.model.phases import PHASES
from swarmbook.params import Params, load_params
from swarmbook.phases.monitoring.access import AccessState, AccountState, DesiredAccess, admit, create_account_sql
from swarmbook.phases.monitoring.charts import CHARTS
from swarmbook.phases.monitoring.services import node_identity_line, stack_document
from swarmbook.phases.monitoring.step import MonitoringState, NodeServices, services_not_running
from swarmbook.phases.monitoring.verify import expected_targets
from swarmbook.render.curves import Curve, draw_curves
from swarmbook.testing.errors import raises
from tests.skips import require_programs

RULES = Path(__file__).parents[1] / "rules"
SHOP = Params(nodes=["n1", "n2", "n3", "n4"], swarm_managers=3, mariadb_cluster_name="shop", galera_nodes=["n1", "n4"])
NAMES = {"reads": "r-1", "registers": "w-1", "my-cnf": "m-1", "alertmanager": "a-1"}
CONFIGS = {"prometheus": "p-1", "rules": "u-1", "ca": "c-1"}


def promtool(*arguments: str, folder: Path) -> str:
    require_programs("promtool")
    done = subprocess.run(["promtool", *arguments], cwd=folder, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def alerts(params: Params) -> list[dict[str, Any]]:
    groups = yaml.safe_load(rules_yaml(params))["groups"]
    return [rule for group in groups for rule in group["rules"] if "alert" in rule]


def test_promtool_accepts_the_rules(tmp_path: Path) -> None:
    (tmp_path / "rules.yaml").write_text(rules_yaml(Params()))
    assert "SUCCESS" in promtool("check", "rules", "--lint=all", "--lint-fatal", "rules.yaml", folder=tmp_path)


@pytest.mark.slow
@pytest.mark.parametrize("file", sorted(RULES.glob("*.yaml")), ids=lambda file: file.stem)
def test_alerts_fire_and_resolve_as_specified(file: Path, tmp_path: Path) -> None:
    # Some cases simulate several days, so skip the rule groups that the case does not need.
    tested = re.findall(r"alertname: (\w+)", file.read_text())
    first, *others = yaml.safe_load(rules_yaml(Params(certificate_days=365, with_backups=False)))["groups"]
    groups = [first, *(group for group in others if any(rule.get("alert") in tested for rule in group["rules"]))]
    (tmp_path / "rules.yaml").write_text(yaml.safe_dump({"groups": groups}))
    shutil.copy(file, tmp_path)
    assert "SUCCESS" in promtool("test", "rules", file.name, folder=tmp_path)


def test_each_alert_has_a_test_case_and_a_next_command() -> None:
    cases = "".join(file.read_text() for file in RULES.glob("*.yaml"))
    own_delays = {"TestRestoreOverdue": "1d", "GaleraMemberDesynced": "1h", "ArchiveGap": "5m"}
    for rule in alerts(Params()):
        # These two alerts are tested in tests/unit/components/monitoring.
        if rule["alert"] in ("MetricMissing", "Silence"):
            continue
        assert f"alertname: {rule['alert']}\n        exp_alerts" in cases, f"no case in which {rule['alert']} fires"
        assert re.search(r"\bswarmbook [a-z]+", rule["annotations"]["next"]), rule["alert"]
        assert rule["labels"]["severity"] in ("page", "ticket")
        assert rule.get("for", "30s") == own_delays.get(rule["alert"], "30s")


def test_the_alert_thresholds_come_from_the_parameters() -> None:
    text = rules_yaml(SHOP.model_copy(update={"watch_alert_for": 3}).view("24"))
    assert "@{" not in text
    assert "vector(2)" in text and "vector(3)" in text and "for: 3s" in text
    assert expiry_alert_days(SHOP) == 14
    assert expiry_alert_days(SHOP.model_copy(update={"certificate_renew_days": 4})) == 2
    assert expiry_alert_days(SHOP.model_copy(update={"certificate_renew_days": 0})) == 0


def test_prometheus_is_configured_with_all_scrape_jobs() -> None:
    found = yaml.safe_load(prometheus_yml(SHOP))
    jobs = {job["job_name"]: job for job in found["scrape_configs"]}
    assert jobs.pop("alertmanager")["static_configs"] == found["alerting"]["alertmanagers"][0]["static_configs"]
    assert list(jobs) == ["node", "member", "mysqld", "consul", "endpoint"]
    del jobs["endpoint"]
    assert all(job["file_sd_configs"][0]["files"] == [f"/run/watch/{name}.json"] for name, job in jobs.items())
    assert jobs["consul"]["scheme"] == "https" and jobs["consul"]["tls_config"] == {
        "ca_file": "/etc/swarmbook/consul-ca/consul-ca.pem"
    }
    assert "insecure" not in prometheus_yml(SHOP)
    assert jobs["mysqld"]["relabel_configs"][-1]["replacement"] == "shop-watch_mysqld-exporter:9104"
    assert found["global"]["scrape_interval"] == "10s"
    assert expected_targets(SHOP) == {
        "node": ["n1", "n2", "n3", "n4"], "member": ["n1", "n4"], "mysqld": ["n1", "n4"], "consul": ["n1", "n2", "n3"],
    }  # fmt: skip


def test_both_roles_of_the_endpoint_are_scraped_through_the_exporter() -> None:
    params = SHOP.model_copy(update={"with_endpoint": True}).view("24")
    jobs = {job["job_name"]: job for job in yaml.safe_load(prometheus_yml(params))["scrape_configs"]}
    targets = {config["labels"]["role"]: config["targets"] for config in jobs["endpoint"]["static_configs"]}
    assert targets == {"writer": ["shop-writer.:3306"], "reader": ["shop-reader.:3306"]}
    assert jobs["endpoint"]["relabel_configs"] == jobs["mysqld"]["relabel_configs"]


@pytest.mark.parametrize(("alert_for", "expected"), [(0, "30s"), (120, "120s")])
def test_the_endpoint_alert_waits_longer_than_a_failover(alert_for: int, expected: str) -> None:
    delays = {rule["alert"]: rule.get("for") for rule in alerts(Params(watch_alert_for=alert_for))}
    assert delays["EndpointDown"] == expected


def test_monitoring_publishes_no_ports_and_runs_no_container_as_root() -> None:
    made = stack_document(
        SHOP, "lab", {"prometheus": "swarmbook/prometheus:x", "exporters": "swarmbook/exporters:x"}, NAMES, CONFIGS
    )
    for name, service in made["services"].items():
        assert "ports" not in service, name
        assert service["networks"] == (["host"] if name == "image-keeper" else ["overlay"])
        assert service["cap_drop"] == ["ALL"] and "cap_add" not in service and service["read_only"] is True
        assert all(secret["mode"] == 0o400 and secret["uid"] == "65534" for secret in service.get("secrets", ()))
        assert service["deploy"]["labels"]["swarmbook.cluster"] == "lab"
    writable = [
        volume
        for service in made["services"].values()
        for volume in service.get("volumes", ())
        if volume["type"] == "bind" and not volume.get("read_only")
    ]
    assert not writable, "no bind mount is writable"
    assert made["volumes"] == {"data": {"name": "shop-watch_data", "labels": {"swarmbook.cluster": "lab"}}}
    for image in ("prometheus", "exporters"):
        text = files("swarmbook.images").joinpath(image, "Dockerfile").read_text()
        assert "USER 65534" in text and "-perm /6000 -exec chmod a-s" in text


def test_a_global_service_keeps_the_image_of_each_service_that_can_move() -> None:
    tags = {"prometheus": "swarmbook/prometheus:x", "exporters": "swarmbook/exporters:x"}
    services = stack_document(SHOP, "lab", tags, NAMES, CONFIGS)["services"].values()
    keepers = [service for service in services if service["deploy"]["mode"] == "global"]
    movable = [service for service in services if service not in keepers]
    assert movable
    for service in movable:
        eligible = {*service["deploy"]["placement"]["constraints"], "node.labels.shop-watch == ready"}
        assert any(
            keeper["image"] == service["image"] and set(keeper["deploy"]["placement"]["constraints"]) <= eligible
            for keeper in keepers
        ), service["image"]


def test_only_managers_must_keep_the_prometheus_image() -> None:
    def problems(role: str, *running: str) -> list[str]:
        services = frozenset({"node-exporter", "mysqld-exporter", "prometheus", *running})
        identity = node_identity_line("n1", "192.0.2.1", 8501, role)
        return services_not_running(MonitoringState({"n1": NodeServices(identity, services, healthy=True)}))

    assert len(problems("manager")) == 1
    assert not problems("manager", "image-keeper")
    assert not problems("worker")


def test_the_monitoring_account_has_no_privileges() -> None:
    text = create_account_sql("*0123456789ABCDEF0123456789ABCDEF01234567")
    assert "REQUIRE SSL" in text and "GRANT " not in text.replace("GRANT OPTION", "")
    assert "REVOKE ALL PRIVILEGES, GRANT OPTION FROM 'swarmbook_watch'@'%'" in text


def test_the_monitoring_account_is_changed_only_if_its_password_differs() -> None:
    wanted = DesiredAccess("*A", ())
    assert admit.plan(wanted, AccessState(AccountState("c", "*A"))) == []
    (change,) = admit.plan(wanted, AccessState(AccountState("c", "*B")))
    assert change.things[0] == "swarmbook_watch"
    assert "*" not in "".join(change.things), "a plan holds no hash"
    assert [check.ok for check in admit.verify(wanted, AccessState(AccountState("c", "*B")))] == [False]


def test_services_that_are_not_running_are_listed() -> None:
    def seen(**nodes: NodeServices) -> MonitoringState:
        return MonitoringState(nodes)

    whole = NodeServices("n1", frozenset({"node-exporter", "mysqld-exporter", "prometheus"}), True)
    assert services_not_running(seen(n1=whole, n2=NodeServices("n2", frozenset({"node-exporter"})))) == []
    node, prometheus, mysqld = services_not_running(seen(n1=NodeServices()))
    assert "n1" in node and "node-exporter" in node
    assert "Prometheus" in prometheus and "mysqld-exporter" in mysqld


def test_enabling_monitoring_adds_notebook_24_to_a_run() -> None:
    assert selected_notebooks(Params(with_watch=True), None, None, None)[-3:] == ["08", "24", "11"]
    assert selected_notebooks(Params(with_watch=True), "07", None, None) == ["07", "08", "24", "11"]
    assert selected_notebooks(Params(), None, None, "24") == ["24"]
    assert {"24"} <= set(PHASES["90"].undoes) & set(PHASES["91"].undoes)


@pytest.mark.parametrize(
    ("line", "said"),
    [
        ("nodes: [prometheus, sw2, sw3]", "line 1: nodes: prometheus"),
        ("mariadb_cluster_name: shop-watch", "line 1: mariadb_cluster_name: shop-watch"),
        ("watch_interval: 0", "watch_interval"),
        ("overlay_subnet: 10.200.0.0/28\nwith_watch: true", "line 1: overlay_subnet: 10.200.0.0/28"),
    ],
)
def test_invalid_monitoring_parameters_are_refused(line: str, said: str, tmp_path: Path) -> None:
    (tmp_path / "lab.yaml").write_text(line + "\n")
    with raises(Code.PARAMETERS_WRONG, said):
        load_params(str(tmp_path / "lab.yaml"))


def test_prometheus_responses_are_sanitized_and_truncated() -> None:
    said = _alert({
        "labels": {"alertname": "Evil\x1b[2J", "severity": "page"}, "annotations": {"what": "a\nb", "next": "x" * 999}, "state": "firing", "activeAt": "now",
    })  # fmt: skip
    assert "\x1b" not in said.name and said.what == "a b" and len(said.next) <= 200
    assert _series({"metric": {"node": "n1"}}, [[1, "2.5"]]).points == [(1.0, 2.5)]


def test_the_agent_exports_its_status_as_metrics(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "ends").write_text('swarmbook_certificate_end_seconds{purpose="database"} 1800000000\n')
    monkeypatch.setattr("swarmbook.agent.status.CERTIFICATE_METRICS_FILE", str(tmp_path / "ends"))
    word = Status(writer=200, reader=200, read_only=False, primary=True, term=7)

    def read(text: str) -> dict[str, float]:
        return {
            sample.name: sample.value
            for family in text_string_to_metric_families(text + "\n")
            for sample in family.samples
        }

    found = read(metrics(word, True, True, True))
    assert found == {
        "swarmbook_member_writer": 1, "swarmbook_member_synced": 1, "swarmbook_member_primary": 1, "swarmbook_member_open": 1,
        "swarmbook_member_term": 7, "swarmbook_member_fresh": 1, "swarmbook_member_diverged_datadirs": 0, "swarmbook_certificate_end_seconds": 1800000000,
        "swarmbook_member_connections_exhausted": 0, "swarmbook_member_logs_purged": 0, "swarmbook_member_evicted": 0,
    }  # fmt: skip
    old = read(metrics(word, False, False, False))
    assert old["swarmbook_member_primary"] == old["swarmbook_member_open"] == old["swarmbook_member_fresh"] == 0, (
        "a stale status is reported as unhealthy"
    )


def row(node: str, **more: Any) -> NodeStatus:
    fine: dict[str, Any] = {
        "engine": EngineState.ACTIVE, "swarm": SwarmState.ACTIVE, "role": Role.MANAGER, "consul": ContainerState.RUNNING,
        "galera": GaleraState.SYNCED, "component": ClusterStatus.PRIMARY,
    }  # fmt: skip
    return NodeStatus(node, **{**fine, **more})


def test_the_prometheus_client_parses_the_status_metrics(tmp_path: Path) -> None:
    rows = [
        row("n1", writer_role="writer"),
        row("n2", galera=GaleraState.NOT_WANTED),
        NodeStatus("n3", 'no answer: "x"\\'),
        row("n4", writer_role="fenced"),
    ]
    text = render_prometheus_text(row_metrics(SHOP, rows), 'a"b\\c')
    found = {
        (sample.name, sample.labels.get("node", "")): sample.value
        for family in text_string_to_metric_families(text)
        for sample in family.samples
    }
    assert found["swarmbook_node_up", "n3"] == 0
    assert ("swarmbook_engine_up", "n3") not in found, "an unreachable node has no other metrics"
    assert ("swarmbook_member_up", "n2") not in found, "a node without a member has no member metric"
    assert found["swarmbook_member_writer", "n1"] == 1 and found["swarmbook_member_open", "n4"] == 0
    assert found["swarmbook_members_wanted", ""] == 2 and found["swarmbook_managers_wanted", ""] == 3
    labels = next(iter(text_string_to_metric_families(text))).samples[0].labels
    assert labels == {"cluster": 'a"b\\c'}
    if shutil.which("promtool"):
        done = subprocess.run(["promtool", "check", "metrics"], input=text, capture_output=True, text=True, check=False)
        assert done.returncode == 0 and not done.stderr, done.stdout + done.stderr


def test_the_dashboard_is_well_formed() -> None:
    board = json.loads(files("swarmbook.components.monitoring").joinpath("dashboard.json").read_text())
    assert board["uid"] == "swarmbook" and board["schemaVersion"] >= 36
    ids = [panel["id"] for panel in board["panels"]]
    assert len(set(ids)) == len(ids)
    for panel in board["panels"]:
        grid = panel["gridPos"]
        assert panel["type"] in ("stat", "timeseries") and panel["title"] and 0 <= grid["x"] <= 24 - grid["w"], panel
        assert all(target["expr"] and target["datasource"]["uid"] == "${datasource}" for target in panel["targets"])
    assert any(panel["targets"][0]["expr"] == query for _, query, _, _ in CHARTS for panel in board["panels"])


def test_charts_have_a_text_summary() -> None:
    drawn = draw_curves(
        [Curve("n1", [(-60, 3), (-30, float("nan")), (0, 2)]), Curve("n<2", [(-60, 3), (0, 3)])], "Members", ""
    )
    assert "n1: 2 to 3, 2 at the end" in drawn and "n&lt;2" in drawn
    assert drawn.count('class="curve"') == 2 and "stroke-dasharray" in drawn
    assert "nan" not in drawn
    assert "Members" in draw_curves([], "Members")


def test_the_node_exporters_consul_service_is_named_after_the_database() -> None:
    assert node_exporter_service_name(SHOP) == "shop-watch-node"


@pytest.mark.parametrize(
    ("earlier", "later", "expected"),
    [
        ((1, 0), (1, 0), "delivered"),
        ((4, 3), (9, 8), "delivered"),  # earlier test alerts are still being retried
        ((3, 3), (8, 8), "refused"),
        ((3, 3), (4, 3), ""),  # the failure of the last attempt may not be counted yet
        ((1, 1), (2, 2), ""),
    ],
)
def test_a_test_alert_has_a_result_while_the_counters_still_rise(earlier, later, expected):
    readings = [Counter({("email", False): attempts, ("email", True): failed}) for attempts, failed in (earlier, later)]
    assert delivery_result("email", readings, ["receiver=test-email err=refused"]) == expected
