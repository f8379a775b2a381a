"""Run an earlier release of swarmbook on a lab."""

import shutil
import subprocess
from contextlib import contextmanager

import yaml

from swarmbook.cli.shipped import VERSION_FILE

from .conftest import NO_PROFILE, ROOT, environment

#: The newest Python that the releases up to 0.6.0 support.
PYTHON = "python3.14"


class Release:
    """A released commit, installed in ``folder`` with its own locked libraries. Several labs can share the folder."""

    def __init__(self, commit, lab, folder):
        self.lab = lab
        self.source = folder
        self.program = str(folder / ".venv" / "bin" / "swarmbook")
        if not (folder / ".venv").exists():
            archive = subprocess.run(["git", "archive", commit], cwd=ROOT, stdout=subprocess.PIPE, check=True)
            subprocess.run(["tar", "-x"], cwd=folder, input=archive.stdout, check=True)
            install = ["make", ".venv/.ready", f"PYTHON={PYTHON}"]
            subprocess.run(install, cwd=folder, env=environment(folder), check=True)

    def create_project(self):
        """Replace the lab's notebooks with the release's project, which only `swarmbook init --upgrade` changes."""
        shutil.rmtree(self.lab.home / "notebooks")
        self.lab.call([self.program, "init", str(self.lab.home)]).expect(0)

    @contextmanager
    def notebooks(self):
        """Lend the release's notebooks to a lab that has no project of the release."""
        if (self.lab.home / VERSION_FILE).exists():
            yield
            return
        shutil.copytree(self.source / "notebooks", self.lab.home / "notebooks", dirs_exist_ok=True)
        try:
            yield
        finally:
            shutil.copytree(ROOT / "notebooks", self.lab.home / "notebooks", dirs_exist_ok=True)

    def file(self):
        """Write the lab's parameter file without the values that were the release's defaults, and return its path."""
        path = self.lab.file()
        params = {name: value for name, value in self.lab.params.items() if (name, value) not in NO_PROFILE.items()}
        (self.lab.home / path).write_text(yaml.safe_dump(params))
        return path

    def swarmbook(self, verb, *arguments, env=None):
        """Run ``swarmbook VERB PARAMS ARGUMENTS``, and assert that it succeeds."""
        return self.attempt(verb, *arguments, env=env).expect(0)

    def attempt(self, verb, *arguments, env=None):
        with self.notebooks():
            return self.lab.call([self.program, verb, self.file(), *arguments], env=env)


def as_root(lab, node, query):
    return lab.machine(node).sh(f'docker exec $(docker ps -q --filter name=galera_{node}) mariadb -N -e "{query}"')


def member_image(lab, node):
    return lab.machine(node).sh(f"docker ps --filter name=galera_{node} --format '{{{{.Image}}}}'")


def restore_kit(new, kit, key, *options):
    """Rebuild a cluster from a recovery kit, in the project of the unbuilt lab ``new``."""
    arguments = (str(kit), "-i", str(key), "--as", new.name, "--yes", *options)
    new.swarmbook("restore-kit", *arguments, env={"HOME": str(new.home)}).expect(0)
