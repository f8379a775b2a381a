"""The parts of `make test-upstream` that need no Docker Engine."""

from pathlib import Path

import pytest

from tools.upstream.__main__ import format_report, parse_options, select_tests
from tools.upstream.allowed import ALLOWED_FILE, Reason, parse_allowed, reason_for
from tools.upstream.compare import PROOF, ComparisonError, Mode, Verdict, compare
from tools.upstream.mtr import server_options
from tools.upstream.output import Result, parse_cases, parse_results

PASSED = Result.PASSED
FAILED = Result.FAILED
CRASHED = Result.CRASHED_OR_HUNG
CASE = "galera.a,binlogon"
CONTROL = "galera.control"
LISTED = Reason(page="docs/schema.md", quote="A sentence from the manual.", tests=["galera.a"])
MYISAM = LISTED.model_copy(update={"only_prefer_innodb": True})
ENTRY = "- {page: docs/schema.md, quote: A sentence from the manual., tests: [galera.a]}\n"

# The format is that of MariaDB 11.8.10.
OUTPUT = """\
worker[01] Using MTR_BUILD_THREAD 300, with reserved ports 19000..19029
galera.disabled                          [ disabled ]  cannot work reliably
galera.a 'binlogon'                      w1 [ fail ]
        Test ended at 2027-01-04 18:25:07

CURRENT_TEST: galera.a
Result length mismatch
galera.a 'binlogoff'                     w2 [ pass ]     16
galera_sr.features#136 'one,two'         [ pass ]     16
galera.split                             worker[01] mysql-test-run: WARNING: Test reserved for w5 picked up by w1
w1 [ pass ]    357
galera.debug                             w1 [ skipped ]  debug_sync is not available
galera.crash                             w1 [ fail ]
270104 18:25:07 [ERROR] /usr/sbin/mariadbd got signal 11 ;
galera.hang                              w2 [ fail ]  timeout after 180 seconds
wsrep.first                              w1 [ pass ]     23
wsrep.second                             w1 [ pass ]     23
***Warnings generated in error logs during shutdown after running tests: wsrep.first wsrep.second

Warning: Internal memory accounting error of 4088 bytes
"""


class ScriptedMtr:
    """Gives each case its scripted results in turn. A case without a script passes."""

    def __init__(self, script: dict[tuple[Mode, str], list[Result]]) -> None:
        self.script = {key: list(results) for key, results in script.items()}
        self.runs: list[tuple[Mode, list[str], bool]] = []

    def __call__(self, mode: Mode, cases: list[str], *, isolated: bool) -> dict[str, Result]:
        self.runs.append((mode, cases, isolated))
        return {case: self.script.get((mode, case), [PASSED]).pop(0) for case in cases}


@pytest.mark.parametrize(
    ("case", "expected"),
    [
        ("galera.a,binlogon", FAILED),
        ("galera.a,binlogoff", PASSED),
        ("galera_sr.features#136,one,two", PASSED),
        ("galera.split", PASSED),
        ("galera.disabled", Result.SKIPPED),
        ("galera.debug", Result.SKIPPED),
        ("galera.crash", CRASHED),
        ("galera.hang", CRASHED),
        ("galera.never_reported", Result.MISSING),
    ],
)
def test_each_case_gets_its_own_result(case: str, expected: Result) -> None:
    assert parse_results(OUTPUT, [case]) == {case: expected}


def test_a_warning_at_shutdown_fails_every_test_that_the_server_ran() -> None:
    assert set(parse_results(OUTPUT, ["wsrep.first", "wsrep.second"]).values()) == {FAILED}


def test_a_failed_test_explains_a_warning_at_shutdown() -> None:
    output = OUTPUT.replace("wsrep.first wsrep.second", "wsrep.first galera.crash")
    assert parse_results(output, ["wsrep.first"]) == {"wsrep.first": PASSED}


def test_a_dry_run_lists_the_cases() -> None:
    output = "Collecting tests...\nwsrep.b\ngalera.a 'binlogon'\ngalera_sr.features#136\n"
    assert parse_cases(output) == ["galera.a,binlogon", "galera_sr.features#136", "wsrep.b"]


@pytest.mark.parametrize(
    ("reason", "ours", "without_plugin", "stock", "expected"),
    [
        (None, [PASSED], [], [], Verdict.PASSED),
        (None, [Result.SKIPPED], [], [], Verdict.SKIPPED),
        (None, [FAILED, PASSED], [], [], Verdict.FLAKY),
        (None, [Result.MISSING, PASSED], [], [], Verdict.FLAKY),
        (None, [FAILED, FAILED], [], [PASSED], Verdict.DIFFERS),
        (None, [FAILED, FAILED], [], [Result.SKIPPED], Verdict.DIFFERS),
        (None, [FAILED, FAILED], [], [FAILED, PASSED], Verdict.DIFFERS),
        (None, [FAILED, FAILED], [], [FAILED, FAILED], Verdict.FAILS_ON_STOCK),
        (None, [CRASHED, CRASHED], [], [FAILED, FAILED], Verdict.DIFFERS),
        (None, [CRASHED, CRASHED], [], [CRASHED, CRASHED], Verdict.FAILS_ON_STOCK),
        (LISTED, [PASSED], [], [], Verdict.PASSED),
        (LISTED, [FAILED], [], [], Verdict.LISTED),
        (LISTED, [CRASHED, CRASHED], [], [PASSED], Verdict.DIFFERS),
        (MYISAM, [FAILED], [PASSED], [], Verdict.NEEDS_MYISAM),
        (MYISAM, [FAILED], [FAILED, PASSED], [], Verdict.NEEDS_MYISAM),
        (MYISAM, [FAILED], [Result.SKIPPED], [PASSED], Verdict.DIFFERS),
        (MYISAM, [FAILED], [FAILED, FAILED], [PASSED], Verdict.DIFFERS),
        (MYISAM, [FAILED], [FAILED, FAILED], [FAILED, FAILED], Verdict.FAILS_ON_STOCK),
    ],
)
def test_the_verdict_follows_from_exactly_the_necessary_runs(
    reason: Reason | None, ours: list[Result], without_plugin: list[Result], stock: list[Result], expected: Verdict
) -> None:
    mtr = ScriptedMtr(
        {(Mode.OURS, CASE): ours, (Mode.NO_PREFER_INNODB, CASE): without_plugin, (Mode.STOCK, CASE): stock}
    )
    allowed = {"galera.a": reason} if reason else {}
    assert compare(mtr, [CASE, CONTROL], allowed) == {CASE: expected, CONTROL: Verdict.PASSED}
    assert not any(mtr.script.values())


