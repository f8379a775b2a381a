"""Pick the relevant lines from the nodes' logs. Pure."""

import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass

from swarmbook.model.phases import PHASES

MAX_LINES = 12
# The maximum number of lines per log source and node, so that a noisy source does not hide the others.
_MAX_PER_SOURCE = 4
_MAX_LINE_LENGTH = 400


@dataclass(frozen=True)
class Section:
    """The output of one log source on one node.

    Args:
        name: The display name, such as ``engine: journal``. The word before the colon is the source.
    """

    name: str
    command: str
    text: str

    @property
    def source(self) -> str:
        return self.name.partition(":")[0]


@dataclass(frozen=True)
class Line:
    """A relevant log line and its origin. ``times`` counts the equivalent lines."""

    node: str
    source: str
    text: str
    times: int = 1

    def __str__(self) -> str:
        return f"{self.node}  {self.source}: {self.text}" + (f"  ({self.times} times)" if self.times > 1 else "")


#: The sources to search when no phase is given.
_EVERY_SOURCE = ("node", "galera", "consul", "swarm", "engine", "disk", "kernel", "system")
_SEVERE = re.compile(
    r"\[ERROR\]|\bERROR\b|FATAL|EMERG|[Pp]anic|level=(error|fatal)|No space left|[Oo]ut of memory|oom[-_]kill|Killed process|I/O error"
    r"|[Cc]onnection refused|[Pp]ermission denied|Access denied|address already in use|no such host|certificate (has|is|verify)"
    r"|unable to |[Cc]annot |Can't |[Ff]ailed (to|with)|Failed with result|Aborting|exit status|Rejected |\bFailed [0-9a-z]|non-zero exit|does not (answer|respond)|still no member|To continue without waiting|[1-9]\d* failures in a row|oom=true|^exit [1-9]|^[A-Za-z]+Error: "
)
_WARNING = re.compile(r"level=warn|\[WARN(ING)?\]|\bWARN\b|[Tt]imed? ?out|refused|\b(9[5-9]|100)%|[Ff]ailed")
#: Lines that look severe but explain nothing: transient startup messages, messages caused by the checks of phases 04
#: and 05, and systemd's failure reports, which omit the cause.
_TRANSIENT = re.compile(
    r"\[Warning\]|agent\.(http|client|anti_entropy|cache|auto_config)|announce: |pulling image failed|Failed with result|Failed to start|Main process exited|level=warn|\[WARN\]"
)
_NEARLY_FULL = re.compile(r"\b(9[5-9]|100)%")
#: Lines that also appear on a healthy node.
_NOISE = re.compile(
    r"level=info|level=debug|\[Note\]|\[INFO\]|\[DEBUG\]|\bDEBUG\b|SSL.*self-signed"
    r"|ip_vs|ipvs|IPVS|error reading the kernel parameter|set bridge default vlan|[Bb]ridge-nf-call|blkio|Could not load necessary modules|skip loading plugin|cri |failed to load cni|Neighbor entry already present|io_uring|innodb_use_native_aio|apparmor|not a swarm manager|cleaning up (?:after shim disconnected|dead shim)|failed-start\.log"
)
_TIME = re.compile(r"(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d:\d\d)[.,]?\d*(?:Z|[+-]\d\d:?\d\d)?\s*")
#: Prefixes to remove: journalctl's host and unit, and the timestamps that dockerd and MariaDB add.
_PREFIX = re.compile(
    r"^(?:[\w.-]+ [\w./@-]+\[\d+\]: )?(?:time=\"[^\"]*\" )?(?:\d{4}-\d\d-\d\d[T ]+\d?\d:\d\d:\d\d(?:[.,]\d+)?(?:Z|[+-]\d\d:?\d\d)?\s+)?(?:\d+ (?=\[))?"
)
#: The IDs at the end of the engine's swarm messages.
_TRAILING_IDS = re.compile(r"(?: (?:module|[\w-]+[.]?id|method|service|task|node|spanID|traceID)=\S+)+$")
_VARIABLE_PARTS = re.compile(r"[0-9a-f]{8,}|\d+|\s+")


def _severity(source: str, text: str) -> int:
    if source == "node":
        return 2
    if source in ("disk", "system"):
        return 2 if _NEARLY_FULL.search(text) else 0
    if _NOISE.search(text):
        return 0
    if _TRANSIENT.search(text):
        return 1
    if _SEVERE.search(text):
        return 2
    if _WARNING.search(text):
        return 1
    return 0


def pick_relevant_lines(
    collected: Mapping[str, Iterable[Section]], phase: str = "", since: str = "", most: int = MAX_LINES
) -> list[Line]:
    """Pick the most relevant lines from a phase's log sources.

    Errors are preferred to warnings, and a source's latest lines to its earlier ones. Lines that differ only in numbers
    and IDs are reported once per node.

    Args:
        collected: The sections, by node.
        phase: The number of the failed notebook; empty for all sources.
        since: Ignore lines before this UTC time, given as ``2026-11-25T02:57:37``. Lines without a time are kept.
        most: The maximum number of lines.
    """
    order = {source: at for at, source in enumerate(PHASES[phase].log_sources if phase in PHASES else _EVERY_SOURCE)}
    ranked: list[tuple[int, int, str, list[Line]]] = []
    reported: dict[str, str] = {}  # all managers log the same swarm events, so keep only the first manager's line
    for node, sections in collected.items():
        groups: dict[tuple[int, str, str], dict[str, Line]] = {}
        first_section: dict[tuple[str, str], str] = {}
        for section in sections:
            if section.source not in order:
                continue
            for raw in section.text.splitlines():
                time = _TIME.match(raw)
                if time and since and f"{time[1]}T{time[2]}" < since:
                    continue
                weight = _severity(section.source, raw)
                text = _TRAILING_IDS.sub("", _PREFIX.sub("", raw[time.end() :] if time else raw).strip())
                if not weight or not text:
                    continue
                key = _VARIABLE_PARTS.sub("#", text)
                if section.source == "swarm" and reported.setdefault(key, node) != node:
                    continue
                # The same line can appear in a log and in the log's saved copy, so report it from one section only.
                if first_section.setdefault((section.source, key), section.name) != section.name:
                    continue
                group = groups.setdefault((weight, section.source, section.name), {})
                # Reinsert the line, so that the lines are ordered by their last occurrence.
                before = group.pop(key, None)
                group[key] = Line(
                    node, section.name.partition(",")[0], text[:_MAX_LINE_LENGTH], (before.times if before else 0) + 1
                )
        for (weight, source, _), group_lines in groups.items():
            ranked.append((-weight, order[source], node, list(group_lines.values())[-_MAX_PER_SOURCE:]))
    ranked.sort(key=lambda entry: entry[:3])
    has_errors = any(weight == -2 for weight, *_ in ranked)  # omit warnings if there are errors
    return [line for weight, _, _, lines in ranked if weight == -2 or not has_errors for line in lines][:most]
