"""An image that would not work fails its self-test on the control host, before anything is ordered."""

import io
import json
import secrets
from pathlib import Path

import pytest

from swarmbook import images
from swarmbook.base.errors import WorldError
from swarmbook.base.secrets import gossip_key
from swarmbook.components.consul import self_test
from swarmbook.components.consul.self_test import ensure_tested
from swarmbook.docker.archive import build_tar
from swarmbook.docker.host_engine import ensure_engine
from swarmbook.docker.images import build_image
from swarmbook.images import Recipe, ensure_image
from swarmbook.images.bases import find_base
from swarmbook.images.labels import CONSUL_VERSION, PREFIX, RECIPE
from swarmbook.images.releases import DEBIAN_VERSION, STOCK_SERVER
from swarmbook.params import Params

pytestmark = pytest.mark.long
BASE = Params().lab_base_image
WRAPPER = Path(__file__).with_name("consul_wrapper.py")


@pytest.fixture
def release(docker_engine):
    """Return a function that builds a fake Consul release: the real Consul, with one response altered."""
    engine, built = ensure_engine(), []
    real, _ = ensure_image(engine, Recipe("consul", BASE, "debian"))

    def build(path, old, new, *, wrapped=True):
        version = f"2.{50 + secrets.randbelow(50)}.{secrets.randbelow(100)}"
        recipe = Recipe("consul", BASE, "hashicorp", version)
        wrapper = f"""RUN apt-get update && apt-get install -y --no-install-recommends python3
            COPY wrapper /usr/local/bin/wrapper
            RUN mv /usr/local/bin/consul /usr/local/bin/consul.real && install /usr/local/bin/wrapper /usr/local/bin/consul
            ENV REPLY_PATH='{path}' REPLY_OLD='{old}' REPLY_NEW='{new}'"""
        dockerfile = f"FROM {real}\n{wrapper if wrapped else ''}\nRUN echo {version} > /version"
        context = io.BytesIO(build_tar({"Dockerfile": dockerfile, "wrapper": WRAPPER.read_text()}))
        labels = {RECIPE: recipe.hash, CONSUL_VERSION: version}
        image, _ = docker_engine.images.build(fileobj=context, custom_context=True, labels=labels, rm=True)
        built.append(image.id)
        tag = f"{recipe.tag}-{engine.image_layers_hash(image.id)[:12]}"
        image.tag(*tag.rsplit(":", 1))
        return version, tag

    yield build
    for image in built:
        docker_engine.api.remove_image(image, force=True, noprune=True)


def test_an_unexpected_consul_response_stops_the_run_before_ordering(release, make_lab):
    version, _ = release("/v1/catalog/service/galera", "ServiceAddress", "Service_Address")
    lab = make_lab(
        ["n1"],
        provider="softlayer",
        sl_endpoint="rehearsal",
        sl_domain="example.com",
        swarm_managers=1,
        consul_source="hashicorp",
        consul_version=version,
    )
    done = lab.book("run", "--yes").refused(
        3, "GET /v1/catalog/service/galera", "consul_source: debian", "swarmbook explain image-self-test-failed"
    )
    assert f"consul/blob/v{version}/LICENSE" in done.err and "swarmbook cancel" not in done.err
    assert not lab.leftovers() and not (lab.home / "rehearsal" / "account.json").exists()


def test_a_working_consul_image_passes_its_self_test_and_is_not_tested_again(release, docker_engine, monkeypatch):
    _, tag = release("/nothing", "a", "b")
    ensure_tested(ensure_engine(), tag, 120)
    monkeypatch.delattr("swarmbook.components.consul.self_test.ConsulContainer")
    ensure_tested(ensure_engine(), tag, 120)
    assert docker_engine.api.containers(all=True, filters={"ancestor": tag}) == []


