"""Show the change of a file as a unified diff."""

import difflib
import hashlib
import re

from swarmbook.base.sanitize import sanitize_text
from swarmbook.base.secrets import MASK, mask
from swarmbook.model.source_passwords import suggests_secret

#: Larger files get no diff.
MAX_DIFF_BYTES = 64 << 10
#: In sudoers, these precede the permissions that an approver must see.
_KEYWORDS = ("NOPASSWD", "PASSWD")
_SETTING_NAME = re.compile(r"""(?<![\w-])([\w-]+)["']?\s*[=:]\s*(?=\S)""")


def file_diff(old: bytes, new: bytes, *, hide_removed: bool) -> list[str]:
    r"""Return the lines of a diff, with known secrets masked. Large and binary files are described by a digest.

    Example:
        >>> file_diff(b"port=80\n", b"port=81\n", hide_removed=False)
        ['@@ -1 +1 @@', '-port=80', '+port=81']
    """
    if not _is_short_text(old) or not _is_short_text(new):
        # Mask first, so that the digest cannot be used to guess a secret.
        masked = mask(new.decode(errors="surrogateescape")).encode(errors="surrogateescape")
        return [f"binary or large content, SHA-256 {hashlib.sha256(masked).hexdigest()}"]
    lines = []
    context = 0 if hide_removed else 3
    diff = list(difflib.unified_diff(_masked_lines(old), _masked_lines(new), n=context))
    for line in diff[2:]:  # the first two lines would name the files
        hidden = hide_removed and line.startswith("-")
        text = _mask_setting(line.removesuffix("\n"))
        lines.append("-(hidden)" if hidden else sanitize_text(text.replace("\x1b", r"\x1b")))
        if not line.endswith("\n"):
            lines.append(r"\ No newline at end of file")
    if not lines and old != new:
        return ["a secret changes"]
    return lines


def _mask_setting(line: str) -> str:
    """Mask the value of a setting such as ``password=``, which may not be registered as a secret."""
    for setting in _SETTING_NAME.finditer(line):
        if suggests_secret(setting[1]) and setting[1] not in _KEYWORDS:
            return line[: setting.end()] + MASK
    return line


def _masked_lines(content: bytes) -> list[str]:
    return re.findall(r".*\n|.+", mask(content.decode()))


def _is_short_text(content: bytes) -> bool:
    if len(content) > MAX_DIFF_BYTES or b"\0" in content:
        return False
    try:
        content.decode()
    except UnicodeDecodeError:
        return False
    return True
