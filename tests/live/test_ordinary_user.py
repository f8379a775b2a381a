"""An ordinary user's setup: no root, the containerd image store, a registry, a proxy, and a stock kernel."""

import secrets

import pytest
import yaml

from .conftest import until
from .workstation import BASE, PROJECT, workstation

pytestmark = [pytest.mark.vm, pytest.mark.timeout(3 * 3600)]
PARAMS = {
    "cluster": "guest",
    "nodes": ["g1", "g2"],
    "swarm_managers": 1,
    "lab_base_image": BASE,
    "consul_source": "debian",
    "firewall": "always",
    "overlay_encrypted": "always",
    "galera_network": "wan",
    "wait_timeout": 1800,
}
PASSWORD = secrets.token_hex(8)
BLOCK_FORWARDING = "FORWARD -i docker0 -j REJECT"


@pytest.fixture(scope="module")
def computer(docker_engine):
    with workstation(docker_engine) as computer:
        computer.put(PROJECT, {"guest.yaml": yaml.safe_dump(PARAMS)})
        yield computer


def build(computer, base=BASE, architecture="", environment=""):
    """Build the smallest image. The output is its tag, or the error."""
    code = f"""
from swarmbook.docker.api import local_engine
from swarmbook.images import Recipe, ensure_image
print(ensure_image(local_engine(), Recipe("haproxy", {base!r}, architecture={architecture!r}))[0])"""
    return computer.python(code, environment)


@pytest.fixture
def proxy(computer):
    """Start a proxy that requires a password, and cut off all other ways out of a container."""
    computer.put(
        "/opt",
        {"proxy.conf": f'Port 3128\nBasicAuth user {PASSWORD}\nLogFile "/tmp/proxy.log"\nPidFile "/tmp/proxy.pid"\n'},
    )
    computer.sh(f"rm -f /tmp/proxy.log; tinyproxy -c /opt/proxy.conf && iptables -I {BLOCK_FORWARDING}")
    gateway = computer.sh("docker network inspect bridge -f '{{(index .IPAM.Config 0).Gateway}}'")
    yield f"http://user:{PASSWORD}@{gateway}:3128"
    computer.sh(f"kill -9 $(cat /tmp/proxy.pid); iptables -D {BLOCK_FORWARDING}")


def test_a_lab_is_built_through_a_proxy_whose_password_stays_secret(computer, proxy):
    run = ".venv/bin/swarmbook run guest.yaml --only 01 -p overlay_encrypted=never"
    assert computer.try_sh(f"docker run --rm {BASE} apt-get update --error-on=any")[0] == 100, (
        "the mirror is reachable without the proxy"
    )
    status, output = computer.as_user(f"HTTP_PROXY={proxy.replace('user', 'other')} {run}")
    assert status == 3 and "401" in output and PASSWORD not in output, output
    status, output = computer.as_user(f"HTTP_PROXY={proxy} {run}")
    destroyed = computer.as_user("make destroy PARAMS=guest.yaml")
    assert (status, destroyed[0]) == (0, 0), output
    assert "mariadb-server-core" in computer.sh("cat /tmp/proxy.log")
    found = computer.try_sh(
        f"grep -rlF -D skip {PASSWORD} {PROJECT}/runs /var/lib/containerd/*.content /var/lib/containerd/*.overlayfs"
    )
    assert found == (1, "")


def test_a_proxy_on_the_loopback_is_used(computer, proxy):
    computer.sh("docker images --quiet localhost:1/swarmbook/haproxy | xargs -r docker rmi --force")
    status, output = build(computer, environment=f"http_proxy=http://user:{PASSWORD}@127.0.0.1:3128")
    assert status == 0, output
    assert "haproxy_" in computer.sh("cat /tmp/proxy.log")


