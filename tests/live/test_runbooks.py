"""The README's runbook walk-through from a wheel, runbooks on existing SSH hosts, and the incident timeline."""

import json
import re
import shutil
import sys
import sysconfig
from collections.abc import Callable
from pathlib import Path

import nbformat
import pytest

from swarmbook.model.step_output import read_outputs
from swarmbook.record.reader import read_record

from .conftest import ROOT, Done, Lab, free_ports, until

pytestmark = pytest.mark.long

HOSTS = ("h1", "h2")
#: Publishes the given version of the package `demo` in a local repository, and makes that APT's only source.
PUBLISH = """set -e; mkdir -p /srv/repo /srv/demo/DEBIAN /srv/demo/opt; cd /srv/repo; chmod -R a+rX /srv
printf 'Package: demo\\nVersion: {0}\\nArchitecture: all\\nMaintainer: test\\nDescription: test\\n' > ../demo/DEBIAN/control
echo {0} > ../demo/opt/demo; chmod 755 ../demo/DEBIAN; dpkg-deb -b ../demo demo.deb
(cat ../demo/DEBIAN/control; echo Filename: ./demo.deb; echo Size: $(wc -c < demo.deb)
 echo SHA256: $(sha256sum demo.deb | cut -c -64)) > Packages
rm -rf /etc/apt/sources.list.d/* /var/lib/apt/lists/_srv*; echo 'deb [trusted=yes] file:/srv/repo ./' > /etc/apt/sources.list"""
FILES = "find /etc /home /root /opt /tmp /var/tmp /usr/local -type f | sort; find /run /var/lib -maxdepth 2 -name '*swarmbook*'"


class Computer:
    """A user's shell with swarmbook installed from a wheel, an SSH key for the hosts, and no access to Docker."""

    def __init__(self, lab: Lab, home: Path) -> None:
        self.lab, self.home, self.project = lab, home, home / "ops"

    def sh(self, script: str) -> Done:
        variables = [
            f"HOME={self.home}",
            f"PATH={self.home}/venv/bin:/usr/bin:/bin",
            f"DOCKER_HOST=unix://{self.home}/none",
        ]
        folder = self.project if self.project.exists() else self.home
        return self.lab.call(["env", "-i", "-C", str(folder), "LANG=C.UTF-8", *variables, "sh", "-ec", script])


@pytest.fixture(scope="module")
def lab(make_lab: Callable[..., Lab]) -> Lab:
    hosts = [f"{name}=deploy@127.0.0.1:{port}" for name, port in zip(HOSTS, free_ports(2))]
    lab = make_lab(list(HOSTS), provider="generic", hosts=hosts, ssh_key_file="hosts/id_ed25519", swarm_managers=1)
    lab.swarmbook("lab-hosts", lab.file()).expect(0)
    return lab


@pytest.fixture(scope="module")
def computer(lab: Lab, tmp_path_factory: pytest.TempPathFactory) -> Computer:
    home = tmp_path_factory.mktemp("user")
    lab.call(["git", "-C", str(ROOT), "checkout-index", "-a", f"--prefix={home}/source/"]).expect(0)
    lab.call([sys.executable, "-m", "venv", str(home / "venv")]).expect(0)
    pip = str(home / "venv/bin/pip")
    lab.call([pip, "wheel", "--no-deps", "-w", str(home), str(home / "source")]).expect(0)
    lab.call([pip, "install", "--no-deps", str(next(home.glob("*.whl")))]).expect(0)
    # Only the dependencies come from the tests' environment.
    (next(home.glob("venv/lib/*/site-packages")) / "dependencies.pth").write_text(sysconfig.get_path("purelib"))
    (home / ".ssh").mkdir()
    for key in lab.home.glob("hosts/id_ed25519*"):
        shutil.copy(key, home / ".ssh")
    computer = Computer(lab, home)
    computer.sh("python -c 'import swarmbook; print(swarmbook.__file__)'").expect(0, str(home / "venv"))
    computer.sh("ssh-keygen -q -t ed25519 -N '' -f anna; swarmbook init ops --runbooks").expect(0)
    return computer


def logins(lab: Lab) -> list[str]:
    return [entry.partition("=")[2] for entry in lab.params["hosts"]]


def test_the_readme_works_without_root_and_leaves_nothing_on_the_hosts(lab: Lab, computer: Computer) -> None:
    cells = [
        nbformat.v4.new_code_cell("month = None", metadata={"tags": ["parameters"]}),
        nbformat.v4.new_code_cell("open('log', 'a').write(month)"),
    ]
    nbformat.write(nbformat.v4.new_notebook(cells=cells), computer.project / "report.ipynb")
    section = (ROOT / "README.md").read_text().partition("## Runbooks without a cluster")[2].partition("\n## ")[0]
    section += (ROOT / "docs/own-notebooks.md").read_text().partition("## Require an approval")[2].partition("\n##")[0]
    script = "".join(re.findall(r"```sh\n(.*?)```", section, re.DOTALL))
    script = script.replace("deploy@web1, deploy@web2", ", ".join(logins(lab))).replace(
        "--since 2026-11", "--since 2020-01"
    )
    script = re.sub(r"(approve \S+) --signing-key \S+", r"\1 --yes --signing-key ~/anna", script)
    for name in HOSTS:
        lab.host(name).sh("mv /etc/sudoers.d/50-host /root/ && ! su deploy -c 'sudo -n true'")
    try:
        before = [lab.host(name).sh(FILES) for name in HOSTS]
        computer.sh(f"cd ..\n{script}").expect(0, "anna      OPS-142")
        assert [lab.host(name).sh(FILES) for name in HOSTS] == before
    finally:
        (computer.project / "required_approvers").unlink(missing_ok=True)
        for name in HOSTS:
            lab.host(name).sh("mv /root/50-host /etc/sudoers.d/")
    runs = computer.sh("swarmbook history --json").expect(0).json
    assert [(run["cluster"], run["checks"], bool(run["approver"])) for run in runs] == [
        ("report", 0, False),
        ("servers", 2, False),
        ("report", 0, True),
    ]
    assert (computer.project / "log").read_text() == "2026-112026-12"
    assert "clusters/" not in computer.sh("git init -q; git add -n .").expect(0, "report.ipynb").out
    assert not list(computer.project.rglob("id_ed25519")), "the user's key was copied"


