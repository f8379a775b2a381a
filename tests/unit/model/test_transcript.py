"""The transcript is masked, counts polls, and keeps the order of the requests."""

import html
import json
import re
import threading
from pathlib import Path

import pytest

from swarmbook.base.secrets import MASK, register
from swarmbook.model.command import UNKNOWN_EXIT, Excerpt, Via, read_details
from swarmbook.model.transcript import Command, Request, Transcript, emphasized, folded
from swarmbook.render.commands import as_html, command_blocks
from swarmbook.render.transcript import transcript_html, transcript_lines

COMMANDS = [
    Command("sw2", "true", 0, 0.5),
    Command("sw1", "cat <<END\na\nEND", 0, 1.25),
    Command("sw1", "ls /none", 2, 0.1, "ls: no such file\n`$(' \""),
]


def test_the_list_of_commands_is_in_order_and_escaped() -> None:
    page = as_html(COMMANDS)
    assert page.index("true") < page.index("&lt;&lt;END") < page.index("ls /none")
    assert as_html([]) == ""


def poll(text="docker info", **fields):
    return Request("sw1", text, read_only=True, quiet=True, **fields)


def test_a_steps_polls_are_one_entry_before_the_next_change() -> None:
    transcript = Transcript()
    with transcript.step():
        for text in ("a", "b", "a", "a"):
            transcript.add(poll(text), 0.5)
        transcript.record("sw1", "change", 0, 0.1)
        transcript.add(poll("a"), 0.5)
    entries = [(command.text, command.count, command.seconds) for command in transcript.since(0)]
    assert entries == [("a", 3, 1.5), ("b", 1, 0.5), ("change", 1, 0.1), ("a", 1, 0.5)]


def test_a_query_that_recovers_ends_with_its_success() -> None:
    transcript = Transcript()
    with transcript.step():
        for code in (0, 1, 0, 0):
            transcript.add(poll(exit=code, error="refused", excerpts=[Excerpt("docker info", "active")]), 0)
    commands = transcript.since(0)
    assert [(command.exit, command.count) for command in commands] == [(1, 1), (0, 3)]
    assert commands[0].began <= commands[1].began
    assert [line.outputs for line in transcript_lines(commands)] == [{"sw1": "active"}]


def test_a_poll_outside_a_step_is_not_recorded() -> None:
    transcript = Transcript()
    transcript.add(poll(), 0.1)
    assert transcript.since(0) == ()


def test_an_interrupted_request_has_an_unknown_outcome() -> None:
    transcript = Transcript()
    with pytest.raises(KeyboardInterrupt), transcript.sending(Request("sw1", "change")):
        raise KeyboardInterrupt
    assert [command.exit for command in transcript.since(0)] == [UNKNOWN_EXIT]


def test_the_transcript_merges_hosts_and_similar_commands_and_keeps_the_last_query() -> None:
    transcript = Transcript()
    with transcript.step():
        transcript.add(poll(excerpts=[Excerpt("docker info", "inactive")]), 0.1)
        for host in ("sw1", "sw2"):
            transcript.record(host, "systemctl restart docker", 0, 0.1)
        for name in "abcd":
            transcript.record("sw1", f"docker secret create {name} -", 0, 0.1)
        transcript.add(Request("sw1", "an upload"), 0.1)
        transcript.add(poll(excerpts=[Excerpt("docker info", "active")]), 0.1)
    assert [(line.text, line.outputs, line.similar) for line in transcript_lines(transcript.since(0))] == [
        ("systemctl restart docker", {"sw1": "", "sw2": ""}, 0),
        ("docker secret create a -", {"sw1": ""}, 3),
        ("docker info", {"sw1": "active"}, 0),
    ]


def change(host, text, began):
    return Command(host, text, 0, 1.0, began=began, excerpts=(Excerpt(text),))


