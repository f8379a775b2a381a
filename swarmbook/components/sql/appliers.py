"""Undo a side effect that DDL has on the other members."""

import contextlib
from collections.abc import Iterator

from swarmbook.base.errors import SwarmbookError
from swarmbook.components.sql.rewrite import with_session_time
from swarmbook.components.sql.target import Target

#: No statement can choose its applier. Even if the appliers are chosen at random, this many statements per applier miss
#: a given applier less than once in a million times.
_STATEMENTS_PER_APPLIER = 14


def _reset_time_zones(target: Target) -> None:
    with target.connect(target.node, target.book.params.wait_timeout) as session:
        for _ in range(_STATEMENTS_PER_APPLIER * session.value("SELECT @@wsrep_slave_threads")):
            session.run(with_session_time(b"DROP TABLE IF EXISTS swarmbook.reset_time_zone"))


@contextlib.contextmanager
def time_zones_restored(target: Target) -> Iterator[None]:
    """Give the appliers the default time zone after a block that may run DDL in another zone.

    An applier keeps the zone of a replicated statement, and would use it for the application's later DDL.
    """
    try:
        yield
    except BaseException:
        with contextlib.suppress(SwarmbookError):
            _reset_time_zones(target)
        raise
    _reset_time_zones(target)
