"""`swarmbook plan --for COMMAND` plans the notebooks and parameters that the command runs."""

from datetime import UTC, datetime

import pytest
from click.testing import CliRunner

from swarmbook.api.selection import for_command
from swarmbook.cli import main
from swarmbook.components.backup.restic import Contents
from swarmbook.model.snapshots import Snapshot
from swarmbook.params import Params
from swarmbook.state.cluster import Cluster

BUILD = "01 02 03 04 05 06 07 08"
BACKUP = Snapshot(
    "b",
    datetime(2020, 1, 1, tzinfo=UTC),
    "lab",
    "galera",
    position="a2b41c1f:10",
    gtid="7-7-10",
    complete=True,
)


@pytest.mark.parametrize(
    ("line", "override", "notebooks"),
    [
        ("run", "", f"21 {BUILD} 24 11"),
        ("scale", "", f"21 {BUILD} 24 11"),
        ("replace sw3", "replace=[sw3]", f"23 {BUILD} 24 11"),
        ("rebuild", "", "90 03 04 05 06 07 08 24 11"),
        ("restore", "", "27 07 08 24 11"),
        ("restore --to latest", "restore_to=latest", "27 07 08 24 11"),
        ("restore --only shop", "restore_only=shop", "12"),
        ("rotate all", "", "29 03 04 07 24 11"),
        ("rotate consul engine", "rotate=[consul, engine]", "29 03 04 24 11"),
    ],
)
def test_planning_a_command_selects_the_same_notebooks_and_parameters_as_running_it(
    line, override, notebooks, tmp_path, monkeypatch
):
    selections = []

    def stop(params, numbers):
        selections.append((params.model_dump(), " ".join(numbers)))
        raise SystemExit(0)

    monkeypatch.setenv("SWARMBOOK_HOME", str(tmp_path))
    monkeypatch.setattr(
        "swarmbook.api.functions.plan_with_progress", lambda params, numbers, cluster: stop(params, numbers)
    )
    monkeypatch.setattr(
        "swarmbook.api.session.Session._run", lambda session, tracker: stop(session.params, session.numbers)
    )
    monkeypatch.setattr("swarmbook.components.backup.locations.contents_to_restore", lambda *_: Contents([BACKUP]))
    monkeypatch.setattr("swarmbook.phases.restore.target.collect_logs", lambda _: None)
    monkeypatch.setattr("swarmbook.phases.restore.target.is_dropped", lambda _: False)
    monkeypatch.setattr(Cluster, "exists", lambda cluster: True)
    monkeypatch.setattr(Cluster, "leaving", lambda cluster, nodes: ["sw4"])
    file = tmp_path / "lab.yaml"
    file.write_text("cluster: lab\nwith_endpoint: true\nwith_watch: true\n")
    command, *arguments = line.split()

    for words in (
        ["plan", str(file), "--for", command, *(["-p", override] if override else [])],
        [command, str(file), *arguments],
    ):
        result = CliRunner().invoke(main, words)
        assert result.exit_code == 0, result.output

    planned, run = selections
    assert planned == run
    assert run[1] == notebooks
    assert run[0]["restore_to"].endswith("7-7-10@a2b41c1f") == ("latest" in line or "--only" in line)


def test_rotating_all_credentials_updates_monitoring_only_if_monitoring_was_deployed(tmp_path, monkeypatch):
    monkeypatch.setenv("SWARMBOOK_HOME", str(tmp_path))
    assert for_command("rotate", Params(rotate=["all"]))[1] == ["29", "03", "04", "07", "11"]

    (tmp_path / "clusters/lab/stacks").mkdir(parents=True)
    (tmp_path / "clusters/lab/stacks/galera-watch.yaml").touch()
    assert for_command("rotate", Params(rotate=["all"]))[1] == ["29", "03", "04", "07", "24", "11"]
