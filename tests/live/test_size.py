"""The preflight on fifteen nodes and a busy computer must not mistake a slow port for a closed one."""

import contextlib
import json
import re
import subprocess
import sys
from collections.abc import Callable, Iterator

import pytest

from .conftest import Lab

pytestmark = pytest.mark.long
NAMES = [f"s{number}" for number in range(1, 16)]
#: The number of busy-looping processes.
BUSY = 12


@pytest.fixture(scope="module")
def lab(make_lab: Callable[..., Lab]) -> Lab:
    return make_lab(NAMES, mariadb_port=3306)


@contextlib.contextmanager
def cpu_load() -> Iterator[None]:
    loops = [subprocess.Popen([sys.executable, "-c", "while True: pass"]) for _ in range(BUSY)]
    try:
        yield
    finally:
        for loop in loops:
            loop.kill()
            loop.wait()


def port_results(lab: Lab) -> dict[str, str]:
    """Return each node's result of the last preflight's port check: ``reached`` if it reached all ports."""
    (notebook,) = lab.runs[-1].glob("01_*.ipynb")
    return {
        check["host"]: re.sub(r"^(\d+) of \1 reached$", "reached", check["seen"])
        for cell in json.loads(notebook.read_text())["cells"]
        for output in cell.get("outputs", [])
        for check in (output.get("data", {}).get("application/vnd.swarmbook.step+json") or {}).get("checks", [])
        if check["name"] == "ports on the other nodes"
    }


def test_the_preflight_passes_on_fifteen_nodes(lab: Lab) -> None:
    lab.book("run", "--only", "01").expect(0)
    assert port_results(lab) == dict.fromkeys(NAMES, "reached")


def test_the_preflight_passes_under_cpu_load(lab: Lab) -> None:
    with cpu_load():
        lab.book("run", "--only", "01").expect(0)
    assert port_results(lab) == dict.fromkeys(NAMES, "reached")


def test_a_closed_port_is_found_under_cpu_load(lab: Lab) -> None:
    s7 = lab.machine("s7")
    s7.sh("iptables -A INPUT -p tcp --dport 8300 -j DROP")
    with cpu_load():
        lab.book("run", "--only", "01").refused(1, "s1: ports on the other nodes", "actual not reached: 8300/tcp of s7")
    s7.sh("iptables -D INPUT -p tcp --dport 8300 -j DROP")
    found = port_results(lab)
    assert found.pop("s7") == "reached"
    assert all(result.startswith("not reached: 8300/tcp of s7; allow these ports") for result in found.values()), found
