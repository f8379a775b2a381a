"""Check the format version of a file. Older formats are read, and newer ones are refused."""

from dataclasses import dataclass

from swarmbook.base.codes import Code
from swarmbook.base.errors import SwarmbookError, UsageError


@dataclass(frozen=True)
class Format:
    """A versioned file format.

    Args:
        description: The file's description in messages, such as ``the run``.
        newest: The version that this swarmbook writes.
        oldest: The oldest version that it reads.
        next: The advice for an unsupported version.

    Example:
        >>> Format("the run", 1).refusal(2)
        'the run was written by a newer swarmbook: format 2; the newest supported format is 1'
    """

    description: str
    newest: int
    oldest: int = 1
    next: str = "install the version of swarmbook that wrote it, or a later one (see docs/compatibility.md)"

    def refusal(self, found: object) -> str:
        """Return the reason why a format version is unsupported, or an empty string.

        A version of None is treated as the oldest supported version.
        """
        number = self.oldest if found is None else found
        if not isinstance(number, int) or isinstance(number, bool):
            return f"{self.description} has an invalid format number: {found!r:.40}"
        if number > self.newest:
            return f"{self.description} was written by a newer swarmbook: format {number}; the newest supported format is {self.newest}"
        if number < self.oldest:
            return f"{self.description} was written by an older swarmbook: format {number}; the oldest supported format is {self.oldest}"
        return ""

    def require(
        self, found: object, where: str, error: type[SwarmbookError] = UsageError, code: Code | None = None
    ) -> None:
        """Raise ``error`` if the format version ``found`` in the file ``where`` is unsupported."""
        if refusal := self.refusal(found):
            supported = str(self.newest) if self.oldest == self.newest else f"{self.oldest} to {self.newest}"
            raise error(
                refusal.partition(":")[0],
                where=where,
                wanted=f"format {supported}",
                seen=f"format {found}",
                next=self.next,
                code=code,
            )
