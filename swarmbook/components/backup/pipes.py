"""Stream data between a container and its node through a named pipe.

Docker relays a container's standard streams through several processes, which cost a measured 5 s of CPU time per GB on
a database node.
"""

from swarmbook.ssh.commands import Script, sh

#: The UID of the mysql user in the image.
MYSQL_UID = "999"


def stream_from_pipe(run: Script, pipe: str) -> Script:
    """Build the command that runs ``run`` and copies what it writes to the named pipe to standard output.

    The pipe's directory on the node must belong to root, so that no other user can replace the pipe.
    """
    return _with_pipe(
        sh("cat <&5 3>&- &\nexec 5<&-\n{ @!{run}; } 3>&-\ncode=$?\nexec 3>&-\nwait $! && exit $code", run=run), pipe
    )


def stream_into_pipe(run: Script, pipe: str) -> Script:
    """Build the command that runs ``run`` and copies standard input to the named pipe.

    The pipe's directory on the node must belong to root, so that no other user can replace the pipe.
    """
    return _with_pipe(sh("{ @!{run}; } 3>&- &\nexec 5<&-\ncat >&3\nexec 3>&-\nwait $!", run=run), pipe)


def _with_pipe(work: Script, pipe: str) -> Script:
    """Wrap a script so that the named pipe is created before it and removed afterwards.

    The shell first opens both ends of the pipe: descriptor 3 for writing and 5 for reading. As a result, nothing blocks
    if the container never opens the pipe, and the reader and the writer each exit when the other exits.
    """
    return sh(
        """rm -f @{pipe}
mkfifo -m 0600 @{pipe} && chown @{user} @{pipe} && exec 4<>@{pipe} 3>@{pipe} 5<@{pipe} 4>&- || exit
trap @{removed} EXIT
@!{work}""",
        pipe=pipe,
        user=MYSQL_UID,
        removed=sh("rm -f @{pipe}", pipe=pipe),
        work=work,
    )
