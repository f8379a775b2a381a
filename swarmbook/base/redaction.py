"""Find known values in text, also when they are encoded or escaped.

An encoded value is found both on its own (``c2VjcmV0``) and inside a longer text (at all three base64 alignments). A
value that was compressed, encrypted or split into single characters is not found.

A value that was shortened or wrapped is found from ``MIN_PIECE_LENGTH`` consecutive characters.
"""

from __future__ import annotations

import base64
import html
import json
import re
import shlex
from bisect import bisect_right
from collections.abc import Callable, Collection, Iterator
from urllib.parse import quote, quote_plus

MASK = "********"
_MIN_LENGTH = 6  # shorter strings are not masked, because they could match ordinary words
_FRAGMENT_LENGTH = 16
#: The length from which a piece of a secret is masked. Shorter pieces would often match ordinary text.
MIN_PIECE_LENGTH = 12
#: Every such piece contains one of the secret's anchors, so a search needs only a few strings for each secret.
_ANCHOR_LENGTH = 6
_ANCHOR_STEP = MIN_PIECE_LENGTH - _ANCHOR_LENGTH + 1
#: Programs insert white space, quotes and escaped line breaks when they wrap a string.
_WRAPPING = re.compile(r"""\\n|[\s'"\\]""")
_URL = re.compile(r"[\w+.-]+://(?:[^/:@]*:(?P<password>.+)@)?[^/?]*(?P<path>.*)")
_PEM_PRIVATE_KEY = re.compile(
    r"-----BEGIN [A-Z0-9 ]*PRIVATE KEY-----(.*?)-----END [A-Z0-9 ]*PRIVATE KEY-----", re.DOTALL
)
#: The bytes that precede the public half of a P-256 key (RFC 5915, section 3).
_PUBLIC_KEY_PREFIX = b"\xa1\x44\x03\x42\x00\x04"
# Swarm join tokens are matched by pattern, because the engine creates them and they may appear before they are
# registered.
_JOIN_TOKEN = re.compile(r"SWMTKN-1-[0-9a-z]{40,60}-[0-9a-z]{20,30}")
_PARTIAL_JOIN_TOKEN = re.compile(r"SWMTKN-1-[0-9a-z]{0,60}(?:-[0-9a-z]{0,29})?")
_JOIN_TOKEN_PREFIX = "SWMTKN-1-"  # noqa: S105 - a public prefix
_JOIN_TOKEN_LENGTH = 101
_MAX_CLEAN_TEXTS = 50_000


