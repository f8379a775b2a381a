"""The supported operating systems and their package commands."""

import re
import shlex
from collections.abc import Iterable, Mapping
from dataclasses import dataclass

from swarmbook.base.errors import WorldError
from swarmbook.components.host.engine_data import candidate_version_script, engine_too_old
from swarmbook.components.host.packages import record_file_script, with_package_tracking
from swarmbook.ssh.commands import Script, lines, sh

#: Prints the fact ``os``, which :func:`read_os_release` parses.
OS_RELEASE = sh("cat /etc/os-release 2>/dev/null | as os")

#: The engine's package for each ``docker_source``. Docker's package has the same name in apt and dnf.
ENGINE_PACKAGES: Mapping[str, str] = {"system": "docker.io", "docker": "docker-ce"}

#: Every package that an engine installation can request, from either source.
ALL_ENGINE_PACKAGES = frozenset(
    [
        *ENGINE_PACKAGES.values(), "docker-cli", "docker-ce-cli", "containerd", "containerd.io", "runc", "iptables",
        "iptables-nft",
    ]
)  # fmt: skip


@dataclass(frozen=True)
class Family:
    """Distributions that share a package manager.

    Args:
        name: debian or rhel.
        names: The package name for each purpose.
        installed: A script template that prints which of ``packages`` are installed, one per line.
        versions: A script template that prints the name and version of each of ``packages`` that is installed.
        refresh: Downloads the package lists.
        updates: Prints the number of pending updates.
        upgrade: Installs the pending updates.
        engine_upgrade: Prints the engine version that :attr:`upgrade` would install; nothing if it would not change.
        install: Installs ``"$@"``.
        package_lists: A path whose modification time is that of the package lists.
    """

    name: str
    names: Mapping[str, str]
    installed: str
    versions: str
    refresh: Script
    updates: Script
    upgrade: Script
    engine_upgrade: Script
    install: Script
    package_lists: str

    def packages(self, purposes: Iterable[str]) -> tuple[str, ...]:
        """List the package names for the given purposes, without duplicates."""
        return tuple(dict.fromkeys(self.names[purpose] for purpose in purposes))

    def installed_command(self, packages: Iterable[str]) -> Script:
        """Return the script that prints which of some packages are installed."""
        return sh(self.installed, packages=packages)

    def versions_command(self, packages: Iterable[str]) -> Script:
        """Return the script that prints name and version of packages."""
        return sh(self.versions, packages=packages)

    def install_command(self, packages: Iterable[str], further: Script | None = None) -> Script:
        """Return the script that refreshes the lists, installs packages, and records the additions on the node.

        ``further`` is a script that prints additional package names.
        """
        return sh(
            "@!{refresh} || exit\n@!{install}",
            refresh=self.refresh,
            install=with_package_tracking(self.name, packages, self.install, further),
        )


FAMILIES: Mapping[str, Family] = {
    "debian": Family(
        "debian",
        {
            "certificates": "ca-certificates",
            "partitions": "fdisk",
            "lvm": "lvm2",
            "thin": "thin-provisioning-tools",
            "btrfs": "btrfs-progs",
            "xfs": "xfsprogs",
            "wall": "nftables",
        },
        installed="dpkg-query -W -f '${Package} ${db:Status-Status}\\n' -- @{packages} 2>/dev/null | sed -n 's/ installed$//p'",
        versions="dpkg-query -W -f '${db:Status-Status} ${Package} ${Version}\\n' -- @{packages} 2>/dev/null | sed -n 's/^installed //p'",
        refresh=sh("DEBIAN_FRONTEND=noninteractive apt-get update -qq >/dev/null"),
        updates=sh("apt-get -s upgrade --with-new-pkgs | grep -c '^Inst'"),
        # The upgrade must be allowed to install packages, because each new kernel is a separate package. Without the
        # dpkg options, an edited configuration file aborts the upgrade.
        upgrade=sh(
            "DEBIAN_FRONTEND=noninteractive apt-get upgrade -y -q --with-new-pkgs "
            "-o Dpkg::Options::=--force-confdef -o Dpkg::Options::=--force-confold"
        ),
        engine_upgrade=sh(
            "apt-get -s upgrade --with-new-pkgs | awk '/^Inst docker(.io|-ce) / { print substr($4, 2) }'"
        ),
        install=sh('DEBIAN_FRONTEND=noninteractive apt-get install -y -q --no-install-recommends -- "$@"'),
        package_lists="/var/lib/apt/lists",
    ),
    "rhel": Family(
        "rhel",
        {
            "certificates": "ca-certificates",
            "partitions": "util-linux",
            "lvm": "lvm2",
            "thin": "device-mapper-persistent-data",
            "btrfs": "btrfs-progs",
            "xfs": "xfsprogs",
            "wall": "nftables",
        },
        installed="rpm -q --qf '%{NAME}\\n' -- @{packages} | grep -v ' '",
        versions="rpm -q --qf '%{NAME} %{VERSION}-%{RELEASE}\\n' -- @{packages} | grep -v 'not installed'",
        refresh=sh("dnf -q makecache"),
        updates=sh("dnf -q -C list --upgrades 2>/dev/null | grep -c '^[^ ]*\\.[^ ]* '"),
        upgrade=sh("dnf -q -y upgrade"),
        engine_upgrade=sh("dnf -q -C list --upgrades docker-ce 2>/dev/null | awk '/^docker-ce[.]/ { print $2 }'"),
        install=sh('dnf -q -y install --setopt=install_weak_deps=False -- "$@"'),
        package_lists="/var/cache/dnf",
    ),
}