@pytest.mark.parametrize(
    ("ran", "shown"),
    [
        ([("a", "start", 0), ("a", "stop", 2), ("a", "start", 4)], ["a start", "a stop", "a start"]),
        ([("a", "stop", 0), ("b", "stop", 2), ("a", "start", 4), ("b", "start", 6)], ["ab stop", "ab start"]),
        ([("a", "stop", 0), ("a", "start", 1), ("b", "stop", 1.5), ("b", "start", 3)], ["ab stop", "ab start"]),
        (
            [("a", "stop", 0), ("a", "start", 2), ("b", "stop", 4), ("b", "start", 6), ("c", "stop", 8)],
            ["a stop", "a start", "b stop", "b start", "c stop"],
        ),
    ],
    ids=["one host", "all hosts stop first", "in parallel", "rolling"],
)
def test_equal_changes_are_merged_only_if_the_order_is_kept(ran, shown) -> None:
    commands = [change(*fields) for fields in ran]
    assert [f"{''.join(line.outputs)} {line.text}" for line in transcript_lines(commands)] == shown
    blocks = command_blocks(commands, 9999)
    assert [block.splitlines()[1] for block in blocks] == [line.split()[1] for line in shown]


def shown(host, *excerpts, exit=0, read_only=True):
    return Command(host, "script", exit, 0.1, read_only=read_only, excerpts=excerpts)


def test_the_sender_can_fold_or_emphasize_a_request() -> None:
    transcript = Transcript()
    with folded():
        transcript.record("sw1", "routine", 0, 0.1)
    with emphasized():
        transcript.record("sw1", "main", 0, 0.1)
    transcript.record("sw1", "other", 0, 0.1)
    commands = transcript.since(0)
    assert len(commands) == 3
    assert [(line.text, line.is_emphasized) for line in transcript_lines(commands)] == [
        ("main", True),
        ("other", False),
    ]


def test_a_query_is_emphasized_only_without_a_main_change() -> None:
    query = shown("sw1", Excerpt("query", is_emphasized=True))
    main = shown("sw1", Excerpt("change", is_emphasized=True), read_only=False)
    assert [line.is_emphasized for line in transcript_lines([query])] == [True]
    assert [line.is_emphasized for line in transcript_lines([main, query])] == [True, False]


def test_a_setup_line_precedes_its_first_use_on_all_hosts() -> None:
    uses = [("sw1", "a", "one"), ("sw2", "b", "one"), ("sw1", "c", "two"), ("sw1", "d", "one")]
    lines = transcript_lines(shown(host, Excerpt(text, setup=(setup,))) for host, text, setup in uses)
    assert [line.text for line in lines] == ["one", "a", "b", "two", "c", "one", "d"]
    assert sorted(lines[0].outputs) == ["sw1", "sw2"]
    assert all(line.is_equivalent == line.is_setup for line in lines)


def test_only_the_output_lines_that_differ_name_their_hosts() -> None:
    (line,) = transcript_lines(shown(host, Excerpt("status", f"a\nb\nc {host}\nd")) for host in ("sw1", "sw2"))
    assert line.output_lines() == ["a", "b", "sw1: c sw1", "sw2: c sw2", "d"]


def test_a_command_is_shown_whole_or_not_at_all() -> None:
    script = "printf '%s  <b>\\n' --a-long-option\n" + "echo more; " * 40
    page = transcript_html([shown("sw1", Excerpt(script)), shown("sw1", Excerpt("echo " + "x" * 2000))])
    assert html.unescape(re.sub("<[^>]+>", "", page)) == f"sw1$ {script}\n"


def test_a_failed_script_claims_success_for_none_of_its_commands() -> None:
    lines = transcript_lines([shown("sw1", Excerpt("first"), Excerpt("second"), exit=1, read_only=False)])
    assert [bool(line.outputs["sw1"]) for line in lines] == [True, True]


