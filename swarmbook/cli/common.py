"""Arguments and options that several commands share."""

import shutil
import sys
from collections.abc import Callable, Sequence
from functools import wraps
from typing import Any, NoReturn

import click

from swarmbook.base.codes import Code
from swarmbook.base.errors import OutOfOrder
from swarmbook.base.hints import use_file, use_provider
from swarmbook.base.terminal import say
from swarmbook.cli.completion import node_names
from swarmbook.params import Params, load_params
from swarmbook.params.overrides import OVERRIDE_OPTION
from swarmbook.params.without import without_nodes
lazy from swarmbook.api.results import Run
lazy from swarmbook.book.book import Book
lazy from swarmbook.book.missing_nodes import skip_missing_nodes
lazy from swarmbook.state.cluster import Cluster

__all__ = [
    "example",
    "exit_with",
    "json_option",
    "open_book",
    "open_book_on_responding_nodes",
    "overrides_option",
    "read_params",
    "require_machines",
    "say",
    "terminal_width",
    "with_named_cluster",
    "with_parameters",
    "with_skip_nodes_option",
    "without_option",
]


def example(text: str) -> str:
    """Format a command's epilog."""
    return f"\b\nExample:\n  {text}"


def exit_with(run: Run) -> NoReturn:
    """End the program with a run's exit code."""
    sys.exit(run.exit_code)


def read_params(file: str, *, names_cluster: bool = False, given: Sequence[str] = ()) -> Params:
    """Load the command's parameter file, and make suggested commands name that file.

    If ``-p`` overrides the cluster, suggested commands keep the placeholder PARAMS, because the file alone would select
    a different cluster.
    """
    use_file("" if any(override.startswith("cluster=") for override in given) else file)
    params = load_params(file, names_cluster=names_cluster, given=given)
    use_provider(params.provider)
    return params


def terminal_width() -> int:
    """Return the terminal's width in characters; 0 if the output is not a terminal."""
    return shutil.get_terminal_size().columns if sys.stdout.isatty() else 0


def with_named_cluster(command: Callable[..., Any]) -> Callable[..., Any]:
    """Add the PARAMS argument to a destructive command, and require the file to name its cluster."""
    return _with_parameters(command, names_cluster=True)


def with_parameters(command: Callable[..., Any]) -> Callable[..., Any]:
    """Add the PARAMS argument, which is loaded and validated before the command runs."""
    return _with_parameters(command, names_cluster=False)


def _with_parameters(command: Callable[..., Any], *, names_cluster: bool) -> Callable[..., Any]:
    @click.argument("params", type=click.Path(dir_okay=False), metavar="PARAMS")
    @wraps(command)
    def wrapped(params: str, given: tuple[str, ...] = (), **options: Any) -> Any:
        return command(params=read_params(params, names_cluster=names_cluster, given=given), **options)

    return wrapped


overrides_option = click.option(
    OVERRIDE_OPTION,
    "--parameter",
    "given",
    multiple=True,
    metavar="NAME=VALUE",
    help="Set a parameter, overriding its value in PARAMS. Repeatable.",
)


without_option = click.option(
    "--without",
    multiple=True,
    shell_complete=node_names,
    metavar="NODE",
    help="Skip a node that is unavailable. Nothing on that node is changed. Repeatable.",
)


def require_machines(params: Params, verb: str) -> None:
    """Raise :class:`OutOfOrder` if the cluster has no machines. ``verb`` is the command's name."""
    if not Cluster(params.cluster).exists():
        raise OutOfOrder(
            f"cannot run {verb}: the cluster has no machines",
            where=params.cluster,
            next="swarmbook run PARAMS",
            code=Code.CLUSTER_NOT_THERE,
        )


def with_skip_nodes_option(command: Callable[..., Any]) -> Callable[..., Any]:
    """Add the ``--without`` option to a command that takes a parameter file."""

    @without_option
    @wraps(command)
    def wrapped(params: Params, without: tuple[str, ...], **options: Any) -> Any:
        return command(params=without_nodes(params, without) if without else params, **options)

    return wrapped


json_option = click.option("--json", "as_json", is_flag=True, help="Print the result as JSON.")


def open_book(params: Params) -> Any:
    """Open the book with these parameters, outside any phase."""
    return Book("", params)


def open_book_on_responding_nodes(params: Params) -> Any:
    """Like :func:`open_book`, for a command that skips a missing minority of the nodes."""
    book = open_book(params)
    skip_missing_nodes(book)
    return book
