"""Converting a run to the executed example, and the committed example in docs/example/."""

import base64
import re
import shutil
from dataclasses import replace
from pathlib import Path

import nbformat
import pytest

from swarmbook.cli.shipped import shipped_files
from swarmbook.model import states
from swarmbook.record.reader import read_record
from tools import example
from tools.example import EXAMPLE, NEUTRAL_PROJECT, REQUIRED_NOTEBOOKS, Refused
from tools.example_markdown import Page, parse_html

KEPT = "tests/unit/kept/run-format-2"
SECRET = "Vq7hTzR2mXw9LbKd4NcF"


def convert(html: str) -> str:
    return Page("page").convert(parse_html(html))


def test_a_table_loses_its_styles_and_has_no_blank_line() -> None:
    html = '<style>td {}</style><table class="x"><tr>\n<td style="y"><code>a/<wbr>b</code>\n\n&lt;c</td></tr></table>'
    assert convert(html) == "<table>\n<tr><td><code>a/b</code><br><br>&lt;c</td></tr>\n</table>"


def test_output_stays_inside_its_code_fence() -> None:
    assert convert("<pre><b>a &amp; b</b>\n\n```\n</pre>") == "````text\na & b\n\n```\n````"


def test_a_list_of_requests_is_replaced_by_its_count() -> None:
    markdown = convert("<details><summary>3 requests on 1 host, with the probes</summary><pre>probe</pre></details>")
    assert "3 requests on 1 host" in markdown and "probe" not in markdown


def test_an_embedded_picture_becomes_a_file() -> None:
    page = Page("08")
    source = "data:image/svg+xml;base64," + base64.b64encode(b"<svg/>").decode()
    assert page.convert(parse_html(f'<img alt="Members" src="{source}"/>')) == "![Members](pictures/08-1.svg)"
    assert page.pictures == {"pictures/08-1.svg": "<svg/>\n"}


def test_links_lead_to_the_example_or_back_to_the_repository() -> None:
    text = "[a](02_x.ipynb) [b](30_y.ipynb) [c](../docs/limits.md#testing) [d](https://example.org/a.ipynb) [e](#top)"
    notebook = nbformat.v4.new_notebook(cells=[nbformat.v4.new_markdown_cell(text)])
    assert example.render_notebook(notebook, Page("01"), ["02_x"]) == (
        "[a](02_x.md) [b](../../notebooks/30_y.ipynb) [c](../limits.md#testing) [d](https://example.org/a.ipynb) [e](#top)"
    )


def test_only_whole_folders_are_replaced_and_the_longest_first() -> None:
    text = example.replace_paths("/srv/a/b/x /srv/a/y /srv/ab", [Path("/srv/a"), Path("/srv/a/b")])
    assert text == f"{NEUTRAL_PROJECT}/x {NEUTRAL_PROJECT}/y /srv/ab"


def test_mirrors_are_read_from_the_environment_and_the_configuration(tmp_path: Path) -> None:
    (tmp_path / "apt").mkdir()
    sources = "deb http://apt.example/debian stable\ndeb http://localhost/debian stable\n# http://old.example\n"
    (tmp_path / "apt/sources.list").write_text(sources)
    environment = {"https_proxy": "http://anna:word@proxy.example:3128", "HOMEPAGE": "https://other.example"}
    assert example.mirror_hosts(environment, tmp_path) == {"apt.example", "proxy.example"}


def test_a_short_host_name_is_found_only_as_a_word() -> None:
    files = {"a.md": "root@vm.", "b.md": "kvm and vmstat"}
    assert example.find_leaks(files, {"vm": "the host name"}) == ["a.md contains the host name: vm"]


