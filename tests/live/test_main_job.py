"""The main job, by the very commands that README gives: `make run` from nothing to a verified cluster, again, and `make destroy`."""

from __future__ import annotations

import re
import shutil
import sys
from collections.abc import Callable

import pytest

import swarmbook
from swarmbook.base.calls import FILE, Kind, read_calls
from swarmbook.record.reader import read_record

from .conftest import ROOT, Done, Lab

NODES = ["sw1", "sw2", "sw3"]
#: Runs, and who signed them: CI has `make docs` show them.
SHOWN = ROOT / "test-results" / "shown"


@pytest.fixture(scope="module")
def lab(make_lab: Callable[..., Lab]) -> Lab:
    return make_lab(NODES)


def built(lab: Lab) -> Done:
    return lab.need(lambda: lab.make("run"))


def test_make_run(lab: Lab) -> None:
    built(lab).expect(0, "How to connect:", 'eval "$(swarmbook env sw1)"')
    summary = lab.summary()
    assert (summary["status"], summary["exit_code"]) == ("completed", 0)
    assert [chapter["number"] for chapter in summary["chapters"]] == ["01", "02", "03", "04", "05", "06", "07", "08"]
    steps = [step for chapter in summary["chapters"] for step in chapter["steps"]]
    assert summary["changes"] > 0 and all((step["status"], step["failed"]) == ("completed", 0) for step in steps), steps
    shutil.rmtree(SHOWN, ignore_errors=True)
    signers = f"clusters/.records/{lab.name}/allowed_signers"
    (SHOWN / signers).parent.mkdir(parents=True)
    shutil.copy(lab.home / signers, SHOWN / signers)
    show(lab)


def show(lab: Lab) -> None:
    """Keep the last run for the site."""
    shutil.copytree(lab.runs[-1], SHOWN / "runs" / lab.name / lab.runs[-1].name)


def test_it_can_be_reached(lab: Lab) -> None:
    built(lab)
    lab.book("verify", "--quiet").expect(0, f"{lab.name}: ", " 0 failed; ")
    rows = lab.book("status", "--json").expect(0).json
    assert [(row["node"], row["galera"]) for row in rows] == [(node, "Synced, Primary") for node in NODES]
    assert lab.ssh("sw1", "hostname").expect(0).out.strip() == "sw1"


def test_make_run_again_changes_nothing(lab: Lab) -> None:
    built(lab)
    runs = len(lab.runs)
    lab.make("run").expect(0, "How to connect:")
    assert len(lab.runs) == runs + 1 and lab.summary()["changes"] == 0


def test_an_application_is_given_an_address_and_works(lab: Lab) -> None:
    """With 00, what a reader of the site sees beyond the walkthrough."""
    built(lab)
    for number in ("00", "20", "09"):
        lab.book("run", "--only", number).expect(0)
        show(lab)


def test_the_examples_of_the_api_page_run(lab: Lab) -> None:
    built(lab)
    code = "\n".join(re.findall(r"^```python\n(.*?)^```", (ROOT / "docs/api.md").read_text(), re.DOTALL | re.MULTILINE))
    assert all(re.search(rf"\b{name}\b", code) for name in swarmbook.__all__)
    lab.call([sys.executable, "-c", code.replace("params/lab.yaml", lab.file())]).expect(0)


def test_the_example_notebooks_run(lab: Lab) -> None:
    built(lab)
    disk, application = (str(path) for path in sorted((ROOT / "examples").glob("4*.ipynb")))
    lab.book("verify", "--only", disk, "-p", "disk_limit=0").expect(1, "3 of 3 checks failed")
    lab.book("run", "--only", application, with_endpoint=True).expect(0, "recent heartbeats")
    assert lab.summary()["changes"] == 1
    commands = [command.text for command in read_record(lab.runs[-1]).commands]
    assert any("CREATE USER" in text for text in commands)
    assert not any(lab.secret("notebook-app_password") in text for text in commands)
    remove = ("run", "--only", application, "-p", "app_remove=true")
    lab.book(*remove).expect(2, "drop the database heartbeat")
    lab.book(*remove, "--yes").expect(0)


def test_sql_writes_only_on_the_writer(lab: Lab) -> None:
    built(lab)
    code = f"""
import pytest, swarmbook
with swarmbook.open_book({lab.file()!r}) as book:
    roles = book.sql("SELECT @@read_only NOT IN ('0', 'OFF') AS fenced", member="all")
    for member in ["all", *roles.query("fenced == 1").member]:
        with pytest.raises(AssertionError, match="read-only"):
            book.sql("CREATE DATABASE refused", member=member)
    with pytest.raises(swarmbook.SwarmbookError, match="SQL syntax"):
        book.sql("NOT SQL")
    assert book.sql("SHOW DATABASES LIKE 'refused'").empty
    print(roles.fenced.sum(), "fenced")
"""
    lab.call([sys.executable, "-c", code]).expect(0, "2 fenced")


def test_a_profile_gets_the_calls_to_every_node(lab: Lab) -> None:
    built(lab)
    noted = lab.home / "calls"
    lab.book("run", "--only", "03", env={FILE: str(noted)}).expect(0)
    called = {(call.host, call.kind) for call in read_calls(noted.read_text())}
    assert called >= {(node, kind) for node in NODES for kind in (Kind.LOGIN, Kind.SSH, Kind.DOCKER)}


def test_what_is_in_the_images_is_listed_by_size(lab: Lab) -> None:
    built(lab)
    rows = lab.book("images", "--sizes", "--json").expect(0).json
    largest = {row["image"]: row["package or file"] for row in reversed(rows)}
    assert largest["consul"].endswith("/consul") and largest["galera"].startswith("mariadb-")


def test_make_destroy_leaves_nothing(lab: Lab) -> None:
    built(lab)
    assert len(lab.leftovers()) == 2 * len(NODES) + 1
    lab.make("destroy").expect(0, *NODES)
    assert lab.leftovers() == [] and not lab.folder.exists()
    lab.unbuilt()
