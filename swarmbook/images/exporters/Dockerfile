# Prometheus exporters from Debian trixie: one per node, and one for all members of a database. Phase 24 configures
# them.
ARG BASE=debian:trixie-slim
FROM ${BASE}

# Remove the setuid bits: the node's file system is mounted at /host, so root in the container would own the node's
# files.
RUN set -eu; \
    export DEBIAN_FRONTEND=noninteractive; \
    printf 'path-exclude=/usr/share/%s/*\n' doc man info locale lintian bash-completion > /etc/dpkg/dpkg.cfg.d/swarmbook; \
    echo 'path-include=/usr/share/doc/*/copyright' >> /etc/dpkg/dpkg.cfg.d/swarmbook; \
    apt-get update -q; \
    apt-get install -q -y --no-install-recommends prometheus-node-exporter prometheus-mysqld-exporter openssl; \
    apt-get clean; \
    find / -xdev -type f -perm /6000 -exec chmod a-s {} +; \
    rm -rf /tmp/* /var/lib/apt/lists/* /var/cache/apt/* /var/cache/debconf/* /var/log/* /var/lib/dpkg/*-old; \
    prometheus-node-exporter --version; prometheus-mysqld-exporter --version

COPY watch-node watch-mysqld /usr/local/bin/
RUN chmod 0755 /usr/local/bin/watch-*

ENV LANG=C.UTF-8
USER 65534:65534
EXPOSE 9100 9104
ENTRYPOINT ["watch-node"]
