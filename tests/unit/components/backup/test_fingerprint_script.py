"""The script that fingerprints a transaction, with scripts in place of the database's programs."""

import hashlib
import os
import shutil
import subprocess

import pytest

from swarmbook.components.backup.logs import BinlogPosition, Member, fingerprint_probe

pytestmark = pytest.mark.skipif(not shutil.which("sha256sum"), reason="needs sha256sum")

DECODED_LOG = "#270104 10:00:00 server id 7\tQuery\n### b\n### a\n# End of log file\n"


def fingerprint(folder, **programs):
    programs |= {"mariadb": "true", "mariadb-binlog": f"printf %s '{DECODED_LOG}'"}
    for name, script in programs.items():
        (folder / name).write_text(f"#!/bin/sh\n{script}\n")
        (folder / name).chmod(0o755)
    probe = fingerprint_probe(Member("", BinlogPosition(True, source="7-7")), "binlog.000002", 812)
    environment = {"PATH": f"{folder}:{os.environ['PATH']}"}
    return probe.answer(subprocess.check_output(["sh", "-c", probe.command], env=environment, text=True), "sw1")


def test_the_fingerprint_covers_the_time_and_the_sorted_rows(tmp_path):
    assert fingerprint(tmp_path) == hashlib.sha256(b"### a\n### b\nbegan #270104 10:00:00\n").hexdigest()[:16]


def test_the_fingerprint_is_unknown_if_the_rows_cannot_be_sorted(tmp_path):
    # sort fails like this if the disk has no room for its temporary file.
    assert fingerprint(tmp_path, sort="exit 2") == ""
