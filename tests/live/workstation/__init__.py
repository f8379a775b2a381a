"""A container that acts as an ordinary user's computer, with its own Docker Engine and a registry on its loopback."""

import contextlib
import shlex
from pathlib import Path

from swarmbook.docker.api import Engine
from swarmbook.docker.archive import build_tar
from swarmbook.docker.containers import Containers, ContainerSpec
from swarmbook.docker.images import build_image
from swarmbook.docker.transfer import export_images
from swarmbook.images.bases import find_base
from swarmbook.images.network import ca_bundle
from swarmbook.providers.lab.privileges import machine_privileges

from ..conftest import ROOT, Machine, until
from ..python_image import python_image

FOLDER = Path(__file__).parent
PROJECT = "/home/user/project"
BASE = "127.0.0.1:5000/company/debian:13"
_IMAGE = "localhost:1/swarmbook/test-workstation:latest"
_INSTALLATION = (
    "Makefile",
    "pyproject.toml",
    "README.md",
    "LICENSE",
    ".python-version",
    "requirements/*.txt",
    "tools/*.sh",
)


class Workstation(Machine):
    def put(self, folder, files):
        self._docker.api.put_archive(self.container, folder, build_tar(files))

    def as_user(self, script):
        """Run a script in the project folder without root, and return its exit code and output."""
        user = "setpriv --reuid user --regid user --init-groups env HOME=/home/user"
        return self.try_sh(f"cd {PROJECT} && {user} sh -ec {shlex.quote(script)}")

    def python(self, code, environment=""):
        return self.as_user(f"{environment} .venv/bin/python -c {shlex.quote(code)}")


def _files(*patterns):
    paths = [path for pattern in patterns for path in sorted(ROOT.glob(pattern))]
    return {
        str(path.relative_to(ROOT)): path.read_bytes() for path in paths if path.is_file() and path.suffix != ".pyc"
    }


def _build(engine):
    context = {f"project/{name}": data for name, data in _files(*_INSTALLATION, "swarmbook/*.py").items()}
    context["ca.pem"] = ca_bundle()
    context["Dockerfile"] = (FOLDER / "Dockerfile").read_text()
    arguments = {"BASE": python_image(engine)}
    labels = {"swarmbook.image": "test-workstation"}
    build_image(engine, _IMAGE, build_tar(context, 0o755), "Dockerfile", arguments=arguments, labels=labels, say=print)


def _publish_base(engine, computer):
    """Push Debian to the registry as one image for two platforms, and remove it from the computer's engine."""
    for architecture, foreign in {"amd64": "", "arm64": "arm64"}.items():
        base = find_base(engine, "debian:trixie-slim", architecture=foreign).reference
        computer.sh("rm -rf /srv/*")
        with export_images(engine, [engine.image_id(base)]) as archive:
            Containers(engine).put(computer.container, "/srv", archive)
        image = computer.sh("cd /srv && tar -c * | docker load --quiet").split()[-1]
        tag = f"{BASE}-{architecture}"
        computer.sh(f"docker tag {image} {tag} && docker push {tag} && docker rmi --force {image}")
    computer.sh(f"docker manifest create --insecure {BASE} {BASE}-amd64 {BASE}-arm64")
    computer.sh(f"docker manifest push --insecure {BASE}")
    assert computer.sh("docker images --quiet") == ""


@contextlib.contextmanager
def workstation(docker):
    docker.api.timeout = 3 * 3600
    engine = Engine(docker, "this computer")
    containers = Containers(engine)
    _build(engine)
    spec = ContainerSpec(
        _IMAGE,
        command=["sh", "/opt/start"],
        labels={},
        volumes={},
        tmpfs=["/run"],
        runs_systemd=True,
        privileges=machine_privileges(),
    )
    computer = Workstation(docker, containers.create(spec))
    try:
        computer.put("/opt", {name: (FOLDER / name).read_text() for name in ("start", "boot", "job")})
        computer.put(PROJECT, _files("swarmbook/**/*", "notebooks/*.ipynb", "params/*", "tools/require_lab.py"))
        computer.start()
        computer.sh(f"cd {PROJECT} && .venv/bin/python -m compileall -qf swarmbook")
        until(lambda: computer.try_sh("docker info")[0] == 0, why="the workstation's engine did not start")
        assert "containerd.snapshotter" in computer.sh("docker info")
        _publish_base(engine, computer)
        yield computer
    finally:
        containers.remove(computer.container, volumes=True)
