"""The replica's login to a server that ``swarmbook migrate`` moves into the cluster."""

from __future__ import annotations

import json

from swarmbook.agent.paths import ROOT

#: The prefix of an external server's name in ``swarmbook.following``. Cluster names contain no dot, so an external
#: server cannot be mistaken for a cluster.
PREFIX = "external.server/"
LOGIN_FILE = ROOT / "source.json"
CA_FILE = ROOT / "source-ca.pem"
#: The name of a GET_LOCK() lock. While a session holds this lock, the agent does not control the replica.
REPLICA_CONTROL_LOCK = "swarmbook.replica"


def _literal(text: str) -> str:
    return "'" + text.replace("\\", "\\\\").replace("'", "''") + "'"


def login_options() -> tuple[str, str]:
    """Return the statement that filters the replicated tables, and the options for CHANGE MASTER.

    Raises:
        OSError: This member has no login.
    """
    login = json.loads(LOGIN_FILE.read_text("utf-8"))
    verify = bool(CA_FILE.read_text("ascii"))
    return (
        f"SET SESSION sql_mode = '', GLOBAL replicate_wild_do_table = {_literal(login['tables'])};",
        f"MASTER_USER = {_literal(login['user'])}, MASTER_PASSWORD = {_literal(login['password'])}, "
        f"MASTER_SSL = {login['tls']:d}, MASTER_SSL_CA = '{CA_FILE if verify else ''}', MASTER_SSL_VERIFY_SERVER_CERT = {verify:d}",
    )
