"""The file that holds an approver's signature of a plan, and the limits of that approval.

The file has one line of JSON with the time and the limits, and then an SSH signature of the plan followed by that line.
In releases up to 0.4.0, the line has no time, and an approval without limits has no such line.
"""

import json
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path

from swarmbook.base.durations import parse_duration
from swarmbook.base.errors import UsageError
from swarmbook.record.signing import BadSignature, SignatureInfo, verify_text

#: The SSH signature namespace of approvals. It differs from the namespace of records and plans, so that the author's
#: signature on a plan cannot be reused as an approval.
APPROVAL_NAMESPACE = "swarmbook-approval"


@dataclass(frozen=True)
class Limits:
    """The limits of an approval.

    Args:
        once: A random ID if the approval is for one run. It tells repeated approvals of the same plan apart.
        retry: A run that does not succeed leaves the approval valid.
        expires: The latest time at which a run may start.
        signed: The time of signing, by the approver's clock. It limits nothing, but is signed with the limits.
    """

    once: str = ""
    expires: datetime | None = None
    signed: datetime | None = None
    retry: bool = False

    def encode(self) -> bytes:
        """Return the first line of the approval's file; empty if there is nothing to state."""
        if self == Limits():
            return b""
        data: dict[str, object] = {"once": self.once, "expires": self.expires.isoformat() if self.expires else None}
        if self.signed:
            data["signed"] = self.signed.isoformat()
        if self.retry:
            data["retry"] = True
        return json.dumps(data).encode() + b"\n"

    @classmethod
    def of(cls, content: bytes) -> Limits:
        """Read the limits in an approval's file, without verifying them. A damaged line fails verification later."""
        try:
            data = json.loads(content.partition(b"\n")[0])
            once = bytes.fromhex(data["once"]).hex()
            return cls(
                once,
                expires=_parse_time(data["expires"]),
                signed=_parse_time(data.get("signed")),
                retry="retry" in data,
            )
        except ValueError, LookupError, TypeError, OverflowError, RecursionError:
            return cls()

    def is_used_by(self, summary: bytes) -> bool:
        """Tell whether a run has used the approval up. ``summary`` is its ``summary.json``; empty if that is missing."""
        try:
            may_have_succeeded = json.loads(summary)["exit_code"] == 0
        except ValueError, LookupError, TypeError:
            may_have_succeeded = True
        return bool(self.once) and (may_have_succeeded or not self.retry)

    def describe(self) -> list[str]:
        """Return a phrase for each limit."""
        phrases = []
        if self.once:
            phrases.append("for one successful run" if self.retry else "for one run")
        if self.expires:
            phrases.append(f"until {self.expires:%Y-%m-%d %H:%M:%S} UTC")
        return phrases


def _parse_time(text: str | None) -> datetime | None:
    return datetime.fromisoformat(text).astimezone(UTC) if text else None


@dataclass(frozen=True)
class SignedApproval:
    """A verified approval. ``content`` is its file with Unix line ends."""

    path: Path
    content: bytes
    signer: SignatureInfo
    limits: Limits


def read_approval(path: Path, plan: bytes, signers: Sequence[Path], when: datetime | None = None) -> SignedApproval:
    """Verify an approval, and look up its signer as of the time ``when``.

    Raises:
        BadSignature: The file is not an approval of this plan, or its limits were edited.
    """
    try:
        content = path.read_bytes().replace(b"\r\n", b"\n")
    except OSError as error:
        raise BadSignature(error.strerror) from None
    limits = Limits.of(content)
    line = limits.encode()
    signer = verify_text(plan + line, content.removeprefix(line), signers, when=when, namespace=APPROVAL_NAMESPACE)
    return SignedApproval(path, content, signer, limits)


def parse_expiry(text: str, now: datetime) -> datetime:
    """Convert a duration, a time, or a day to an expiry. The default time zone is UTC, and a day is inclusive.

    Raises:
        UsageError: The text is invalid, or is not in the future.
    """
    advice = "give a duration such as 30m, 8h or 2d, or a future UTC time as YYYY-MM-DD or YYYY-MM-DDTHH:MM"
    try:
        if (duration := parse_duration(text)) is not None:
            expires = now + duration
        elif ":" in text:
            expires = datetime.fromisoformat(text)
        else:
            expires = datetime.fromisoformat(f"{text}T23:59:59")
        expires = expires.replace(tzinfo=expires.tzinfo or UTC, microsecond=0).astimezone(UTC)
    except ValueError, OverflowError:
        raise UsageError("the expiry is invalid", seen=text, next=advice) from None
    if expires <= now:
        raise UsageError("the expiry is in the past", seen=text, next=advice)
    return expires
