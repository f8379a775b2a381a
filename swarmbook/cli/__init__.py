"""The command line.

Exit codes: 0 success, 1 a check failed, 2 the command or a parameter is wrong, 3 the environment is not as expected,
130 interrupted.
"""

import contextlib
import os
from collections.abc import Iterator, MutableMapping
from importlib import import_module
from typing import Any

import click

from swarmbook import __version__
from swarmbook.base.external_errors import to_swarmbook_error
from swarmbook.base.gitignore import ignore_keys
from swarmbook.base.hints import use_file, use_program, use_provider
from swarmbook.base.process import handle_signals
from swarmbook.base.proxies import register_proxy_passwords
from swarmbook.base.terminal import say
from swarmbook.model.rundir import home
from swarmbook.runner.forks import close_unclaimed_server, prestart_server

__all__ = ["main"]

#: The commands in each module. A module is imported only when one of its commands is used, to keep tab completion fast.
_MODULES = {
    "run": ("approve", "cancel", "destroy", "plan", "rebuild", "run", "verify"),
    "batch": ("batch",),
    "maintenance": ("drill", "recover", "replace", "roll", "scale", "set-aside"),
    "backup": ("archive", "backup", "find-statement", "restore"),
    "kit": ("export-kit", "import-kit", "restore-kit"),
    "schema": ("alter", "migrate"),
    "sql": ("sql",),
    "rotate": ("rotate",),
    "endpoint": ("endpoint", "switch-writer"),
    "workload": ("use",),
    "status": ("explain", "logs", "ls", "params", "scp", "ssh", "status"),
    "docker": ("env", "tunnel"),
    "standby": ("standby",),
    "images": ("images", "prune"),
    "records": ("audit", "diff", "history", "report"),
    "schedule": ("schedule",),
    "inventory": ("export", "hosts"),
    "monitoring": ("alerts", "dashboard", "metrics", "prometheus"),
    "simulators": ("lab-hosts", "rehearse"),
    "exercises": ("challenge", "grades"),
    "new": ("new",),
    "init": ("completion", "init"),
}

_HELP_SECTIONS = {
    "Start": "init new params hosts completion",
    "Plan, approve and run": "plan approve run verify batch schedule",
    "Review past runs": "history audit diff report",
    "Inspect a cluster": "status logs explain ls ssh scp env tunnel endpoint export images",
    "Monitor a cluster": "alerts metrics dashboard prometheus",
    "Change or repair a cluster": "scale roll replace rotate switch-writer recover set-aside prune",
    "Load and change data": "sql migrate alter",
    "Back up and restore": "backup archive restore find-statement standby export-kit import-kit restore-kit",
    "Learn and practise": "use drill challenge grades lab-hosts rehearse",
    "Remove a cluster": "destroy cancel rebuild",
}
#: Command names from other tools, each mapped to the swarmbook command to suggest instead.
_SYNONYMS = {
    **dict.fromkeys(("delete", "remove", "rm", "down"), "'destroy' (keeps the machines) or 'cancel' (deletes them)"),
    **dict.fromkeys(("apply", "build", "create", "deploy", "up"), "'run'"),
}

#: The commands that always run notebooks. They start the fork server early, so that the fork server and this process
#: import their modules in parallel.
_NOTEBOOK_COMMANDS = ("backup", "rebuild", "replace", "restore", "run", "scale", "verify")


class _LazyCommands(MutableMapping[str, click.Command]):
    """The commands by name. A command's module is imported on first access."""

    def __init__(self) -> None:
        self._modules = {name: module for module, names in _MODULES.items() for name in names}
        self._loaded: dict[str, click.Command] = {}

    def __getitem__(self, name: str) -> click.Command:
        if name not in self._loaded:
            module = import_module(f"swarmbook.cli.{self._modules[name]}")
            commands = [each for each in vars(module).values() if isinstance(each, click.Command)]
            self._loaded |= {each.name: each for each in commands if each.name in _MODULES[self._modules[name]]}
        return self._loaded[name]

    def __setitem__(self, name: str, command: click.Command) -> None:
        self._modules[name] = ""
        self._loaded[name] = command

    def __delitem__(self, name: str) -> None:
        del self._modules[name]
        self._loaded.pop(name, None)

    def __iter__(self) -> Iterator[str]:
        return iter(self._modules)

    def __len__(self) -> int:
        return len(self._modules)


