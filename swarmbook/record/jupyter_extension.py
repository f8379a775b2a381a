"""A Jupyter Server extension that opens the files of a sealed record read-only.

JupyterLab saves a notebook after any change of its view, such as an unfolded cell. File modes prevent that only for
a user other than root, and are lost in git and in most archives. The package enables this extension when installed.
"""

from pathlib import Path
from typing import Any

from swarmbook.model import ledger
from swarmbook.record import manifest


def _jupyter_server_extension_points() -> list[dict[str, str]]:
    return [{"module": __name__}]


def _load_jupyter_server_extension(server: Any) -> None:
    contents = server.contents_manager
    # Only a contents manager for local files has this method.
    if (is_writable := getattr(contents, "is_writable", None)) is not None:
        contents.is_writable = lambda path: (
            is_writable(path) and not _is_sealed(Path(contents.root_dir, path.strip("/")))
        )


def _is_sealed(path: Path) -> bool:
    return any((folder / ledger.FILE).is_file() and (folder / manifest.FILE).is_file() for folder in path.parents)
