"""Shell completion of names, from local files only."""

from __future__ import annotations

import contextlib
from collections.abc import Iterable

import click

from swarmbook.model.rundir import home
from swarmbook.state.cluster import Cluster


def _begun(names: Iterable[str], incomplete: str) -> list[str]:
    return sorted({name for name in names if name.startswith(incomplete)})


def cluster_names(ctx: click.Context, param: click.Parameter, incomplete: str) -> list[str]:
    """List the clusters whose folders are here."""
    return _begun((file.parent.name for file in (home() / "clusters").glob("*/cluster.json")), incomplete)


def node_names(ctx: click.Context, param: click.Parameter, incomplete: str) -> list[str]:
    """List the nodes of the cluster that is named already; of all, where none is."""
    found: list[str] = []
    for name in [ctx.params["cluster"]] if ctx.params.get("cluster") else cluster_names(ctx, param, ""):
        with contextlib.suppress(Exception):  # a broken folder is no reason to write into someone's command line
            found += [node.name for node in Cluster(name).nodes]
    return _begun(found, incomplete)


def failure_names(ctx: click.Context, param: click.Parameter, incomplete: str) -> list[str]:
    """List the known failures."""
    from swarmbook.base.catalog import known

    return _begun((failure.name for failure in known()), incomplete)
