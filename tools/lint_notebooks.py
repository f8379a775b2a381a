"""Check that the committed notebooks follow the project's notebook conventions.

Usage: python tools/lint_notebooks.py [--parameters] [NOTEBOOK ...]     (default: notebooks/*.ipynb; exit 1 on findings)

With --parameters, the parameters cells are first regenerated from swarmbook.params.
"""

import ast
import contextlib
import json
import pkgutil
import re
import sys
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from swarmbook.model.phases import PHASES
from swarmbook.params import Params, phase_params

ROOT = Path(__file__).resolve().parents[1]
INTRODUCTION_TOPICS = ("What it does", "What it can break", "How to undo it", "How long it takes")
MAX_STEP_LINES = 3
#: JupyterLab shows only the first line of a collapsed cell.
PARAMETERS_LABEL = "# Parameters (click to show)"
_CELL_ID = re.compile(r"^[A-Za-z0-9_-]{1,64}$")
_LINK = re.compile(r"\]\(([^)\s]+)\)")


@dataclass(frozen=True)
class Finding:
    """One violation of the notebook conventions."""

    path: Path
    cell: int | None
    what: str

    def __str__(self) -> str:
        path = self.path.relative_to(ROOT) if self.path.is_relative_to(ROOT) else self.path
        return f"{path}: {f'cell {self.cell}: ' if self.cell is not None else ''}{self.what}"


@dataclass(frozen=True)
class Cell:
    """A cell and its number, counted from 1."""

    number: int
    kind: str
    source: str
    tags: tuple[str, ...]
    collapsed: bool = False


def lint(path: Path) -> list[Finding]:
    """List everything that is wrong with one notebook."""
    try:
        data = json.loads(path.read_text(encoding="utf-8"))
        cells = [_parse_cell(number, cell) for number, cell in enumerate(data["cells"], 1)]
    except (OSError, ValueError, KeyError, TypeError, AttributeError) as error:
        return [Finding(path, None, f"not a notebook: {error!r}")]
    phase = path.stem[:2]
    if phase not in PHASES or path.name != PHASES[phase].file:
        return [
            Finding(path, None, "unknown phase: the file name must match an NN_NAME.ipynb in swarmbook.model.phases")
        ]
    if not cells:
        return [Finding(path, None, "empty")]
    findings = [
        *_check_format(data, cells),
        *_check_introduction(cells[0]),
        *_check_parameters(phase, cells),
        *_check_code_cells(cells),
        *_check_shadowed_parameters(phase, cells),
        *_check_steps(phase, cells),
        *_check_explore_cells(cells),
        *_check_conclusion(cells),
        *_check_links(path, cells),
        *_check_spelling(cells),
    ]
    return [Finding(path, number, what) for number, what in findings]


def parameter_line(name: str) -> str:
    """Return a parameter's line as it must appear in a parameters cell."""
    field = Params.model_fields[name]
    default = json.dumps(field.default) if isinstance(field.default, (str, list)) else repr(field.default)
    optional = " | None" if field.default is None else ""
    return f"{name}: {_annotation(field.annotation)}{optional} = {default}  # {field.description}"


def _annotation(annotation: Any) -> str:
    for kind in ("list", "bool", "float", "int"):
        if re.search(rf"\b{kind}\b", str(annotation)):
            return "list[str]" if kind == "list" else kind
    return "str"


def _parse_cell(number: int, cell: dict[str, Any]) -> Cell:
    source = cell["source"]
    return Cell(
        number,
        cell["cell_type"],
        source if isinstance(source, str) else "".join(source),
        tuple(cell["metadata"].get("tags", ())),
        bool(cell["metadata"].get("jupyter", {}).get("source_hidden")),
    )


Findings = Iterator[tuple["int | None", str]]


