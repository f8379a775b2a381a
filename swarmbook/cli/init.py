"""The commands `init` and `completion`."""

from __future__ import annotations

import json
import sys
import tempfile
from pathlib import Path

import click
from click.shell_completion import get_completion_class

from swarmbook.base.errors import UsageError
from swarmbook.base.files import write_atomic
from swarmbook.base.text import many, typed
from swarmbook.cli.common import example, say, with_json
from swarmbook.state.cluster import home

__all__ = ["completion", "init"]

#: The variable by which the shell's function asks.
_VARIABLE = "_SWARMBOOK_COMPLETE"


@click.command("init", epilog=example("swarmbook init mybook && cd mybook && swarmbook run params/lab.yaml"))
@click.argument("folder", type=click.Path(path_type=Path, file_okay=False), metavar="[DIR]", required=False)
@click.option(
    "--diff",
    is_flag=True,
    help="Compare DIR, or the current project, with the files of the installed version. Nothing is written.",
)
@click.option(
    "--from",
    "conf",
    type=click.Path(path_type=Path, exists=True, dir_okay=False, readable=True),
    metavar="swarm.conf",
    help="Convert a swarm.conf or swarm.local file from the 2016 docker-swarm-mariadb walkthrough into a parameter file in DIR/params.",
)
@with_json
def init(folder: Path | None, diff: bool, conf: Path | None, as_json: bool) -> None:
    """Create a project directory with notebooks and parameters.

    Copies the notebooks, sample parameter files and documentation into DIR. Existing files are not overwritten.

    With --diff, exits with code 1 if the project differs from the installed version.
    """
    from swarmbook.cli.shipped import copy_to, differences

    if diff:
        target = folder or home()
        found = differences(target)
        if as_json:
            say(json.dumps([{"path": d.path, "what": d.what, "diff": list(d.lines)} for d in found], indent=2))
        else:
            for difference in found:
                say("\n".join([f"{difference.path}: {difference.what}", *difference.lines, ""]))
            say(
                f"{many(len(found), 'file')} {'differs' if len(found) == 1 else 'differ'}"
                if found
                else "no differences from the installed version"
            )
        sys.exit(1 if found else 0)
    if folder is None:
        raise UsageError("no directory was given", wanted="a directory for the project", next="swarmbook init mybook")
    taken = _taken(folder, conf) if conf is not None else None
    written = copy_to(folder)
    if taken is not None:
        file, text = taken
        write_atomic(folder / file, text)
        written.append(str(file))
    if as_json:
        say(json.dumps({"folder": str(folder), "written": written}))
    else:
        say(
            f"{folder}: {many(len(written), 'file')} written"
            if written
            else f"{folder}: all files already exist; to compare them, run: swarmbook init {typed(folder)} --diff"
        )
        say(
            f"next: cd {typed(folder)} && "
            + (f"swarmbook plan {typed(taken[0])}" if taken else "swarmbook run params/lab.yaml")
        )


def _taken(folder: Path, conf: Path) -> tuple[Path, str]:
    """Read the walkthrough's settings; return the parameter file that they become, and its text.

    Raises:
        ParameterError: A setting is nothing that a parameter may be.
        UsageError: There is such a parameter file already.
    """
    from swarmbook.base.inputs import BadInput, read_input
    from swarmbook.params import load_params
    from swarmbook.params.kinds import near_name
    from swarmbook.params.walkthrough import parameters_of, rendered

    name = near_name(conf.stem) or "swarm"
    file = Path("params", f"{name}.yaml")
    if (folder / file).exists():
        raise UsageError(
            f"{folder / file} already exists",
            where=str(folder / file),
            next="move the existing file, or rename the file that you pass to --from",
        )
    try:
        text = rendered(parameters_of(read_input(conf), name), conf.name)
    except BadInput as error:
        raise UsageError(
            "the settings file cannot be converted",
            where=str(conf),
            seen=str(error),
            next="correct the file and run the command again",
        ) from None
    with tempfile.TemporaryDirectory(prefix="swarmbook-") as aside:
        trial = Path(aside) / f"{conf.name}, as parameters"
        trial.write_text(text, encoding="utf-8")
        load_params(trial)
    return file, text


@click.command(epilog=example("swarmbook completion bash > ~/.local/share/bash-completion/completions/swarmbook"))
@click.argument("shell", type=click.Choice(["bash", "zsh", "fish"]))
def completion(shell: str) -> None:
    """Print a shell completion script.

    The script completes commands, options, and the names of nodes, clusters and known failures.
    """
    made = get_completion_class(shell)
    assert made is not None
    say(made(click.Group(), {}, "swarmbook", _VARIABLE).source())
