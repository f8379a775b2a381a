"""The read-only commands that the notebooks of any release pass to ``explore.show`` and ``explore.show_member``.

They are recognized by their text. With ``read_only=True`` in the cells, an edited command would stay trusted.
"""

import ast
import re
from collections.abc import Mapping

from swarmbook.model.effects import executed_calls

#: Stands for the name of a network, a stack or a node, which a cell takes from the parameters.
_NAME = "NAME"
_NAME_EXPRESSIONS = ("book.params.overlay_network", "book.params.mariadb_cluster_name", "book.params.members()[0]")
#: Never remove a command: a project keeps the notebooks of the release that created it.
_COMMANDS = (
    "grep x-swarmbook /etc/fstab; cat /etc/systemd/system/docker.service.d/swarmbook-disk.conf",
    """sed -nE '/"(dns|labels)":/,/]/p; /"(storage-driver|log-driver|max-size|max-file|tls[a-z]*)":/p' """
    "/etc/docker/daemon.json",
    "cat /etc/swarmbook/consul/node.json",
    "docker exec $(docker ps -qlf name=consul_server -f status=running) cat /etc/resolv.conf",
    "docker network inspect --format 'Scope: {{.Scope}}{{println}}Attachable: {{.Attachable}}{{println}}"
    "IPAM: {{json .IPAM.Config}}{{println}}Options: {{json .Options}}' NAME",
    "grep -E '^(wsrep_|binlog_format|innodb_(autoinc|flush))' /run/galera/my.cnf",
    "docker service inspect --pretty NAME_NAME",
    'mariadb --table -e "SHOW STATUS WHERE Variable_name RLIKE '
    """'wsrep_(cluster_(size|status|state_uuid)|local_state_comment|last_committed|local_recv_queue)$'" """,
)
_SHIPPED = re.compile("|".join(re.escape(command).replace(_NAME, "[A-Za-z][A-Za-z0-9-]*") for command in _COMMANDS))


def is_shipped(command: str) -> bool:
    """Tell whether a command is exactly one that a built-in notebook shows."""
    return bool(_SHIPPED.fullmatch(command))


def shows_user_command(tree: ast.Module) -> bool:
    """Tell whether a cell shows a command that is neither shipped nor declared as read-only."""
    variables: dict[str, str] = {}
    for statement in tree.body:
        if any(_is_user_command(call, variables) for call in executed_calls(statement)):
            return True
        match statement:
            case ast.Assign([ast.Name(name)], value):
                variables[name] = _text_of(value, variables)
            case _:
                variables.clear()  # the statement may have changed them
    return False


def _is_user_command(call: ast.Call, variables: Mapping[str, str]) -> bool:
    if not ast.unparse(call.func).endswith(("explore.show", "explore.show_member")):
        return False
    if "read_only=True" in map(ast.unparse, call.keywords):
        return False
    return len(call.args) != 2 or not is_shipped(_text_of(call.args[1], variables))


def _text_of(node: ast.expr, variables: Mapping[str, str]) -> str:
    """Evaluate a string or an f-string. A part that is not known becomes a question mark."""
    match node:
        case ast.Constant(str(text)):
            return text
        case ast.JoinedStr(parts):
            return "".join(_text_of(part, variables) for part in parts)
        case ast.FormattedValue(value, -1, None):
            return _text_of(value, variables)
        case ast.Name(name) if name in variables:
            return variables[name]
    return _NAME if ast.unparse(node) in _NAME_EXPRESSIONS else "?"
