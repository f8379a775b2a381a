"""Name the choice of several writers."""

from collections.abc import Iterable

from swarmbook.model.checks import Check

#: The check whose actual value lists the members that accept writes.
WRITERS_CHECK = "writable members"
SEVERAL_WRITERS = (
    "Every member accepts writes (with_endpoint: false), so locks do not exclude clients on different members"
)


def found_several_writers(checks: Iterable[Check]) -> bool:
    """Tell whether the last check of the writable members found more than one."""
    found = [check.seen for check in checks if check.name == WRITERS_CHECK]
    return bool(found) and len(found[-1].split()) > 1
