"""Probe a member for its main ``wsrep`` status variables."""

from typing import Any

from swarmbook.book.shared_probes import cache_answer
from swarmbook.components.galera.members import find_container, select_command
from swarmbook.model.transcript import folded
from swarmbook.ssh.commands import sh
from swarmbook.ssh.probe import Facts, Probe, line

#: The numeric variables, without the prefix ``wsrep_``.
COUNTERS = ("cluster_size", "last_committed", "local_recv_queue", "flow_control_sent", "local_cert_failures")

#: SHOW works without a quorum, unlike SELECT.
_QUERY = "SET wsrep_sync_wait = 0; SHOW GLOBAL STATUS LIKE 'wsrep%'"
_SCRIPT = """@!{container_lookup}
[ -n "$c" ] || exit 0
@!{select} 2>/dev/null | as status"""


def counters_probe(service: str) -> Probe[dict[str, object]]:
    """Build a probe for a member's ``state``, ``cluster_status`` and :data:`COUNTERS`."""

    def read(facts: Facts) -> dict[str, object]:
        if "status" not in facts:
            return {"state": "not running"}
        status = dict(entry.removeprefix("wsrep_").split("\t", 1) for entry in facts["status"])
        if "local_state_comment" not in status:
            return {"state": "unresponsive"}
        counters = {name: int(status[name]) for name in COUNTERS}
        return {
            "state": line(status["local_state_comment"]),
            "cluster_status": line(status["cluster_status"]),
            **counters,
        }

    return Probe(sh(_SCRIPT, container_lookup=find_container(service), select=select_command(_QUERY)), read)


def cache_counters(node: str, service: str, cursor: Any) -> None:
    """Read the counters through an open connection, so that the same run needs no probe for them."""
    with folded():
        cursor.execute("SHOW GLOBAL STATUS LIKE 'wsrep%'")
    status = [f"{name}\t{value}" for name, value in cursor.fetchall()]
    cache_answer(node, counters_probe(service), {"status": status})