#: The oldest supported version of each distribution.
_OLDEST_VERSIONS: Mapping[str, tuple[int, ...]] = {
    "debian": (12,),
    "ubuntu": (22, 4),
    "rocky": (9,),
    "almalinux": (9,),
    "rhel": (9,),
    "centos": (9,),
}
_FAMILY_BY_ID = {
    "debian": "debian",
    "ubuntu": "debian",
    "rhel": "rhel",
    "centos": "rhel",
    "rocky": "rhel",
    "almalinux": "rhel",
}
_SUPPORTED_SYSTEMS = "Debian 12 or later, Ubuntu 22.04 or later, Rocky, Alma or RHEL 9 or later, or a derivative that lists one of them in ID_LIKE"


def read_os_release(lines: Iterable[str]) -> dict[str, str]:
    """Parse os-release, and truncate each value to 200 characters."""
    pairs = (line.partition("=") for line in lines if "=" in line and not line.startswith("#"))
    return {key: " ".join(shlex.split(value, comments=True))[:200] for key, _, value in pairs}


def family_of(host: str, system: Mapping[str, str]) -> Family:
    """Return the family of a host's distribution, given its os-release.

    Raises:
        WorldError: The distribution is unsupported or too old.
    """
    id = system.get("ID", "")
    version = system.get("VERSION_ID", "")
    family_name = next(
        (_FAMILY_BY_ID[word] for word in [id, *system.get("ID_LIKE", "").split()] if word in _FAMILY_BY_ID), ""
    )
    numbers = tuple(int(part) for part in version.split(".") if part.isdigit())
    # Skip the version check for Debian testing, which has no version number, and for derivatives, which have their own
    # numbering.
    if family_name and (id not in _OLDEST_VERSIONS or not numbers or numbers >= _OLDEST_VERSIONS[id]):
        return FAMILIES[family_name]
    raise WorldError(
        f"the operating system of {host} is {'too old' if family_name else 'not supported'}; nothing was changed",
        where=host,
        wanted=_SUPPORTED_SYSTEMS,
        seen=system.get("PRETTY_NAME") or f"{id} {version}".strip() or "no /etc/os-release",
        next="install a supported system on the host, or remove the host from nodes",
    )


# -- the engine ------------------------------------------------------------------------------------------------------

_DOCKER_DOWNLOADS = "https://download.docker.com/linux"
#: The fingerprints of Docker's package signing keys. A downloaded key is verified against them before it is trusted.
_SIGNING_KEY_FINGERPRINTS = {
    "debian": "9DC858229FC7DD38854AE2D88D81803C0EBFCD88",
    "rhel": "060A61C51B558A7F742B77AAC52FEB6B621E9F35",
}


def lacks_engine_package(system: Mapping[str, str], candidate: str = "") -> bool:
    """Tell whether a system is known to have no package of a supported engine.

    Args:
        system: Its os-release.
        candidate: The version in its package lists. The lists of a new machine may be empty, and Ubuntu's may predate
            the update that brought a newer engine.
    """
    id = system.get("ID", "")
    names = [id, *system.get("ID_LIKE", "").split()]
    if any(_FAMILY_BY_ID.get(name) == "rhel" for name in names):
        return True
    if candidate and "ubuntu" not in names:
        return engine_too_old(candidate)
    return (id, system.get("VERSION_ID")) == ("debian", "12")


def guess_release(image: str) -> dict[str, str]:
    """Guess the os-release fields that :func:`lacks_engine_package` needs from the name of a cloud image.

    Example:
        >>> guess_release("debian-12-amd64-20250316-2053"), guess_release("REDHAT_9_64"), guess_release("UBUNTU_24_64")
        ({'ID': 'debian', 'VERSION_ID': '12'}, {'ID': 'rhel'}, {})
    """
    if debian := re.match(r"debian[-_ ](\d+)", image.lower()):
        return {"ID": "debian", "VERSION_ID": debian[1]}
    return {"ID": "rhel"} if re.match("rocky|alma|rhel|redhat|centos", image.lower()) else {}


