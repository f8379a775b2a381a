"""Shell completion of names, from local files only."""

import contextlib
from collections.abc import Iterable

import click

from swarmbook.model.rundir import home
from swarmbook.state.cluster import Cluster
lazy from swarmbook.base.catalog import catalog_entries


def _starting_with(names: Iterable[str], incomplete: str) -> list[str]:
    return sorted({name for name in names if name.startswith(incomplete)})


def cluster_names(ctx: click.Context, param: click.Parameter, incomplete: str) -> list[str]:
    """List the clusters in this project."""
    return _starting_with((file.parent.name for file in (home() / "clusters").glob("*/cluster.json")), incomplete)


def node_names(ctx: click.Context, param: click.Parameter, incomplete: str) -> list[str]:
    """List the nodes of the cluster on the command line, or of all clusters if none is given."""
    names: list[str] = []
    for name in [ctx.params["cluster"]] if ctx.params.get("cluster") else cluster_names(ctx, param, ""):
        with contextlib.suppress(Exception):  # a broken folder must not print errors during completion
            names += [node.name for node in Cluster(name).nodes]
    return _starting_with(names, incomplete)


def failure_names(ctx: click.Context, param: click.Parameter, incomplete: str) -> list[str]:
    """List the known failures."""
    return _starting_with((failure.name for failure in catalog_entries()), incomplete)
