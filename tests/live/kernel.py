"""Run a notebook cell by cell without a browser, in a kernel that is set up like JupyterLab's."""

import contextlib
import json
import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any

from jupyter_client.manager import start_new_kernel

from swarmbook.model.step_output import STEP_MIME

from .conftest import COMMAND_S, Lab


@dataclass
class Result:
    """The output of a cell."""

    text: str = ""
    error: str = ""
    pictures: int = 0
    steps: list[dict[str, Any]] = field(default_factory=list)

    def passed(self, *parts: str) -> Result:
        assert not self.error, f"{self.text}\n{self.error}"
        for part in parts:
            assert part in self.text, f"{part!r} is not in:\n{self.text}"
        return self

    def failed(self, *parts: str) -> Result:
        assert self.error, f"the cell did not fail:\n{self.text}"
        for part in (*parts, "next:"):
            assert part in self.error, f"{part!r} is not in:\n{self.error}"
        return self


class Session:
    """An open notebook."""

    def __init__(self, cells: list[dict[str, Any]], manager: Any, client: Any) -> None:
        self.sources = {cell["id"]: "".join(cell["source"]) for cell in cells}
        self.cells, self._manager, self._client = cells, manager, client

    def boxes(self, id: str, language: str = "sh") -> list[str]:
        """Return the code blocks in a Markdown cell."""
        return re.findall(rf"```{language}\n(.*?)```", self.sources[id], re.DOTALL)

    def run(self, id: str, old: str = "", new: str = "") -> Result:
        """Replace ``old`` with ``new`` in a cell, and run the cell."""
        assert old in self.sources[id], self.sources[id]
        return self.execute(self.sources[id].replace(old, new, 1))

    def execute(self, source: str) -> Result:
        return self.finish(self.start(source))

    def start(self, source: str) -> str:
        return str(self._client.execute(source, allow_stdin=False, stop_on_error=False))

    def interrupt(self) -> None:
        self._manager.interrupt_kernel()

    def finish(self, request: str) -> Result:
        result = Result()
        while True:
            message = self._client.get_iopub_msg(timeout=COMMAND_S)
            content = message["content"]
            if message["parent_header"].get("msg_id") != request:
                continue
            if content.get("execution_state") == "idle":
                return result
            data = content.get("data", {}) if message["msg_type"] in ("display_data", "execute_result") else {}
            result.text += content.get("text", "") + data.get("text/plain", "") + "\n"
            result.error += "\n".join(content.get("traceback", ()))
            result.pictures += data.get("text/html", "").startswith("<img")
            result.steps += [data[STEP_MIME]] if STEP_MIME in data else []


@contextlib.contextmanager
def opened(lab: Lab, name: str) -> Iterator[Session]:
    """Open a notebook of the lab's project, with the lab's parameter file."""
    path = lab.home / "notebooks" / name
    env = {**lab.env, "JPY_SESSION_NAME": str(path), "SWARMBOOK_PARAMS": lab.file(), "SWARMBOOK_BOARD": "off"}
    manager, client = start_new_kernel(startup_timeout=120, env=env, cwd=str(path.parent))
    try:
        yield Session(json.loads(path.read_text())["cells"], manager, client)
    finally:
        client.stop_channels()
        manager.shutdown_kernel()
