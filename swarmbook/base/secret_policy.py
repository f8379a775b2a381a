"""Decide whether a value is strong enough to be a secret."""

from __future__ import annotations

import re
from collections.abc import Iterable

MIN_SECRET_LENGTH = 8
_MIN_DISTINCT_CHARACTERS = 5
#: The most common words in lists of leaked passwords, without surrounding digits and symbols.
_COMMON_WORDS = frozenset(
    [
        "password",
        "passwort",
        "passw0rd",
        "pass",
        "admin",
        "administrator",
        "letmein",
        "welcome",
        "willkommen",
        "qwerty",
        "qwertz",
        "qwertyuiop",
        "qwertzuiop",
        "asdfgh",
        "asdfghjkl",
        "zxcvbn",
        "zxcvbnm",
        "yxcvbnm",
        "iloveyou",
        "monkey",
        "dragon",
        "football",
        "baseball",
        "sunshine",
        "princess",
        "master",
        "superman",
        "batman",
        "trustno",
        "shadow",
        "michael",
        "changeme",
        "changeit",
        "changethis",
        "default",
        "secret",
        "topsecret",
        "geheim",
        "geheimnis",
        "hello",
        "hallo",
        "login",
        "root",
        "toor",
        "test",
        "testing",
        "tester",
        "guest",
        "demo",
        "example",
        "sample",
        "temp",
        "temporary",
        "user",
        "username",
        "database",
        "mysql",
        "mariadb",
        "galera",
        "consul",
        "swarm",
        "swarmbook",
        "docker",
        "cluster",
        "overlay",
        "hashicorp",
        "codership",
        "wsrep",
        "server",
        "service",
        "backend",
        "replication",
    ]
)
_KEYBOARD_AND_ALPHABET_SEQUENCES = (
    "abcdefghijklmnopqrstuvwxyz",
    "01234567890",
    "qwertyuiopasdfghjklzxcvbnm",
    "qwertzuiopasdfghjklyxcvbnm",
)
_LEETSPEAK = str.maketrans("013457@$!", "oleastasi")


def rejection_reason(value: str, words: Iterable[str] = ()) -> str:
    """Return the reason why a value is unacceptable as a secret, or an empty string. The reason never quotes the value.

    Example:
        >>> rejection_reason("galera")
        'it has 6 characters'
        >>> rejection_reason("Galera-2026!")
        'it is based on a common word'
        >>> rejection_reason("Vo4ieghu8eeNgei")
        ''

    Args:
        words: Names that appear in the output. A secret must not be part of such a name, because a reader could infer
            the secret from the partly masked name.
    """
    if any(ord(character) < 32 or ord(character) == 127 for character in value):
        return "it contains a line break or another control character"
    if len(value) < MIN_SECRET_LENGTH:
        return f"it has {len(value)} characters"
    if len(set(value)) < _MIN_DISTINCT_CHARACTERS:
        return "it has too few different characters"
    lower = value.casefold()
    if any(lower in row or lower in row[::-1] for row in _KEYBOARD_AND_ALPHABET_SEQUENCES):
        return "it is a keyboard, alphabet or number sequence"
    core = re.sub(r"^[\W\d_]+|[\W\d_]+$", "", lower)
    if {core, core.translate(_LEETSPEAK), re.sub(r"[\W\d_]+$", "", lower.translate(_LEETSPEAK))} & _COMMON_WORDS:
        return "it is based on a common word"
    if not core:
        digits = re.sub(r"\D", "", lower)
        if len(set(digits)) < _MIN_DISTINCT_CHARACTERS or len(digits) <= MIN_SECRET_LENGTH:
            return "it has no letters and too few digits"
    if any(lower in word.casefold() for word in words):
        return "it is part of a name that appears in swarmbook's output"
    return ""
