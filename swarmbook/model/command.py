"""One request from the control host, as a record stores it."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from enum import StrEnum
from typing import Any, NamedTuple

#: The exit code of a request whose outcome is unknown, because the connection was lost or the run was interrupted.
UNKNOWN_EXIT = -1
_DEFAULT_DETAILS = {
    "via": "shell",
    "read_only": False,
    "count": 1,
    "excerpts": [],
    "excerpt_details": [],
    "unknown_effect": False,
}


class Via(StrEnum):
    """The way in which a request was sent. An API request is recorded as the equivalent stock command."""

    SHELL = "shell"
    SQL = "sql"
    DOCKER = "Docker API"
    CONSUL = "Consul API"
    PROMETHEUS = "Prometheus API"
    CLOUD = "cloud API"
    TCP = "TCP"


class Excerpt(NamedTuple):
    """A line of a step's transcript. It must work when typed at the host's prompt.

    Args:
        output: The part of the output that matters; empty unless it is known to be safe.
        note: A remark, which is shown as a comment.
        setup: The lines that a reader must type first. They were not sent.
        is_equivalent: The text has the effect of the request, but was not sent in this form.
        is_emphasized: It is the step's main command.
    """

    text: str
    output: str = ""
    note: str = ""
    setup: tuple[str, ...] = ()
    is_equivalent: bool = False
    is_emphasized: bool = False

    def details(self) -> dict[str, Any]:
        """Serialize the fields that release 0.5.0 lacks. A field with its default value is omitted."""
        return {name: value for name, value in self._asdict().items() if value and name not in ("text", "output")}


@dataclass(frozen=True)
class Command:
    """One command on one host. All text is already masked.

    Args:
        host: A node's name, or ``here``.
        seconds: Its duration; for a repeated command, the total.
        tail: The end of its output, if it failed.
        began: Its start as Unix time; 0 if unknown. It is ignored when commands are compared.
        read_only: Whether it is known to change nothing.
        count: The number of requests that the entry stands for; 0 if an earlier result was reused.
        excerpts: The parts that matter to a reader; empty for a probe, an upload or another routine command.
        unknown_effect: Whether a notebook sent it through ``book.run`` or as a writing statement, and no step's change
            describes it.
    """

    host: str
    text: str
    exit: int
    seconds: float
    tail: str = ""
    began: float = field(default=0.0, compare=False)
    via: Via = Via.SHELL
    read_only: bool = False
    count: int = 1
    excerpts: tuple[Excerpt, ...] = ()
    unknown_effect: bool = False

    def details(self) -> dict[str, Any]:
        """Serialize the fields that releases up to 0.4.0 lack. A field with its default value is omitted."""
        excerpt_details = [excerpt.details() for excerpt in self.excerpts]
        details = {
            "via": self.via.value,
            "read_only": self.read_only,
            "count": self.count,
            "excerpts": [[excerpt.text, excerpt.output] for excerpt in self.excerpts],
            "excerpt_details": excerpt_details if any(excerpt_details) else [],
            "unknown_effect": self.unknown_effect,
        }
        return {name: value for name, value in details.items() if value != _DEFAULT_DETAILS[name]}


def _read_excerpts(data: Mapping[str, Any]) -> Iterator[Excerpt]:
    all_details = dict(enumerate(data.get("excerpt_details") or ()))
    for position, (text, output) in enumerate(data.get("excerpts") or ()):
        details = dict(all_details.get(position, {}))
        yield Excerpt(
            text=str(text),
            output=str(output),
            note=str(details.get("note", "")),
            setup=tuple(map(str, details.get("setup", ()))),
            is_equivalent=details.get("is_equivalent") is True,
            is_emphasized=details.get("is_emphasized") is True,
        )


def read_details(data: Mapping[str, Any]) -> dict[str, Any]:
    """Parse :meth:`Command.details`, as arguments for :class:`Command`."""
    return {
        "via": next((via for via in Via if via.value == data.get("via")), Via.SHELL),
        "read_only": data.get("read_only") is True,
        "count": int(data.get("count", 1)),
        "excerpts": tuple(_read_excerpts(data)),
        "unknown_effect": data.get("unknown_effect") is True,
    }
