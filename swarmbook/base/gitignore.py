"""Keep keys and secrets out of Git."""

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
    """Make Git ignore a project's key directories, including directories that an earlier release created."""
    clusters = root / "clusters"
    # Check that this is a swarmbook project, because a command may run in an unrelated directory that also has a
    # clusters/ folder.
    if (root / ".swarmbook.json").exists() or any(
        any(clusters.glob(pattern)) for pattern in (".records", "*/id_ed25519")
    ):
        add_to_gitignore(clusters)
    # `swarmbook lab-hosts` generates this key for the sample parameter file.
    if (root / "hosts" / "id_ed25519").exists():
        add_to_gitignore(root / "hosts", "/id_ed25519")
    if (root / "rehearsal" / "account.json").exists():
        add_to_gitignore(root / "rehearsal")
