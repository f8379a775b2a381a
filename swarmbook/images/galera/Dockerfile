# One member of a MariaDB Galera cluster: MariaDB and Galera 4 of Debian (11.8 of trixie, 10.11 of bookworm), and what its state transfer
# needs.
# A member gets its settings by environment, files and secrets: see swarmbook/agent/settings.py.
ARG BASE=debian:trixie-slim
FROM ${BASE}

# mariadb-server and mariadb-client depend on Perl, rsync, lsof and more (60 MB), none of which a member uses. So only the -core
# packages are installed, and of the two others just the files needed are unpacked, at the version of the core. apt stays consistent.
#
# Help texts (HELP, 2 MB of system tables on every member and in every state transfer) are left out: the file must exist, it may be empty.
RUN set -eu; \
    export DEBIAN_FRONTEND=noninteractive; \
    printf 'path-exclude=/usr/share/%s/*\n' doc man info locale lintian bash-completion > /etc/dpkg/dpkg.cfg.d/swarmbook; \
    groupadd --system --gid 999 mysql; \
    useradd --system --uid 999 --gid mysql --home-dir /var/lib/galera --no-create-home --shell /usr/sbin/nologin mysql; \
    apt-get update -q; \
    apt-get install -q -y --no-install-recommends \
        mariadb-server-core mariadb-client-core mariadb-backup galera-4 socat curl iproute2 openssl procps e2fsprogs xz-utils zstd bzip2 python3-minimal; \
    # What the agent imports is in Python's smallest package from Debian 13 on.
    python3 -c 'import dataclasses, json' 2> /dev/null || apt-get install -q -y --no-install-recommends libpython3-stdlib; \
    version="$(dpkg-query -W -f '${Version}' mariadb-server-core)"; \
    cd /tmp; \
    apt-get download -q "mariadb-server=${version}" "mariadb-client=${version}"; \
    dpkg-deb --fsys-tarfile mariadb-server_*.deb | tar -x -C / --no-same-owner --wildcards \
        './usr/bin/wsrep_sst_common' './usr/bin/wsrep_sst_mariabackup' './usr/lib/mysql/plugin/*.so'; \
    # Which of them the core packages hold differs from one release of Debian to the next.
    set --; for name in admin dump check binlog; do [ -e "/usr/bin/mariadb-$name" ] || set -- "$@" "./usr/bin/mariadb-$name"; done; \
    dpkg-deb --fsys-tarfile mariadb-client_*.deb | tar -x -C / --no-same-owner "$@"; \
    mkdir -p /usr/share/swarmbook; \
    for name in mariadb-server mariadb-client; do echo "pkg:deb/debian/$name@$version"; done > /usr/share/swarmbook/also; \
    cd /usr/lib/mysql/plugin; \
    rm -f auth_pam.so auth_pam_v1.so ha_sphinx.so handlersocket.so ha_federated.so ha_federatedx.so; \
    # The second is 10.11's.
    cd /usr/share/mariadb 2> /dev/null || cd /usr/share/mysql; \
    find . -mindepth 1 -maxdepth 1 -type d ! -name english ! -name charsets -exec rm -rf {} +; \
    rm -f mini-benchmark mariadb_test_data_timezone.sql /usr/bin/innochecksum /usr/bin/resolveip; \
    : > fill_help_tables.sql; \
    apt-get clean; \
    rm -rf /tmp/* /var/lib/apt/lists/* /var/cache/apt/* /var/cache/debconf/* /var/log/* /var/lib/mysql \
        /var/lib/dpkg/*-old /usr/share/doc/mariadb* /usr/share/doc/galera*; \
    mariadbd --version | sed 's/.*Ver \([0-9]*\.[0-9]*\)\..*/\1/' > /usr/share/swarmbook/series; \
    mariadbd --version; mariadb-backup --version; mariadb-dump --version; mariadb-admin --version; mariadb-check --version; mariadb-binlog --version

# The donor's script sleeps ten seconds between its two connections to the joiner (position first, then the backup), and no setting
# turns that off. It covers a race: the joiner's first socat takes one connection and ends, and only then the second one listens;
# a donor that connects in between is refused, and the transfer fails. So the sleep must not simply go. socat can try
# again instead: the supervisor sets `[sst] sockopt=retry=...,interval=...`, and where that is set the sleep is of no use any more.
# (Percona fixed the same race in the same way: percona/percona-xtradb-cluster pull 479.) It cannot connect too early, to the *first*
# listener: under TLS the donor's first connection ends only after the joiner's socat accepted it, and socat closes its
# listening socket on accept. A script that does not read as expected stays as it is: slower, not wrong.
RUN set -eu; \
    script=/usr/bin/wsrep_sst_mariabackup; \
    sed -i '/Sleeping before data transfer for SST/{n;s/^\( *\)sleep 10$/\1case "${sockopt:-}" in *retry=*) ;; *) sleep 10 ;; esac/}' "$script"; \
    bash -n "$script"; \
    grep -n 'retry=' "$script" || echo "note: the sleep in $script was not found: transfers take ten seconds more"

# socat copies 8 KiB at a time, half a TLS record, and `[sst]` has no setting for that. With what a pipe holds, 2 GB take 25 s instead of
# 36 (measured on two cores; a MiB gains little more).
RUN set -eu; \
    script=/usr/bin/wsrep_sst_mariabackup; \
    sed -i 's/tcmd="socat -u /tcmd="socat -b 65536 -u /' "$script"; \
    grep -n 'socat -b' "$script" || echo "note: socat was not found in $script: transfers are slower"

