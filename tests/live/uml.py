"""Test machines that run User-Mode Linux, with device-mapper, block devices, systemd, udev and reboots.

The lab's machines share the host's kernel, but these have their own: Debian's ``user-mode-linux``, which runs as an
ordinary process. They have no network. Scripts and their results pass through a shared folder instead of SSH.
"""

import contextlib
import os
import platform
import shutil
import signal
import subprocess
import time
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path
from typing import IO

from swarmbook.base.errors import CommandFailed
from swarmbook.base.wait import wait_for
from swarmbook.book.book import Book
from swarmbook.model.node import Endpoint, Node
from swarmbook.model.transcript import Request, Transcript
from swarmbook.params import Params
from swarmbook.ssh.channel import MAX_OUTPUT_BYTES, CommandStreams
from swarmbook.ssh.hosts import Host, Output
from swarmbook.state.cluster import Cluster

_PACKAGES = [
    "systemd",
    "systemd-sysv",
    "udev",
    "kmod",
    "iproute2",
    "fdisk",
    "lvm2",
    "dmsetup",
    "btrfs-progs",
    "xfsprogs",
    "thin-provisioning-tools",
]
#: The systemd units to mask. The tests do not need them, and each takes a second or more on a slow CPU.
_MASKED = [
    "getty.target", "apt-daily.timer", "apt-daily-upgrade.timer", "dpkg-db-backup.timer", "e2scrub_all.timer", "e2scrub_reap.service", "fstrim.timer",
    "systemd-timesyncd.service", "systemd-networkd.service", "systemd-resolved.service", "systemd-logind.service", "systemd-user-sessions.service",
    "proc-sys-fs-binfmt_misc.automount", "systemd-binfmt.service", "systemd-update-utmp.service", "systemd-update-utmp-runlevel.service", "systemd-random-seed.service", "systemd-pstore.service",
]  # fmt: skip
_QUEUE = """#!/bin/bash
mkdir -p /queue && mount -t hostfs none /queue -o "$(sed 's/.*queue=\\([^ ]*\\).*/\\1/' /proc/cmdline)" && cd /queue || exit 1
: > up
exec 9<> <(:)
for ((n = 1; ; n++)); do
  until [ -e $n.sh ]; do read -r -t 0.02 -u 9; done  # a wait that starts no program: each costs its kernel 30 ms
  sh $n.sh > $n.out 2> $n.err < /dev/null
  echo $? > $n.exit
done
"""
_SERVICE = """[Unit]
After=local-fs.target
[Service]
ExecStart=/usr/local/sbin/queue
KillMode=process
[Install]
WantedBy=multi-user.target
"""
# A fake of the Docker Engine that notebook 03 installs. It shows whether systemd starts the engine, and reports no
# containers.
_ENGINE = "[Service]\nExecStart=/bin/sleep infinity\n[Install]\nWantedBy=multi-user.target\n"
_DOCKER = "#!/bin/sh\n[ $1 != info ] || echo inactive\n"


def release() -> str:
    """Return the code name of this computer's Debian release, or an empty string on another system."""
    try:
        system = platform.freedesktop_os_release()
    except OSError:
        return ""
    return system.get("VERSION_CODENAME", "") if system.get("ID") == "debian" else ""


def skip_reason() -> str:
    """Return the reason why the machines cannot run here, or an empty string if they can."""
    if os.geteuid() != 0:
        return "not root"
    if platform.machine() != "x86_64" or not release():
        return "user-mode-linux is a package of Debian on x86_64"
    return ", ".join(
        f"no {name} (apt-get install {package})"
        for name, package in _REQUIRED_PROGRAMS.items()
        if shutil.which(name) is None
    )


_REQUIRED_PROGRAMS = {"linux.uml": "user-mode-linux", "mmdebstrap": "mmdebstrap", "mkfs.ext4": "e2fsprogs", "cc": "gcc"}


def all_registers(folder: Path) -> dict[str, str]:
    """Return the environment for a workaround: on a CPU with AMX, the registers do not fit linux.uml's buffer."""
    if "amx_tile" not in Path("/proc/cpuinfo").read_text():
        return {}
    source, built = Path(__file__).with_name("uml_registers.c"), folder / "registers.so"
    subprocess.run(["cc", "-O2", "-shared", "-fPIC", "-o", str(built), str(source), "-ldl"], check=True)
    return {"LD_PRELOAD": str(built)}


