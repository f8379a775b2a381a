"""``ensure``: a step that consists of a check command, and a fix command or instructions."""

from __future__ import annotations

import re
from collections.abc import Iterable
from dataclasses import dataclass

from swarmbook.base.codes import Code
from swarmbook.base.errors import CheckFailed
from swarmbook.base.secrets import mask
from swarmbook.book.book import Book
from swarmbook.book.host_step import HostStep, argument_error
from swarmbook.book.result import StepResult
from swarmbook.model.change import Action, Change
from swarmbook.model.checks import Check
from swarmbook.ssh.commands import Script, sh
from swarmbook.ssh.probe import Facts, Probe, line, number

#: A check that is malformed or killed has no result. The probe then fails, so that the fix does not run.
_CHECK_SCRIPT = """check=@{check}
printf '%s\\n' "$check" | sh -n || exit
output=$(set -e; eval "$check" 2>&1)
status=$?
[ $status -le 128 ] || [ $status -gt 192 ] || exit $status
echo $status | as status
[ -z "$output" ] || printf '%s' "$output" | tail -n 1 | head -c 65536 | as output"""
_QUOTED_TEXT = re.compile(r"""\\.|'[^']*'|"(?:\\.|[^"\\])*\"""", re.DOTALL)


def ensure(
    book: Book,
    name: str,
    *,
    check: str,
    fix: str = "",
    instructions: str = "",
    hosts: str | Iterable[str] | None = None,
    root: bool | None = None,
) -> StepResult:
    """Run ``fix`` on the hosts on which ``check`` fails, and check again.

    Both run in the POSIX shell, ``sh``, with ``set -e``. That option ignores a failure after ``!``, or before
    ``&&`` or ``|``. In a script of several lines, add ``|| exit 1`` to a line with ``!`` or ``&&``.

    Example:
        >>> ensure(book, "app folder", check="test -d /srv/app", fix="mkdir -p /srv/app")  # doctest: +SKIP
        >>> ensure(book, "second disk", check="test -b /dev/sdb", instructions="Attach a disk.")  # doctest: +SKIP

    Args:
        book: The open book.
        name: The step's name in plans and records.
        check: A shell command that exits with 0 if nothing needs to be done. Plans run it, so it must change nothing.
        fix: The shell command that makes the check pass.
        instructions: What a person must do, in place of ``fix``. Every run stops here until the check passes.
        hosts: A host or several hosts; all by default.
        root: Run the commands as root. This is the default on a cluster's nodes, but not on other hosts.

    Raises:
        CommandFailed: The fix failed, or the check could not be completed.
        CheckFailed: The check still fails. For a manual step, the error's code is ``manual-step``.
    """
    if not all(isinstance(text, str) for text in (name, check, fix, instructions)) or not check.strip():
        raise argument_error("ensure takes shell commands as text", 'for example: check="test -d /srv/app"')
    if bool(fix.strip()) == bool(instructions.strip()):
        raise argument_error(f"the step {name} needs either a fix or instructions", "pass fix= or instructions=")
    for script in (check, fix):
        if "&>" in _QUOTED_TEXT.sub("''", script):
            raise argument_error(
                f"the step {name} uses &>, which makes sh run the command in the background and ignore its result",
                "write > FILE 2>&1 instead",
            )
    step = _CommandStep(name, check=check, fix=fix.strip(), instructions=instructions, hosts=hosts, root=root)
    try:
        return step(book)
    except CheckFailed as error:
        if fix:
            raise
        raise CheckFailed(
            f"manual step: {name}",
            where=error.where,
            wanted=mask(instructions),
            seen=error.seen,
            next="follow the instructions above, then run again",
            code=Code.MANUAL_STEP,
        ) from None


@dataclass(frozen=True)
class _Outcome:
    status: int
    last_line: str

    def __str__(self) -> str:
        return f"exit {self.status}: {self.last_line}" if self.last_line else f"exit {self.status}"


def _check_probe(check: str) -> Probe[_Outcome]:
    def read(facts: Facts) -> _Outcome:
        return _Outcome(number(facts["status"][0]), line(mask("".join(facts.get("output", ())))))

    return Probe(sh(_CHECK_SCRIPT, check=check), read)


class _CommandStep(HostStep[_Outcome]):
    def __init__(
        self,
        name: str,
        *,
        check: str,
        fix: str,
        instructions: str,
        hosts: str | Iterable[str] | None,
        root: bool | None,
    ) -> None:
        super().__init__(name, _check_probe(check), hosts, root)
        self._title = name
        self._fix = fix
        self._instructions = instructions

    def plan(self, wanted: object, seen: dict[str, _Outcome]) -> list[Change]:
        failing = [host for host, outcome in seen.items() if outcome.status]
        if self._fix:
            return [Change.custom(host, f"run: {self._fix}") for host in failing]
        return [Change(host, Action.AWAIT_PERSON, details=[mask(self._instructions)]) for host in failing]

    def apply(self, book: Book, wanted: object, seen: dict[str, _Outcome], changes: list[Change]) -> None:
        if self._fix:
            names = [change.host for change in changes]
            script = Script(f"set -e\n{self._fix}")
            book.fleet.each(lambda host: host.run(script, root=self._root), names)

    def verify(self, wanted: object, seen: dict[str, _Outcome]) -> list[Check]:
        return [
            Check(host, self._title, wanted="exit 0", seen=str(outcome), ok=outcome.status == 0)
            for host, outcome in seen.items()
        ]
