"""Pure checks of Consul's version: CVE-2021-37219, and unsupported version changes.

Before 1.8.15, 1.9.9 and 1.10.2 a server takes raft from everyone who has a certificate of Consul's authority, so a
client agent's certificate is worth as much as a server's: it can write anything. No setting of that Consul changes it,
and the port is the one that clients need. What shuts the path is that no one but servers has such a certificate.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from swarmbook.base.errors import WorldError
from swarmbook.base.text import subject
from swarmbook.model.checks import Check

#: Of these versions on, TLS settings have a stanza of their own.
MODERN = (1, 12)
_FIXED: Mapping[tuple[int, ...], int] = {(1, 8): 15, (1, 9): 9, (1, 10): 2}
#: From https://developer.hashicorp.com/consul/docs/upgrade/instructions
_LONGEST_JUMP = 2
#: 2.0 is the release after 1.22.
_RELEASE_2_0 = 23
_CVE = "CVE-2021-37219"


def takes_raft_from_all(version: tuple[int, ...]) -> bool:
    """Tell whether servers of this Consul take raft from every certificate of their authority."""
    first = version[:2]
    patch = version[2] if len(version) > 2 else 0
    return bool(version) and (first < min(_FIXED) or patch < _FIXED.get(first, 0))


def _clients(configs: Mapping[str, Mapping[str, Any]]) -> list[str]:
    return sorted(name for name, config in configs.items() if not config["server"])


def refuse_open_raft(version: tuple[int, ...], configs: Mapping[str, Mapping[str, Any]], accepted: bool) -> None:
    """Refuse to give client agents certificates by which they could speak raft.

    Args:
        version: Of the Consul that is to run.
        configs: Each agent's, by node.
        accepted: Whether the parameters ask for this Consul by name.

    Raises:
        WorldError: There are client agents, and this Consul takes raft from them.
    """
    clients = _clients(configs)
    if accepted or not clients or not takes_raft_from_all(version):
        return
    raise WorldError(
        f"in Consul {_text(version)}, a client certificate allows writes to the Raft log ({_CVE}), "
        f"and {subject(clients, 'is a client', 'are clients')}; no agent was deployed",
        where=", ".join(clients),
        wanted="Consul 1.8.15, 1.9.9, 1.10.2 or later, or no client agents",
        seen=f"Consul {_text(version)} from Debian, because HashiCorp's releases were unreachable; client agents on {', '.join(clients)}",
        next=(
            "give this computer and its containers access to releases.hashicorp.com and set consul_source: hashicorp; "
            "or make every node a manager (swarm_managers); "
            "or, to accept that a compromised worker can control Consul, set consul_source: debian"
        ),
    )


def refuse_version_change(version: tuple[int, ...], deployed: tuple[int, ...], requested: bool) -> None:
    """Refuse a downgrade, an upgrade that skips too many releases, and a change that the operator did not request.

    Args:
        version: The version in the cluster's image; empty if unknown.
        deployed: The version that the servers run; empty if Consul is not deployed.
        requested: Whether ``consul_version`` is set.

    Raises:
        WorldError: The change is one of those three.
    """
    if not version or not deployed or version == deployed:
        return
    old, new = _text(deployed), _text(version)
    keep = "set consul_source: debian and remove consul_version" if deployed < MODERN else f"set consul_version: {old}"
    if version < MODERN <= deployed:
        keep += " and consul_source: hashicorp"
    other = "to start again and delete the databases' data: swarmbook rebuild PARAMS"
    if version < deployed:
        why = "Consul does not support downgrades"
    elif _release(version) - _release(deployed) > _LONGEST_JUMP:
        why = f"an upgrade may advance by at most {_LONGEST_JUMP} releases"
        if deployed >= MODERN:
            other = f"to upgrade in steps, first set a 2.{_release(deployed) + _LONGEST_JUMP - _RELEASE_2_0}.x version"
    elif not requested:
        why, other = "consul_version is not set", f"to upgrade, set consul_version: {new}"
    else:
        return
    raise WorldError(
        f"cannot change Consul from {old} to {new}: {why}; nothing was changed",
        where="cluster",
        wanted=f"Consul {old}",
        seen=f"Consul {new} in the cluster's image",
        next=f"{keep}, then: swarmbook run PARAMS; or, {other}",
    )


def _release(version: tuple[int, ...]) -> int:
    """Return the position of a version's release series in the sequence ... 1.21, 1.22, 2.0, 2.1 ..."""
    return version[1] + (_RELEASE_2_0 if version[0] > 1 else 0)


def raft_check(version: tuple[int, ...], configs: Mapping[str, Mapping[str, Any]], accepted: bool) -> list[Check]:
    """Check who may speak raft; nothing while the version is not known.

    Args:
        version: Of the Consul that runs.
        configs: Each agent's settings, by node.
        accepted: Whether the parameters ask for this Consul by name: what was accepted is said, and is no failure.
    """
    if not version:
        return []
    clients = _clients(configs)
    is_open = bool(clients) and takes_raft_from_all(version)
    seen = "servers alone"
    if is_open:
        seen = (
            f"servers, and clients on {', '.join(clients)}" + " (risk accepted with consul_source: debian)" * accepted
        )
    wanted = "servers alone, or as accepted"
    return [Check("cluster", f"who may write raft ({_CVE})", wanted, seen, accepted or not is_open)]


def about_version(version: tuple[int, ...]) -> list[Check]:
    """Say which Consul runs, and plainly what it is worth."""
    if not version:
        return []
    old = version < MODERN
    worth = " of Debian 11, which gets no security updates" if old else ", HashiCorp's signed release"
    return [Check("cluster", "Consul", "any", f"{_text(version)}{worth}", True)]


def _text(version: tuple[int, ...]) -> str:
    return ".".join(map(str, version))
