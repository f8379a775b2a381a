"""Extract the cause of a member's exit from its log."""

import contextlib

from swarmbook.agent.log_masking import mask_logged_statements
from swarmbook.agent.paths import SCRIPT_ERRORS
from swarmbook.base.errors import SwarmbookError
from swarmbook.base.secrets import mask
from swarmbook.book.book import Book
from swarmbook.components.galera.data import data_folder
from swarmbook.components.galera.members import docker_ps_command, service_name
from swarmbook.ssh.commands import sh

#: The log of a failed first start, stored next to the data. ``logs.sh`` reads it.
FAILED_LOG = "failed-start.log"
#: The maximum number of log characters to include in an error.
MAX_LOG_CHARS = 4000
#: The message of a member that finds an unfinished bootstrap.
_UNFINISHED_BOOTSTRAP = "an earlier bootstrap did not finish"


def save_log(book: Book, name: str) -> None:
    """Save the log of the member on a node next to its data, because removing the service deletes its containers."""
    script = sh(
        "umask 077; for c in $(@!{all} -aq | tac); do docker logs -t --tail 400 $c; done > @{file} 2>&1",
        all=docker_ps_command(service_name(book.params, name)),
        file=f"{data_folder(book.params)}/{FAILED_LOG}",
    )
    # Ignore a failure to save the log, so that it does not hide the error that the caller is raising.
    with contextlib.suppress(SwarmbookError):
        book.fleet[name].run(script, check=False, quiet=True)


def exit_reason(book: Book, name: str) -> str:
    """Return the relevant last log lines of the most recently exited container on a node.

    A container that only reports an unfinished bootstrap is skipped, because the cause is in an earlier log.
    """
    service = service_name(book.params, name)
    # Prefer exited containers, because the newest container may be a retry with an empty log.
    script = sh(
        """ended=$(@!{ended} -aq); [ -n "$ended" ] || ended=$(@!{all} -aq | head -n 1)
for c in $ended; do
    said=$(docker logs --tail 200 "$c" 2>&1 | grep -E @{lines} | tail -n 12)
    case $said in *@{refuses}*) ;; *) break ;; esac
done
case $said in *@{script_errors}*) tail -n 25 @{errors_file} 2>/dev/null ;; esac
printf '%s\\n' "$said"
""",
        ended=docker_ps_command(service, "status=exited"),
        all=docker_ps_command(service),
        lines=r"ERROR|galera:|\.sql|\.sh",
        refuses=_UNFINISHED_BOOTSTRAP,
        script_errors=SCRIPT_ERRORS,
        errors_file=f"{data_folder(book.params)}/{SCRIPT_ERRORS}",
    )
    output = mask_logged_statements(mask(book.fleet[name].run(script, check=False).stdout.strip()))
    return output[-MAX_LOG_CHARS:] or "nothing in its log"
