"""Virtual machines that resemble cloud images, run by Debian 13's User-Mode Linux kernel.

Each guest has its own kernel, cgroup v2, udev, systemd-resolved, the sudo user ``admin``, an empty second disk and no Docker. The guests
are attached to a Docker bridge, which gives them access to the package mirror.
"""

import contextlib
import ipaddress
import os
import shutil
import signal
import subprocess
from pathlib import Path

from .conftest import until
from .uml import all_registers

PACKAGES = "user-mode-linux,systemd-sysv,udev,dbus,systemd-resolved,openssh-server,sudo,apparmor,ca-certificates"
#: The shell script that customizes the guest's system. It runs inside the image.
CUSTOMIZE = """
useradd --create-home --shell /bin/bash --password '*' admin
echo 'admin ALL=(ALL) NOPASSWD: ALL' > /etc/sudoers.d/admin
install -D -o admin -m 600 /root/key.pub /home/admin/.ssh/authorized_keys
mkdir -p /usr/lib/modules && cp -a /usr/lib/uml/modules/. /usr/lib/modules/ && depmod "$(ls /usr/lib/uml/modules)"
systemctl enable systemd-networkd systemd-resolved
systemctl mask apt-daily.timer apt-daily-upgrade.timer getty.target
ln -sf ../run/systemd/resolve/stub-resolv.conf /etc/resolv.conf
echo '/dev/ubda / ext4 defaults 0 1' > /etc/fstab
# A reboot executes the kernel again in the same process, which cannot open the tap device while it is still open.
mkdir -p /usr/lib/systemd/system-shutdown
printf '#!/bin/sh\\nip link set vec0 down\\n' > /usr/lib/systemd/system-shutdown/release-tap
chmod +x /usr/lib/systemd/system-shutdown/release-tap
rm /etc/ssh/ssh_host_*
: > /etc/machine-id
"""


def run(*command):
    done = subprocess.run([str(word) for word in command], capture_output=True, text=True, timeout=900, check=False)
    assert done.returncode == 0, f"{command}\n{done.stdout}{done.stderr}"
    return done.stdout


def nameserver():
    """Return this computer's first name server that a guest can reach."""
    files = [Path("/run/systemd/resolve/resolv.conf"), Path("/etc/resolv.conf")]
    lines = [line.split() for file in files if file.exists() for line in file.read_text().splitlines()]
    return next(words[1] for words in lines if words[:1] == ["nameserver"] and not words[1].startswith("127."))


def build_root(folder):
    """Build the guests' root directory, their SSH key, and a kernel that runs on this computer."""
    root = folder / "root"
    run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", folder / "id")
    run("mmdebstrap", "--variant=important", "--dpkgopt=force-unsafe-io", f"--include={PACKAGES}", "trixie", root)
    shutil.copy(folder / "id.pub", root / "root/key.pub")
    run("chroot", root, "sh", "-ec", CUSTOMIZE)
    # The User-Mode Linux kernel is an ordinary program, and needs Debian 13's C library.
    libraries = root / "usr/lib/x86_64-linux-gnu"
    shutil.copy(root / "usr/bin/linux.uml", folder / "linux")
    run("patchelf", "--set-interpreter", libraries / "ld-linux-x86-64.so.2", "--set-rpath", libraries, folder / "linux")


