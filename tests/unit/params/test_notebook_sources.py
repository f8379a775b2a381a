"""What swarmbook concludes from a notebook's name and source."""

from pathlib import Path

import nbformat
import pytest
from nbformat import v4

from swarmbook.model.notebooks import UserNotebook, code_excerpt
from swarmbook.params import Params
from swarmbook.params.notebook_secrets import source_warning
from swarmbook.params.standalone import is_standalone, runs_folder_name

OPEN_BOOK = "from swarmbook import open_book\nbook = open_book('job.ipynb', globals())"


def notebook(path: Path, source: str = "", *, parameters: str = "", language: str = "python") -> UserNotebook:
    cells = [v4.new_code_cell(parameters, metadata={"tags": ["parameters"]}), v4.new_code_cell(source)]
    kernel = {"name": language, "display_name": language, "language": language}
    nbformat.write(v4.new_notebook(cells=cells, metadata={"kernelspec": kernel}), path)
    return UserNotebook(str(path))


@pytest.mark.parametrize(
    ("language", "source", "defaults"),
    [
        (
            "R",
            'region <- "a;#b"  # c = 1; d = 2\nn = 3L; dry.run<-TRUE\nids <- c(\n  first = 1)',
            {"region": "a;#b", "n": 3, "dry.run": True, "ids": None},
        ),
        ("bash", "export REGION='007'\nday=$(date +%F)", {"REGION": "007", "day": None}),
        ("julia", "const n = 3\nrate::Float64 = 0.5", {"n": 3, "rate": 0.5}),
    ],
)
def test_parameters_are_found_in_other_languages(
    home: Path, language: str, source: str, defaults: dict[str, object]
) -> None:
    declared = notebook(home / "job.ipynb", parameters=source, language=language).parameters
    assert {name: parameter.default for name, parameter in declared.items()} == defaults


def test_similar_names_get_their_own_histories(home: Path) -> None:
    long = "quarterly_revenue_report_for_the_region"
    stems = ["sales", "sales.eu", "01.07-Timing", f"{long}_north", f"{long}_south"]
    names = [runs_folder_name(notebook(home / f"{stem}.ipynb")) for stem in stems]
    assert names[:3] == ["sales", "sales-eu", "n01-07-timing"]
    assert len(set(names)) == len(stems) and max(map(len, names)) == 32


@pytest.mark.parametrize(
    ("stem", "released"),
    [
        ("web.eu", "web"),
        ("41_web_eu", "web-eu"),
        ("shop.tokens", "shop-notebook"),
        ("quarterly_revenue_report_for_the_region_north", "quarterly-revenue-report-for-the"),
    ],
)
def test_a_runbook_keeps_the_name_under_which_its_secrets_are_stored(home: Path, stem: str, released: str) -> None:
    (home / "clusters/web-eu").mkdir(parents=True)
    (home / "clusters/shop").mkdir()
    (home / "clusters/shop/cluster.json").touch()
    assert runs_folder_name(notebook(home / f"{stem}.ipynb", OPEN_BOOK)) == released


@pytest.mark.parametrize(
    ("source", "expected"),
    [
        ("from swarmbook import Check, galera", False),
        ("from swarmbook import (\n    look,\n    swarm as s,\n)", False),
        ("import swarmbook.consul", False),
        ("from swarmbook.phases import explore", False),
        ("from swarmbook import look  # not for galera\nswarm = 1", True),
    ],
)
def test_a_notebook_with_built_in_steps_needs_a_cluster(home: Path, source: str, expected: bool) -> None:
    runbook = notebook(home / "job.ipynb", f"{OPEN_BOOK}\n{source}")
    assert is_standalone(Params(), [runbook.reference]) is expected


def test_a_runbook_with_its_own_hosts_may_use_the_public_steps(home: Path) -> None:
    runbook = notebook(home / "job.ipynb", f"{OPEN_BOOK}\nfrom swarmbook import provision")
    params = Params(hosts=["web1=192.0.2.1"])
    assert is_standalone(params, [runbook.reference])
    assert not is_standalone(params.model_copy(update={"provider": "generic"}), [runbook.reference])


@pytest.mark.parametrize(
    ("source", "expected"),
    [
        ("""book.sql("CREATE USER ann IDENTIFIED BY 'tulip'")""", True),
        ('connect(user="ann", password="tulip-4711")', True),
        ('os.environ["API_TOKEN"] = "tulip-4711"', True),
        ('create_engine("mysql://ann:tulip@db/shop")', True),
        ("""book.sql("CREATE USER ann IDENTIFIED BY %s", [book.secret("password")])""", False),
        ("""book.run(f"mariadb -e \\"CREATE USER ann IDENTIFIED BY '{password}'\\"")""", False),
        ('password: Secret = "env:SHOP_PASSWORD"\ntoken = ""\ntoken_file = "/run/token"', False),
    ],
)
def test_a_literal_password_in_a_cell_gets_a_warning(source: str, expected: bool) -> None:
    assert bool(source_warning(source)) is expected


@pytest.mark.parametrize(
    "source",
    [
        'book.sql("CREATE USER bob IDENTIFIED BY %s", ["Tulip123"])',
        'book.sql("CREATE USER bob IDENTIFIED BY Tulip123")',
        """book.sql("CREATE USER %s@'%%' IDENTIFIED BY %s", args=("bob", "Tulip123"))""",
        'book.sql("SET PASSWORD FOR bob = PASSWORD(%(p)s)", {"p": "Tulip123"})',
        'p = "Tulip123"\n!date\nbook.sql(f"ALTER USER bob@{host} IDENTIFIED BY %s", [p])',
        '%time cursor.execute("create user bob identified by %s", "Tulip123")',
        'connect(user="bob", password="Tulip123")',
        'create_engine("mysql://bob:Tulip123@db/shop")',
    ],
)
def test_a_literal_password_gets_a_warning_and_is_masked_in_an_excerpt(source: str) -> None:
    assert source_warning(source)
    assert "Tulip123" not in code_excerpt(source) and "bob" in code_excerpt(source)


def test_a_bound_value_that_is_no_password_is_kept() -> None:
    source = 'book.sql("CREATE USER %s IDENTIFIED BY %s", ["bob", book.secret("password")])'
    assert (source_warning(source), code_excerpt(source)) == ("", source)


def test_no_shipped_notebook_gets_a_password_warning(root: Path) -> None:
    paths = [path for folder in ("notebooks", "examples") for path in (root / folder).rglob("*.ipynb")]
    cells = [cell for path in paths for cell in nbformat.read(path, 4).cells if cell.cell_type == "code"]
    assert cells and [cell.source for cell in cells if source_warning(cell.source)] == []
