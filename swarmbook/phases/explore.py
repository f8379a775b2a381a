"""Notebook cells for exploring the cluster: show the generated configuration, and try out commands and queries.

These cells are not steps. They report a problem instead of raising it, so they cannot fail a run.
"""

import contextlib
import os
import signal
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path

from swarmbook.base.errors import SwarmbookError
from swarmbook.base.hints import insert_params_file
from swarmbook.base.sanitize import sanitize_text
from swarmbook.base.secrets import mask
from swarmbook.base.wait import scaled
from swarmbook.book.book import Book
from swarmbook.book.display import display
from swarmbook.book.query import rows_of
from swarmbook.components.galera.members import (
    find_container,
    service_name,
)
from swarmbook.model.shipped_commands import is_shipped
from swarmbook.ssh.commands import Script, sh
from swarmbook.ssh.hosts import ChangeRefused

__all__ = ["shell", "show", "show_file", "show_member", "sql", "table", "terminal"]

_SHOW_TIMEOUT_S = 10
_HEADLESS_NOTICE = "This cell runs only in an interactive session, such as JupyterLab."


def table(book: Book, query: Callable[[Book], object]) -> None:
    """Display the result of a query such as ``galera.members``, also in a headless run."""
    # Only swarmbook's own queries are known to change nothing.
    is_built_in = getattr(query, "__module__", "").startswith("swarmbook.")
    with _printing_errors(), book.looking() if is_built_in else contextlib.nullcontext():
        result = rows_of(book, query).table()
        display({"text/plain": result.to_text(), "text/html": str(result.to_html())}, raw=True)


def show(book: Book, command: str, *, read_only: bool = False) -> None:
    """Display the output of a command on the first node, also in a headless run.

    As with :meth:`Book.run`, a command is counted and ``verify`` leaves it out, unless ``read_only`` declares that it
    changes nothing. The commands that the built-in notebooks ship need no declaration.
    """
    script = sh("sh -c @{command}", command=command)
    _show_script_output(book, book.params.nodes[0], script, read_only=read_only or is_shipped(command))


def show_member(book: Book, command: str, *, read_only: bool = False) -> None:
    """Display the output of a command in the first member's container, under the same rules as :func:`show`."""
    node = book.params.members()[0]
    container_lookup = find_container(service_name(book.params, node))
    # The command comes first, because a list of requests shows only the beginning of each.
    script = sh(
        """in_member=@{command}
@!{container_lookup}
[ -n "$c" ] || { echo "The member on this node is not running."; exit; }
docker exec "$c" sh -c "$in_member"
""",
        container_lookup=container_lookup,
        command=command,
    )
    _show_script_output(book, node, script, read_only=read_only or is_shipped(command))


def show_file(path: Path) -> None:
    """Display a file on this computer."""
    with _printing_errors():
        _print(path.read_text("utf-8", "replace"))


def shell(book: Book, command: str, node: str = "") -> None:
    """Run the user's command as root on a node, by default the first. A headless run skips it."""
    if not book.interactive:
        _print(_HEADLESS_NOTICE)
        return
    with _printing_errors():
        (done,) = book.run(command, node or book.params.nodes[0], check=False).to_dict("records")
        _print_output(done["host"], done["stdout"], done["stderr"], done["exit_code"])


def sql(book: Book, query: str, member: str = "all") -> None:
    """Run the user's SQL statement, as :meth:`Book.sql` does. A headless run skips it."""
    if not book.interactive:
        _print(_HEADLESS_NOTICE)
        return
    with _printing_errors():
        _print(book.sql(query, member=member).to_string(index=False, max_rows=200))


def terminal(book: Book, command: str) -> None:
    """Run the user's command on this computer, in the project directory. A headless run skips it.

    ``$PARAMS`` is the parameter file, ``$CLUSTER`` is the cluster's name, and ``$NODE`` is its first node.
    """
    if not book.interactive:
        _print(_HEADLESS_NOTICE)
        return
    variables = {
        "PARAMS": str(book.file or f"params/{book.cluster.name}.yaml"),
        "CLUSTER": book.cluster.name,
        "NODE": book.params.nodes[0],
        "PATH": os.pathsep.join([str(Path(sys.executable).parent), *os.get_exec_path()]),
    }
    _print("# on this computer")
    with (
        _printing_errors(),
        subprocess.Popen(
            ["sh", "-c", command],
            cwd=book.cluster.root,
            env=os.environ | variables,
            start_new_session=True,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            encoding="utf-8",
            errors="replace",
        ) as process,
    ):
        try:
            output, _ = process.communicate(timeout=book.params.wait_timeout)
        finally:
            if process.returncode is None:  # after a timeout or an interrupt, stop the shell's children too
                os.killpg(process.pid, signal.SIGKILL)
        _print(output.rstrip() + (f"\n# exit code {process.returncode}" if process.returncode else ""))


def _show_script_output(book: Book, node: str, script: Script, *, read_only: bool) -> None:
    try:
        unknown_effect = book.admit_command(read_only=read_only)
    except ChangeRefused as refusal:
        _print(f"No result: {refusal}")
        return
    timeout_s = scaled(_SHOW_TIMEOUT_S, book.params.wait_timeout)
    with _printing_errors(), book.looking():
        done = book.fleet[node].run(script, check=False, quiet=True, timeout_s=timeout_s, unknown_effect=unknown_effect)
        _print_output(node, done.stdout, done.stderr, done.exit)


def _print_output(node: str, stdout: str, stderr: str, exit_code: int) -> None:
    parts = [f"# on {node}", stdout.rstrip(), stderr.rstrip(), f"# exit code {exit_code}" if exit_code else ""]
    _print("\n".join(filter(None, parts)))


@contextlib.contextmanager
def _printing_errors() -> Iterator[None]:
    try:
        yield
    except (SwarmbookError, OSError, subprocess.TimeoutExpired) as error:
        _print(insert_params_file(f"No result: {error}"))


def _print(text: str) -> None:
    display({"text/plain": mask(sanitize_text(text))}, raw=True)
