"""Collect logs from all nodes. Read-only."""

import concurrent.futures
import secrets as _random
import threading
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from importlib.resources import files
from pathlib import Path
from typing import Any

from swarmbook.agent.log_masking import mask_logged_statements
from swarmbook.base.codes import Code
from swarmbook.base.durations import parse_duration
from swarmbook.base.errors import SwarmbookError, UsageError
from swarmbook.base.files import write_atomic
from swarmbook.base.sanitize import sanitize_text
from swarmbook.base.secrets import mask
from swarmbook.book.book import Book
from swarmbook.components.galera.data import data_folder
from swarmbook.diagnosis.symptoms import Line, Section, pick_relevant_lines
from swarmbook.model.transcript import Transcript
from swarmbook.providers import provider_for
from swarmbook.ssh.commands import Script, lines, sh
from swarmbook.ssh.fleet import Fleet
from swarmbook.ssh.hosts import Host

_NODE_TIMEOUT_S = 30
_TOTAL_TIMEOUT_S = 45  # the overall timeout, including connecting
_MAX_FILE_BYTES = 512 * 1024  # the maximum size of one node's file
_TAIL_LINES = 400
_PROVIDER_TIMEOUT_S = 10
_POLL_S = 0.2
#: Limits on a node's output. The collection script stays below them, but a compromised node can ignore the script.
_MAX_OUTPUT_BYTES = 32 << 20
_MAX_SECTIONS = 300
_MAX_LINE_LENGTH = 8000
_MAX_NAME_LENGTH = 200
_TRUNCATION_NOTE = "[... {} characters omitted ...]"


@dataclass(frozen=True)
class NodeLogs:
    """The logs collected from one node.

    Args:
        size: The file's size in bytes.
        error: Why the logs are missing or incomplete; empty if they are complete.
    """

    node: str
    file: Path
    size: int
    error: str = ""
    answered: bool = True


@dataclass(frozen=True)
class CollectedLogs:
    """The logs collected from all nodes. ``lines`` holds the few log lines that best explain a failure."""

    folder: Path
    nodes: tuple[NodeLogs, ...]
    lines: tuple[Line, ...]
    seconds: float

    def to_json(self) -> dict[str, Any]:
        """Return the result as JSON data."""
        rows = [
            {"node": n.node, "file": str(n.file), "bytes": n.size, "answered": n.answered, "trouble": n.error}
            for n in self.nodes
        ]
        lines = [
            {"node": line.node, "source": line.source, "text": line.text, "times": line.times} for line in self.lines
        ]
        return {"folder": str(self.folder), "seconds": round(self.seconds, 3), "nodes": rows, "lines": lines}


def parse_since(text: str, now: datetime | None = None) -> datetime:
    """Parse an age (``90s``, ``30m``, ``2h``, ``1d``) or an ISO 8601 time, which is UTC unless it has an offset.

    Raises:
        UsageError: The text is neither.
    """
    try:
        if (age := parse_duration(text)) is not None:
            return (now or datetime.now(UTC)) - age
        parsed = datetime.fromisoformat(text.strip())
    except ValueError, OverflowError:
        raise UsageError(
            f"--since {text} is not a valid time",
            wanted="an age (90s, 30m, 2h, 1d) or a time (2026-11-25T02:57:37Z)",
            next="--since 2h",
        ) from None
    return parsed.astimezone(UTC) if parsed.tzinfo else parsed.replace(tzinfo=UTC)


def format_since(moment: datetime) -> str:
    """Format a time for comparison in :func:`symptoms.pick_relevant_lines`."""
    return moment.strftime("%Y-%m-%dT%H:%M:%S")


def _collection_script(book: Book, mark: str, since: datetime | None) -> Script:
    values = {
        "MARK": mark,
        "TAIL": str(_TAIL_LINES),
        "GALERA": book.params.mariadb_cluster_name,
        "DATA": data_folder(book.params),
        "SINCE": f"{since.timestamp():.0f}" if since else "",
    }
    names = ("MARK", "TAIL", "GALERA", "DATA", "SINCE")
    head = [sh("@!{name}=@{value}", name=Script(name), value=values[name]) for name in names]
    text = files("swarmbook.diagnosis").joinpath("logs.sh").read_text(encoding="utf-8")
    return lines(*head, Script(text))


