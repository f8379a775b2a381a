"""The error classes.

::

    SwarmbookError                 exit 3
    ├── CheckFailed                exit 1   a check failed
    ├── UsageError                 exit 2   the request is invalid
    │   ├── ParameterError                  a parameter file or a parameter
    │   ├── ConfirmationMissing             a destructive step was not confirmed
    │   └── OutOfOrder                      a notebook ran before the one it depends on
    ├── WorldError                 exit 3   the environment is not as expected
    │   ├── EngineUnavailable               no Docker Engine, or one that does not start
    │   ├── HostUnreachable                 SSH or the engine's API does not respond
    │   │   └── LoginRefused                the host refuses the login
    │   ├── HostKeyMismatch                 the host key differs from the pinned key
    │   ├── CommandFailed                   a command on a host exited non-zero
    │   ├── ForeignData                     a disk, folder or name belongs to someone else
    │   ├── ProviderError                   the provider refuses a request or does not respond
    │   ├── OrderUncertain                  the outcome of a provider request is unknown
    │   ├── LockHeld                        another run works on this cluster
    │   ├── PlanMismatch                    the cluster changed after the plan was made
    │   └── WaitTimeout                     a wait timed out
    └── Interrupted                exit 130 SIGINT or SIGTERM

A message states the problem, its location, the expected and actual values, and the next command. Messages are never
parsed: programs, tests and the catalogue (:mod:`swarmbook.base.catalog`) use :class:`~swarmbook.base.codes.Code`.
"""

from __future__ import annotations

import contextlib
from typing import Any

from swarmbook.base.codes import Code
from swarmbook.base.hints import insert_params_file
from swarmbook.base.sanitize import sanitize_text
from swarmbook.base.sql_text import mask_account_passwords

__all__ = [
    "ERROR_MIME",
    "CellLeftOut",
    "CheckFailed",
    "CommandFailed",
    "ConfirmationMissing",
    "EngineUnavailable",
    "ForeignData",
    "HostKeyMismatch",
    "HostUnreachable",
    "Interrupted",
    "LockHeld",
    "LoginRefused",
    "OrderUncertain",
    "OutOfOrder",
    "ParameterError",
    "PlanMismatch",
    "ProviderError",
    "SwarmbookError",
    "UsageError",
    "WaitTimeout",
    "WorldError",
    "exit_code_for",
]


#: The MIME type under which a failed notebook cell outputs the error's structured data.
ERROR_MIME = "application/vnd.swarmbook.error+json"


def _cleaned(text: str) -> str:
    """Prepare text for a record. It often comes from a host or a service, or quotes a user's command."""
    return mask_account_passwords(sanitize_text(text))


class SwarmbookError(Exception):
    """Base class of all swarmbook errors.

    Args:
        what: The problem, in one sentence.
        where: The affected host, file or object.
        wanted: The expected value.
        seen: The actual value.
        next: The next command or the fix, in one line.
        code: The stable error code; by default the class's code.

    Example:
        >>> raise WorldError("the disk of n1 is full", where="n1", code=Code.DISK_FULL)
        Traceback (most recent call last):
        swarmbook.base.errors.WorldError: the disk of n1 is full...
    """

    exit_code = 3
    code: Code = Code.FAILED

    def __init__(
        self,
        what: str,
        *,
        where: str | None = None,
        wanted: str | None = None,
        seen: str | None = None,
        next: str | None = None,
        code: Code | None = None,
    ) -> None:
        self.what = _cleaned(what)
        super().__init__(self.what)
        self.where, self.wanted, self.seen = (text and _cleaned(text) for text in (where, wanted, seen))
        self.next = next and sanitize_text(next)
        if code is not None:
            self.code = Code(code)

    def __str__(self) -> str:
        try:
            from swarmbook.base.catalog import find_entry  # imported late, because most processes never format an error
        except ModuleNotFoundError:  # the members' image has no error catalogue
            failure = None
        else:
            failure = find_entry(self.code, self.seen)
        fields = {
            "where": self.where,
            "expected": self.wanted,
            "actual": self.seen,
            "means": failure and failure.means,
            "next": self.next,
        }
        if failure is not None:
            fields["more"] = f"swarmbook explain {failure.name}"
        lines = [self.what]
        for label, value in fields.items():
            if value:
                head, *rest = str(value).rstrip().splitlines() or [""]
                lines.append(f"  {label + ':':<10}{head}")
                lines.extend(f"            {line}" for line in rest)
        return sanitize_text("\n".join(lines))

    # Overridden so that pickling keeps all fields.
    def __reduce__(self) -> tuple[Any, ...]:
        return (_unpickle_error, (type(self), self.what, self.where, self.wanted, self.seen, self.next, self.code))

    def _render_traceback_(self) -> list[str]:
        """Make IPython show the message instead of a traceback.

        Also emit the error code as a separate output, because a notebook's error output has no field for it.
        """
        import os
        import traceback

        _display_error_code(self)
        if os.environ.get("SWARMBOOK_DEBUG"):
            return traceback.format_exception(self)
        return insert_params_file(f"{type(self).__name__}: {self}").splitlines()