def _check_format(data: dict[str, Any], cells: list[Cell]) -> Findings:
    version = f"{data.get('nbformat')}.{data.get('nbformat_minor')}"
    if version != "4.5":
        yield None, f"nbformat {version}, expected 4.5 (cells with ids)"
    seen: dict[str, int] = {}
    for cell, raw in zip(cells, data["cells"]):
        id = raw.get("id")
        if not isinstance(id, str) or not _CELL_ID.match(id):
            yield cell.number, "missing or invalid cell id"
        elif id in seen:
            yield cell.number, f"duplicate id {id!r}, also used by cell {seen[id]}"
        else:
            seen[id] = cell.number
        if raw.get("outputs") or raw.get("execution_count") is not None:
            yield (
                cell.number,
                "contains outputs or an execution count: clear them (jupyter nbconvert --clear-output --inplace)",
            )
        if "papermill" in raw["metadata"] or "execution" in raw["metadata"]:
            yield cell.number, "contains execution metadata"
    if "papermill" in data.get("metadata", {}):
        yield None, "contains papermill metadata"


def _check_introduction(cell: Cell) -> Findings:
    if cell.kind != "markdown":
        yield (
            cell.number,
            "the first cell must be markdown: title, what it does, what it can break, how to undo it, how long it takes",
        )
        return
    if len(_headings(cell, 1)) != 1:
        yield cell.number, f"{len(_headings(cell, 1))} H1 headings, expected exactly one"
    for words in INTRODUCTION_TOPICS:
        if words not in cell.source:
            yield cell.number, f"the introduction is missing “{words}”"


def _check_parameters(phase: str, cells: list[Cell]) -> Findings:
    tagged = [cell for cell in cells if "parameters" in cell.tags]
    if len(tagged) != 1 or tagged[0].kind != "code":
        yield (
            (tagged[1].number if tagged[1:] else None),
            f"{len(tagged)} cells tagged `parameters`, expected exactly one code cell",
        )
        return
    cell = tagged[0]
    if not cell.collapsed:
        yield (
            cell.number,
            'the parameters cell must be collapsed; add to its metadata: "jupyter": {"source_hidden": true}',
        )
    if not cell.source.startswith(f"{PARAMETERS_LABEL}\n"):
        yield cell.number, f"the parameters cell must start with the line: {PARAMETERS_LABEL}"
    try:
        body = ast.parse(cell.source).body
    except SyntaxError as error:
        yield cell.number, f"the parameters cell is not valid Python: {error.msg} in line {error.lineno}"
        return
    lines = cell.source.splitlines()
    actual = []
    for statement in body:
        line = lines[statement.lineno - 1]
        if (
            not isinstance(statement, ast.AnnAssign)
            or not isinstance(statement.target, ast.Name)
            or statement.value is None
        ):
            yield cell.number, f"expected `name: type = default  # help`, found: {line}"
            continue
        name = statement.target.id
        actual.append(name)
        if name not in Params.model_fields:
            continue
        field = Params.model_fields[name]
        try:
            same = ast.literal_eval(statement.value) == field.default
        except ValueError:
            same = False
        comment = line[statement.end_col_offset :].strip() if statement.end_lineno == statement.lineno else ""
        annotation = ast.unparse(statement.annotation).removesuffix(" | None").partition("[")[0]
        if (
            not same
            or comment != f"# {field.description}"
            or annotation != _annotation(field.annotation).partition("[")[0]
        ):
            yield cell.number, f"differs from the schema: {line}\n    expected: {parameter_line(name)}"
    expected = phase_params(phase)
    for name in [n for n in actual if n not in expected]:
        yield cell.number, f"{name} is not a parameter of phase {phase}"
    for name in [n for n in expected if n not in actual]:
        yield cell.number, f"missing: {parameter_line(name)}"
    if sorted(actual) == sorted(expected) and actual != expected:
        yield cell.number, f"not in the schema's order: {', '.join(expected)}"
    if any(c.kind == "code" for c in cells[: cell.number - 1]):
        yield cell.number, "the parameters cell must be the first code cell"
    following = next((c for c in cells[cell.number :] if c.kind == "code"), None)
    if following is None or "bootstrap" not in following.tags:
        yield (
            (following.number if following else None),
            "the code cell after the parameters must open the book and be tagged `bootstrap`",
        )


