"""Compare the settings with which the members are running."""

import hashlib
from collections.abc import Mapping

from swarmbook.params import Params
from swarmbook.ssh.commands import sh
from swarmbook.ssh.probe import Facts, line

#: A digest of each setting's values, by name. The values themselves may be secret.
Settings = Mapping[str, str]
#: Prints a member's option file and its environment, in its container.
PRINT_SETTINGS = sh("{ cat /etc/swarmbook/galera.cnf; env | grep ^GALERA_; }")
_PER_MEMBER = ("GALERA_MEMBER", "GALERA_FOUNDING")


def _sized_settings(params: Params) -> list[str]:
    """List the settings whose first value depends on the member's machine."""
    if params.mariadb_sizing != "auto":
        return []
    names = ["innodb_log_file_size", "wsrep_slave_threads"]
    if params.mariadb_buffer_pool == Params.model_fields["mariadb_buffer_pool"].default:
        names.append("innodb_buffer_pool_size")
    if params.galera_gcache_mb == Params.model_fields["galera_gcache_mb"].default:
        names.append("GALERA_GCACHE_MB")
    return names


def parse_settings(params: Params, facts: Facts) -> Settings:
    """Parse the fact ``settings``, and omit everything that may differ between members."""
    values: dict[str, list[str]] = {}
    for entry in facts.get("settings", ()):
        name, _, value = entry.partition("=")
        values.setdefault(line(name), []).append(value)
    for name in _sized_settings(params):
        if name in values:
            values[name][0] = "automatic"
    return {
        name: hashlib.sha256("\n".join(texts).encode()).hexdigest()
        for name, texts in values.items()
        if name not in _PER_MEMBER
    }


def differing_settings(members: list[Settings]) -> list[str]:
    """List the settings that are not the same on all members."""
    names = {name for settings in members for name in settings}
    return sorted(name for name in names if len({settings.get(name) for settings in members}) > 1)