def test_a_jump_host_works_and_a_changed_host_key_is_refused(lab: Lab, computer: Computer) -> None:
    inner = lab.host("h2").sh("hostname -I").split()[0]
    run = f"swarmbook run load.ipynb -p cluster=inner -p 'hosts=[deploy@{inner}]' -p ssh_jump={logins(lab)[0]}"
    computer.sh(f"swarmbook new load.ipynb; {run}").expect(0)
    pins = computer.project / "clusters/inner/known_hosts"
    other = " ".join((computer.home / "anna.pub").read_text().split()[:2])
    pins.write_text(re.sub(rf"(?m)^{inner} .*", f"{inner} {other}", pins.read_text()))
    advice = re.search(r"ssh-keygen -f .*", computer.sh(run).refused(3, other).output)
    assert advice is not None
    computer.sh(f"{advice[0]}; {run}").expect(0)


def test_a_rolling_update_stops_at_the_first_unhealthy_host(lab: Lab, computer: Computer) -> None:
    def publish(version: int) -> None:
        for name in HOSTS:
            lab.host(name).sh(PUBLISH.format(version) + ("; dpkg -i demo.deb" if version == 1 else ""))

    def versions() -> list[str]:
        return [lab.host(name).sh("cat /opt/demo") for name in HOSTS]

    ports = [login.rpartition(":")[2] for login in logins(lab)]
    inventory = [
        f"{name} ansible_host=127.0.0.1 ansible_user=deploy ansible_port={port}" for name, port in zip(HOSTS, ports)
    ]
    (computer.project / "web.ini").write_text("\n".join(inventory))
    computer.sh("swarmbook hosts --from web.ini --out params/web.yaml").expect(0)
    update = "params/web.yaml --only notebooks/rolling_update.ipynb -p 'health_check=grep -v 3 /opt/demo' -p health_timeout=2"
    publish(1)
    publish(2)
    lab.host("h1").sh("mv /etc/sudoers.d/50-host /root/")
    try:
        plan = computer.sh(f"swarmbook plan {update} --json --out update.json --signing-key ~/anna").expect(0).json
        computer.sh(f"swarmbook run {update}").refused(3, "sudo-asks")
    finally:
        lab.host("h1").sh("mv /root/50-host /etc/sudoers.d/")
    assert [change["host"] for change in plan["steps"][0]["changes"]] == list(HOSTS) and versions() == ["1", "1"]

    before = lab.host("h1").sh(FILES)
    assert computer.sh("swarmbook run --plan update.json --json").expect(0).json["changes"] == 2
    assert versions() == ["2", "2"] and lab.host("h1").sh(FILES) == before
    assert computer.sh(f"swarmbook run {update} --json").expect(0).json["changes"] == 0

    publish(3)
    for _ in range(2):  # a second run must not continue past the unhealthy host either
        computer.sh(f"swarmbook run {update} -p 'packages=[demo]'").expect(3, "fails on h1")
        assert versions() == ["3", "2"]


def test_the_incident_timeline_works_without_a_quorum(lab: Lab, make_lab: Callable[..., Lab]) -> None:
    lab.close()
    nodes = ["sw1", "sw2", "sw3"]
    lab = make_lab(nodes, with_endpoint=True, with_watch=True, watch_interval=2, watch_alert_for=2)
    lab.ensure_built()
    shutil.copytree(ROOT / "examples", lab.home / "examples")
    survivor = next(node for node in nodes if lab.machine(node).sh("docker ps -q -f name=prometheus"))
    lost = set(nodes) - {survivor}
    for node in lost:
        lab.docker.api.kill(lab.machine(node).container)
    status = (
        f"docker exec $(docker ps -q -f name=galera_{survivor}) mariadb -e \"SHOW STATUS LIKE 'wsrep_cluster_status'\""
    )
    until(lambda: "non-Primary" in lab.machine(survivor).try_sh(status)[1], pause=1, why="the quorum was not lost")
    rows: list[tuple[str, ...]] = []

    def shows_a_galera_alert() -> bool:
        lab.book("verify", "--only", "examples/incident_timeline.ipynb", "-p", "hours=0.2").expect(0)
        outputs = json.loads((lab.runs[-1] / "incident_timeline.ipynb").read_text())["cells"][-1]["outputs"]
        assert "image/svg" in str(outputs)
        rows[:] = [row[2:] for row in read_outputs(outputs).rows]
        return any(kind == "alert" and detail.startswith("Galera") for _, kind, detail in rows)

    until(shows_a_galera_alert, timeout=120, pause=5, why=lambda: f"no alert in {rows}")
    assert {kind for source, kind, _ in rows if source == survivor} >= {"view", "writer", "no quorum"}, rows
    assert {(source, kind) for source, kind, _ in rows if source in lost} == {(node, "gap") for node in lost}
    assert any(kind == "run" and "07" in detail for _, kind, detail in rows), rows
    assert not read_record(lab.runs[-1]).unknown_effects
