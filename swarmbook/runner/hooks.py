"""Call the ``on_finish`` and ``on_failure`` programs and webhooks."""

import json
import os
import signal
import subprocess
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import requests

from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError, WaitTimeout
from swarmbook.base.external_errors import describe_error, is_external
from swarmbook.base.sanitize import sanitize_text
from swarmbook.base.secrets import mask, mask_data, resolve
from swarmbook.base.text import shell_quoted
from swarmbook.base.wait import wait_for
from swarmbook.model.results import RunResult, unknown_effects_flag
from swarmbook.net.http import limit_responses
from swarmbook.params import Params

#: The format version of the summary that a hook receives.
FORMAT = 1
_URL_SCHEMES = ("http://", "https://")
_HTTP_TIMEOUTS_S = (10, 20)  # connect and read timeouts of each attempt
_MAX_RESPONSE_BYTES = 1 << 20  # the limit can be small, because only the HTTP status is used


@dataclass(frozen=True)
class Hook:
    """A program or webhook that is notified of a run.

    Args:
        name: The parameter: ``on_finish`` or ``on_failure``.
        program: The program to start; None for a webhook.
        url: The webhook's URL; empty for a program. A URL that comes from a reference is a secret.
    """

    name: str
    program: Path | None = None
    url: str = field(default="", repr=False)


def resolve_hooks(params: Params, home: Path) -> tuple[Hook, ...]:
    """Resolve the hooks in the parameters. Relative paths start at ``home``.

    Raises:
        UsageError: A program is missing or not executable, or a reference does not resolve to a URL.
    """
    targets = {"on_finish": params.on_finish, "on_failure": params.on_failure}
    return tuple(_resolve_hook(name, target, home) for name, target in targets.items() if target)


def _resolve_hook(name: str, value: str, home: Path) -> Hook:
    if value.startswith(("env:", "file:")):
        kind, _, rest = value.partition(":")
        value = f"file:{home / Path(rest).expanduser()}" if kind == "file" else value
        secret = resolve(name, value, home)
        if not secret.reveal().startswith(_URL_SCHEMES):
            raise UsageError(
                f"{name} does not refer to a valid URL",
                where=rest,
                wanted="https://HOST/...",
                next="store the webhook's URL in that file or variable",
                code=Code.PARAMETERS_WRONG,
            )
        return Hook(name, url=secret.reveal())
    if value.startswith(_URL_SCHEMES):
        return Hook(name, url=value)
    program = home / Path(value).expanduser()
    if not program.is_file() or not os.access(program, os.X_OK):
        raise UsageError(
            f"{name} cannot be started",
            where=str(program),
            wanted="a program",
            seen="not executable" if program.is_file() else "not found",
            next=f"chmod +x {shell_quoted(program)}" if program.is_file() else f"correct {name}",
            code=Code.PARAMETERS_WRONG,
        )
    return Hook(name, program=program)


def hook_summary(result: RunResult, cluster: str, command: str) -> dict[str, Any]:
    """Build the summary that a hook receives. Secrets are masked, and local paths are omitted.

    Its keys include ``text`` (one line for chat services), ``status``, ``exit_code``, ``chapters`` and
    ``failed_checks``.
    """
    failed = []
    for step in result.steps:
        for check in step.checked:
            if not check.ok:
                failed.append(
                    {
                        "chapter": step.number,
                        "host": check.host,
                        "name": check.name,
                        "wanted": str(check.wanted),
                        "seen": str(check.seen),
                    }
                )
    data = {
        "format": FORMAT,
        "text": f"{command}: {result.line(cluster)}".replace(str(result.folder), result.folder.name),
        "cluster": cluster,
        "command": command,
        "run": result.folder.name,
        "status": result.status,
        "exit_code": result.exit_code,
        "seconds": result.seconds,
        "changes": result.changes,
        **unknown_effects_flag(result.steps),
        "chapters": [
            {
                "number": chapter.number,
                "name": chapter.name,
                "status": chapter.status,
                "error": dict(chapter.error) if chapter.error else None,
            }
            for chapter in result.chapters
        ],
        "failed_checks": failed,
    }
    return dict(mask_data(data, keys=False))


