"""The options that pass values to a notebook, in swarmbook's and in papermill's forms."""

import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, fields
from functools import cached_property, wraps
from pathlib import Path
from typing import Any

import click

from swarmbook.api.functions import load_target
from swarmbook.base.errors import UsageError
from swarmbook.base.terminal import say
from swarmbook.cli.common import overrides_option
from swarmbook.model.notebooks import NotebookSelection, references
from swarmbook.model.phases import PHASES
from swarmbook.model.rundir import home
from swarmbook.params import Params
from swarmbook.params.launch import LaunchOptions
from swarmbook.params.notebook_secrets import secret_warnings
from swarmbook.params.overrides import OVERRIDE_OPTION
from swarmbook.params.papermill_values import PARAMETER_NAME, parse_values, read_value_file
from swarmbook.params.user_notebooks import notebook_values, parse_papermill_value, read_user_notebook, stored_values

_PAIR_OPTION = "--parameters"
#: papermill's flags that change nothing here.
_IGNORED_FLAGS = (
    "--progress-bar",
    "--no-progress-bar",
    "--request-save-on-cell-execute",
    "--no-request-save-on-cell-execute",
    "--no-report-mode",
    "--prepare-execute",
)
_ADVICE_FOR_PAPERMILL_OPTIONS = {
    ("-b", "--parameters_base64"): "decode the values, and pass them with -y YAML",
    ("-l", "--language"): "remove the option; the notebook's metadata names the language",
    ("--inject-paths", "--inject-input-path", "--inject-output-path"): (
        "use -r PAPERMILL_INPUT_PATH PATH or -r PAPERMILL_OUTPUT_PATH PATH"
    ),
    ("--stdout-file", "--stderr-file", "--log-level"): "to keep the cells' output in a file: --log-output 2> FILE",
    ("--prepare-only", "--help-notebook"): "to see the values without a run: swarmbook plan NOTEBOOK",
    ("--report-mode",): "to hide the code in the output notebook: jupyter nbconvert --to html --no-input OUTPUT",
    ("--engine", "--autosave-cell-every", "--start-timeout", "--start_timeout"): "remove the option",
}
_OPTIONS = (
    overrides_option,
    click.option(*_IGNORED_FLAGS, is_flag=True, hidden=True, expose_value=False),
    click.option(
        _PAIR_OPTION,
        "pairs",
        nargs=2,
        multiple=True,
        metavar="NAME VALUE",
        help="Set a parameter as papermill does. Also written -p NAME VALUE.",
    ),
    click.option(
        "-r",
        "--parameters_raw",
        "raw_pairs",
        nargs=2,
        multiple=True,
        metavar="NAME TEXT",
        help="Set a parameter to a text.",
    ),
    click.option(
        "-f",
        "--parameters_file",
        "value_files",
        multiple=True,
        type=click.Path(dir_okay=False),
        metavar="FILE",
        help="Read parameters from a YAML or JSON file, as papermill does.",
    ),
    click.option(
        "-y",
        "--parameters_yaml",
        "yaml_texts",
        multiple=True,
        metavar="YAML",
        help="Read parameters from this YAML text.",
    ),
    click.option(
        "--secret",
        "secrets",
        multiple=True,
        metavar="NAME=REFERENCE",
        help="Pass the secret in env:VARIABLE or file:PATH to a plain notebook, and mask it in the record.",
    ),
    click.option("-k", "--kernel", metavar="NAME", help="Jupyter kernel for a plain notebook."),
    click.option(
        "--cwd", type=click.Path(exists=True, file_okay=False), help="Working directory for a plain notebook."
    ),
)

log_output_option = click.option("--log-output/--no-log-output", help="Print the cells' output while they run.")


class NotebookCommand(click.Command):
    """A command that accepts both ``-p NAME=VALUE`` and ``-p NAME VALUE``, which one click option cannot express."""

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        """Rewrite ``-p NAME VALUE`` to its long option, and then parse the arguments."""
        value_counts: dict[str, int] = {}
        for option in self.get_params(ctx):
            if isinstance(option, click.Option):
                value_counts |= dict.fromkeys(option.opts, 0 if option.is_flag else option.nargs)
        index = 0
        while index + 2 < len(args) and args[index] != "--":
            word, name, value = args[index : index + 3]
            if word == OVERRIDE_OPTION and "=" not in name and value not in value_counts:
                args[index] = _PAIR_OPTION
            index += 1 + value_counts.get(args[index], 0)
        try:
            return super().parse_args(ctx, args)
        except click.NoSuchOption as error:
            for options, advice in _ADVICE_FOR_PAPERMILL_OPTIONS.items():
                if error.option_name in options:
                    raise UsageError(f"papermill's option {error.option_name} is not supported", next=advice) from None
            raise


