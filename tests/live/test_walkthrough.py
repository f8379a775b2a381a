"""Follow the Next links from notebook 00 to 09, running every cell and every code block in order."""

from collections.abc import Callable

import pytest

from swarmbook.model.phases import PHASES
from swarmbook.record.reader import read_record

from .conftest import Lab, until
from .kernel import Session, opened
from .test_notebook_commands import NODES, SHELL_BLOCKS, run_script

pytestmark = pytest.mark.long

PATH = ["00", "01", "02", "03", "04", "05", "06", "07", "08", "11", "09"]
#: The text that each configuration, inspection and "Try it" cell must show, by cell ID.
SHOWS = {
    "01-config": ["Host sw1", "StrictHostKeyChecking yes"],
    "01-try": ["eth0"],
    "02-config": ["UUID=", "RequiresMountsFor"],
    "02-try": ["btrfs"],
    "03-config": ['"dns"', '"max-size"', '"tlsverify": true'],
    "03-try": ["Leader"],
    "04-config": ['"bootstrap_expect": 3', '"retry_join"'],
    "04-try": ["Running"],
    "05-config": ["nameserver"],
    "05-try": ["STREAM"],
    "06-config": ["Attachable: true", "Subnet", "vxlanid_list"],
    "06-try": ["mtu"],
    "07-config": ["wsrep_cluster_address = gcomm://", "wsrep_sst_method = mariabackup"],
    "07-service": ["Constraints", "dnsrr", "GALERA_MEMBER"],
    "07-try": ["galera-sw3", "gcomm://"],
    "04-try-api": ['"Name":"sw3"', "403"],
    "06-try-ping": ["1430 bytes from"],
    "08-try-break": [" 2\n", " Primary"],
    "08-step2-state": ["Primary", "Synced"],
    "08-try": ["galera-sw3", "wsrep_last_committed"],
}
#: For each cell whose text suggests an edit: the old code, the new code, and the expected output.
EDITS = {
    "01-try": ("ip -brief address", "lsblk", "loop"),
    "03-try": ("docker node ls", "docker node inspect self --pretty", "name=sw1"),
    "05-try": ("consul.service.consul", "sw1.node.consul", "STREAM"),
    "06-try": ("ip -4 address", "ip route", "default via"),
    "07-try": ("wsrep_cluster_address", "read_only", "OFF"),
    "08-try": ("wsrep_last_committed", "wsrep_flow_control%", "wsrep_flow_control_paused"),
}
#: Steps whose work the reader has just done by hand.
BY_HAND = {"01-step1", "02-step1", "02-step2", "03-step3", "06-step1"}
_finished: list[str] = []


@pytest.fixture(scope="module")
def lab(make_lab: Callable[..., Lab]) -> Lab:
    lab = make_lab(NODES, defaults=True)
    lab.book("ls")  # any command marks the lab for cleanup
    return lab


@pytest.mark.parametrize("number", PATH)
def test_each_notebook_runs_from_top_to_bottom(lab: Lab, number: str) -> None:
    assert _finished == PATH[: PATH.index(number)], "an earlier notebook failed or was not selected"
    with opened(lab, PHASES[number].file) as notebook:
        for cell in notebook.cells:
            if cell["id"] == "09-kill":
                watch_a_failover(lab, notebook)
            elif cell["cell_type"] == "code":
                run(lab, notebook, cell["id"])
            else:
                type_commands(lab, cell["id"])
                for source in notebook.boxes(cell["id"], "python"):
                    notebook.execute(source).passed()
            if cell["id"] == "08-start":
                until(lambda: writer(lab), pause=1)
    if number == "11":
        lab.book("status").expect(0, "Latest restorable point")
    _finished.append(number)


def run(lab: Lab, notebook: Session, id: str) -> None:
    result = notebook.run(id).passed(*SHOWS.get(id, ()))
    assert "No result:" not in result.text and "# exit code" not in result.text, result.text
    secrets = [path.read_text(errors="replace").strip() for path in lab.folder.glob("secrets/*")]
    assert not any(secret in result.text for secret in secrets if secret)
    if id in EDITS:
        old, new, shown = EDITS[id]
        notebook.run(id, old, new).passed(shown)
    # The manual commands leave two changes to the step: sending the images to the other nodes, and recording the swarm.
    if id in BY_HAND:
        assert {change["action"] for change in result.steps[-1]["changes"]} <= {"images", "record-swarm"}, result.text


def type_commands(lab: Lab, id: str) -> None:
    # test_disks.py runs the commands that need a machine with its own kernel.
    for box in (box for box in SHELL_BLOCKS if box.cell == id and "/dev/sdb" not in box.script):
        run_script(lab, box.script).expect(0)


def writer(lab: Lab) -> str:
    """Return the writer's node once all members are Synced."""
    states = {row["node"]: row["galera"] for row in lab.book("status", "--json").json}
    synced = all(state.startswith("Synced, Primary") for state in states.values())
    return next((node for node, state in states.items() if synced and state.endswith("writer")), "")


def watch_a_failover(lab: Lab, notebook: Session) -> None:
    first = until(lambda: writer(lab), pause=1)
    result = notebook.run("09-kill").passed(f"galera-{first}, then galera-")
    assert result.pictures
    record = read_record(lab.last_interactive_run)
    assert [change.host for step in record.steps for change in step.made if change.action == "fault"] == [first]
    assert lab.book("sql", "--json", "SHOW TABLES LIKE 'swarmbook%'").expect(0).json == []
    kills = [command for command in record.commands if command.text.startswith("docker kill")]
    assert [(command.host, command.exit) for command in kills] == [(first, 0)]
