# Prometheus and Alertmanager of Debian trixie. Phase 24 supplies their settings as swarm configs and secrets.
ARG BASE=debian:trixie-slim
FROM ${BASE}

# Debian's package depends on promtool, which is as large as Prometheus and is needed only for writing rules. It is
# deleted.
RUN set -eu; \
    export DEBIAN_FRONTEND=noninteractive; \
    printf 'path-exclude=/usr/share/%s/*\n' doc man info locale lintian bash-completion > /etc/dpkg/dpkg.cfg.d/swarmbook; \
    echo 'path-include=/usr/share/doc/*/copyright' >> /etc/dpkg/dpkg.cfg.d/swarmbook; \
    apt-get update -q; \
    apt-get install -q -y --no-install-recommends prometheus prometheus-alertmanager ca-certificates openssl jq; \
    apt-get clean; \
    find / -xdev -type f -perm /6000 -exec chmod a-s {} +; \
    install -d -o 65534 -g 65534 /var/lib/watch; \
    rm -rf /tmp/* /usr/bin/promtool /var/lib/apt/lists/* /var/cache/apt/* /var/cache/debconf/* /var/log/* /var/lib/dpkg/*-old /var/lib/prometheus; \
    prometheus --version

COPY watch-prometheus watch-targets /usr/local/bin/
RUN chmod 0755 /usr/local/bin/watch-*

ENV LANG=C.UTF-8
USER 65534:65534
HEALTHCHECK --interval=5s --timeout=3s --retries=6 --start-period=5m CMD ["watch-prometheus", "health"]
ENTRYPOINT ["watch-prometheus"]
