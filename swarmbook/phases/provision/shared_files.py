"""Find the files in a cluster's folder that other clusters use, such as the password that a standby shares."""

import os
from collections.abc import Iterator
from pathlib import Path

from swarmbook.params import Params
from swarmbook.params.flat import read_flat_yaml
from swarmbook.state.cluster import Cluster


def shared_files(cluster: Cluster) -> dict[Path, Path]:
    """Map each file that another existing cluster refers to with ``file:`` to that cluster's parameter file."""
    others = [file.parent.name for file in cluster.folder.parent.glob(f"*/{cluster.file.name}") if file != cluster.file]
    folder = cluster.folder.resolve()
    shared = {}
    for file in sorted([*cluster.root.glob("*.y*ml"), *cluster.root.glob("params/**/*.y*ml")]):
        if not others or not file.is_file():
            continue
        values, _, _ = read_flat_yaml(file.read_text("utf-8", "replace"))
        if str(values.get("cluster", Params.model_fields["cluster"].default)) not in others:
            continue
        for path in _referenced_paths(values):
            target = (cluster.root / os.path.expanduser(path)).resolve()
            if target.is_relative_to(folder) and target.is_file():
                shared[cluster.folder / target.relative_to(folder)] = file.relative_to(cluster.root)
    return shared


def _referenced_paths(value: object) -> Iterator[str]:
    if isinstance(value, dict):
        value = list(value.values())
    if isinstance(value, list):
        for item in value:
            yield from _referenced_paths(item)
    elif isinstance(value, str) and "file:" in value:
        yield value.partition("file:")[2]
