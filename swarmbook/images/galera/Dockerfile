# A MariaDB Galera member: Debian's MariaDB (11.8 in trixie, 10.11 in bookworm), Galera 4, and the tools for state
# transfers. It is configured through the environment, files and secrets: see swarmbook/agent/settings.py.
# The backup scheduler uses this image too, so its mariadb-backup matches the members.
ARG BASE=debian:trixie-slim
FROM ${BASE}

# With "no", nothing is compiled against the server, and the image runs the stock server and provider.
ARG CORRECTIONS=yes

COPY safe_tls_shutdown.c corrections/*.c corrections/*.h /usr/share/swarmbook/

# Do all downloads in one step. After a cached step, a later one could ask for a version that the mirror has dropped.
#
# mariadb-server and mariadb-client depend on Perl, rsync, lsof and more (60 MB), which a member does not use. Only the
# -core packages are installed. The required files of the other two are extracted at the same version, so apt stays
# consistent.
#
# The HELP tables are omitted, because they add 2 MB to every member and every state transfer. Their SQL file must
# exist, but may be empty.
RUN set -eu; \
    export DEBIAN_FRONTEND=noninteractive; \
    printf 'path-exclude=/usr/share/%s/*\n' doc man info locale lintian bash-completion > /etc/dpkg/dpkg.cfg.d/swarmbook; \
    echo 'path-include=/usr/share/doc/*/copyright' >> /etc/dpkg/dpkg.cfg.d/swarmbook; \
    groupadd --system --gid 999 mysql; \
    useradd --system --uid 999 --gid mysql --home-dir /var/lib/galera --no-create-home --shell /usr/sbin/nologin mysql; \
    apt-get update -q; \
    apt-get install -q -y --no-install-recommends \
        mariadb-server-core mariadb-client-core mariadb-backup galera-4 socat curl iproute2 openssl procps e2fsprogs xz-utils zstd bzip2 \
        python3-minimal libpython3-stdlib restic ca-certificates; \
    version="$(dpkg-query -W -f '${Version}' mariadb-server-core)"; \
    mkdir /tmp/build; \
    cd /tmp/build; \
    apt-get download -q "mariadb-server=$version" "mariadb-client=$version"; \
    [ "$CORRECTIONS" = no ] || apt-get download -q "libmariadbd-dev=$version"; \
    for package in *.deb; do dpkg-deb -x "$package" .; done; \
    cp -a --parents usr/bin/wsrep_sst_common usr/bin/wsrep_sst_mariabackup usr/lib/mysql/plugin/*.so usr/share/doc/*/copyright /; \
    # Which of these tools the core packages contain depends on the Debian release.
    for name in admin dump check binlog; do [ -e "/usr/bin/mariadb-$name" ] || cp -a "usr/bin/mariadb-$name" /usr/bin/; done; \
    for name in mariadb-server mariadb-client; do echo "pkg:deb/debian/$name@$version"; done > /usr/share/swarmbook/also; \
    # Build the libraries and the time zone script, and remove the tools that they need. See docs/internals/decisions/applications.md.
    dpkg-query -W -f '${Package}\n' | sort > before; \
    apt-get install -q -y --no-install-recommends gcc libc6-dev tzdata $(apt-cache pkgnames tzdata-legacy); \
    compile() { gcc -O2 -Wall -Werror -s -shared -fPIC "$@"; }; \
    compile -o /usr/lib/galera/safe_tls_shutdown.so /usr/share/swarmbook/safe_tls_shutdown.c -l:libssl.so.3 -l:libcrypto.so.3; \
    if [ "$CORRECTIONS" = yes ]; then \
        compile -DMYSQL_DYNAMIC_PLUGIN -I usr/include/mariadb/server -o /usr/lib/mysql/plugin/prefer_innodb.so /usr/share/swarmbook/query_plugin.c; \
        compile -I usr/include/mariadb/server -o /usr/lib/galera/safe_ddl.so /usr/share/swarmbook/provider.c \
            -Wl,--no-as-needed /usr/lib/galera/libgalera_smm.so -Wl,-rpath,/usr/lib/galera; \
        compile -DMYSQL_DYNAMIC_PLUGIN -I usr/include/mariadb/server -o /usr/lib/mysql/plugin/force_binlog.so /usr/share/swarmbook/logging_plugin.c \
            /usr/lib/galera/safe_ddl.so; \
    fi; \
    cp -rL /usr/share/zoneinfo zoneinfo; \
    rm -rf zoneinfo/right zoneinfo/posix; \
    usr/bin/mariadb-tzinfo-to-sql --skip-write-binlog zoneinfo > zones.sql; \
    { echo 'USE mysql;'; echo 'SET SESSION enforce_storage_engine = NULL;'; cat zones.sql; \
      echo "SET SESSION wsrep_on = OFF, sql_log_bin = OFF;"; \
      echo "ALTER TABLE time_zone COMMENT 'tzdata $(dpkg-query -W -f '${Version}' tzdata)';"; } > /usr/share/swarmbook/time_zones.sql; \
    dpkg-query -W -f '${Package}\n' | sort | comm -13 before - | xargs apt-get purge -q -y; \
    cd /usr/lib/mysql/plugin; \
    rm -f auth_pam.so auth_pam_v1.so ha_sphinx.so handlersocket.so ha_federated.so ha_federatedx.so; \
    # MariaDB 10.11 uses the second path.
    cd /usr/share/mariadb 2> /dev/null || cd /usr/share/mysql; \
    find . -mindepth 1 -maxdepth 1 -type d ! -name english ! -name charsets -exec rm -rf {} +; \
    rm -f mini-benchmark mariadb_test_data_timezone.sql /usr/bin/innochecksum /usr/bin/resolveip; \
    : > fill_help_tables.sql; \
    # A host's AppArmor profile for /usr/sbin/mariadbd would also confine this server, unless its real path differs.
    mkdir -p /usr/libexec/swarmbook; \
    dpkg-divert --local --rename --divert /usr/libexec/swarmbook/mariadbd /usr/sbin/mariadbd; \
    ln -s /usr/libexec/swarmbook/mariadbd /usr/sbin/mariadbd; \
    apt-get clean; \
    find / -xdev -type f -perm /6000 -exec chmod a-s {} +; \
    install -d -o mysql -g mysql -m 0700 /var/cache/backup; \
    rm -rf /tmp/* /var/lib/apt/lists/* /var/cache/apt/* /var/cache/debconf/* /var/log/* /var/lib/mysql /var/lib/dpkg/*-old; \
    mariadbd --version | sed 's/.*Ver \([0-9]*\.[0-9]*\)\..*/\1/' > /usr/share/swarmbook/series; \
    mariadbd --version; mariadb-backup --version; mariadb-dump --version; mariadb-admin --version; mariadb-check --version; mariadb-binlog --version

