#!/bin/sh
# What the tests need of the system, in one place.
# Usage: tools/needs.sh [root] PROGRAM...
# As root with apt it installs what is missing; otherwise it prints what to type (exit 2).
set -eu
PATH="$PATH:/usr/local/sbin:/usr/sbin:/sbin"

package() {
    case $1 in
        sshd) echo openssh-server ;;             # on the loopback, for what is said over SSH
        restic | rclone) echo "$1" ;;            # the repository of the backups, and a server of restic's own protocol
        age) echo age ;;                         # encrypts recovery kits
        ssh) echo openssh-client ;;              # what a person types, and an agent of the operator's
        asciinema | fish | tcsh | zsh) echo "$1" ;;                # login shells that quote in their own way
        mmdebstrap) echo mmdebstrap ;;           # the base of the lab's images where none can be pulled
        linux.uml) echo user-mode-linux ;;       # machines with a kernel of their own, for the layouts of the disks
        mkfs.ext4) echo e2fsprogs ;;             # ... and their file system
        cc) echo gcc libc6-dev ;;                # compiles the MariaDB plugin, and a shim for User-Mode Linux
        chromium) echo chromium ;;               # a reader of the notebooks
        docker) echo docker.io ;;                # its client; the lab starts the engine
        ps) echo procps ;;
        qemu-aarch64-static) echo qemu-user-static ;;  # builds images for another CPU architecture
        update-binfmts) echo binfmt-support ;;
        ip) echo iproute2 ;;
        nft) echo nftables ;;                    # enforces the security groups of simulated EC2 instances
        patchelf) echo patchelf ;;               # runs Debian 13's User-Mode Linux kernel on another release
        systemd-analyze) echo systemd ;;         # reads the units that are written; runs nothing
        sysbench | mydumper) echo "$1" ;;        # third-party clients of the endpoint
        npm) echo npm ;;                         # installs a third-party client, and the terminal player of the site
        php) echo php-cli php-mysql php-gd php-intl php-mbstring php-xml ;;  # runs WordPress and MediaWiki
        javac) echo default-jdk-headless ;;      # runs a JDBC client
        mariadb | my_print_defaults) echo mariadb-client-core ;;
        ansible-inventory) echo ansible-core ;;  # Ansible's own parser of inventories
        pt-table-checksum) echo percona-toolkit ;;
        stress-ng) echo stress-ng ;;             # keeps a computer busy
        zstd) echo zstd ;;                       # decompresses as a member does
        gpg | gpgv | curl | unzip) echo "$1" ;;  # a signed release, and refused ones
        prometheus | prometheus-alertmanager | prometheus-node-exporter) echo "$1" ;;
        promtool)                                # tries alerts' rules; Debian 12 has it in prometheus's own package
            if apt-cache show promtool > /dev/null 2>&1; then echo promtool; else echo prometheus; fi ;;
        *) echo "tools/needs.sh: unknown program $1" >&2; exit 2 ;;
    esac
}

if [ "${1-}" = root ]; then
    shift
    if [ "$(id -u)" != 0 ]; then
        echo "these tests need root: they start machines with their own kernel and inspect every process" >&2
        exit 2
    fi
fi
programs= packages=
for program; do
    name=$(package "$program")
    command -v "$program" > /dev/null || { programs="$programs $program"; packages="$packages $name"; }
done
[ -n "$packages" ] || exit 0
if [ "$(id -u)" != 0 ] || ! command -v apt-get > /dev/null; then
    echo "missing programs for the tests:$programs; on Debian or Ubuntu: sudo apt-get install$packages" >&2
    exit 2
fi
echo "installing$packages, which the tests need"
export DEBIAN_FRONTEND=noninteractive
log=$(mktemp)
# Another process may hold apt's locks: unattended-upgrades, or a second `make`. It is waited for, ten minutes at most.
until=$(($(date +%s) + 600))
# shellcheck disable=SC2086  # several words on purpose
until { apt-get update -q && apt-get install -q -y --no-install-recommends $packages; } > "$log" 2>&1; do
    if grep -q 'Could not get lock' "$log" && [ "$(date +%s)" -lt "$until" ]; then
        sleep 1
        continue
    fi
    tail -n 5 "$log" >&2
    echo "could not install$packages: fix apt, or install them by hand, and run again" >&2
    exit 2
done
rm -f "$log"
