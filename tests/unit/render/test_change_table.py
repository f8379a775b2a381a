"""The order and grouping of a table of changes."""

from swarmbook.book.result import StepResult
from swarmbook.model.change import Action, Change
from swarmbook.model.checks import CheckTable
from swarmbook.model.results import RecordedChange
from swarmbook.render.change_table import change_rows


def test_the_main_change_comes_first_and_routine_changes_share_the_last_row():
    changes = [RecordedChange("cluster", "secret", f"secret {number}") for number in range(15)]
    changes += [RecordedChange(host, "from-a-later-version", "other") for host in ("sw1", "sw2")]
    changes += [RecordedChange("sw1", "bootstrap", "main"), RecordedChange("sw3", "wipe-disk", "wipe", "DESTROY")]
    *rows, (hosts, routine) = change_rows(changes)
    assert rows == [("sw3", "wipe"), ("sw1", "main"), ("sw1, sw2", "other")]
    assert hosts == "cluster" and "15" in routine


def test_a_single_routine_change_is_shown_in_full():
    assert change_rows([RecordedChange("cluster", "secret", "secret a")]) == [("cluster", "secret a")]


def test_a_step_shows_the_table_and_folds_its_routine_changes():
    secrets = [Change("cluster", Action.SECRET, name=f"key-{number}") for number in range(3)]
    result = StepResult((*secrets, Change("sw1", Action.BOOTSTRAP)), CheckTable([]), (), hosts=1, seconds=0.0)
    shown, _, folded = result._repr_mimebundle_()["text/html"].partition("<details>")
    assert shown.count('<td style="text-align: left" data-c="change">') == 2
    assert "key-2" in folded and "key-2" not in shown
