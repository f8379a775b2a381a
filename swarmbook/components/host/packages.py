"""Track the packages that swarmbook installs on a node.

Packages that were already installed belong to the node's owner. The installation script itself records which packages
it added, by comparing the package lists before and after. If a run is interrupted, a later run completes the record.
The later run counts only the packages that the package manager had planned to install, because the owner may have
installed others in the meantime.
"""

import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field

from swarmbook.model.command import Excerpt
from swarmbook.ssh.commands import Script, lines, sh, shown_as
from swarmbook.ssh.probe import Facts, Probe, device, line, word

#: The record's directory on the node. It is outside /etc/swarmbook, which is deleted with the engine's settings, before
#: the packages are removed.
RECORD_FOLDER = "/etc/swarmbook-packages"

#: Shell functions by family. `listed` prints the state and name of every package. `would` prints the packages that an
#: installation would add. `claimed` filters its input to the packages that are marked as manually installed.
_PACKAGE_LIST_FUNCTIONS = {
    "debian": sh("""plain() { sed "s/:$(dpkg --print-architecture)\\$//"; }
listed() { dpkg-query -W -f '${db:Status-Status} ${binary:Package}\\n' | plain; }
would() { LC_ALL=C apt-get -s -o Debug::NoLocking=1 install --no-install-recommends -- "$@" 2>/dev/null | sed -n 's/^Inst \\([^ ]*\\) .*/\\1/p' | plain; }
claimed() { xargs -r apt-mark showmanual -- | plain; }"""),
    "rhel": sh("""listed() { rpm -qa --qf 'installed %{NAME}\\n'; }
would() { printf '%s\\n' "$@"; }
claimed() { cat > /dev/null; }"""),
}
#: Defines the shell function `found FILE`, which prints each new package and how to uninstall it: a package whose
#: configuration files predate the installation is removed rather than purged. If FILE is given, only the packages
#: listed in it count.
_RECORD_FUNCTIONS = sh("""found() { [ ! -e before ] || listed | awk -v only="$1" '
  FILENAME == "before" { was[$2] = $1; next }
  FILENAME == "meant" { may[$1]; next }
  $1 != "config-files" && $1 != "not-installed" && (!($2 in was) || was[$2] == "config-files") && (only == "" || $2 in may) {
    print (was[$2] == "config-files" ? "remove" : "purge"), $2 }' before meant -; }
settle() { [ ! -e before ] || { { cat added 2>/dev/null; found "$1"; } | LC_ALL=C sort -u > added.new && mv -f added.new added && rm -f before meant; }; }""")


def with_package_tracking(
    family: str, packages: Iterable[str], install: Script, further: Script | None = None, *, folder: str = RECORD_FOLDER
) -> Script:
    """Wrap an installation script so that it records the packages that it adds.

    Args:
        family: debian or rhel.
        install: The script that installs ``"$@"``.
        further: A script that prints additional package names.
        folder: The record's directory.
    """
    arguments = sh("@{packages} @!{further}", packages=packages, further=further or sh(""))
    typed = Excerpt(install.replace('"$@"', arguments), is_emphasized=True)
    return sh(
        """@!{listed}
@!{settle}
set -- @!{arguments}
mkdir -p -m 700 @{folder} && cd @{folder} || exit 1
touch meant && settle meant || exit 1
printf '%s\\n' "$@" >> asked && listed > before.new && would "$@" > meant && mv -f before.new before || exit 1
(cd / && @!{install}); code=$?
settle '' && exit $code""",
        listed=_PACKAGE_LIST_FUNCTIONS[family],
        settle=_RECORD_FUNCTIONS,
        arguments=arguments,
        folder=folder,
        install=shown_as(install, typed),
    )


def record_file_script(path: str) -> Script:
    """Return the script that records a package manager file that is about to be created, unless it already exists."""
    return sh(
        "[ -e @{path} ] || { mkdir -p -m 700 @{folder} && echo @{entry} >> @{folder}/added; }",
        path=path,
        entry=f"file {path}",
        folder=RECORD_FOLDER,
    )


# -- inspection --------------------------------------------------------------------------------------------------------


