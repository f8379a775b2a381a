"""Plurals, truncation, and subject-verb agreement in messages."""

import ast
import re
from pathlib import Path

import pytest

from swarmbook.base.text import format_count, join_with_verb, truncate


def test_the_verb_agrees_with_the_number_of_names() -> None:
    assert join_with_verb(["sw2"], "is", "are") == "sw2 is"
    assert join_with_verb(iter(["sw2", "sw3"]), "is", "are") == "sw2, sw3 are"


def test_a_count_is_followed_by_the_matching_singular_or_plural_noun() -> None:
    assert [format_count(n, "host") for n in (0, 1, 2, 1200)] == ["0 hosts", "1 host", "2 hosts", "1,200 hosts"]
    assert format_count(2, "entry", "entries") == "2 entries"


def test_long_text_is_truncated_with_an_ellipsis() -> None:
    assert [truncate("abcdef", n) for n in (7, 6, 5)] == ["abcdef", "abcdef", "abcd…"]
    assert truncate("abc def", 6, "...") == "abc..." and truncate("ab cdef", 4) == "ab…"


# Verbs whose singular and plural forms differ. "cannot" and "had" are omitted, because they fit both.
VERB = re.compile(r"(is|are|was|were|has|have|does|do|carry|carries|hold|holds|run|runs|differ|differs)\b")


def verbs_after_lists(source: str) -> list[str]:
    """Find f-strings with a hard-coded verb after a list of names. The verb cannot be both singular and plural."""
    return [
        f"line {node.lineno}: {ast.unparse(value)} {after.value.strip()}"
        for node in ast.walk(ast.parse(source))
        if isinstance(node, ast.JoinedStr)
        for value, after in zip(node.values, node.values[1:], strict=False)
        if isinstance(value, ast.FormattedValue)
        and isinstance(call := value.value, ast.Call)
        and isinstance(call.func, ast.Attribute)
        and call.func.attr == "join"
        # Check only comma-separated lists, because names joined with "and" are always plural.
        and ast.unparse(call.func.value) == "', '"
        and isinstance(after, ast.Constant)
        and VERB.match(str(after.value).lstrip())
    ]


@pytest.mark.parametrize("verb", ["is away", "carries it", "have gone"])
def test_the_source_scan_detects_a_hard_coded_verb_after_a_list_of_names(verb: str) -> None:
    assert verbs_after_lists(f"""x = f"the engine of {{', '.join(names)}} {verb}" """)


@pytest.mark.slow
def test_no_message_hard_codes_a_singular_or_plural_verb_after_a_list_of_names(root: Path) -> None:
    found = {
        str(file.relative_to(root)): lines
        for file in sorted((root / "swarmbook").rglob("*.py"))
        if (lines := verbs_after_lists(file.read_text(encoding="utf-8")))
    }
    assert not found, "use swarmbook.base.text.join_with_verb to choose the verb"