@pytest.mark.parametrize(
    ("path", "old", "new"),
    [
        ("/v1/acl/bootstrap", "SecretID", "Secret"),
        ("/v1/agent/self", "DNSAddrs", "DNSAddresses"),
        ("/v1/health/service/galera", "passing", "healthy"),
        ("/v1/operator/keyring", "Keys", "KeyRing"),
    ],
)
def test_the_error_names_the_consul_request_that_failed(release, path, old, new):
    _, tag = release(path, old, new)
    with pytest.raises(WorldError) as caught:
        ensure_tested(ensure_engine(), tag, 120)
    assert caught.value.code.value == "image-self-test-failed" and path in caught.value.where


def test_the_error_names_the_configuration_that_consul_rejected(release):
    """Consul 1.8.7 does not know the settings that swarmbook writes for version 2."""
    _, tag = release("", "", "", wrapped=False)
    with pytest.raises(WorldError) as caught:
        ensure_tested(ensure_engine(), tag, 120)
    assert caught.value.where.startswith("consul validate") and "tls" in caught.value.seen


@pytest.mark.parametrize(("node", "where"), [("server-2", "/v1/status/leader"), ("client", "consul-health")])
def test_a_consul_agent_that_cannot_join_fails_the_self_test(release, docker_engine, monkeypatch, node, where):
    _, tag = release("/nothing", "a", "b")
    agent_files = self_test._agent_files

    def damaged_files(desired, name):
        files = agent_files(desired, name)
        if name == node:
            files["run/secrets/keys.json"] = json.dumps({"encrypt": gossip_key()})
        return files

    monkeypatch.setattr(self_test, "_agent_files", damaged_files)
    with pytest.raises(WorldError) as caught:
        ensure_tested(ensure_engine(), tag, 30)
    assert caught.value.code.value == "image-self-test-failed" and where in caught.value.where
    assert docker_engine.api.containers(all=True, filters={"ancestor": tag}) == []


def test_the_consul_image_has_its_licence(docker_engine):
    tag, _ = ensure_image(ensure_engine(), Recipe("consul", BASE, "debian"))
    command = ["cat", "/usr/share/licenses/consul/LICENSE.txt"]
    assert b"MPL-2.0" in docker_engine.containers.run(tag, entrypoint=command, remove=True)


@pytest.mark.parametrize(
    ("damage", "named"),
    [
        ("true", ""),
        ("rm /usr/lib/mysql/plugin/prefer_innodb.so", "prefer_innodb"),
        ("sed -i s/MyISAM/MyOTHR/ /usr/lib/mysql/plugin/prefer_innodb.so", "Use ENGINE=InnoDB"),
        ("sed -i /GALERA_STAY_S/d /usr/bin/wsrep_sst_mariabackup", "GALERA_STAY_S"),
        ("rm /usr/lib/galera/safe_tls_shutdown.so", "safe_tls_shutdown"),
        ("sed -i 's/socat -b 65536/socat/; s/[*]retry=[*])/never)/' /usr/bin/wsrep_sst_mariabackup", ""),
        ("sed -i s/SSL_shutdown/SSL_shutdowX/g /usr/lib/galera/safe_tls_shutdown.so", "SSL_shutdown"),
        ("sed -i 's/[$]tls;//; s/SECONDS + 30/SECONDS + 3/' /usr/share/swarmbook/self-test", "guard the shutdown"),
        ("sed -i s/DEFINER/DEFINEX/ /usr/lib/mysql/plugin/prefer_innodb.so", "definers"),
        ("sed -i s,galera/safe_ddl.so,galera/libgalera_smm.so, /usr/share/swarmbook/self-test", "safe_ddl"),
    ],
    ids=[
        "intact",
        "missing plugin",
        "ineffective plugin",
        "missing patch",
        "missing library",
        "missing speed patches",
        "unused library",
        "library that is bound but never called",
        "kept definer",
        "stock provider",
    ],
)
def test_the_mariadb_self_test_detects_a_damaged_image(docker_engine, damage, named):
    tag, _ = ensure_image(ensure_engine(), Recipe("galera", BASE))
    script = f"{damage} && bash /usr/share/swarmbook/self-test 2>&1 | tail -n 1; echo ${{PIPESTATUS[0]}}"
    *message, status = docker_engine.containers.run(tag, entrypoint=["bash", "-c", script], remove=True).splitlines()
    assert int(status) == bool(named), message
    assert named.encode() in b"".join(message)