@pytest.fixture
def run(root: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Copy a signed run into a project with one secret. The run has only two notebooks, and it failed."""
    monkeypatch.setenv("SWARMBOOK_ALLOWED_SIGNERS", str(root / f"{KEPT}.allowed_signers"))
    folder = tmp_path / "project/runs/lab/2026-11-25T09-00-00Z"
    shutil.copytree(root / KEPT, folder)
    secrets = tmp_path / "project/clusters" / read_record(folder).cluster / "secrets"
    secrets.mkdir(parents=True)
    (secrets / "galera-password").write_text(SECRET)
    return folder


@pytest.fixture
def notebook(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Make the example consist of one notebook, which the test writes."""
    path = tmp_path / "01_test.ipynb"
    monkeypatch.setattr(example, "find_notebooks", lambda records: [path])
    return path


def write_notebook(path: Path, printed: str) -> None:
    output = nbformat.v4.new_output("stream", text=printed)
    cells = [nbformat.v4.new_markdown_cell("# 01 Test"), nbformat.v4.new_code_cell("show()", outputs=[output])]
    nbformat.write(nbformat.v4.new_notebook(cells=cells), path)


def test_a_failed_run_and_missing_notebooks_are_refused(run: Path) -> None:
    record = read_record(run)
    with pytest.raises(Refused, match="did not complete"):
        example.find_notebooks([record])
    with pytest.raises(Refused, match=r"not run: 01, 04, .*09"):
        example.find_notebooks([replace(record, status=states.COMPLETED)])


@pytest.mark.needs("ssh-keygen")
def test_the_pages_are_replaced_and_the_index_is_kept(run: Path, notebook: Path, tmp_path: Path) -> None:
    out = tmp_path / "out"
    out.mkdir()
    (out / "README.md").write_text("index")
    (out / "05_old.md").write_text("old")
    write_notebook(notebook, f"IdentityFile {tmp_path}/project/clusters/lab/id_ed25519")
    example.write_example([run], out)
    assert sorted(path.name for path in out.iterdir()) == ["01_test.md", "README.md", "pictures", "report.md"]
    assert f"IdentityFile {NEUTRAL_PROJECT}/clusters/lab/id_ed25519" in (out / "01_test.md").read_text()
    assert "Run by operator@control-host." in (out / "report.md").read_text()


@pytest.mark.needs("ssh-keygen")
@pytest.mark.parametrize(
    ("printed", "message"),
    [
        (SECRET, "a secret"),
        (base64.b64encode(SECRET.encode()).decode(), "a secret"),
        ("pulling cache.example:5000/debian", "a proxy or mirror"),
        ("logged in on {hostname}", "the host name"),
        ("/home/anna/.ssh/config", "a local path"),
    ],
)
def test_nothing_is_written_if_a_page_reveals_something(
    run: Path, notebook: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, printed: str, message: str
) -> None:
    monkeypatch.setenv("PIP_INDEX_URL", "https://cache.example/simple")
    monkeypatch.setenv("HOME", "/home/anna")
    write_notebook(notebook, printed.format(**read_record(run).facts))
    with pytest.raises(Refused, match=f"01_test.md contains {message}") as refused:
        example.write_example([run], tmp_path / "out")
    assert SECRET not in str(refused.value)
    assert not (tmp_path / "out").exists()


@pytest.mark.needs("ssh-keygen")
def test_a_run_without_its_secrets_or_with_a_changed_file_is_refused(run: Path, notebook: Path, tmp_path: Path) -> None:
    write_notebook(notebook, "ok")
    shutil.rmtree(tmp_path / "project/clusters")
    with pytest.raises(Refused, match="cannot search the pages for secrets"):
        example.write_example([run], tmp_path / "out")
    with (run / "summary.json").open("a") as file:
        file.write(" ")
    with pytest.raises(Refused, match="fails its audit"):
        example.write_example([run], tmp_path / "out")


# -- the committed example ---------------------------------------------------------------------------------------------

FILES = sorted(path for path in EXAMPLE.rglob("*") if path.is_file())
PRIVATE = {
    "a local path": r"(?<![\w./-])(/(work|Users|home)/|/tmp/(swarmbook-|pytest-))|site-packages",
    "a private key": "PRIVATE KEY-----",
    "a join token": r"SWMTKN-1-\w",
    "a login in a URL": r"://[^/\s:@]+:[^/\s@*]+@",
    "a password or token": r"(?i)(password|secretid|token|encrypt)\W{1,4}(?=[a-z+/-]*\d)[a-z0-9+/-]{20,}",
}


@pytest.mark.parametrize("number", REQUIRED_NOTEBOOKS)
def test_the_committed_example_has_the_notebook_with_its_outputs(number: str) -> None:
    (page,) = EXAMPLE.glob(f"{number}_*.md")
    text = page.read_text("utf-8")
    assert "```python" in text
    assert "<td>✔ ok</td>" in text


def test_the_committed_example_has_a_report_and_is_small() -> None:
    assert "Run by operator@control-host." in (EXAMPLE / "report.md").read_text("utf-8")
    assert sum(path.stat().st_size for path in FILES) < 1_000_000


@pytest.mark.parametrize("kind", PRIVATE)
def test_the_committed_example_has_no_private_content(kind: str) -> None:
    texts = {path.name: path.read_text("utf-8").replace(NEUTRAL_PROJECT, "") for path in FILES}
    assert [name for name, text in texts.items() if re.search(PRIVATE[kind], text)] == []


def test_only_the_index_of_the_example_is_shipped() -> None:
    assert [path for path in shipped_files() if path.startswith("docs/example/")] == ["docs/example/README.md"]