def _display_error_code(error: SwarmbookError) -> None:
    with contextlib.suppress(ImportError):
        from IPython import get_ipython
        from IPython.display import display

        if getattr(get_ipython(), "kernel", None) is not None:
            display({ERROR_MIME: {"code": error.code.value}}, raw=True)


def _unpickle_error(
    cls: type[SwarmbookError],
    what: str,
    where: str | None,
    wanted: str | None,
    seen: str | None,
    next: str | None,
    code: Code,
) -> SwarmbookError:
    return cls(what, where=where, wanted=wanted, seen=seen, next=next, code=code)


class CheckFailed(SwarmbookError):
    """A check failed."""

    exit_code = 1
    code = Code.CHECK_FAILED


class UsageError(SwarmbookError, ValueError):
    """The request is invalid. Nothing was changed."""

    exit_code = 2
    code = Code.USAGE


class ParameterError(UsageError):
    """One or more mistakes in parameters; the message lists them all."""

    code = Code.PARAMETERS_WRONG


class ConfirmationMissing(UsageError):
    """A change that destroys data or costs money was not confirmed."""

    code = Code.NOT_CONFIRMED


class OutOfOrder(UsageError):
    """A notebook ran before a notebook that it depends on."""

    code = Code.OUT_OF_ORDER


class WorldError(SwarmbookError, RuntimeError):
    """A host, a service or this computer is not in the expected state."""

    code = Code.UNEXPECTED


class EngineUnavailable(WorldError):
    """A Docker Engine is unreachable or does not start."""

    code = Code.ENGINE_UNAVAILABLE


class HostUnreachable(WorldError):
    """A host does not respond, or refuses the login."""

    code = Code.HOST_UNREACHABLE


class LoginRefused(HostUnreachable):
    """A host responds over SSH, but refuses the login."""

    code = Code.LOGIN_REFUSED


class HostKeyMismatch(WorldError):
    """A host's key differs from the pinned key."""

    code = Code.HOST_KEY_CHANGED


class CommandFailed(WorldError):
    """A command on a host exited non-zero."""

    code = Code.COMMAND_FAILED


class ForeignData(WorldError):
    """A change would overwrite something that swarmbook did not create."""

    code = Code.FOREIGN_DATA


class ProviderError(WorldError):
    """The machine provider refused a request or did not respond."""

    code = Code.PROVIDER_FAILED


class OrderUncertain(WorldError):
    """A request that must not be repeated was sent, but its response was lost."""

    code = Code.ORDER_UNCERTAIN


class LockHeld(WorldError):
    """Another run holds this cluster's lock."""

    code = Code.LOCK_HELD


class PlanMismatch(WorldError):
    """A step's changes differ from the plan."""

    code = Code.PLAN_MISMATCH


class WaitTimeout(WorldError, TimeoutError):
    """A wait timed out. ``seen`` holds the last observed state."""

    code = Code.WAIT_TIMEOUT


class Interrupted(SwarmbookError):
    """The run was interrupted by SIGINT or SIGTERM."""

    exit_code = 130
    code = Code.INTERRUPTED


def exit_code_for(name: str) -> int:
    """Return the exit code for an error's class name, as stored in a notebook's output.

    Args:
        name: A class name, such as ``CheckFailed``.

    Returns:
        The exit code of that class, or 3 for an unknown name.
    """
    error_class = globals().get(name)
    if isinstance(error_class, type) and issubclass(error_class, SwarmbookError):
        return error_class.exit_code
    return SwarmbookError.exit_code


class CellLeftOut(BaseException):
    """Ends a cell that tries to change something while ``swarmbook verify`` runs a built-in notebook.

    The run continues with a warning. This is not an ``Exception``, so that a cell's own handler cannot hide it.
    """
