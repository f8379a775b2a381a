"""Generate tables and rows. Each draft is tried on the reference server, which decides whether it is valid."""

import itertools
from dataclasses import dataclass, field

from .columns import COMMENTS, RANDOM_DEFAULTS, Column, Type, Types
from .servers import literal, quote

_NAME_FORMATS = ["{}-x", "{} x", "{}`x", "{}%s", "{}'x", "{}ü表", "{}İ", "{}.x", "{},x", "1{}", "Order{}", "{:_<64}"]
_EXPRESSIONS = ["LENGTH({})", "CRC32({})", "{} IS NULL"]
_ROW_FORMATS = ["COMPACT", "REDUNDANT", "DYNAMIC", "COMPRESSED"]
_INT = Type("INT", ["0", "1", "2", "7", "30", "400"], ("BIGINT",))
#: An AUTO_INCREMENT counter that is far above every ID, as after the deletion of the latest rows.
HIGH_COUNTER = 50_000


@dataclass
class Table:
    """A table. Its column ``n`` is always an ordinary INT.

    Args:
        generated_ids: The first column is ``id``, and the server numbers the rows.
        random_columns: The columns whose values differ each time the statements run.
        before: Statements to run before the table is created.
        after: Statements to run after it has been filled.
    """

    name: str
    charset: str = "utf8mb4"
    columns: list = field(default_factory=list)
    keys: list = field(default_factory=list)
    options: list = field(default_factory=list)
    rows: list = field(default_factory=list)
    generated_ids: bool = False
    random_columns: set = field(default_factory=set)
    indexes: list = field(default_factory=list)
    foreign_keys: list = field(default_factory=list)
    partitioned: bool = False
    before: list = field(default_factory=list)
    after: list = field(default_factory=list)
    #: The session settings that only the cluster needs for this table.
    settings: list = field(default_factory=list)

    @property
    def create(self):
        parts = [column.sql for column in self.columns] + self.keys
        return f"CREATE TABLE {quote(self.name)} ({', '.join(parts)}) {' '.join(self.options)}"

    def insert(self, rows, first_id=None):
        names = [quote(column.name) for column in self.columns if column.values]
        if self.generated_ids and first_id:
            names = ["id", *names]
            rows = [[str(number), *row] for number, row in enumerate(rows, first_id)]
        values = ", ".join(f"({', '.join(row)})" for row in rows)
        return f"INSERT INTO {quote(self.name)} ({', '.join(names)}) VALUES {values}"

    def statements(self, *, explicit_ids):
        inserts = [self.insert(self.rows, first_id=1 if explicit_ids else None)] if self.rows else []
        return [*self.settings, *self.before, self.create, *inserts, *self.after, "SET foreign_key_checks = 1"]


