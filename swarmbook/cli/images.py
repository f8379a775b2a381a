"""The commands `images` and `prune`."""

import json
from contextlib import nullcontext
from datetime import UTC, datetime

import click

from swarmbook.cli.common import example, json_option, open_book, say, terminal_width, with_parameters
from swarmbook.model.checks import Table
from swarmbook.params import Params
lazy from swarmbook.components.images.delivery import image_of
lazy from swarmbook.components.images.refresh import images_of, refresh_images
lazy from swarmbook.docker.api import Engine
lazy from swarmbook.docker.host_engine import running_engine, stop_own_engine
lazy from swarmbook.docker.images import labelled_images
lazy from swarmbook.images import remove_images
lazy from swarmbook.images.labels import BASE, LABEL, PREFIX
lazy from swarmbook.images.pins import download_notice
lazy from swarmbook.images.sizes import image_sizes


@click.command(epilog=example("swarmbook images params/lab.yaml --refresh && swarmbook run params/lab.yaml"))
@with_parameters
@click.option(
    "--refresh",
    is_flag=True,
    help="Rebuild all images with the latest packages. The next run deploys them, one member at a time.",
)
@click.option("--sizes", is_flag=True, help="List the packages and files in the cluster's images, largest first.")
@json_option
def images(params: Params, refresh: bool, sizes: bool, as_json: bool) -> None:
    """List or rebuild the locally built Docker images.

    The list shows which images the cluster uses. An image gets a new tag whenever its contents, or the files that it is
    built from, change.
    """
    book = open_book(params)
    if refresh:
        if notice := download_notice(book.cluster.folder, params):
            say(notice, err=True)
        # Skip the lock if the cluster does not exist, because taking the lock would create the cluster's folder.
        with book.cluster.lock("images") if book.cluster.exists() else nullcontext():
            tags = refresh_images(book)
        say("\n".join(f"built {tag}" for tag in tags.values()), err=as_json)
        if book.cluster.exists():
            say("to deploy them: swarmbook run PARAMS", err=as_json)
    in_use = {image_of(book, name) for name in images_of(book)} if book.cluster.exists() else set()
    if sizes:
        table = _sizes_table(running_engine(), in_use)
        empty_message = (
            f"Cluster {params.cluster} has no images on this computer. Build them with: swarmbook run PARAMS"
        )
    else:
        table = _images_table(running_engine(), in_use, params.cluster)
        empty_message = "No images have been built on this computer."
    if as_json:
        say(json.dumps(table.to_json(), indent=2))
    elif table.rows:
        say(table.to_text(terminal_width()))
    else:
        say(empty_message)
    book.close()


def _images_table(engine: Engine | None, in_use: set[str], cluster: str) -> Table:
    local_images = labelled_images(engine, LABEL) if engine is not None else []
    rows = []
    for image in local_images:
        for tag in image.tags:
            rows.append(
                [
                    tag,
                    datetime.fromtimestamp(image.created, UTC).strftime("%Y-%m-%d %H:%M"),
                    f"{image.size >> 20} MiB",
                    image.labels.get(BASE, ""),
                    "yes" if tag in in_use else "",
                ]
            )
    local = {row[0] for row in rows}
    rows += [[tag, "not on this computer", "", "", "yes"] for tag in sorted(in_use - local) if "-" in tag]
    return Table(["image", "built (UTC)", "size", "base", f"of cluster {cluster}"], rows)


def _sizes_table(engine: Engine | None, in_use: set[str]) -> Table:
    rows = []
    for tag in sorted(in_use):
        if engine is not None and engine.has_image(tag):
            for what, size in image_sizes(engine, tag):
                rows.append([tag.removeprefix(PREFIX).partition(":")[0], what, f"{size / 2**20:.1f}"])
    return Table(["image", "package or file", "MiB"], rows)


@click.command(epilog=example("swarmbook prune"))
@json_option
def prune(as_json: bool) -> None:
    """Remove the Docker images that swarmbook built locally.

    If swarmbook started the local Docker Engine and nothing is running on it, the engine is also stopped.
    """
    client = running_engine()
    removed = remove_images(client) if client else []
    stopped = stop_own_engine()
    if as_json:
        say(json.dumps({"removed": removed, "engine_stopped": stopped}))
        return
    say("\n".join(f"removed {name}" for name in removed) or "No images to remove.")
    if stopped:
        say("stopped the Docker Engine that swarmbook had started")
