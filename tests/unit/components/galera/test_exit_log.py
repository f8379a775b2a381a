"""What a run reports of a member that does not start: the reason, also when the next container only points at it."""

from __future__ import annotations

import subprocess
from pathlib import Path
from types import SimpleNamespace
from typing import Any, cast

import pytest

import swarmbook
from swarmbook.book.book import Book
from swarmbook.components.galera.exit_log import _UNFINISHED_BOOTSTRAP, exit_reason

WHY = "galera: ERROR: init.d/10-app.sql ended with exit code 1"
#: As the image's entrypoint says it.
REFUSES = "galera: ERROR: an earlier bootstrap did not finish. Run phase 07 again"


def said_by(logs: dict[str, str]) -> str:
    """Run the node's part in a shell that has these ended containers, the newest first."""
    docker = f"docker() {{ case $1 in ps) echo '{' '.join(logs)}' | tr ' ' '\\n' ;; logs) for last; do :; done; case $last in "
    docker += "".join(f"{name}) echo '{log}' ;; " for name, log in logs.items()) + "esac ;; esac; }\n"

    def run(script: Any, **_: object) -> SimpleNamespace:
        done = subprocess.run(["sh", "-c", docker + str(script)], capture_output=True, text=True, check=True)
        return SimpleNamespace(stdout=done.stdout)

    params = SimpleNamespace(mariadb_cluster_name="galera")
    return exit_reason(cast(Book, SimpleNamespace(params=params, fleet={"n1": SimpleNamespace(run=run)})), "n1")


@pytest.mark.parametrize(
    ("logs", "said"),
    [
        ({"c1": WHY}, WHY),
        ({"c3": REFUSES, "c2": REFUSES, "c1": WHY}, WHY),
        ({"c2": WHY, "c1": "galera: an earlier one"}, WHY),
        ({"c1": REFUSES}, REFUSES),
        ({"c1": "nothing that counts"}, "nothing in its log"),
    ],
)
def test_the_reason_is_found(logs: dict[str, str], said: str) -> None:
    assert said_by(logs) == said


def test_the_image_says_it_in_these_words() -> None:
    entrypoint = Path(swarmbook.__file__).parent / "agent/bootstrap.py"
    assert _UNFINISHED_BOOTSTRAP in entrypoint.read_text()
