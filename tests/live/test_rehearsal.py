"""A SoftLayer rehearsal: a full run on lab machines through the simulated API, which leaves nothing behind."""

import json
import re
import signal
from collections.abc import Callable
from pathlib import Path

import pytest

from .conftest import Done, Lab, program, until

pytestmark = pytest.mark.long
ROOT = Path(__file__).parents[2]


@pytest.fixture(scope="module")
def lab(make_lab: Callable[..., Lab]) -> Lab:
    return make_lab(
        ["n1", "n2"], provider="softlayer", sl_endpoint="rehearsal", sl_domain="example.com", swarm_managers=1
    )


def slcli(lab: Lab, *arguments: str) -> Done:
    """Run the real slcli against this home's simulator, which is served for the duration of the call."""
    log = lab.home / "served.txt"
    running = lab.start("rehearse", "--out", "params/again.yaml", "--serve", log=log)
    try:
        running.until(lambda: "slcli -C " in running.output and " vs list" in running.output)
        settings = running.output.partition("slcli -C ")[2].partition(" vs list")[0]
        return lab.call(
            [*program("slcli"), "-C", settings, "--format", "json", *arguments],
            env={"HOME": str(lab.home), "PYTHONWARNINGS": "ignore"},
        )
    finally:
        running.send(signal.SIGINT)


def test_the_committed_parameter_file_matches_the_output_of_rehearse(lab: Lab) -> None:
    for name in ("softlayer.yaml", "lab.yaml"):
        (lab.home / "params" / name).write_text((ROOT / "params" / name).read_text())
    lab.swarmbook("rehearse", "params/softlayer.yaml").expect(0, "next: swarmbook run params/softlayer.rehearsal.yaml")
    assert (lab.home / "params" / "softlayer.rehearsal.yaml").read_text() == (
        ROOT / "params" / "rehearsal.yaml"
    ).read_text()
    lab.swarmbook("rehearse", "params/lab.yaml").refused(2, "provider: softlayer", "provider: lab")
    lab.swarmbook("rehearse", "params/softlayer.yaml", "--out", "params/lab.yaml").refused(3, "is not a rehearsal file")
    lab.swarmbook("rehearse").expect(2, "UsageError", "swarmbook rehearse params/softlayer.yaml")


def test_the_plan_shows_a_price_and_nothing_is_ordered_without_confirmation(lab: Lab) -> None:
    done = lab.book("plan", "--only", "01").expect(0, "REHEARSAL: instance ordered", "requires ORDER", "an hour")
    assert re.search(r"^new +2 machines", done.out, re.MULTILINE), done
    lab.book("run").expect(2, "ORDER")
    assert not lab.leftovers()


def test_a_refused_request_shows_the_error_message_from_softlayer(lab: Lab) -> None:
    lab.swarmbook("rehearse", "--up", "3", "--fault", "quota,on=Virtual_Guest::createObject").expect(
        0, "at least 3 s", "injected faults: quota on Virtual_Guest::createObject, always"
    )
    lab.book("run", "--only", "01", "--yes").refused(
        3,
        "SoftLayer refused",
        "REHEARSAL: the account has reached its limit of virtual servers",
        "swarmbook explain provider-says-no",
    )
    assert not lab.leftovers()
    assert "quota" not in lab.swarmbook("rehearse", "--behave").expect(0).output


def test_a_run_that_fails_after_ordering_machines_shows_their_price(lab: Lab) -> None:
    lab.book("run", "--yes", docker_disk="/dev/absent", wait_timeout=120).refused(3, "0.180", "swarmbook cancel PARAMS")
    assert lab.summary()["chapters"][0]["status"] == "completed"


def test_a_full_run_succeeds_and_is_idempotent(lab: Lab) -> None:
    done = lab.book("run", "--yes", env={"SL_USERNAME": "someone", "SL_API_KEY": "a-real-key-that-stays-here"}).expect(
        0, "REHEARSAL: cloud machines are simulated"
    )
    assert lab.summary()["status"] == "completed", done
    run_files = b"".join(path.read_bytes() for path in lab.runs[-1].rglob("*") if path.is_file())
    assert b"a-real-key-that-stays-here" not in run_files and re.search(rb"rehearsal-[0-9]{7}", run_files)
    assert "REHEARSAL: cloud machines are simulated" in (lab.runs[-1] / "report.html").read_text()
    executed = (lab.runs[-1] / "01_provision_instances.ipynb").read_text()
    assert "REHEARSAL: 2 cores, 4096 MB" in executed
    lab.book("run", "--yes").expect(0)
    assert sum(chapter["changes"] for chapter in lab.summary()["chapters"]) == 0


def test_slcli_lists_the_same_instances(lab: Lab) -> None:
    found = json.loads(slcli(lab, "vs", "list").expect(0).out)
    assert sorted(row["hostname"] for row in found) == ["n1", "n2"]


def test_cancel_leaves_nothing_behind(lab: Lab) -> None:
    lab.book("cancel", "--yes").expect(0)
    until(lambda: not lab.leftovers(), why=lambda: f"left: {lab.leftovers()}")
    assert not lab.folder.exists()
    lab.swarmbook("rehearse", "--up", "20").expect(0)
    assert not (lab.home / "rehearsal" / "account.json").exists(), (lab.home / "rehearsal" / "account.json").read_text()
    assert "Nothing to cancel" in lab.book("cancel", "--yes").expect(0).out