class Guest:
    def __init__(self, folder, name, address, network, tap, memory):
        self.folder, self.name, self.address, self.tap = folder, name, str(address), tap
        self.process, self.memory = None, memory
        root = folder / "root"
        (root / "etc/hostname").write_text(f"{name}\n")
        (root / "etc/hosts").write_text(f"127.0.0.1 localhost\n127.0.1.1 {name}\n")
        (root / "etc/systemd/network/vec0.network").write_text(
            f"[Match]\nName=vec0\n[Network]\nAddress={address}/{network.prefixlen}\nGateway={network[1]}\nDNS={nameserver()}\n"
        )
        for key in (root / "etc/ssh").glob("ssh_host_*"):
            key.unlink()
        run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", root / "etc/ssh/ssh_host_ed25519_key")
        run("mkfs.ext4", "-q", "-F", "-d", root, folder / f"{name}.0", "8G")
        with (folder / f"{name}.1").open("wb") as disk:
            disk.truncate(10 << 30)

    def power_on(self):
        mac = "52:54:" + ipaddress.ip_address(self.address).packed.hex(":")
        # Pin the guest to one core. Each of its system calls switches between two host processes, which is much faster
        # if they share a core.
        cores = sorted(os.sched_getaffinity(0))
        core = cores[int(ipaddress.ip_address(self.address)) % len(cores)]
        command = [
            *("taskset", "--cpu-list", str(core)),
            *(
                "setpriv",
                "--pdeathsig",
                "KILL",
                "./linux",
                f"mem={self.memory}",
                "root=/dev/ubda",
                "rw",
                f"uml_dir={self.folder}",
            ),
            *(f"ubd0={self.name}.0", f"ubd1={self.name}.1", "con=null", "con0=null,fd:1", "ssl=null"),
            f"vec0:transport=tap,ifname={self.tap},depth=128,gro=1,mac={mac}",  # large downloads hang without gro
        ]
        with (self.folder / f"{self.name}.log").open("ab") as log:
            self.process = subprocess.Popen(
                command,
                cwd=self.folder,
                env={**os.environ, **all_registers(self.folder), "TMPDIR": "/dev/shm"},
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                start_new_session=True,
            )

    def power_off(self):
        """Cut the power. The guest loses whatever its kernel had not written."""
        if self.process is not None:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(self.process.pid, signal.SIGKILL)
            self.process.wait()
            self.process = None

    def try_sh(self, script):
        # User-Mode Linux 6.12 can panic in flush_tlb_mm when a fork is interrupted. A real server would reboot after a panic.
        if self.process is not None and self.process.poll() is not None:
            self.power_off()
            self.power_on()
        options = ["BatchMode=yes", "ConnectTimeout=10", f"UserKnownHostsFile={self.folder}/known_hosts"]
        options += ["StrictHostKeyChecking=accept-new", "LogLevel=ERROR"]
        ssh = ["ssh", "-F", "none", "-i", str(self.folder / "id"), *(f"-o{option}" for option in options)]
        done = subprocess.run(
            [*ssh, f"admin@{self.address}", "sudo sh 2>&1"],
            input=f"{{\n{script}\n}} < /dev/null",
            capture_output=True,
            text=True,
            timeout=900,
            check=False,
        )
        return done.returncode, (done.stdout + done.stderr).strip()

    def sh(self, script):
        code, output = self.try_sh(script)
        assert code == 0, f"on {self.name}: {script}\n{output}\n[exit {code}]"
        return output

    def wait_for_boot(self):
        log = self.folder / f"{self.name}.log"
        until(lambda: self.try_sh("true")[0] == 0, pause=2, why=lambda: log.read_text(errors="replace")[-2000:])


@contextlib.contextmanager
def guests(docker, folder, names, memory="2G"):
    """Boot guests from the result of :func:`build_root`, and remove them afterwards."""
    with contextlib.ExitStack() as cleanup:
        bridge = docker.networks.create(f"swarmbook-guests-{os.getpid()}")
        cleanup.callback(bridge.remove)
        network = ipaddress.ip_network(bridge.attrs["IPAM"]["Config"][0]["Subnet"])
        started = {}
        for number, name in enumerate(names, 11):
            tap = f"tap{bridge.id[:8]}{number}"
            run("ip", "tuntap", "add", tap, "mode", "tap")
            cleanup.callback(run, "ip", "link", "delete", tap)
            run("ip", "link", "set", tap, "master", f"br-{bridge.id[:12]}", "up")
            started[name] = Guest(folder, name, network[number], network, tap, memory)
            cleanup.callback(started[name].power_off)
            started[name].power_on()
        for guest in started.values():
            guest.wait_for_boot()
        yield started
