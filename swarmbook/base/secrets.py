"""Resolve secret references, store the values, and mask them in output.

A parameter holds a reference to a secret, never the secret itself:

``generate``   generated once and stored in the cluster's folder, with mode 0600
``env:NAME``   an environment variable of the process that runs the book
``file:PATH``  the first line of a file

A secret is read as UTF-8 in every locale, and used unchanged up to the end of the line.
"""

from __future__ import annotations

import base64
import contextlib
import os
import re
import secrets as _random
import string
import threading
import time
import uuid
from collections.abc import Callable, Iterable, Iterator, Mapping
from pathlib import Path
from typing import Any

from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError
from swarmbook.base.files import write_private
from swarmbook.base.redaction import MASK, SecretFinder, encoded_forms, pem_fragments
from swarmbook.base.secret_policy import MIN_SECRET_LENGTH, rejection_reason

__all__ = [
    "MASK",
    "REFERENCE_PATTERN",
    "Secret",
    "StreamMask",
    "can_mask",
    "exempt_names",
    "gossip_key",
    "mask",
    "mask_data",
    "may_contain_secret",
    "password",
    "register",
    "register_references",
    "resolve",
    "resolve_existing",
    "token",
    "watch_cluster_folder",
]

#: The pattern of a reference, in pydantic's regular expression syntax.
REFERENCE_PATTERN = r"^(generate|env:[A-Za-z_][A-Za-z0-9_]*|file:[^\p{C}\p{Zl}\p{Zp}]+)$"
_EXTERNAL_REFERENCE = re.compile(r"(env|file):(.+)")
_MIN_MASKED_LENGTH = 6
_MAX_SECRET_BYTES = 64 << 10
_registered_secrets: set[str] = set()
_exempt_names: set[str] = set()
_finder = SecretFinder()
_values_in_finder = set[str]()
_watched: dict[Path, dict[str, tuple[int, int]]] = {}
_folder_mtimes: dict[Path, int] = {}
_lock = threading.RLock()
#: A folder whose mtime is this recent is always scanned again, because a second change may get the same mtime.
_RECENT_CHANGE_NS = 100_000_000


class Secret:
    """A secret value. ``str``, ``repr`` and f-strings show a mask instead of the value."""

    __slots__ = ("_value", "name")

    def __init__(self, name: str, value: str) -> None:
        self.name = name
        self._value = value
        register(value)

    def reveal(self) -> str:
        """Return the value. Call this only where the value must be sent."""
        return self._value

    def __repr__(self) -> str:
        return f"Secret({self.name!r}, {MASK})"

    def __str__(self) -> str:
        return MASK

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Secret) and _random.compare_digest(self._value.encode(), other._value.encode())

    __hash__ = None  # type: ignore[assignment]

    def __reduce__(self):  # type: ignore[no-untyped-def]
        raise TypeError("a Secret is not pickled")


def register(value: str) -> None:
    """Register a secret, so that :func:`mask` hides it in all of its encoded forms.

    For a PEM private key, fragments of the key are masked too.
    """
    for form in (value, value.strip()):  # some programs strip whitespace from a secret before printing it
        if len(form) >= _MIN_MASKED_LENGTH:  # short values are not masked, because they could match ordinary words
            with _lock:
                _registered_secrets.add(form)


def can_mask(value: str) -> bool:
    """Tell whether :func:`mask` hides a value once it is registered."""
    return len(value) >= _MIN_MASKED_LENGTH and value not in _exempt_names


def register_references(values: object, cwd: Path | None = None) -> None:
    """Register the values of all ``env:NAME`` and ``file:PATH`` references in nested parameters.

    Args:
        values: The parameters. Unresolvable references are skipped; the step that needs one reports it.
        cwd: A second base for relative paths, in addition to the working directory.
    """
    if isinstance(values, Mapping):
        values = list(values.values())
    if isinstance(values, (list, tuple)):
        for value in values:
            register_references(value, cwd)
    elif isinstance(values, str) and (match := _EXTERNAL_REFERENCE.fullmatch(values)):
        places = {match[2]}
        if match[1] == "file":
            # Skip pipes and devices, because reading them could block or consume the notebook's input.
            path = os.path.expanduser(match[2])
            places = set(filter(os.path.isfile, (path, os.path.join(cwd or "", path))))
        for place in places:
            with contextlib.suppress(OSError, ValueError):
                register(_read_reference(match[1], place))


def watch_cluster_folder(cluster: Path) -> None:
    """Register all current and future secrets and private keys in a cluster's folder, which need not exist yet."""
    with _lock:
        for folder in (cluster, cluster / "secrets", cluster / "pki"):
            _watched.setdefault(folder, {})
        _scan_watched_folders()