def _check_code_cells(cells: list[Cell]) -> Findings:
    for cell in cells:
        if cell.kind != "code":
            continue
        for line in cell.source.splitlines():
            if re.match(r"\s*(async\s+)?(def|class)\s", line):
                yield cell.number, f"functions and classes belong in the library: {line.strip()}"
            if re.match(r"\s*[!%]", line):
                yield cell.number, f"runs a shell command or a magic: {line.strip()}"
        if {"parameters", "bootstrap"} & set(cell.tags):
            continue
        if not cell.source.strip():
            yield cell.number, "is empty"
        if len(cell.source.strip().splitlines()) > MAX_STEP_LINES:
            yield (
                cell.number,
                f"{len(cell.source.strip().splitlines())} lines, expected at most {MAX_STEP_LINES}: move the logic into the library",
            )
        before = cells[cell.number - 2] if cell.number > 1 else None
        if before is None or before.kind != "markdown" or len(_headings(before, 2)) != 1:
            yield cell.number, "a step needs a markdown cell with exactly one H2 right before it"


def _check_shadowed_parameters(phase: str, cells: list[Cell]) -> Findings:
    """Find imported modules that shadow a parameter before the book is opened."""
    for cell in cells:
        for match in re.finditer(
            r"^from swarmbook\.phases import (.+)$", cell.source if cell.kind == "code" else "", re.MULTILINE
        ):
            for name in {name.strip() for name in match[1].split(",")} & set(phase_params(phase)):
                yield cell.number, f"imports {name}, which shadows a parameter of this notebook"


def _check_steps(phase: str, cells: list[Cell]) -> Findings:
    """Check that the cells call exactly the steps that the library lists for the phase. Plans rely on that list."""
    expected = [f"{step.function}(book)" for step in PHASES[phase].steps]
    actual = [
        cell.source.strip()
        for cell in cells
        if cell.kind == "code" and not {"parameters", "bootstrap"} & set(cell.tags)
    ]
    if list(map(_called_step, actual)) != list(map(_called_step, expected)):
        yield None, f"its steps are {', '.join(actual) or 'none'}; swarmbook.model.phases has {', '.join(expected)}"


def _called_step(source: str) -> object:
    """Return the step that a cell calls, under any of its names. For any other cell, return its source."""
    if call := re.fullmatch(r"([\w.]+)\.(\w+)\(book\)", source):
        for package in ("swarmbook.phases", "swarmbook"):
            with contextlib.suppress(ImportError, AttributeError, ValueError):
                return pkgutil.resolve_name(f"{package}.{call[1]}:{call[2]}")
    return source


def _check_explore_cells(cells: list[Cell]) -> Findings:
    """Check the tags, content and position of the optional ``explore``, ``inspect`` and ``state`` cells."""
    for cell in cells:
        if cell.kind == "markdown" and re.search(r"To look at.*\s+```sh", cell.source):
            yield cell.number, "a “To look at” command belongs in a code cell tagged `bootstrap` and `inspect`"
        if "inspect" in cell.tags and not re.search(r"explore\.(shell|sql|terminal)\(.*$", cell.source):
            yield cell.number, "an `inspect` cell must end with explore.shell, explore.sql or explore.terminal"
        if "state" in cell.tags and not cell.source.startswith("explore.table("):
            yield cell.number, "a `state` cell must call explore.table"
    code = [cell for cell in cells if cell.kind == "code" and not {"inspect", "state"} & set(cell.tags)]
    for cell, following in zip(code, [*code[1:], None]):
        if "explore" not in cell.tags:
            continue
        if "bootstrap" not in cell.tags:
            yield cell.number, "an `explore` cell needs the tag `bootstrap` too, or it is recorded as a step"
        if following is not None and not {"explore", "bootstrap"} & set(following.tags):
            yield cell.number, "`explore` cells belong after the last step"
        if not cell.source.strip().rpartition("\n")[2].startswith("explore."):
            yield cell.number, "an `explore` cell must end with a call into swarmbook.phases.explore"


def _check_conclusion(cells: list[Cell]) -> Findings:
    cell = cells[-1]
    if cell.kind != "markdown" or "Conclusion" not in _headings(cell, 2):
        yield cell.number, "the last cell must be markdown with “## Conclusion”"
    elif not re.search(r"\bNext\b[^\n]*\]\([^)\s]+\)", cell.source):
        yield cell.number, "the conclusion has no link on a line that says “Next”"


def _check_links(path: Path, cells: Iterable[Cell]) -> Findings:
    for cell in cells:
        if cell.kind != "markdown":
            continue
        for target in _LINK.findall("\n".join(_prose(cell))):
            file = target.partition("#")[0]
            if file and not re.match(r"[a-z][a-z0-9+.-]*:", target) and not (path.parent / file).exists():
                yield cell.number, f"broken link: {target}"


