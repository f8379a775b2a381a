"""Update the system, and install the required packages."""

from collections.abc import Mapping
from dataclasses import dataclass, field

from swarmbook.book.book import Book
from swarmbook.book.forecast import Forecast
from swarmbook.book.step import Step
from swarmbook.components.host import layouts
from swarmbook.components.host.disk_probe import Disk, second_disk_probe
from swarmbook.components.host.distros import FAMILIES, OS_RELEASE, Family, family_of, read_os_release
from swarmbook.components.host.readiness import run_package_command
from swarmbook.model.change import Action, Change, by_host, refuse_unknown
from swarmbook.model.checks import Check, equal
from swarmbook.model.deployed import Material, MaterialKind, parse_deployed_software
from swarmbook.model.transcript import folded
from swarmbook.params import Params
from swarmbook.phases.post_provision.disks import configured_devices, keeps_existing_filesystem
from swarmbook.ssh.commands import Script, lines, sh
from swarmbook.ssh.hosts import Host
from swarmbook.ssh.probe import Facts, Probe, name, number

#: Package lists older than this many seconds are too stale to show whether updates are pending.
_MAX_LISTS_AGE_S = 3600


@dataclass(frozen=True)
class System:
    """A node's operating system and installed packages.

    Args:
        release: The contents of its os-release file.
        installed: The installed packages. Only those that a disk layout or the parameters may require are listed.
        updates: The number of pending updates according to the current package lists; 0 if not queried.
        lists_age: The age of the package lists in seconds; None if there are no lists or they were not queried.
        disk: Its second disk, whose layout determines the tools to install.
    """

    release: Mapping[str, str]
    installed: tuple[str, ...] = ()
    updates: int = 0
    lists_age: int | None = None
    disk: Disk = field(default_factory=Disk)

    @property
    def name(self) -> str:
        """The system's display name."""
        return (
            self.release.get("PRETTY_NAME")
            or f"{self.release.get('ID', '')} {self.release.get('VERSION_ID', '')}".strip()
        )


@dataclass(frozen=True)
class DesiredSoftware:
    """The desired software: whether to update the system, and each node's OS family and packages."""

    update: bool
    families: Mapping[str, Family]
    packages: Mapping[str, tuple[str, ...]]

    def missing_packages(self, host: str, system: System) -> tuple[str, ...]:
        """List the packages that a node lacks."""
        return tuple(package for package in self.packages[host] if package not in system.installed)

    def reason_to_update(self, system: System) -> str:
        """Return the reason why a system needs an update, or an empty string."""
        if not self.update:
            return ""
        if system.updates:
            return f"pending updates: {system.updates}"
        if system.lists_age is None or system.lists_age > _MAX_LISTS_AGE_S:
            return "the package lists are out of date"
        return ""


def desired_software(params: Params, systems: Mapping[str, System]) -> DesiredSoftware:
    """Return the desired software of every node.

    Raises:
        WorldError: A node runs an unsupported operating system.
    """
    families = {host: family_of(host, system.release) for host, system in systems.items()}
    packages = {
        host: tuple(
            dict.fromkeys(
                [
                    *family.packages(
                        [*_disk_tools(params, host, systems[host].disk), *_firewall_packages(params), "certificates"]
                    ),
                    *params.packages,
                ]
            )
        )
        for host, family in families.items()
    }
    return DesiredSoftware(params.system_update, families, packages)


def _firewall_packages(params: Params) -> tuple[str, ...]:
    return ("wall",) if params.has_firewall() else ()


def _disk_tools(params: Params, host: str, disk: Disk) -> tuple[str, ...]:
    if keeps_existing_filesystem(params, host, disk):
        return ()
    all_features: set[str] = set().union(*(layout.kernel_features for layout in layouts.LAYOUTS.values()))
    kernel = tuple(all_features) if disk.kernel is None else disk.kernel
    layout = layouts.choose_layout(params.storage_layout, kernel, disk.content, disk.unfinished)
    if layout is None:  # The kernel supports no disk layout. Ignore that here, because the disk step reports the error.
        return ()
    # Partitioning tools are not needed if the kernel cannot read partitions, or the disk already has its layout.
    return tuple(tool for tool in layout.tools if tool != "partitions" or not (disk.ignores_partitions or disk.content))


def _package_query(params: Params, family: Family) -> Script:
    candidates = dict.fromkeys([*family.names.values(), *params.packages])
    script = [sh("@!{which} | as installed", which=family.installed_command(candidates))]
    if params.system_update:
        script += [
            sh("{ @!{updates}; } | as updates", updates=family.updates),
            sh("stat -c %Y @{lists} 2>/dev/null | as lists; date +%s | as now", lists=family.package_lists),
        ]
    return lines(*script)


