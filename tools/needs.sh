#!/bin/sh
# Checks for the system programs that the tests require.
# Usage: tools/needs.sh [root] PROGRAM...
# As root with apt, installs the missing packages. Otherwise prints the installation command and exits with 2.
set -eu
PATH="$PATH:/usr/local/sbin:/usr/sbin:/sbin"

package() {
    case $1 in
        sshd) echo openssh-server ;;             # a local server for the SSH tests
        restic | rclone) echo "$1" ;;            # the backup client, and a REST server for it
        age | age-keygen) echo age ;;            # encrypts recovery kits
        ssh | ssh-add | ssh-agent | ssh-keygen) echo openssh-client ;;
        git) echo git ;;
        asciinema | fish | tcsh | zsh) echo "$1" ;;                # terminal recordings, and shells with other quoting rules
        mmdebstrap) echo mmdebstrap ;;           # builds the base image if it cannot be pulled
        linux.uml) echo user-mode-linux ;;       # virtual machines for the disk layout tests
        mkfs.ext4) echo e2fsprogs ;;             # creates the virtual machines' root file system
        cc) echo gcc libc6-dev ;;                # compiles the MariaDB plugin, and a shim for User-Mode Linux
        chromium) echo chromium ;;               # runs the browser tests
        docker) echo docker.io ;;                # the Docker client; the lab starts the engine
        ps | pkill) echo procps ;;
        qemu-aarch64-static) echo qemu-user-static ;;  # builds images for another CPU architecture
        update-binfmts) echo binfmt-support ;;
        ip) echo iproute2 ;;
        nft) echo nftables ;;                    # enforces the security groups of simulated EC2 instances
        patchelf) echo patchelf ;;               # runs Debian 13's User-Mode Linux kernel on another release
        systemd-analyze | systemd-socket-activate) echo systemd ;;  # validates units, and listens for port checks
        sysbench | mydumper) echo "$1" ;;        # third-party clients of the endpoint
        npm) echo npm ;;                         # installs a third-party client, and the terminal player of the site
        php) echo php-cli php-mysql php-gd php-intl php-mbstring php-xml ;;  # runs WordPress and MediaWiki
        javac) echo default-jdk-headless ;;      # runs a JDBC client
        mariadbd | mariadb-install-db) echo mariadb-server-core ;;
        mariadb-backup) echo mariadb-backup ;;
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
programs='' packages=''
for program; do
    name=$(package "$program")
    command -v "$program" > /dev/null && continue
    programs="$programs $program"
    case "$packages " in
        *" $name "*) ;;
        *) packages="$packages $name" ;;
    esac
done
[ -n "$packages" ] || exit 0
if [ "$(id -u)" != 0 ] || ! command -v apt-get > /dev/null; then
    echo "missing programs for the tests:$programs; on Debian or Ubuntu: sudo apt-get install$packages" >&2
    exit 2
fi
echo "installing$packages, which the tests need"
export DEBIAN_FRONTEND=noninteractive
log=$(mktemp)
# Wait up to ten minutes for apt's locks, which unattended-upgrades or another `make` may hold.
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
