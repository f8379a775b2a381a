"""The Galera image holds only the agent's package, and no third-party library."""

import subprocess
import sys
from pathlib import Path

from swarmbook.images import _context


def test_the_image_has_every_module_that_the_agent_imports(tmp_path: Path) -> None:
    (package := tmp_path / "swarmbook" / "agent").mkdir(parents=True)
    for name, content in _context("galera").items():
        if name.startswith("agent/"):
            (package.parent / name).write_bytes(content)
    modules = ", ".join(f"swarmbook.agent.{file.stem}" for file in package.glob("[a-z]*.py"))
    code = f"import sys; sys.path.insert(0, '.'); import {modules}"
    subprocess.run([sys.executable, "-IS", "-c", code], cwd=tmp_path, check=True)