class _MainGroup(click.Group):
    """Converts every error into one message and an exit code. A traceback is shown only with --debug."""

    def resolve_command(
        self, ctx: click.Context, args: list[str]
    ) -> tuple[str | None, click.Command | None, list[str]]:
        """Find the command. If it will run notebooks, first start the fork server, which creates their kernels."""
        names_notebook = any(word.endswith(".ipynb") for word in args)
        runs_notebooks = args[0] in _NOTEBOOK_COMMANDS or (args[0] == "batch" and names_notebook)
        if runs_notebooks and not ctx.resilient_parsing and not {"-h", "--help"} & set(args):
            # A plain notebook needs none of the modules that are preloaded. --only is usual for a cluster's runbook.
            prestart_server(preload=not names_notebook or "--only" in args)
        if args[0] in _SYNONYMS and not ctx.resilient_parsing:
            ctx.fail(f"No such command {args[0]!r}. Did you mean {_SYNONYMS[args[0]]}?")
        return super().resolve_command(ctx, args)

    def format_commands(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        """List the commands by task."""
        width = max(map(len, self.commands))
        other = sorted(self.commands.keys() - " ".join(_HELP_SECTIONS.values()).split())
        for task, names in (_HELP_SECTIONS | ({"Other": " ".join(other)} if other else {})).items():
            with formatter.section(task):
                formatter.write_dl(
                    [(name.ljust(width), self.commands[name].get_short_help_str(200)) for name in names.split()]
                )

    def invoke(self, ctx: click.Context) -> Any:
        register_proxy_passwords()
        # The Makefile sets this variable. Child processes must not inherit it, because the path is relative.
        use_program(os.environ.pop("SWARMBOOK_PROGRAM", ""), list(self.commands))
        try:
            # SIGTERM and SIGHUP end a command as Ctrl-C does, so that its cleanup runs.
            with handle_signals():
                return super().invoke(ctx)
        except KeyboardInterrupt, click.Abort:  # click raises Abort for Ctrl-C at a prompt
            say("interrupted", err=True)
            ctx.exit(130)
        except BrokenPipeError:  # the reader has closed the pipe; click exits silently
            raise
        except click.exceptions.Exit, click.ClickException:
            raise
        except Exception as caught:
            if os.environ.get("SWARMBOOK_DEBUG"):
                raise
            error = to_swarmbook_error(caught)
            say(f"{type(error).__name__}: {error}", err=True)
            ctx.exit(error.exit_code)
        finally:
            with contextlib.suppress(OSError):  # the working directory may have been deleted
                ignore_keys(home())
            close_unclaimed_server()
            use_file("")
            use_program("", ())
            use_provider("")


@click.group(cls=_MainGroup, commands=_LazyCommands(), context_settings={"help_option_names": ["-h", "--help"]})
@click.version_option(__version__, prog_name="swarmbook")
@click.option("--debug", is_flag=True, help="Show the Python traceback when an error occurs.")
def main(debug: bool) -> None:
    """Run notebooks as approved, signed runbooks, and operate MariaDB Galera on Docker Swarm.

    Most commands take a YAML parameter file (PARAMS). To get started, run `swarmbook init mybook`; add --runbooks if you
    need no cluster. For help on a command, run `swarmbook COMMAND --help`.

    Exit codes: 0 success, 1 a check failed, 2 invalid command or parameter, 3 a problem with a host or the environment,
    130 interrupted.
    """
    if debug:
        os.environ["SWARMBOOK_DEBUG"] = "1"