def _base64_forms(data: bytes) -> Iterator[str]:
    """Yield the base64 encodings of data: in both alphabets, on its own, and at each alignment within a longer text."""
    for encode in (base64.b64encode, base64.urlsafe_b64encode):
        whole = encode(data).decode()
        yield whole
        yield whole.rstrip("=")
        for shift in range(3):
            text = encode(b"\0" * shift + data).decode()
            # Keep only the characters whose six bits all come from the value.
            yield text[(0, 2, 3)[shift] : (shift + len(data)) * 8 // 6]


def _escaped_forms(value: str) -> Iterator[str]:
    yield value
    plain = json.dumps(value)[1:-1]
    wide = json.dumps(value, ensure_ascii=False)[1:-1]
    yield from (
        plain,
        wide,
        json.dumps(plain)[1:-1],
        json.dumps(wide, ensure_ascii=False)[1:-1],
        plain.replace("/", "\\/"),
    )
    yield repr(value)[1:-1]
    yield repr(value.encode("utf-8", "surrogatepass"))[2:-1]
    data = value.encode("utf-8", "surrogatepass")
    for text in (quote(data, safe=""), quote(data), quote_plus(data)):
        yield text
        yield re.sub("%[0-9A-F]{2}", lambda found: found[0].lower(), text)
    for text in (html.escape(value), html.escape(value, quote=False)):
        yield text
        yield text.replace("&#x27;", "&#39;").replace("&quot;", "&#34;")
        yield text.replace("&#x27;", "&apos;")
    yield shlex.quote(value).removeprefix("'").removesuffix("'")
    yield value.replace("'", "'\\''")
    yield re.sub(r"([^\w@%+=:,./-])", r"\\\1", value)  # escaped as by printf %q
    yield re.sub(r'([\\"$`])', r"\\\1", value)  # escaped for a double-quoted shell string
    yield value.replace("'", "''")
    yield value.replace("\\", "\\\\").replace("'", "\\'")


def encoded_forms(value: str) -> set[str]:
    """Return every encoded or escaped form in which a secret could appear."""
    data = value.encode("utf-8", "surrogatepass")
    forms = {value, *_escaped_forms(value), *_base64_forms(data), data.hex(), data.hex().upper()}
    if len(value) % 4 == 0 and re.fullmatch(r"[A-Za-z0-9+/]{16,}={0,2}", value) and re.search(r"[+/=]", value):
        # If the value is itself base64, such as a gossip key, also match other encodings of the decoded bytes.
        raw = base64.b64decode(value)
        forms |= {value.rstrip("="), base64.urlsafe_b64encode(raw).decode().rstrip("="), raw.hex(), raw.hex().upper()}
    return {form for form in forms if len(form) >= _MIN_LENGTH}


def pem_fragments(text: str) -> set[str]:
    """Split the body of each private key in a PEM text into fragments that match wherever the lines are broken.

    The public half of a P-256 key is omitted, so that certificates are not masked. A certificate contains the same
    bytes, and at one of the three base64 alignments also the same encoded text.
    """
    pieces: set[str] = set()
    for block in _PEM_PRIVATE_KEY.finditer(text):
        lines = [line.strip() for line in block[1].splitlines() if line.strip() and ":" not in line]
        body = _strip_public_key("".join(lines))
        pieces.update(line for line in lines if len(line) >= _FRAGMENT_LENGTH and line in body)
        pieces.update(
            body[at : at + _FRAGMENT_LENGTH] for at in range(0, len(body) - _FRAGMENT_LENGTH + 1, _FRAGMENT_LENGTH)
        )
        if len(body) >= _FRAGMENT_LENGTH:
            pieces.add(body[-_FRAGMENT_LENGTH:])
    return {piece for piece in pieces if not _encodes_key_type(piece)}


def _encodes_key_type(fragment: str) -> bool:
    """Tell whether a fragment encodes the key type, which is not secret and appears in every certificate."""
    return len(fragment) <= _FRAGMENT_LENGTH and any(word in fragment for word in ("KoZIzj0", "qGSM49", "hkjOP"))


def _strip_public_key(body: str) -> str:
    """Return the body of a private key without the public key that it embeds."""
    try:
        at = base64.b64decode(body, validate=True).find(_PUBLIC_KEY_PREFIX)
    except ValueError:
        return body
    return body if at < 0 else body[: (at * 8 + 5) // 6]


def _unwrapped(text: str) -> str:
    """Remove the matches of ``_WRAPPING``. String methods do that several times faster than the pattern."""
    return "".join(text.replace("\\n", "").replace("\\", "").replace("'", "").replace('"', "").split())


def _original_positions(text: str) -> Callable[[int], int]:
    """Return a function that converts a position in the unwrapped text to its position in ``text``."""
    starts = [0]
    removed = [0]
    for match in _WRAPPING.finditer(text):
        removed.append(removed[-1] + len(match[0]))
        starts.append(match.end() - removed[-1])
    return lambda position: position + removed[bisect_right(starts, position) - 1]


def _common_range(text: str, at: int, secret: str, offset: int) -> tuple[int, int]:
    """Return the longest range around ``text[at]`` that equals the secret around ``secret[offset]``."""
    shift = at - offset
    start = end = at
    while start > max(0, shift) and text[start - 1] == secret[start - 1 - shift]:
        start -= 1
    while end < min(len(text), shift + len(secret)) and text[end] == secret[end - shift]:
        end += 1
    return start, end


def _within_a_name(text: str, start: int, end: int, names: Collection[str]) -> bool:
    """Tell whether `text[start:end]` lies within one of the names that are exempt from masking.

    The range is first extended in both directions to cover the whole word.
    """
    if not names or not all(_is_name_character(character) for character in text[start:end]):
        return False
    while start and _is_name_character(text[start - 1]):
        start -= 1
    while end < len(text) and _is_name_character(text[end]):
        end += 1
    whole = text[start:end].strip(".-")
    return whole in names


def _is_name_character(character: str) -> bool:
    return character.isalnum() or character in "_.-"


class SecretFinder:
    """Finds and masks registered strings. Adding strings is not thread-safe.

    This uses plain substring search. For a cluster's few hundred strings, that is four times as fast as one combined
    regular expression, and nothing must be recompiled when a secret is added.
    """

    def __init__(self) -> None:
        self._needles: set[str] = set()
        self._shortest_needles: list[str] = []
        self._sorted_needles: list[str] = []
        #: The unwrapped secrets that contain each anchor, with the anchor's offset.
        self._anchors: dict[str, list[tuple[str, int]]] = {}
        #: The hashes of the texts that hold no secret. A notebook is saved, and searched again, at every cell.
        self._clean: set[int] = set()
        self.max_match_length = _JOIN_TOKEN_LENGTH

    def add(self, needles: Collection[str]) -> None:
        """Register all encoded forms of one secret."""
        self._clean.clear()
        new = sorted(set(needles) - self._needles, key=len)
        self._needles.update(new)
        self.max_match_length = max(self.max_match_length, *map(len, new), 0) if new else self.max_match_length
        probes: list[str] = []
        # may_contain_secret() needs only the shortest strings, so skip any string that contains another.
        for needle in new:
            if not any(probe in needle for probe in probes):
                probes.append(needle)
        self._shortest_needles += probes
        self._sorted_needles = []

    def add_pieces(self, value: str) -> None:
        """Also find a secret that was shortened or wrapped."""
        # The scheme and the host of a URL also appear in ordinary output.
        if url := _URL.fullmatch(value):
            value = url["password"] or url["path"]
            if not url["password"] and len(value) < MIN_PIECE_LENGTH:
                return
        self._clean.clear()
        secret = _unwrapped(value)
        for offset in range(0, len(secret) - _ANCHOR_LENGTH + 1, _ANCHOR_STEP):
            self._anchors.setdefault(secret[offset : offset + _ANCHOR_LENGTH], []).append((secret, offset))

    def _pieces(self, text: str) -> list[tuple[int, int]]:
        if len(text) < _ANCHOR_LENGTH or not self._anchors:
            return []
        plain = _unwrapped(text)
        pieces = set()
        for anchor in filter(plain.__contains__, self._anchors):
            for secret, offset in self._anchors[anchor]:
                at = plain.find(anchor)
                while at >= 0:
                    start, end = _common_range(plain, at, secret, offset)
                    if end - start >= min(MIN_PIECE_LENGTH, len(secret)):
                        pieces.add((start, end))
                    at = plain.find(anchor, at + 1)
        if not pieces:
            return []
        original = _original_positions(text)
        return [(original(start), original(end - 1) + 1) for start, end in pieces]

    def mask(self, text: str, names: Collection[str] = ()) -> str:
        """Mask every secret in a text, merging overlapping matches. A match within one of ``names`` is not masked."""
        return self.mask_all_but_tail(text, 0, names)[0] if self.may_contain_secret(text) else text

    def may_contain_secret(self, *texts: str) -> bool:
        """Tell whether any text may need masking. False positives are possible, but false negatives are not."""
        unknown = [text for text in texts if hash(text) not in self._clean]
        if not unknown:
            return False
        joined = "\0".join(unknown)
        if (
            _JOIN_TOKEN_PREFIX in joined
            or "PRIVATE KEY-----" in joined
            or any(map(joined.__contains__, self._shortest_needles))
            or self._pieces(joined)
        ):
            return True
        if len(self._clean) > _MAX_CLEAN_TEXTS:
            self._clean.clear()
        self._clean.update(map(hash, unknown))
        return False

    def spans(self, text: str, names: Collection[str] = ()) -> list[tuple[int, int]]:
        """List the ranges of all matches in order, merging overlaps. Matches within one of ``names`` are omitted."""
        spans: list[tuple[int, int]] = []
        if _JOIN_TOKEN_PREFIX in text:
            spans += [match.span() for match in _JOIN_TOKEN.finditer(text)]
        if "PRIVATE KEY-----" in text:
            spans += [match.span(1) for match in _PEM_PRIVATE_KEY.finditer(text) if match[1]]
        if any(probe in text for probe in self._shortest_needles):
            for needle in self._needles:
                at = text.find(needle)
                while at >= 0:
                    if not _within_a_name(text, at, at + len(needle), names):
                        spans.append((at, at + len(needle)))
                    at = text.find(needle, at + 1)
        spans += [span for span in self._pieces(text) if not _within_a_name(text, *span, names)]
        joined: list[tuple[int, int]] = []
        for start, end in sorted(spans):
            if joined and start < joined[-1][1]:
                joined[-1] = (joined[-1][0], max(joined[-1][1], end))
            else:
                joined.append((start, end))
        return joined

    def mask_all_but_tail(self, text: str, keep: int, names: Collection[str] = ()) -> tuple[str, str]:
        """Split off the last ``keep`` characters, and return the masked rest and the unmasked tail.

        The tail is extended if the split would fall inside a match.
        """
        at = len(text) - keep
        done = 0
        parts = []
        for start, end in self.spans(text, names):
            if end > at:
                at = min(at, start)
                break
            parts += [text[done:start], MASK]
            done = end
        return ("".join([*parts, text[done:at]]), text[at:]) if parts or at < len(text) else (text, "")

    def partial_match_length(self, text: str) -> int:
        """Return the length of the text's longest suffix that could be the start of a secret."""
        if not self._sorted_needles:
            self._sorted_needles = sorted(self._needles)
        for start in range(max(0, len(text) - self.max_match_length + 1), len(text)):
            tail = text[start:]
            at = bisect_right(self._sorted_needles, tail)
            if at < len(self._sorted_needles) and self._sorted_needles[at].startswith(tail):
                return len(text) - start
            if tail[0] == "S" and (_JOIN_TOKEN_PREFIX.startswith(tail) or _PARTIAL_JOIN_TOKEN.fullmatch(tail)):
                return len(text) - start
        return 0