def system_probe(params: Params) -> Probe[System]:
    """Build a probe for a node's operating system and packages. It downloads nothing."""
    script = sh(
        """@!{release}
if command -v dpkg-query >/dev/null; then @!{apt}
elif command -v rpm >/dev/null; then @!{dnf}
fi
true""",
        release=OS_RELEASE,
        apt=_package_query(params, FAMILIES["debian"]),
        dnf=_package_query(params, FAMILIES["rhel"]),
    )

    def read(facts: Facts) -> System:
        installed = tuple(name(line) for line in facts.get("installed", ()) if line)
        updates = number("".join(facts.get("updates", ())).strip() or "0", 1_000_000)
        stamps = ["".join(facts.get(fact, ())).strip() for fact in ("lists", "now")]
        age = max(number(stamps[1]) - number(stamps[0]), 0) if all(stamps) else None
        return System(read_os_release(facts["os"]), installed, updates, age)

    return Probe(script, read)


def _package_versions_probe(family: Family, packages: tuple[str, ...]) -> Probe[list[tuple[str, str]]]:
    """Build a probe for the names and versions of installed packages."""

    def read(facts: Facts) -> list[tuple[str, str]]:
        pairs = [line.split(" ") for line in facts["versions"] if line]
        return [(name(package), version) for package, version in pairs]

    return Probe(sh("@!{ask} | as versions", ask=family.versions_command(packages)), read, shown={"versions": ""})


class InstallSoftware(Step[Mapping[str, System], DesiredSoftware]):
    """Install the missing packages, and update the system if requested.

    Raises:
        WorldError: A node runs an unsupported operating system. No node was changed.
    """

    name = "system packages"

    def observe(self, book: Book) -> Mapping[str, System]:
        params = book.params
        named = configured_devices(book)
        probe = system_probe(params)

        def observe_host(host: Host) -> System:
            system = host.ask(probe, timeout_s=params.wait_timeout)
            if params.storage_layout == "existing":
                return system
            with folded():
                disk = host.ask(second_disk_probe(named[host.name]))
            return System(system.release, system.installed, system.updates, system.lists_age, disk)

        return book.fleet.each(observe_host)

    def want(self, book: Book, seen: Mapping[str, System]) -> DesiredSoftware:
        return desired_software(book.params, seen)

    def plan(self, wanted: DesiredSoftware, seen: Mapping[str, System]) -> list[Change]:
        changes = []
        for host, system in seen.items():
            if reason := wanted.reason_to_update(system):
                changes.append(Change(host, Action.UPDATE, because=reason))
            if missing := wanted.missing_packages(host, system):
                changes.append(Change(host, Action.INSTALL, names=missing))
        return changes

    def apply(self, book: Book, wanted: DesiredSoftware, seen: Mapping[str, System], changes: list[Change]) -> None:
        refuse_unknown(changes, {Action.UPDATE: None, Action.INSTALL: None})
        hosts = by_host(changes)

        def apply_to_host(host: Host) -> None:
            for change in hosts[host.name]:
                command = command_for(wanted.families[host.name], change)
                run_package_command(host, command, book.params.wait_timeout)

        book.fleet.each(apply_to_host, hosts)

    def verify(self, wanted: DesiredSoftware, seen: Mapping[str, System]) -> list[Check]:
        rows = []
        for host, system in seen.items():
            packages = " ".join(wanted.packages[host])
            missing = wanted.missing_packages(host, system)
            actual = f"missing: {' '.join(missing)}" if missing else packages
            rows.append(Check(host, f"packages ({system.name})", wanted=packages, seen=actual, ok=not missing))
            if wanted.update:
                rows.append(equal(host, "pending updates", 0, system.updates))
        return rows

    def materials(self, book: Book, wanted: DesiredSoftware, seen: Mapping[str, System]) -> list[Material]:
        def host_materials(host: Host) -> list[Material]:
            family = wanted.families[host.name]
            release = seen[host.name].release
            versions = host.ask(
                _package_versions_probe(family, wanted.packages[host.name]), timeout_s=book.params.wait_timeout
            )
            id = release.get("ID", "")
            kind = MaterialKind.DEB if family.name == "debian" else MaterialKind.RPM
            # Debian testing has no version number.
            system = parse_deployed_software(
                host.name, MaterialKind.SERVER, id, release.get("VERSION_ID") or release.get("VERSION_CODENAME", "none")
            )
            return [system, *(parse_deployed_software(host.name, kind, *package, origin=id) for package in versions)]

        materials = book.fleet.each(host_materials, seen)
        return [material for rows in materials.values() for material in rows]

    def assume(self, ahead: Forecast, params: Params, seen: Mapping[str, System] | None) -> Mapping[str, System]:
        # Assume that a machine that does not exist yet is a Debian system with none of the packages.
        bare = System({"ID": "debian"})
        return {name: (seen or {}).get(name) or bare for name in params.nodes}


def command_for(family: Family, change: Change) -> Script:
    """Return the command that applies a change on its node."""
    if change.action is Action.UPDATE:
        return sh("@!{refresh} && @!{upgrade}", refresh=family.refresh, upgrade=family.upgrade)
    return family.install_command(change.names)


install_packages = InstallSoftware()
