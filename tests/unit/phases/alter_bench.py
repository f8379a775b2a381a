"""Run `alter` and a direct load with standalone servers in place of the cluster and the temporary server."""

import contextlib
from dataclasses import dataclass
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from swarmbook.components.sql import scratch
from swarmbook.components.sql.target import Target
from swarmbook.model.transcript import Transcript
from swarmbook.net.sql import Content, Recording
from swarmbook.phases.alter import analysis, step
from swarmbook.phases.migrate import dump, dump_import, import_method, load, rehearsal, staging
from tests.unit.mariadb import Standalone, standalone_server

OWNER = "CREATE USER IF NOT EXISTS app; GRANT ALL ON app.* TO app"


@dataclass
class Bench:
    cluster: Standalone
    reference: Standalone
    book: SimpleNamespace
    folder: Path

    def sql(self, script):
        return self.cluster.client(f"USE app; {script}")

    def plan(self, script, *, max_pause=1, again=False, path="up.sql"):
        file = self.folder / path
        file.parent.mkdir(exist_ok=True)
        file.write_text(script)
        self.book.params.alter_file = path
        self.book.params.alter_max_pause = max_pause
        self.book.params.alter_again = again
        self.seen = step.change.observe(self.book)
        return step.change.plan(self.book.params, self.seen)

    def alter(self, script, **options):
        """Plan and apply a file, and return the planned changes."""
        if changes := self.plan(script, **options):
            self.seen = step.change.apply(self.book, self.book.params, self.seen, changes)
        assert all(check.ok for check in step.change.verify(self.book.params, self.seen))
        return changes

    def load(self, script):
        """Import a file by a direct load, and return the checks."""
        (self.folder / "dump.sql").write_text(script)
        # The cache is keyed by the file's time, which may not have advanced.
        dump._scan.cache_clear()
        importer = dump_import.import_dump
        seen = importer.apply(self.book, self.book.params, importer.observe(self.book), [])
        return importer.verify(self.book.params, seen)

    def target(self):
        return step.open_target(self.book)


@pytest.fixture(scope="module")
def servers():
    with standalone_server() as cluster, standalone_server() as temporary:
        cluster.client(OWNER)
        limited = f"{scratch._LIMITED_USER}@localhost"
        temporary.client(f"{OWNER}; CREATE USER {limited}; GRANT {scratch._HARMLESS_PRIVILEGES} ON *.* TO {limited}")
        yield cluster, temporary


@pytest.fixture
def bench(servers, tmp_path, monkeypatch):
    cluster, temporary = servers
    cluster.client("SET foreign_key_checks = 0; DROP DATABASE IF EXISTS swarmbook; CREATE OR REPLACE DATABASE app")
    params = SimpleNamespace(
        alter_sql="", alter_file="up.sql", alter_database="app", alter_trial="", mariadb_user="app"
    )
    vars(params).update(migrate_dump="dump.sql", migrate_databases=["app"], migrate_stage="assess", migrate_again=False)
    vars(params).update(mariadb_database="app", wait_timeout=60, alter_again=False, alter_max_pause=1)
    transcript = Mock(wraps=Transcript())
    book = SimpleNamespace(params=params, cluster=SimpleNamespace(root=tmp_path), transcript=transcript)

    def connect(*_):
        return cluster.session(recording=Recording(transcript, "sw1", Content.USER_DATA))

    @contextlib.contextmanager
    def open_target(book):
        with connect() as server:
            yield Target(book, "sw1", {"sw1": SimpleNamespace(follows="", term=1, has_corrections=True)}, server)

    @contextlib.contextmanager
    def scratch_server(target, definitions, new_tables=0):
        temporary.client("SET foreign_key_checks = 0; DROP DATABASE IF EXISTS app; DROP DATABASE IF EXISTS other")
        with temporary.session() as admin, temporary.session(scratch._LIMITED_USER) as limited:
            scratch.create_objects(target.server, admin, definitions)
            server = scratch.Scratch(target.server, admin, limited)
            try:
                yield server
            finally:
                # The privileges must be revoked, but a rehearsal reads the list afterwards.
                server.accesses = server.take_accesses()

    monkeypatch.setattr(Target, "connect", connect)
    monkeypatch.setattr(Target, "require_capacity", lambda *_: None)
    monkeypatch.setattr(analysis, "scratch_server", scratch_server)
    monkeypatch.setattr(step, "open_target", open_target)
    monkeypatch.setattr(step, "load_trial", lambda *_: None)
    monkeypatch.setattr(step, "compare_schemas", lambda *_: [])
    monkeypatch.setattr(step, "compare_contents", lambda *_: [])
    monkeypatch.setattr(step, "time_zones_restored", lambda _: contextlib.nullcontext())
    monkeypatch.setattr(dump_import, "open_target", open_target)
    monkeypatch.setattr(dump_import, "member_differences", lambda _: [])
    # The stock client needs a container. tests/live/test_import_results.py tests that method.
    monkeypatch.setattr(import_method, "_staged_method", Mock(side_effect=staging.NeedsDirectLoad))
    monkeypatch.setattr(load, "time_zones_restored", step.time_zones_restored)
    monkeypatch.setattr(rehearsal, "scratch_server", scratch_server)
    return Bench(cluster, temporary, book, tmp_path)
