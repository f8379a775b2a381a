"""Generate the derived pages of docs/, and check the links of all pages.

``parameters.md`` comes from the schema, and ``troubleshooting.md`` from the known failures.

Usage: python tools/docs.py [--check]     (--check writes nothing, and exits with 1 for a stale page or a broken link)
"""

import json
import re
import sys
from pathlib import Path
from typing import Literal, get_args, get_origin

from swarmbook.base.catalog import catalog_entries
from swarmbook.params import Params
from swarmbook.params.groups import ARGUMENTS_HEADING, COMMON_HEADING, parameters_by_heading

ROOT = Path(__file__).resolve().parents[1]
DOCS = ROOT / "docs"

_INTRODUCTIONS = {
    COMMON_HEADING: "Most clusters need only these.\n\n",
    ARGUMENTS_HEADING: "Commands set these from their options, so leave them out of parameter files.\n"
    "Give them with `-p` to `run` or `plan --for`, or set them in a notebook.\n\n",
}


def parameters() -> str:
    """Render the page of every parameter, with its default and description."""
    rows: dict[str, list[str]] = {}
    for group, name in ((heading, name) for heading, names in parameters_by_heading().items() for name in names):
        field = Params.model_fields[name]
        text = (field.description or "").replace("|", "\\|").replace("<", "&lt;")
        choices = get_args(field.annotation) if get_origin(field.annotation) is Literal else ()
        if not all(re.search(rf"(?<![\w-]){re.escape(choice)}(?![\w-])", text) for choice in choices if choice):
            text += f". Values: {', '.join(f'`{choice}`' for choice in choices)}"
        rows.setdefault(group, []).append(f"| `{name}` | `{json.dumps(field.default)}` | {text} |")
    tables = "\n".join(
        f"## {title}\n\n{_INTRODUCTIONS.get(title, '')}| Name | Default | Description |\n|---|---|---|\n"
        + "\n".join(rows[title])
        + "\n"
        for title in rows
    )
    return (
        "<!-- Generated from swarmbook/params/schema.py by tools/docs.py. -->\n# Parameters\n\n"
        "A parameter file is a flat YAML mapping. Omitted parameters have their defaults.\n"
        "`swarmbook params WORD` searches them, and also shows each parameter's type and the notebooks that use it.\n\n"
        + tables
    )


def troubleshooting() -> str:
    """Render the page of every known failure. A failure whose error gives the whole fix gets only a table row."""
    head = (
        "<!-- Generated from swarmbook/base/failures.yaml by tools/docs.py. -->\n# Troubleshooting\n\n"
        "Search this page for your error, or run the `swarmbook explain` command that the error prints.\n"
        "After a fix, repeat the command that failed. `PARAMS` stands for your parameter file.\n\n"
    )
    sections = []
    rows = []
    for failure in catalog_entries():
        codes = ", ".join(f"`{code}`" for code in failure.codes)
        if failure.fix:
            sections.append(
                f'<a id="{failure.name}"></a>\n## {failure.title}\n\n{codes}: {failure.means}\n\n**Fix.** {failure.fix}\n'
            )
        else:
            rows.append(f"| {codes} | {failure.title} |\n")
    table = (
        "## Other errors\n\nThese errors print their cause and their whole fix, in the lines `means` and `next`.\n\n"
        "| Code | Problem |\n|---|---|\n" + "".join(rows)
    )
    return head + "\n".join([*sections, table])


PAGES = {
    "parameters.md": parameters,
    "troubleshooting.md": troubleshooting,
}

_LINK = re.compile(r"\]\(([^)\s]+)\)|<img src=\"([^\"]+)\"")


def anchors_of(page: Path) -> set[str]:
    """Return a page's link anchors: its headings as GitHub converts them, and explicit IDs."""
    text = page.read_text(encoding="utf-8")
    prose = re.sub(r"^```.*?^```", "", text, flags=re.MULTILINE | re.DOTALL)
    headings = re.findall(r"^#+ (.+)$", prose, flags=re.MULTILINE)
    slugs = {re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-") for heading in headings}
    return slugs | set(re.findall(r'id="([^"]+)"', text))


def broken_links() -> list[str]:
    """List the pages' relative links whose file or heading does not exist."""
    broken = []
    for page in [*sorted(ROOT.glob("*.md")), *sorted(DOCS.rglob("*.md"))]:
        prose = re.sub(r"^```.*?^```|`[^`\n]*`", "", page.read_text(encoding="utf-8"), flags=re.MULTILINE | re.DOTALL)
        for link in (one or other for one, other in _LINK.findall(prose)):
            if re.match(r"[a-z][a-z0-9+.-]*:", link):
                continue
            name, _, anchor = link.partition("#")
            target = (page.parent / name).resolve() if name else page
            if not target.exists() or (anchor and target.suffix == ".md" and anchor not in anchors_of(target)):
                broken.append(f"{page.relative_to(ROOT)}: broken link: {link}")
    return broken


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
