"""The registry of phases, with one entry per notebook.

A new built-in notebook is one entry below, one folder (or file) in ``swarmbook/phases``, and one notebook.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from enum import Enum
from types import MappingProxyType


class Kind(Enum):
    """The purpose of a phase."""

    START = "start"  # shows what would be built, and changes nothing
    BUILD = "build"  # `swarmbook run` runs these, in order
    CARE = "care"  # maintains an existing cluster, and runs only on request
    TAKE_AWAY = "take-away"  # destroys, after a confirmation
    OWN = "own"  # a user's notebook


@dataclass(frozen=True)
class Phase:
    """One notebook and its properties.

    Args:
        number: Two digits, which determine the order.
        name: The notebook's file is ``NUMBER_NAME.ipynb``.
        kind: Its purpose.
        steps: The steps in order, as ``module:function`` below ``swarmbook.phases``. A cell calls
            ``module.function(book)``.
        log_sources: The log sections to search after a failure, most likely first (see ``diagnosis/logs.sh``).
        orders: It creates machines, which may cost money.
        wipes: It may wipe disks that the parameters name.
        builds: The component that it adds to the report's diagram.
        serves: The database is available afterwards, so a run that ends here prints how to connect.
        verifies: It only checks the cluster. ``swarmbook verify`` runs these phases.
        measures: Its findings are its purpose, so a run that ends here prints them.
        takes_away: The numbers of the phases whose work it removes.
        cancels: It may remove machines, after a confirmation.
        replaces: It may replace a database's data, after a confirmation.
        loses: It may discard transactions, after a confirmation that includes their number.
        promotes: It may promote a standby to accept writes, after a confirmation.
        shrinks: It removes nodes that the parameters no longer list.
    """

    number: str
    name: str
    kind: Kind
    steps: tuple[str, ...]
    log_sources: tuple[str, ...] = ()
    orders: bool = False
    wipes: bool = False
    builds: str = ""
    serves: bool = False
    verifies: bool = False
    measures: bool = False
    takes_away: tuple[str, ...] = ()
    cancels: bool = False
    replaces: bool = False
    loses: bool = False
    promotes: bool = False
    shrinks: bool = False

    @property
    def removes(self) -> bool:
        """Whether the phase removes something that no later run can restore.

        Plans and records of such a phase must be authenticated.
        """
        return bool(self.takes_away) or self.cancels or self.loses or self.replaces or self.promotes

    @property
    def file(self) -> str:
        """The notebook's file name."""
        return f"{self.number}_{self.name}.ipynb"


_MACHINE = ("node", "disk", "kernel", "system")
_CONSUL = ("node", "consul", "swarm", "engine", "disk", "kernel")
_GALERA = ("node", "galera", "swarm", "disk", "kernel", "engine")

