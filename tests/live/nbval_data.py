"""A pytest plugin that extends nbval's sanitizing from text outputs to the JSON outputs of steps."""

from __future__ import annotations

import json
from typing import Any

from nbval.plugin import IPyNbCell

_sanitize_text = IPyNbCell.sanitize


def _sanitize(self: IPyNbCell, output: Any) -> Any:
    return _sanitize_text(
        self, json.dumps(output, sort_keys=True, ensure_ascii=False) if isinstance(output, dict) else output
    )


IPyNbCell.sanitize = _sanitize
