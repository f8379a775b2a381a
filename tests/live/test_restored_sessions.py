"""A restore reproduces whatever generated sessions and an administrator have committed since the backup.

With SWARMBOOK_TEST_RELEASE=COMMIT, that commit of swarmbook builds, backs up and restores instead.
"""

import os
import random
import re
from dataclasses import dataclass

import pytest

from swarmbook.params import load_params

from .generated.administration import administer, read_accounts
from .generated.contents import Contents, differences
from .generated.objects import read_objects
from .generated.servers import open_member
from .generated.sessions import KINDS, login_of, run_sessions
from .releases import Release

pytestmark = [pytest.mark.long, pytest.mark.timeout(3600)]
STATEMENTS = int(os.environ.get("SWARMBOOK_GENERATED_STATEMENTS", "2000"))
SEED = int(os.environ.get("SWARMBOOK_GENERATED_SEED", "1"))
_ADMINISTRATOR_STATEMENTS = 60
_EARLIER_POINTS = 2
_COMMENT_FIELD = 9
#: A restore computes these with the default time zone: see docs/schema.md.
_STORED_COLUMN = re.compile(r"\s*`(\w+)` .* GENERATED ALWAYS AS .* STORED")


@dataclass(frozen=True)
class Point:
    gtid: str
    objects: dict
    accounts: dict


def without_stored_columns(contents):
    stored = {match[1] for match in map(_STORED_COLUMN.match, contents.definition) if match}
    kept = [at for at, column in enumerate(contents.columns) if column not in stored]
    rows = [tuple(row[at] for at in kept) for row in contents.rows]
    return Contents(contents.definition, [contents.columns[at] for at in kept], rows)


def without_non_ascii_comment(routine):
    """The server logs a routine's comment in UTF-8, whatever the session's character set is: see docs/limits.md."""
    definition = list(routine.definition)
    if "\\x" in definition[_COMMENT_FIELD]:
        del definition[_COMMENT_FIELD]
    return Contents(definition)


def comparable(name, contents):
    return without_non_ascii_comment(contents) if name.startswith("routine ") else without_stored_columns(contents)


def read_point(server):
    objects = {
        f"{database}: {name}": comparable(name, contents)
        for (database,) in server.rows("SHOW DATABASES LIKE 'generated%'")
        for name, contents in read_objects(server, database).items()
    }
    ((gtid,),) = server.rows("SELECT CAST(WSREP_LAST_SEEN_GTID() AS CHAR)")
    return Point(gtid, objects, read_accounts(server))


@pytest.fixture
def lab(make_lab):
    return make_lab(
        ["r1", "r2", "r3"],
        lab_disk_gb=8,
        swarm_managers=1,
        with_endpoint=True,
        endpoint_writer_port=3307,
        mariadb_binlog_days=1,
        mariadb_version=os.environ.get("SWARMBOOK_TEST_SERIES", "11.8"),
    )


def test_restores_from_a_readers_logs_reproduce_many_sessions(lab, tmp_path):
    """Run sessions after a backup, and compare restores with the cluster at the end and at some points before it."""
    statements = STATEMENTS
    if commit := os.environ.get("SWARMBOOK_TEST_RELEASE"):
        swarmbook = Release(commit, lab, tmp_path).swarmbook
        # The release's own faults with an application's SQL would end the test before the restore.
        statements = 0
    else:

        def swarmbook(*arguments):
            lab.book(*arguments).expect(0)

    swarmbook("run")
    # Create the role before the backup. A replay that created it would become its admin, and could then grant it.
    swarmbook("sql", "--root", "CREATE ROLE gen_last; CREATE USER gen_zoe")
    swarmbook("backup")
    params = load_params(lab.home / lab.file())
    rng = random.Random(SEED)
    marks = [statements * (part + 1) // (_EARLIER_POINTS + 1) for part in range(_EARLIER_POINTS)]
    points = []

    def after_batch(writer, report):
        assert administer(writer, rng, _ADMINISTRATOR_STATEMENTS)
        if marks and report.statements >= marks[0]:
            del marks[0]
            points.append(read_point(writer))

    endpoint = lab.book("endpoint", "--json").expect(0).json
    report = run_sessions(
        params, login_of(endpoint), statements=statements, seed=SEED, kinds=KINDS, after_batch=after_batch
    )
    print(report)  # noqa: T201 - the refusals by cause
    assert not report.failures, "\n".join(report.failures)
    with open_member(params, endpoint["writer"]["member"].partition("-")[2]) as writer:
        writer.rows("GRANT gen_last TO gen_zoe")
        administer(writer, rng, _ADMINISTRATOR_STATEMENTS)
        # A statement that fails also uses a GTID, and release 0.4.0 accepts only a logged one as the target.
        writer.rows("CREATE OR REPLACE USER gen_end")
        end = read_point(writer)
        ((_, history),) = writer.rows("SHOW STATUS LIKE 'wsrep_cluster_state_uuid'")
    swarmbook("archive")
    targets = [(end.gtid if commit else "latest", end), *((f"{point.gtid}@{history[:8]}", point) for point in points)]
    for target, expected in targets:
        swarmbook("restore", "--to", target, "--yes")
        with open_member(params, params.members()[-1]) as member:
            actual = read_point(member)
        assert dict(differences(expected.objects, actual.objects)) == {}
        assert actual.accounts == expected.accounts