class Generator:
    """Creates random tables in the server's current database."""

    def __init__(self, server, rng):
        self.server = server
        self.rng = rng
        self.types = Types(server, rng)
        self.tables = []
        self._numbers = itertools.count(1)

    def chance(self, probability):
        return self.rng.random() < probability

    def name(self, prefix):
        name = f"{prefix}{next(self._numbers)}"
        return self.rng.choice(_NAME_FORMATS).format(name) if self.chance(0.3) else name

    def comment(self):
        return f"COMMENT {literal(self.rng.choice(COMMENTS))}"

    def column(self, table):
        kind = self.types.any(table.charset)
        nullable = self.chance(0.6)
        attributes = ["NULL" if nullable else "NOT NULL"]
        if self.chance(0.5):
            # The first value is the most common default: the empty string, or zero.
            default = self.rng.choice([kind.values[0], self.rng.choice(kind.values)])
            attributes.append(f"DEFAULT {default}")
            if self.chance(0.15):
                attributes.append("INVISIBLE")
        if self.chance(0.4):
            attributes.append(self.comment())
        values = (*kind.values, "NULL") if nullable else tuple(kind.values)
        return Column(self.name("c"), kind, " ".join(attributes), values)

    def generated_column(self, table):
        base = self.rng.choice([column for column in table.columns if column.values])
        expression = self.rng.choice(_EXPRESSIONS).format(quote(base.name))
        storage = self.rng.choice(["VIRTUAL", "STORED", "STORED INVISIBLE"])
        return Column(self.name("g"), Type("BIGINT", []), f"AS ({expression}) {storage}")

    def key_part(self, column):
        needs_prefix = "TEXT" in column.type.sql or "BLOB" in column.type.sql
        prefix = "(5)" if needs_prefix or (column.type.sql.startswith("VAR") and self.chance(0.3)) else ""
        return quote(column.name) + prefix + (" DESC" if self.chance(0.2) else "")

    def key_parts(self, table):
        candidates = [column for column in table.columns if column.name not in table.random_columns]
        return ", ".join(map(self.key_part, self.rng.sample(candidates, self.rng.randint(1, 2))))

    def parent(self):
        """Choose a table that a foreign key can refer to, if there is such a table."""
        parents = [table for table in self.tables if table.generated_ids and table.rows and not table.partitioned]
        return self.rng.choice(parents) if parents else None

    def add_table(self):
        for _ in range(100):
            table = self._draft()
            if not any(map(self.server.error_of, [*table.before, table.create])):
                break
            self.server.rows("SET sql_mode = DEFAULT")
        else:
            raise AssertionError(f"the server rejects every table, such as: {table.create}")
        for _ in range(self.rng.choice([0, 1, 8, 8, 8, 20, 20, 20])):
            row = [self.rng.choice(column.values) for column in table.columns if column.values]
            if not self.server.error_of(table.insert([row], first_id=len(table.rows) + 1)):
                table.rows.append(row)
        for statement in table.after:
            self.server.rows(statement)
        self.tables.append(table)

    def _draft(self):
        table = Table(self.name("t"))
        if self.chance(0.4):
            table.charset = self.types.charset()
            table.options.append(self.types.charset_clause(table.charset))
        if self.chance(0.2):
            table.options.append(f"ROW_FORMAT={self.rng.choice(_ROW_FORMATS)}")
        if self.chance(0.2):
            table.options.append(self.comment())
        self._add_primary_key(table)
        table.columns.append(Column("n", _INT, values=(*_INT.values, "NULL")))
        table.columns += [self.column(table) for _ in range(self.rng.randint(2, 7))]
        if self.chance(0.25):
            table.columns.append(self.generated_column(table))
        features = {
            self._add_index: 0.5,
            self._add_random_default: 0.25,
            self._add_check: 0.1,
            self._add_foreign_key: 0.25,
            self._add_trigger: 0.15,
            self._add_sequence: 0.03,
            self._add_partitions: 0.15,
        }
        for add, probability in features.items():
            if self.chance(probability):
                add(table)
        return table

    def _add_primary_key(self, table):
        kind = self.rng.choices(["generated", "zero", "natural", "none"], weights=[9, 1, 8, 2])[0]
        if kind == "generated":
            table.generated_ids = True
            table.columns.append(Column("id", _INT, "AUTO_INCREMENT"))
            table.keys.append("PRIMARY KEY (id)")
            if self.chance(0.2):
                table.after.append(f"ALTER TABLE {quote(table.name)} AUTO_INCREMENT = {HIGH_COUNTER}")
        elif kind == "zero":
            table.columns.append(Column("id", _INT, "AUTO_INCREMENT", ("0", "-1", "5")))
            table.keys.append("PRIMARY KEY (id)")
            table.before.append("SET sql_mode = 'STRICT_ALL_TABLES,NO_AUTO_VALUE_ON_ZERO'")
            table.after.append("SET sql_mode = DEFAULT")
        elif kind == "natural":
            types = self.types
            candidates = [
                types.integer(),
                types.enum(),
                types.binary(),
                types.text(table.charset),
                types.any(table.charset),
            ]
            for key_type in self.rng.sample(candidates, self.rng.randint(1, 2)):
                table.columns.append(Column(self.name("k"), key_type, "NOT NULL", tuple(key_type.values)))
            table.keys.append(f"PRIMARY KEY ({', '.join(map(self.key_part, table.columns))})")

    def _add_index(self, table):
        name = self.name("i")
        table.indexes.append(name)
        table.keys.append(f"{self.rng.choice(['KEY', 'KEY', 'UNIQUE'])} {quote(name)} ({self.key_parts(table)})")

    def _add_random_default(self, table):
        kind, default = self.rng.choice(RANDOM_DEFAULTS)
        column = Column(self.name("r"), kind, default, tuple(kind.values) if self.chance(0.5) else ())
        table.columns.append(column)
        if not column.values:
            table.random_columns.add(column.name)

    def _add_check(self, table):
        table.keys.append(f"CONSTRAINT {quote(self.name('check'))} CHECK (n >= 0)")

    def _add_foreign_key(self, table):
        if not (parent := self.parent()):
            return
        ids = [str(number) for number in range(1, len(parent.rows) + 1)]
        table.columns.append(Column("parent", _INT, values=(*ids, "NULL")))
        action = self.rng.choice(["CASCADE", "SET NULL", "RESTRICT"])
        key = f"FOREIGN KEY (parent) REFERENCES {quote(parent.name)} (id) ON DELETE {action}"
        # The server derives a key's default name from the table's name. It could not load an overlong name again.
        if self.chance(0.7) or len(table.name) == 64:
            name = self.name("fk")
            table.foreign_keys.append(name)
            key = f"CONSTRAINT {quote(name)} {key}"
        table.keys.append(key)

    def _add_trigger(self, table):
        event = self.rng.choice(["INSERT", "INSERT", "UPDATE"])
        table.after.append(
            f"CREATE TRIGGER {quote(self.name('tr'))} BEFORE {event} ON {quote(table.name)} "
            f"FOR EACH ROW SET NEW.n = NEW.n + 1 + LENGTH({literal(self.rng.choice(COMMENTS))})"
        )

    def _add_sequence(self, table):
        sequence = quote(self.name("s"))
        # The cluster accepts a sequence in a default only as part of a dump.
        table.settings.append("SET foreign_key_checks = 0")
        table.before.append(f"CREATE SEQUENCE {sequence} START WITH 500 NOCACHE")
        table.columns.append(Column(self.name("c"), _INT, f"DEFAULT NEXTVAL({sequence})", tuple(_INT.values)))

    def _add_partitions(self, table):
        table.partitioned = True
        methods = [
            "KEY () PARTITIONS 2",
            "HASH (n) PARTITIONS 2",
            "RANGE (id) (PARTITION p0 VALUES LESS THAN (4), PARTITION p1 VALUES LESS THAN MAXVALUE)",
            "LIST (id) (PARTITION p0 VALUES IN (1, 3), PARTITION p1 DEFAULT)",
        ]
        table.options.append(f"PARTITION BY {self.rng.choice(methods)}")
