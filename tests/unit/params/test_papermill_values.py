"""papermill's options give a notebook the same values as under papermill, also through a plan."""

import json
from pathlib import Path
from unittest import mock

import nbformat
import pytest
import yaml
from click.testing import CliRunner
from hypothesis import HealthCheck, example, given, settings
from hypothesis import strategies as st
from papermill.cli import papermill
from papermill.translators import translate_parameters

from swarmbook.api.results import Run
from swarmbook.api.session import Session
from swarmbook.base.secrets import mask
from swarmbook.cli import main
from swarmbook.model.notebooks import UserNotebook
from swarmbook.model.plan import read_plan
from swarmbook.params import load_params
from swarmbook.params.standalone import runs_folder_name
from swarmbook.runner.run import _injected_parameters
from swarmbook.state.cluster import Cluster

DEFAULTS = "text = 'a'\nnumber = 1\nitems = []\nnodes = 4\nflag = False"
AWKWARD = "007 0600 1e3 1_000 -5 nan -inf .inf .nan None null ~ True yes 10:30 2026-11-03 0x1F a=b [1,2] env:X file:x"
NAMES = st.sampled_from(
    [
        "text",
        "number",
        "items",
        "nodes",
        "flag",
        "cluster",
        "confirm",
        "hosts",
        "runs_store",
        "model_x",
        "_x",
        "copy",
        "größe",
    ]
)
TEXTS = st.sampled_from(AWKWARD.split()) | st.text().filter(lambda text: not text.startswith("-"))
SCALARS = st.none() | st.booleans() | st.integers() | st.floats() | st.dates() | st.just(b"a\0") | TEXTS
VALUES = st.recursive(SCALARS, lambda inner: st.lists(inner) | st.dictionaries(SCALARS, inner), max_leaves=8)
DOCUMENTS = st.one_of(
    st.dictionaries(NAMES, VALUES, max_size=3).map(lambda values: yaml.safe_dump(values, sort_keys=False)),
    st.builds("{}: {}".format, NAMES, st.sampled_from(AWKWARD.split())),
)
OPTIONS = st.tuples(st.sampled_from(["-p", "-r"]), NAMES, TEXTS) | st.tuples(st.sampled_from(["-y", "-f"]), DOCUMENTS)


def write(*sources, name="job.ipynb"):
    cells = [nbformat.v4.new_code_cell(DEFAULTS, metadata={"tags": ["parameters"]})]
    cells += map(nbformat.v4.new_code_cell, sources)
    nbformat.write(nbformat.v4.new_notebook(cells=cells), name)


@pytest.fixture(autouse=True)
def project(home, monkeypatch):
    monkeypatch.chdir(home)
    monkeypatch.setattr("swarmbook.cli.prestart_server", lambda preload: None)
    write()


def variables(parameters):
    namespace = {}
    exec(translate_parameters("python3", "python", parameters), {}, namespace)
    return {name: repr(value) for name, value in namespace.items()}


def invoke(command, arguments):
    result = CliRunner().invoke(command, arguments)
    assert result.exit_code == 0, result.output


def under_papermill(arguments):
    with mock.patch("papermill.cli.execute_notebook") as execute, mock.patch("logging.basicConfig"):
        invoke(papermill, ["job.ipynb", "out.ipynb", *arguments])
    return variables(execute.call_args.kwargs["parameters"])


def under_swarmbook(arguments):
    with mock.patch.object(Session, "run", autospec=True, return_value=Run(None)) as run:
        invoke(main, ["run", *arguments])
    (job,) = run.call_args.args[0].prepare(Cluster("job")).values()
    return variables(_injected_parameters(job, "job"))


@pytest.mark.slow
@settings(max_examples=100, deadline=None, suppress_health_check=list(HealthCheck))
@given(st.lists(OPTIONS, max_size=5))
@example(
    [("-y", "items: &a {z: 1, true: 2, ~: 3}\ntext: {<<: *a, b: 2}"), ("-r", "flag", "-p"), ("-p", "number", "nan")]
)
def test_generated_options_give_papermills_values_directly_and_through_a_plan(options):
    write("print(cluster, confirm, hosts, runs_store, model_x, _x, copy, größe)")
    arguments = []
    for number, option in enumerate(options):
        if option[0] == "-f":
            Path(f"{number}.yaml").write_text(option[1], "utf-8")
            arguments += ["-f", f"{number}.yaml"]
        else:
            arguments += option
    expected = under_papermill(arguments)
    assert under_swarmbook(["job.ipynb", *arguments]) == expected
    invoke(main, ["plan", "job.ipynb", *arguments, "--out", "plan.json"])
    digest = read_plan(Path("plan.json")).digest
    assert under_swarmbook(["job.ipynb", *arguments, "--plan", "plan.json", "--approve", digest]) == expected