def install_engine_commands(host: str, system: Mapping[str, str], source: str) -> list[Script]:
    """List the commands that install the engine.

    Args:
        system: The host's os-release.
        source: ``system``, or ``docker`` for Docker's repository.

    Raises:
        WorldError: The distribution has no engine package, or Docker has no repository for it.
    """
    family = family_of(host, system)
    if source == "system":
        if family.name == "rhel":
            raise WorldError(
                f"the distribution on {host} has no Docker Engine package (its docker command is an alias for podman)",
                where=host,
                wanted="a Docker Engine package",
                seen=system.get("PRETTY_NAME", system.get("ID", "")),
                next="set docker_source: docker in the parameters to install from Docker's repository",
            )
        # Debian 13 has a separate package for the client.
        client = sh("$(@!{candidate} | grep -q . && echo docker-cli)", candidate=candidate_version_script("docker-cli"))
        return [family.install_command([ENGINE_PACKAGES["system"], "iptables"], client)]
    packages = [ENGINE_PACKAGES["docker"], "docker-ce-cli", "containerd.io"]
    if family.name == "rhel":
        return [
            family.install_command(["curl", "gnupg2"]),
            *_add_dnf_repository(),
            family.install_command([*packages, "iptables-nft"]),
        ]
    return [
        family.install_command(["ca-certificates", "curl", "gpg"]),
        *_add_apt_repository(host, system),
        family.install_command([*packages, "iptables"]),
    ]


def _fetch_key(url: str, family: str, into: str) -> Script:
    """Return the script that downloads a key file, and installs it only if it contains exactly the pinned key."""
    return sh(
        """set -e
umask 022
aside=$(mktemp -d); trap 'rm -rf "$aside"' EXIT
curl -fsSL --retry 3 -o "$aside/key" @{url}
seen=$(GNUPGHOME="$aside" gpg --batch --with-colons --show-keys "$aside/key" | awk -F: '$1 == "pub" { primary = 1 } $1 == "fpr" && primary { print $10; primary = 0 }')
if [ "$seen" != @{pinned} ]; then echo "the key at "@{url}" is not Docker's: expected "@{pinned}", actual $seen" >&2; exit 1; fi
mkdir -p @{folder}
install -m 644 "$aside/key" @{into}""",
        url=url,
        pinned=_SIGNING_KEY_FINGERPRINTS[family],
        folder=into.rpartition("/")[0],
        into=into,
    )


#: Validates the codename that the host reports, because it is written to an apt sources file.
_CODENAME = re.compile(r"[a-z][a-z0-9.-]{0,40}")


def _add_apt_repository(host: str, system: Mapping[str, str]) -> list[Script]:
    id = system.get("ID", "")
    if id in ("debian", "ubuntu"):
        base = id
    elif "UBUNTU_CODENAME" in system:
        base = "ubuntu"
    else:
        base = "debian"
    name = system.get("UBUNTU_CODENAME") or system.get("DEBIAN_CODENAME") or system.get("VERSION_CODENAME", "")
    if not _CODENAME.fullmatch(name):
        raise WorldError(
            f"{host} does not report its release codename, which Docker's repository requires",
            where=f"{host}: /etc/os-release",
            wanted="VERSION_CODENAME",
            seen=system.get("PRETTY_NAME", id),
            next="set docker_source: system in the parameters",
        )
    key = "/etc/apt/keyrings/docker.asc"
    entry = f"Types: deb\nURIs: {_DOCKER_DOWNLOADS}/{base}\nSuites: {name}\nComponents: stable\nSigned-By: {key}\n"
    source = "/etc/apt/sources.list.d/docker.sources"
    return [
        lines(record_file_script(key), _fetch_key(f"{_DOCKER_DOWNLOADS}/{base}/gpg", "debian", key)),
        lines(record_file_script(source), sh("printf %s @{entry} > @{source}", entry=entry, source=source)),
    ]


def _add_dnf_repository() -> list[Script]:
    key = "/etc/pki/rpm-gpg/RPM-GPG-KEY-docker"
    # Rocky, Alma and RHEL are compatible with CentOS, and $releasever is 9 or 10 on all of them.
    entry = f"[docker-ce-stable]\nname=Docker CE\nbaseurl={_DOCKER_DOWNLOADS}/centos/$releasever/$basearch/stable\nenabled=1\ngpgcheck=1\ngpgkey=file://{key}\n"
    source = "/etc/yum.repos.d/docker-ce.repo"
    return [
        lines(record_file_script(key), _fetch_key(f"{_DOCKER_DOWNLOADS}/centos/gpg", "rhel", key)),
        lines(
            record_file_script(source),
            sh("rpm --import @{key} && printf %s @{entry} > @{source}", key=key, entry=entry, source=source),
        ),
    ]