# A joiner whose transfer breaks off leaves the group at once. If its donor was killed, both go within the seconds in which the group finds out
# about the donor: of three members one is left, which is no majority, and the database stops for good (a drill has shown it). So the
# joiner stays until the group has let go of the donor, GALERA_STAY_S seconds; an ordinary stop (status 3) is not held up.
RUN set -eu; \
    script=/usr/bin/wsrep_sst_mariabackup; \
    sed -i '/wsrep_log_error "Cleanup after exit with status/a\        [ "$WSREP_SST_OPT_ROLE" != joiner ] || [ "$estatus" -eq 3 ] || sleep "${GALERA_STAY_S:-0}"' "$script"; \
    bash -n "$script"; \
    grep -n 'GALERA_STAY_S' "$script" || echo "note: the end of $script was not found: a joiner that lost its donor leaves at once"

# The joiner's script syncs nothing, and the server only InnoDB's files: a power cut before the kernel wrote the others left system tables
# and every table's definition empty (seen). Until the script ends, Galera's own file says that the data is worth nothing. Without this line
# a member would be wrong, not slow, so a script that does not read as expected fails the build.
RUN set -eu; \
    script=/usr/bin/wsrep_sst_mariabackup; \
    sed -i 's/^\( *\)DATA="$TDATA"$/&; sync -f "$DATA" || exit 22/' "$script"; \
    bash -n "$script"; \
    grep -n 'sync -f' "$script" || { echo "the end of the joiner's move was not found in $script" >&2; exit 1; }

# Build the plugin and the time zone script, and remove the tools that they need. See docs/decisions/applications.md.
COPY prefer_innodb.c /usr/share/swarmbook/
RUN set -eu; \
    export DEBIAN_FRONTEND=noninteractive; \
    mkdir /tmp/build; \
    cd /tmp/build; \
    dpkg-query -W -f '${Package}\n' | sort > before; \
    apt-get update -q; \
    legacy="$(apt-cache pkgnames tzdata-legacy)"; \
    apt-get install -q -y --no-install-recommends gcc libc6-dev tzdata $legacy; \
    version="$(dpkg-query -W -f '${Version}' mariadb-server-core)"; \
    apt-get download -q "libmariadbd-dev=$version" "mariadb-client=$version" "mariadb-server=$version"; \
    dpkg-deb --fsys-tarfile libmariadbd-dev_*.deb | tar -x ./usr/include; \
    for package in mariadb-*.deb; do dpkg-deb -x "$package" .; done; \
    gcc -O2 -Wall -Werror -s -shared -fPIC -DMYSQL_DYNAMIC_PLUGIN -I usr/include/mariadb/server \
        -o /usr/lib/mysql/plugin/prefer_innodb.so /usr/share/swarmbook/prefer_innodb.c; \
    cp -rL /usr/share/zoneinfo zoneinfo; \
    rm -rf zoneinfo/right zoneinfo/posix; \
    usr/bin/mariadb-tzinfo-to-sql --skip-write-binlog zoneinfo > zones.sql; \
    { echo 'USE mysql;'; cat zones.sql; \
      echo "SET SESSION wsrep_on = OFF, sql_log_bin = OFF;"; \
      echo "ALTER TABLE time_zone COMMENT 'tzdata $(dpkg-query -W -f '${Version}' tzdata)';"; } > /usr/share/swarmbook/time_zones.sql; \
    dpkg-query -W -f '${Package}\n' | sort | comm -13 before - | xargs apt-get purge -q -y; \
    cd /; \
    apt-get clean; \
    rm -rf /tmp/* /var/lib/apt/lists/* /var/cache/apt/* /var/cache/debconf/* /var/log/* /var/lib/dpkg/*-old

# What asks a member from within its container comes by the server's socket. Since 11.4 the client wants TLS there as well, and holds the
# server's certificate to it: one that has ended would keep out root, the agent and the health check, by which the swarm would end the member.
RUN printf '[client]\nloose_skip_ssl\n' > /etc/mysql/conf.d/swarmbook.cnf && mariadb --print-defaults | grep skip_ssl
COPY galera-command /usr/local/bin/
COPY agent/ /usr/local/lib/swarmbook/swarmbook/agent/
RUN set -eu; \
    chmod 0755 /usr/local/bin/galera-command; \
    for name in entrypoint agent announcer certificates health script status; do ln -s galera-command "/usr/local/bin/galera-$name"; done; \
    python3 -m compileall -q --invalidation-mode unchecked-hash /usr/local/lib/swarmbook; \
    # The image has only part of the standard library.
    cd /usr/local/lib/swarmbook; \
    python3 -Bs -c 'from swarmbook.agent import agent, commands, consul, supervisor'

ENV LANG=C.UTF-8
VOLUME /var/lib/galera
EXPOSE 3306 4444 4567 4568
# A state transfer may take hours, and until it ends a joiner is not healthy. The start period ends at the first success, so a long one
# costs nothing; a short one would have a joiner killed in the middle of its transfer, again and again. A server that dies ends the container
# at once, so the retries are only about one that hangs: over a minute, since a stalled disk is no reason for a restart.
HEALTHCHECK --interval=2s --timeout=60s --start-period=24h --retries=2 CMD ["galera-health"]
STOPSIGNAL SIGTERM
ENTRYPOINT ["galera-entrypoint"]