def make_root(image: Path) -> None:
    """Build an ext4 image of this computer's Debian release, with systemd and the kernel's modules."""
    folder = image.with_suffix("")
    left_out = [f"--dpkgopt=path-exclude=/usr/share/{name}/*" for name in ("doc", "man", "locale", "info")]
    include = f"--include={','.join(_PACKAGES)}"
    subprocess.run(
        ["mmdebstrap", "--quiet", "--variant=minbase", *left_out, include, release(), str(folder)],
        check=True,
        capture_output=True,
        timeout=900,
    )
    for modules in Path("/usr/lib/uml/modules").iterdir():
        kept = folder / "lib/modules" / modules.name
        kept.mkdir(parents=True)
        for name in (
            "modules.dep",
            "modules.dep.bin",
            "modules.builtin",
            "modules.builtin.bin",
            "modules.alias.bin",
            "modules.symbols.bin",
            "modules.softdep",
        ):
            if (modules / name).exists():
                shutil.copy(modules / name, kept)
        for part in (
            "kernel/drivers/md",
            "kernel/lib",
            "kernel/crypto",
            "kernel/fs/autofs",
            "kernel/net/ipv4",
            "kernel/net/xfrm",
        ):
            if (modules / part).exists():
                shutil.copytree(modules / part, kept / part)
    for name, content in {
        "usr/local/sbin/queue": _QUEUE, "etc/systemd/system/queue.service": _SERVICE, "etc/systemd/system/docker.service": _ENGINE,
        "usr/local/bin/docker": _DOCKER, "etc/fstab": "/dev/ubda / ext4 rw,noatime 0 1\n", "etc/hostname": "uml\n", "etc/machine-id": "",
    }.items():  # fmt: skip
        (folder / name).write_text(content)
    for name in ("usr/local/sbin/queue", "usr/local/bin/docker"):
        (folder / name).chmod(0o755)
    root = ["systemctl", f"--root={folder}", "-q"]
    subprocess.run([*root, "mask", *_MASKED], check=True, capture_output=True)
    subprocess.run([*root, "enable", "queue.service", "docker.service"], check=True, capture_output=True)
    subprocess.run([*root, "set-default", "multi-user.target"], check=True, capture_output=True)
    # Speed up daemon-reload: drop the units for the 64 serial lines, and all generators except the one for fstab.
    rules = (folder / "usr/lib/udev/rules.d/99-systemd.rules").read_text().splitlines(keepends=True)
    (folder / "etc/udev/rules.d/99-systemd.rules").write_text(
        "".join(line for line in rules if not line.startswith('SUBSYSTEM=="tty"'))
    )
    masked = folder / "etc/systemd/system-generators"
    masked.mkdir(exist_ok=True)
    for generator in (folder / "usr/lib/systemd/system-generators").iterdir():
        if generator.name != "systemd-fstab-generator":
            (masked / generator.name).symlink_to("/dev/null")
    with image.open("wb") as file:
        file.truncate(2**31)
    subprocess.run(["mkfs.ext4", "-q", "-d", str(folder), str(image)], check=True, timeout=600)
    shutil.rmtree(folder)


class PowerLost(Exception):
    """The machine has lost power."""


