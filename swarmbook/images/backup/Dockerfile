# The backup scheduler that runs beside each member. It has the members' base, so mariadb-backup matches their series.
ARG BASE=debian:trixie-slim
FROM ${BASE}

RUN set -eu; \
    export DEBIAN_FRONTEND=noninteractive; \
    printf 'path-exclude=/usr/share/%s/*\n' doc man info locale lintian bash-completion > /etc/dpkg/dpkg.cfg.d/swarmbook; \
    echo 'path-include=/usr/share/doc/*/copyright' >> /etc/dpkg/dpkg.cfg.d/swarmbook; \
    groupadd --system --gid 999 mysql; \
    useradd --system --uid 999 --gid mysql --home-dir /var/cache/backup --no-create-home --shell /usr/sbin/nologin mysql; \
    apt-get update -q; \
    apt-get install -q -y --no-install-recommends mariadb-backup mariadb-client-core mariadb-server-core restic zstd curl ca-certificates python3; \
    # Test restores need the server's plugins, and archiving needs mariadb-binlog, but not the dependencies of their packages.
    version="$(dpkg-query -W -f '${Version}' mariadb-server-core)"; \
    cd /tmp; \
    apt-get download -q "mariadb-server=${version}" "mariadb-client=${version}"; \
    dpkg-deb --fsys-tarfile mariadb-client_*.deb | tar -x -C / --no-same-owner ./usr/bin/mariadb-binlog; \
    dpkg-deb --fsys-tarfile mariadb-server_*.deb | tar -x -C / --no-same-owner --wildcards './usr/lib/mysql/plugin/*.so'; \
    mkdir -p /usr/share/swarmbook; \
    echo "pkg:deb/debian/mariadb-server@$version" > /usr/share/swarmbook/also; \
    # A host's AppArmor profile for /usr/sbin/mariadbd would also confine this server, unless its real path differs.
    mkdir -p /usr/libexec/swarmbook; \
    dpkg-divert --local --rename --divert /usr/libexec/swarmbook/mariadbd /usr/sbin/mariadbd; \
    ln -s /usr/libexec/swarmbook/mariadbd /usr/sbin/mariadbd; \
    apt-get clean; \
    find / -xdev -type f -perm /6000 -exec chmod a-s {} +; \
    rm -rf /tmp/* /var/lib/apt/lists/* /var/cache/apt/* /var/cache/debconf/* /var/log/* /var/lib/dpkg/*-old; \
    install -d -o mysql -g mysql -m 0700 /var/cache/backup

COPY swarmbook/ /usr/local/lib/swarmbook/swarmbook/

ENV LANG=C.UTF-8 PYTHONPATH=/usr/local/lib/swarmbook TMPDIR=/var/cache/backup/tmp
USER mysql
ENTRYPOINT ["python3", "-B", "-u", "-m", "swarmbook.components.backup.scheduler"]
