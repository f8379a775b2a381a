"""Finding why a member does not start, even when later containers only report an unfinished bootstrap."""

import subprocess
from pathlib import Path
from types import SimpleNamespace
from typing import Any, cast

import pytest

import swarmbook
from swarmbook.base.secrets import register
from swarmbook.book.book import Book
from swarmbook.components.galera.exit_log import _UNFINISHED_BOOTSTRAP, exit_reason

REASON = "galera: ERROR: init.d/10-app.sql ended with exit code 1"
#: As logged by the image's entrypoint.
UNFINISHED = "galera: ERROR: an earlier bootstrap did not finish. Run phase 07 again"


def reason_from(logs: dict[str, str], data_path: str = "/nonexistent") -> str:
    """Run exit_reason against a fake ``docker`` that has these exited containers, newest first."""
    docker = f"docker() {{ case $1 in ps) echo '{' '.join(logs)}' | tr ' ' '\\n' ;; logs) for last; do :; done; case $last in "
    docker += "".join(f"{name}) echo '{log}' ;; " for name, log in logs.items()) + "esac ;; esac; }\n"

    def run(script: Any, **_: object) -> SimpleNamespace:
        result = subprocess.run(["sh", "-c", docker + str(script)], capture_output=True, text=True, check=True)
        return SimpleNamespace(stdout=result.stdout)

    params = SimpleNamespace(mariadb_cluster_name="galera", mariadb_data_path=data_path)
    return exit_reason(cast(Book, SimpleNamespace(params=params, fleet={"n1": SimpleNamespace(run=run)})), "n1")


@pytest.mark.parametrize(
    ("logs", "expected"),
    [
        ({"c1": REASON}, REASON),
        ({"c3": UNFINISHED, "c2": UNFINISHED, "c1": REASON}, REASON),
        ({"c2": REASON, "c1": "galera: an earlier one"}, REASON),
        ({"c1": UNFINISHED}, UNFINISHED),
        ({"c1": "nothing that counts"}, "nothing in its log"),
    ],
)
def test_exit_reason_skips_containers_that_only_report_an_unfinished_bootstrap(
    logs: dict[str, str], expected: str
) -> None:
    assert reason_from(logs) == expected


def test_exit_reason_includes_the_masked_output_of_the_failed_script(tmp_path: Path) -> None:
    register("Tulip-4711")
    (tmp_path / "galera/init.d").mkdir(parents=True)
    (tmp_path / "galera/init.d/.errors").write_text("10-app.sql: ERROR: Tulip-4711\n")
    log = f"2027-01-08T10:00:00Z {REASON}; its last lines are in init.d/.errors."
    assert reason_from({"c1": log}, str(tmp_path)) == f"10-app.sql: ERROR: ********\n{log}"
    assert reason_from({"c1": "galera: another cause"}, str(tmp_path)) == "galera: another cause"


def test_the_entrypoint_logs_the_expected_unfinished_bootstrap_message() -> None:
    entrypoint = Path(swarmbook.__file__).parent / "agent/bootstrap.py"
    assert _UNFINISHED_BOOTSTRAP in entrypoint.read_text()
