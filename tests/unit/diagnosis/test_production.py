"""The requirements for production, checked against given facts."""

import time
from datetime import timedelta
from pathlib import Path
from typing import Any

import pytest

from swarmbook.base.errors import WorldError
from swarmbook.book.book import Book
from swarmbook.components.backup.metrics import BackupMetric
from swarmbook.components.backup.restic import Contents
from swarmbook.diagnosis.production import Facts, Server, assess, report
from swarmbook.images.releases import DEFAULT_VERSION
from swarmbook.model.archive import Segment
from swarmbook.model.snapshots import Snapshot
from swarmbook.params import load_params

PARAMS = Path(__file__).parents[3] / "params"
#: The parameters that a sample file lacks to meet all production requirements.
COMPLETED = {"backup_repository": "s3:s3.example.com/backups", "with_backups": True}


def facts_of(file: str = "generic", age: timedelta = timedelta(0), **changes: Any) -> Facts:
    """Return the facts of a healthy cluster, with changed parameters or facts."""
    params = load_params(PARAMS / f"{file}.yaml")
    own = {name: changes.pop(name) for name in list(changes) if hasattr(params, name)}
    facts = Facts(Book("", params.model_copy(update=COMPLETED | own)), True)
    healthy = {
        "servers": {"sw1": Server(True, 2048, 2048)},
        "backups": Contents([Snapshot("a", facts.now - age)], [Segment("b", facts.now - age)]),
        "consul_series": tuple(map(int, DEFAULT_VERSION.split(".")[:2])),
        "engine_versions": dict.fromkeys(params.nodes, "26.1.5+dfsg1"),
        "receivers": ["email", "heartbeat"],
        "kit_is_current": True,
        "scheduler_failure": "",
        "backup_metrics": {BackupMetric.PROVEN: int(facts.now.timestamp())},
        "services": lambda stack: ["service"],
    }
    vars(facts).update(healthy | changes)
    return facts


def unmet(facts: Facts) -> list[str]:
    findings = assess(facts)
    assert all(bool(each.fix) != each.ok for each in findings)
    return [each.name for each in findings if not each.ok]


@pytest.mark.parametrize("file", ["generic", "softlayer", "ec2"])
def test_the_shipped_parameter_files_use_the_production_profile(file: str) -> None:
    facts = facts_of(file)
    assert facts.params.mariadb_sizing == "auto" and facts.params.mariadb_binlog_days
    assert unmet(facts) == []


@pytest.mark.parametrize(
    ("changes", "names"),
    [
        ({"verified": False}, ["verification"]),
        ({"mariadb_corrections": False}, ["corrections"]),
        ({"mariadb_corrections": False, "servers": {"sw1": Server(True, 2048, 2048, has_corrections=False)}}, []),
        ({"galera_nodes": ["sw1", "sw2"], "swarm_managers": 1}, ["members", "managers"]),
        ({"scheduler_failure": "sw3: the repository cannot store data"}, ["backup", "archive", "schedule"]),
        ({"with_backups": None}, ["schedule"]),
        ({"firewall": "never"}, ["firewall"]),
        ({"engine_versions": {"sw1": "29.8.0", "sw2": "28.5.2", "sw3": "30.0.0"}}, []),
        ({"engine_versions": {"sw1": "29.8.0", "sw2": "29.1.3", "sw3": "29.8.0"}}, ["docker"]),
        ({"engine_versions": {"sw1": "29.8.0", "sw2": "29.8.0"}}, ["docker"]),
        ({"consul_series": (1, 8)}, ["consul"]),
        ({"consul_series": (1, 12)}, ["consul"]),
        ({"consul_series": (1, 22)}, ["consul"]),
        ({"consul_series": (2, 0)}, ["consul"]),
        ({"consul_series": (2, 2)}, []),
        ({"services": lambda stack: []}, ["endpoint", "monitoring", "schedule", "alerts", "heartbeat"]),
        ({"receivers": ["heartbeat"], "kit_is_current": False}, ["alerts", "kit"]),
        ({"with_endpoint": False}, ["endpoint"]),
        ({"servers": {"sw1": Server(False, 128, 2048, shared=True)}}, ["machines", "sizing", "binary-logs"]),
        ({"servers": {"sw1": Server(True, 128, 128)}}, []),
        ({"backup_repository": "backups/own"}, ["repository"]),
        ({"backups": Contents()}, ["backup", "archive"]),
        ({"age": timedelta(hours=2)}, ["archive"]),
        ({"age": timedelta(hours=27)}, ["backup", "archive"]),
    ],
)
def test_unmet_production_requirements_are_reported(changes: dict[str, Any], names: list[str]) -> None:
    assert unmet(facts_of(**changes)) == names


@pytest.mark.parametrize(
    ("days_ago", "is_met"),
    [
        ({}, False),
        ({"PROVEN": 7}, True),
        ({"PROVEN": 9}, False),
        ({"VERIFIED": 1}, False),
        ({"PROVEN": 2, "FAILED_TEST": 1}, False),
        ({"PROVEN": 1, "FAILED_TEST": 2}, True),
        ({"PROVEN": 2, "NEW_HISTORY": 1}, False),
        ({"PROVEN": 1, "NEW_HISTORY": 2}, True),
    ],
)
def test_a_recent_test_restore_of_the_current_history_is_required(days_ago: dict[str, int], is_met: bool) -> None:
    metrics = {BackupMetric[name]: int(time.time()) - days * 86400 for name, days in days_ago.items()}
    assert unmet(facts_of(backup_metrics=metrics)) == ([] if is_met else ["test-restore"])


def test_a_requirement_that_cannot_be_checked_is_not_met() -> None:
    def fail(stack: str) -> list[str]:
        raise WorldError("no manager responds", next="swarmbook logs PARAMS")

    findings = assess(facts_of(services=fail))
    finding = next(each for each in findings if each.name == "endpoint")
    assert not finding.ok and "no manager responds" in finding.actual and finding.fix == "swarmbook logs PARAMS"
    assert finding.actual in report("own", findings) and finding.fix in report("own", findings)
    assert report("own", findings, brief=True).endswith("unmet: endpoint, monitoring, schedule, alerts, heartbeat")