@dataclass(frozen=True)
class AddedPackages:
    """The packages and files that swarmbook added to a node and that are still present.

    Args:
        family: debian or rhel; empty if the node has no record.
        packages: How to uninstall each package: ``purge``, or ``remove``, which keeps its configuration.
        files: The package manager's files, such as repository definitions and keys.
        changed: One modified configuration file for each package that has any.
        manually_installed: The packages that someone else has since installed explicitly.
        disks_by_type: The disks that use each file system or volume type.
        removed_disk: The kernel's name for the disk whose layout is being removed.
    """

    family: str = ""
    packages: Mapping[str, str] = field(default_factory=dict)
    files: tuple[str, ...] = ()
    changed: Mapping[str, str] = field(default_factory=dict)
    manually_installed: tuple[str, ...] = ()
    disks_by_type: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    removed_disk: str = ""


_PACKAGE = re.compile(r"[A-Za-z0-9][A-Za-z0-9+._-]*(:[a-z0-9-]+)?")
_PATH = re.compile(r"/[A-Za-z0-9/_.-]+")
_ENTRY_TYPES = ("purge", "remove", "file")


def _parse_package_name(text: str) -> str:
    if not _PACKAGE.fullmatch(text):
        raise ValueError(f"invalid package name: {text[:80]!r}")
    return text


def _parse_added_packages(facts: Facts) -> AddedPackages:
    family = word("".join(facts.get("family", ())))
    entries = [each.partition(" ")[::2] for each in facts.get("added", ()) if each]
    if invalid := [action for action, _ in entries if action not in _ENTRY_TYPES]:
        raise ValueError(f"invalid entry type: {invalid[0][:80]!r}")
    files = [name for action, name in entries if action == "file"]
    if invalid := [path for path in files if not _PATH.fullmatch(path) or ".." in path]:
        raise ValueError(f"invalid path: {invalid[0][:80]!r}")
    uses: dict[str, tuple[str, ...]] = {}
    for each in filter(None, facts.get("uses", ())):
        disk, _, kind = each.partition(" ")
        uses[word(kind)] = (*uses.get(word(kind), ()), device(disk))
    changed = (each.partition(" ")[::2] for each in facts.get("changed", ()) if each)
    return AddedPackages(
        family=family,
        packages={_parse_package_name(name): action for action, name in entries if action != "file"},
        files=tuple(files),
        changed={_parse_package_name(package): line(path) for package, path in changed},
        manually_installed=tuple(_parse_package_name(package) for package in facts.get("claimed", ()) if package),
        disks_by_type=uses,
        removed_disk=device(undone) if (undone := "".join(facts.get("undone", ()))) else "",
    )


def added_packages_probe(undone: str = "") -> Probe[AddedPackages]:
    """Return the read-only probe for a node's added packages and the disks that may need them.

    The argument ``undone`` is the disk whose layout is being removed, if any.
    """
    script = sh(
        """family=; if command -v dpkg-query >/dev/null; then family=debian; elif command -v rpm >/dev/null; then family=rhel; fi
if [ -d @{folder} ] && cd @{folder} && [ -n "$family" ]; then
  if [ "$family" = debian ]; then @!{debian}
  else @!{rhel}
  fi
  @!{settle}
  aside=$(mktemp -d) && trap 'rm -rf "$aside"' EXIT || exit 1
  listed | sed '/^not-installed /d; /^config-files /d; s/^[^ ]* //' > "$aside/there"
  { cat added 2>/dev/null; [ ! -e meant ] || found meant; } | LC_ALL=C sort -u | awk '
    NR == FNR { there[$1]; next } $1 == "file" || $2 in there' "$aside/there" - > "$aside/added"
  echo "$family" | as family
  as added < "$aside/added"
  sed -n 's/^\\(purge\\|remove\\) //p' "$aside/added" > "$aside/packages"
  claimed < "$aside/packages" | grep -vxF -f asked | as claimed
  if [ "$family" = debian ]; then
    xargs -r dpkg-query -W -f '#${binary:Package}\\n${Conffiles}\\n' -- < "$aside/packages" | plain | while read -r first second rest; do
      case $first in
        '#'*) package=${first#?} ;;
        /*) [ ! -e "$first" ] || [ "$(md5sum < "$first" | cut -d ' ' -f 1)" = "$second" ] || echo "$package $first" ;;
      esac
    done
  else
    while read -r package; do rpm -Vc "$package" | sed -n "s|^..5.* c |$package |p"; done < "$aside/packages"
  fi | as changed
  for disk in $(lsblk -dnpo NAME 2>/dev/null); do lsblk -rnpo FSTYPE "$disk" | sed -n "s|^.|$disk &|p"; done > "$aside/uses"
  # Without udev, lsblk reports no file system types, so also read them from the mounts.
  { lsblk -rnpo NAME,TYPE 2>/dev/null | sed -n 's/ lvm$/ LVM2_member/p'; findmnt -rn -o SOURCE,FSTYPE -t btrfs,xfs; } | while read -r source kind; do
    source=${source%%\\[*}
    disk=$(lsblk -rsnpo NAME "$source" 2>/dev/null | tail -n 1)
    echo "${disk:-$source} $kind"
  done >> "$aside/uses"
  sort -u "$aside/uses" | as uses
  [ -z @{undone} ] || readlink -f @{undone} | as undone
fi
true""",
        folder=RECORD_FOLDER,
        debian=_PACKAGE_LIST_FUNCTIONS["debian"],
        rhel=_PACKAGE_LIST_FUNCTIONS["rhel"],
        settle=_RECORD_FUNCTIONS,
        undone=undone,
    )
    return Probe(script, _parse_added_packages)


