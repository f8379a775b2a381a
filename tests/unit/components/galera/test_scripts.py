"""Init scripts: every entry is either loaded or refused with a reason, before the bootstrap."""

import bz2
import gzip
import lzma
import os
from compression import zstd
from pathlib import Path

import pytest

from swarmbook.base.codes import Code
from swarmbook.components.galera.scripts import _DEFAULT_REJECTION_REASON, Progress, initial_scripts
from swarmbook.testing.errors import raises

CREATE = b"CREATE TABLE t (id INT PRIMARY KEY);\n"


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    (tmp_path / "init").mkdir()
    return tmp_path / "init"


def put(folder: Path, **files: bytes) -> None:
    for name, content in files.items():
        (folder / name.replace("__", ".")).write_bytes(content)


def test_an_empty_setting_means_no_init_scripts() -> None:
    assert initial_scripts("").files == ()


def test_every_supported_script_type_runs_in_name_order(folder: Path) -> None:
    put(folder, b__sql=CREATE, a__SQL=CREATE, c__sql__gz=gzip.compress(CREATE), d__sql__xz=lzma.compress(CREATE))
    put(folder, e__sql__bz2=bz2.compress(CREATE), f__sql__zst=zstd.compress(CREATE), g__sh=b"echo ok\n")
    scripts = initial_scripts(str(folder))
    assert scripts.run == ("a.SQL", "b.sql", "c.sql.gz", "d.sql.xz", "e.sql.bz2", "f.sql.zst", "g.sh")
    assert [path.name for path in scripts.files] == list(scripts.run)


@pytest.mark.parametrize(
    "source",
    [
        b"source load.dump ;",
        b"SOURCE load.dump",
        b"\\. load.dump",
        b"SELECT 1;\n  source ./load.dump;\n",
        b"-- a comment\nsource load.dump;\r\n",
        b"DELIMITER $$\nCREATE PROCEDURE p() BEGIN END $$\nDELIMITER ;\nsource 'load.dump'",
        b"/*!40101 SET NAMES utf8 */;\nsource load.dump",
    ],
)
@pytest.mark.parametrize("compress", [bytes, gzip.compress, lzma.compress, bz2.compress, zstd.compress])
def test_a_sourced_file_is_uploaded_with_its_script(folder: Path, source: bytes, compress: object) -> None:
    suffix = {gzip.compress: ".gz", lzma.compress: ".xz", bz2.compress: ".bz2", zstd.compress: ".zst"}.get(compress, "")  # type: ignore[call-overload]
    (folder / f"all.sql{suffix}").write_bytes(compress(source))  # type: ignore[operator]
    put(folder, load__dump=b"INSERT INTO t VALUES (1);\n")
    scripts = initial_scripts(str(folder))
    assert [path.name for path in scripts.files] == [f"all.sql{suffix}", "load.dump"]
    assert scripts.run == (f"all.sql{suffix}",)


def test_sql_that_another_script_sources_is_not_run_twice(folder: Path) -> None:
    put(folder, a__sql=b"source b.sql;\n", b__sql=CREATE)
    assert initial_scripts(str(folder)).run == ("a.sql",)


def test_a_file_named_in_a_bash_script_is_uploaded_with_it(folder: Path) -> None:
    put(folder, load__sh=b"tar xf data.tar.gz\n", data__tar__gz=b"...")
    assert [path.name for path in initial_scripts(str(folder)).files] == ["data.tar.gz", "load.sh"]


@pytest.mark.parametrize(
    "sql",
    [
        b"CREATE TABLE t (\n  source varchar(50) NOT NULL,\n  id INT\n);\n",
        b"SELECT s.id FROM\nsource s.id;\n",
        b"INSERT INTO t VALUES ('" + b"x" * 10_000 + b"\nsource of.truth');\n",
    ],
)
def test_the_word_source_inside_a_statement_is_not_an_include(folder: Path, sql: bytes) -> None:
    put(folder, a__sql=sql)
    assert initial_scripts(str(folder)).run == ("a.sql",)


@pytest.mark.parametrize(
    ("name", "content", "why"),
    [
        ("seed.zip", b"PK", "extract"),
        ("seed.tar.gz", b"", "extract"),
        ("seed.gz", b"", "*.sql.gz"),
        ("seed.dump", b"", "rename"),
        ("README.md", b"read me", _DEFAULT_REJECTION_REASON),
        (".gitkeep", b"", _DEFAULT_REJECTION_REASON),
        ("bad.sql.gz", b"not packed", "decompressed"),
        ("zero.sql.gz", b"", "empty"),
        ("zero.sql.zst", b"", "empty"),
        ("zero.sql.xz", b"", "empty"),
        ("failed.sql.gz", gzip.compress(b"", mtime=0), "empty"),
        ("corrupt.sql.gz", gzip.compress(CREATE, mtime=0)[:10] + b"\xff" * 20, "decompressed"),
        ("bad.sql.zst", b"not packed", "decompressed"),
        ("windows.sql", CREATE.decode().encode("utf-16"), "UTF-16"),
        ("renamed.sql", gzip.compress(CREATE, mtime=0), "extension"),
        ("cut.sql.xz", lzma.compress(CREATE * 1000)[:40], "decompressed"),
        ("out.sql", b"source ../other.sql;\n", "../other.sql"),
        ("out.sql", b"\\. /tmp/x.sql\n", "/tmp/x.sql"),
    ],
)
def test_an_unusable_entry_is_refused_with_its_reason(folder: Path, name: str, content: bytes, why: str) -> None:
    put(folder, a__sql=CREATE)
    (folder / name).write_bytes(content)
    with raises(Code.INIT_SCRIPTS_REFUSED, str(folder)) as caught:
        initial_scripts(str(folder))
    entry, _, reason = str(caught.value.seen).partition(": ")
    assert entry == name and why in reason


def test_all_unusable_entries_are_reported_together(folder: Path) -> None:
    put(folder, a__sql=CREATE, b__zip=b"")
    (folder / "dump.sql").mkdir()
    (folder / "gone.sql").symlink_to("nowhere")
    os.mkfifo(folder / "pipe.sql")
    (folder / "new\nline.sql").write_bytes(CREATE)
    with raises(Code.INIT_SCRIPTS_REFUSED, "dump.sql", "gone.sql", "pipe.sql", "line.sql", "b.zip") as caught:
        initial_scripts(str(folder))
    reasons = dict(line.split(": ", 1) for line in str(caught.value.seen).splitlines() if ": " in line)
    assert len(set(reasons.values())) == 5, "each entry has its own reason"


def test_a_folder_without_a_script_is_refused(folder: Path) -> None:
    with raises(Code.INIT_SCRIPTS_REFUSED, "*.sql"):
        initial_scripts(str(folder))
    assert initial_scripts(str(folder), look=False).files == ()


def test_a_missing_folder_is_refused(tmp_path: Path) -> None:
    with raises(Code.INIT_SCRIPTS_NOT_THERE, "nowhere"):
        initial_scripts(str(tmp_path / "nowhere"), look=False)


def test_progress_shows_the_script_size_time_and_statement() -> None:
    assert str(Progress("a.sql", 1_500_000, 9_000_000, 31, "INSERT INTO t")) == (
        "runs a.sql: 1.5 of 9.0 MB, 31 s, at INSERT INTO t"
    )
    assert str(Progress("b.sh", 0, 20, 4)) == "runs b.sh: 4 s"
