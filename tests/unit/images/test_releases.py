"""A Consul release is installed only with a valid signature. Uses real gpg, test keys and a loopback server."""

import contextlib
import hashlib
import os
import re
import socket
import subprocess
import threading
import zipfile
from collections.abc import Callable, Iterator
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import MagicMock

import pytest

from swarmbook import images
from swarmbook.base.errors import WorldError
from swarmbook.cli.simulators import _write_rehearsal_file
from swarmbook.components.images import delivery
from swarmbook.images import releases
from swarmbook.images.pins import download_notice, pin, recipe_of
from swarmbook.images.releases import DEFAULT_VERSION, dockerfile_and_arguments, download_problem
from swarmbook.params import Params, load_params
from swarmbook.params.lab_machines import uses_lab_machines
from tests.skips import require_linux, require_programs

VERSION = "1.22.5"
SUMS = f"consul_{VERSION}_SHA256SUMS"
BINARY = b"#!/bin/sh\necho Consul v1.22.5\n"
Install = Callable[..., "subprocess.CompletedProcess[str]"]


class QuietHandler(SimpleHTTPRequestHandler):
    def log_message(self, format: str, *args: object) -> None:
        pass


@contextlib.contextmanager
def serve(folder: Path) -> Iterator[str]:
    server = ThreadingHTTPServer(("127.0.0.1", 0), partial(QuietHandler, directory=str(folder)))
    threading.Thread(target=server.serve_forever, daemon=True).start()
    try:
        yield f"http://127.0.0.1:{server.server_port}"
    finally:
        server.shutdown()
        server.server_close()


class Signer:
    """A signing key in a separate keyring."""

    def __init__(self, home: Path, name: str) -> None:
        home.mkdir(mode=0o700)
        self.home, self.name = home, name
        self.gpg("--passphrase", "", "--quick-generate-key", f"{name} <{name}@example.com>", "ed25519", "sign", "never")
        listed = self.gpg("--with-colons", "--list-keys")
        self.fingerprint = next(line.split(":")[9] for line in listed.splitlines() if line.startswith("fpr:"))

    def gpg(self, *words: str) -> str:
        command = ["gpg", "--homedir", str(self.home), "--batch", "--yes", "--pinentry-mode", "loopback", *words]
        return subprocess.run(command, check=True, capture_output=True, text=True).stdout

    def close(self) -> None:
        subprocess.run(["gpgconf", "--homedir", str(self.home), "--kill", "all"], check=False, capture_output=True)


@pytest.fixture(scope="module")
def signers(tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[Signer, Signer]]:
    require_linux()
    require_programs("gpg", "gpgv", "curl", "unzip")
    folder = tmp_path_factory.mktemp("gpg")
    both = Signer(folder / "a", "hashicorp"), Signer(folder / "b", "stranger")
    yield both
    for signer in both:
        signer.close()


@pytest.fixture
def site(tmp_path: Path, signers: tuple[Signer, Signer]) -> Path:
    """Create the server's files: the release, its checksum list, the list's signature and the public key."""
    folder = tmp_path / "site"
    release = folder / "consul" / VERSION
    release.mkdir(parents=True)
    architecture = {"x86_64": "amd64", "aarch64": "arm64"}[os.uname().machine]
    archive = release / f"consul_{VERSION}_linux_{architecture}.zip"
    with zipfile.ZipFile(archive, "w") as made:
        made.writestr("consul", BINARY)
        made.writestr("LICENSE.txt", "the licence")
    digest = hashlib.sha256(archive.read_bytes()).hexdigest()
    (release / SUMS).write_text(f"{'0' * 64}  consul_{VERSION}_darwin_amd64.zip\n{digest}  {archive.name}\n")
    sign(signers[0], release)
    (folder / "key").write_text(signers[0].gpg("--armor", "--export"))
    return folder


def sign(signer: Signer, release: Path) -> None:
    signer.gpg("--detach-sign", "--output", str(release / f"{SUMS}.sig"), str(release / SUMS))


