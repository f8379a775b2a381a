"""The output of an init script stays out of the container's log."""

import subprocess
import sys

from tests.skips import require_linux

SUPERVISOR = """
import sys
from pathlib import Path
from swarmbook.agent import bootstrap, processes

folder = Path(sys.argv[1])
bootstrap.ROOT = bootstrap.RUN = folder
bootstrap._INIT_SCRIPTS_FOLDER = folder / "init.d"
bootstrap.RUNNING_SCRIPT_FILE = folder / "script"
try:
    bootstrap._run_script(processes.Processes(), "10-talks.sh", [])
except processes.StartFailed as error:
    processes.log(str(error))
"""


def test_the_output_of_a_failed_script_is_kept_only_in_a_private_file(tmp_path):
    require_linux()
    (tmp_path / "init.d").mkdir()
    (tmp_path / "init.d/10-talks.sh").write_text("echo 'ERROR: Tulip-4711' >&2; exit 3")
    log = subprocess.run([sys.executable, "-c", SUPERVISOR, tmp_path], capture_output=True, text=True, check=True)
    assert "Tulip" not in log.stdout + log.stderr
    assert "init.d/10-talks.sh ended with exit code 3" in log.stderr
    errors = tmp_path / "init.d/.errors"
    assert errors.read_text() == "10-talks.sh: ERROR: Tulip-4711\n"
    assert not errors.stat().st_mode & 0o077