def test_an_excerpt_is_masked_and_stored_in_the_released_form() -> None:
    register("s3cr3t-value")
    transcript = Transcript()
    excerpt = Excerpt("a", "b", note="s3cr3t-value", setup=("s3cr3t-value",), is_equivalent=True, is_emphasized=True)
    transcript.add(Request("sw1", "script", excerpts=[Excerpt("plain"), excerpt]), 0.1)
    (command,) = transcript.since(0)
    stored = json.dumps(command.details())
    assert "s3cr3t" not in stored
    assert json.loads(stored)["excerpts"] == [["plain", ""], ["a", "b"]]
    assert read_details(json.loads(stored))["excerpts"] == command.excerpts


def test_a_long_transcript_keeps_the_last_run_of_a_repeated_change() -> None:
    commands = [change("a", text, 2 * position) for position, text in enumerate(["start", "stop"] * 8 + ["start"])]
    assert [(line.text, line.earlier) for line in transcript_lines(commands)] == [("stop", 7), ("start", 8)]


def test_the_list_of_commands_ends_with_the_last_outcome_of_a_query() -> None:
    commands = [
        Command("sw1", "query", code, 0.1, tail, read_only=True) for code, tail in [(0, ""), (1, "down"), (0, "")]
    ]
    assert ["down" in block for block in command_blocks(commands, 9999)] == [False, True, False]


def test_commands_are_masked_and_only_failures_keep_their_output() -> None:
    register("s3cr3t-value")
    transcript = Transcript()
    transcript.record("sw1", "login s3cr3t-value", 0, 0.12345, "all\nfine")
    transcript.record("sw1", "login", 1, 0.1, "\n".join([*"abcdef", "bad s3cr3t-value"]))
    fine, failed = transcript.since(0)
    assert fine == Command("sw1", f"login {MASK}", 0, 0.123, excerpts=(Excerpt(f"login {MASK}"),))
    assert failed.tail == f"c\nd\ne\nf\nbad {MASK}"
    assert len(transcript.since(1)) == 1


def test_commands_are_written_to_the_ledger_of_the_run(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    register("s3cr3t-value")
    monkeypatch.setenv("SWARMBOOK_RUN_DIR", str(tmp_path))
    Transcript().record("sw1", "x s3cr3t-value\ny", 1, 0.1, "s3cr3t-value")
    Transcript().record("sw2", "z", 0, 0.1)
    lines = [json.loads(line) for line in (tmp_path / "ledger.jsonl").read_text().splitlines()]
    assert [(line["host"], line["exit"]) for line in lines] == [("sw1", 1), ("sw2", 0)]
    assert "s3cr3t" not in (tmp_path / "ledger.jsonl").read_text()


def test_concurrent_threads_lose_no_commands(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("SWARMBOOK_RUN_DIR", str(tmp_path))
    transcript = Transcript()
    threads = [
        threading.Thread(target=lambda n=n: [transcript.record(f"sw{n}", "x" * 500, 0, 0.1) for _ in range(20)])
        for n in range(8)
    ]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert transcript.position() == 160
    assert all(json.loads(line)["text"] == "x" * 500 for line in (tmp_path / "ledger.jsonl").read_text().splitlines())


def test_a_change_of_data_is_shown_at_the_writers_prompt() -> None:
    def sent(host, text, exit=0):
        excerpt = Excerpt(text, setup=("USE shop;",))
        return Command(host, text, exit, 0.1, via=Via.SQL, read_only="SELECT" in text, excerpts=(excerpt,))

    commands = [
        sent("sw1", "INSERT INTO t VALUES (1);"),
        sent("sw2", "SELECT * FROM t;"),
        sent("sw2", "SET GLOBAL wsrep_desync = ON;"),
        sent("sw3", "DELETE FROM t;", exit=1),
    ]
    assert [(sorted(line.outputs), line.notes) for line in transcript_lines(commands)] == [
        (["sw2", "sw3", "writer"], []),
        (["writer"], ["ran on sw1"]),
        (["sw2"], []),
        (["sw2"], []),
        (["sw3"], []),
    ]
    assert "writer sql&gt;" in transcript_html(commands)
