"""Collect the members' logs when a test fails. The lab is removed soon afterwards, and the failure may not recur."""

import os
import re
from pathlib import Path
from types import SimpleNamespace

import pytest

from .conftest import ROOT, Lab, Machine

#: The logs are saved here. The test report shows only the end of each.
LOG_FOLDER = ROOT / "test-results" / "witness"
#: The number of lines of each member's log that the test report shows.
_SHOWN_LINES = 25
#: The number of lines of each member's log that are saved to a file.
_SAVED_LINES = 400
#: The maximum number of times that logs are collected from one lab. A broken lab fails many tests, with the same logs
#: each time.
_MAX_COLLECTIONS = 3
_COLLECTIONS: dict[str, int] = {}

_LOGS_SCRIPT = f"""timeout 10 docker ps -a --format '{{{{.Names}}}}  {{{{.Status}}}}'
timeout 10 journalctl -u docker -o cat | grep -E -A 14 '^(panic|fatal error)|Main process exited' | head -n 60
for c in $(timeout 10 docker ps -aq --filter label=com.docker.swarm.service.name --filter volume=/var/lib/galera); do
  echo "== $(docker inspect --format '{{{{.Name}}}} {{{{.State.Status}}}}, exit {{{{.State.ExitCode}}}}, {{{{with .State.Health}}}}{{{{.Status}}}}, {{{{.FailingStreak}}}} failures in a row{{{{end}}}}' $c)"
  timeout 10 docker logs -t --tail {_SAVED_LINES} $c 2>&1
done"""


def attach_logs(item: pytest.Item, report: pytest.TestReport) -> None:
    """Add the machines' logs to the report of a failed test."""
    LOG_FOLDER.mkdir(parents=True, exist_ok=True)
    # Save the failure now, because with several workers pytest prints it only after the last test.
    _file(item.name, "failure").write_text(report.longreprtext)
    for fixture in getattr(item, "funcargs", {}).values():
        lab = fixture.lab if isinstance(fixture, SimpleNamespace) and hasattr(fixture, "lab") else fixture
        if isinstance(lab, Lab) and _COLLECTIONS.setdefault(lab.name, 0) < _MAX_COLLECTIONS:
            _COLLECTIONS[lab.name] += 1
            report.sections.append((f"the machines of {lab.name}", _collect_logs(lab, item.name)))


def _file(test: str, what: str) -> Path:
    name = re.sub(r"[^\w.-]+", "-", f"{test}-{what}")
    return LOG_FOLDER / f"{name[:120]}.txt"


def _collect_logs(lab: Lab, test: str) -> str:
    """Save and summarize the logs of each machine. An unresponsive machine does not cause another failure."""
    parts = [f"load {os.getloadavg()}"]
    for node in lab.params["nodes"]:
        machine = Machine(lab.docker, f"swarmbook-{lab.name}-{node}")
        try:
            if not machine.exists:
                continue
            _, output = machine.try_sh(_LOGS_SCRIPT)
        except Exception as error:
            output = str(error)
        _file(test, node).write_text(output)
        containers, *members = output.split("\n== ")
        shown = [containers]
        for member in members:
            head, *lines = member.splitlines()
            shown += [f"== {head}", *lines[-_SHOWN_LINES:]]
        parts.append(f"-- {node}\n" + "\n".join(shown))
    return "\n".join(parts)
