"""The manual matches the product's parameters, decision numbers and released links, and its index is complete."""

import re
from pathlib import Path

import yaml

from swarmbook.params import Params
from tools.docs import anchors_of

ROOT = Path(__file__).resolve().parents[3]
PAGES = [ROOT / "README.md", *sorted((ROOT / "docs").rglob("*.md"))]
_BLOCK = re.compile(r"^```(\w*)\n(.*?)^```", re.MULTILINE | re.DOTALL)


def blocks(page: Path, language: str) -> list[str]:
    return [text for kind, text in _BLOCK.findall(page.read_text()) if kind == language]


def test_yaml_examples_use_existing_parameters() -> None:
    names = {name for page in PAGES for block in blocks(page, "yaml") for name in yaml.safe_load(block)}
    assert "standby_of" in names and names - set(Params.model_fields) == set()


def test_every_design_decision_that_the_code_cites_has_a_heading_in_the_manual() -> None:
    pages = "\n".join(page.read_text() for page in (ROOT / "docs" / "internals" / "decisions").glob("*.md"))
    headings = re.findall(r"^## (\d{4}) ", pages, re.MULTILINE)
    sources = [path for pattern in ("*.py", "*.yaml") for path in (ROOT / "swarmbook").rglob(pattern)]
    cited = {number for path in sources for number in re.findall(r"decision (\d{4})", path.read_text())}
    assert len(headings) == len(set(headings)) and cited and cited - set(headings) == set()


def test_every_page_and_section_that_the_code_or_a_notebook_names_exists() -> None:
    patterns = ("swarmbook/**/*.py", "swarmbook/**/*.yaml", "notebooks/**/*.ipynb", "params/*.yaml", "examples/*.*")
    text = "\n".join(path.read_text() for pattern in patterns for path in ROOT.glob(pattern))
    links = set(re.findall(r"(?<![\w/])(?:\.\./)*(docs/[\w/-]+\.md)(?:#([\w-]+))?", text))
    assert links
    assert [name for name, _ in links if not (ROOT / name).is_file()] == []
    assert [(name, anchor) for name, anchor in links if anchor and anchor not in anchors_of(ROOT / name)] == []


def test_the_index_links_to_every_page() -> None:
    docs = ROOT / "docs"
    index = (docs / "README.md").read_text()
    pages = [*docs.glob("*.md"), *docs.glob("internals/*.md")]
    names = [page.relative_to(docs).as_posix() for page in pages]
    assert [name for name in names if f"]({name})" not in index] == ["README.md"]