def test_only_failures_run_again_on_new_servers_and_then_on_stock() -> None:
    mtr = ScriptedMtr({(Mode.OURS, CASE): [FAILED, FAILED]})
    compare(mtr, [CASE, CONTROL], {})
    assert mtr.runs == [
        (Mode.OURS, [PROOF, CASE, CONTROL], False),
        (Mode.OURS, [CASE], True),
        (Mode.STOCK, [PROOF, CASE], False),
    ]


@pytest.mark.parametrize("mode", Mode)
@pytest.mark.parametrize("result", [FAILED, Result.SKIPPED, Result.MISSING])
def test_every_mode_must_prove_which_code_is_loaded(mode: Mode, result: Result) -> None:
    script = {(Mode.OURS, CASE): [FAILED], (Mode.NO_PREFER_INNODB, CASE): [FAILED, FAILED]}
    with pytest.raises(ComparisonError, match=f"did not pass in the mode {mode.value}"):
        compare(ScriptedMtr(script | {(mode, PROOF): [result, result]}), [CASE, CONTROL], {"galera.a": MYISAM})


def test_a_case_that_never_gets_a_result_is_an_error() -> None:
    with pytest.raises(ComparisonError, match=f"without a result for {CASE}"):
        compare(ScriptedMtr({(Mode.OURS, CASE): [Result.MISSING, Result.MISSING]}), [CASE, CONTROL], {})


@pytest.mark.parametrize("result", [Result.SKIPPED, FAILED])
def test_a_run_that_compared_nothing_is_an_error(result: Result) -> None:
    mtr = ScriptedMtr({(Mode.OURS, CASE): [result, result], (Mode.STOCK, CASE): [result, result]})
    with pytest.raises(ComparisonError, match="nothing was compared"):
        compare(mtr, [CASE], {})


def test_a_full_run_leaves_out_state_transfers_and_the_proof() -> None:
    names = ["galera/t/a", "galera/t/galera_sst_rsync", "galera/t/swarmbook_loaded", "galera_sr/t/b#1", "wsrep/t/c"]
    assert select_tests([f"suite/{name}.test" for name in names]) == ["galera.a", "galera_sr.b#1", "wsrep.c"]


def test_a_missing_suite_is_an_error() -> None:
    with pytest.raises(ComparisonError, match="no tests in the suites galera_sr"):
        select_tests(["suite/galera/t/a.test", "suite/wsrep/t/c.test"])


def test_the_stock_server_gets_the_same_options_without_our_code() -> None:
    stock = server_options(Mode.STOCK, binlog=True)
    assert "--mysqld=--log-bin" in stock
    assert "--mysqld=--log-bin" not in server_options(Mode.STOCK, binlog=False)
    assert set(stock) < set(server_options(Mode.OURS, binlog=True))


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["--series", "9.9"], "invalid choice"),
        (["--workers", "0"], "at least 1"),
        (["--subset", "galera.a"], "either --subset or"),
        (["main.select"], "SUITE.TEST"),
        ([PROOF], "part of every run"),
    ],
)
def test_bad_arguments_are_refused(arguments: list[str], message: str, capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(SystemExit, match="2"):
        parse_options(arguments)
    assert message in capsys.readouterr().err


def test_the_subset_names_tests() -> None:
    assert "galera_sr.galera_sr_log_bin" in parse_options(["--subset"]).tests


def test_the_report_names_differences_and_listed_tests_that_passed() -> None:
    verdicts = {CASE: Verdict.PASSED, CONTROL: Verdict.PASSED, "wsrep.c": Verdict.DIFFERS}
    report = format_report(verdicts, {"galera.a": LISTED})
    assert f"{CASE} is listed, but passed" in report
    assert "1 DIFFER FROM THE STOCK SERVER\n       wsrep.c" in report
    assert CONTROL not in report


def test_a_listed_combination_does_not_cover_the_others() -> None:
    assert reason_for(CASE, {CASE: LISTED}) is LISTED
    assert reason_for("galera.a,binlogoff", {CASE: LISTED}) is None


@pytest.mark.parametrize("text", ["", "[", ENTRY.replace("quote", "reason"), ENTRY * 2])
def test_an_invalid_list_is_refused(text: str) -> None:
    assert parse_allowed(ENTRY) == {"galera.a": LISTED}
    with pytest.raises(ValueError, match=r"allowed\.yaml"):
        parse_allowed(text)


def test_the_manual_has_the_line_that_explains_each_allowed_difference(root: Path) -> None:
    quotes = {(reason.page, reason.quote) for reason in parse_allowed(ALLOWED_FILE.read_text()).values()}
    assert quotes
    assert [(page, quote) for page, quote in quotes if quote not in (root / page).read_text()] == []
