"""Read user-supplied files: decode them, convert line endings, and enforce the size limits."""

import codecs
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import yaml

from swarmbook.base.text import truncate

MAX_BYTES = 256 << 10
MAX_DEPTH = 100
_MAX_VALUES = 5_000
_MAX_ENTRIES = 10_000
_MAX_LISTED_ITEMS = 30
#: The encoding for each byte order mark. UTF-32 comes first, because its little-endian mark starts with the UTF-16
#: mark.
_ENCODINGS = {
    "utf-32": (codecs.BOM_UTF32_LE, codecs.BOM_UTF32_BE),
    "utf-16": (codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE),
}


@dataclass(frozen=True, order=True)
class Problem:
    """An error in a line of a file, and its fix. Line 0 means the whole file."""

    line: int
    what: str
    fix: str

    def __str__(self) -> str:
        return f"{f'line {self.line}: ' if self.line else ''}{self.what}\n    fix: {self.fix}"


class BadInput(ValueError):
    """A problem that stops the reading of a file. The caller converts it to an error that names the file."""

    def __init__(self, line: int, what: str, fix: str, key: str = "") -> None:
        self.problem = Problem(line, what, fix)
        self.key = key
        super().__init__(str(self.problem))


def join_truncated(items: Sequence[object], separator: str = "\n") -> str:
    """Join items for a message of bounded length, and count the items that are left out."""
    shown = []
    for item in items[:_MAX_LISTED_ITEMS]:
        first_lines = str(item).split("\n")[:2]
        shown.append("\n".join(truncate(line, 400) for line in first_lines))
    more = len(items) - len(shown)
    return separator.join([*shown, f"and {more:,} more"] if more else shown)


def decode_text(data: bytes, errors: str = "strict") -> str:
    """Decode UTF-8, or the encoding that a byte order mark declares.

    Raises:
        BadInput: The data has another encoding.
    """
    encoding = next((name for name, marks in _ENCODINGS.items() if data.startswith(marks)), "utf-8-sig")
    try:
        return data.decode(encoding, errors)
    except UnicodeDecodeError as error:
        line = error.object.count(b"\n", 0, error.start) + 1
        raise BadInput(line, "the file is not UTF-8", "save it as UTF-8") from None


def read_input(path: Path, max_bytes: int = MAX_BYTES, *, errors: str = "strict") -> str:
    """Read and decode a text file, and convert its line endings. ``errors`` is as for :meth:`bytes.decode`.

    Raises:
        OSError: The file cannot be read.
        BadInput: The file is too large, is not text, or has an unsupported encoding.
    """
    with path.open("rb") as stream:
        data = stream.read(max_bytes + 1)
    if len(data) > max_bytes:
        raise BadInput(0, f"the file is larger than {max_bytes >> 10:,} KiB", "check the path, or shorten the file")
    text = decode_text(data, errors)
    if "\0" in text:
        raise BadInput(0, "the file is not text", "save it as UTF-8 text")
    return text.replace("\r\n", "\n").replace("\r", "\n")


def compose_yaml(
    text: str, max_values: int = _MAX_VALUES, loader: Any = yaml.SafeLoader, max_entries: int = _MAX_ENTRIES
) -> Any:
    """Parse YAML into nodes, after checking the size and depth that the document has once its aliases are expanded.

    Raises:
        yaml.YAMLError: The text is not YAML.
        BadInput: A limit is exceeded; ``key`` is the top-level key at which that happens.
    """
    # Maps each anchor to the number of values and the nesting depth that an alias to it expands to.
    anchors: dict[str, tuple[int, int]] = {}
    # One tuple per open collection: its anchor, `values` and `deepest` as they were when it opened, and the amount that
    # each child adds to `entries`.
    stack: list[tuple[str, int, int, float]] = []
    # The number of entries in each open collection. In a mapping, a key and its value each add 0.5.
    entries: list[float] = []
    values = deepest = 0
    key = ""
    for event in yaml.parse(text, Loader=loader):
        if stack and isinstance(event, yaml.NodeEvent):
            if len(stack) == 1 and entries[0] % 1 == 0:
                key = getattr(event, "value", "")
            entries[-1] += stack[-1][3]
        if isinstance(event, yaml.ScalarEvent):
            size = 1 + len(event.value) // 100
            values += size
            if event.anchor:
                anchors[event.anchor] = size, 0
        elif isinstance(event, yaml.AliasEvent):
            size, levels = anchors.get(str(event.anchor), (1, 0))
            values = values + size
            deepest = max(deepest, len(stack) + levels)
        elif isinstance(event, yaml.CollectionStartEvent):
            stack.append((event.anchor or "", values, deepest, 0.5 if isinstance(event, yaml.MappingStartEvent) else 1))
            entries.append(0)
            # An alias inside the collection that it refers to would nest endlessly. To reject such an alias, give the
            # anchor the maximum depth until the collection is closed.
            anchors[event.anchor or ""] = 1, MAX_DEPTH
            values = values + 1
            deepest = len(stack)
        elif isinstance(event, yaml.CollectionEndEvent):
            anchor, before, outer, _ = stack.pop()
            entries.pop()
            anchors[anchor] = values - before, deepest - len(stack)
            deepest = max(deepest, outer)
        if deepest > MAX_DEPTH:
            what = f"nested more than {MAX_DEPTH} levels deep"
            fix = "remove the extra levels"
        elif values > max_values:
            what = f"more than {max_values:,} values, with aliases expanded"
            fix = "remove values or aliases"
        elif entries and entries[-1] > max_entries:
            what = f"more than {max_entries:,} entries in one list or mapping"
            fix = "keep only the entries that you need"
        else:
            continue
        raise BadInput(event.start_mark.line + 1 if event.start_mark else 0, what, fix, key)
    return yaml.compose(text, Loader=loader)
