"""Name the mode in which the members run: with swarmbook's corrections, or as stock servers."""

from collections.abc import Iterable, Mapping

from swarmbook.base.text import format_hosts
from swarmbook.model.checks import Check

CHECK_NAME = "mariadb_corrections"
#: The SQL condition that a server runs with the corrections.
HAS_CORRECTIONS = "@@wsrep_provider NOT LIKE '%/libgalera_smm.so'"
_ON = "true"
_OFF = "false (stock server)"


def mode_checks(modes: Mapping[str, bool]) -> list[Check]:
    """Name each member's mode. Members in different modes fail, because a switch is then unfinished."""
    is_uniform = len(set(modes.values())) == 1
    return [
        Check(node, CHECK_NAME, wanted="the same on all members", seen=_ON if mode else _OFF, ok=is_uniform)
        for node, mode in modes.items()
    ]


def recorded_modes(checks: Iterable[Check]) -> dict[str, bool]:
    """Return each member's mode from the checks of :func:`mode_checks`. The last check of a member counts."""
    return {check.host: check.seen == _ON for check in checks if check.name == CHECK_NAME}


def describe_modes(modes: Mapping[str, bool]) -> str:
    """Describe the members' mode in one line. The line is empty if no mode is known.

    Example:
        >>> describe_modes({"sw1": True, "sw2": True})
        "MariaDB runs with swarmbook's corrections"
    """
    stock = [node for node, mode in modes.items() if not mode]
    if not stock:
        return "MariaDB runs with swarmbook's corrections" if modes else ""
    where = "" if len(stock) == len(modes) else f" on {format_hosts(stock)} only"
    return (
        f"MariaDB runs as the stock server{where} (mariadb_corrections: false); "
        "for the statements to avoid, see docs/mariadb.md#run-the-stock-server"
    )
