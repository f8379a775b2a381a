"""Staging the documentation site for Sphinx, and checking the built site."""

import re
import shutil
from pathlib import Path

import pytest

from swarmbook.base.errors import UsageError
from tools.site.executed import BUILD_PHASES, newest_complete_runs, require_audited
from tools.site.links import link_errors
from tools.site.pages import notebook, stage_pages
from tools.site.run_page import copy_runs, run_page

KEPT = "tests/unit/kept/run-format-2"


@pytest.fixture
def run(root: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Create a sealed run whose signer is trusted."""
    monkeypatch.setenv("SWARMBOOK_HOME", str(tmp_path))
    monkeypatch.setenv("SWARMBOOK_ALLOWED_SIGNERS", str(root / f"{KEPT}.allowed_signers"))
    folder = tmp_path / "runs/lab/2026-11-25T09-00-00Z"
    shutil.copytree(root / KEPT, folder)
    return folder


@pytest.mark.needs("ssh-keygen")
def test_the_site_accepts_an_intact_run_record_and_refuses_a_modified_record(run: Path) -> None:
    assert require_audited([run]) == (run,)
    with (run / "summary.json").open("a") as file:
        file.write(" ")
    with pytest.raises(UsageError) as refused:
        require_audited([run])
    assert "summary.json" in str(refused.value)


def test_a_partial_run_is_not_selected_automatically(run: Path, tmp_path: Path) -> None:
    """The saved run has only two notebooks, and it failed."""
    assert newest_complete_runs(tmp_path / "runs") == ()
    assert newest_complete_runs(tmp_path / "nothing") == ()


def test_a_notebook_page_shows_results_if_a_run_has_them(root: Path, run: Path) -> None:
    executed, missing = (root / "notebooks" / name for name in ("03_build_swarm.ipynb", "04_deploy_consul.ipynb"))
    page = notebook(executed, [run])
    assert f"../runs/lab/{run.name}/report.html" in page and "{raw} html" in page and "FAILED" in page
    assert "```{note}" in notebook(missing, [run]) and "{raw} html" not in notebook(missing, [run])
    assert "```{note}" not in notebook(missing, [])


@pytest.mark.needs("ssh-keygen")
def test_the_run_page_links_to_copied_files_that_pass_the_audit(run: Path, tmp_path: Path) -> None:
    page = run_page([run])
    assert "[02](notebooks/02_post_provision.ipynb)" in page and "failed in" in page and "SHA256:" in page
    assert "make run" in run_page([])
    copy_runs([run], tmp_path / "site")
    for link in re.findall('href="([^"]+)"', page):
        assert (tmp_path / "site" / link).is_file(), link
    shutil.unpack_archive(tmp_path / f"site/runs/lab/{run.name}.zip", tmp_path / "taken")
    assert require_audited([tmp_path / "taken" / run.name])


def test_the_newest_full_run_and_later_runs_of_other_notebooks_are_selected(
    run: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """There are three runs: a full build, a verification of it, and one additional notebook."""
    ran = {"2026-11-25T09-00-00Z": BUILD_PHASES, "2026-11-25T10-00-00Z": {"05", "08"}, "2026-11-25T11-00-00Z": {"09"}}
    for name in sorted(ran)[1:]:
        shutil.copytree(run, run.parent / name)
    monkeypatch.setattr("tools.site.executed._completed_notebooks", lambda record: set(ran[record.folder.name]))
    monkeypatch.setattr("tools.site.executed._passes_audit", lambda folder: True)
    assert [each.name for each in newest_complete_runs(run.parents[1])] == [
        "2026-11-25T09-00-00Z",
        "2026-11-25T11-00-00Z",
    ]


def test_unchanged_pages_are_not_rewritten(tmp_path: Path) -> None:
    stage_pages(tmp_path, [])
    first = {path: path.stat().st_mtime_ns for path in tmp_path.rglob("*") if path.is_file()}
    (tmp_path / "docs/gone.md").write_text("of an earlier version")
    stage_pages(tmp_path, [])
    assert {path: path.stat().st_mtime_ns for path in tmp_path.rglob("*") if path.is_file()} == first
    assert {tmp_path / "index.md", tmp_path / "docs/limits.md", tmp_path / "notebooks/08_verify_galera.ipynb"} <= set(
        first
    )
    assert "## swarmbook.testing.provider" in (tmp_path / "reference/api.md").read_text()


@pytest.mark.parametrize(
    ("link", "wrong"),
    [
        ('<a href="b.html#here">', ""),
        ('<a href="folder/">', ""),
        ('<a href="https://example.org/">', ""),
        ('<img src="data:image/png;base64,">', ""),
        ('<a href="b.html#there">', "broken link: b.html#there"),
        ('<a href="c.html">', "broken link: c.html"),
        ('<script src="https://example.org/x.js">', "<script> loads https://example.org/x.js"),
    ],
)
def test_broken_links_and_external_scripts_are_found(tmp_path: Path, link: str, wrong: str) -> None:
    (tmp_path / "a.html").write_text(link)
    (tmp_path / "b.html").write_text('<p id="here">')
    (tmp_path / "folder").mkdir()
    (tmp_path / "folder/index.html").write_text("")
    found = link_errors(tmp_path)
    assert len(found) == bool(wrong) and all(wrong in line for line in found)


def test_a_report_may_link_to_a_run_that_is_not_shown(tmp_path: Path) -> None:
    run, site = tmp_path / "runs" / "lab" / "2026-12-25T00-05-22Z", tmp_path / "site"
    shutil.copytree(Path(__file__).parents[3] / KEPT, run)
    (run / "report.html").write_text('<a href="../2026-12-25T00-04-47Z/report.html">before</a>')
    copy_runs([run], site)
    (site / "run.html").touch()
    assert link_errors(site) == []


def test_every_page_is_included_in_the_site(root: Path) -> None:
    index = (root / "tools" / "site" / "theme" / "index.md").read_text()
    pages = [*root.glob("docs/*.md"), *root.glob("docs/internals/*.md")]
    names = [page.relative_to(root).with_suffix("") for page in pages]
    assert [name for name in names if f"\n{name}\n" not in index] == []
