"""Exchange reports with the other members, through their agents."""

from __future__ import annotations

import contextlib
import ipaddress
import json
import re
import select
import socket
import time
from collections.abc import Iterable, Mapping
from typing import Any

from swarmbook.agent.history import UUID, Condition, Data, read_forks, read_position
from swarmbook.agent.paths import REPORT
from swarmbook.agent.startup import Decision, Report, State

PORT = 9200
#: Seconds that all agents together have to answer.
_ANSWER_S = 1.5
_MOST_BYTES = 65536


def written(report: Report, decision: Decision) -> str:
    """Return the supervisor's part of a report as JSON, with the reason for its wait."""
    return json.dumps(
        {
            "state": report.state.value,
            "ticket": report.ticket,
            "members": report.members,
            "condition": report.data.condition.value,
            "position": str(report.data.position or ""),
            "forks": [f"{position}:{tag}" for position, tag in report.data.forks],
            "history": report.history,
            "view": report.view,
            "waits_for": decision.waits_for,
            "why": decision.why,
        }
    )


def own_report() -> dict[str, Any]:
    """Return what this member's supervisor has :func:`written`; empty before that."""
    with contextlib.suppress(FileNotFoundError):
        return dict(json.loads(REPORT.read_text("utf-8")))
    return {}


def read_report(address: str, answer: bytes) -> Report | None:
    """Read an agent's answer to ``GET /``; None if it is not one."""
    try:
        said = json.loads(answer.partition(b"\r\n\r\n")[2])
        # An agent of release 0.1.0 passes on no report.
        own: Mapping[str, Any] = said.get("startup", {"state": "unknown" if said.get("gathering") else "waiting"})
        state = State(own.get("state", "unknown"))
        if said["fresh"] is True and said["primary"] is True:
            state = State.PRIMARY
        elif said["fresh"] is True and said.get("component") == "non-Primary":
            state = State.NON_PRIMARY
        return Report(
            _name(said["member"]),
            state,
            _uuid(own.get("ticket", "")),
            tuple(map(_name, own.get("members", ()))),
            Data(
                Condition(own.get("condition", "none")),
                read_position(own.get("position", "")),
                read_forks(said.get("forks", ())),
            ),
            _uuid((state is State.PRIMARY and said.get("history")) or own.get("history", "")),
            tuple((_name(name), _uuid(ticket)) for name, ticket in own.get("view", ())),
            changing=said.get("changing") is True,
            synced=said.get("reader") is True,
            writer=bool(said.get("writer") or said.get("leaving")),
            address=address,
        )
    except (ValueError, KeyError, TypeError, AttributeError, RecursionError):
        return None


def _name(text: str) -> str:
    return _checked(r"[A-Za-z0-9._-]+", text)


def _uuid(text: str) -> str:
    return _checked(f"({UUID})?", text)


def _checked(pattern: str, text: str) -> str:
    """Check a value that goes into the server's files unquoted."""
    if not re.fullmatch(pattern, text):
        raise ValueError(text)
    return text


def resolve(name: str, subnet: str) -> list[str]:
    """Return the addresses of a name that lie in a subnet. The final dot keeps search domains out of the lookup."""
    try:
        found = {str(each[4][0]) for each in socket.getaddrinfo(f"{name}.", None, socket.AF_INET, socket.SOCK_STREAM)}
    except OSError:
        return []
    return sorted(each for each in found if ipaddress.ip_address(each) in ipaddress.ip_network(subnet, strict=False))


def ask(addresses: Iterable[str]) -> dict[str, bytes]:
    """Ask the agents at these addresses concurrently, and return what each has answered in time."""
    deadline, answers = time.monotonic() + _ANSWER_S, dict.fromkeys(addresses, b"")
    with contextlib.ExitStack() as stack:
        names = {stack.enter_context(socket.socket()): address for address in answers}
        for connection, address in names.items():
            connection.setblocking(False)
            connection.connect_ex((address, PORT))
        connecting, reading = set(names), set[socket.socket]()
        while (connecting or reading) and (left_s := deadline - time.monotonic()) > 0:
            readable, writable, _ = select.select(reading, connecting, [], left_s)
            connecting.difference_update(writable)
            reading.difference_update(readable)
            for connection in writable:
                with contextlib.suppress(OSError):
                    connection.sendall(b"GET / HTTP/1.0\r\n\r\n")
                    reading.add(connection)
            for connection in readable:
                with contextlib.suppress(OSError):
                    answers[names[connection]] += (part := connection.recv(_MOST_BYTES))
                    if part and len(answers[names[connection]]) < _MOST_BYTES:
                        reading.add(connection)
    return answers


def reports(addresses: Iterable[str]) -> list[Report]:
    """Return the reports of the members at these addresses that answer."""
    return [report for address, answer in ask(addresses).items() if (report := read_report(address, answer))]