#: Product names, in their official spelling.
_PRODUCT_NAMES = (
    "MariaDB", "Galera", "Docker", "Consul", "Debian", "Ubuntu", "JupyterLab", "papermill", "SoftLayer", "OpenSSH", "GitHub", "VXLAN", "IPVS", "GPT", "LVM", "btrfs",
    "nbval", "systemd", "Python", "Jepsen", "HashiCorp",
)  # fmt: skip
_OFFICIAL_SPELLING = {name.lower(): name for name in _PRODUCT_NAMES}
_PRODUCT_NAME_PATTERN = re.compile(rf"(?<![\w./@-])({'|'.join(_PRODUCT_NAMES)})(?![\w/@-]|[.:]\w)", re.IGNORECASE)


def misspelt_product_names(line: str) -> list[str]:
    """List the product names in a line of prose that are not in their official spelling.

    Code, links and file names are ignored.
    """
    prose = re.sub(r"`[^`]*`|\]\([^)]*\)|https?://\S+|<[^>]*>", " ", line)
    right = {
        *_PRODUCT_NAMES,
        *(name[0].upper() + name[1:] for name in _PRODUCT_NAMES),
    }  # a lowercase name may be capitalized at the start of a sentence
    return [word for word in _PRODUCT_NAME_PATTERN.findall(prose) if word not in right]


def _check_spelling(cells: Iterable[Cell]) -> Findings:
    for cell in cells:
        for line in _prose(cell) if cell.kind == "markdown" else ():
            for word in misspelt_product_names(line):
                yield cell.number, f"{word} should be spelled {_OFFICIAL_SPELLING[word.lower()]}"


def _check_page(path: Path) -> Findings:
    cell = Cell(1, "markdown", path.read_text(encoding="utf-8"), ())
    # Allow lowercase product names, which the documentation uses as the names of commands and providers.
    yield from ((number, what) for number, what in _check_spelling([cell]) if not what.split()[0].islower())
    yield from _check_links(path, [cell])


def _prose(cell: Cell) -> Iterator[str]:
    """Yield the lines outside code fences, so that a `#` in a shell example is not read as a heading."""
    fenced = False
    for line in cell.source.splitlines():
        if line.lstrip().startswith(("```", "~~~")):
            fenced = not fenced
        elif not fenced:
            yield line


def _headings(cell: Cell, level: int) -> list[str]:
    mark = "#" * level + " "
    return [line[len(mark) :].strip() for line in _prose(cell) if line.startswith(mark)]


def write_parameters(path: Path) -> None:
    """Regenerate a notebook's parameters cell from the schema."""
    data = json.loads(path.read_text(encoding="utf-8"))
    source = "\n".join([PARAMETERS_LABEL, *map(parameter_line, phase_params(path.stem[:2]))])
    for cell in data["cells"]:
        if "parameters" in cell["metadata"].get("tags", []):
            cell["source"] = source.splitlines(keepends=True)
    path.write_text(json.dumps(data, indent=1, ensure_ascii=False) + "\n", encoding="utf-8")


def main(arguments: list[str]) -> int:
    """Lint the named notebooks, or all."""
    write = "--parameters" in arguments
    arguments = [argument for argument in arguments if argument != "--parameters"]
    paths = [Path(argument) for argument in arguments] or sorted((ROOT / "notebooks").glob("*.ipynb"))
    for path in paths if write else ():
        write_parameters(path)
    findings = [finding for path in paths for finding in lint(path)]
    if not arguments:
        present = {path.stem for path in paths}
        findings += [
            Finding(ROOT / "notebooks" / phase.file, None, "file not found")
            for phase in PHASES.values()
            if phase.file.removesuffix(".ipynb") not in present
        ]
        pages = [
            ROOT / "README.md",
            ROOT / "CONTRIBUTING.md",
            ROOT / "CHANGELOG.md",
            *sorted((ROOT / "docs").glob("*.md")),
            *sorted((ROOT / "docs" / "internals").glob("*.md")),
        ]
        findings += [Finding(page, None, what) for page in pages for _, what in _check_page(page)]
    for finding in findings:
        print(finding)
    return 1 if findings else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
