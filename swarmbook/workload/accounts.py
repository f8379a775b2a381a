"""The workload's tables and SQL statements."""

from collections.abc import Mapping
from dataclasses import dataclass

from swarmbook.base.errors import ForeignData
from swarmbook.workload.session import Session

#: The number of accounts.
ACCOUNT_COUNT = 32
#: The initial balance of each account. The total of all balances never changes.
INITIAL_BALANCE = 1000
TOTAL_BALANCE = ACCOUNT_COUNT * INITIAL_BALANCE
#: The table comment that marks the workload's tables. Only tables with this comment are dropped.
TABLE_COMMENT = "made by swarmbook use"
_ACCOUNT_TABLE = "swarmbook_use_account"
_TRANSFER_TABLE = "swarmbook_use_transfer"
TABLES = (_ACCOUNT_TABLE, _TRANSFER_TABLE)


@dataclass(frozen=True)
class Transfer:
    """A transfer of an amount between two accounts, given by number."""

    source: int
    target: int
    amount: int


@dataclass(frozen=True)
class Bank:
    """The workload's data on one member, from a causal read.

    Args:
        balances: The balance of each account.
        transfers: The writer number, transfer number and details of each transfer, in table order.
    """

    balances: Mapping[int, int]
    transfers: tuple[tuple[int, int, Transfer], ...]


def prepare(session: Session) -> None:
    """Create the tables, replacing those of an earlier run, and insert the accounts."""
    drop(session)
    session.query(
        f"CREATE TABLE {_ACCOUNT_TABLE} (id INT PRIMARY KEY, balance BIGINT NOT NULL) ENGINE=InnoDB COMMENT='{TABLE_COMMENT}'"
    )
    # The primary key prevents duplicates when a client resends a transfer after losing its connection.
    session.query(
        f"CREATE TABLE {_TRANSFER_TABLE} (writer INT, number INT, source INT NOT NULL, target INT NOT NULL, amount BIGINT NOT NULL, "
        f"PRIMARY KEY (writer, number)) ENGINE=InnoDB COMMENT='{TABLE_COMMENT}'"
    )
    session.write(
        f"INSERT INTO {_ACCOUNT_TABLE} VALUES (%s, %s)",  # noqa: S608
        [(number, INITIAL_BALANCE) for number in range(ACCOUNT_COUNT)],
    )
    session.commit()


def drop(session: Session) -> None:
    """Drop the workload's tables. If the workload did not create all of them, raise ForeignData and drop nothing."""
    rows = session.query(
        "SELECT TABLE_NAME, TABLE_COMMENT FROM information_schema.TABLES WHERE TABLE_SCHEMA = DATABASE() AND TABLE_NAME IN (%s, %s)",
        *TABLES,
    )
    foreign = sorted(str(table) for table, comment in rows if comment != TABLE_COMMENT)
    if foreign:
        raise ForeignData(
            f"the sample application needs table names that are already in use: {', '.join(foreign)}; no table was dropped",
            where="the database named by mariadb_database",
            wanted=f"no table of that name, or a table with the comment '{TABLE_COMMENT}'",
            next="rename the listed tables, then: swarmbook use PARAMS",
        )
    for table in TABLES:
        session.query(f"DROP TABLE IF EXISTS {table}")


def plan_transfer(one: int, other: int, amount: int, balances: Mapping[int, int]) -> Transfer:
    """Plan a transfer between two accounts. The richer account pays, and never more than its balance."""
    source, target = (one, other) if balances[one] >= balances[other] else (other, one)
    return Transfer(source, target, min(amount, balances[source]))


def begin_transfer(session: Session, writer: int, number: int, one: int, other: int, amount: int) -> Transfer:
    """Run a transfer up to its COMMIT: lock both accounts, read their balances, and write the new ones.

    The new balances are computed in the client, so that a lost update would be detected.
    """
    first, second = sorted((one, other))
    rows = session.query(
        f"SELECT id, balance FROM {_ACCOUNT_TABLE} WHERE id IN (%s, %s) ORDER BY id FOR UPDATE",  # noqa: S608
        first,
        second,
    )
    balances = {int(id): int(balance) for id, balance in rows}
    transfer = plan_transfer(one, other, amount, balances)
    update = f"UPDATE {_ACCOUNT_TABLE} SET balance = %s WHERE id = %s"  # noqa: S608
    session.query(update, balances[transfer.source] - transfer.amount, transfer.source)
    session.query(update, balances[transfer.target] + transfer.amount, transfer.target)
    session.query(
        f"INSERT INTO {_TRANSFER_TABLE} VALUES (%s, %s, %s, %s, %s)",  # noqa: S608
        writer,
        number,
        transfer.source,
        transfer.target,
        transfer.amount,
    )
    return transfer


def transfer_exists(session: Session, writer: int, number: int) -> bool:
    """Tell whether a transfer is in the database."""
    rows = session.query(f"SELECT 1 FROM {_TRANSFER_TABLE} WHERE writer = %s AND number = %s", writer, number)  # noqa: S608
    # End the snapshot. If it stayed open, locking a row that another session has changed would fail with error 1020.
    session.commit()
    return bool(rows)


def read_transfer_and_total(session: Session, writer: int, number: int) -> tuple[bool, int]:
    """Read in one statement whether a transfer exists, and the total of all balances."""
    rows = session.query(
        f"SELECT (SELECT COUNT(*) FROM {_TRANSFER_TABLE} WHERE writer = %s AND number = %s), (SELECT SUM(balance) FROM {_ACCOUNT_TABLE})",  # noqa: S608
        writer,
        number,
    )
    session.commit()  # end the snapshot
    return bool(rows[0][0]), int(rows[0][1] or 0)


def read_bank(session: Session) -> Bank:
    """Read all accounts and transfers in one snapshot, after the member has applied all earlier commits."""
    session.query("SET SESSION wsrep_sync_wait = 1")
    session.query("START TRANSACTION WITH CONSISTENT SNAPSHOT")
    balances = {int(id): int(balance) for id, balance in session.query(f"SELECT id, balance FROM {_ACCOUNT_TABLE}")}  # noqa: S608
    rows = session.query(f"SELECT writer, number, source, target, amount FROM {_TRANSFER_TABLE}")  # noqa: S608
    session.commit()
    return Bank(balances, tuple((int(w), int(n), Transfer(int(s), int(t), int(a))) for w, n, s, t, a in rows))
