"""Search for secret test values in all the encodings in which they could leak."""

import base64
import html
import json
import urllib.parse
from collections.abc import Iterable, Mapping
from pathlib import Path


def encodings(value: str) -> list[str]:
    """Return the forms in which a value could leak.

    These are the plain value, hex, base64 at three alignments, and the value escaped for URLs, HTML, JSON and nested
    JSON.
    """
    data = value.encode()
    found = [
        value,
        data.hex(),
        data.hex().upper(),
        urllib.parse.quote(value, safe=""),
        html.escape(value),
        json.dumps(value)[1:-1],
    ]
    found.append(json.dumps(found[-1])[1:-1])
    for shift in range(3):
        found.append(base64.b64encode(b"?" * shift + data).decode()[4 if shift else 0 :].rstrip("=")[:-2])
    return list(dict.fromkeys(found))


def search(canaries: Iterable[str], places: Mapping[str, bytes]) -> set[tuple[str, str]]:
    """Search named contents, such as files, for the secret test values. Return the value and name of each match."""
    forms = [(canary, form.encode()) for canary in canaries for form in encodings(canary)]
    return {(canary, place) for place, content in places.items() for canary, form in forms if form in content}


def files_below(folder: Path) -> dict[str, bytes]:
    """Return the content of every file under a folder, by relative path."""
    return {
        path.relative_to(folder).as_posix(): path.read_bytes() for path in sorted(folder.rglob("*")) if path.is_file()
    }
