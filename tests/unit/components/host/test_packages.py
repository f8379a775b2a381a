"""The record of packages that swarmbook installs: it survives kills, and determines what may be removed."""

import os
import signal
import subprocess
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

import pytest

from swarmbook.components.host import packages as added
from swarmbook.components.host.distros import FAMILIES
from swarmbook.components.host.packages import (
    AddedPackages,
    packages_to_keep,
    record_file_script,
    removable_packages_probe,
    removal_script,
    with_package_tracking,
)
from swarmbook.ssh.commands import Script

#: A fake dpkg and apt. The files `installed` and `needs` hold its package list and dependencies.
DPKG = r"""#!/bin/sh
case $0 in
*dpkg) echo amd64 ;;
*dpkg-query) cat "$DATA/installed" ;;
*apt-mark) while [ "$1" != -- ]; do shift; done; shift; for p; do grep -xF "$p" "$DATA/manual"; done; true ;;
*apt-get)
  simulated=; verb=
  while [ $# -gt 0 ] && [ "$1" != -- ]; do
    case $1 in -s) simulated=yes ;; -o) shift ;; -*) ;; *) verb=$1 ;; esac
    shift
  done
  [ $# -eq 0 ] || shift
  there() { sed -n 's/^installed \([^:]*\).*/\1/p' "$DATA/installed"; }
  case $verb in
  install) for p; do grep "^$p " "$DATA/needs"; done | tr ' ' '\n' | sort -u | while read -r p; do
      there | grep -qxF "$p" && continue
      if [ "$simulated" ]; then echo "Inst $p (1 Debian [amd64])"
      else sed -i "/ $p\$/d" "$DATA/installed"; echo "installed $p" >> "$DATA/installed"; fi
    done
    [ "$simulated" ] || [ ! -e "$DATA/kill" ] || { rm "$DATA/kill"; kill -KILL $(cat "$DATA/shell"); } ;;
  purge) for p; do sed -i "/ $p\$/d" "$DATA/installed"; done ;;
  remove) for gone; do for p in $(there); do grep "^$p " "$DATA/needs" | grep -qw "$gone" && echo $p; done; done | sort -u | while read -r p; do
      if [ "$simulated" ]; then echo "Remv $p [1]"
      else sed -i "/ $p\$/d" "$DATA/installed"; echo "config-files $p" >> "$DATA/installed"; fi
    done ;;
  esac ;;
esac
"""
NEEDS = "docker.io docker.io containerd runc iptables\ncontainerd containerd runc\nrunc runc\niptables iptables\nlvm2 lvm2 dmsetup\ndmsetup dmsetup\nweb web iptables\n"  # fmt: skip


@pytest.fixture
def host(tmp_path: Path) -> Callable[[Script], subprocess.CompletedProcess[str]]:
    """Return a function that runs a script with the fake package manager, keeping the record in `note`."""
    for name in ("dpkg", "dpkg-query", "apt-get", "apt-mark"):
        file = tmp_path / "bin" / name
        file.parent.mkdir(exist_ok=True)
        file.write_text(DPKG)
        file.chmod(0o755)
    (tmp_path / "needs").write_text(NEEDS)
    (tmp_path / "manual").write_text("")
    (tmp_path / "installed").write_text("installed libc6:amd64\nconfig-files lvm2\n")
    env = {**os.environ, "PATH": f"{tmp_path / 'bin'}:{os.environ['PATH']}", "DATA": str(tmp_path)}

    def run(script: Script) -> subprocess.CompletedProcess[str]:
        script_here = f"echo $$ > {tmp_path}/shell\n{script}".replace(added.RECORD_FOLDER, str(tmp_path / "note"))
        return subprocess.run(["sh", "-c", script_here], env=env, capture_output=True, text=True, check=False)

    return run


def install(*packages: str) -> Script:
    return with_package_tracking("debian", packages, FAMILIES["debian"].install)


def read_record(tmp_path: Path) -> list[str]:
    file = tmp_path / "note" / "added"
    return file.read_text().split("\n")[:-1] if file.exists() else []