def test_the_form_with_an_equals_sign_follows_the_defaults_type():
    assert under_swarmbook(["job.ipynb", "-p", "text=007", "-p", "items=[1]"]) == {"text": "'007'", "items": "[1]"}
    assert under_swarmbook(["job.ipynb", "-p", "text", "007", "-p", "items", "[1]"]) == {"text": "7", "items": "'[1]'"}


@pytest.mark.slow
def test_a_plain_notebook_accepts_long_lists():
    items = list(range(12_000))
    Path("ids.json").write_text(json.dumps({"items": items}))
    assert load_params("ids.json", notebook="job.ipynb").items == items
    assert under_swarmbook(["job.ipynb", "-f", "ids.json"]) == {"items": repr(items)}


@pytest.mark.parametrize(
    "arguments",
    [
        "job.ipynb other.ipynb",
        "values.yaml other.ipynb",
        "job.ipynb values.yaml",
        "job.ipynb {unknown}.ipynb",
        "job.ipynb -k missing",
        "job.ipynb -p text --yes",
        "job.ipynb -y *hunter22",
        "job.ipynb -r text=hunter22 x",
        "job.ipynb --secret text=hunter22",
        "job.ipynb --secret text=file:missing",
        "job.ipynb --secret text=file:short",
        "job.ipynb --secret text=file:values.yaml -r text hunter22",
    ],
)
def test_a_wrong_command_line_changes_nothing_and_shows_no_secret(arguments):
    write(name="other.ipynb")
    Path("values.yaml").write_text("text: abc")
    Path("short").write_text("1234")
    before = {path: path.read_bytes() for path in Path().rglob("*") if path.is_file()}
    result = CliRunner().invoke(main, ["run", *arguments.split()])
    assert result.exit_code == 2 and "hunter22" not in result.output
    assert {path: path.read_bytes() for path in Path().rglob("*") if path.is_file()} == before


@pytest.mark.parametrize(
    "source",
    [
        "# unlike swarmbook's open_book(...)",
        "print('open_book(')",
        "def open_book(title): ...\nopen_book('Emma')",
        "from library import open_book\nopen_book('Emma')",
        "shelf.reopen_book(1)",
        "try:\n    import python2\nexcept SyntaxError:\n    pass",
        "import re; re.compile('\\d')",
        "%%bash\nif true; then\n    echo '\n  fi",
        pytest.param("total = " + "+".join(["1"] * 600), id="long expression"),
    ],
)
def test_a_plain_notebook_is_not_refused_for_its_code(source):
    Path("python2.py").write_text("print 'old'")
    write(source)
    assert UserNotebook("job.ipynb").is_plain
    assert under_swarmbook(["job.ipynb", "-p", "nodes", "2"]) == {"nodes": "2"}
    invoke(main, ["plan", "job.ipynb"])


def test_non_latin_notebooks_have_their_own_recognizable_folders():
    names = []
    for stem in ("отчёт", "отчет", "月報", "Café report"):
        write(name=f"{stem}.ipynb")
        names.append(runs_folder_name(UserNotebook(f"{stem}.ipynb")))
    assert [name.partition("-")[0] for name in names] == ["otchet", "otchet", "yuebao", "cafe"]
    assert len(set(names)) == 4 and names[3] == "cafe-report"


@pytest.mark.parametrize("prefix", ["file:", "file://"])
@pytest.mark.parametrize(("name", "masked"), [("dsn", True), ("db.json", True), ("token.csv", True), ("a.csv", False)])
def test_a_file_that_all_users_may_read_is_masked_unless_it_is_a_table(home, prefix, name, masked):
    line = f"{len(prefix)},{name},first line"
    (home / name).write_text(line)
    (home / name).chmod(0o444)
    under_swarmbook(["job.ipynb", "-p", f"text={prefix}{home / name}"])
    assert (mask(line) != line) == masked


def test_every_option_of_papermill_is_accepted_or_gets_advice():
    assert under_swarmbook(["job.ipynb", "--no-progress-bar", "-p", "number", "2"]) == {"number": "2"}
    for option in papermill.params:
        for name in {*option.opts, *option.secondary_opts} - {"--version"}:
            assert "No such option" not in CliRunner().invoke(main, ["run", name, "1", "1", "--help"]).output
    assert "-y" in CliRunner().invoke(main, ["run", "job.ipynb", "-b", "e30="]).output
