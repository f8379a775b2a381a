"""Run the commands that a page of the manual shows."""

import os
import re
import sys
from pathlib import Path

from .conftest import ROOT


def commands_of(page, heading, names):
    """Return the shell blocks of a section and its subsections, with the page's example names replaced."""
    text = (ROOT / "docs" / page).read_text()
    section = text.split(f"\n## {heading}\n")[1].split("\n## ")[0]
    examples = "|".join(map(re.escape, names))
    section = re.sub(examples, lambda match: names[match[0]], section)
    return re.findall(r"```sh\n(.*?)```", section, re.DOTALL)


def type_commands(lab, blocks, **env):
    """Run shell blocks in a lab's project directory, and assert that every command succeeds."""
    assert blocks
    path = f"{Path(sys.executable).parent}:{os.environ['PATH']}"
    return lab.call(["bash", "-exc", "\n".join(blocks)], env={"PATH": path, **env}).expect(0)
