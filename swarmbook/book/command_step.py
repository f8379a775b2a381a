"""``ensure``: a step that consists of a check command, and a fix command or instructions."""

from collections.abc import Iterable
from dataclasses import dataclass

from swarmbook.base.codes import Code
from swarmbook.base.errors import CheckFailed
from swarmbook.base.secrets import mask
from swarmbook.base.sql_text import mask_account_passwords
from swarmbook.book.book import Book
from swarmbook.book.host_step import HostStep, argument_error, cause_first
from swarmbook.book.result import StepResult
from swarmbook.book.shell_text import (
    bash_features,
    code_of,
    has_fixed_operands,
    refuse_unclosed_here_document,
    starts_background_program,
)
from swarmbook.model.change import Action, Change
from swarmbook.model.checks import Check
from swarmbook.ssh.commands import Script, lines, sh, user_command
from swarmbook.ssh.hosts import Host
from swarmbook.ssh.probe import Facts, Probe, line, number

#: A check that is malformed or killed has no result. The probe then fails, so that the fix does not run.
#: An error of `[` does not count if an operand comes from a program or a file, because the fix may supply that operand.
_CHECK_SCRIPT = """check=@{check}
printf '%s\\n' "$check" | sh -n || exit
output=$(set -e; eval "$check" 2>&1)
status=$?
[ $status -le 128 ] || [ $status -gt 192 ] || exit $status
cannot_run() { printf '%s\\n' "$output" | sed -n "s/.*$0: //p" >&2; exit 2; }
case $output in
  *"$0: "*[Bb]"ad substitution"* | *"$0: "*" [: missing "*) cannot_run ;;
  *"$0: "*": [["*"not found"* | *"$0: "*": [-"*"not found"*) cannot_run ;;
  *"$0: "*" [: "* | *"$0: "*" test: "*) [ $status != 2 ] || [ @{fixed_operands} = False ] || cannot_run ;;
esac
echo $status | as status
echo "(exit code $status)" | as outcome
[ -z "$output" ] || printf '%s' "$output" | tail -n 1 | head -c 65536 | as output"""
#: Ends the probe if the host's shell lacks a feature.
_TRIAL_SCRIPT = """(eval @{trial}) > /dev/null 2>&1 || { echo @{name} | as unsupported; exit; }"""
#: A background program inherits the fix's output, and SSH would wait until the program closes it. So the output is read
#: only up to the fix's exit code. cat discards the rest, because the program would die if the pipe were closed.
_BACKGROUND_SCRIPT = """output=$({ (eval @{fix}) > /dev/null; echo "$0=$?"; } 2>&1 |
  { sed "/$0=/q"; exec 3<&0; cat <&3 > /dev/null 2>&1 & })
printf %s "${output%"$0="*}" >&2
exit "${output##*"$0="}\""""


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
    A fix may start a program in the background with ``&``. That program's output is discarded unless you redirect it.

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
        UsageError: A command uses a feature of Bash, such as ``[[``, that the host's ``sh`` lacks.
        CommandFailed: The fix failed, or the check could not be completed.
        CheckFailed: The check still fails. For a manual step, the error's code is ``manual-step``.
    """
    if not all(isinstance(text, str) for text in (name, check, fix, instructions)) or not check.strip():
        raise argument_error("ensure takes shell commands as text", 'for example: check="test -d /srv/app"')
    if bool(fix.strip()) == bool(instructions.strip()):
        raise argument_error(f"the step {name} needs either a fix or instructions", "pass fix= or instructions=")
    for script in (check, fix):
        refuse_unclosed_here_document(script.strip())
        if "&>" in code_of(script):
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
    #: A feature of Bash that the host's shell lacks, and that the check or the required fix uses.
    unsupported: str = ""

    def __str__(self) -> str:
        return f"exit {self.status}: {self.last_line}" if self.last_line else f"exit {self.status}"


def _check_probe(check: str, fix: str) -> Probe[_Outcome]:
    def read(facts: Facts) -> _Outcome:
        if "unsupported" in facts:
            return _Outcome(status=2, last_line="", unsupported=line(facts["unsupported"][0]))
        output = mask_account_passwords(mask("".join(facts.get("output", ()))))
        return _Outcome(number(facts["status"][0]), line(output))

    script = [*_trials(check), sh(_CHECK_SCRIPT, check=check, fixed_operands=has_fixed_operands(check))]
    if fix_trials := _trials(fix):
        script += [sh("[ $status != 0 ] || exit 0"), *fix_trials]
    return Probe(lines(*script), read, shown={"outcome": check})


def _trials(script: str) -> list[Script]:
    return [sh(_TRIAL_SCRIPT, trial=feature.trial, name=feature.name) for feature in bash_features(script)]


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
        self._features = bash_features(check) + bash_features(fix)
        probe = _check_probe(check, fix)
        super().__init__(name, probe, probe_failure=f"the check of {name} could not run", hosts=hosts, root=root)
        self._title = name
        self._fix = fix
        self._instructions = instructions

    def want(self, book: Book, seen: dict[str, _Outcome]) -> object:
        # A plan pins this value. It needs the fix only if the description of the change hides a part of it.
        hides_password = mask_account_passwords(self._fix) != self._fix
        return self._fix if hides_password else book.params

    def plan(self, wanted: object, seen: dict[str, _Outcome]) -> list[Change]:
        for host, outcome in seen.items():
            self._refuse_unsupported_feature(host, outcome)
        failing = [host for host, outcome in seen.items() if outcome.status]
        if self._fix:
            return [Change.custom(host, f"run: {self._fix}") for host in failing]
        instructions = mask_account_passwords(mask(self._instructions))
        return [Change(host, Action.AWAIT_PERSON, details=[instructions]) for host in failing]

    def _refuse_unsupported_feature(self, host: str, outcome: _Outcome) -> None:
        for feature in self._features:
            if feature.name == outcome.unsupported:
                advice = f"use {feature.instead} instead"
                if feature.works_in_bash:
                    advice += ", or run the command with bash -c"
                raise argument_error(
                    f"the step {self._title} uses {feature.name}, which sh on {host} does not support; "
                    "the fix was not run",
                    advice,
                )

    def apply(self, book: Book, wanted: object, seen: dict[str, _Outcome], changes: list[Change]) -> None:
        if not self._fix:
            return
        script = Script(f"set -e\n{self._fix}")
        if starts_background_program(self._fix):
            script = sh(_BACKGROUND_SCRIPT, fix=script)

        def run_fix(host: Host) -> None:
            with cause_first(f"the fix of {self._title} failed", host):
                host.run(user_command(script, self._fix), root=self._root)

        book.fleet.each(run_fix, [change.host for change in changes])

    def verify(self, wanted: object, seen: dict[str, _Outcome]) -> list[Check]:
        return [
            Check(host, self._title, wanted="exit 0", seen=str(outcome), ok=outcome.status == 0)
            for host, outcome in seen.items()
        ]
