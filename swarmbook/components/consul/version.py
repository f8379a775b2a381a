"""Pure checks of Consul's version: CVE-2021-37219, and unsupported version changes.

Before 1.8.15, 1.9.9 and 1.10.2, a server accepts Raft requests from anyone with a certificate from Consul's CA, so a
client agent can write anything. No setting prevents this, and clients need the same port. The only mitigation is to
issue certificates to servers alone.
"""

from collections.abc import Mapping
from typing import Any

from swarmbook.base.codes import Code
from swarmbook.base.errors import WorldError
from swarmbook.base.text import join_with_verb
from swarmbook.model.checks import Check

#: From this version on, TLS settings have their own stanza. Debian's Consul is older, and HashiCorp's is newer.
TLS_STANZA_SINCE = (1, 12)
#: The newest known series. Recent security fixes for older series were released only for Consul Enterprise.
OLDEST_MAINTAINED = (2, 1)
_FIRST_FIXED_PATCH: Mapping[tuple[int, ...], int] = {(1, 8): 15, (1, 9): 9, (1, 10): 2}
#: The maximum number of release series that one Consul upgrade may advance, according to
#: https://developer.hashicorp.com/consul/docs/upgrade/instructions
_MAX_UPGRADE_RELEASES = 2
#: Consul 2.0 follows 1.22, so it counts as release 23.
_RELEASE_INDEX_OF_2_0 = 23
_CVE = "CVE-2021-37219"


def clients_can_write_raft(version: tuple[int, ...]) -> bool:
    """Tell whether this version's servers accept Raft requests with any certificate from their CA."""
    series = version[:2]
    patch = version[2] if len(version) > 2 else 0
    return bool(version) and (series < min(_FIRST_FIXED_PATCH) or patch < _FIRST_FIXED_PATCH.get(series, 0))


def _client_nodes(configs: Mapping[str, Mapping[str, Any]]) -> list[str]:
    return sorted(name for name, config in configs.items() if not config["server"])


def refuse_raft_vulnerability(
    version: tuple[int, ...], configs: Mapping[str, Mapping[str, Any]], accepted: bool
) -> None:
    """Refuse to deploy client agents whose certificates would let them write to Raft.

    Args:
        configs: Each agent's configuration, by node.
        accepted: Whether the operator accepted the risk by explicitly requesting this Consul build.
    """
    clients = _client_nodes(configs)
    if accepted or not clients or not clients_can_write_raft(version):
        return
    raise WorldError(
        f"in Consul {_format_version(version)}, a client certificate allows writes to the Raft log ({_CVE}), "
        f"and {join_with_verb(clients, 'is a client', 'are clients')}; no agent was deployed",
        where=", ".join(clients),
        wanted="Consul 1.8.15, 1.9.9, 1.10.2 or later, or no client agents",
        seen=f"Consul {_format_version(version)} from Debian, because HashiCorp's releases were unreachable; client agents on {', '.join(clients)}",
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
    """
    if not version or not deployed or version == deployed:
        return
    old, new = _format_version(deployed), _format_version(version)
    keep = (
        "set consul_source: debian and remove consul_version"
        if deployed < TLS_STANZA_SINCE
        else f"set consul_version: {old}"
    )
    if version < TLS_STANZA_SINCE <= deployed:
        keep += " and consul_source: hashicorp"
    alternative = "to start again and delete the databases' data: swarmbook rebuild PARAMS"
    if version < deployed:
        reason = "Consul does not support downgrades"
    elif _release_index(version) - _release_index(deployed) > _MAX_UPGRADE_RELEASES:
        reason = f"an upgrade may advance by at most {_MAX_UPGRADE_RELEASES} releases"
        if deployed >= TLS_STANZA_SINCE:
            alternative = f"to upgrade in steps, first set a 2.{_release_index(deployed) + _MAX_UPGRADE_RELEASES - _RELEASE_INDEX_OF_2_0}.x version"
    elif not requested:
        reason = "consul_version is not set"
        alternative = f"to upgrade, set consul_version: {new}"
    else:
        return
    raise WorldError(
        f"cannot change Consul from {old} to {new}: {reason}; nothing was changed",
        where="cluster",
        wanted=f"Consul {old}",
        seen=f"Consul {new} in the cluster's image",
        next=f"{keep}, then: swarmbook run PARAMS; or, {alternative}",
    )


def _release_index(version: tuple[int, ...]) -> int:
    """Return the position of a version's release series in the sequence ... 1.21, 1.22, 2.0, 2.1 ..."""
    return version[1] + (_RELEASE_INDEX_OF_2_0 if version[0] > 1 else 0)


def raft_check(version: tuple[int, ...], configs: Mapping[str, Mapping[str, Any]], accepted: bool) -> list[Check]:
    """Check which agents can write to Raft. Returns no check if the version is unknown.

    A risk that the parameters have ``accepted`` is reported but does not fail the check.
    """
    if not version:
        return []
    clients = _client_nodes(configs)
    is_open = bool(clients) and clients_can_write_raft(version)
    actual = "servers only"
    if is_open:
        actual = f"servers, and clients on {', '.join(clients)}"
        if accepted:
            actual += " (risk accepted with consul_source: debian)"
    expected = "servers only, unless the risk is accepted"
    return [
        Check(
            "cluster",
            f"agents that can write to Raft ({_CVE})",
            wanted=expected,
            seen=actual,
            ok=accepted or not is_open,
        )
    ]


def version_check(version: tuple[int, ...], fallback_reason: str = "") -> list[Check]:
    """Report the Consul version, and whether it lacks security updates."""
    if not version:
        return []
    old = version < TLS_STANZA_SINCE
    origin = " of Debian 11, which gets no security updates" if old else ", HashiCorp's signed release"
    if TLS_STANZA_SINCE <= version < OLDEST_MAINTAINED:
        origin += ", which may no longer get security updates"
    actual = f"{_format_version(version)}{origin}"
    if fallback_reason:
        actual += f"; the default release could not be downloaded from {fallback_reason}"
        return [Check("cluster", "Consul", wanted="any", seen=actual, ok=True, code=Code.FALLBACK_USED)]
    return [Check("cluster", "Consul", wanted="any", seen=actual, ok=True)]


def _format_version(version: tuple[int, ...]) -> str:
    return ".".join(map(str, version))
