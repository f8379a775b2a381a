"""The signed manifest, which holds the hash of every file in a run's folder and of the ledger's last line."""

import contextlib
import hashlib
import json
import re
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path
from typing import Any

from swarmbook.base.files import write_atomic
from swarmbook.model import ledger
from swarmbook.model.ledger import FORMAT, BrokenChain, read_chain
from swarmbook.model.rundir import RunFolder
from swarmbook.record import crate, envelope
from swarmbook.record.reader import from_chain
from swarmbook.record.signing import CannotSign, SigningKey, to_pem

FILE = "manifest.json"
SIGNATURE = "manifest.json.sig"
#: The names of the files that hold the signer's public key, in OpenSSH and in PEM format.
SIGNER_FILE = "signer.pub"
SIGNER_PEM_FILE = "signer.pem"
#: The files that programs create when a person only opens a folder or a file. swarmbook never reads them.
_VIEWER_FILE = re.compile(
    r"(.*/)?("
    r"(\.ipynb_checkpoints|\.virtual_documents|\.jupyter|\.vscode|\.idea|\.AppleDouble|__MACOSX|@eaDir)/.+"
    r"|\.jupyter_ystore\.db|\.~[^/]+|~\$[^/]+"  # Jupyter and office programs
    r"|\.[^/]+\.(sw[a-p]|kate-swp)|[^/]+~|\.#[^/]+|#[^/]+#"  # editors
    r"|\.DS_Store|\._[^/]+|Thumbs\.db|[Dd]esktop\.ini|\.directory|[^/]+:Zone\.Identifier"  # file managers
    r")"
)


def canonical_json(manifest: Mapping[str, Any]) -> bytes:
    """Encode a manifest in its canonical form."""
    return (json.dumps(manifest, sort_keys=True, indent=1) + "\n").encode()


def covered_files(folder: Path) -> Iterator[tuple[str, Path]]:
    """Yield each file and symlink in a run's folder with its name, except the manifest and its signatures."""
    depth = len(folder.parts)
    entries = (
        ("/".join(path.parts[depth:]), path) for path in folder.rglob("*") if path.is_symlink() or not path.is_dir()
    )
    return iter(sorted((name, path) for name, path in entries if name not in (FILE, SIGNATURE, envelope.FILE)))


def is_viewer_file(name: str) -> bool:
    """Tell whether Jupyter, an editor or a file manager creates files with this name, relative to the run's folder."""
    return bool(_VIEWER_FILE.fullmatch(name))


def files_to_sign(folder: Path) -> dict[str, Path]:
    """Return the regular files of a run's folder by name. A viewer's files may change later, so they are omitted."""
    files = {}
    for name, path in covered_files(folder):
        # A notebook may give an output file any name.
        is_output = path.parent == RunFolder(folder).outputs and not path.name.startswith(".")
        if path.is_file() and not path.is_symlink() and (is_output or not is_viewer_file(name)):
            files[name] = path
    return files


def without_viewer_files(folder: Path, paths: Iterable[Path]) -> list[Path]:
    """Sort the paths of a run's files, and omit those that ``audit`` ignores because a viewer added them."""
    by_name = {path.relative_to(folder).as_posix(): path for path in paths}
    ignored = set(filter(is_viewer_file, by_name))
    if ignored:
        ignored -= _listed_names(folder)
    return sorted(path for name, path in by_name.items() if name not in ignored)


def _listed_names(folder: Path) -> set[str]:
    """Return the names that the manifest lists, or that it will list if the run is not sealed yet."""
    try:
        return {entry["path"] for entry in json.loads((folder / FILE).read_bytes())["files"]}
    except FileNotFoundError:
        return set(files_to_sign(folder))
    except OSError, ValueError, LookupError, TypeError, RecursionError:
        return set()  # the audit reports a damaged manifest


def hash_and_size(path: Path) -> tuple[str, int]:
    """Return a file's SHA-256 and size."""
    digest = hashlib.sha256()
    size = 0
    with path.open("rb") as stream:
        while chunk := stream.read(1 << 20):
            digest.update(chunk)
            size += len(chunk)
    return digest.hexdigest(), size


def build_manifest(folder: Path, cluster: str, signer: str | None) -> bytes:
    """Build the manifest of a run's folder. ``signer`` is the fingerprint of the key that will sign it."""
    chain = read_chain((folder / ledger.FILE).read_bytes())
    files = []
    for name, path in files_to_sign(folder).items():
        digest, size = hash_and_size(path)
        files.append({"path": name, "sha256": digest, "size": size})
    header = {"format": FORMAT, "cluster": cluster, "run": chain.run.get("run"), "signer": signer}
    return canonical_json({**header, "files": files, "ledger": {"head": chain.head, "lines": chain.lines}})


def _protect_notebooks(folder: Path) -> None:
    """Make the notebooks read-only, because editors save a notebook when its reader only unfolds a cell."""
    for name, path in files_to_sign(folder).items():
        if name.endswith(".ipynb"):
            with contextlib.suppress(OSError):  # some file systems have no modes
                path.chmod(path.stat().st_mode & ~0o222)


def seal(folder: Path, cluster: str, signing: SigningKey | None) -> str:
    """Write a finished run's manifest, sign it if possible, and return one line that describes the result."""
    unsigned_reason = "no key to sign with"
    try:
        _protect_notebooks(folder)
        crate.write(from_chain(folder, read_chain((folder / ledger.FILE).read_bytes())), files_to_sign(folder))
        if signing is not None:
            try:
                public = signing.public()
                write_atomic(folder / SIGNER_FILE, public + "\n")
                if text := to_pem(public):
                    write_atomic(folder / SIGNER_PEM_FILE, text)
                manifest = build_manifest(folder, cluster, signing.fingerprint())
                signature = signing.sign(manifest)
                write_atomic(folder / FILE, manifest)
                write_atomic(folder / SIGNATURE, signature)
                outcome = f"signed by {signing.fingerprint()} ({signing.source})"
                try:
                    envelope.write(folder, manifest, signing)
                except CannotSign as reason:
                    return f"{outcome}; no {envelope.FILE}: {reason}"
                return outcome
            except CannotSign as reason:
                unsigned_reason = str(reason)
                for name in (SIGNER_FILE, SIGNER_PEM_FILE):
                    (folder / name).unlink(missing_ok=True)
        write_atomic(folder / FILE, build_manifest(folder, cluster, None))
    except BrokenChain as error:
        return f"no manifest: the ledger failed verification: {error}"
    return f"unsigned: {unsigned_reason}"
