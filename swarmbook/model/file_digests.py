"""Hash a file so that all clones of a project get the same result."""

import contextlib
import hashlib
import json
import os
from pathlib import Path

_SIZE_PREFIX = "size:"


def content_digest(name: str, content: bytes) -> str:
    """Return a SHA-256 that ignores Windows line ends in text, and everything in a notebook that does not run."""
    if name.endswith(".ipynb"):
        with contextlib.suppress(ValueError, LookupError, TypeError, AttributeError, RecursionError):
            content = _notebook_code(content)
    if b"\0" not in content[:8000]:  # git's test for a text file
        content = content.replace(b"\r\n", b"\n")
    return hashlib.sha256(content).hexdigest()


def size_digest(size: int) -> str:
    """Return the substitute for the digest of a file that would take too long to read."""
    return f"{_SIZE_PREFIX}{size}"


def is_size_digest(digest: str) -> bool:
    """Tell whether a digest comes from :func:`size_digest`."""
    return digest.startswith(_SIZE_PREFIX)


def matches(path: Path, digest: str) -> bool:
    """Tell whether a file is readable and has this digest."""
    if not os.path.isfile(path):
        return False
    try:
        if is_size_digest(digest):
            return size_digest(path.stat().st_size) == digest
        return content_digest(path.name, path.read_bytes()) == digest
    except OSError:
        return False


def code_cells(content: bytes) -> list[tuple[str, list[str]]]:
    """Return the source and tags of each code cell in a notebook file, omitting blank cells."""
    cells = []
    for cell in json.loads(content)["cells"]:
        source = "".join(cell["source"])
        tags = sorted(cell["metadata"].get("tags", ()))
        if cell["cell_type"] == "code" and (source.strip() or tags):
            cells.append((source, tags))
    return cells


def _notebook_code(content: bytes) -> bytes:
    kernel = json.loads(content).get("metadata", {}).get("kernelspec", {}).get("name") or "python3"
    return json.dumps([kernel, code_cells(content)]).encode()
