"""Column types and their edge values. The server supplies the character sets and collations."""

from dataclasses import dataclass

from .servers import literal, quote

TEXTS = [
    "", " ", "a", "A", "a ", "NULL", "0", "it's", '"', "\\", "\\N", "%s_%", "a;\nb\r\n", "\t\0\x1a", "-- x", "/*!1 */",
    "ENGINE=MyISAM", "DEFINER=a@b", "Maße", "Masse", "é", "İı", "Жук", "表チ", "🦭",
]  # fmt: skip
COMMENTS = [
    "Generated at checkout", "auto generated", "it's NOT NULL", "the user's PRIMARY KEY", "a; b -- c", "100% `sure`",
    "ENGINE=MyISAM", "größe 表", "back\\slash", '"DEFAULT" (x', "two\nlines", "DROP COLUMN id, RENAME",
]  # fmt: skip
_BYTES = ["x''", "x'00'", "x'0000'", "x'20'", "x'ff'", "x'00275c0a0d1ae2'", "x'c328'", "x'815c'", "'NULL'"]
_INTEGER_BITS = {"TINYINT": 8, "SMALLINT": 16, "MEDIUMINT": 24, "INT": 32, "BIGINT": 64}
_SHAPES = {
    "POINT": "POINT(1.1 -2e-9)",
    "LINESTRING": "LINESTRING(0 0, 1 1)",
    "POLYGON": "POLYGON((0 0, 0 1, 1 1, 0 0))",
    "MULTIPOINT": "MULTIPOINT(0 0, 1 1)",
    "MULTILINESTRING": "MULTILINESTRING((0 0, 1 1))",
    "MULTIPOLYGON": "MULTIPOLYGON(((0 0, 0 1, 1 1, 0 0)))",
    "GEOMETRYCOLLECTION": "GEOMETRYCOLLECTION(POINT(1 1))",
    "GEOMETRY": "POINT(0 0)",
}


@dataclass(frozen=True)
class Type:
    """A column type, SQL literals that it can hold, and types to change it to."""

    sql: str
    values: list
    conversions: tuple = ()


@dataclass(frozen=True)
class Column:
    """A column. INSERT statements omit a column that has no values."""

    name: str
    type: Type
    attributes: str = ""
    values: tuple = ()

    @property
    def sql(self):
        return f"{quote(self.name)} {self.type.sql} {self.attributes}".strip()


def _literals(*texts):
    return [literal(text) for text in texts]


_DATETIMES = _literals("1000-01-01", "9999-12-31 23:59:59.999999", "0000-00-00", "2024-03-31 02:30:00.5")
_TIMESTAMPS = _literals("1970-01-01 00:00:01", "2038-01-19 03:14:07.999", "0000-00-00", "2024-10-27 01:30:00")
_TIMES = _literals("-838:59:59", "838:59:59", "00:00:00", "-00:00:01.000001")
_UUIDS = _literals(
    "00000000-0000-0000-0000-000000000000",
    "11223344-5566-1788-99aa-bbccddeeff00",
    "ffeeddcc-bbaa-4988-b766-554433221100",
)
_FIXED_TYPES = [
    Type("BOOLEAN", ["0", "1", "-1"], ("INT",)),
    Type("DECIMAL(9,2)", ["0", "-9999999.99", "0.05"], ("DECIMAL(14,4)", "DECIMAL(9,1)", "DOUBLE")),
    Type("DECIMAL(65,30)", ["0", f"{'9' * 35}.{'9' * 30}", f"-0.{'0' * 29}1"], ("VARCHAR(80)",)),
    Type("FLOAT", ["0", "1234567", "0.1", "-3.4028234e38", "1.1754944e-38"], ("DOUBLE",)),
    Type("FLOAT(9,2)", ["0", "1234567.25", "-0.01"], ("DOUBLE", "DECIMAL(12,2)")),
    Type("DOUBLE", ["0", "0.30000000000000004", "1.7976931348623157e308", "-5e-324"], ("VARCHAR(40)",)),
    Type("BIT(1)", ["0", "1"], ("BIT(9)", "TINYINT")),
    Type("BIT(64)", ["0", "39", "92", str(2**64 - 1)], ("BIGINT UNSIGNED",)),
    Type("DATE", _literals("1000-01-01", "9999-12-31", "0000-00-00", "2024-02-00"), ("DATETIME",)),
    Type("DATETIME", _DATETIMES, ("DATETIME(3)", "DATE")),
    Type("DATETIME(6)", _DATETIMES, ("DATETIME",)),
    Type("TIMESTAMP", _TIMESTAMPS, ("TIMESTAMP(6)", "DATETIME")),
    Type("TIMESTAMP(3)", _TIMESTAMPS, ("TIMESTAMP(6)",)),
    Type("TIME", _TIMES, ("TIME(3)",)),
    Type("TIME(6)", _TIMES, ("TIME",)),
    Type("YEAR", ["0", "1901", "2000", "2155"], ("SMALLINT",)),
    Type("JSON", _literals("null", '{"b": 1,  "a": "é\\n;"}', "[1.0, 1e2]"), ("LONGTEXT",)),
    Type("UUID", _UUIDS, ("CHAR(36)", "BINARY(16)")),
    Type("INET4", _literals("0.0.0.0", "192.0.2.39", "255.255.255.255"), ("VARCHAR(15)", "INET6")),
    Type("INET6", _literals("::", "2001:db8::5c27", "::ffff:192.0.2.1"), ("VARCHAR(45)",)),
    Type("VECTOR(2)", ["x'0000803f000000c0'", "x'275c0a3f00000000'"]),
]
#: Types with a default that differs each time it is evaluated.
RANDOM_DEFAULTS = [
    (Type("UUID", _UUIDS), "DEFAULT UUID()"),
    (Type("CHAR(36)", _UUIDS), "DEFAULT UUID()"),
    (Type("BINARY(16)", _BYTES), "DEFAULT (UNHEX(SYS_GUID()))"),
    (Type("BIGINT UNSIGNED", ["1", "2"]), "DEFAULT UUID_SHORT()"),
    (Type("DOUBLE", ["0.5"]), "DEFAULT RAND()"),
    (Type("DATETIME(6)", _DATETIMES), "DEFAULT NOW(6)"),
    (Type("DATETIME(6)", _DATETIMES), "DEFAULT SYSDATE(6)"),
    (Type("TIMESTAMP", _TIMESTAMPS), "DEFAULT CURRENT_TIMESTAMP ON UPDATE CURRENT_TIMESTAMP"),
]


