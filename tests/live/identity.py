"""Check that a cluster keeps its identity: its machines, its cluster UUID and a marker row."""

import contextlib
import json
from typing import Any

import pymysql

from .conftest import ADMIN, Lab

_SQL = 3306


class Identity:
    """The last observed identity of a lab's cluster."""

    def __init__(self, lab: Lab) -> None:
        self.lab = lab
        self.machines: dict[str, tuple[str, str]] = {}
        self.uuid = ""
        self.marker = ""

    def note(self) -> None:
        """After a kill, assert that no known machine was replaced. Record any new machines and the cluster UUID."""
        known = self._inventory()
        replaced = [node for node, was in self.machines.items() if node in known and known[node] != was]
        assert not replaced, f"{replaced} were replaced: {self.machines}, now {known}"
        self.machines.update(known)
        # A killed run may have created the machine without starting it.
        if not self.uuid and self.lab.machine("n1").running:
            # A bootstrapped database must keep its UUID, even if no run has verified it yet.
            read_uuid = "cd /var/lib/docker/volumes/galera-data/_data 2>/dev/null && test -e bootstrapped && sed -n 's/^uuid: *//p' data/grastate.dat"
            _, output = self.lab.machine("n1").try_sh(read_uuid)
            if len(output) == 36 and set(output) - set("0-"):
                self.uuid = output

    def same(self) -> None:
        """Assert that the complete cluster is the same as before. The first call writes the marker row."""
        known = self._inventory()
        assert set(known) == set(self.lab.params["nodes"]) and {**known, **self.machines} == known, (
            f"{self.machines}, now {known}"
        )
        self.machines = known
        uuids = {str(self._query(node, "SHOW STATUS LIKE 'wsrep_cluster_state_uuid'")[0][1]) for node in known}
        assert len(uuids) == 1 and self.uuid in ("", *uuids), f"the cluster UUID changed from {self.uuid} to {uuids}"
        self.uuid = uuids.pop()
        if not self.marker:
            self._query("n1", "CREATE TABLE app.fire (word VARCHAR(80) PRIMARY KEY) ENGINE=InnoDB")
            self._query("n1", f"INSERT INTO app.fire VALUES ('{self.uuid}')")
            self.marker = self.uuid
        for node in known:
            # Wait until the other member's commits have been applied here.
            rows = self._query(node, "SET SESSION wsrep_sync_wait = 7", "SELECT word FROM app.fire")
            assert rows == [(self.marker,)], f"the row is gone on {node}: {rows}"

    def forget(self, *, machines: bool) -> None:
        """Forget the database, and optionally the machines, after they were removed on purpose."""
        self.uuid = self.marker = ""
        if machines:
            self.machines = {}

    def _inventory(self) -> dict[str, tuple[str, str]]:
        return {node["name"]: (node["id"], node["host_key"]) for node in self._nodes()}

    def _nodes(self) -> list[dict[str, Any]]:
        file = self.lab.folder / "cluster.json"
        found: list[dict[str, Any]] = json.loads(file.read_text())["nodes"] if file.exists() else []
        return found

    def _query(self, node: str, *queries: str) -> list[tuple[Any, ...]]:
        end = next(entry for entry in self._nodes() if entry["name"] == node)["ports"][str(_SQL)]
        connection = pymysql.connect(
            host="localhost", port=end["port"], user=ADMIN, autocommit=True,
            ssl=self.lab.admin(), connect_timeout=60, read_timeout=120,
        )  # fmt: skip
        with contextlib.closing(connection), connection.cursor() as cursor:
            for query in queries:
                cursor.execute(query)
            return list(cursor.fetchall())
