"""Imitates macOS in every Python process that has this folder on its PYTHONPATH.

sys.platform is unchanged, because libraries would then import extension modules that exist only on macOS.
"""

import errno
import fcntl
import os
import platform
import select
import socket
import sys

_LINUX_ONLY = {
    os: "eventfd fdatasync getxattr listxattr memfd_create pidfd_open pipe2 posix_fadvise posix_fallocate "
    "sched_getaffinity setxattr splice waitid O_PATH O_TMPFILE",
    fcntl: "F_GETPIPE_SZ F_SETPIPE_SZ",
    select: "epoll",
    socket: "SO_PEERCRED TCP_KEEPIDLE TCP_QUICKACK TCP_USER_TIMEOUT",
}


def _calling_package() -> str:
    """Return the innermost package on the stack that is not part of the standard library."""
    frame = sys._getframe()
    while frame := frame.f_back:
        package = frame.f_globals.get("__name__", "").partition(".")[0]
        if package != __name__ and package not in sys.stdlib_module_names:
            return package
    return ""


def _hide_proc(event: str, arguments: tuple[object, ...]) -> None:
    """Hide /proc from swarmbook only. The Linux builds of libraries such as psutil cannot work without it."""
    if event not in ("open", "os.listdir", "os.scandir"):
        return
    path = str(arguments[0])
    if path.startswith("/proc") and _calling_package() == "swarmbook":
        raise FileNotFoundError(errno.ENOENT, os.strerror(errno.ENOENT), path)


for module, names in _LINUX_ONLY.items():
    for name in names.split():
        vars(module).pop(name, None)
platform.system = lambda: "Darwin"
sys.addaudithook(_hide_proc)
