"""The commands `init` and `completion`."""

import json
import sys
import tempfile
from dataclasses import asdict
from pathlib import Path

import click
from click.shell_completion import get_completion_class

from swarmbook.base.errors import UsageError
from swarmbook.base.files import write_atomic
from swarmbook.base.gitignore import ignore_keys
from swarmbook.base.text import format_count, shell_quoted
from swarmbook.cli.common import example, json_option, say
from swarmbook.model.rundir import home
lazy from swarmbook.base.inputs import BadInput, read_input
lazy from swarmbook.cli.removed_names import find_removed_names
lazy from swarmbook.cli.shipped import copy_to, differences, has_only_runbooks, upgrade
lazy from swarmbook.params import load_params
lazy from swarmbook.params.kinds import suggest_node_name
lazy from swarmbook.params.walkthrough import convert_settings, render_params

#: The environment variable through which the shell requests completions.
_COMPLETION_VARIABLE = "_SWARMBOOK_COMPLETE"


@click.command("init", epilog=example("swarmbook init mybook && cd mybook && swarmbook run params/lab.yaml"))
@click.argument("folder", type=click.Path(path_type=Path, file_okay=False), metavar="[DIR]", required=False)
@click.option(
    "--diff",
    is_flag=True,
    help="Compare DIR, or the current project, with the files of the installed version. Nothing is written.",
)
@click.option(
    "--upgrade",
    is_flag=True,
    help="Upgrade DIR, or the current project, to the installed version. Replaces the files that you have not edited, and shows a diff for each edited file.",
)
@click.option(
    "--from",
    "conf",
    type=click.Path(path_type=Path, exists=True, dir_okay=False, readable=True),
    metavar="swarm.conf",
    help="Convert a swarm.conf or swarm.local file from the 2016 docker-swarm-mariadb walkthrough into a parameter file in DIR/params.",
)
@click.option("--runbooks", is_flag=True, help="Create a small project for your own notebooks, without a cluster.")
@json_option
def init(folder: Path | None, runbooks: bool, diff: bool, upgrade: bool, conf: Path | None, as_json: bool) -> None:
    """Create a project directory with notebooks and parameters.

    Copies the notebooks, sample parameter files and documentation into DIR. Existing files are not overwritten.

    With --upgrade, the previous version of each replaced file is saved in DIR/.swarmbook-backup. Each notebook that
    uses a removed Python name is listed with the replacement.

    With --diff, exits with code 1 if the project differs from the installed version.
    """
    if runbooks + diff + upgrade + (conf is not None) > 1:
        raise UsageError(
            "--runbooks, --diff, --upgrade and --from cannot be combined",
            next="use one option at a time; to preview an upgrade, run: swarmbook init --diff",
        )
    if diff:
        sys.exit(_print_differences(folder or home(), as_json))
    if upgrade:
        _upgrade(folder or home(), as_json)
        return
    if folder is None:
        raise UsageError("no directory was given", wanted="a directory for the project", next="swarmbook init mybook")
    converted = _convert_walkthrough(folder, conf) if conf is not None else None
    written = copy_to(folder, runbooks=runbooks)
    ignore_keys(folder)
    if converted is not None:
        file, text = converted
        write_atomic(folder / file, text)
        written.append(str(file))
    if as_json:
        say(json.dumps({"folder": str(folder), "written": written}))
    else:
        say(
            f"{folder}: {format_count(len(written), 'file')} written"
            if written
            else f"{folder}: all files already exist; to upgrade them, run: swarmbook init {shell_quoted(folder)} --upgrade"
        )
        if converted:
            next_command = f"swarmbook plan {shell_quoted(converted[0])}"
        elif has_only_runbooks(folder):
            next_command = "swarmbook new check_load"
        else:
            next_command = "swarmbook run params/lab.yaml"
        say(f"next: cd {shell_quoted(folder)} && {next_command}")


def _print_differences(folder: Path, as_json: bool) -> int:
    """Print how a project differs from the installed version, and return the exit code."""
    changed = differences(folder)
    if as_json:
        say(json.dumps([each.to_json() for each in changed], indent=2))
    elif changed:
        say(
            "\n".join(
                [
                    *map(str, changed),
                    f"{format_count(len(changed), 'file')} {'differs' if len(changed) == 1 else 'differ'}",
                ]
            )
        )
    else:
        say("no differences from the installed version")
    return 1 if changed else 0


def _upgrade(folder: Path, as_json: bool) -> None:
    """Upgrade a project, and print the changes and the files that need a manual merge."""
    written, removed, backup = upgrade(folder)
    ignore_keys(folder)
    kept = differences(folder)
    outdated = find_removed_names(folder)
    if as_json:
        summary = {"folder": str(folder), "written": written, "removed": removed, "backup": backup and str(backup)}
        details = {"kept": [each.to_json() for each in kept], "removed_names": [asdict(use) for use in outdated]}
        say(json.dumps(summary | details))
        return
    for each in kept:
        say(str(each))
    say(
        f"{folder}: {format_count(len(written), 'file')} written, {format_count(len(removed), 'obsolete file')} removed"
    )
    if backup:
        say(f"the previous files are saved in {backup}")
    if outdated:
        say("\n  ".join(["these notebooks fail until you replace the removed names:", *map(str, outdated)]))
    if kept:
        say(f"not upgraded because of your changes: {', '.join(each.path for each in kept)}")
        say(
            f"next: merge the diffs above; or, to get a new copy of a file, move it away and run: swarmbook init {shell_quoted(folder)}"
        )


def _convert_walkthrough(folder: Path, conf: Path) -> tuple[Path, str]:
    """Convert the walkthrough's settings, and return the new parameter file's path and text."""
    name = suggest_node_name(conf.stem) or "swarm"
    file = Path("params", f"{name}.yaml")
    if (folder / file).exists():
        raise UsageError(
            f"{folder / file} already exists",
            where=str(folder / file),
            next="move the existing file, or rename the file that you pass to --from",
        )
    try:
        text = render_params(convert_settings(read_input(conf), name), conf.name)
    except BadInput as error:
        raise UsageError(
            "the settings file cannot be converted",
            where=str(conf),
            seen=str(error),
            next="correct the file and run the command again",
        ) from None
    with tempfile.TemporaryDirectory(prefix="swarmbook-") as temporary:
        draft = Path(temporary) / f"{conf.name}, as parameters"
        draft.write_text(text, encoding="utf-8")
        load_params(draft)
    return file, text


@click.command(epilog=example("swarmbook completion bash > ~/.local/share/bash-completion/completions/swarmbook"))
@click.argument("shell", type=click.Choice(["bash", "zsh", "fish"]))
def completion(shell: str) -> None:
    """Print a shell completion script.

    The script completes commands, options, and the names of nodes, clusters and known failures.
    """
    completer = get_completion_class(shell)
    assert completer is not None
    say(completer(click.Group(), {}, "swarmbook", _COMPLETION_VARIABLE).source())