#: The phases by number, in order.
PHASES: Mapping[str, Phase] = MappingProxyType({
    phase.number: phase
    for phase in (
        Phase("00", "start_here", Kind.START, ("start:picture", "start:prerequisites", "start:edit")),
        Phase(
            "01", "provision_instances", Kind.BUILD,
            ("provision:key", "provision:price", "provision:machines", "provision:reach", "provision:preflight"),
            _MACHINE, orders=True,
        ),
        Phase(
            "02", "post_provision", Kind.BUILD, ("post_provision:system", "post_provision:lay_out"), _MACHINE,
            wipes=True,
        ),
        Phase(
            "03", "build_swarm", Kind.BUILD, ("firewalls:build", "renewal:renew", "engine:configure", "swarm:build"),
            ("node", "engine", "disk", "kernel", "swarm"),
            builds="swarm",
        ),
        Phase("04", "deploy_consul", Kind.BUILD, ("consul:deploy", "consul:prove"), _CONSUL, builds="consul"),
        Phase(
            "05", "verify_swarm", Kind.BUILD,
            ("swarm:nodes_table", "dns:from_containers", "firewalls:from_outside", "certificates:left"), _CONSUL,
            verifies=True,
        ),
        Phase(
            "06", "create_overlay", Kind.BUILD, ("overlay:create", "overlay:anchor", "overlay:reach"),
            ("node", "swarm", "engine", "kernel", "disk"),
        ),
        Phase(
            "07", "bootstrap_galera", Kind.BUILD, ("galera:bootstrap", "galera:accounts", "galera:convert"), _GALERA,
            builds="galera", serves=True,
        ),
        Phase(
            "08", "verify_galera", Kind.BUILD,
            ("galera:state", "galera:replication", "certificates:of_members", "history:course"), _GALERA, serves=True,
            verifies=True,
        ),
        Phase("09", "use_it", Kind.CARE, ("workload:reach", "workload:work", "workload:prove"), _GALERA),
        Phase("11", "schedule_backups", Kind.CARE, ("scheduled_backups:deploy",), _GALERA),
        Phase("12", "restore_copy", Kind.CARE, ("restore:copy",), _GALERA, measures=True),
        Phase("13", "recovery_report", Kind.CARE, ("restore:report",), _GALERA, measures=True),
        Phase(
            "20", "endpoint", Kind.CARE, ("endpoint:elect", "endpoint:deploy", "endpoint:prove"), _GALERA, serves=True
        ),
        Phase("21", "scale", Kind.CARE, ("scale:shrink",), _GALERA, cancels=True, shrinks=True),
        Phase("22", "rolling_change", Kind.CARE, ("rolling:roll",), _GALERA),
        Phase("23", "replace_node", Kind.CARE, ("replacement:discard",), _MACHINE, cancels=True),
        Phase(
            "24", "watch", Kind.CARE,
            ("monitoring:admit", "monitoring:deploy", "monitoring:prove", "monitoring:pictures"), _CONSUL,
        ),
        Phase("25", "recover", Kind.CARE, ("recovery:positions", "recovery:recover"), _GALERA, serves=True, loses=True),
        Phase(
            "26", "backup", Kind.CARE, ("backup:snapshots", "backup:take", "backup:archive", "backup:prove"), _GALERA
        ),
        Phase("27", "restore", Kind.CARE, ("restore:snapshots", "restore:restore"), _GALERA, replaces=True),
        Phase(
            "28", "standby", Kind.CARE, ("standby:lag", "standby:follow", "standby:take_over"), _GALERA, promotes=True
        ),
        Phase("29", "rotate", Kind.CARE, ("rotation:begin",), ("swarm", "engine", "node")),
        Phase("30", "drill", Kind.CARE, ("drill:parts", "drill:drill"), _GALERA, measures=True),
        Phase(
            "90", "destroy_swarm", Kind.TAKE_AWAY, ("destroy:doomed", "destroy:destroy"),
            ("node", "swarm", "engine", "disk", "kernel"),
            takes_away=("03", "04", "05", "06", "07", "08", "11", "20", "24"),
        ),
        Phase(
            "91", "cancel_instances", Kind.TAKE_AWAY, ("provision:doomed", "provision:cancel"),
            ("node", "disk", "kernel"),
            takes_away=("01", "02", "03", "04", "05", "06", "07", "08", "11", "20", "24"),
        ),
    )
})  # fmt: skip


#: The credentials that phase 29 rotates, each with the phases that deploy it. Phase 29 itself deploys the rest.
ROTATIONS: Mapping[str, tuple[str, ...]] = MappingProxyType({
    "engine": ("03",),
    "consul": ("04",),
    "replication": ("07",),
    "database": ("07",),
    "swarm": (),
    "gossip-key": ("04",),
    "consul-tokens": ("04", "07"),
    "password": ("07",),
    "watch-password": ("24",),
    "join-tokens": (),
    "unlock-key": (),
})  # fmt: skip


def rotation_phases(names: Iterable[str]) -> list[str]:
    """List the phases that rotate and deploy the named :data:`ROTATIONS`."""
    return ["29", *sorted({number for name in names for number in ROTATIONS[name]})]


def numbers_of(*kinds: Kind) -> list[str]:
    """List the numbers of the phases of the given kinds, in order."""
    return [phase.number for phase in PHASES.values() if phase.kind in kinds]


def phase_of(reference: str) -> Phase:
    """Return a built-in phase by its number, or a phase without special properties for any other reference."""
    return PHASES.get(reference) or Phase(reference, "", Kind.OWN, ())