@pytest.fixture
def install(site: Path, root: Path, tmp_path: Path, signers: tuple[Signer, Signer]) -> Iterator[Install]:
    script = root / "swarmbook" / "images" / "consul" / "consul-release"
    (tmp_path / "bin").mkdir()
    with serve(site) as address:

        def run(version: str = VERSION, keys: tuple[str, ...] = ("key",)) -> subprocess.CompletedProcess[str]:
            overrides = {"CONSUL_RELEASES": address, "CONSUL_KEY": " ".join(f"{address}/{key}" for key in keys), "CONSUL_FINGERPRINT": signers[0].fingerprint}  # fmt: skip
            environment = {"PATH": os.environ["PATH"], "no_proxy": "127.0.0.1", "TMPDIR": str(tmp_path), **overrides}
            command = ["bash", str(script), version, str(tmp_path / "bin")]
            return subprocess.run(command, env=environment, capture_output=True, text=True, check=False, timeout=60)

        yield run


def assert_refused(result: subprocess.CompletedProcess[str], tmp_path: Path, *words: str) -> None:
    assert result.returncode == 1, result.stdout
    assert all(word in result.stderr for word in words), result.stderr
    assert not list((tmp_path / "bin").iterdir())


def test_a_signed_release_is_installed(install: Install, tmp_path: Path, signers: tuple[Signer, Signer]) -> None:
    result = install()
    assert result.returncode == 0, result.stderr
    assert (tmp_path / "bin" / "consul").read_bytes() == BINARY
    assert os.access(tmp_path / "bin" / "consul", os.X_OK)
    assert signers[0].fingerprint in result.stdout


def test_an_archive_with_the_wrong_checksum_is_refused(install: Install, site: Path, tmp_path: Path) -> None:
    (archive,) = (site / "consul" / VERSION).glob("*linux*.zip")
    archive.write_bytes(archive.read_bytes() + b"more")
    assert_refused(install(), tmp_path, archive.name, hashlib.sha256(archive.read_bytes()).hexdigest())


def test_a_checksum_list_changed_after_signing_is_refused(install: Install, site: Path, tmp_path: Path) -> None:
    (archive,) = (site / "consul" / VERSION).glob("*linux*.zip")
    archive.write_bytes(b"another")
    digest = hashlib.sha256(b"another").hexdigest()
    (site / "consul" / VERSION / SUMS).write_text(f"{digest}  {archive.name}\n")
    assert_refused(install(), tmp_path, SUMS, "signed")


def test_a_signature_from_another_key_is_refused(
    install: Install, site: Path, tmp_path: Path, signers: tuple[Signer, Signer]
) -> None:
    sign(signers[1], site / "consul" / VERSION)
    assert_refused(install(), tmp_path, SUMS, "signed")


def test_a_replaced_key_and_signature_are_refused(
    install: Install, site: Path, tmp_path: Path, signers: tuple[Signer, Signer]
) -> None:
    """An attacker who controls the server can replace both the key and the signature."""
    sign(signers[1], site / "consul" / VERSION)
    (site / "key").write_text(signers[1].gpg("--armor", "--export"))
    assert_refused(install(), tmp_path, signers[0].fingerprint, signers[1].fingerprint)


def test_an_extra_key_next_to_the_pinned_key_is_refused(
    install: Install, site: Path, tmp_path: Path, signers: tuple[Signer, Signer]
) -> None:
    sign(signers[1], site / "consul" / VERSION)
    (site / "key").write_text(signers[0].gpg("--armor", "--export") + signers[1].gpg("--armor", "--export"))
    assert_refused(install(), tmp_path, signers[1].fingerprint)


def test_a_missing_release_or_checksum_is_refused(
    install: Install, site: Path, tmp_path: Path, signers: tuple[Signer, Signer]
) -> None:
    release = site / "consul" / VERSION
    assert_refused(install("9.9.9"), tmp_path, "consul_9.9.9_SHA256SUMS", "consul_version")
    assert_refused(install("../1.2.3"), tmp_path, "../1.2.3", "X.Y.Z")
    (release / SUMS).write_text(f"{'0' * 64}  consul_{VERSION}_darwin_amd64.zip\n")
    sign(signers[0], release)
    assert_refused(install(), tmp_path, SUMS, f"consul_{VERSION}_linux_")


