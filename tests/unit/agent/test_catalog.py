"""The catalog reads a table again if its parent may have been renamed."""

from swarmbook.agent.catalog import Catalog, bucket_of
from swarmbook.agent.definitions import DefinitionReader, FileContents
from swarmbook.agent.drift import Digest


class Server:
    def query(self, *statements, timeout_s=0):
        return [["at", "1"]]


def test_a_table_that_was_read_during_a_rename_is_read_again(tmp_path, monkeypatch):
    parents = {"parent": set(), "child": {"swap"}, "other": set()}
    reads = []

    def read(self, paths):
        for path in sorted(path for path in paths if path.endswith(".frm")):
            table = path.removeprefix("app/").removesuffix(".frm")
            reads.append(table)
            yield path, FileContents({f"table app.{table}": Digest("", "")}, table, frozenset(parents[table]))

    monkeypatch.setattr(DefinitionReader, "read", read)
    changes = iter([{f"app/{table}.frm" for table in parents}, {"app/parent.frm"}, set()])
    monkeypatch.setattr("swarmbook.agent.schema_files.SchemaFiles.changes", lambda self: next(changes))
    catalog = Catalog(Server(), tmp_path)
    catalog.update(1)
    reads.clear()
    catalog.update(2)
    catalog.update(3)
    assert reads == ["child", "parent"]


def test_a_definition_that_changed_without_its_file_is_corrected_on_request(tmp_path, monkeypatch):
    definitions = {"child": "with a foreign key", "other": "first"}

    def read(self, paths):
        for path in sorted(paths):
            table = path.removeprefix("app/").removesuffix(".frm")
            yield path, FileContents({f"table app.{table}": Digest(definitions[table], "")}, table)

    def known(name):
        return catalog.snapshot.buckets[bucket_of(name)].objects[name].whole

    monkeypatch.setattr(DefinitionReader, "read", read)
    changes = iter([{f"app/{table}.frm" for table in definitions}, set()])
    monkeypatch.setattr("swarmbook.agent.schema_files.SchemaFiles.changes", lambda self: next(changes))
    catalog = Catalog(Server(), tmp_path)
    catalog.update(1)
    definitions = {"child": "without it", "other": "second"}
    catalog.read_again({"table app.child"})
    catalog.update(2)
    assert (known("table app.child"), known("table app.other")) == ("without it", "first")