def summary_without_run(text: str, cluster: str, command: str, exit_code: int) -> dict[str, Any]:
    """Build the summary for a command that has no run record."""
    return {
        "format": FORMAT,
        "text": mask(text),
        "cluster": cluster,
        "command": command,
        "run": "",
        "status": "failed" if exit_code else "completed",
        "exit_code": exit_code,
        "seconds": 0.0,
        "changes": 0,
        "chapters": [],
        "failed_checks": [],
    }


def call_hooks(hooks: Sequence[Hook], result: RunResult, cluster: str, command: str, timeout_s: float) -> list[str]:
    """Notify ``on_finish`` of every run, and ``on_failure`` of a failed run.

    Return a line for each hook that failed. A hook never changes the run's result.
    """
    return send_to_hooks(hooks, hook_summary(result, cluster, command), str(result.folder), timeout_s)


def send_to_hooks(hooks: Sequence[Hook], report: Mapping[str, Any], folder: str, timeout_s: float) -> list[str]:
    """Send a report from :func:`hook_summary` to the applicable hooks, and return a line for each hook that failed.

    ``folder`` is the run's folder, or empty for a command without a record. The timeout applies to each hook.
    """
    lines = []
    for hook in hooks:
        if hook.name == "on_failure" and report["exit_code"] == 0:
            continue
        try:
            if hook.program:
                problem = _run_program(hook.program, report, folder, timeout_s)
            else:
                problem = _post_webhook(hook, report, timeout_s)
        except WaitTimeout as error:
            problem = error.seen or error.what
        except Exception as error:  # a hook's failure must not change the run's result
            if not is_external(error):
                raise
            problem = describe_error(error)
        if problem:
            lines.append(sanitize_text(mask(f"{hook.name}: {problem}")))
    return lines


def _run_program(program: Path, report: Mapping[str, Any], folder: str, timeout_s: float) -> str:
    """Run a program with the summary on its standard input, and return an error message or an empty string."""
    environment = {
        **os.environ,
        "SWARMBOOK_RUN_FOLDER": folder,
        "SWARMBOOK_CLUSTER": str(report["cluster"]),
        "SWARMBOOK_EXIT_CODE": str(report["exit_code"]),
    }
    # Start a new session, so that the program and its children can be killed together.
    child = subprocess.Popen(
        [program],
        stdin=subprocess.PIPE,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.PIPE,
        env=environment,
        start_new_session=True,
    )
    try:
        _, stderr = child.communicate(json.dumps(report, indent=1).encode(), timeout=timeout_s)
    except subprocess.TimeoutExpired:
        return f"{program} did not finish within {timeout_s:g} s (wait_timeout) and was stopped"
    finally:
        if child.poll() is None:
            with suppress(ProcessLookupError):
                os.killpg(child.pid, signal.SIGKILL)
            child.communicate()
    if not child.returncode:
        return ""
    message = f"{program} exited with code {child.returncode}"
    lines = stderr.decode(errors="replace").strip().splitlines()
    return f"{message}: {lines[-1][:300]}" if lines else message


def _post_webhook(hook: Hook, report: Mapping[str, Any], timeout_s: float) -> str:
    """Send the summary to a webhook.

    Transient failures, such as no response or a server error, are retried until the timeout.
    """

    session = requests.Session()
    limit_responses(session, most=_MAX_RESPONSE_BYTES)
    session.max_redirects = 1  # redirects are not followed; their status is reported

    def attempt() -> tuple[bool, str]:
        try:
            # Do not follow redirects, because they could leak the summary to another host.
            answer = session.post(hook.url, json=report, timeout=_HTTP_TIMEOUTS_S, allow_redirects=False)
        except requests.RequestException as error:
            return not isinstance(error, (requests.ConnectionError, requests.Timeout)), type(error).__name__
        return answer.status_code < 500 and answer.status_code != 429, f"HTTP {answer.status_code}"

    status = wait_for("the webhook accepts the summary", attempt, timeout_s=timeout_s, slowest_s=5.0)
    return "" if status.startswith("HTTP 2") else f"the webhook returned {status}"
