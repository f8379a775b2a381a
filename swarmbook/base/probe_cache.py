"""A short-lived cache of probe results that the kernels of one run share."""

import contextlib
import hashlib
import json
import os
import shutil
import threading
import time
from pathlib import Path
from typing import Any

#: The environment variable that names the cache folder, which the kernels of one run share. If the variable is unset,
#: nothing is cached.
CACHE_FOLDER_VARIABLE = "SWARMBOOK_LATELY"
#: Seconds for which a result is valid.
_TTL_S = 10.0
_LAST_CHANGE_FILE = "changed"


def enabled() -> bool:
    """Tell whether the cache is enabled for this process."""
    return _folder() is not None


def get(key: str) -> Any:
    """Return the cached result for a key, or None if it is missing or no longer valid."""
    if (folder := _folder()) is None or (entry := _read(folder / _file_name(key))) is None:
        return None
    changed = _read(folder / _LAST_CHANGE_FILE) or {"asked": 0.0}
    return entry["answer"] if entry["asked"] > max(changed["asked"], time.monotonic() - _TTL_S) else None


def put(key: str, asked: float, answer: Any) -> None:
    """Cache a JSON-serializable result.

    ``asked`` is the time at which the probe started, on the monotonic clock, which all local processes share.
    """
    if (folder := _folder()) is not None:
        # Ignore write errors, such as a full disk. The next caller then runs the probe again.
        with contextlib.suppress(OSError):
            _write(folder / _file_name(key), {"asked": asked, "answer": answer})


def invalidate() -> None:
    """Invalidate the results of all probes that started before now. Call this after a change."""
    if (folder := _folder()) is not None:
        try:
            _write(folder / _LAST_CHANGE_FILE, {"asked": time.monotonic()})
        except OSError:
            # The time of the change cannot be written, so disable the cache by removing its folder. Removal works even
            # on a full disk.
            shutil.rmtree(folder, ignore_errors=True)


def _folder() -> Path | None:
    folder = os.environ.get(CACHE_FOLDER_VARIABLE)
    return Path(folder) if folder else None


def _file_name(key: str) -> str:
    return hashlib.sha256(key.encode()).hexdigest()


def _read(file: Path) -> dict[str, Any] | None:
    try:
        return dict(json.loads(file.read_text(encoding="utf-8")))
    except FileNotFoundError:
        return None


def _write(file: Path, data: dict[str, Any]) -> None:
    temporary = file.with_name(f"{file.name}-{os.getpid()}-{threading.get_ident()}")
    temporary.write_text(json.dumps(data), encoding="utf-8")
    temporary.replace(file)
