"""Untrusted text is sanitized on input and again on output."""

import ast
import io
import unicodedata
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from swarmbook.base.errors import WorldError
from swarmbook.base.markup import escape, tag
from swarmbook.base.sanitize import sanitize_data, sanitize_text
from swarmbook.base.secrets import MASK, register
from swarmbook.model.checks import Check, CheckTable
from swarmbook.model.transcript import Transcript
from swarmbook.runner.console import Console
from tests.unit.source import nodes_of

#: Sequences that set the clipboard or title, clear the screen, inject input, ring the bell, overwrite a line or reverse
#: text.
PAYLOADS = [
    "\x1b]52;c;cm0gLXJmIC8=\x07",
    "\x1b]0;root@sw1\x1b\\",
    "\x1b[2J\x1b[H",
    "\x1bP$qm\x1b\\",
    "\x9b2J",
    "\x9d0;title\x9c",
    "all is well\rfailed     ",
    "ok\x08\x08",
    "\x07",
    "safe\u202eexe.txt",
    "\u2066a\u2069",
    "one\u2028two",
    "\ud800",
    "\x1b\x1b[0m[31m",
]


def harmless(text: str) -> bool:
    return all(c in "\n\t" or unicodedata.category(c) not in ("Cc", "Cs", "Zl", "Zp") for c in text) and not any(
        c in text for c in "\u061c\u200b\u200e\u200f\u202a\u202b\u202c\u202d\u202e\u2066\u2067\u2068\u2069\ufeff"
    )


@pytest.mark.parametrize("payload", PAYLOADS)
def test_control_sequences_are_neutralized(payload: str) -> None:
    assert not harmless(payload)
    assert harmless(sanitize_text(payload))
    assert sanitize_text(sanitize_text(payload)) == sanitize_text(payload)


@given(st.text())
def test_sanitized_text_never_contains_control_characters(text: str) -> None:
    assert harmless(sanitize_text(text))
    assert not harmless(text) or sanitize_text(text) == text, "harmless text is unchanged"


def test_ordinary_unicode_is_kept_and_colours_are_removed() -> None:
    text = "grüße ✔ … 👩\u200d🔬\n\tdone"
    assert sanitize_text(text) == text
    assert sanitize_text("\x1b[1;31mred\x1b[0m\r\nnext") == "red\nnext", "colours are removed"
    assert sanitize_data({"a\x07": ["b\x1b[2J", 1, None]}) == {"a\\x07": ["b\\x1b[2J", 1, None]}


@pytest.mark.parametrize("payload", PAYLOADS)
def test_no_output_path_emits_control_sequences(payload: str) -> None:
    error = WorldError(payload, where=payload, wanted=payload, seen=payload, next=payload)
    table = CheckTable([Check(payload, payload, payload, payload, False)])
    transcript = Transcript()
    transcript.record("sw1", payload, 1, 0.0, payload)
    stream = io.StringIO()
    console = Console(stream, tty=True)
    console.note(payload)
    (command,) = transcript.since(0)
    error.seen = payload  # some errors are amended after they are created
    with pytest.raises(WorldError) as caught:
        raise error
    for shown in (
        str(caught.value), error.what, error.where, table.to_text(), str(table.to_html()), str(table.to_json()[0].values()),
        command.text, command.tail, stream.getvalue(), str(escape(payload)), str(tag("p", payload, title=payload)),
    ):  # fmt: skip
        assert harmless(shown or ""), shown


def test_a_secret_split_by_a_colour_sequence_is_masked() -> None:
    register("s3cr3t-value-of-sw1")
    transcript = Transcript()
    transcript.record("sw1", "cat", 1, 0.0, "s3cr3t-\x1b[31mvalue-of-sw1")
    assert transcript.since(0)[0].tail == MASK


@pytest.mark.slow
def test_all_terminal_output_goes_through_say(root: Path) -> None:
    """``say`` sanitizes what it prints."""
    wrong = []
    for file in sorted((root / "swarmbook").rglob("*.py")):
        if file in (root / "swarmbook" / "base" / "terminal.py", root / "swarmbook" / "__main__.py"):
            continue  # __main__ reports import errors, so it cannot import `say`
        if file.parent.name == "agent":  # this module runs in a member's container, without the swarmbook CLI
            continue
        for node in nodes_of(file):
            called = ast.unparse(node.func) if isinstance(node, ast.Call) else ""
            if called in ("click.echo", "click.secho", "print", "sys.stdout.write", "sys.stderr.write"):
                wrong.append(f"{file.relative_to(root)}:{node.lineno}: {called}")  # type: ignore[attr-defined]
    assert not wrong, "\n".join(wrong)
