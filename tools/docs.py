"""Write the pages of docs/ that have their source elsewhere, and check the links of all pages.

``parameters.md`` comes from the schema, and ``troubleshooting.md`` from the known failures.

Usage: python tools/docs.py [--check]     (--check writes nothing; exit 1 when a page is out of date or a link leads nowhere)
"""

from __future__ import annotations

import json
import re
import sys
from pathlib import Path

from swarmbook.base.catalog import known
from swarmbook.model.phases import PHASES
from swarmbook.params import Params, phase_params

ROOT = Path(__file__).resolve().parents[1]
DOCS = ROOT / "docs"
_GROUPS = {"sl_": "Rented machines", "ec2_": "Rented machines", "lab_": "Machines of the lab", "mariadb_": "The database", "galera_": "The database", "consul_": "Consul", "overlay_": "The network"}  # fmt: skip


def parameters() -> str:
    """Render the page of every parameter: type, default, notebooks, meaning."""
    rows: dict[str, list[str]] = {}
    for name, field in Params.model_fields.items():
        group = next((title for prefix, title in _GROUPS.items() if name.startswith(prefix)), "General")
        kind = str(field.annotation).replace("typing.", "")
        if kind.startswith("Literal"):
            kind = " or ".join(f"`{value}`" for value in field.annotation.__args__)  # type: ignore[union-attr]
        else:
            kind = next(word for word in ("list", "bool", "float", "int", "str") if word in kind or word == "str")
        used = [number for number in PHASES if name in phase_params(number)]
        meaning = (field.description or "").replace("|", "\\|").replace("<", "&lt;")
        rows.setdefault(group, []).append(
            f"| `{name}` | {kind} | `{json.dumps(field.default)}` | {'all' if len(used) == len(PHASES) else ' '.join(used) or 'none: the command'} | {meaning} |"
        )
    order = ["General", *[title for title in dict.fromkeys(_GROUPS.values()) if title in rows]]
    tables = "\n".join(
        f"## {title}\n\n| name | type | default | notebooks | meaning |\n|---|---|---|---|---|\n"
        + "\n".join(rows[title])
        + "\n"
        for title in order
    )
    return (
        "# Parameters\n\nGenerated from `swarmbook/params/schema.py` by `tools/docs.py`; `swarmbook params` prints the same.\n"
        "A parameter file is flat YAML; a parameter that it does not name has its default.\n"
        "Unknown keys, wrong types, duplicates and contradicting values are all reported together, before anything is touched.\n\n"
        + tables
    )


def troubleshooting() -> str:
    """Render the page of every known failure: what it means, how to fix it, and the test that makes it happen."""
    head = (
        "# Troubleshooting\n\nGenerated from `swarmbook/base/failures.yaml` by `tools/docs.py`. A known error names its section here; `swarmbook explain NAME` prints\n"
        "it. A test causes each of these failures for real and checks its message.\n\n| failure | codes |\n|---|---|\n"
    )
    table = "\n".join(
        f"| [{failure.title}](#{failure.name}) | {', '.join(f'`{code}`' for code in failure.codes)} |"
        for failure in known()
    )
    parts = [
        f'<a id="{failure.name}"></a>\n## {failure.title}\n\n{failure.means}\n\n**Fix.** {failure.fix}\n\n*Test:* `{failure.test}`.\n'
        for failure in known()
    ]
    return f"{head}{table}\n\n" + "\n".join(parts)


PAGES = {
    "parameters.md": parameters,
    "troubleshooting.md": troubleshooting,
}

_LINK = re.compile(r"\]\(([^)\s]+)\)|<img src=\"([^\"]+)\"")


def _anchors(page: Path) -> set[str]:
    """Return what a link into a page may name: its headings as GitHub spells them, and ids."""
    text = page.read_text(encoding="utf-8")
    prose = re.sub(r"^```.*?^```", "", text, flags=re.MULTILINE | re.DOTALL)
    headings = re.findall(r"^#+ (.+)$", prose, flags=re.MULTILINE)
    slugs = {re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-") for heading in headings}
    return slugs | set(re.findall(r'id="([^"]+)"', text))


def broken_links() -> list[str]:
    """List the pages' relative links that lead to no file, or to no heading in it."""
    found = []
    for page in [*sorted(ROOT.glob("*.md")), *sorted(DOCS.rglob("*.md"))]:
        prose = re.sub(r"^```.*?^```|`[^`\n]*`", "", page.read_text(encoding="utf-8"), flags=re.MULTILINE | re.DOTALL)
        for link in (one or other for one, other in _LINK.findall(prose)):
            if re.match(r"[a-z][a-z0-9+.-]*:", link):
                continue
            name, _, anchor = link.partition("#")
            target = (page.parent / name).resolve() if name else page
            if not target.exists() or (anchor and target.suffix == ".md" and anchor not in _anchors(target)):
                found.append(f"{page.relative_to(ROOT)}: the link {link} leads nowhere")
    return found


def main(arguments: list[str]) -> int:
    """Write the pages, or report which are out of date."""
    stale = [
        name
        for name, page in PAGES.items()
        if not (DOCS / name).exists() or (DOCS / name).read_text(encoding="utf-8") != page()
    ]
    if "--check" in arguments:
        for name in stale:
            print(f"docs/{name} is out of date: python tools/docs.py")
        broken = broken_links()
        for line in broken:
            print(line)
        return 1 if stale or broken else 0
    for name in stale:
        (DOCS / name).write_text(PAGES[name](), encoding="utf-8")
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
