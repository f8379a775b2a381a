"""Exchange reports with the other members, through their agents."""

from __future__ import annotations

import contextlib
import http.client
import ipaddress
import json
import re
import select
import socket
import time
from collections.abc import Iterable, Mapping
from typing import Any

from swarmbook.agent.paths import REPORT_FILE
from swarmbook.agent.positions import UUID, DatadirCondition, DatadirState, read_forks, read_position
from swarmbook.agent.stalls import Progress
from swarmbook.agent.startup import Decision, Report, State

PORT = 9200
#: Overall timeout for querying all agents, in seconds.
TIMEOUT_S = 1.5
#: The timeout where the agent's own status would expire during a longer wait.
BRIEF_TIMEOUT_S = 0.6
_MAX_RESPONSE_BYTES = 65536


def to_json(report: Report, decision: Decision) -> str:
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
    """Return the report that this member's supervisor has published, or an empty dictionary if there is none yet."""
    with contextlib.suppress(FileNotFoundError):
        return dict(json.loads(REPORT_FILE.read_text("utf-8")))
    return {}


def read_report(address: str, answer: bytes) -> Report | None:
    """Parse an agent's response to ``GET /``, or return None if it is invalid."""
    try:
        body = json.loads(answer.partition(b"\r\n\r\n")[2])
        # Agents of release 0.1.0 do not include the supervisor's report in their response, so derive the state.
        startup: Mapping[str, Any] = body.get("startup", {"state": "unknown" if body.get("gathering") else "waiting"})
        state = State(startup.get("state", "unknown"))
        if body["fresh"] is True and body["primary"] is True:
            state = State.PRIMARY
        elif body["fresh"] is True and body.get("component") == "non-Primary":
            state = State.NON_PRIMARY
        return Report(
            name=_validated_name(body["member"]),
            state=state,
            ticket=_validated_uuid(startup.get("ticket", "")),
            members=tuple(map(_validated_name, startup.get("members", ()))),
            data=DatadirState(
                DatadirCondition(startup.get("condition", "none")),
                read_position(startup.get("position", "")),
                read_forks(body.get("forks", ())),
            ),
            history=_validated_uuid((state is State.PRIMARY and body.get("history")) or startup.get("history", "")),
            view=tuple((_validated_name(name), _validated_uuid(ticket)) for name, ticket in startup.get("view", ())),
            changing=body.get("changing") is True,
            synced=body.get("reader") is True,
            writer=bool(body.get("writer") or body.get("leaving")),
            address=address,
            donor=body.get("state") == "Donor/Desynced",
            seqno=int(body.get("position", 0)),
        )
    except (ValueError, KeyError, TypeError, AttributeError, RecursionError, OverflowError):
        return None


def read_body(answer: bytes) -> dict[str, Any]:
    """Return the JSON object in an agent's response; empty if it is invalid."""
    with contextlib.suppress(ValueError, TypeError, RecursionError):
        return dict(json.loads(answer.partition(b"\r\n\r\n")[2]))
    return {}


def read_progress(answers: Iterable[bytes]) -> list[Progress]:
    """Return the progress in each response to ``GET /`` that has a valid one."""
    defaults = vars(Progress(""))
    members = []
    for answer in answers:
        with contextlib.suppress(ValueError, KeyError, TypeError, OverflowError):
            reported = defaults | read_body(answer)["progress"]
            values = {name: type(default)(reported[name]) for name, default in defaults.items()}
            values["recent_positions"] = tuple(map(int, values["recent_positions"]))
            members.append(Progress(**values))
    return members


def read_schemas(answers: Mapping[str, bytes]) -> dict[str, dict[str, Any]]:
    """Return the summary of the definitions in each response to ``GET /`` that has one, by address."""
    summaries = {address: read_body(answer).get("schema") for address, answer in answers.items()}
    return {address: summary for address, summary in summaries.items() if isinstance(summary, dict)}


def _validated_name(text: str) -> str:
    return _require_match(r"[A-Za-z0-9._-]+", text)


def _validated_uuid(text: str) -> str:
    return _require_match(f"({UUID})?", text)


def _require_match(pattern: str, text: str) -> str:
    """Return ``text`` if it matches the pattern, or raise ValueError. The text goes unquoted into server files."""
    if not re.fullmatch(pattern, text):
        raise ValueError(text)
    return text


def resolve(name: str, subnet: str) -> list[str]:
    """Return the addresses of a name that lie in a subnet. The final dot keeps search domains out of the lookup."""
    try:
        addresses = {
            str(each[4][0]) for each in socket.getaddrinfo(f"{name}.", None, socket.AF_INET, socket.SOCK_STREAM)
        }
    except OSError:
        return []
    return sorted(
        each for each in addresses if ipaddress.ip_address(each) in ipaddress.ip_network(subnet, strict=False)
    )


def fetch(addresses: Iterable[str], *, path: str = "/", timeout_s: float | None = None) -> dict[str, bytes]:
    """Query the agents at these addresses concurrently, and return the bytes received from each before the timeout."""
    # http.client has no overall deadline, and would need a thread for each member.
    deadline = time.monotonic() + (timeout_s or TIMEOUT_S)
    answers = dict.fromkeys(addresses, b"")
    with contextlib.ExitStack() as stack:
        names = {stack.enter_context(socket.socket()): address for address in answers}
        for connection, address in names.items():
            connection.setblocking(False)
            connection.connect_ex((address, PORT))
        connecting = set(names)
        reading = set[socket.socket]()
        while (connecting or reading) and (left_s := deadline - time.monotonic()) > 0:
            readable, writable, _ = select.select(reading, connecting, [], left_s)
            connecting.difference_update(writable)
            reading.difference_update(readable)
            for connection in writable:
                with contextlib.suppress(OSError):
                    connection.sendall(f"GET {path} HTTP/1.0\r\n\r\n".encode())
                    reading.add(connection)
            for connection in readable:
                with contextlib.suppress(OSError):
                    answers[names[connection]] += (part := connection.recv(_MAX_RESPONSE_BYTES))
                    if part and len(answers[names[connection]]) < _MAX_RESPONSE_BYTES:
                        reading.add(connection)
    return answers


def reports(addresses: Iterable[str]) -> list[Report]:
    """Query the members at these addresses, and return the reports of those that respond."""
    return [report for address, answer in fetch(addresses).items() if (report := read_report(address, answer))]


def is_synced(address: str) -> bool:
    """Ask another member's agent whether it is Synced. Return False without an address or a response."""
    if not address:
        return False
    connection = http.client.HTTPConnection(address, PORT, timeout=0.3)
    with contextlib.suppress(OSError, http.client.HTTPException), contextlib.closing(connection):
        connection.request("GET", "/reader")
        with connection.getresponse() as response:
            return response.status == 200
    return False