def _split_sections(output: str, mark: str) -> list[Section]:
    """Mask the script's output, and split it into sections."""
    sections = []
    # Redact before truncating, so that no secret is cut in half and missed.
    for part in mask(sanitize_text(output)).split(f"{mark} ")[1 : _MAX_SECTIONS + 1]:
        head, _, text = part.partition("\n")
        name, _, command = head.partition("\t")
        command = command[:_MAX_LINE_LENGTH].replace("\t", "\n  ").strip()
        sections.append(Section(name[:_MAX_NAME_LENGTH], command, mask_logged_statements(_omit_long_lines(text))))
    return sections


def _omit_long_lines(text: str) -> str:
    """Put a placeholder in place of each log line that is too long to read or search.

    logs.sh applies the same filter, but a compromised node can bypass that script.
    """
    return "\n".join(
        line if len(line) <= _MAX_LINE_LENGTH else f"[a line of {len(line)} characters omitted]"
        for line in text.rstrip("\n").split("\n")
    )


def _render_log_file(node: str, sections: Sequence[Section], when: str) -> str:
    """Render one node's file: a table of contents, and then the sections.

    If the file would be too large, the longest sections are shortened first.
    """
    texts = [section.text for section in sections]
    size = sum(len(text.encode()) for text in texts)
    while texts and size > _MAX_FILE_BYTES * 9 // 10:
        longest = max(range(len(texts)), key=lambda index: len(texts[index]))
        text = texts[longest]
        keep = max(len(text) // 2 - 100, 400)
        texts[longest] = f"{text[: keep // 4]}\n{_TRUNCATION_NOTE.format(len(text) - keep)}\n{text[-(keep * 3 // 4) :]}"
        if len(texts[longest]) >= len(text):
            break
        size = sum(len(text.encode()) for text in texts)
    lines = [
        f"{node}, collected {when} by swarmbook",
        "",
        *(f"  {number:2} {section.name}" for number, section in enumerate(sections, 1)),
        "",
    ]
    for number, (section, text) in enumerate(zip(sections, texts), 1):
        title = f"==== {number} {section.name} "
        lines += [
            title + "=" * max(0, 110 - len(title)),
            *([f"$ {section.command}"] if section.command else []),
            text or "(nothing)",
            "",
        ]
    return "\n".join(lines)


def _fetch_logs(host: Host, script: Script, mark: str) -> tuple[list[Section], str]:
    output = host.run(script, check=False, timeout_s=_NODE_TIMEOUT_S, quiet=True, most=_MAX_OUTPUT_BYTES)
    sections = _split_sections(output.stdout, mark)
    if output.exit == 124:
        return sections, f"the output was still incomplete after {_NODE_TIMEOUT_S} s"
    if output.exit:
        return sections, f"the script exited with code {output.exit}: {mask(output.stderr.strip())[-300:]}"
    return sections, ""


def _machine_states(book: Book) -> dict[str, str]:
    """Ask the provider for the machines' states. On failure, the key ``""`` holds the reason."""
    states: dict[str, str] = {}

    def ask() -> None:
        try:
            states.update(provider_for(book).states())
        except Exception as error:  # catch every error, because logs are collected when something is already broken
            states[""] = (
                f"the query failed: {(mask(sanitize_text(str(error))) or type(error).__name__).splitlines()[0]}"
            )

    # Use a daemon thread with a timeout, because the provider itself may be hanging.
    thread = threading.Thread(target=ask, daemon=True)
    thread.start()
    thread.join(_PROVIDER_TIMEOUT_S)
    return dict(states) if not thread.is_alive() else {"": f"no answer within {_PROVIDER_TIMEOUT_S} s"}


def collect(
    book: Book,
    folder: Path,
    *,
    names: Sequence[str] = (),
    phase: str = "",
    since: datetime | None = None,
    fresh: datetime | None = None,
    stopped: Callable[[], bool] = lambda: False,
) -> CollectedLogs:
    """Collect logs from all nodes concurrently, and write a file for each node, even if the node is unresponsive.

    Args:
        book: The open book. Its connections are not used, because they may be broken.
        folder: Receives ``NODE.txt`` for each node.
        names: The nodes to include; by default all in the inventory and the parameters.
        phase: The number of the failed notebook. It selects the logs that are searched for relevant lines.
        since: Collect only the logs after this time.
        fresh: Lines before this time are not considered relevant.
        stopped: Polled during collection. Once it returns true, the logs received so far are written.

    Raises:
        UsageError: A name is not a node of the cluster.
        OSError: A file could not be written.
    """
    began = time.monotonic()
    inventory = {node.name: node for node in book.cluster.nodes}
    all_names = list(dict.fromkeys([*book.params.nodes, *inventory]))
    for name in names:
        if name not in all_names:
            raise UsageError(
                f"cluster {book.cluster.name} has no node named {name}",
                where=str(book.cluster.file),
                wanted=", ".join(all_names),
                next="swarmbook ls",
                code=Code.NODE_UNKNOWN,
            )
    chosen = [name for name in all_names if not names or name in names]
    mark = f"@@{_random.token_hex(8)}"
    script = _collection_script(book, mark, since)
    fleet = Fleet(book.cluster, [inventory[name] for name in chosen if name in inventory], Transcript())
    pool = concurrent.futures.ThreadPoolExecutor(max_workers=16)
    try:
        futures = {name: pool.submit(_fetch_logs, host, script, mark) for name, host in fleet.hosts.items()}
        while time.monotonic() - began < _TOTAL_TIMEOUT_S and not stopped():
            if not concurrent.futures.wait(futures.values(), timeout=_POLL_S).not_done:
                break
        answers = {
            name: _node_result(
                futures.get(name), "stopped by a signal" if stopped() else f"no answer within {_TOTAL_TIMEOUT_S} s"
            )
            for name in chosen
        }
    finally:
        pool.shutdown(wait=False, cancel_futures=True)
        fleet.close()  # also ends the threads that are still waiting for a response
    if any(not sections for sections, _ in answers.values()):
        states = _machine_states(book)
        for name, (sections, problem) in answers.items():
            if not sections:
                state = states.get(name) or states.get("") or "no such machine"
                answers[name] = (
                    [Section("node: does not answer", "", f"{problem}\nprovider status: {state}")],
                    problem,
                )
    when = datetime.now(UTC).strftime("%Y-%m-%d %H:%M:%S UTC")
    nodes = []
    for name, (sections, problem) in answers.items():
        unresponsive = sections[0].source == "node"
        if problem and not unresponsive:
            sections = [Section("node: incomplete response", "", problem), *sections]
        page = mask(sanitize_text(_render_log_file(name, sections, when)))
        write_atomic(folder / f"{name}.txt", page, mode=0o600)
        answers[name] = (sections, problem)
        nodes.append(
            NodeLogs(
                node=name,
                file=folder / f"{name}.txt",
                size=len(page.encode()),
                error=problem.splitlines()[0] if problem else "",
                answered=not unresponsive,
            )
        )
    lines = pick_relevant_lines(
        {name: sections for name, (sections, _) in answers.items()}, phase, format_since(fresh) if fresh else ""
    )
    return CollectedLogs(folder, tuple(nodes), tuple(lines), time.monotonic() - began)


def _node_result(
    future: concurrent.futures.Future[tuple[list[Section], str]] | None, timeout_message: str
) -> tuple[list[Section], str]:
    if future is None:
        return [], "the node is not in the cluster's inventory, because notebook 01 has not created it"
    if not future.done():
        return [], timeout_message
    error = future.exception()
    if error is None:
        sections, problem = future.result()
        return sections, problem or ("" if sections else "the node returned no output")
    if isinstance(error, SwarmbookError):
        return [], mask(
            f"{type(error).__name__}: {error.what}" + (f" ({error.seen.splitlines()[0]})" if error.seen else "")
        )
    return [], mask(sanitize_text(f"{type(error).__name__}: {error}"))
