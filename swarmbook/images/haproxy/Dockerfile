# The endpoint: HAProxy from Debian trixie, in front of the members. Phase 20 supplies its settings as a swarm config.
ARG BASE=debian:trixie-slim
FROM ${BASE}

RUN set -eu; \
    export DEBIAN_FRONTEND=noninteractive; \
    printf 'path-exclude=/usr/share/%s/*\n' doc man info locale lintian bash-completion > /etc/dpkg/dpkg.cfg.d/swarmbook; \
    echo 'path-include=/usr/share/doc/*/copyright' >> /etc/dpkg/dpkg.cfg.d/swarmbook; \
    apt-get update -q; \
    apt-get install -q -y --no-install-recommends haproxy; \
    apt-get clean; \
    rm -rf /tmp/* /var/lib/apt/lists/* /var/cache/apt/* /var/cache/debconf/* /var/log/* /var/lib/dpkg/*-old /etc/haproxy/haproxy.cfg; \
    haproxy -v

COPY cut.lua hold.lua keep.lua haproxy-watchdog /usr/local/share/swarmbook/

ENV LANG=C.UTF-8
EXPOSE 3306
# HAProxy's soft stop: finish the current sessions and accept no new ones.
STOPSIGNAL SIGUSR1
ENTRYPOINT ["bash", "/usr/local/share/swarmbook/haproxy-watchdog", "-f", "/etc/swarmbook/haproxy.cfg"]
