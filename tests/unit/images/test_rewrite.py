"""The MariaDB plugin's query rewriter, compiled without a server."""

import ctypes
import subprocess
from importlib.resources import files
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

DRIVER = Path(__file__).with_name("rewrite_driver.c")


def build(output, *options):
    source = files("swarmbook.images") / "galera" / "corrections"
    subprocess.run(["cc", "-Wall", "-Werror", "-I", str(source), *options, "-o", output, DRIVER], check=True)
    return output


@pytest.fixture(scope="module")
def rewrite(tmp_path_factory):
    library = ctypes.CDLL(str(build(tmp_path_factory.mktemp("plugin") / "rewrite.so", "-O2", "-shared", "-fPIC")))

    def call(query, privileged=False, escapes=False, encoding="utf-8"):
        buffer = ctypes.create_string_buffer(data := query.encode(encoding), len(data))
        library.rewrite_query(buffer, ctypes.c_long(len(data)), privileged, escapes, encoding == "sjis")
        return buffer.raw.decode(encoding)

    return call


def normalize_whitespace(query):
    return " ".join(query.split())


@pytest.mark.parametrize(
    ("query", "expected"),
    [
        ("CREATE TABLE t (a INT) ENGINE=MyISAM", "CREATE TABLE t (a INT) MIN_ROWS=0"),
        ("alter table t engine = 'maria', row_format page", "alter table t MIN_ROWS=0 , MIN_ROWS=0"),
        ("CREATE TABLE t (a INT) /*!40000 ENGINE Aria */", "CREATE TABLE t (a INT) /*!40000 MIN_ROWS=0 */"),
        ("CREATE TABLE t (a INT) /*!99997 ENGINE Aria */", "CREATE TABLE t (a INT) /*!99997 MIN_ROWS=0 */"),
        ("CREATE TABLE scratch (a INT) ENGINE=Aria", "CREATE TABLE scratch (a INT) MIN_ROWS=0"),
        ("/*M!999999 ' */ CREATE TABLE t (a INT) ENGINE=Aria", "/*M!999999 ' */ CREATE TABLE t (a INT) MIN_ROWS=0"),
        (
            "SET STATEMENT sql_log_bin=0 FOR CREATE DEFINER=root@h VIEW v",
            "SET STATEMENT sql_log_bin=0 FOR CREATE VIEW v",
        ),
        ("CREATE DEFINER=root@localhost VIEW v AS SELECT 1", "CREATE VIEW v AS SELECT 1"),
        ("CREATE OR REPLACE DEFINER = 'o''b' @ 10.0.0.1 EVENT e", "CREATE OR REPLACE EVENT e"),
        ("ALTER ALGORITHM=MERGE DEFINER=`a`@`%`VIEW v", "ALTER ALGORITHM=MERGE VIEW v"),
        ("CREATE DEFINER=/* x */some@one PROCEDURE p() DO 1", "CREATE /* x */ PROCEDURE p() DO 1"),
        (
            "/*!50003 CREATE*/ /*!50017 DEFINER=`root`@`localhost`*/ /*!50003 TRIGGER t */",
            "/*!50003 CREATE*/ /*!50017 */ /*!50003 TRIGGER t */",
        ),
    ],
)
def test_unreplicated_engines_and_foreign_definers_are_removed(rewrite, query, expected):
    assert normalize_whitespace(rewrite(query)) == expected


@pytest.mark.parametrize(
    "query",
    [
        "CREATE TABLE kept (a INT) ENGINE=MyISAM",
        "CREATE TABLE mysql.t (a INT) ENGINE=Aria",
        "ALTER TABLE scratch ENGINE=Aria",
        "CREATE PROCEDURE p() BEGIN DO 1; CREATE TABLE t (a INT) ENGINE=Aria; END",
        "CREATE TABLE t (a INT); CREATE TABLE u (a INT) ENGINE=Aria",
        "CREATE TABLE t (a INT) --\x7f ENGINE=Aria",
        "CREATE TEMPORARY TABLE t (a INT) ENGINE=MyISAM",
        "CREATE TABLE t AS SELECT engine = 'MyISAM' FROM u",
        "CREATE DEFINER=CURRENT_ROLE VIEW v AS SELECT definer = root",
        "CREATE DEFINER=some_role VIEW v AS SELECT 1",
        "CREATE TABLE t (a INT REFERENCES p (a) ON DELETE CASCADE) ENGINE=MyISAM ROW_FORMAT=FIXED",
        "CREATE SQL SECURITY DEFINER VIEW v AS SELECT 1",
        "CREATE DEFINER='root'@'a\\'b' VIEW v AS SELECT 1",
        "/*!80016 ' */ DO '; CREATE TABLE t (a INT) ENGINE=MyISAM'",
    ],
)
def test_statements_that_need_no_rewrite_are_unchanged(rewrite, query):
    assert rewrite(query) == query


def test_a_privileged_session_keeps_its_definer(rewrite):
    query = "CREATE DEFINER=app@'%' VIEW v AS SELECT 1"
    assert rewrite(query, privileged=True) == query != rewrite(query)