def test_the_stock_image_has_no_corrections_and_only_warns_about_a_missing_patch(docker_engine):
    tag, _ = ensure_image(ensure_engine(), Recipe("galera", BASE, STOCK_SERVER))
    script = """set -e
        ls /usr/lib/galera /usr/lib/mysql/plugin | grep -E 'safe_|force_binlog|prefer_innodb'
        ls /usr/share/doc/galera-4/copyright /usr/share/doc/mariadb-server*/copyright > /dev/null
        sed -i /GALERA_STAY_S/d /usr/bin/wsrep_sst_mariabackup
        bash /usr/share/swarmbook/self-test"""
    library, warning = docker_engine.containers.run(tag, entrypoint=["bash", "-c", script], remove=True).splitlines()
    assert library == b"safe_tls_shutdown.so"
    assert warning.startswith(b"self-test warning:") and b"GALERA_STAY_S" in warning


def test_a_failed_self_test_names_the_parameter_for_the_stock_server(docker_engine, monkeypatch):
    intact, _ = ensure_image(ensure_engine(), Recipe("galera", BASE))
    dockerfile = f"FROM {intact}\nRUN rm /usr/lib/galera/safe_ddl.so && bash /usr/share/swarmbook/self-test"
    contexts = {"galera": {"Dockerfile": dockerfile.encode()}, "trust": images._context("trust")}
    monkeypatch.setattr(images, "_context", contexts.get)
    with pytest.raises(WorldError) as caught:
        ensure_image(ensure_engine(), Recipe("galera", BASE))
    assert caught.value.code.value == "build-failed" and "mariadb_corrections: false" in caught.value.next


def test_a_missing_speed_patch_is_reported_after_a_successful_build(docker_engine, monkeypatch, capsys):
    intact, _ = ensure_image(ensure_engine(), Recipe("galera", BASE))
    dockerfile = f"""FROM {intact}
        RUN sed -i 's/socat -b 65536/socat/' /usr/bin/wsrep_sst_mariabackup && echo {secrets.token_hex(4)} > /unique
        RUN bash /usr/share/swarmbook/self-test"""
    contexts = {"galera": {"Dockerfile": dockerfile.encode()}, "trust": images._context("trust")}
    monkeypatch.setattr(images, "_context", contexts.get)
    capsys.readouterr()
    tag, _ = ensure_image(ensure_engine(), Recipe("galera", BASE))
    assert tag != intact
    docker_engine.api.remove_image(tag, noprune=True)
    assert "socat -b 65536" in capsys.readouterr().err


def test_the_default_consul_image_passes_its_self_test_with_debians_binary(docker_engine):
    """Only the download is replaced, so this works without access to HashiCorp's server."""
    engine = ensure_engine()
    folder = Path(__file__).parents[2] / "swarmbook/images/consul"
    context = {path.name: path.read_text() for path in folder.iterdir()}
    context["consul-release"] = "shift\n" + context["consul-package"]
    tag = f"{PREFIX}consul:test-{secrets.token_hex(4)}"
    arguments = {"BASE": find_base(engine, BASE).reference, "CONSUL_VERSION": DEBIAN_VERSION}
    build_image(engine, tag, build_tar(context), "Dockerfile", arguments=arguments, labels={}, say=print)
    try:
        ensure_tested(engine, tag, 60)
        assert engine.has_image(tag.replace("/consul:", "/consul-tested:"))
    finally:
        docker_engine.api.remove_image(engine.image_id(tag), force=True)
