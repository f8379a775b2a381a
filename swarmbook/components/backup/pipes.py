"""Stream data between a container and its node through a named pipe.

The engine hands what a program reads or writes from process to process: 5 s of CPU for a GB, on a node that serves a
database (measured).
"""

from __future__ import annotations

from swarmbook.ssh.commands import Script, sh

#: The server's user in the image.
MYSQL = "999"


def poured_out(run: Script, pipe: str) -> Script:
    """Build the command that runs a container, or a program in one, and gives what it writes into a pipe.

    Args:
        run: Runs it, and ends with it.
        pipe: Path on the node. The folder belongs to root, so that nothing else can be put in the pipe's place.
    """
    return _piped(
        sh("cat <&5 3>&- &\nexec 5<&-\n{ @!{run}; } 3>&-\ncode=$?\nexec 3>&-\nwait $! && exit $code", run=run), pipe
    )


def poured_in(run: Script, pipe: str) -> Script:
    """Build the command that runs a container, which finds what comes on the standard input in a pipe.

    Args:
        run: Runs it, and ends with it.
        pipe: Path on the node; its folder belongs to root, too.
    """
    return _piped(sh("{ @!{run}; } 3>&- &\nexec 5<&-\ncat >&3\nexec 3>&-\nwait $!", run=run), pipe)


def _piped(work: Script, pipe: str) -> Script:
    """Make the pipe, and remove it in the end.

    The shell opens both ends before anything starts, 3 to write and 5 to read. So neither side waits for a container
    that never opens its own, and a side that loses the other one ends.
    """
    return sh(
        """rm -f @{pipe}
mkfifo -m 0600 @{pipe} && chown @{user} @{pipe} && exec 4<>@{pipe} 3>@{pipe} 5<@{pipe} 4>&- || exit
trap @{removed} EXIT
@!{work}""",
        pipe=pipe,
        user=MYSQL,
        removed=sh("rm -f @{pipe}", pipe=pipe),
        work=work,
    )
