"""Only an unmistakable comment opens a section of a migration file, and every skipped statement is recorded."""

import re

import pytest
from hypothesis import given
from hypothesis import strategies as st

from swarmbook.components.sql.sections import up_section
from swarmbook.components.sql.skipped import DOWN_SECTION, OTHER_VERSIONS, Skipped, SkippedPart
from swarmbook.components.sql.splitting import UnclearScript, split


def select(script: str) -> tuple[str, Skipped]:
    skipped = Skipped()
    statements = up_section(split([script.encode()]), skipped)
    return "".join(statement.text for statement in statements), skipped


@pytest.mark.parametrize(
    ("script", "expected"),
    [
        ("-- migrate:up transaction:false\nA;\n-- migrate:down transaction:false\nB;", "A"),
        ("\ufeff-- +goose Up\r\nA;\r\n-- +goose Down\r\nB; C;", "A"),
        ("-- +migrate Down notransaction\nA;\n-- +migrate Up\nB;", "B"),
        ("A;\n-- //@UNDO\n-- SQL to undo the change goes here.\nB;", "A"),
        ("A;\n--//@UNDO\nB;", "A"),
        ("# --- !Ups\nA;\n# --- !Downs\nB;", "A"),
        ("-- !Ups\nA;\n-- !Downs\nB;", "A"),
        ("-- Up\nA;\n-- Down\nB;\n-- Up\nC;", "AC"),
        ("-- Up Migration\nA;\n-- Down Migration\nB;", "A"),
        ("USE a;\n-- === UP ===\nA;\n/*****\n * DOWN\n *****/\nB;", "USE aA"),
        ("A;\n-- //@UNDO\nB;\n-- swarmbook: end of file\nC;\n-- //@UNDO\nD;", "AC"),
        ("A;\n-- swarmbook: end of file\n-- Up\nB;\n-- Down\nC;", "AB"),
        ("-- migrate:up\nA;\n-- Revert the last change\nB;\n-- migrate:down\nC;", "AB"),
        ("-- migrate:up\nA;\n-- Rollback\n-- migrate:down\n-- Down: drop it\nB;", "A"),
    ],
)
def test_a_down_section_is_skipped(script: str, expected: str) -> None:
    run, skipped = select(script)
    assert run == expected
    assert list(skipped.parts) == [DOWN_SECTION]


@pytest.mark.parametrize(
    "script",
    [
        "A;\n-- down payments\nB;\n-- ROLLBACK;\nC;",
        "A;\n-- Up: the host answers\nB;\n-- up\nC;",
        "--changeset a:1\nA;\n--rollback DROP TABLE t;\nB;\n-- Down: DROP TABLE u;\nC;",
        "A;\n-- Revert the prices\nB;\n-- update the rest\n-- down_time is in seconds\nC;",
        "A; B; C;\n-- Down: nothing to do\n",
    ],
)
def test_ordinary_comments_skip_nothing(script: str) -> None:
    assert select(script) == ("ABC", Skipped())


def test_a_statement_for_another_server_version_is_recorded() -> None:
    run, skipped = select("/*M!999999\\- enable the sandbox mode */\nA;\n/*!50700 B */;\nC;\n/*!80016\nD */;\n")
    assert run == "AC"
    assert skipped.parts == {OTHER_VERSIONS: SkippedPart(2, [(3, 3), (5, 6)])}


def test_a_marker_in_a_string_is_data() -> None:
    assert select("'\n-- migrate:down\n'; B;") == ("'\n-- migrate:down\n'B", Skipped())


@pytest.mark.parametrize(
    ("script", "line"),
    [
        ("A;\n-- Up: the host answers\nB;\n-- Down: the host does not answer\nC;", 4),
        ("A;\n-- Up\nB;\n-- Down\nC;", 4),
        ("-- Up\nA;\n-- === Down (rollback) ===\nB;", 3),
        ("-- Up: add\nA;\n-- Down: drop one; drop the other\nB;", 3),
        ("-- Up\nA;\n-- Down - drop it\n\n-- the table\nB;", 3),
        ("-- Up\nA; -- down\nB;", 2),
        ("A;\n-- Down\nB;", 2),
        ("A;\n-- Rollback\nDELIMITER //\nB//", 2),
        ("A;\n-- !Down for maintenance\nB;", 2),
        ("A;\n-- migrate:down is not supported; restore a backup\nB;", 2),
        ("A;\n/* Disabled:\n-- migrate:down\nDROP TABLE t; */\nB;", 3),
        ("-- +goose Up\nA;\n-- down\nB;", 3),
        ("-- +goose Up\nA;\n-- +goose Down\nB;\n-- up\nC;", 5),
        ("-- Up\nA;\n-- Down\nB;\n-- Up: the next file\nC;", 5),
        ("-- upgrade --\nA;\n-- downgrade --\nB;", 3),
        ("-- 1 up\nA;\n-- 1 down\nB;", 3),
        ("A;\n-- evolution 1 !Downs\nB;", 2),
        ("A;\n-- // Revert @UNDO\nB;", 2),
        ("-- Up\nA;\n-- DOWN migration for t\nB;", 3),
        ("-- Up\nA;\n-- Revert\nB;", 3),
        ("-- Up\nA;\n-- ____ DOWN ____\nB;", 3),
        ("A;\n-- Rollback: drops t; data is lost\nB;", 2),
        ("-- +goose Down\nA;\n-- +goose StatementEnd-- +goose Up\nB;", 3),
        ("-- migrate:up\nA\n-- migrate:down\nB;\nC;", 3),
        ("-- migrate:down\nA\n\n-- migrate:up\nB;", 4),
        ("-- Up\nA\n-- Down\nB;\nC;", 3),
        ("A\n-- swarmbook: end of file\nB;", 2),
    ],
)
def test_a_doubtful_comment_is_refused_with_its_line(script: str, line: int) -> None:
    with pytest.raises(UnclearScript) as refusal:
        select(script)
    assert refusal.value.line == line


def test_every_down_section_of_joined_files_is_listed() -> None:
    _, skipped = select("-- migrate:up\nA;\n-- migrate:down\nB;\n\nC\n;\n" * 30)
    ranges = [(start + 4, start + 6) for start in range(0, 210, 7)]
    assert skipped.parts == {DOWN_SECTION: SkippedPart(60, ranges)}
    (note,) = skipped.notes()
    assert re.findall(r"(\d+)-(\d+)", note.seen) == [(str(first), str(last)) for first, last in ranges]


LINES = ["DO 1;", "DO 1; -- down", "", "-- Up", "-- Down", "-- Up: a", "-- Down: a", "-- migrate:up", "-- migrate:down"]


@given(st.lists(st.sampled_from(LINES)))
def test_each_statement_runs_or_is_recorded_unless_the_script_is_refused(lines: list[str]) -> None:
    skipped = Skipped()
    try:
        run = {statement.line for statement in up_section(split(["\n".join(lines).encode()]), skipped)}
    except UnclearScript as refusal:
        assert "--" in lines[refusal.line - 1]
        return
    ranges = skipped.parts.get(DOWN_SECTION, SkippedPart()).lines
    for number, line in enumerate(lines, 1):
        if line.startswith("DO"):
            assert (number in run) != any(first <= number <= last for first, last in ranges)
    if not {"-- Down", "-- migrate:down"} & set(lines):
        assert not ranges
