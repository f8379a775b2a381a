"""The checks of the control host."""

import subprocess
import sys

from swarmbook.phases.start.prerequisites import _zstd_check


def test_a_python_with_zstd_passes() -> None:
    assert _zstd_check().ok


def test_a_python_without_zstd_can_run_the_check_that_names_the_module() -> None:
    code = """if True:
        import pathlib, sys
        sys.modules["_zstd"] = None
        import swarmbook.cli, swarmbook.notebook
        from swarmbook.phases.start.prerequisites import _local_checks
        print([check for check in _local_checks(pathlib.Path()) if not check.ok])
    """
    failed = subprocess.check_output([sys.executable, "-c", code], text=True)
    assert "compression.zstd" in failed
    assert "libzstd-dev" in failed
