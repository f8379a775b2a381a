"""The stock commands that are equivalent to requests to Consul's API."""

from __future__ import annotations

import re

#: A request's method and path, and its command.
_COMMANDS = {
    r"PUT kv/(.+)": r"consul kv put \1 -",
    r"GET kv/(.+)": r"consul kv get \1",
    r"DELETE kv/(.+)": r"consul kv delete \1",
    r"PUT acl/bootstrap": "consul acl bootstrap",
    r"PUT acl/(policy|token)": r"consul acl \1 create",
    r"PUT acl/(policy|token)/(.+)": r"consul acl \1 update -id \2",
    r"DELETE acl/(policy|token)/(.+)": r"consul acl \1 delete -id \2",
    r"GET agent/members": "consul members",
    r"GET catalog/(nodes|services)": r"consul catalog \1",
    r"GET operator/raft/configuration": "consul operator raft list-peers",
    r"GET operator/keyring": "consul keyring -list",
    r"POST operator/keyring": "consul keyring -install KEY",
    r"PUT operator/keyring": "consul keyring -use KEY",
    r"DELETE operator/keyring": "consul keyring -remove KEY",
}


def stock_command(method: str, path: str) -> str:
    """Return the ``consul`` command for a request, or an empty string if there is none. It omits the request's body.

    Example:
        >>> stock_command("PUT", "kv/colour")
        'consul kv put colour -'
    """
    for pattern, command in _COMMANDS.items():
        if match := re.fullmatch(pattern, f"{method} {path}"):
            return match.expand(command)
    return ""
