"""Adapt the example commands in notebooks to the user's cluster."""

import re
from collections.abc import Mapping, Sequence
from typing import Any

from swarmbook.params.schema import Params

#: The lab's parameter file. Example commands name this file or the placeholder PARAMS.
LAB_FILE = "params/lab.yaml"
_LAB_PARAMS = Params()
#: A fenced code block or inline code.
_MARKDOWN_CODE = re.compile(r"```.*?```|`[^`\n]+`", re.DOTALL)
_LAB_NAMES = re.compile(
    r"(?P<file>\bparams/lab\.yaml\b|(?<=[a-z] )PARAMS\b(?!\.\.\.))"
    r"|(?P<all>\bsw1 sw2 sw3\b)"
    r"|(?P<node>(?<![A-Za-z0-9])sw[123](?![A-Za-z0-9]))"
    r"|(?P<cluster>(?<=[/=-])lab(?![A-Za-z0-9.]|-second-disk))"
    r"|(?P<database>\bgalera(?=[_-]sw[123]|_backup\b|-(?:data|endpoint|watch|writer|reader)\b))"
)


def adapt_examples(text: str, parameters: Mapping[str, Any], file: str) -> str:
    """Adapt the code examples in a notebook's Markdown to a cluster.

    The placeholder PARAMS and the lab's file, node, folder and service names are replaced.

    Args:
        parameters: The target cluster's parameters, by name.
        file: The path of its parameter file as the user types it; empty for ``params/CLUSTER.yaml``.
    """
    nodes: Sequence[str] = parameters.get("nodes") or _LAB_PARAMS.nodes
    cluster = str(parameters.get("cluster", _LAB_PARAMS.cluster))
    names = {
        "file": file or f"params/{cluster}.yaml",
        "all": " ".join(nodes),
        "cluster": cluster,
        "database": str(parameters.get("mariadb_cluster_name", _LAB_PARAMS.mariadb_cluster_name)),
    }

    def substitute(match: re.Match[str]) -> str:
        # If the cluster has fewer nodes than the example assumes, use its last node.
        if match["node"]:
            return nodes[min(_LAB_PARAMS.nodes.index(match["node"]), len(nodes) - 1)]
        return names[str(match.lastgroup)]

    return _MARKDOWN_CODE.sub(lambda code: _LAB_NAMES.sub(substitute, code[0]), text)
