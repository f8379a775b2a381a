"""The manual matches the product's parameters, decision numbers and released links, and its index is complete."""

import re
from pathlib import Path

import pytest
import yaml

from swarmbook.params import Params
from tools.docs import anchors_of

ROOT = Path(__file__).resolve().parents[3]
PAGES = [ROOT / "README.md", *sorted((ROOT / "docs").rglob("*.md"))]
_BLOCK = re.compile(r"^```(\w*)\n(.*?)^```", re.MULTILINE | re.DOTALL)
#: The pages and sections that released programs, notebooks, samples and templates name, relative to docs/.
RELEASED_LINKS = (
    "accounts.md",
    "add-a-provider.md",
    "alerts.md",
    "alter.md",
    "api.md",
    "backup.md",
    "backup.md#histories",
    "backup.md#to-a-moment",
    "backup.md#undo-a-full-restore",
    "ci.md",
    "cloud-providers.md",
    "cloud-simulator.md",
    "commands.md#scheduled-jobs",
    "compatibility.md",
    "configuring.md",
    "decisions/0042-restic-runs-where-the-operator-is.md",
    "disaster-recovery.md",
    "disaster-recovery.md#after-a-recovery",
    "disks.md",
    "divergence.md",
    "exercises.md",
    "failure-behaviour.md",
    "limits.md",
    "limits.md#backups",
    "maintenance.md#when-a-node-is-off",
    "migrate.md",
    "monitoring.md",
    "monitoring.md#receive-alerts",
    "own-notebooks.md",
    "performance.md",
    "plans.md",
    "production.md#automatic-sizing",
    "providers.md",
    "records.md",
    "records.md#recorded-requests",
    "recovery.md",
    "rehearsal.md",
    "rented-machines.md",
    "scheduled-backups.md",
    "schema.md",
    "security.md#scheduled-backups",
    "speed.md",
    "standby.md",
    "standby.md#switch-back",
    "startup.md",
    "supported-systems.md#consul-versions",
    "troubleshooting.md",
    "watching.md",
    "watching.md#receive-alerts",
    "what-happens-when.md",
)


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


@pytest.mark.parametrize("link", RELEASED_LINKS)
def test_a_released_link_still_resolves(link: str) -> None:
    name, _, anchor = link.partition("#")
    page = ROOT / "docs" / name
    assert page.is_file()
    assert not anchor or anchor in anchors_of(page)


def test_the_index_links_to_every_page() -> None:
    docs = ROOT / "docs"
    index = (docs / "README.md").read_text()
    pages = [*docs.glob("*.md"), *docs.glob("internals/*.md")]
    names = [page.relative_to(docs).as_posix() for page in pages if not page.read_text().startswith("# Moved\n")]
    assert [name for name in names if f"]({name})" not in index] == ["README.md"]