def _scan_watched_folders() -> None:
    """Register new files in the watched folders. An unchanged folder costs one ``stat`` call."""
    folders = list(_watched)
    for folder in folders:
        files = _watched[folder]
        try:
            changed = os.stat(folder).st_mtime_ns
            if _folder_mtimes.get(folder) == changed:
                continue
            for entry in os.scandir(folder):
                if folder.name == "pki" and entry.is_dir():  # include subfolders, because each CA has its own
                    if (below := Path(entry.path)) not in _watched:
                        _watched[below] = {}
                        folders.append(below)
                    continue
                is_secret = folder.name == "secrets" or entry.name == "id_ed25519" or entry.name.endswith(".key")
                if not is_secret or entry.name.startswith(".") or not entry.is_file():
                    continue
                state = entry.stat()
                if files.get(entry.path) != (state.st_mtime_ns, state.st_size):
                    files[entry.path] = state.st_mtime_ns, state.st_size
                    # A binary file holds no secret, so skip it and continue the scan.
                    with contextlib.suppress(ValueError):
                        register(Path(entry.path).read_text(encoding="utf-8").strip())
        except OSError:  # the folder does not exist yet, or is being removed
            continue
        if time.time_ns() - changed > _RECENT_CHANGE_NS:
            _folder_mtimes[folder] = changed


def _current_finder() -> SecretFinder | None:
    """Return the finder, updated with all registered secrets; None if masking is turned off."""
    # Tests turn masking off to prove that their search for leaked secrets works.
    if os.environ.get("SWARMBOOK_MASK") == "off":
        return None
    global _finder
    _scan_watched_folders()
    # Rebuild the finder if a secret was unregistered, which only tests do.
    if not _values_in_finder <= _registered_secrets:
        _finder = SecretFinder()
        _values_in_finder.clear()
    for value in _registered_secrets - _values_in_finder:
        pieces = pem_fragments(value)
        for piece in pieces:
            _finder.add(encoded_forms(piece) if len(piece) > 16 else {piece})
        if not pieces:
            _finder.add(encoded_forms(value))
            _finder.add_pieces(value)
        _values_in_finder.add(value)
    return _finder


def exempt_names(words: Iterable[str]) -> None:
    """Register names that are never masked, such as those of files, notebooks, nodes and keys.

    :func:`resolve` refuses a secret that equals such a name, but earlier versions allowed it. Masking that secret would
    also mask the name, and corrupt the run record. The names must not contain whitespace.
    """
    with _lock:
        _exempt_names.update(words)


def mask(text: str) -> str:
    """Mask every known secret in a text, except within a name that :func:`exempt_names` registered."""
    with _lock:
        finder = _current_finder()
        return finder.mask(text, _exempt_names) if finder else text


def mask_data(data: Any, *, keys: bool = True) -> Any:
    """Mask all strings in nested lists and mappings. With ``keys=False``, mapping keys are not masked."""
    with _lock:
        finder = _current_finder() if may_contain_secret(data, keys=keys) else None
        return _masked_copy(data, finder, keys)


def may_contain_secret(data: Any, *, keys: bool = True) -> bool:
    """Check all strings in nested data in one quick pass. False positives are possible, but false negatives are not."""
    texts = list(_strings_in(data, keys))
    with _lock:
        finder = _current_finder()
        return finder is not None and finder.may_contain_secret(*texts)


def _strings_in(data: Any, keys: bool) -> Iterator[str]:
    pending = [data]
    for value in pending:
        if isinstance(value, str):
            yield value
        elif isinstance(value, (list, tuple)):
            pending += value
        elif isinstance(value, (dict, Mapping)):
            pending += value.values()
            if keys:
                pending += value.keys()


def _masked_copy(data: Any, finder: SecretFinder | None, keys: bool) -> Any:
    """Return a copy of nested data, masked unless ``finder`` is None."""
    if isinstance(data, str):
        return finder.mask(data, _exempt_names) if finder else data
    if isinstance(data, Mapping):
        return {
            _masked_copy(key, finder, keys) if keys and isinstance(key, str) else key: _masked_copy(value, finder, keys)
            for key, value in data.items()
        }
    if isinstance(data, (list, tuple)):
        return [_masked_copy(value, finder, keys) for value in data]
    return data


class StreamMask:
    """Masks a stream of text. A chunk's end is buffered while it could be the start of a secret."""

    def __init__(self) -> None:
        self._buffer = ""

    def feed(self, piece: str) -> str:
        """Add the next chunk, and return the masked text that is safe to show."""
        with _lock:
            finder = _current_finder()
            text = self._buffer + piece
            if finder is None:
                self._buffer = ""
                return text
            shown, self._buffer = finder.mask_all_but_tail(text, finder.partial_match_length(text), _exempt_names)
            return shown

    def flush(self) -> str:
        """Return the masked buffer at the end of the stream."""
        held = self._buffer
        self._buffer = ""
        return mask(held)