@pytest.mark.parametrize("first", ["missing", "challenge", "stranger"])
def test_the_key_comes_from_the_second_source_if_the_first_fails(
    install: Install, site: Path, tmp_path: Path, signers: tuple[Signer, Signer], first: str
) -> None:
    (site / "challenge").write_text("<html>Are you a robot?</html>")
    (site / "stranger").write_text(signers[1].gpg("--armor", "--export"))
    assert_refused(install(keys=(first, "stranger")), tmp_path, f"/{first} ", signers[1].fingerprint)
    result = install(keys=(first, "key"))
    assert (tmp_path / "bin" / "LICENSE.txt").read_text() == "the licence"
    assert result.returncode == 0, result.stderr
    assert (tmp_path / "bin" / "consul").read_bytes() == BINARY


def test_the_pinned_key_is_hashicorps(root: Path) -> None:
    text = (root / "swarmbook" / "images" / "consul" / "consul-release").read_text()
    assert "C874011F0AB405110D02105534365D9472D7468F" in text


# -- choosing the source -----------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("source", "version", "online", "release"),
    [
        ("auto", "", True, DEFAULT_VERSION), ("auto", "", False, ""), ("auto", "1.22.5", None, "1.22.5"), ("auto", "1.8.7", None, ""),
        ("hashicorp", "", None, DEFAULT_VERSION), ("hashicorp", "1.22.5", None, "1.22.5"), ("hashicorp", "1.8.7", None, DEFAULT_VERSION),
        ("debian", "", None, ""),
    ],
)  # fmt: skip
def test_the_consul_build_depends_on_source_version_and_connectivity(
    monkeypatch: pytest.MonkeyPatch, source: str, version: str, online: bool | None, release: str
) -> None:
    problems = {True: "", False: "HTTP status 403"}
    monkeypatch.setattr(releases, "download_problem", lambda _: problems[online])
    expected = ("Dockerfile", {"CONSUL_VERSION": release}) if release else ("Dockerfile.package", {})
    dockerfile, arguments = dockerfile_and_arguments("consul", source, version, may_fall_back=True)
    assert ("403" in arguments.pop("FALLBACK_REASON", "")) is (online is False)
    assert (dockerfile, arguments) == expected
    assert dockerfile_and_arguments("haproxy", "", "") == ("Dockerfile", {})


def test_the_licence_notice_is_shown_until_the_cluster_has_a_consul_image(tmp_path):
    assert download_notice(tmp_path, Params(consul_source="debian")) == ""
    assert f"consul/blob/v{DEFAULT_VERSION}/LICENSE" in download_notice(tmp_path, Params())
    pin(tmp_path, {"consul": f"{recipe_of(Params(), 'consul').tag}-0123456789ab"})
    assert download_notice(tmp_path, Params()) == ""
    assert "v2.0.4" in download_notice(tmp_path, Params(consul_version="2.0.4"))


def test_the_consul_version_parameter_documents_the_default_version() -> None:
    assert DEFAULT_VERSION in (Params.model_fields["consul_version"].description or "")


