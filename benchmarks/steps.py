"""Compare 20 short steps on three lab hosts with the same job in Ansible and pyinfra.

Usage: python -m benchmarks.steps [--repeat 5] [--only ansible pyinfra]

The job creates ten folders with a guarded command, and keeps one file in each. The tools alternate, after one
unmeasured round, and must leave the same files. Ansible uses pipelining and persistent connections, and gathers no
facts. Ansible and pyinfra are installed into a temporary environment.
"""

import argparse
import os
import signal
import statistics
import subprocess
import sys
import time
from collections import defaultdict
from pathlib import Path

import nbformat
import yaml

from benchmarks.paired import ratio_of
from tools.lab import Lab, interrupt, new_lab

_PEERS = ("ansible-core==2.19.15", "pyinfra==3.10.0")
#: The highest acceptable ratio of swarmbook's time to each peer's.
_TARGETS = {"ansible": 1.0, "pyinfra": 1.0}
_NODES = ("sw1", "sw2", "sw3")
_FOLDERS = [f"/srv/bench/app{number}" for number in range(10)]
_CONTENT = "workers=4\n"
_LISTING = "cd /srv/bench && stat -c '%n %U %a' */app.conf && cat */app.conf"


def _write_runbook(home: Path) -> list[str]:
    cells = [
        nbformat.v4.new_code_cell('cluster: str = "lab"', metadata={"tags": ["parameters"]}),
        nbformat.v4.new_code_cell(
            'from swarmbook import ensure, ensure_file, open_book\nbook = open_book("job.ipynb", globals())'
        ),
    ]
    for folder in _FOLDERS:
        cells.append(
            nbformat.v4.new_code_cell(f'ensure(book, "{folder}", check="test -d {folder}", fix="mkdir -p {folder}")')
        )
        cells.append(
            nbformat.v4.new_code_cell(
                f'ensure_file(book, "{folder}/app.conf", {_CONTENT!r}, owner="daemon", mode="640")'
            )
        )
    nbformat.write(nbformat.v4.new_notebook(cells=cells), home / "job.ipynb")
    return [sys.executable, "-m", "swarmbook", "run", "params/bench.yaml", "--only", "job.ipynb"]


def _write_playbook(home: Path, ssh_config: Path) -> list[str]:
    tasks = []
    for folder in _FOLDERS:
        tasks.append({"command": {"cmd": f"mkdir -p {folder}", "creates": folder}})
        tasks.append({"copy": {"dest": f"{folder}/app.conf", "content": _CONTENT, "owner": "daemon", "mode": "0640"}})
    variables = {
        "ansible_pipelining": True,
        "ansible_python_interpreter": "/usr/bin/python3",
        "ansible_ssh_common_args": f"-F {ssh_config}",
        "ansible_control_path_dir": str(home / "sockets"),
    }
    play = {"hosts": "all", "gather_facts": False, "vars": variables, "tasks": tasks}
    (home / "job.yaml").write_text(yaml.safe_dump([play]), "utf-8")
    return ["peers/bin/ansible-playbook", "-i", ",".join(_NODES), "job.yaml"]


def _write_deploy(home: Path, ssh_config: Path) -> list[str]:
    lines = ["from io import StringIO", "from pyinfra.operations import files"]
    for folder in _FOLDERS:
        lines.append(f'files.directory(path="{folder}")')
        lines.append(f'files.put(src=StringIO({_CONTENT!r}), dest="{folder}/app.conf", user="daemon", mode="640")')
    (home / "deploy.py").write_text("\n".join(lines), "utf-8")
    data = {"ssh_config_file": str(ssh_config), "ssh_known_hosts_file": str(ssh_config.with_name("known_hosts"))}
    (home / "inventory.py").write_text(f"hosts = {[(node, data) for node in _NODES]!r}", "utf-8")
    return ["peers/bin/pyinfra", "--yes", "inventory.py", "deploy.py"]


def _run(home: Path, command: list[str]) -> str:
    environment = {**os.environ, "SWARMBOOK_HOME": str(home), "ANSIBLE_HOME": str(home), "LC_ALL": "C.UTF-8"}
    done = subprocess.run(command, cwd=home, env=environment, input="", capture_output=True, text=True, check=False)
    if done.returncode:
        sys.exit(f"{' '.join(command)} failed:\n{done.stdout}{done.stderr}")
    return done.stdout


def _measure(lab: Lab, repeat: int, peers: list[str]) -> dict[tuple[str, str], list[float]]:
    ssh_config = lab.home / "clusters" / lab.name / "ssh_config"

    def on_nodes(script: str) -> list[str]:
        return [_run(lab.home, ["ssh", "-F", str(ssh_config), node, script]) for node in _NODES]

    on_nodes("python3 -c 'import json' || { apt-get update && apt-get install -y --no-install-recommends python3; }")
    commands = {
        "swarmbook": _write_runbook(lab.home),
        "ansible": _write_playbook(lab.home, ssh_config),
        "pyinfra": _write_deploy(lab.home, ssh_config),
    }
    seconds = defaultdict(list)
    listings = set()
    for _ in range(repeat + 1):
        for tool in ("swarmbook", *peers):
            on_nodes("rm -rf /srv/bench")
            for case in ("first run", "repeat"):
                started = time.monotonic()
                _run(lab.home, commands[tool])
                seconds[case, tool].append(time.monotonic() - started)
            listings.update(on_nodes(_LISTING))
    if len(listings) != 1:
        sys.exit(f"the tools left different files: {listings}")
    return {key: times[1:] for key, times in seconds.items()}


def main() -> None:
    """Print each tool's times, and swarmbook's ratio to each peer."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--repeat", type=int, default=5)
    parser.add_argument("--only", nargs="+", choices=_TARGETS, default=list(_TARGETS))
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, interrupt)
    with new_lab(len(_NODES)) as lab:
        _run(lab.home, [sys.executable, "-m", "venv", "peers"])
        _run(lab.home, ["peers/bin/pip", "install", *_PEERS])
        lab.command("run", "--only", "01")
        seconds = _measure(lab, max(1, options.repeat), options.only)
    for (case, tool), times in sorted(seconds.items()):
        median = statistics.median(times)
        line = f"{case}, {tool}: median {median:.1f} s, from {min(times):.1f} to {max(times):.1f} s"
        if tool in _TARGETS:
            line += (
                f"; swarmbook's ratio: {ratio_of(seconds[case, 'swarmbook'], times)}, target: at most {_TARGETS[tool]}"
            )
        print(line)
    print(f"{', '.join(_PEERS)}; load average: {os.getloadavg()[1]:.1f}")


if __name__ == "__main__":
    main()
