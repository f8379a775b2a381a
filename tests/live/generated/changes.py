"""Generate one schema change for each table."""

from dataclasses import dataclass

from .columns import RANDOM_DEFAULTS
from .servers import quote

#: The errors of a valid change that the rows do not allow: a duplicate, a value that does not fit, and a failed check.
_DATA_ERRORS = {1062, 1264, 1265, 1406, 4025}
#: Every failing change costs one more command, so there are only a few.
_TABLES_PER_FAILING_CHANGE = 60
#: The name of any column that a change fills with random values.
RANDOM_COLUMN = "added_random"


@dataclass(frozen=True)
class Change:
    table: str
    sql: str


def generate_changes(generator):
    """Return a change for each table. The changes are applied to the generator's tables, to find out which are valid."""
    changes = []
    failing = len(generator.tables) // _TABLES_PER_FAILING_CHANGE
    for table in generator.tables:
        for _ in range(100):
            sql = _draft(generator, table)
            error = generator.server.error_of(sql)
            if not error:
                break
            if error in _DATA_ERRORS and failing:
                failing -= 1
                break
        changes.append(Change(table.name, sql))
    return changes


def _draft(generator, table):
    if generator.chance(0.08):
        return f"CREATE INDEX {quote(generator.name('i'))} ON {quote(table.name)} ({generator.key_parts(table)})"
    weights = _column_clauses(generator, table) | _table_clauses(generator, table)
    clauses = generator.rng.choices(list(weights), list(weights.values()), k=2 if generator.chance(0.2) else 1)
    return f"ALTER TABLE {quote(table.name)} {', '.join(clauses)}"


def _column_clauses(generator, table):
    """Return possible changes to the columns, with their weights."""
    rng = generator.rng
    column = rng.choice([column for column in table.columns if column.values])
    name = quote(column.name)
    new_type = rng.choice(column.type.conversions or [column.type.sql])
    random_type, random_default = rng.choice(RANDOM_DEFAULTS)
    clauses = {
        "MODIFY n BIGINT": 4,
        f"MODIFY {name} {new_type} {column.attributes}": 10,
        f"MODIFY {column.sql} FIRST": 1,
        f"MODIFY {name} {column.type.sql} {rng.choice(['NULL', 'NOT NULL'])}": 2,
        f"CHANGE {name} {quote(generator.name('c'))} {new_type}": 1,
        f"RENAME COLUMN {name} TO {quote(generator.name('c'))}": 1,
        f"ALTER {name} SET DEFAULT {rng.choice(column.values)}": 1,
        f"DROP {name}": 2,
        f"DROP n, ADD n INT DEFAULT {rng.randrange(9)}": 1,
        f"ADD {generator.column(table).sql} {rng.choice(['', 'FIRST', 'AFTER n'])}": 4,
        f"ADD {generator.generated_column(table).sql}": 2,
        f"ADD {RANDOM_COLUMN} {random_type.sql} NOT NULL {random_default}": 4,
        f"ADD {quote(generator.name('c'))} BIGINT DEFAULT (n + 1)": 1,
    }
    for stored in table.columns:
        if " STORED" in stored.attributes:
            clauses[f"MODIFY {quote(stored.name)} DECIMAL(30)"] = 6
    return clauses


def _table_clauses(generator, table):
    """Return possible changes to the keys and options, with their weights."""
    name = quote(generator.name("i"))
    parts = generator.key_parts(table)
    clauses = {
        f"ADD INDEX {name} ({parts})": 4,
        f"ADD UNIQUE {name} ({parts})": 2,
        f"ADD FULLTEXT {name} ({quote(generator.rng.choice(table.columns).name)})": 1,
        f"ADD PRIMARY KEY ({parts})": 2,
        f"DROP PRIMARY KEY, ADD PRIMARY KEY ({parts})": 1,
        f"ADD CONSTRAINT {name} CHECK (n < {generator.rng.choice([10, 1000])})": 1,
        f"CONVERT TO {generator.types.charset_clause('utf8mb4')}": 2,
        generator.rng.choice(["FORCE", "ENGINE=InnoDB", "ROW_FORMAT=COMPACT"]): 2,
        generator.comment(): 1,
        "PARTITION BY KEY () PARTITIONS 3": 1,
    }
    if parent := generator.parent():
        clauses[f"ADD other INT, ADD CONSTRAINT {name} FOREIGN KEY (other) REFERENCES {quote(parent.name)} (id)"] = 1
    if table.partitioned:
        clauses |= {"REMOVE PARTITIONING": 3, "TRUNCATE PARTITION p0": 3, "DROP PARTITION p0": 3}
    clauses |= {f"DROP INDEX {quote(index)}": 2 for index in table.indexes}
    clauses |= {f"DROP FOREIGN KEY {quote(key)}": 3 for key in table.foreign_keys}
    return clauses
