"""Write docs/example/: notebooks 01 to 09 with their outputs, and the run's report, as Markdown.

Usage: python -m tools.example [RUN ...]

Without a run, builds a temporary lab. A given run must still have its cluster's folder, because the pages are searched
for that cluster's secrets. Of several runs, the first supplies the report.
"""

import argparse
import html
import os
import re
import shutil
import signal
import sys
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

from swarmbook.base.errors import SwarmbookError
from swarmbook.base.secrets import mask
from swarmbook.model import states
from swarmbook.model.record import Record
from swarmbook.record.audit import audit
from swarmbook.record.notebook_page import outputs_html
from swarmbook.record.notebooks import read_notebook
from swarmbook.record.reader import read_record
from swarmbook.record.report import report_html
from swarmbook.state.cluster import Cluster
from tools.example_markdown import Element, Page, collapsed, fenced, parse_html
from tools.lab import ROOT, Failed, interrupt, new_lab
from tools.pictures import draw_timeline

EXAMPLE = ROOT / "docs" / "example"
#: The only file of the example that is not generated.
INDEX = "README.md"
REQUIRED_NOTEBOOKS = ("01", "02", "03", "04", "05", "06", "07", "08", "09")
RUN_ORDER = ("01", "02", "03", "04", "05", "06", "07", "08", "09")
NEUTRAL_PROJECT = "/home/operator/swarmbook"
NEUTRAL_FACTS = {"user": "operator", "sudo_user": "operator", "signer": "operator", "hostname": "control-host"}

_MIRROR_VARIABLE = re.compile("proxy|index|registry|mirror", re.IGNORECASE)
#: The files under /etc that can name a proxy, or a registry or package mirror.
_MIRROR_FILES = ("docker/daemon.json", "apt/sources.list", "apt/sources.list.d/*", "apt/apt.conf.d/*", "pip.conf")
_URL_HOST = re.compile(r"https?://(?:[^/@\s]*@)?([\w.-]+)")
#: These hosts reveal nothing about the computer.
_PUBLIC_HOST = re.compile(r"localhost|127\.0\.0\.1|(.*\.)?(debian\.org|ubuntu\.com|docker\.com|docker\.io|pypi\.org)")


class Refused(Exception):
    """The example cannot be written."""


# -- the runs ----------------------------------------------------------------------------------------------------------


def project_of(record: Record) -> Path:
    """Return the project directory of a run, whose folder is PROJECT/runs/CLUSTER/TIME."""
    return record.folder.parents[2]


def require_signature(record: Record) -> str:
    """Audit a run, and describe its signature without the signer's name, which can include a host name."""
    report = audit(record.folder, project_of(record))
    if report.exit_code:
        raise Refused(f"{record.folder} fails its audit: {report.finding}")
    fingerprints = re.findall(r"SHA256:[\w+/]+", report.signature)
    return f"by the key {fingerprints[0]}"


def find_notebooks(records: Sequence[Record]) -> list[Path]:
    """Return the executed notebooks in reading order, each from the first run that has it."""
    notebooks: dict[str, Path] = {}
    for record in records:
        if record.status != states.COMPLETED:
            raise Refused(f"{record.folder} did not complete: {record.status}")
        for chapter in record.reached:
            notebooks.setdefault(chapter.number, record.folder / chapter.notebook)
    if missing := [number for number in REQUIRED_NOTEBOOKS if number not in notebooks]:
        raise Refused(f"these notebooks were not run: {', '.join(missing)}")
    return [notebooks[number] for number in RUN_ORDER if number in notebooks]


# -- the pages ---------------------------------------------------------------------------------------------------------


def render_notebook(notebook: Any, page: Page, included: Sequence[str]) -> str:
    """Render an executed notebook. ``included`` has the names of the example's pages."""
    blocks = []
    for cell in notebook.cells:
        tags = cell.metadata.get("tags", [])
        if cell.cell_type == "markdown":
            blocks.append(_move_links(cell.source, included))
        elif "parameters" in tags:
            blocks.append(collapsed("Parameters", fenced("python", cell.source)))
        elif "injected-parameters" in tags:
            blocks.append(collapsed("Parameters of this run", fenced("python", cell.source)))
        elif cell.cell_type == "code" and cell.source.strip():
            blocks.append(fenced("python", cell.source))
            blocks.append(page.convert(parse_html(outputs_html(cell.outputs))))
    return "\n\n".join(filter(None, blocks))


