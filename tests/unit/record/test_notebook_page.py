"""Executed notebooks rendered as HTML, for readers without JupyterLab."""

import shutil
from pathlib import Path

import nbformat.v4 as v4
import pytest

from swarmbook.model.checks import Check, CheckTable
from swarmbook.record.notebook_page import notebook_html, write_notebooks


def test_each_notebook_of_a_run_gets_a_page(root: Path, tmp_path: Path) -> None:
    folder = tmp_path / "run"
    shutil.copytree(root / "tests/unit/kept/run-format-2", folder)
    (folder / "09_cut_off.ipynb").write_text('{"cells": [')
    assert [page.name for page in write_notebooks(folder)] == ["02_post_provision.html", "03_build_swarm.html"]
    page = (folder / "03_build_swarm.html").read_text()
    assert '<td style="text-align: left">FAILED</td>' in page, "the table of the step is included"
    assert "CheckFailed" in page and "\x1b" not in page
    assert page.index("not run") > page.index("The swarm"), "a step that was not reached is marked"
    assert "<script" not in page and "default-src 'none'; img-src data:" in page


def test_links_to_missing_files_become_plain_text_and_scripts_are_removed() -> None:
    text = "[next](04_deploy_consul.ipynb) [limits](../docs/limits.md) [Jepsen](https://jepsen.io) <script>x</script>"
    page = notebook_html(
        v4.new_notebook(cells=[v4.new_markdown_cell(text)]), "t", lambda name: name == "04_deploy_consul.ipynb"
    )
    assert '<a href="04_deploy_consul.html">next</a>' in page
    assert '<a href="https://jepsen.io">Jepsen</a>' in page
    assert "<span>limits</span>" in page
    assert "<script" not in page


def test_cell_outputs_are_escaped_and_empty_ones_are_omitted() -> None:
    cells = [
        v4.new_code_cell("x", outputs=[v4.new_output("stream", text="\x1b[31mred <b>\x1b[0m")]),
        v4.new_code_cell("y", outputs=[v4.new_output("display_data", data={"text/plain": "a < b"})]),
        v4.new_code_cell("z", outputs=[v4.new_output("display_data", data={"text/plain": ""})]),
        v4.new_code_cell("nodes = 3", metadata={"tags": ["parameters"]}),
        v4.new_code_cell(""),
    ]
    page = notebook_html(v4.new_notebook(cells=cells), "t")
    assert "<pre>red &lt;b&gt;</pre>" in page and "<pre>a &lt; b</pre>" in page
    assert page.count("<details>") == 1 and "nodes = 3" in page
    assert "<pre></pre>" not in page, "a cleared progress line must leave no empty block"


def test_table_cells_are_labelled_for_narrow_screens() -> None:
    """On a narrow screen each table cell is on its own line, so each cell needs its column's name as a label."""
    table = CheckTable([Check("sw1", "state", "ready", "down", False)])
    shown = v4.new_output("display_data", data={"text/html": table.to_html()})
    page = notebook_html(v4.new_notebook(cells=[v4.new_code_cell("x", outputs=[shown])]), "t")
    assert '<table class="stack">' in page and 'data-c="actual">down</td>' in page and "table.stack td" in page


def page_with(data: dict[str, object]) -> str:
    cell = v4.new_code_cell("x", outputs=[v4.new_output("display_data", data={"text/plain": "0%", **data})])
    return notebook_html(v4.new_notebook(cells=[cell]), "my job.ipynb", lambda name: True).partition("<main>")[2]


@pytest.mark.parametrize(
    ("data", "expected"),
    [
        ({"image/png": "iVBO\nRw=="}, 'src="data:image/png;base64,iVBORw=="'),
        ({"image/svg+xml": "<svg/>"}, '<img src="data:image/svg+xml;base64,'),
        ({"text/markdown": "**42** for $5 or $6"}, "<strong>42</strong> for $5 or $6"),
        ({"text/markdown": "$a_1 * b_1$"}, "<msub>"),
        ({"text/markdown": r"$\text{a<b}$"}, "a&lt;b</mtext>"),
        ({"text/markdown": "text\n$$\na\n- b\n$$"}, "<mi>b</mi>"),
        ({"text/latex": r"\[\frac{1}{2}\]"}, "<mfrac>"),
        ({"text/latex": r"\begin{align}a &= \sqrt{2}\end{align}"}, "<msqrt>"),
        ({"text/latex": r"\begin{aligned}a&=b\\c&=d\end{aligned}"}, "</mtr><mtr>"),
        ({"application/json": {"rows": 3}}, "&quot;rows&quot;: 3"),
        ({"text/html": '<style>#a {color: red}</style><p id="a">x</p>'}, '{color: red}</style><p id="a">'),
        ({"text/html": "<div></div><script>draw()</script>"}, 'href="my%20job.ipynb"'),
        ({"text/html": "<script>draw()</script>", "image/png": "iVBO"}, "base64,iVBO"),
        ({"application/vnd.jupyter.widget-view+json": {"model_id": "1"}}, 'href="my%20job.ipynb"'),
    ],
)
def test_an_output_is_shown_in_its_richest_static_form(data: dict[str, object], expected: str) -> None:
    page = page_with(data)
    assert expected in page and "<pre>0%" not in page


@pytest.mark.parametrize("kind", ["text/html", "text/markdown", "text/latex", "image/svg+xml"])
@pytest.mark.parametrize(
    "html",
    [
        "<script>draw()</script>",
        '<svg onload="draw()"><script>draw()</script></svg>',
        '<a href="javascript:draw()">x</a> <a href=" DATA:text/html,draw()">x</a>',
        '</div></main><iframe srcdoc="draw()"></iframe><meta http-equiv="refresh" content="0;draw()">',
    ],
)
def test_no_output_keeps_a_script(kind: str, html: str) -> None:
    page = page_with({kind: html})
    assert "draw()" not in page and page.count("</main>") == 1


def test_a_pasted_image_and_the_end_of_a_progress_bar_are_shown() -> None:
    text = v4.new_markdown_cell("![a](attachment:a.png)", attachments={"a.png": {"image/png": "iVBO"}})
    code = v4.new_code_cell("x", outputs=[v4.new_output("stream", text=part) for part in ("\r0%", "\r100%")])
    page = notebook_html(v4.new_notebook(cells=[text, code]), "t")
    assert "base64,iVBO" in page and "<pre>100%</pre>" in page
