"""Wait for a host's first boot and package manager to finish."""

from swarmbook.base.catalog import code_for_message
from swarmbook.base.codes import Code
from swarmbook.base.errors import CommandFailed
from swarmbook.base.wait import wait_for
from swarmbook.ssh.commands import Script, sh
from swarmbook.ssh.hosts import Host
from swarmbook.ssh.probe import Facts, Probe, line, number

#: Lists the processes that have an apt, dpkg or rpm lock file open. /proc/locks is not used because it reports
#: different inodes for files on an overlay file system.
LOCK_HOLDERS_SCRIPT = sh("""find /proc/[0-9]*/fd -maxdepth 1 \\( -lname /var/lib/dpkg/lock -o -lname /var/lib/dpkg/lock-frontend -o -lname /var/lib/apt/lists/lock \\
  -o -lname /var/cache/apt/archives/lock -o -lname /var/lib/rpm/.rpm.lock -o -lname /usr/lib/sysimage/rpm/.rpm.lock \\) 2>/dev/null |
cut -d / -f 3 | sort -un | while read -r pid; do [ ! -e /proc/$pid/comm ] || echo "$pid $(cat /proc/$pid/comm 2>/dev/null)"; done""")


def _describe_lock_holders(facts: Facts) -> str:
    pairs = (entry.partition(" ") for entry in facts["users"] if entry)
    return ", ".join(f"{line(name) or '?'} (process {number(pid)})" for pid, _, name in pairs)


#: Describes the processes that are using the package manager; empty if there are none.
PACKAGE_LOCK_HOLDERS: Probe[str] = Probe(
    sh("{ @!{users}; } | as users", users=LOCK_HOLDERS_SCRIPT), _describe_lock_holders
)

#: Prints cloud-init's progress unless it has finished. swarmbook waits for cloud-init, because it creates users, mounts
#: disks and may reboot the machine.
_CLOUD_INIT_SCRIPT = """[ -e /run/cloud-init/enabled ] || [ -e /run/cloud-init/status.json ] || exit 0
[ ! -e /run/cloud-init/result.json ] || exit 0
! systemctl is-failed -q cloud-final.service cloud-init.service 2>/dev/null || exit 0
echo "cloud-init is running: $(tail -n 1 /var/log/cloud-init-output.log 2>/dev/null)\""""

#: Describes the unfinished part of a machine's first boot; empty once the boot is complete.
FIRST_BOOT_PROGRESS: Probe[str] = Probe(
    sh("(@!{ask}) | as starting", ask=sh(_CLOUD_INIT_SCRIPT)), lambda facts: line(" ".join(facts["starting"]))
)


def wait_for_first_boot(host: Host, timeout_s: float) -> None:
    """Wait until a machine has finished its first boot."""

    def booted() -> tuple[bool, str]:
        progress = host.ask(FIRST_BOOT_PROGRESS, quiet=True)
        return not progress, progress

    wait_for(
        f"{host.name} has finished its first boot",
        booted,
        timeout_s=timeout_s,
        where=host.name,
        next=f"swarmbook ssh {host.name} cloud-init status --long; if the boot is only slow, increase wait_timeout",
        code=Code.STARTS_YET,
    )


def run_package_command(host: Host, command: Script, timeout_s: float) -> None:
    """Run a package manager command once no other process is using the package manager.

    Args:
        command: The command. It is retried if it fails on a lock, in which case it has changed nothing.
        timeout_s: The timeout for the wait, and again for the command itself.
    """

    def attempt() -> tuple[bool, str]:
        if users := host.ask(PACKAGE_LOCK_HOLDERS, quiet=True):
            return False, f"in use by {users}"
        try:
            host.run(command, timeout_s=timeout_s)
        except CommandFailed as error:
            if code_for_message(error.seen or "") is not Code.PACKAGES_LOCKED:
                raise
            return False, error.seen or ""
        return True, ""

    wait_for(
        f"the package manager on {host.name} is free",
        attempt,
        timeout_s=timeout_s,
        where=host.name,
        next=f"inspect the process: swarmbook ssh {host.name} ps -ef; run again when it has finished, or increase wait_timeout",
        code=Code.PACKAGES_LOCKED,
        works=True,
    )