# Patch the SST script. The self-test below reports a patch that did not match.
RUN sed -i /usr/bin/wsrep_sst_mariabackup \
    # The donor's SST script sleeps for ten seconds between its two connections to the joiner (the position, then the
    # backup), and no setting disables that. The sleep covers a race: the joiner's second socat listens only after the
    # first has exited, and a donor that connects in between is refused, which fails the transfer. The supervisor sets
    # `[sst] sockopt=retry=...,interval=...` so that socat retries instead, and this patch skips the sleep when that
    # option is set. Percona fixed the race in the same way (percona/percona-xtradb-cluster pull 479).
    #
    # The donor cannot reach the first listener twice: with TLS, its first connection ends only after the joiner's socat
    # has accepted it, and socat closes its listening socket on accept.
    -e '/Sleeping before data transfer for SST/{n;s/^\( *\)sleep 10$/\1case "${sockopt:-}" in *retry=*) ;; *) sleep 10 ;; esac/}' \
    # socat copies 8 KiB at a time, half a TLS record, and `[sst]` has no setting for that. With a buffer the size of a
    # pipe, 2 GB take 25 s instead of 36 s (measured on two cores; 1 MiB gains little more).
    -e 's/tcmd="socat -u /tcmd="socat -b 65536 -u /' \
    # A joiner whose transfer fails leaves the group immediately. If its donor was killed, both members disappear before
    # the group has evicted the donor. One member of three has no quorum, so the database stays down (observed in a
    # drill). This patch makes the joiner wait GALERA_STAY_S seconds, until the donor is evicted. A normal stop (status
    # 3) is not delayed.
    -e '/wsrep_log_error "Cleanup after exit with status/a\        [ "$WSREP_SST_OPT_ROLE" != joiner ] || [ "$estatus" -eq 3 ] || sleep "${GALERA_STAY_S:-0}"' \
    # The joiner's script does not sync, and the server syncs only InnoDB's files. A power cut soon after a transfer was
    # observed to leave the system tables and all table definitions empty. Until the script exits, Galera's state file
    # marks the data as invalid, so syncing here is safe.
    -e 's/^\( *\)DATA="$TDATA"$/&; sync -f "$DATA" || exit 22/'

# Clients inside the container connect through the Unix socket. Since 11.4 the client uses TLS there too, and verifies
# the server's certificate. An expired certificate would lock out root, the agent and the health check, and the swarm
# would then kill the member.
RUN printf '[client]\nloose_skip_ssl\n' > /etc/mysql/conf.d/swarmbook.cnf && mariadb --print-defaults | grep skip_ssl
COPY self-test corrections/self-test-corrections /usr/share/swarmbook/
ENV GALERA_CORRECTIONS=$CORRECTIONS
RUN bash /usr/share/swarmbook/self-test

COPY galera-command /usr/local/bin/
COPY swarmbook/ /usr/local/lib/swarmbook/swarmbook/
RUN set -eu; \
    chmod 0755 /usr/local/bin/galera-command; \
    for name in entrypoint agent announcer certificates health script status; do ln -s galera-command "/usr/local/bin/galera-$name"; done; \
    python3 -m compileall -q --invalidation-mode unchecked-hash /usr/local/lib/swarmbook; \
    cd /usr/local/lib/swarmbook; \
    python3 -Bs -c 'from swarmbook.agent import agent, commands, consul, supervisor; import swarmbook.components.backup.scheduler'

ENV LANG=C.UTF-8
VOLUME /var/lib/galera
EXPOSE 3306 4444 4567 4568
# A state transfer can take hours, and a joiner is unhealthy until it finishes. The start period ends at the first
# success, so a long one is harmless, while a short one would repeatedly kill a joiner during its transfer. The
# container exits as soon as the server dies, so the retries matter only for a hung server. They allow over a minute,
# because a restart does not fix a stalled disk.
HEALTHCHECK --interval=2s --timeout=60s --start-period=24h --retries=2 CMD ["galera-health"]
STOPSIGNAL SIGTERM
# Docker 29's soft limit is 1,024 open files. The server keeps that limit if the hard limit is lower than it requests.
ENTRYPOINT ["sh", "-c", "ulimit -Sn \"$(ulimit -Hn)\"; exec galera-entrypoint"]
