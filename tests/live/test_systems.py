"""The matrix of node systems in docs/supported-systems.md, on lab hosts. ``make test-systems`` runs it."""

from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace

import pytest

from swarmbook.docker.api import local_engine
from swarmbook.images import Recipe, ensure_image
from swarmbook.images.builder import foreign_architecture

from .conftest import free_ports

pytestmark = pytest.mark.systems
HOSTS = ["h1", "h2"]
APT = "DEBIAN_FRONTEND=noninteractive apt-get -qq -y --no-install-recommends -o Dpkg::Options::=--force-confold"
#: A setup script for Debian testing. It ignores the package index's expiry date, because a mirror may serve an old
#: snapshot.
TESTING = f"""
mirror=$(apt-get indextargets --no-release-info --format '$(REPO_URI)' | grep -v security | head -n 1)
echo "deb [check-valid-until=no] $mirror testing main" > /etc/apt/sources.list.d/testing.list
printf 'Package: *\\nPin: release a=testing\\nPin-Priority: 100\\n' > /etc/apt/preferences.d/testing
{APT} update
"""
DOCKER_28 = f"""{TESTING}
{APT} install -t testing docker.io docker-cli containerd runc
systemctl disable -q --now docker.service docker.socket containerd.service
"""
#: containerd cannot store its snapshots on a container's root file system, so put them on the lab host's volume.
CONTAINERD_STORE = """
mkdir -p /lab/containerd /var/lib/containerd /etc/docker && mount --bind /lab/containerd /var/lib/containerd
echo '{"features": {"containerd-snapshotter": true}}' > /etc/docker/daemon.json
"""
UBUNTU = f"""{TESTING}
printf '[Service]\\nEnvironment=DOCKER_MIN_API_VERSION=1.44\\n' > /etc/systemd/system/docker.service.d/min-api.conf
{APT} install -t testing sudo-rs rust-coreutils
{APT} install ufw dbus
ufw allow 22/tcp && ufw allow from 192.0.2.1 to any port 2377 proto tcp && ufw --force enable
cp /etc/resolv.conf /root/resolv.conf && umount /etc/resolv.conf && cp /root/resolv.conf /etc/resolv.conf
mkdir -p /etc/systemd/resolved.conf.d && printf '[Resolve]\\nDNS=127.0.0.11\\n' > /etc/systemd/resolved.conf.d/upstream.conf
systemctl unmask systemd-resolved && {APT} install systemd-resolved && systemctl start dbus && systemctl restart systemd-resolved
ln -sf ../run/systemd/resolve/stub-resolv.conf /etc/resolv.conf
for program in /usr/lib/cargo/bin/coreutils/*; do [ ! -e "/usr/bin/${{program##*/}}" ] || /usr/lib/cargo/bin/coreutils/ln -sf "$program" /usr/bin/; done
ln -sf /usr/lib/cargo/bin/sudo /usr/bin/sudo
"""
FIREWALLD = f"""
{APT} update && {APT} install firewalld dbus && systemctl start dbus firewalld
firewall-cmd -q --permanent --add-port=8080/tcp && firewall-cmd -q --reload
"""


@pytest.fixture
def hosts(make_lab):
    """Creates lab hosts for ``provider: generic``, and prepares them with a script."""
    made = []

    def make(script="", names=HOSTS, **params):
        lab = make_lab(
            names,
            provider="generic",
            hosts=[f"{name}=deploy@127.0.0.1:{port}" for name, port in zip(names, free_ports(len(names)))],
            ssh_key_file="hosts/id_ed25519",
            docker_disk="/dev/disk/by-id/lab-second-disk",
            swarm_managers=1,
            **params,
        )
        made.append(lab)
        lab.swarmbook("lab-hosts", lab.file()).expect(0)
        on_all(lab, f"set -e\n{script}")
        return lab

    yield make
    for lab in made:
        lab.close()


def on_all(lab, script):
    with ThreadPoolExecutor() as pool:
        return list(pool.map(lambda name: lab.host(name).sh(script), lab.params["nodes"]))


def builds_a_verified_cluster(lab):
    lab.book("run").expect(0)
    assert [row["galera"] for row in lab.book("status", "--json").expect(0).json] == ["Synced, Primary"] * len(HOSTS)
    lab.book("run").expect(0)
    assert lab.summary()["changes"] == 0


ENGINE = "docker info -f '{{.ServerVersion}} {{.Driver}}' | sed 's/[.].* / /'"


def test_a_cluster_builds_on_debian_13_without_docker_installed(hosts):
    lab = hosts(f"{APT} purge docker.io docker-cli containerd runc")
    builds_a_verified_cluster(lab)
    assert on_all(lab, ENGINE) == ["26 overlay2"] * 2


@pytest.mark.parametrize(
    ("store", "driver"), [("", "overlay2"), (CONTAINERD_STORE, "overlayfs")], ids=["classic", "containerd"]
)
def test_docker_from_debian_testing_is_supported(hosts, store, driver):
    lab = hosts(DOCKER_28 + store)
    builds_a_verified_cluster(lab)
    for engine in on_all(lab, ENGINE):
        assert int(engine.split()[0]) >= 28 and engine.split()[1] == driver
    lab.book("destroy", "--yes").expect(0)


