"""Run an earlier release of swarmbook on a lab."""

import shutil
import subprocess
from contextlib import contextmanager

import yaml

from .conftest import NO_PROFILE, ROOT, program


class Release:
    """The source of a released commit."""

    def __init__(self, commit, lab, folder):
        self.lab, self.source = lab, folder
        archive = subprocess.run(["git", "archive", commit], cwd=ROOT, stdout=subprocess.PIPE, check=True)
        subprocess.run(["tar", "-x"], cwd=folder, input=archive.stdout, check=True)

    @contextmanager
    def notebooks(self):
        """Give the lab the release's notebooks. Afterwards, replace them as `swarmbook init --upgrade` does."""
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

    def swarmbook(self, verb, *arguments):
        command = [*program("swarmbook"), verb, self.file(), *arguments]
        with self.notebooks():
            return self.lab.call(command, env={"PYTHONPATH": str(self.source)}).expect(0)
