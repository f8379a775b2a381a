"""Remove terminal control sequences and bidirectional overrides from untrusted text.

Hosts, images, engines, databases and services can put any characters in their output. That output is sanitized on input
(:mod:`swarmbook.ssh`, :mod:`swarmbook.providers`) and again on output (errors, tables, markup, the terminal and log
files).
"""

from __future__ import annotations

import re
from typing import Any

#: Colour sequences. They are dropped, because they carry no information.
_COLOUR = re.compile(r"\x1b\[[0-9;:]*m")
# C0 controls except newline and tab, DEL, C1 controls, bidirectional marks, Unicode line separators, invisible
# characters except joiners, and lone surrogates, which cannot be encoded.
_UNPRINTABLE = re.compile(
    "[\x00-\x08\x0b-\x1f\x7f-\x9f\u061c\u200b\u200e\u200f\u2028-\u202e\u2060-\u206f\ufeff\ufff9-\ufffb\ud800-\udfff\U000e0000-\U000e007f]"
)


def sanitize_text(text: str) -> str:
    r"""Remove colour sequences, convert CRLF to LF, and escape control characters other than tab and newline.

    Example:
        >>> sanitize_text("\x1b[31mred\x1b[0m, and \x1b]0;a title\x07\r\n")
        'red, and \\x1b]0;a title\\x07\n'
    """
    if text.isascii() and text.isprintable():
        return text
    return _UNPRINTABLE.sub(_escape_match, _COLOUR.sub("", text).replace("\r\n", "\n"))


def _escape_match(found: re.Match[str]) -> str:
    return found[0].encode("unicode_escape", "surrogatepass").decode("ascii")


def sanitize_data(data: Any) -> Any:
    """Apply :func:`sanitize_text` to every string in parsed JSON, including the keys."""
    if isinstance(data, str):
        return sanitize_text(data)
    if isinstance(data, dict):
        return {
            sanitize_text(key) if isinstance(key, str) else key: sanitize_data(value) for key, value in data.items()
        }
    if isinstance(data, list):
        return [sanitize_data(value) for value in data]
    return data
