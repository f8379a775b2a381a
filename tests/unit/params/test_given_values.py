"""A value reaches a user's notebook as typed, or the run stops."""

from pathlib import Path

import pytest

from swarmbook.base.errors import ParameterError
from swarmbook.cli.notebook_options import NotebookOptions
from swarmbook.params import load_params
from swarmbook.params.misspellings import misspelt_injections
from swarmbook.params.standalone import claim_default_name
from tests.unit.params.test_notebook_sources import OPEN_BOOK, notebook


@pytest.mark.parametrize("source", ["", OPEN_BOOK])
@pytest.mark.parametrize(
    "options",
    [
        NotebookOptions(given=("dryrun=true",)),
        NotebookOptions(pairs=(("dryrun", "True"),)),
        NotebookOptions(raw_pairs=(("dryrun", "True"),)),
        NotebookOptions(yaml_texts=("dryrun: true",)),
    ],
)
def test_a_misspelt_name_is_refused_with_a_suggestion(home: Path, source: str, options: NotebookOptions) -> None:
    job = notebook(home / "job.ipynb", source, parameters="dry_run = False")
    with pytest.raises(ParameterError, match="did you mean dry_run"):
        options.load(str(job.path))


def test_only_a_file_may_hold_names_that_the_notebook_does_not_use(home: Path) -> None:
    path = str(notebook(home / "job.ipynb", "print(extra)", parameters="month = 1").path)
    NotebookOptions(yaml_texts=("{month: 2, months: 3, colour: red}",), given=("extra=1",)).load(path)
    with pytest.raises(ParameterError, match="colour: no such parameter"):
        NotebookOptions(given=("colour=red",)).load(path)


def test_a_name_that_papermill_injects_is_checked_against_all_parameters(home: Path) -> None:
    injected = '# Parameters\ncluster = "lab"\nmariadb_binlog_day = 7\ncolour = "red"\n'
    (mistake,) = misspelt_injections(["", 'cluster = "lab"', injected], None)
    assert mistake.key == "mariadb_binlog_day" and "mariadb_binlog_days?" in mistake.fix


@pytest.mark.parametrize("parameters", ["day: int = 1", "day = 1"])
def test_a_padded_number_is_decimal(home: Path, parameters: str) -> None:
    job = notebook(home / "job.ipynb", OPEN_BOOK, parameters=parameters)
    assert dict(load_params(None, given=["day=030"], notebook=job.path))["day"] == 30


@pytest.mark.parametrize("source", ["", OPEN_BOOK])
@pytest.mark.parametrize("text", ["[010, 011]", "[1:30]"])
def test_a_list_that_yaml_would_misread_is_refused(home: Path, source: str, text: str) -> None:
    job = notebook(home / "job.ipynb", source, parameters="ids: list[int] = [1]")
    with pytest.raises(ParameterError, match="YAML reads"):
        load_params(None, given=[f"ids={text}"], notebook=job.path)


@pytest.mark.parametrize("only_a_record", [False, True])
def test_a_second_runbook_cannot_use_the_secrets_of_the_first(home: Path, only_a_record: bool) -> None:
    first = notebook(home / "web.eu.ipynb", OPEN_BOOK)
    second = notebook(home / "web.us.ipynb", OPEN_BOOK)
    if only_a_record:
        (home / "runs/web/20260101T000000Z").mkdir(parents=True)
        (home / "runs/web/20260101T000000Z/web.eu.ipynb").touch()
    else:
        claim_default_name("web", first)
    assert load_params(None, notebook=first.path).cluster == "web"
    with pytest.raises(ParameterError, match=r"belongs to \S*web.eu.ipynb"):
        load_params(None, notebook=second.path)
    assert load_params(None, given=["cluster=web-us"], notebook=second.path).cluster == "web-us"
    first.path.unlink()
    assert load_params(None, notebook=second.path).cluster == "web"