class Types:
    """Draws random column types."""

    def __init__(self, server, rng):
        self.rng = rng
        self.collations = {}
        for charset, collation in server.rows(
            "SELECT CHARACTER_SET_NAME, FULL_COLLATION_NAME "
            "FROM information_schema.COLLATION_CHARACTER_SET_APPLICABILITY ORDER BY ID"
        ):
            self.collations.setdefault(charset, []).append(collation)
        self.texts = {charset: _representable_texts(server, charset) for charset in self.collations}

    def charset(self):
        return self.rng.choice(["utf8mb4", self.rng.choice(list(self.collations))])

    def charset_clause(self, charset):
        return f"CHARACTER SET {charset} COLLATE {self.rng.choice(self.collations[charset])}"

    def any(self, charset):
        """Draw a type for a table that has this default character set."""
        candidates = [
            self.integer(),
            self.text(charset),
            self.binary(),
            self.enum(),
            self.set(),
            self.spatial(),
            self.rng.choice(_FIXED_TYPES),
        ]
        return self.rng.choices(candidates, weights=[3, 7, 2, 1, 1, 1, 9])[0]

    def integer(self):
        name, bits = self.rng.choice(list(_INTEGER_BITS.items()))
        sign = self.rng.choice(["", "", " UNSIGNED", " ZEROFILL"])
        lowest = 0 if sign else -(2 ** (bits - 1))
        values = [str(value) for value in (lowest, 0, 1, 42, lowest + 2**bits - 1)]
        return Type(name + sign, values, (f"BIGINT{sign}", "DECIMAL(30,2)", "SMALLINT", "VARCHAR(30)"))

    def text(self, charset):
        name = self.rng.choice(["CHAR(20)", "VARCHAR(20)", "VARCHAR(60)", "TINYTEXT", "TEXT", "MEDIUMTEXT", "LONGTEXT"])
        clause = ""
        if self.rng.random() < 0.6:
            charset = self.charset()
            clause = " " + self.charset_clause(charset)
        conversions = [other + clause for other in ("VARCHAR(300)", "LONGTEXT", "CHAR(8)")]
        conversions.append(f"{name} {self.charset_clause('utf8mb4')}")
        return Type(name + clause, self.texts[charset], tuple(conversions))

    def binary(self):
        name = self.rng.choice(["BINARY(16)", "VARBINARY(16)", "TINYBLOB", "BLOB COMPRESSED", "MEDIUMBLOB", "LONGBLOB"])
        return Type(name, _BYTES, ("LONGBLOB", "VARBINARY(300)", "BINARY(20)"))

    def enum(self):
        labels = _literals(*self.rng.sample(["z", "a", "2", "1", "", "it's", "ü", "x,y", "NULL"], 5))
        return Type(_labelled_type("ENUM", labels), labels, _relabelled_types("ENUM", labels))

    def set(self):
        labels = _literals("z", "2", "ü")
        values = [*labels, *_literals("", "z,2,ü")]
        return Type(_labelled_type("SET", labels), values, _relabelled_types("SET", labels))

    def spatial(self):
        name, shape = self.rng.choice(list(_SHAPES.items()))
        return Type(name, [f"ST_GeomFromText('{shape}', {srid})" for srid in (0, 4326)], ("GEOMETRY",))


def _labelled_type(name, labels):
    return f"{name}({', '.join(labels)}) CHARACTER SET utf8mb4"


def _relabelled_types(name, labels):
    return _labelled_type(name, [*labels, "'new'"]), _labelled_type(name, labels[::-1])


def _representable_texts(server, charset):
    texts = _literals(*TEXTS)
    round_trips = [f"HEX(CONVERT(CONVERT({text} USING {charset}) USING utf8mb4)) = HEX({text})" for text in texts]
    (survived,) = server.rows(f"SELECT {', '.join(round_trips)}")
    return [text for text, same in zip(texts, survived) if same]
