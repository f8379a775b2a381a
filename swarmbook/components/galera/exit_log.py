"""Extract the cause of a member's exit from its log."""

from __future__ import annotations

import contextlib

from swarmbook.base.errors import SwarmbookError
from swarmbook.base.secrets import mask
from swarmbook.book.book import Book
from swarmbook.components.galera.data import data_folder
from swarmbook.components.galera.members import of_service, service_name
from swarmbook.ssh.commands import sh

#: What a first start that failed has said, beside its data; ``logs.sh`` reads it.
FAILED_LOG = "failed-start.log"
#: Characters of a log that an error carries.
LAST_WORDS = 4000
#: In the words of a member that finds a founding half made.
_REFUSES = "an earlier bootstrap did not finish"


def keep_log(book: Book, name: str) -> None:
    """Keep a member's log beside its data: its containers go with its service, and what they said would go with them.

    Args:
        book: The open book.
        name: The member's node.
    """
    script = sh(
        "umask 077; for c in $(@!{all} -aq | tac); do docker logs -t --tail 400 $c; done > @{file} 2>&1",
        all=of_service(service_name(book.params, name)),
        file=f"{data_folder(book.params)}/{FAILED_LOG}",
    )
    with contextlib.suppress(SwarmbookError):  # what is raised already says more than this could
        book.fleet[name].run(script, check=False, quiet=True)


def last_words(book: Book, name: str) -> str:
    """Return the last lines that matter of a member's log, of the container that ended last and says why.

    One that finds a founding half made refuses to start, and only points at it: the reason is in the log of the one
    before.

    Args:
        book: The open book.
        name: The member's node.
    """
    service = service_name(book.params, name)
    # The newest may be the next try, which has said nothing yet.
    script = sh(
        """ended=$(@!{ended} -aq); [ -n "$ended" ] || ended=$(@!{all} -aq | head -n 1)
for c in $ended; do
    said=$(docker logs --tail 200 "$c" 2>&1 | grep -E @{lines} | tail -n 12)
    case $said in *@{refuses}*) ;; *) break ;; esac
done
printf '%s\\n' "$said"
""",
        ended=of_service(service, "status=exited"),
        all=of_service(service),
        lines=r"ERROR|galera:|\.sql|\.sh",
        refuses=_REFUSES,
    )
    said = mask(book.fleet[name].run(script, check=False).stdout.strip())
    return said[-LAST_WORDS:] or "nothing in its log"
