"""Keep keys and secrets out of Git."""

from __future__ import annotations

import contextlib
from pathlib import Path


def add_to_gitignore(folder: Path, pattern: str = "*") -> None:
    """Add a pattern to the ``.gitignore`` of a folder. A missing or read-only folder is skipped."""
    file = folder / ".gitignore"
    with contextlib.suppress(OSError):
        if not file.exists() or pattern not in file.read_text("utf-8", "replace").splitlines():
            with file.open("a", encoding="utf-8") as stream:
                stream.write(f"\n# Added by swarmbook, which keeps private keys here.\n{pattern}\n")


def ignore_keys(root: Path) -> None:
    """Protect the directories of a project that hold keys, including those that an earlier release created."""
    clusters = root / "clusters"
    # A command may run in an unrelated directory that has a clusters/ of its own.
    if (root / ".swarmbook.json").exists() or any(any(clusters.glob(each)) for each in (".records", "*/id_ed25519")):
        add_to_gitignore(clusters)
    if (root / "hosts" / "id_ed25519").exists():  # the key that lab-hosts generates for the sample parameters
        add_to_gitignore(root / "hosts", "/id_ed25519")
    if (root / "rehearsal" / "account.json").exists():
        add_to_gitignore(root / "rehearsal")