@dataclass(frozen=True)
class NotebookOptions:
    """The options as they were typed. ``given`` holds the overrides of the form ``NAME=VALUE``."""

    given: tuple[str, ...] = ()
    pairs: tuple[tuple[str, str], ...] = ()
    raw_pairs: tuple[tuple[str, str], ...] = ()
    value_files: tuple[str, ...] = ()
    yaml_texts: tuple[str, ...] = ()
    secrets: tuple[str, ...] = ()
    kernel: str | None = None
    cwd: str | None = None

    def load(
        self, path: str | None, only: NotebookSelection = None, row: Mapping[str, Any] | None = None
    ) -> tuple[Params, NotebookSelection]:
        """Return the parameters and notebooks for a command's argument. ``row`` is one input of a batch."""
        values = {**self._yaml_values, **(row or {}), **self._pair_values()}
        launch = self._launch_options()
        single_names = [*self._pair_values(), *launch.secrets]
        return load_target(path, only, self.given, values=values, launch=launch, single_names=single_names)

    def names(self) -> list[str]:
        """List the parameters that these options set."""
        return [*(override.partition("=")[0] for override in self.given), *self._yaml_values, *self._pair_values()]

    def command_line_values(self) -> dict[str, Any]:
        """Return the values that :meth:`arguments` contains, which excludes those in files."""
        values: dict[str, Any] = {}
        for text in self.yaml_texts:
            values |= parse_values(text, "-y")
        values |= self._pair_values()
        for override in self.given:
            name, _, text = override.partition("=")
            values[name] = parse_papermill_value(text, default=[])
        return values

    def arguments(self) -> list[str]:
        """Return the arguments that pass these options to another command."""
        words: list[str] = []
        for option, pairs in ((_PAIR_OPTION, self.pairs), ("-r", self.raw_pairs)):
            for pair in pairs:
                words += [option, *pair]
        single: dict[str, Sequence[str | None]] = {
            OVERRIDE_OPTION: self.given,
            "-f": self.value_files,
            "-y": self.yaml_texts,
            "--secret": self.secrets,
            "-k": [self.kernel],
            "--cwd": [self.cwd],
        }
        for option, values in single.items():
            for value in filter(None, values):
                words += [option, value]
        return words

    @cached_property
    def _yaml_values(self) -> dict[str, Any]:
        values: dict[str, Any] = {}
        for file in self.value_files:
            values |= read_value_file(Path(file))
        for text in self.yaml_texts:
            values |= parse_values(text, "-y")
        return values

    def _pair_values(self) -> dict[str, Any]:
        values = {name: parse_papermill_value(text, default=None) for name, text in self.pairs}
        values |= dict(self.raw_pairs)
        if not all(map(PARAMETER_NAME.fullmatch, values)):
            raise UsageError(
                "-p or -r is not followed by the name of a parameter",
                next="write -p NAME=VALUE, -p NAME VALUE or -r NAME TEXT",
            )
        return values

    def _launch_options(self) -> LaunchOptions:
        secrets = {}
        for assignment in self.secrets:
            name, _, reference = assignment.partition("=")
            # The message omits the text, which may be the secret itself.
            if not PARAMETER_NAME.fullmatch(name) or not re.fullmatch("(env|file):.+", reference):
                raise UsageError(
                    "--secret takes a reference, because a command line is visible to other users",
                    next="write --secret NAME=env:VARIABLE or --secret NAME=file:PATH",
                )
            secrets[name] = reference
        return LaunchOptions(kernel=self.kernel or "", cwd=self._portable_cwd(), secrets=secrets)

    def _portable_cwd(self) -> str:
        """Return the working directory relative to the project, so that a plan also applies in another clone."""
        if not self.cwd:
            return ""
        folder = Path(self.cwd).resolve()
        return str(folder.relative_to(home()) if folder.is_relative_to(home()) else folder)


def with_notebook_options(command: Callable[..., Any]) -> Callable[..., Any]:
    """Add the options to a :class:`NotebookCommand`, which receives them as the argument ``values``."""

    @wraps(command)
    def wrapped(**options: Any) -> Any:
        values = NotebookOptions(**{field.name: options.pop(field.name) for field in fields(NotebookOptions)})
        return command(values=values, **options)

    decorated: Callable[..., Any] = wrapped
    for option in reversed(_OPTIONS):
        decorated = option(decorated)
    return decorated


def warn_about_secrets(params: Params, only: NotebookSelection) -> None:
    """Print the warnings about secrets, before a command stores its values for a later run."""
    for notebook in (read_user_notebook(name) for name in references(only) if name not in PHASES):
        values = notebook_values(notebook, stored_values(params, [notebook]), params.cluster)
        for warning in secret_warnings(notebook, values):
            say(warning, err=True)