class Machine(Host):
    """A node that receives its commands through a shared folder instead of SSH.

    ``folder`` holds its disks and the command queue. The first disk is a copy of the image ``root``. ``disks`` are the
    sizes in bytes of the other disks, starting with ``/dev/ubdb``.
    """

    def __init__(self, folder: Path, root: Path, disks: Iterable[int]) -> None:
        self.name = "sw1"
        self.folder, self.queue = folder, folder / "queue"
        self.queue.mkdir(parents=True)
        self.images = [folder / "ubda", *(folder / f"ubd{letter}" for letter, _ in zip("bcdefg", disks))]
        subprocess.run(["cp", "--sparse=always", str(root), str(self.images[0])], check=True)
        for image, size in zip(self.images[1:], disks):
            with image.open("wb") as file:
                file.truncate(size)
        self._registers = all_registers(folder)
        self._read_only = lambda: False
        self._process: subprocess.Popen[bytes] | None = None
        self._count = 0
        self.ran: list[str] = []
        #: A hook that is called before each command. It may raise PowerLost.
        self.before = lambda command: None

    # -- power -------------------------------------------------------------------------------------------------

    def boot(self) -> None:
        """Power on, and wait until systemd has finished booting."""
        for file in self.queue.iterdir():
            file.unlink()
        self._count = 0
        disks = [f"ubd{number}={image}" for number, image in enumerate(self.images)]
        with (self.folder / "console.log").open("ab") as console:
            self._process = self._start(disks, console)
        wait_for(
            "the machine has booted",
            lambda: ((self.queue / "up").exists(), self._console()),
            timeout_s=300,
            where="uml",
            next="read console.log",
        )
        self.sh("systemctl is-system-running --wait; true")

    def _start(self, disks: list[str], console: IO[bytes]) -> subprocess.Popen[bytes]:
        return subprocess.Popen(
            ["setpriv", "--pdeathsig", "KILL", "linux.uml", "mem=512M", *disks, "root=/dev/ubda", "rw", "con=null", "con0=null,fd:1", "ssl=null", "quiet", "pty.legacy_count=0", f"queue={self.queue}"],
            stdin=subprocess.DEVNULL, stdout=console, stderr=subprocess.STDOUT, start_new_session=True,
            # The guest's memory is a mapped file. Forks are slow if that file is on a disk.
            env={**os.environ, **self._registers, "TMPDIR": "/dev/shm" if os.access("/dev/shm", os.W_OK) else str(self.folder)},
        )  # fmt: skip

    def _console(self) -> str:
        return (self.folder / "console.log").read_text(errors="replace")[-1500:]

    def pull_the_plug(self) -> None:
        """Cut the power. The guest loses whatever its kernel had not written."""
        if self._process is not None:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(self._process.pid, signal.SIGKILL)
            self._process.wait(300)
            self._process = None

    def reboot(self) -> None:
        """Shut down cleanly and boot again."""
        self._enqueue("systemctl poweroff")
        assert self._process is not None
        try:
            self._process.wait(300)
        except subprocess.TimeoutExpired:
            raise AssertionError(f"the machine does not shut down: {self._console()}") from None
        self._process = None
        self.boot()

    # -- commands ----------------------------------------------------------------------------------------------

    def _run(
        self,
        request: Request,
        excerpts=None,
        *,
        check: bool = True,
        timeout_s: float = 60,
        most: int = MAX_OUTPUT_BYTES,
        flow: CommandStreams = CommandStreams(),  # noqa: B008 - frozen
        root: bool | None = None,
    ) -> Output:
        """Run a command through the shared folder. All of a host's commands and probes use this method."""
        command = request.text
        assert flow == CommandStreams(), "file transfers are not supported"
        self.before(command)
        name = self._enqueue(command)
        began = time.monotonic()
        while not (exit := _content(name.with_suffix(".exit"))).endswith("\n"):
            if self._process is None or self._process.poll() is not None:
                raise PowerLost(self._console())
            # User-Mode Linux is slow, so allow five times the normal timeout.
            assert time.monotonic() - began < timeout_s * 5, f"no answer: {command}\n{self._console()}"
            time.sleep(0.01)
        output = Output(*(int(exit), name.with_suffix(".out").read_text(), name.with_suffix(".err").read_text()))
        assert len(output.stdout) + len(output.stderr) <= most, f"the output exceeds the limit: {command}"
        self.ran.append(command)
        if check and not output.ok:
            raise CommandFailed("a command failed", where=command, seen=output.stderr, next="-")
        return output

    def _enqueue(self, command: str) -> Path:
        """Add a command to the queue, and return the base name of its files."""
        self._count += 1
        name = self.queue / f"{self._count}"
        name.with_suffix(".tmp").write_text(command)
        name.with_suffix(".tmp").rename(name.with_suffix(".sh"))
        return name

    def sh(self, command: str) -> str:
        """Run one of the test's own commands, which must succeed. The ``before`` hook is skipped."""
        hook, self.before = self.before, lambda command: None
        try:
            return self._run(Request(self.name, command)).stdout.strip()
        finally:
            self.before = hook

    def close(self) -> None:
        """Do nothing, because there is no connection."""


def _content(file: Path) -> str:
    return file.read_text() if file.exists() else ""


class _OneMachine:
    """A fleet that consists of one machine."""

    removed = frozenset[str]()

    def __init__(self, machine: Machine) -> None:
        self.hosts = {machine.name: machine}

    def each(self, work, names=None):  # type: ignore[no-untyped-def]
        return {name: work(self.hosts[name]) for name in (self.hosts if names is None else names)}

    def __iter__(self) -> Iterator[Host]:
        """Yield no hosts, because the machine has no SSH session."""
        return iter(())

    def remove_hosts(self, names: Iterable[str]) -> None:
        """Do nothing, because the machine is always reachable."""

    def close(self) -> None:
        """Do nothing, because there is no connection."""


def open_book(phase: str, machine: Machine, home: Path, parameters: Mapping[str, object]) -> Book:
    """Open a book for one phase, with this machine as its only node."""
    cluster = Cluster("st", home)
    machine.node = Node(machine.name, "uml", "192.0.2.1", "192.0.2.1", Endpoint("192.0.2.1", 22), "ssh-ed25519 AAAA")
    cluster.save_nodes([machine.node], "lab")
    book = Book(
        phase,
        Params(cluster="st", nodes=[machine.name], swarm_managers=1, wait_timeout=300, **parameters),
        cluster=cluster,
    )  # type: ignore[arg-type]
    book.transcript = Transcript()
    book._fleet = _OneMachine(machine)  # type: ignore[assignment]
    return book