def probe_added(host: Callable[[Script], subprocess.CompletedProcess[str]]) -> AddedPackages:
    return added.added_packages_probe().answer(host(added.added_packages_probe().command).stdout, "sw1")


def test_only_newly_installed_packages_are_recorded(
    host: Callable[..., subprocess.CompletedProcess[str]], tmp_path: Path
) -> None:
    assert probe_added(host) == AddedPackages()
    assert host(install("docker.io", "libc6")).returncode == 0
    assert read_record(tmp_path) == ["purge containerd", "purge docker.io", "purge iptables", "purge runc"]
    with (tmp_path / "installed").open("a") as installed:
        installed.write("installed web\n")  # Someone else installs a package between swarmbook's two installations.
    assert host(install("lvm2")).returncode == 0
    assert [each for each in read_record(tmp_path) if "docker" not in each] == ["purge containerd", "purge dmsetup", "purge iptables", "purge runc", "remove lvm2"]  # fmt: skip
    assert sorted(path.name for path in (tmp_path / "note").iterdir()) == ["added", "asked"]
    host(record_file_script(str(tmp_path / "absent")))
    host(record_file_script(str(tmp_path / "needs")))
    assert read_record(tmp_path)[-1] == f"file {tmp_path / 'absent'}" and not any(
        "needs" in each for each in read_record(tmp_path)
    )
    (tmp_path / "manual").write_text("runc\nlvm2\n")
    found = probe_added(host)
    assert (
        found.manually_installed == ("runc",)
        and found.packages["lvm2"] == "remove"
        and found.files == (str(tmp_path / "absent"),)
    )


def test_a_killed_installation_records_only_the_packages_that_swarmbook_installed(
    host: Callable[..., subprocess.CompletedProcess[str]], tmp_path: Path
) -> None:
    (tmp_path / "kill").touch()
    assert host(install("docker.io")).returncode == -signal.SIGKILL
    with (tmp_path / "installed").open("a") as installed:
        installed.write("installed web\n")
    assert read_record(tmp_path) == [] and set(probe_added(host).packages) == {
        "docker.io",
        "containerd",
        "runc",
        "iptables",
    }
    assert host(install("docker.io")).returncode == 0
    assert read_record(tmp_path) == ["purge containerd", "purge docker.io", "purge iptables", "purge runc"]


@pytest.mark.slow
def test_a_package_that_others_depend_on_is_not_removed(
    host: Callable[..., subprocess.CompletedProcess[str]], tmp_path: Path
) -> None:
    before = (tmp_path / "installed").read_text()
    host(install("docker.io", "lvm2"))
    packages = list(probe_added(host).packages)

    def split_removable(candidates: list[str]) -> tuple[tuple[str, ...], dict[str, str]]:
        probe = removable_packages_probe("debian", candidates)
        removable, kept = probe.answer(host(probe.command).stdout, "sw1")
        return removable, dict(kept)

    assert split_removable(packages) == (tuple(sorted(packages)), {})
    # A package stays installed if a kept package, or a package that someone else installed, depends on it.
    assert split_removable([each for each in packages if each != "lvm2"])[1] == {"dmsetup": "lvm2"}
    (tmp_path / "installed").write_text((tmp_path / "installed").read_text() + "installed web\n")
    removable, kept = split_removable(packages)
    assert kept == {"iptables": "web"} or kept.keys() == {"iptables"}
    assert set(removable) == set(packages) - {"iptables"}, "docker.io needs iptables, and not the other way round"
    # A dependent package installed after the probe aborts the removal before anything is removed.
    now = (tmp_path / "installed").read_text()
    result = host(removal_script("debian", packages, ["lvm2"], []))
    assert result.returncode == 1 and result.stderr.startswith("web ") and (tmp_path / "installed").read_text() == now
    (tmp_path / "installed").write_text(now.replace("installed web\n", ""))
    (tmp_path / "list").touch()
    assert host(removal_script("debian", packages, ["lvm2"], [str(tmp_path / "list")])).returncode == 0
    assert sorted((tmp_path / "installed").read_text().split("\n")) == sorted(before.split("\n")), (
        "leftover configuration files are preserved too"
    )
    assert not (tmp_path / "note").exists() and not (tmp_path / "list").exists()
    assert host(removal_script("debian", [], [], [])).returncode == 0


