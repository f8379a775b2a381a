"""Faults that the simulator can inject."""

import dataclasses
import threading
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Literal, get_args

Kind = Literal[
    "slow", "lost-answer", "http-500", "rate-limit", "bad-credentials", "quota", "unknown-datacenter", "refused",
    "cancel-refused", "never-up", "no-private-address"
]  # fmt: skip
KINDS: tuple[str, ...] = get_args(Kind)
#: Fault kinds that affect an API call. The other kinds affect a machine.
CALL_KINDS = tuple(kind for kind in KINDS if kind not in ("never-up", "no-private-address"))


class ServiceError(Exception):
    """An error response of the API.

    Args:
        code: The exception name. XML-RPC sends it as ``faultCode``. REST sends it as ``code``, which the client drops.
        status: The HTTP status for REST.
    """

    def __init__(self, code: str, message: str, status: int = 500) -> None:
        super().__init__(message)
        self.code = code
        self.message = message
        self.status = status


class HttpFailure(Exception):
    """A bare HTTP error status without an API response."""

    def __init__(self, status: int) -> None:
        super().__init__(str(status))
        self.status = status


@dataclass(frozen=True)
class Fault:
    """A fault to inject.

    Args:
        kind: ``slow`` waits for ``seconds`` and then executes the call. ``lost-answer`` executes the call and then
            delays the response by ``seconds``, so that the client may time out. ``never-up`` and ``no-private-address``
            affect a machine when it is ordered. All other kinds fail without executing the call: ``http-500`` with a
            bare HTTP error, and the rest with an API error.
        on: A call such as ``Virtual_Guest::createObject``, a hostname, or ``*`` for any.
        times: Number of occurrences, or 0 for unlimited.
        text: Replaces the default error message.
    """

    kind: Kind
    on: str = "*"
    times: int = 0
    seconds: float = 0.0
    text: str = ""

    @classmethod
    def parse(cls, text: str) -> Fault:
        """Parse ``KIND[,on=CALL or HOSTNAME][,times=N][,seconds=S][,text=WORDS]``, or raise ValueError."""
        kind, *rest = text.split(",")
        options = dict(part.split("=", 1) for part in rest if "=" in part)
        unknown = options.keys() - {field.name for field in dataclasses.fields(cls)} | options.keys() & {"kind"}
        if kind not in KINDS or unknown or len(options) != len(rest):
            raise ValueError(
                f"{text!r}: expected KIND[,on=NAME][,times=N][,seconds=S], where KIND is one of {', '.join(KINDS)}"
            )
        return cls(
            kind=kind,  # type: ignore[arg-type]
            on=options.get("on", "*"),
            times=int(options.get("times", 0)),
            seconds=float(options.get("seconds", 0)),
            text=options.get("text", ""),
        )


#: Error code, message and HTTP status for each fault kind. Two messages are real: the rate limit error
#: (softlayer-python issue 884), and "Invalid API token.", which the client looks for. The others are invented.
_ERROR_RESPONSES: dict[str, tuple[str, str, int]] = {
    "rate-limit": (
        "SoftLayer_Exception_WebService_RateLimitExceeded",
        "Rate limit of 50 requests for every 1 second(s) exceeded.",
        429,
    ),
    "bad-credentials": ("SoftLayer_Exception_InvalidApiToken", "Invalid API token.", 401),
    "quota": ("SoftLayer_Exception_Public", "REHEARSAL: the account has reached its limit of virtual servers.", 500),
    "unknown-datacenter": ("SoftLayer_Exception_Public", "REHEARSAL: there is no such datacenter.", 500),
    "refused": ("SoftLayer_Exception_Public", "REHEARSAL: refused.", 500),
    "cancel-refused": (
        "SoftLayer_Exception_Public",
        "REHEARSAL: the server cannot be cancelled while a transaction is active.",
        500,
    ),
}


class FaultPlan:
    """The pending faults. Thread-safe."""

    def __init__(self, faults: Iterable[Fault] = ()) -> None:
        self._lock = threading.Lock()
        self._remaining: list[tuple[Fault, int | None]] = [(fault, fault.times or None) for fault in faults]

    def add(self, fault: Fault, left: int | None = None) -> None:
        """Add a fault. ``left`` is the number of remaining occurrences, and defaults to ``fault.times``."""
        with self._lock:
            self._remaining.append((fault, left or fault.times or None))

    def pending(self) -> list[tuple[Fault, int | None]]:
        """List the pending faults with their remaining occurrences. None means unlimited."""
        with self._lock:
            return list(self._remaining)

    def __eq__(self, other: object) -> bool:
        return isinstance(other, FaultPlan) and self.pending() == other.pending()

    __hash__ = None  # type: ignore[assignment]

    def clear(self) -> None:
        """Remove all faults."""
        with self._lock:
            self._remaining.clear()

    def take(self, kinds: Iterable[str], on: str) -> Fault | None:
        """Consume and return the next fault of these kinds for a call or hostname, or None if there is none."""
        accepted_kinds = tuple(kinds)
        with self._lock:
            for index, (fault, left) in enumerate(self._remaining):
                if (
                    fault.kind not in accepted_kinds
                    or fault.on not in ("*", on)
                    or (fault.kind == "cancel-refused" and not on.endswith("::deleteObject"))
                ):
                    continue
                if left is not None:
                    if left == 1:
                        del self._remaining[index]
                    else:
                        self._remaining[index] = (fault, left - 1)
                return fault
        return None


def error_for_fault(fault: Fault) -> Exception:
    """Return the exception that a fault raises."""
    if fault.kind == "http-500":
        return HttpFailure(500)
    code, message, status = _ERROR_RESPONSES[fault.kind]
    return ServiceError(code, fault.text or message, status)
