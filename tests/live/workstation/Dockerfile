# An ordinary user's computer: a current Docker with the containerd image store, and a user in the docker group.
# It runs as a container, and its file system also boots as a QEMU guest with Debian's stock kernel.
ARG BASE
FROM ${BASE}
ENV DEBIAN_FRONTEND=noninteractive container=docker
RUN set -eu; \
    mirror=$(apt-get indextargets --no-release-info --format '$(REPO_URI)' | grep -v security | head -n 1); \
    echo "deb [check-valid-until=no] $mirror testing main" > /etc/apt/sources.list.d/testing.list; \
    printf 'Package: *\nPin: release a=testing\nPin-Priority: 100\n' > /etc/apt/preferences.d/testing; \
    apt-get update -q; \
    apt-get install -q -y --no-install-recommends \
        apparmor ca-certificates docker-registry e2fsprogs iproute2 kmod linux-image-cloud-amd64 make openssh-client \
        procps qemu-system-x86 systemd-sysv tinyproxy-bin udev zstd; \
    apt-get install -q -y --no-install-recommends -t testing containerd docker-cli docker.io runc; \
    cd /tmp; \
    apt-get download -q mariadb-server/testing; \
    dpkg-deb --fsys-tarfile mariadb-server_*.deb | tar -x -C / ./etc/apparmor.d; \
    rm -rf /tmp/* /var/cache/apt/* /var/lib/apt/lists/*
RUN set -eu; \
    mkdir -p /etc/docker; \
    echo '{"features": {"containerd-snapshotter": true}}' > /etc/docker/daemon.json; \
    useradd --create-home --groups docker user; \
    systemctl mask getty.target apt-daily.timer apt-daily-upgrade.timer docker-registry.service
COPY ca.pem /usr/local/share/host-ca.pem
COPY --chown=user project/ /home/user/project/
ENV PIP_CERT=/usr/local/share/host-ca.pem SSL_CERT_FILE=/usr/local/share/host-ca.pem
RUN cd /home/user/project && setpriv --reuid user --regid user --init-groups env HOME=/home/user make .venv/.ready
VOLUME /var/lib/docker /var/lib/containerd /guest
