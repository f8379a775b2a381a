# Debian's pt-online-schema-change, which phase 15 runs beside the writer.
ARG BASE=debian:trixie-slim
FROM ${BASE}

RUN set -eu; \
    export DEBIAN_FRONTEND=noninteractive; \
    printf 'path-exclude=/usr/share/%s/*\n' doc man info locale lintian bash-completion > /etc/dpkg/dpkg.cfg.d/swarmbook; \
    echo 'path-include=/usr/share/doc/*/copyright' >> /etc/dpkg/dpkg.cfg.d/swarmbook; \
    apt-get update -q; \
    apt-get install -q -y --no-install-recommends percona-toolkit; \
    apt-get clean; \
    rm -rf /tmp/* /var/lib/apt/lists/* /var/cache/apt/* /var/cache/debconf/* /var/log/* /var/lib/dpkg/*-old; \
    pt-online-schema-change --version

COPY online-schema-change plugin.pl /usr/local/share/swarmbook/
ENV LANG=C.UTF-8
ENTRYPOINT ["sh", "/usr/local/share/swarmbook/online-schema-change"]
