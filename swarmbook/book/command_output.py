"""The result of ``Book.run``. Import this module late, because pandas is slow to import."""

import pandas

COLUMNS = ["host", "exit_code", "stdout", "stderr"]


class CommandOutput(pandas.DataFrame):  # type: ignore[misc]
    """A DataFrame that is displayed as the text that the commands printed. Frames derived from it are ordinary."""

    def __repr__(self) -> str:
        if list(self.columns) != COLUMNS:
            return str(super().__repr__())
        lines = []
        for host, exit_code, stdout, stderr in self.itertuples(index=False):
            lines.append(f"--- {host}: exit {exit_code} ---")
            if stdout:
                lines.append(str(stdout))
            if stderr:
                lines.append(f"stderr: {stderr}")
        return "\n".join(lines)

    def _repr_html_(self) -> str | None:
        return None if list(self.columns) == COLUMNS else pandas.DataFrame(self)._repr_html_()