def test_an_option_after_an_escaped_quote_is_rewritten(rewrite):
    query = r"CREATE TABLE t (a INT COMMENT 'it\'s', b INT COMMENT '\\') COMMENT '\\\'' ENGINE=Aria"
    assert rewrite(query, escapes=True).rstrip() == query.replace("ENGINE=Aria", "MIN_ROWS=0")


@pytest.mark.parametrize(
    ("start", "session"),
    [
        ("CREATE TABLE [o'x] (a INT) COMMENT ", {}),
        ("CREATE TABLE [o]]'x] (a INT) COMMENT ", {}),
        ("CREATE TABLE t (a INT COMMENT '表') COMMENT ", {"encoding": "sjis", "escapes": True}),
        (r"CREATE TABLE t (a INT COMMENT '\') COMMENT ", {}),
    ],
)
def test_strings_are_unchanged_in_other_modes_and_character_sets(rewrite, start, session):
    query = start + "') ENGINE=MyISAM'"
    assert rewrite(query, **session) == query


BAIT = ["; CREATE TABLE t (a INT) ENGINE=MyISAM", ";CREATE DEFINER=root@h VIEW v", " ENGINE=Aria ", "é"]
texts = st.lists(st.sampled_from([*BAIT, "'", '"', "`", "\\", "/*", "*/", "/*!", "#", "-- ", "\n", ")"])).map("".join)


@given(texts, texts)
def test_strings_with_backslash_escapes_never_change(rewrite, first, second):
    escaped = (text.replace("\\", "\\\\").replace("'", "\\'") for text in (first, second))
    query = "CREATE TABLE t (a TEXT DEFAULT '{}') COMMENT '{}'".format(*escaped)
    assert rewrite(query, escapes=True) == query


@st.composite
def literals(draw):
    """A string or an identifier, escaped in any of the ways that the server accepts in some SQL mode."""
    text, quote = draw(texts), draw(st.sampled_from("'\"`"))
    if quote != "`" and draw(st.booleans()):
        return quote + text.replace("\\", "\\\\").replace(quote, f"\\{quote}") + quote
    return quote + text.replace(quote, quote * 2) + quote


comments = st.one_of(
    texts.map(lambda text: f"# {text.replace(chr(10), '')}\n"),
    st.builds(
        lambda start, text: f"{start} {text.replace('*', '')} */",
        st.sampled_from(["/*", "/*!80016", "/*M!999999"]),
        texts,
    ),
)
TEMPLATES = [
    "SET STATEMENT sql_log_bin = 0, time_zone = {} FOR UPDATE t SET sql_log_bin = {}",
    "INSERT INTO t VALUES ({}, {})",
    "UPDATE t SET engine = {} WHERE definer = {}",
    "CREATE TABLE t (a TEXT DEFAULT {}) COMMENT {} ENGINE=MyISAM",
    "CREATE TABLE t ENGINE=MyISAM SELECT {}, {}",
    "CREATE DEFINER=root@h VIEW v AS SELECT {}, {}",
]
values = st.builds("{} {}".format, st.just("") | comments, literals())


@pytest.mark.slow
@settings(max_examples=500)
@given(st.lists(st.tuples(st.sampled_from(TEMPLATES), values, values), min_size=1, max_size=3))
def test_strings_identifiers_and_comments_never_change(rewrite, statements):
    query = ";".join(template.format(*data) for template, *data in statements)
    # Mask every character of the SQL templates with NUL, so that only the strings, identifiers and comments remain.
    data_only = ";".join(
        "{}".join("\0" * len(part) for part in template.split("{}")).format(*data) for template, *data in statements
    )
    assert all(kept in ("\0", new) for kept, new in zip(data_only, rewrite(query), strict=True))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("start", "repeated", "end"),
    [
        ("INSERT INTO t VALUES ", "('abcdefg'),", "('a;b')"),
        ("CREATE TABLE ", "IF ", ";"),
        ("CREATE TABLE t ", "ENGINE /* */", ";"),
        ("", "CREATE TABLE t;", ""),
        ("DO ", "''", ";"),
    ],
)
def test_a_query_of_the_largest_default_size_is_processed(rewrite, start, repeated, end):
    """If the rewriter took quadratic time, each of these queries would exceed the test's timeout."""
    query = start + repeated * ((16 << 20) // len(repeated)) + end
    assert rewrite(query) == query


@pytest.mark.slow
def test_fuzzing_finds_no_memory_error_or_undefined_behaviour(tmp_path):
    fuzzer = build(tmp_path / "fuzz", "-O1", "-fsanitize=address,undefined", "-fno-sanitize-recover=all")
    result = subprocess.run(
        [fuzzer, "1", "300000"], capture_output=True, text=True, env={"ASAN_OPTIONS": "detect_leaks=0"}
    )
    assert (result.returncode, result.stderr) == (0, "") and int(result.stdout) > 100