def _move_links(markdown: str, included: Sequence[str]) -> str:
    """Adapt the relative links of a text in notebooks/ to docs/example/."""

    def move(link: re.Match[str]) -> str:
        target = link[1]
        name = target.removesuffix(".ipynb")
        if name in included:
            return f"]({name}.md"
        return f"]({os.path.relpath(ROOT / 'notebooks' / target, EXAMPLE)}"

    return re.sub(r"\]\((?!\w+:)([^)#\s]+)", move, markdown)


def render_report(record: Record, page: Page, signature: str) -> str:
    """Render a run's report, with neutral names for the people and the computer."""
    facts = {name: NEUTRAL_FACTS.get(name, value) for name, value in record.facts.items()}
    neutral = replace(record, facts=facts)
    approvals = tuple(replace(approval, by=neutral.operator) for approval in record.approvals)
    document = parse_html(report_html(replace(neutral, approvals=approvals), signature=signature))
    blocks = [page.convert(next(document.find_all("header")))]
    for section in document.find_all("section"):
        name = section.attributes["id"]
        # The report's own timeline and topology are drawn by its style sheet.
        if name == "timeline":
            blocks += ["## Timeline", page.add_picture(draw_timeline(record), "Each host's commands over time")]
        elif name not in ("topology", "difference"):
            section.children = [child for child in section.children if not _links_to_notebook(child)]
            blocks.append(page.convert(section))
    return "\n\n".join(blocks)


def _links_to_notebook(node: Element | str) -> bool:
    if isinstance(node, str) or node.tag != "p":
        return False
    return any(link.text().endswith(".ipynb") for link in node.find_all("a"))


def _add_navigation(markdown: str, names: Sequence[str]) -> str:
    """Add a note and links to all pages below the title, and repeat the links at the end."""
    title, _, body = markdown.partition("\n")
    links = " · ".join(f"[{name.partition('_')[0]}]({name}.md)" for name in names)
    note = f"> This page is an [edited copy]({INDEX}) from a real run. Pages: {links}"
    return f"{title}\n\n{note}\n{body}\n\nPages: {links}\n"


def render_files(notebooks: Sequence[Path], record: Record, signature: str) -> dict[str, str]:
    """Return the text of each generated file, by its path in the example."""
    names = [*(path.stem for path in notebooks), "report"]
    files = {}
    for path in notebooks:
        page = Page(path.stem)
        files[f"{page.name}.md"] = _add_navigation(render_notebook(read_notebook(path), page, names), names)
        files.update(page.pictures)
    page = Page("report")
    files["report.md"] = _add_navigation(render_report(record, page, signature), names)
    return files | page.pictures


# -- private details ---------------------------------------------------------------------------------------------------


def replace_paths(text: str, folders: Iterable[Path]) -> str:
    """Replace each of the folders with the neutral project directory."""
    longest_first = sorted(map(str, folders), key=len, reverse=True)
    choices = "|".join(map(re.escape, longest_first))
    return re.sub(rf"(?<![\w.-])(?:{choices})(?![\w-])", NEUTRAL_PROJECT, text)


def mirror_hosts(environment: Mapping[str, str], etc: Path) -> set[str]:
    """Return the hosts of this computer's proxies, registry mirrors and package mirrors."""
    settings = [value for name, value in environment.items() if _MIRROR_VARIABLE.search(name)]
    for pattern in _MIRROR_FILES:
        files = [file for file in etc.glob(pattern) if file.is_file() and os.access(file, os.R_OK)]
        settings += [file.read_text("utf-8", "replace") for file in files]
    lines = [line for text in settings for line in text.splitlines() if not line.lstrip().startswith(("#", "//"))]
    hosts = {host for line in lines for host in _URL_HOST.findall(line)}
    return {host for host in hosts if not _PUBLIC_HOST.fullmatch(host)}


