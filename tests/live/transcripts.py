"""Type the commands of a run's open transcripts at the prompts that they show."""

import re
import shlex
from collections.abc import Sequence
from pathlib import Path

from swarmbook.model.command import Via
from swarmbook.record.reader import read_record
from swarmbook.render.transcript import WRITER, Line, transcript_lines

from .conftest import Lab

#: With --help, these commands check their options and do nothing.
MANAGEMENT_COMMAND = re.compile(r"docker (swarm|stack|node|network|volume) ")
SQL_SYNTAX_ERROR = "1064"


def check_transcripts(lab: Lab, run: Path, *, replays: bool) -> list[Line]:
    """Check the syntax of every line, and return the lines.

    With ``replays``, run the queries instead, and all lines of the steps that changed nothing.
    """
    checked = []
    problems = []
    for chapter in read_record(run).chapters:
        for step in chapter.steps:
            lines = transcript_lines(step.commands)
            checked += lines
            for position, line in enumerate(lines):
                is_replayed = replays and (line.read_only or not step.changes)
                if not (line.is_setup or line.text.startswith(("#", "--"))):
                    found = problems_of(lab, line, lines[:position], is_replayed=is_replayed)
                    problems += [f"{chapter.number} {step.heading}: {line.text}\n{problem}" for problem in found]
    assert not problems, "\n\n".join(problems)
    return checked


def problems_of(lab: Lab, line: Line, above: Sequence[Line], *, is_replayed: bool) -> list[str]:
    is_sql = line.via is Via.SQL
    # One host stands for all, because every command takes up to a second.
    host = max(line.outputs)
    setup = [
        earlier.text
        for earlier in above
        if earlier.is_setup and host in earlier.outputs and (earlier.via is Via.SQL) == is_sql
    ]
    if not is_replayed:
        return sql_syntax_problems(lab, host, line.text) if is_sql else shell_problems(lab, host, setup, line.text)
    code, output = (type_sql if is_sql else type_shell)(lab, host, [*setup, line.text])
    shown = line.outputs[host]
    last = [command for command in line.commands if host in (command.host, WRITER)][-1]
    must_fail = last.exit != 0 or " 0 received" in shown
    if bool(code) != must_fail:
        return [f"exit code {code} on {host}: {output}"]
    # Numbers and IDs change, but words do not.
    missing = [word for word in re.findall(r"\b[A-Za-z_-]{3,}\b", "" if last.exit else shown) if word not in output]
    return [f"the output on {host} lacks {missing}: {output}"] if missing else []


def type_shell(lab: Lab, host: str, lines: Sequence[str]) -> tuple[int, str]:
    """Run lines in Bash. A line that asks for a token gets Consul's."""
    command = ["bash", "-uc", "\n".join(lines)]
    token = lab.secret("consul-management-token")
    if host == "here":
        done = lab.call(command, input=f"{token}\n")
        return done.code, done.output
    return lab.machine(host).try_sh(f"echo {token} | {shlex.join(command)}")


def type_sql(lab: Lab, host: str, lines: Sequence[str]) -> tuple[int, str]:
    member = [] if host == WRITER else ["--member", host]
    done = lab.swarmbook("sql", lab.file(), "--root", *member, input="\n".join(lines))
    return done.code, done.output


def sql_syntax_problems(lab: Lab, host: str, statement: str) -> list[str]:
    """Let the server parse a statement without running it."""
    _, output = type_sql(lab, host, [f"SET @text = x'{statement.encode().hex()}';", "PREPARE typed FROM @text;"])
    return [output] if SQL_SYNTAX_ERROR in output else []


def shell_problems(lab: Lab, host: str, setup: Sequence[str], command: str) -> list[str]:
    """Check a command's syntax, its variables, its program and Docker's options, without running it."""
    script = "\n".join([*setup, command])
    variables = set(re.findall(r"\$\{?([A-Za-z_]\w*|@)", re.sub(r"'[^']*'", "", command)))
    problems = [f"${name} is not set" for name in variables if not re.search(rf"\b{name}=|read -rs {name}\b", script)]
    trials = [f"bash -nc {shlex.quote(script)}"]
    if program := re.match(r"([a-z][\w.-]*) ", command):
        trials.append(f"command -v {program[1]}")
    if MANAGEMENT_COMMAND.match(command):
        trials.append(f"{command} --help")
    code, output = type_shell(lab, host, ["set -e", *setup, *trials])
    return [*problems, f"exit code {code} on {host}: {output}"] if code else problems
