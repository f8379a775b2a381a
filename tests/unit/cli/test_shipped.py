"""A project is created, compared and upgraded without losing the user's changes."""

import json
import os
import re
import shutil
import subprocess
import sys
import sysconfig
import venv
from collections.abc import Callable
from pathlib import Path

import nbformat
import pytest
from click.testing import CliRunner

from swarmbook import __version__
from swarmbook.base.codes import Code
from swarmbook.base.errors import ForeignData
from swarmbook.cli import main, shipped
from swarmbook.cli.shipped import VERSION_FILE, copy_to, differences, upgrade
from swarmbook.testing.errors import raises


@pytest.fixture
def newer(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Return a folder whose files override the shipped files, to simulate a newer version of swarmbook."""
    folder = tmp_path / "newer"
    for path, source in shipped.shipped_files().items():
        (folder / path).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(source, folder / path)
    monkeypatch.setattr(
        shipped,
        "shipped_files",
        lambda: {str(p.relative_to(folder)): p for p in sorted(folder.rglob("*")) if p.is_file()},
    )
    return folder


def change(path: Path, old: str, new: str) -> None:
    text = path.read_text()
    assert old in text
    path.write_text(text.replace(old, new, 1))


def test_a_new_project_contains_exactly_the_shipped_files(tmp_path: Path) -> None:
    written = copy_to(tmp_path / "mine")
    assert "params/lab.yaml" in written and "notebooks/08_verify_galera.ipynb" in written
    assert all(
        (tmp_path / "mine" / path).read_bytes() == source.read_bytes()
        for path, source in shipped.shipped_files().items()
    )
    assert differences(tmp_path / "mine") == [] and copy_to(tmp_path / "mine") == []


@pytest.mark.parametrize("runbooks", [False, True])
def test_every_link_in_a_new_project_resolves(tmp_path: Path, runbooks: bool) -> None:
    copy_to(tmp_path, runbooks=runbooks)
    assert differences(tmp_path) == []
    links = []
    for page in [*tmp_path.glob("docs/**/*.md"), *tmp_path.glob("notebooks/*.ipynb")]:
        text = page.read_text()
        if page.suffix == ".ipynb":
            text = "\n".join("".join(cell["source"]) for cell in json.loads(text)["cells"])
        found = re.findall(r"\]\(([^)#\s]+)(?:#[^)]*)?\)|(?:src|href)=\"([^\"#]+)", text)
        links += [(page, link) for link in map("".join, found) if "://" not in link]
    assert len(links) > 50, "the pattern should find the links"
    assert [f"{page.relative_to(tmp_path)}: {link}" for page, link in links if not (page.parent / link).exists()] == []


def test_an_interrupted_copy_is_completed_and_nothing_is_overwritten(tmp_path: Path) -> None:
    mine = tmp_path / "mine"
    copy_to(mine)
    change(mine / "params" / "lab.yaml", "cluster: lab", "cluster: shop")
    (mine / "notebooks" / "05_verify_swarm.ipynb").unlink()
    (mine / VERSION_FILE).unlink()
    with pytest.raises(ForeignData) as refused:
        copy_to(mine)
    assert refused.value.seen == "params/lab.yaml" and not (mine / "notebooks" / "05_verify_swarm.ipynb").exists()
    change(mine / "params" / "lab.yaml", "cluster: shop", "cluster: lab")
    assert copy_to(mine) == ["notebooks/05_verify_swarm.ipynb"]
    change(mine / "params" / "lab.yaml", "cluster: lab", "cluster: shop")
    assert copy_to(mine) == [] and "cluster: shop" in (mine / "params" / "lab.yaml").read_text()


def test_the_project_diff_states_whether_the_user_or_swarmbook_changed_a_file(tmp_path: Path, newer: Path) -> None:
    mine = tmp_path / "mine"
    copy_to(mine)
    change(mine / "params" / "lab.yaml", "cluster: lab", "cluster: shop")
    change(newer / "params" / "softlayer.yaml", "sl_cpu: 2", "sl_cpu: 4")
    change(mine / "notebooks" / "01_provision_instances.ipynb", "## Log in to the nodes", "## Reach every one")
    change(newer / "notebooks" / "01_provision_instances.ipynb", "## See the price", "## See what it costs")
    (mine / "params" / "rehearsal.yaml").unlink()
    (newer / "params" / "own.yaml").write_text("cluster: own\n")
    (newer / "notebooks" / "91_cancel_instances.ipynb").unlink()
    found = {difference.path: difference for difference in differences(mine)}
    assert {path: difference.description for path, difference in found.items()} == {
        "notebooks/01_provision_instances.ipynb": f"changed by you, and by swarmbook since {__version__}",
        "notebooks/91_cancel_instances.ipynb": "removed in this version",
        "params/lab.yaml": "changed by you",
        "params/own.yaml": "new in this version",
        "params/rehearsal.yaml": "removed by you",
        "params/softlayer.yaml": f"changed by swarmbook since {__version__}",
    }
    both = "\n".join(found["notebooks/01_provision_instances.ipynb"].lines)
    assert "-## Reach every one" in both and "+## See what it costs" in both and '"cell_type"' not in both
    assert copy_to(mine) == ["params/own.yaml", "params/rehearsal.yaml"]


def test_an_executed_notebook_does_not_count_as_changed(tmp_path: Path) -> None:
    copy_to(tmp_path)
    path = tmp_path / "notebooks" / "05_verify_swarm.ipynb"
    data = json.loads(path.read_text())
    code = next(cell for cell in data["cells"] if cell["cell_type"] == "code")
    code["execution_count"], code["outputs"] = 1, [{"output_type": "stream", "name": "stdout", "text": "3 nodes"}]
    path.write_text(json.dumps(data))
    assert differences(tmp_path) == []


def test_a_missing_or_damaged_project_is_reported(tmp_path: Path) -> None:
    with raises(Code.NO_COPY_OF_THE_BOOK):
        differences(tmp_path)
    (tmp_path / VERSION_FILE).write_text("{")
    with raises(Code.UNEXPECTED, ".swarmbook.json", "swarmbook init"):
        differences(tmp_path)


def test_init_creates_a_project_and_shows_its_differences_from_the_shipped_files(tmp_path: Path) -> None:
    run = CliRunner().invoke
    assert run(main, ["init"]).exit_code == 2
    assert f"cd {tmp_path / 'b'} &&" in run(main, ["init", str(tmp_path / "b")]).output
    assert run(main, ["init", str(tmp_path / "b"), "--diff"]).exit_code == 0
    change(tmp_path / "b" / "params" / "lab.yaml", "cluster: lab", "cluster: shop")
    done = run(main, ["init", str(tmp_path / "b"), "--diff"])
    assert done.exit_code == 1 and "-cluster: shop" in done.output and "params/lab.yaml" in done.output
    assert (
        json.loads(run(main, ["init", str(tmp_path / "b"), "--diff", "--json"]).output)[0]["path"] == "params/lab.yaml"
    )


def contents(folder: Path) -> dict[str, bytes]:
    return {
        str(p.relative_to(folder)): p.read_bytes() for p in folder.rglob("*") if p.is_file() and p.name != VERSION_FILE
    }


@pytest.mark.slow
@pytest.mark.parametrize("commit", ["b696059", "2463755"])
def test_upgrading_an_unedited_project_gives_the_same_files_as_init(
    old_project: Callable[[str], Path], commit: str
) -> None:
    project = old_project(commit)
    # Simulate running each notebook to its end and saving it in JupyterLab.
    for path in project.glob("notebooks/*.ipynb"):
        notebook = nbformat.read(path, 4)
        notebook.metadata["language_info"] = {"name": "python", "version": "3.13.1"}
        cell = next(cell for cell in notebook.cells if cell.cell_type == "code")
        cell.execution_count, cell.outputs = 1, [nbformat.v4.new_output("stream", text="my results")]
        notebook.cells.append(nbformat.v4.new_code_cell())
        nbformat.write(notebook, path)
    before = contents(project)
    written, removed, backup = upgrade(project)
    assert backup is not None and "notebooks/07_bootstrap_galera.ipynb" in written and removed
    after = {path: data for path, data in contents(project).items() if not path.startswith(".swarmbook-backup/")}
    assert after == {path: source.read_bytes() for path, source in shipped.shipped_files().items()}
    assert before.items() <= {**after, **contents(backup)}.items(), "nothing is lost"
    assert json.loads((project / VERSION_FILE).read_text())["version"] == __version__
    assert differences(project) == [] and upgrade(project) == ([], [], None)


@pytest.mark.slow
def test_an_upgrade_keeps_the_users_changes_and_shows_them(old_project: Callable[[str], Path]) -> None:
    project = old_project("b696059")
    edited, deleted, obsolete = "notebooks/04_deploy_consul.ipynb", "params/softlayer.yaml", "docs/obsolete.md"
    change(project / edited, "consul.deploy(book)", "consul.deploy(book); print(42)")
    change(project / "params/lab.yaml", "cluster: lab", "cluster: shop")
    change(project / VERSION_FILE, '"files": {', f'"files": {{"{obsolete}": "0",')
    (project / deleted).unlink()
    (project / "params/generic.yaml").rename(project / "shared.yaml")
    (project / "params/generic.yaml").symlink_to(project / "shared.yaml")
    # The user's params/ec2.yaml has the same name as a file that the new version ships.
    own = ["params/ec2.yaml", "params/shop.yaml", obsolete]
    for path in own:
        (project / path).write_text("cluster: mine\n")
    mine = {path: (project / path).read_bytes() for path in [edited, "params/lab.yaml", "params/generic.yaml", *own]}
    run, command = CliRunner().invoke, ["init", str(project), "--upgrade"]
    done = run(main, command)
    assert done.exit_code == 0 and "-cluster: shop" in done.output and "-consul.deploy(book); print(42)" in done.output
    assert mine.items() <= contents(project).items() and not (project / deleted).exists()
    again = json.loads(run(main, [*command, "--json"]).output)
    assert (again["written"], again["removed"], again["backup"]) == ([], [], None)
    kept = {each["path"]: each["what"] for each in again["kept"]}
    assert set(kept) == {*mine, deleted} - {"params/shop.yaml"}
    assert "you" in kept[edited] and "0.1.0" in kept[edited]
    (project / edited).rename(project / "mine.ipynb")
    assert copy_to(project) == [edited, deleted], "the command that the upgrade suggests"


@pytest.mark.slow
def test_repeating_an_interrupted_upgrade_completes_it(old_project: Callable[[str], Path]) -> None:
    project = old_project("2463755")
    mark = (project / VERSION_FILE).read_bytes()
    upgrade(project)
    upgraded = (project / VERSION_FILE).read_text()
    (project / VERSION_FILE).write_bytes(mark)
    assert upgrade(project) == ([], [], None) and json.loads((project / VERSION_FILE).read_text()) == json.loads(
        upgraded
    )


@pytest.mark.parametrize(
    ("old", "new", "options", "exit_code", "message"),
    [
        (__version__, "10.0.0", [], 2, "install swarmbook 10.0.0"),
        ('"params/lab.yaml"', '"../lab.yaml"', [], 3, "../lab.yaml"),
        ("", "", ["--diff"], 2, "swarmbook init --diff"),
    ],
)
def test_a_refused_upgrade_changes_nothing(
    tmp_path: Path, newer: Path, old: str, new: str, options: list[str], exit_code: int, message: str
) -> None:
    project = tmp_path / "mine"
    copy_to(project)
    change(newer / "params/softlayer.yaml", "sl_cpu: 2", "sl_cpu: 4")
    change(project / VERSION_FILE, old, new)
    before = contents(project)
    done = CliRunner().invoke(main, ["init", str(project), "--upgrade", *options])
    assert done.exit_code == exit_code and message in done.output and contents(project) == before


@pytest.mark.slow
def test_the_wheel_contains_the_notebooks_the_sample_files_and_the_changelog(root: Path, tmp_path: Path) -> None:
    """Build the wheel from a copy of the sources and install it alone. Dependencies come from this environment."""
    source = tmp_path / "source"
    shutil.copytree(
        root,
        source,
        ignore=lambda folder, names: [
            n for n in names if n.startswith(".") or n in ("tests", "clusters", "runs", "build", "fire-results")
        ],
    )
    pip = [sys.executable, "-m", "pip", "--disable-pip-version-check", "-q"]
    offline = ["--no-deps", "--no-build-isolation", "--no-index"]
    subprocess.run([*pip, "wheel", *offline, "-w", str(tmp_path), str(source)], check=True, capture_output=True)
    (wheel,) = tmp_path.glob("swarmbook-*.whl")
    shutil.rmtree(source)
    venv.create(tmp_path / "env", with_pip=False, symlinks=True)
    python = tmp_path / "env" / "bin" / "python"
    query = [python, "-c", "import sysconfig; print(sysconfig.get_path('purelib'))"]
    site = Path(subprocess.run(query, check=True, capture_output=True, text=True).stdout.strip())
    subprocess.run(
        [*pip, "--python", str(python), "install", "--no-deps", "--no-index", str(wheel)],
        check=True,
        capture_output=True,
    )
    (site / "lent.pth").write_text(sysconfig.get_path("purelib") + "\n")
    env = {key: value for key, value in os.environ.items() if not key.startswith(("SWARMBOOK_", "PYTHON"))}

    def swarmbook(*arguments: str) -> str:
        done = subprocess.run(
            [tmp_path / "env" / "bin" / "swarmbook", *arguments],
            cwd=tmp_path,
            env=env,
            capture_output=True,
            text=True,
            check=False,
        )
        assert done.returncode == 0, done.stderr
        return done.stdout

    own_changelog = tmp_path / "mine" / "CHANGELOG.md"
    own_changelog.parent.mkdir()
    own_changelog.write_text("# My changes\n")
    assert "params/lab.yaml" in json.loads(swarmbook("init", "mine", "--json"))["written"]
    assert sorted(p.name for p in (tmp_path / "mine" / "notebooks").rglob("*.ipynb")) == sorted(
        p.name for pattern in ("*.ipynb", "exercises/*.ipynb") for p in (root / "notebooks").glob(pattern)
    )
    assert list((tmp_path / "env" / "share").rglob("*.pyc")) and not list((tmp_path / "mine").rglob("__pycache__"))
    assert json.loads(swarmbook("init", "mine", "--diff", "--json")) == []

    swarmbook("init", "mine", "--upgrade")
    assert own_changelog.read_text() == "# My changes\n"
    share = tmp_path / "env" / "share" / "swarmbook"
    changelog = (share / "CHANGELOG.md").read_text()
    assert changelog == (root / "CHANGELOG.md").read_text()
    pages = re.findall(r"\]\((docs/[^)#]+)", changelog)
    assert pages and [page for page in pages if not (share / page).exists()] == []