#: Shell functions by distribution family. $all holds the packages to remove. `needed` prints each of them that a
#: remaining package strictly depends on, followed by that remaining package. This settles most cases without a
#: simulated removal, which takes seconds. `beside` simulates removing its arguments, and prints another package that
#: would be removed too (or that apt would install).
_DEPENDENCY_FUNCTIONS = {
    "debian": sh("""plain() { sed "s/:$(dpkg --print-architecture)\\$//"; }
needed() { dpkg-query -W -f '${db:Status-Status} ${binary:Package} ${Pre-Depends}, ${Depends}\\n' | awk -v all="$(echo $all)" -v arch="$(dpkg --print-architecture)" '
  BEGIN { n = split(all, list, " "); for (i = 1; i <= n; i++) ours[list[i]] }
  $1 != "installed" { next }
  { name = $2; sub(":" arch "$", "", name); $1 = $2 = ""; deps[name] = $0; if (!(name in ours)) queue[++last] = name }
  END { for (at = 1; at <= last; at++) {
      n = split(deps[queue[at]], clauses, ",")
      for (i = 1; i <= n; i++) {
        if (clauses[i] ~ /[|]/) continue
        split(clauses[i], words, " "); one = words[1]; sub(":any$", "", one)
        if (one in ours && !(one in kept)) { kept[one]; print one, queue[at]; queue[++last] = one }
      } } }'; }
beside() { LC_ALL=C apt-get -s -o Debug::NoLocking=1 remove -- "$@" | sed -n 's/^\\(Remv\\|Purg\\|Inst\\) \\([^ ]*\\).*/\\2/p' | plain | grep -vxF "$(printf '%s\\n' $all)" | head -n 1; }"""),
    # rpm removes only the named packages, and reports their dependents.
    "rhel": sh(
        """needed() { :; }
beside() { LC_ALL=C rpm -e --test "$@" 2>&1 | sed -n 's/.* is needed by (installed) //p' | head -n 1; }"""
    ),
}


def removable_packages_probe(family: str, packages: Iterable[str]) -> Probe[tuple[tuple[str, ...], Mapping[str, str]]]:
    """Return a probe that lists the safely removable packages, and maps each of the rest to a package that needs it."""
    script = sh(
        """@!{beside}
aside=$(mktemp -d) && trap 'rm -rf "$aside"' EXIT || exit 1
all=$(printf '%s\\n' @{packages})
needed > "$aside/stays"
all=$(printf '%s\\n' $all | while read -r package; do grep -q "^$package " "$aside/stays" || echo "$package"; done)
while [ -n "$all" ] && other=$(beside $all) && [ -n "$other" ]; do
  left= fewer=
  for package in $all; do
    @!{alone}
    if [ -n "$other" ]; then echo "$package $other" >&3; fewer=yes; else left="$left $package"; fi
  done
  [ -n "$fewer" ] || { for package in $left; do echo "$package $(beside $all)" >&3; done; left=; }
  all=$(printf '%s\\n' $left)
done 3>> "$aside/stays"
as stays < "$aside/stays"
printf '%s\\n' $all | as goes""",
        beside=_DEPENDENCY_FUNCTIONS[family],
        packages=packages,
        alone=_FIND_DEPENDENT[family],
    )

    def read(facts: Facts) -> tuple[tuple[str, ...], Mapping[str, str]]:
        pairs = (each.partition(" ")[::2] for each in facts["stays"] if each)
        return (
            tuple(sorted(_parse_package_name(each) for each in facts["goes"] if each)),
            {_parse_package_name(package): line(other) for package, other in pairs},
        )

    return Probe(script, read)