def test_packages_in_use_are_kept() -> None:
    packages = dict.fromkeys(
        ("docker.io", "iptables", "lvm2", "btrfs-progs", "xfsprogs", "nftables", "runc", "fdisk"), "purge"
    )
    found = AddedPackages(
        "debian", packages, (), {"nftables": "/etc/nftables.conf"}, ("runc",),
        {"LVM2_member": ("/dev/sdb", "/dev/sdc"), "btrfs": ("/dev/sdb",), "ext4": ("/dev/sda",)}, "/dev/sdb",
    )  # fmt: skip
    kept = packages_to_keep(found, ["docker.io", "iptables"], "")
    assert kept.keys() == {"lvm2", "nftables", "runc"} and "/etc/nftables.conf" in kept["nftables"]
    assert "/dev/sdc" in kept["lvm2"] and "/dev/sdb" not in kept["lvm2"]
    kept = packages_to_keep(
        replace(found, removed_disk=""), ["docker.io", "iptables"], "because it contains other objects"
    )
    assert (
        kept["docker.io"] == kept["iptables"] == "because it contains other objects"
        and "/dev/sdb" in kept["btrfs-progs"]
    )


RPM = r"""#!/bin/sh
[ "$1" = -q ] && { echo "${4%-1-1.x86_64}"; exit; }
shift 2
for p; do case $p in
  nftables) echo "	nftables is needed by (installed) web-1-1.x86_64" ;;
  runc) case " $* " in *" moby "*) ;; *) echo "	runc is needed by (installed) moby-1-1.x86_64" ;; esac ;;
esac; done >&2
"""


def test_rpm_reports_the_dependents_of_a_package(
    host: Callable[..., subprocess.CompletedProcess[str]], tmp_path: Path
) -> None:
    (tmp_path / "bin" / "rpm").write_text(RPM)
    (tmp_path / "bin" / "rpm").chmod(0o755)
    probe = removable_packages_probe("rhel", ["moby", "runc", "nftables"])
    assert probe.answer(host(probe.command).stdout, "sw1") == (("moby", "runc"), {"nftables": "web"})
    assert "rpm -e -- moby runc" in removal_script("rhel", ["moby", "runc"], [], ["/etc/yum.repos.d/docker-ce.repo"])
    assert host(removal_script("rhel", ["nftables"], [], [])).returncode == 1


def test_rpm_installations_are_recorded_too(
    host: Callable[..., subprocess.CompletedProcess[str]], tmp_path: Path
) -> None:
    (tmp_path / "bin" / "rpm").write_text('#!/bin/sh\n[ "$1" != -qa ] || cat "$DATA/installed"\n')
    (tmp_path / "bin" / "dnf").write_text(
        """#!/bin/sh
while [ "$1" != -- ]; do shift; done; shift
for p; do echo "installed $p" >> "$DATA/installed"; done
echo "installed slirp4netns" >> "$DATA/installed"
[ ! -e "$DATA/kill" ] || { rm "$DATA/kill"; kill -KILL $(cat "$DATA/shell"); }
"""
    )
    for name in ("rpm", "dnf"):
        (tmp_path / "bin" / name).chmod(0o755)
    (tmp_path / "installed").write_text("installed bash\n")
    rpm = with_package_tracking("rhel", ["docker-ce", "bash"], FAMILIES["rhel"].install)
    (tmp_path / "kill").touch()
    assert host(rpm).returncode == -signal.SIGKILL
    # After a killed installation, only the explicitly requested packages can be attributed to swarmbook.
    assert host(with_package_tracking("rhel", ["lvm2"], FAMILIES["rhel"].install)).returncode == 0
    assert read_record(tmp_path) == ["purge docker-ce", "purge lvm2"]