def test_a_mirror_with_a_private_ca_is_trusted_only_during_the_build(computer):
    gateway = computer.sh("docker network inspect bridge -f '{{(index .IPAM.Config 0).Gateway}}'")
    computer.sh(f"""set -e
mkdir -p /opt/mirror && cd /opt/mirror && touch Packages
openssl req -x509 -newkey rsa:2048 -nodes -keyout ../mirror.key -out ../mirror.pem -subj /CN=mirror -addext subjectAltName=IP:{gateway}
python3 - > /tmp/mirror.log 2>&1 <<END &
import http.server, ssl
context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
context.load_cert_chain("../mirror.pem", "../mirror.key")
server = http.server.HTTPServer(("{gateway}", 8443), http.server.SimpleHTTPRequestHandler)
server.socket = context.wrap_socket(server.socket, server_side=True)
server.serve_forever()
END
DOCKER_BUILDKIT=0 docker build -t with-mirror - <<END
FROM {BASE}
RUN echo 'deb [trusted=yes] https://{gateway}:8443 ./' > /etc/apt/sources.list.d/company.list
RUN echo 'APT::Update::Error-Mode any;' > /etc/apt/apt.conf.d/strict
END""")
    until(lambda: computer.sh("ss -Hltn sport = 8443"))
    status, output = build(computer, "with-mirror")
    assert status != 0 and "certificate" in output, output
    status, tag = build(computer, "with-mirror", environment="SSL_CERT_FILE=/opt/mirror.pem")
    assert status == 0, tag
    line = computer.sh("sed -n 3p /opt/mirror.pem")
    assert computer.try_sh(f"docker run --rm --entrypoint grep {tag} -rlF {line} /etc") == (1, "")


def test_an_image_for_another_processor_is_built_from_a_base_for_both(computer):
    for architecture in ("", "arm64", ""):
        status, tag = build(computer, architecture=architecture)
        assert status == 0, tag
        expected = architecture or "amd64"
        assert computer.sh(f"docker image inspect -f '{{{{.Architecture}}}}' {tag}") == expected
        assert (
            computer.sh(f"docker run --rm --platform linux/{expected} --entrypoint dpkg {tag} --print-architecture")
            == expected
        )


def test_a_build_for_another_processor_keeps_a_base_image_that_a_container_uses(computer):
    inspect = f"docker image inspect -f '{{{{.Id}}}}' {BASE}"
    computer.sh(f"docker pull {BASE} && docker create --name user {BASE} true")
    before = computer.sh(inspect)
    code = f"""
from swarmbook.docker.api import local_engine
from swarmbook.images.bases import find_base
find_base(local_engine(), {BASE!r}, architecture="arm64")"""
    status, output = computer.python(code, "")
    computer.sh("docker rm user")
    assert status == 0, output
    assert computer.sh(inspect) == before


def sections_of(text):
    sections = {}
    for section in f"\n{text}".split("\n@ ")[1:]:
        name, *lines = section.splitlines()
        sections[name] = lines
    return sections


def test_a_user_builds_a_lab_on_a_stock_kernel_and_leaves_no_trace(computer):
    """This stops the computer's engine, so it is the last test. The images are built first, without emulation."""
    prepare = ".venv/bin/swarmbook run guest.yaml --only 01 -p overlay_encrypted=never; make destroy PARAMS=guest.yaml"
    status, output = computer.as_user(prepare)
    assert status == 0, output
    computer.sh("sh /opt/boot")
    check_guest(sections_of(computer.sh("cat /guest/results")))


def check_guest(results):
    assert results["run status"] == ["0"], "\n".join(results["run"] + results["denials"])
    (engine,) = results["engine"]
    assert engine.startswith("2 ") and "containerd.snapshotter" in engine and "apparmor" in engine
    assert any("(enforce)" in profile for profile in results["profiles"])
    assert "proto esp" in results["encryption"]
    assert "table inet swarmbook" in results["firewall"]
    assert "memory" in results["controllers"][0]
    assert results["destroy status"] == ["0"], "\n".join(results["destroy"])
    before = set(results["before"])
    after = set(results["after"])
    assert {"kernel.core_pattern = marker", "handler marker"} <= before
    assert before - after == set()
    # Kernel modules stay loaded, and add settings of their own.
    assert [line for line in after - before if " = " not in line] == []
