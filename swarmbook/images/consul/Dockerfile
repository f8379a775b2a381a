# The Consul agent from HashiCorp's signed release, plus the tools that swarmbook's probes use (ping for the MTU, getent
# for DNS, openssl for the self-test).
ARG BASE=debian:trixie-slim
FROM ${BASE} AS release
ARG CONSUL_VERSION
RUN set -eu; \
    apt-get update; \
    DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends ca-certificates curl gpg gpgv unzip
COPY consul-release /usr/local/bin/
RUN CURL_CA_BUNDLE=/usr/share/swarmbook/build-ca.pem bash /usr/local/bin/consul-release "$CONSUL_VERSION" /usr/local/bin
# `swarmbook prune` finds this build stage by its label.
LABEL swarmbook.image=consul-release
FROM ${BASE}
ARG CONSUL_VERSION
COPY --from=release /usr/local/bin/consul /usr/local/bin/consul
COPY --from=release /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY --from=release /usr/local/bin/LICENSE.txt /usr/share/licenses/consul/
RUN set -eu; \
    apt-get update; \
    DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends iproute2 iputils-ping openssl; \
    useradd --system --home-dir /consul --shell /usr/sbin/nologin consul; \
    consul version; \
    mkdir -p /usr/share/swarmbook; echo "pkg:generic/hashicorp/consul@$CONSUL_VERSION" > /usr/share/swarmbook/also; \
    rm -rf /var/lib/apt/lists/* /var/cache/apt/* /var/cache/debconf/*-old /usr/share/man/* /usr/share/locale/*
COPY consul-entrypoint consul-health /usr/local/bin/
RUN chmod 755 /usr/local/bin/consul-entrypoint /usr/local/bin/consul-health
ENTRYPOINT ["consul-entrypoint"]
LABEL swarmbook.consul.version=${CONSUL_VERSION} swarmbook.consul.source=hashicorp