#: Sets $other to a package outside $all that removing $package alone would affect.
_FIND_DEPENDENT = {
    "debian": sh("other=$(beside $package)"),
    # rpm lists the dependents. Those in $all are ignored because they are removed too.
    "rhel": sh("""other=$(LC_ALL=C rpm -e --test "$package" 2>&1 | sed -n 's/.* is needed by (installed) //p' | while read -r full; do
      rpm -q --qf '%{NAME}\\n' "$full" | grep -vxF "$(printf '%s\\n' $all)"; done | head -n 1)"""),
}


# -- removal -----------------------------------------------------------------------------------------------------------

#: The file systems and volume types that need each package.
_DISK_TYPES_BY_PACKAGE = {
    "lvm2": ("LVM2_member",),
    "thin-provisioning-tools": ("LVM2_member",),
    "device-mapper-persistent-data": ("LVM2_member",),
    "btrfs-progs": ("btrfs",),
    "xfsprogs": ("xfs",),
}


def packages_to_keep(added: AddedPackages, engine: Iterable[str], why: str) -> dict[str, str]:
    """Return the packages to keep regardless of dependencies, each with the reason.

    Args:
        engine: The engine's packages.
        why: The reason for keeping the engine; empty if it is being removed.
    """
    reasons = {}
    for package in added.packages:
        disks = []
        for kind in _DISK_TYPES_BY_PACKAGE.get(package, ()):
            disks += [disk for disk in added.disks_by_type.get(kind, ()) if disk != added.removed_disk]
        if why and package in engine:
            reasons[package] = why
        elif disks:
            reasons[package] = f"for {', '.join(dict.fromkeys(disks))}"
        elif package in added.manually_installed:
            reasons[package] = "because it was later installed explicitly"
        elif package in added.changed:
            reasons[package] = f"{added.changed[package]} was changed"
    return reasons


#: Removes packages with apt. Removing docker.io leaves behind a script that would delete the engine's data directory in
#: a later purge. That script is therefore deleted, unless it existed before the removal.
_APT_REMOVE = sh("""nuke=/var/lib/docker/nuke-graph-directory.sh
[ ! -e $nuke ] || nuke=
DEBIAN_FRONTEND=noninteractive apt-get remove -y -q -- $all || exit
[ -z "$nuke" ] || rm -f $nuke""")


def removal_script(family: str, packages: Iterable[str], keep: Iterable[str], files: Iterable[str]) -> Script:
    """Return the script that removes exactly these packages.

    If another package has come to depend on them since they were inspected, the script fails before removing anything.

    Args:
        keep: The packages whose configuration files are kept.
        files: Additional files to delete.
    """
    to_remove = list(packages)
    kept = set(keep)
    script = []
    if to_remove:
        script.append(
            sh(
                """@!{beside}
all=$(printf '%s\\n' @{packages})
other=$(beside $all)
[ -z "$other" ] || { echo "$other would be removed as well" >&2; exit 1; }""",
                beside=_DEPENDENCY_FUNCTIONS[family],
                packages=to_remove,
            )
        )
    if family == "debian" and to_remove:
        script.append(_APT_REMOVE)
        if purged := [package for package in to_remove if package not in kept]:
            # Purge only the packages that left configuration files. The others are already gone, and apt may no longer
            # know their names.
            script.append(
                sh(
                    """left=$(dpkg-query -W -f '${db:Status-Status} ${binary:Package}\\n' | plain | sed -n 's/^config-files //p' | grep -xF "$(printf '%s\\n' @{packages})")
[ -z "$left" ] || DEBIAN_FRONTEND=noninteractive apt-get purge -y -q -- $left || exit""",
                    packages=purged,
                )
            )
    elif to_remove:
        script.append(sh("rpm -e -- @{packages} || exit", packages=to_remove))
    script.append(sh("rm -rf @{things}", things=[*files, RECORD_FOLDER]))
    return lines(*script)