def test_hosts_that_imitate_ubuntu_are_supported(hosts):
    lab = hosts(UBUNTU)
    traits = on_all(lab, "sudo --version; head --version; ufw status | head -n 1; grep nameserver /etc/resolv.conf")[0]
    assert all(trait in traits for trait in ("sudo-rs", "uutils", "Status: active", "127.0.0.53")), traits
    rules = on_all(lab, "ufw show added")
    lab.book("run", "--only", "01", firewall="never").refused(
        1, "ports on the other nodes", "53/udp", "docker_gwbridge"
    )
    builds_a_verified_cluster(lab)
    assert on_all(lab, "docker version -f '{{.Server.MinAPIVersion}}'") == ["1.44"] * 2
    lab.book("destroy", "--yes", undo_storage=True).expect(0)
    assert on_all(lab, "ufw show added") == rules


def test_a_cluster_builds_on_hosts_with_firewalld(hosts):
    lab = hosts(FIREWALLD)
    listing = "firewall-cmd --list-all; firewall-cmd --permanent --list-all"
    rules = on_all(lab, listing)
    assert "8080/tcp" in rules[0]
    builds_a_verified_cluster(lab)
    on_all(lab, "firewall-cmd -q --reload")
    lab.book("verify").expect(0)
    lab.host("h2").sh("systemctl stop firewalld")
    lab.book("destroy", "--yes").expect(0)
    lab.host("h2").sh("systemctl start firewalld")
    assert on_all(lab, listing) == rules


def untouched(lab):
    return on_all(lab, "wipefs /dev/disk/by-id/lab-second-disk; ls -d /etc/swarmbook 2>/dev/null; true") == [""]


def test_debian_12_with_its_own_docker_is_refused(hosts):
    lab = hosts(names=["h1"], lab_base_image="debian:bookworm-slim")
    lab.book("run").refused(1, "Docker version", "20.10", "docker_source: docker")
    on_all(lab, f"{APT} purge docker.io")
    lab.book("run").refused(1, "Docker version", "docker_source: docker")
    lab.book("run", "--only", "01", docker_source="docker").expect(0)
    assert untouched(lab)


def test_a_kernel_without_netfilter_modules_or_btrfs_is_refused(hosts):
    """Imitates a RHEL 10 cloud image.

    The host is a container and cannot change its kernel, so the test fakes the module tree and the file system list.
    """
    lab = hosts(
        f"""{APT} purge iptables && {APT} update && {APT} install kmod
mkdir -p /lib/modules/$(uname -r) && depmod 2>/dev/null
grep -v btrfs /proc/filesystems > /root/filesystems && mount --bind /root/filesystems /proc/filesystems""",
        names=["h1"],
    )
    lab.book("run").refused(1, "packet filtering", "kernel-modules-extra")
    on_all(lab, f"{APT} install iptables")
    lab.book("run").refused(3, "btrfs", "storage_layout: existing")
    assert untouched(lab)


def test_an_update_installs_a_new_kernel_package_and_keeps_edited_settings(hosts):
    lab = hosts(
        """mkdir /srv/repo && cd /srv/repo
package() {
  mkdir -p $1$2/DEBIAN $1$2/etc && echo "version $2" > $1$2/etc/$1.conf && echo /etc/$1.conf > $1$2/DEBIAN/conffiles
  printf 'Package: %s\\nVersion: %s\\nArchitecture: all\\nDepends: %s\\nMaintainer: test\\nDescription: test\\n' $1 $2 $3 > $1$2/DEBIAN/control
  dpkg-deb -b $1$2 $1$2.deb
  { cat $1$2/DEBIAN/control; printf 'Filename: ./%s\\nSize: %s\\nSHA256: %.64s\\n\\n' $1$2.deb $(stat -c %s $1$2.deb) "$(sha256sum $1$2.deb)"; } >> Packages
}
package kernel-meta 1 dpkg && package kernel-new 2 dpkg && package kernel-meta 2 kernel-new
dpkg -i kernel-meta1.deb && echo edited > /etc/kernel-meta.conf
echo 'deb [trusted=yes] file:/srv/repo ./' > /etc/apt/sources.list.d/test.list && touch -d yesterday /var/lib/apt/lists""",
        names=["h1"],
    )
    lab.book("run", "--to", "02", system_update=True).expect(0)
    assert on_all(lab, "cat /etc/kernel-new.conf /etc/kernel-meta.conf") == ["version 2\nedited"]


@pytest.mark.timeout(3600)  # bootstrapping Debian under emulation is slow
def test_an_image_is_built_for_nodes_of_another_architecture(docker_engine):
    """Requires qemu-user-static, registered with the kernel."""
    engine = local_engine()
    other = "arm64" if engine.info().architecture == "amd64" else "amd64"
    recipe = Recipe("haproxy", "debian:trixie-slim")
    foreign, _ = ensure_image(engine, replace(recipe, architecture=foreign_architecture(engine.info(), other)))
    native, _ = ensure_image(engine, recipe)
    for tag, architecture in ((foreign, other), (native, engine.info().architecture)):
        assert docker_engine.api.inspect_image(tag)["Architecture"] == architecture
        output = docker_engine.containers.run(tag, entrypoint=["dpkg", "--print-architecture"], remove=True)
        assert output.decode().strip() == architecture
