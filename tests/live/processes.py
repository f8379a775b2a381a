"""Find the processes that a kernel has started, locally and on the lab's machines."""

import contextlib
from pathlib import Path

#: Matches sshd's own processes: the password check, the idle SFTP server, and the shell for the message of the day.
_NOT_OURS = ("unix_chkpwd", "sftp-server", "sh")


def helpers_of(kernel: int, machines: set[int]) -> list[tuple[int, str]]:
    """Return the PID and name of a kernel's children, and of the commands that sshd runs on the machines.

    This walks down the process tree, because most of these processes would exit during a scan of all of /proc.
    """
    found, todo = [(child, _name(child)) for child in _children(kernel)], list(machines)
    while todo:
        pid = todo.pop()
        for child in _children(pid):
            if (name := _name(child)).startswith("sshd"):
                todo.append(child)
            elif name and name not in _NOT_OURS and pid not in machines:
                found.append((child, name))
    return found


def _children(pid: int) -> list[int]:
    found = []
    with contextlib.suppress(OSError):
        for task in Path(f"/proc/{pid}/task").iterdir():
            found += [int(child) for child in (task / "children").read_text().split()]
    return found


def _name(pid: int) -> str:
    with contextlib.suppress(OSError):
        return Path(f"/proc/{pid}/comm").read_text().strip()
    return ""