def private_details(records: Sequence[Record]) -> dict[str, str]:
    """Return each string that the example must not contain, with its description."""
    details = dict.fromkeys(mirror_hosts(os.environ, Path("/etc")), "a proxy or mirror")
    for folder in (ROOT, Path(sys.prefix), Path.home(), *map(project_of, records)):
        # The nodes have /root too.
        if folder not in (Path("/"), Path("/root")):
            details[str(folder)] = "a local path"
    for record in records:
        if hostname := record.facts.get("hostname"):
            details[hostname] = "the host name"
        registry, slash, _ = str(record.parameters.get("lab_base_image", "")).partition("/")
        if slash and re.search("[.:]", registry) and not _PUBLIC_HOST.fullmatch(registry):
            details[registry] = "a registry"
    return details


def register_secrets(record: Record) -> None:
    """Make the secrets of a run's cluster known to :func:`find_leaks`."""
    cluster = Cluster(record.cluster, project_of(record))
    if not any(cluster.secrets_folder.glob("*")):
        raise Refused(f"cannot search the pages for secrets, because {cluster.secrets_folder} is missing or empty")
    if os.environ.get("SWARMBOOK_MASK") == "off":
        raise Refused("cannot search the pages for secrets, because SWARMBOOK_MASK is off")
    cluster.register_secrets()


def find_leaks(files: Mapping[str, str], details: Mapping[str, str]) -> list[str]:
    """List the files that contain a registered secret or a private detail. Secrets are never quoted."""
    leaks = []
    for name, content in files.items():
        text = html.unescape(content).replace(NEUTRAL_PROJECT, "")
        if mask(text) != text:
            leaks.append(f"{name} contains a secret")
        for detail, description in details.items():
            if re.search(rf"(?<![\w-]){re.escape(detail)}(?![\w-])", text):
                leaks.append(f"{name} contains {description}: {detail}")
    return leaks


# -- the command -------------------------------------------------------------------------------------------------------


def write_example(runs: Sequence[Path], out: Path) -> None:
    """Replace the generated files in ``out``.

    Raises:
        Refused: A run is unsuitable, or the result is not fit to publish. Nothing was written.
    """
    records = [read_record(run.resolve()) for run in runs]
    notebooks = find_notebooks(records)
    signatures = [require_signature(record) for record in records]
    folders = {ROOT, *map(project_of, records)}
    rendered = render_files(notebooks, records[0], signatures[0])
    files = {name: replace_paths(text, folders) for name, text in rendered.items()}
    for record in records:
        register_secrets(record)
    if leaks := find_leaks(files, private_details(records)):
        raise Refused("\n".join(leaks))
    shutil.rmtree(out / "pictures", ignore_errors=True)
    for page in out.glob("[0-9][0-9]_*.md"):
        page.unlink()
    (out / "pictures").mkdir(parents=True)
    for name, text in files.items():
        (out / name).write_text(text, "utf-8")


def write_example_from_new_lab(out: Path) -> None:
    """Run the notebooks on a temporary lab, and convert the run before the lab's secrets are deleted."""
    with new_lab(3) as lab:
        lab.name = lab.name.replace("bench", "example")
        lab.params = lab.params.rename(lab.params.with_name("example.yaml"))
        lab.update_params(cluster=lab.name)
        print(f"running notebooks {', '.join(RUN_ORDER)} on a temporary lab", flush=True)
        lab.command("run", *(f"--only={number}" for number in RUN_ORDER))
        write_example([lab.newest], out)


def main(arguments: list[str]) -> int:
    """Write the example, and return the exit code."""
    parser = argparse.ArgumentParser(prog="make example", description=__doc__)
    parser.add_argument("runs", type=Path, nargs="*", metavar="RUN", help="run directories to convert")
    parser.add_argument("--out", type=Path, default=EXAMPLE)
    options = parser.parse_args(arguments)
    try:
        if options.runs:
            write_example(options.runs, options.out)
        else:
            write_example_from_new_lab(options.out)
    except (Refused, Failed, SwarmbookError) as error:
        print(error, "the example was not written", sep="\n", file=sys.stderr)
        return 1
    print(f"wrote {options.out}")
    return 0


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, interrupt)
    sys.exit(main(sys.argv[1:]))