def test_a_problem_is_reported_for_a_wrong_path_or_a_stopped_release_server(
    site: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("no_proxy", "127.0.0.1")
    with serve(site) as address:
        assert not download_problem(address, timeout_s=60)
        assert "404" in download_problem(f"{address}/nowhere", timeout_s=60)
    assert download_problem(address), "the server has stopped"


@pytest.mark.parametrize(
    ("answers", "expected"),
    [
        ([releases.requests.ReadTimeout()], True), ([429], True), ([503], True), ([403] * 3, False), ([403, 200], True),
        ([releases.requests.ConnectionError(), releases.requests.ConnectionError(), 200], True),
        ([releases.requests.ConnectionError("Name or service not known")], False),
        (["hangs", 200], True), ([releases.requests.ConnectTimeout(), 200], True), (["hangs"] * 3, False),
        (["hangs", releases.requests.ConnectionError("Network is unreachable"), 200], True),
    ],
)  # fmt: skip
def test_one_slow_response_does_not_cause_a_fallback_to_debians_consul(
    monkeypatch: pytest.MonkeyPatch, answers: list[object], expected: bool
) -> None:
    left, finished = list(answers), threading.Event()
    hanging: set[threading.Thread] = set()

    class Attempt(threading.Thread):
        def start(self) -> None:
            """Return once the attempt has ended or hangs, so that its timeout cannot expire earlier."""
            super().start()
            while self.is_alive() and self not in hanging:
                self.join(0.01)

    def head(*_: object, **__: object) -> SimpleNamespace:
        answer = left.pop(0) if left else "hangs"
        if answer == "hangs":
            hanging.add(threading.current_thread())
            finished.wait()
            answer = releases.requests.ConnectionError()
        if isinstance(answer, Exception):
            raise answer
        return SimpleNamespace(status_code=answer)

    monkeypatch.setattr(releases.requests.Session, "head", head)
    monkeypatch.setattr(releases, "threading", SimpleNamespace(Thread=Attempt))
    try:
        assert (download_problem("http://127.0.0.1", timeout_s=0.15) == "") is expected
    finally:
        finished.set()


@pytest.mark.slow
@pytest.mark.linux
def test_unresponsive_ipv6_addresses_do_not_cause_a_fallback_to_debians_consul(
    site: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    try:
        listener = socket.create_server(("::1", 0), family=socket.AF_INET6, backlog=0)
    except OSError:
        pytest.skip("the loopback interface has no IPv6 address")
    # One connection fills the listener's queue. Linux then drops further connection requests.
    with listener, socket.create_connection(listener.getsockname()[:2]), serve(site) as address:
        port = int(address.rpartition(":")[2])
        unresponsive = (socket.AF_INET6, socket.SOCK_STREAM, 0, "", listener.getsockname())
        working = (socket.AF_INET, socket.SOCK_STREAM, 0, "", ("127.0.0.1", port))
        monkeypatch.setattr(socket, "getaddrinfo", lambda *_: [*[unresponsive] * 4, working])
        monkeypatch.setenv("no_proxy", "127.0.0.1")
        assert download_problem(address) == ""


# -- Debian's package --------------------------------------------------------------------------------------------------


def publish(folder: Path, signer: Signer) -> Path:
    """Write a signed Debian 11 repository with a Consul package; return the package's file."""
    tree, suite, package = folder / "tree", folder / "dists" / "bullseye", folder / "consul_1.8.7_all.deb"
    for each in (tree / "DEBIAN", tree / "usr" / "bin", suite / "main" / "binary-all"):
        each.mkdir(parents=True)
    control = "Package: consul\nVersion: 1.8.7\nArchitecture: all\nMaintainer: a <a@example.com>\nDescription: test\n"
    (tree / "DEBIAN").chmod(0o755)
    (tree / "DEBIAN" / "control").write_text(control)
    (tree / "usr" / "bin" / "consul").write_bytes(BINARY)
    (tree / "usr/share/doc/consul").mkdir(parents=True)
    (tree / "usr/share/doc/consul/copyright").write_text("the licence")
    subprocess.run(["dpkg-deb", "--build", str(tree), str(package)], check=True, capture_output=True)
    content = package.read_bytes()
    index = f"{control}Filename: {package.name}\nSize: {len(content)}\nSHA256: {hashlib.sha256(content).hexdigest()}\n"
    (suite / "main" / "binary-all" / "Packages").write_text(index)
    (suite / "Release").write_text(
        "Codename: bullseye\nComponents: main\nDate: Sat, 01 Jan 2022 00:00:00 UTC\nValid-Until: Sat, 08 Jan 2022 00:00:00 UTC\n"
        f"SHA256:\n {hashlib.sha256(index.encode()).hexdigest()} {len(index)} main/binary-all/Packages\n"
    )
    signer.gpg("--clearsign", "--output", str(suite / "InRelease"), str(suite / "Release"))
    return package


@pytest.mark.parametrize(("mirror", "archive"), [("gone", "signed"), ("emptied", "signed"), ("gone", "forged")])
def test_the_package_is_fetched_from_the_debian_archive_if_the_mirror_lacks_it(
    root: Path, tmp_path: Path, signers: tuple[Signer, Signer], mirror: str, archive: str
) -> None:
    publish(tmp_path / "emptied", signers[0]).unlink()
    publish(tmp_path / archive, signers[archive == "forged"])
    (tmp_path / "key.asc").write_text(signers[0].gpg("--armor", "--export"))
    (tmp_path / "apt.conf").write_text('APT::Sandbox::User "root";\nDir::Etc::parts "/nonexistent";\n')
    script = root / "swarmbook" / "images" / "consul" / "consul-package"
    with serve(tmp_path) as address:
        environment = {
            "PATH": os.environ["PATH"],
            "APT_CONFIG": str(tmp_path / "apt.conf"),
            "CONSUL_MIRRORS": f"{address}/{mirror} {address}/{archive}",
            "CONSUL_KEYRING": str(tmp_path / "key.asc"),
        }
        command = ["bash", str(script), str(tmp_path)]
        result = subprocess.run(command, env=environment, capture_output=True, text=True, check=False)
    if archive == "signed":
        assert (result.returncode, result.stdout) == (0, "1.8.7\n"), result.stderr
        assert (tmp_path / "consul").read_bytes() == BINARY
        assert (tmp_path / "LICENSE.txt").read_text() == "the licence"
    else:
        assert result.returncode == 1 and "consul_source: hashicorp" in result.stderr
        assert not (tmp_path / "consul").exists()


# -- starting ----------------------------------------------------------------------------------------------------------


@pytest.mark.linux
def test_the_consul_entrypoint_deletes_the_last_seen_timestamp_and_keeps_the_raft_data(
    root: Path, tmp_path: Path
) -> None:
    """Run the entrypoint in a temporary folder, with install, chown and setpriv replaced by stubs."""
    files = {
        "etc/swarmbook/consul/node.json": "{}",
        "run/consul/tokens.json": "{}",
        "run/consul/keys.json": "{}",
        "consul/data/node-id": "the-id",
        "consul/data/raft/raft.db": "the-data",
        "consul/data/server_metadata.json": '{"last_seen_unix":1}',
    }
    for name, content in files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(content)
    script = (root / "swarmbook" / "images" / "consul" / "consul-entrypoint").read_text()
    script = re.sub(r" /(etc|run|consul)/", r" ./\1/", script).replace("exec setpriv", "echo")
    command = ["bash", "-c", f"install() {{ :; }}; chown() {{ :; }}\n{script}"]
    result = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=True)
    assert "consul agent" in result.stdout
    left = {file.name: file.read_text() for file in (tmp_path / "consul").rglob("*") if file.is_file()}
    assert left == {"node-id": "the-id", "raft.db": "the-data"}


@pytest.mark.parametrize("password", ["Summer2024", "Summer2024#x", "Summer2024/x"])
def test_the_cause_of_a_fallback_never_shows_the_proxy_password(monkeypatch, site, password):
    with serve(site) as stopped:
        monkeypatch.setenv("http_proxy", stopped.replace("//", f"//bob:{password}@"))
    monkeypatch.setenv("no_proxy", "elsewhere.invalid")
    problem = download_problem(stopped)
    assert problem and "Summer2024" not in problem


@pytest.mark.parametrize(
    ("problem", "deployed", "rebuilt"), [("", "", True), ("HTTP status 403", "", False), ("", "1.8.7", False)]
)
def test_a_new_cluster_reuses_a_fallback_only_while_the_download_fails(monkeypatch, problem, deployed, rebuilt):
    recipe = images.Recipe("consul", "debian:13", "auto", current_version=deployed, may_fall_back=True)
    labels = {images.CONSUL_VERSION: "1.8.7", images.CONSUL_FALLBACK: "no connection"}
    fallback = SimpleNamespace(labels=labels, tags=[f"{recipe.tag}-0"])
    monkeypatch.setattr(images, "labelled_images", lambda *_: [fallback])
    monkeypatch.setattr(images, "download_problem", lambda _: problem)
    for name in ("has_verified_image", "find_base", "_build_and_tag"):
        monkeypatch.setattr(images, name, lambda *_, **__: True)
    assert images.ensure_image(None, recipe)[1] is rebuilt


@pytest.mark.parametrize(
    ("values", "expected"),
    [
        ({"provider": "lab"}, True),
        ({"provider": "softlayer", "sl_endpoint": "rehearsal"}, True),
        ({"provider": "ec2", "ec2_endpoint": "http://127.0.0.1:5000"}, True),
        ({"provider": "softlayer"}, False),
        ({"provider": "ec2"}, False),
        ({"provider": "generic", "hosts": ["sw1=root@127.0.0.1:2201"]}, False),
    ],
)
def test_only_labs_and_simulated_clouds_may_fall_back(values, expected):
    assert uses_lab_machines(Params().model_copy(update=values).view("01")) is expected


def test_a_rehearsal_keeps_its_fallback_for_the_later_notebooks(monkeypatch, tmp_path):
    monkeypatch.setattr(delivery, "ensure_engine", MagicMock())
    monkeypatch.setattr(delivery, "foreign_architecture", lambda *_: "")
    monkeypatch.setattr(delivery, "ensure_tested", lambda *_: None)
    monkeypatch.setattr(delivery, "ensure_image", lambda _, recipe: (f"{recipe.tag}-{recipe.may_fall_back}", True))
    params = Params().model_copy(update={"provider": "softlayer", "sl_endpoint": "rehearsal"})
    cluster = SimpleNamespace(folder=tmp_path / "new")
    delivery.build_and_test(SimpleNamespace(params=params.view("01"), cluster=cluster, transcript=None), "amd64")
    later = SimpleNamespace(params=params.view("04"), cluster=cluster)
    assert delivery.image_of(later, "consul") == f"{recipe_of(params, 'consul').tag}-True"


def test_real_hosts_get_the_release_after_failed_checks_or_nothing(monkeypatch):
    answers = ["no such host", "no such host", "", *["no such host"] * 3]
    monkeypatch.setattr(releases, "_RETRY_PAUSES_S", (0, 0))
    monkeypatch.setattr(releases, "download_problem", lambda _: answers.pop(0))
    assert dockerfile_and_arguments("consul", "auto", "") == ("Dockerfile", {"CONSUL_VERSION": DEFAULT_VERSION})
    with pytest.raises(WorldError) as caught:
        dockerfile_and_arguments("consul", "auto", "")
    assert caught.value.seen == "no such host" and "consul_source: debian" in caught.value.next
    assert dockerfile_and_arguments("consul", "auto", "1.8.7") == ("Dockerfile.package", {})


@pytest.mark.parametrize(("deployed", "reused"), [("", False), ("1.8.7", True)])
def test_real_hosts_reuse_a_fallback_image_only_if_they_run_its_version(monkeypatch, deployed, reused):
    recipe = images.Recipe("consul", "debian:13", "auto", current_version=deployed)
    labels = {images.CONSUL_VERSION: "1.8.7", images.CONSUL_FALLBACK: "no connection"}
    monkeypatch.setattr(
        images, "labelled_images", lambda *_: [SimpleNamespace(labels=labels, tags=[f"{recipe.tag}-0"])]
    )
    monkeypatch.setattr(images, "download_problem", lambda _: "no connection")
    monkeypatch.setattr(images, "has_verified_image", lambda *_: True)
    assert bool(images.find_image(None, recipe)) is reused


def test_a_new_cloud_cluster_stops_before_any_build_and_an_existing_cluster_needs_no_download(monkeypatch, tmp_path):
    monkeypatch.setattr(releases, "_RETRY_PAUSES_S", ())
    monkeypatch.setattr(releases, "download_problem", lambda _: "no such host")
    monkeypatch.setattr(delivery, "local_engine", lambda: None)
    monkeypatch.setattr(delivery, "ensure_engine", lambda: pytest.fail("an engine was set up"))
    params = Params().model_copy(update={"provider": "ec2"})
    book = SimpleNamespace(params=params, cluster=SimpleNamespace(folder=tmp_path))
    with pytest.raises(WorldError, match="consul_source: debian"):
        delivery.build_and_test(book, "amd64")
    pin(tmp_path, {"consul": "swarmbook/consul:0-0"})
    delivery.require_consul_release(book, "amd64")


def test_the_softlayer_sample_avoids_ubuntus_docker_and_its_rehearsal_needs_no_repository(root, tmp_path):
    sample = root / "params" / "softlayer.yaml"
    rehearsal = tmp_path / "rehearsal.yaml"
    _write_rehearsal_file(sample, rehearsal, load_params(sample))
    assert rehearsal.read_text() == (root / "params" / "rehearsal.yaml").read_text()
    assert (load_params(sample).docker_source, load_params(rehearsal).docker_source) == ("docker", "system")
