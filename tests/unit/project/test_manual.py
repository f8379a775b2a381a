"""The parameters and decision numbers in the manual match the product."""

from __future__ import annotations

import re
from pathlib import Path

import yaml

from swarmbook.params import Params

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
