"""Run an earlier release of swarmbook on a lab."""

import shutil
import subprocess

from .conftest import ROOT, program


class Release:
    """The source of a released commit. The lab gets the release's notebooks, as a user's project would have them."""

    def __init__(self, commit, lab, folder):
        self.lab, self.source = lab, folder
        archive = subprocess.run(["git", "archive", commit], cwd=ROOT, stdout=subprocess.PIPE, check=True)
        subprocess.run(["tar", "-x"], cwd=folder, input=archive.stdout, check=True)
        shutil.copytree(folder / "notebooks", lab.home / "notebooks", dirs_exist_ok=True)

    def swarmbook(self, verb, *arguments):
        command = [*program("swarmbook"), verb, self.lab.file(), *arguments]
        return self.lab.call(command, env={"PYTHONPATH": str(self.source)}).expect(0)
