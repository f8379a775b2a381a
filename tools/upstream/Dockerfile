# A member's image with Debian's package of MariaDB's test suite.
ARG BASE
FROM ${BASE}

# The image omits data files that MTR needs, so the server's package is installed again. The checksums prove that the
# server and the libraries are still those of the image.
RUN set -eu; \
    export DEBIAN_FRONTEND=noninteractive; \
    sha256sum /usr/libexec/swarmbook/mariadbd /usr/lib/galera/*.so /usr/lib/mysql/plugin/*.so > /root/checksums; \
    version="$(dpkg-query -W -f '${Version}' mariadb-server-core)"; \
    printf '#!/bin/sh\nexit 101\n' | install /dev/stdin /usr/sbin/policy-rc.d; \
    apt-get update -q; \
    apt-get install -q -y --no-install-recommends --reinstall \
        "mariadb-server-core=$version" "mariadb-server=$version" "mariadb-client=$version" \
        "mariadb-test=$version" "mariadb-test-data=$version" patch tzdata; \
    sha256sum --quiet -c /root/checksums; \
    # MariaDB 10.11 uses the second path.
    cd /usr/share/mariadb/mariadb-test 2> /dev/null || cd /usr/share/mysql/mysql-test; \
    ln -s "$PWD" /mtr; \
    # MTR reads Galera's version by loading the provider outside the server, where safe_ddl.so cannot load.
    probe="$PWD/lib/My/SafeProcess/wsrep_check_version"; \
    mv "$probe" "$probe.real"; \
    printf '#!/bin/sh\nWSREP_PROVIDER=/usr/lib/galera/libgalera_smm.so exec %s "$@"\n' "$probe.real" | install /dev/stdin "$probe"; \
    # After a warning at a server's shutdown, MTR can write to a worker that has exited, and must not die of that.
    sed -i --follow-symlinks '1a $SIG{PIPE} = sub {};' mariadb-test-run.pl; \
    echo '--log-bin --log-slave-updates' > suite/galera/t/swarmbook_loaded.opt; \
    printf 'connection node_2;\nconnection node_1;\nas expected\n' > suite/galera/r/swarmbook_loaded.result

COPY swarmbook_loaded.test /mtr/suite/galera/t/
WORKDIR /mtr
USER mysql
ENV HOME=/tmp
HEALTHCHECK NONE
ENTRYPOINT ["perl", "mariadb-test-run.pl"]