def password() -> str:
    """Generate a password of 32 letters and digits, which needs no quoting in a shell, SQL or a URL."""
    alphabet = string.ascii_letters + string.digits
    return "".join(_random.choice(alphabet) for _ in range(32))


def gossip_key() -> str:
    """Generate a Consul gossip key: 32 random bytes in base64, like ``consul keygen``."""
    return base64.b64encode(_random.token_bytes(32)).decode()


def token() -> str:
    """Generate a Consul token, which is a UUID."""
    return str(uuid.UUID(bytes=_random.token_bytes(16), version=4))


def resolve(name: str, reference: str, folder: Path, make: Callable[[], str] = password) -> Secret:
    """Resolve a reference to a secret.

    Args:
        name: The secret's name in the cluster's folder and in messages.
        reference: ``generate``, ``env:NAME`` or ``file:PATH``.
        folder: The cluster's secrets folder.
        make: Generates a new value for ``generate``.

    Raises:
        UsageError: The reference cannot be resolved, or its value is too weak.
    """
    kind, _, rest = reference.partition(":")
    if kind in ("env", "file"):
        where = f"environment variable {rest}" if kind == "env" else rest
        value = _read_required(name, kind, rest)
        check_format = _FORMAT_CHECKS.get(make)
        if reason := rejection_reason(value, _exempt_names) or (
            check_format(value) if check_format is not None else ""
        ):
            raise UsageError(
                f"the secret {name} is too weak or has the wrong format; nothing was changed",
                where=where,
                wanted=f"a single line of at least {MIN_SECRET_LENGTH} characters that is hard to guess",
                seen=reason,
                next="choose a different value, or set the parameter to generate",
                code=Code.SECRET_UNFIT,
            )
    else:
        path = folder / name
        if path.exists():
            value = path.read_text(encoding="utf-8").strip()
        else:
            value = make()
            write_private(path, value + "\n")
    return Secret(name, value)


def resolve_existing(name: str, reference: str) -> Secret:
    """Resolve ``env:NAME`` or ``file:PATH`` to the secret of another system, which may be weak.

    Raises:
        UsageError: The reference cannot be resolved, or its value cannot be masked.
    """
    kind, _, rest = reference.partition(":")
    value = _read_required(name, kind, rest)
    if not can_mask(value):
        raise UsageError(
            f"the secret {name} cannot be masked; nothing was run",
            where=reference,
            wanted=f"at least {_MIN_MASKED_LENGTH} characters, and not a word that run records use",
            next="choose a different secret",
            code=Code.SECRET_UNFIT,
        )
    return Secret(name, value)


def _read_required(name: str, kind: str, rest: str) -> str:
    try:
        return _read_reference(kind, rest)
    except (OSError, ValueError) as error:
        # Do not quote undecodable bytes in the error, because they may be the secret.
        problem = getattr(error, "strerror", None) or (
            "not UTF-8" if isinstance(error, UnicodeDecodeError) else str(error)
        )
        raise UsageError(
            f"the secret {name} was not found",
            where=f"environment variable {rest}" if kind == "env" else rest,
            seen=problem,
            next=f"export {rest}=... and run again"
            if kind == "env"
            else "write the secret on the first line of the file, set mode 0600, and run again",
            code=Code.SECRET_NOT_THERE,
        ) from None


def _read_reference(kind: str, rest: str) -> str:
    """Read a reference's value as UTF-8, keeping outer spaces. Raise ValueError if it is empty or not UTF-8."""
    if kind == "env":
        # Read raw bytes: decoding by locale could give different characters than the database client sends.
        value = os.environb.get(os.fsencode(rest), b"").decode()
        if not value:
            raise ValueError("not set, or empty")
        return value
    with open(os.path.expanduser(rest), "rb") as stream:
        data = stream.readline(_MAX_SECRET_BYTES + 1)
    if len(data) > _MAX_SECRET_BYTES:
        raise ValueError(f"its first line is longer than {_MAX_SECRET_BYTES >> 10} KiB")
    line = data.removesuffix(b"\n").removesuffix(b"\r").decode("utf-8-sig")
    if not line.strip():
        raise ValueError("its first line is empty")
    return line


def _gossip_key_problem(value: str) -> str:
    with contextlib.suppress(ValueError):
        if len(base64.b64decode(value, validate=True)) in (16, 24, 32):
            return ""
    return "it is not a Consul gossip key (16, 24 or 32 bytes in base64, as printed by `consul keygen`)"


def _token_problem(value: str) -> str:
    with contextlib.suppress(ValueError):
        if str(uuid.UUID(value)) == value.lower():
            return ""
    return "it is not a Consul token (a UUID, as printed by `uuidgen`)"


#: Maps the generator of each kind of secret to the function that validates a user-supplied secret of that kind.
_FORMAT_CHECKS: dict[Callable[[], str], Callable[[str], str]] = {gossip_key: _gossip_key_problem, token: _token_problem}
