"""The cluster's phases, with one entry per notebook.

To add a built-in phase, add an entry below, a folder or file in ``swarmbook/phases``, and the notebook.
"""

from collections.abc import Iterable, Mapping
from types import MappingProxyType

from swarmbook.model.registry import Kind, Phase, StepEntry, phase_of

__all__ = ["PHASES", "ROTATIONS", "Kind", "PhaseId", "phase_of", "rotation_phases"]


class PhaseId:
    """The numbers of the built-in phases. They are plain strings, as in plans, records and ``--only``."""

    START = "00"
    PROVISION = "01"
    POST_PROVISION = "02"
    SWARM = "03"
    CONSUL = "04"
    VERIFY_SWARM = "05"
    OVERLAY = "06"
    GALERA = "07"
    VERIFY_GALERA = "08"
    WORKLOAD = "09"
    SCHEDULED_BACKUPS = "11"
    RESTORE_COPY = "12"
    RECOVERY_REPORT = "13"
    MIGRATE = "14"
    ALTER = "15"
    SET_ASIDE = "16"
    ENDPOINT = "20"
    SCALE = "21"
    ROLLING = "22"
    REPLACE_NODE = "23"
    MONITORING = "24"
    RECOVER = "25"
    BACKUP = "26"
    RESTORE = "27"
    STANDBY = "28"
    ROTATE = "29"
    DRILL = "30"
    DESTROY = "90"
    CANCEL = "91"


_MACHINE_LOGS = ("node", "disk", "kernel", "system")
_CONSUL_LOGS = ("node", "consul", "swarm", "engine", "disk", "kernel")
_GALERA_LOGS = ("node", "galera", "swarm", "disk", "kernel", "engine")
_SWARM_PHASES = (
    PhaseId.SWARM,
    PhaseId.CONSUL,
    PhaseId.VERIFY_SWARM,
    PhaseId.OVERLAY,
    PhaseId.GALERA,
    PhaseId.VERIFY_GALERA,
    PhaseId.SCHEDULED_BACKUPS,
    PhaseId.ENDPOINT,
    PhaseId.MONITORING,
)

_BUILD_PHASES = (
    Phase(
        number=PhaseId.START,
        name="start_here",
        kind=Kind.START,
        steps=(
            StepEntry("start.picture", "See what will be built"),
            StepEntry("start.prerequisites", "Check the prerequisites"),
            StepEntry("start.edit", "Write your own parameters"),
        ),
    ),
    Phase(
        number=PhaseId.PROVISION,
        name="provision_instances",
        kind=Kind.BUILD,
        steps=(
            StepEntry("provision.key", "Create an SSH key"),
            StepEntry("provision.price", "See the price"),
            StepEntry("provision.machines", "Create the machines"),
            StepEntry("provision.reach", "Log in to the nodes"),
            StepEntry("provision.preflight", "Run the preflight checks"),
        ),
        log_sources=_MACHINE_LOGS,
        orders_machines=True,
    ),
    Phase(
        number=PhaseId.POST_PROVISION,
        name="post_provision",
        kind=Kind.BUILD,
        steps=(
            StepEntry("post_provision.install_packages", "Install the packages"),
            StepEntry("post_provision.prepare_disks", "Format and mount the second disk"),
        ),
        log_sources=_MACHINE_LOGS,
        wipes_disks=True,
    ),
    Phase(
        number=PhaseId.SWARM,
        name="build_swarm",
        kind=Kind.BUILD,
        steps=(
            StepEntry("firewalls.configure_firewall", "Configure the firewall"),
            StepEntry("renewal.renew_certificates", "Renew expired certificates"),
            StepEntry("engine.configure_engines", "Install and configure the engine"),
            StepEntry("swarm.build", "Form the swarm and send the images"),
        ),
        log_sources=("node", "engine", "disk", "kernel", "swarm"),
        component="swarm",
        installs_secrets=True,
    ),
    Phase(
        number=PhaseId.CONSUL,
        name="deploy_consul",
        kind=Kind.BUILD,
        steps=(
            StepEntry("consul.deploy", "Deploy the agents"),
            StepEntry("consul.check_agents", "Test the agents"),
        ),
        log_sources=_CONSUL_LOGS,
        component="consul",
        installs_secrets=True,
    ),
    Phase(
        number=PhaseId.VERIFY_SWARM,
        name="verify_swarm",
        kind=Kind.BUILD,
        steps=(
            StepEntry("swarm.check_nodes", "Check the nodes"),
            StepEntry("dns.check_dns", "Test DNS from a container"),
            StepEntry("firewalls.check_firewall", "Check the firewall"),
            StepEntry("certificates.swarm.check_certificates", "Check the certificates"),
        ),
        log_sources=_CONSUL_LOGS,
        only_verifies=True,
    ),
    Phase(
        number=PhaseId.OVERLAY,
        name="create_overlay",
        kind=Kind.BUILD,
        steps=(
            StepEntry("overlay.create_overlay", "Create the network"),
            StepEntry("overlay.anchor_overlay", "Attach every node to the network"),
            StepEntry("overlay.check_overlay", "Test with full-size packets"),
        ),
        log_sources=("node", "swarm", "engine", "kernel", "disk"),
    ),
    Phase(
        number=PhaseId.GALERA,
        name="bootstrap_galera",
        kind=Kind.BUILD,
        steps=(
            StepEntry("galera.bootstrap", "Start the Galera cluster"),
            StepEntry("galera.accounts", "Create the database accounts"),
            StepEntry("galera.convert", "Convert tables to InnoDB"),
            # HAProxy comes first, so that applications have the writer's address before any member becomes read-only.
            StepEntry("endpoint.deploy", "Deploy HAProxy"),
            StepEntry("endpoint.elect", "Elect a writer"),
        ),
        log_sources=_GALERA_LOGS,
        component="galera",
        database_available=True,
        installs_secrets=True,
    ),
    Phase(
        number=PhaseId.VERIFY_GALERA,
        name="verify_galera",
        kind=Kind.BUILD,
        steps=(
            StepEntry("galera.check_members", "Check each member's state"),
            StepEntry("galera.check_replication", "Test replication"),
            StepEntry("endpoint.prove", "Test the endpoint"),
            StepEntry("certificates.galera.check_certificates", "Check the members' certificates"),
            StepEntry("history.course", "Show the timeline"),
        ),
        log_sources=_GALERA_LOGS,
        database_available=True,
        only_verifies=True,
    ),
)

_MAINTENANCE_PHASES = (
    Phase(
        number=PhaseId.WORKLOAD,
        name="use_it",
        kind=Kind.MAINTENANCE,
        steps=(
            StepEntry("workload.reach", "Connect as the application"),
            StepEntry("workload.reach_by_consul", "Connect without the proxy"),
            StepEntry("workload.work", "Run the workload"),
            StepEntry("workload.prove", "Verify the committed data"),
        ),
        log_sources=_GALERA_LOGS,
        skips_missing_nodes=True,
    ),
    Phase(
        number=PhaseId.SCHEDULED_BACKUPS,
        name="schedule_backups",
        kind=Kind.MAINTENANCE,
        steps=(StepEntry("scheduled_backups.deploy", "Start the schedulers"),),
        log_sources=_GALERA_LOGS,
        database_available=True,
        installs_secrets=True,
    ),
    Phase(
        number=PhaseId.RESTORE_COPY,
        name="restore_copy",
        kind=Kind.MAINTENANCE,
        steps=(StepEntry("restore.copy", "Restore a table or a database"),),
        log_sources=_GALERA_LOGS,
        prints_results=True,
        skips_missing_nodes=True,
    ),
    Phase(
        number=PhaseId.RECOVERY_REPORT,
        name="recovery_report",
        kind=Kind.MAINTENANCE,
        steps=(StepEntry("restore.report", "Measure the recovery"),),
        log_sources=_GALERA_LOGS,
        prints_results=True,
    ),
    Phase(
        number=PhaseId.MIGRATE,
        name="migrate",
        kind=Kind.MAINTENANCE,
        steps=(
            StepEntry("migrate.assess", "Assess the source"),
            StepEntry("migrate.import_dump", "Import a dump"),
            StepEntry("migrate.move", "Copy, replicate or cut over"),
        ),
        prints_results=True,
        replaces_data=True,
        promotes_standby=True,
        skips_missing_nodes=True,
    ),
    Phase(
        number=PhaseId.ALTER,
        name="alter",
        kind=Kind.MAINTENANCE,
        steps=(
            StepEntry("alter.try_on_backup", "Try the change on a backup"),
            StepEntry("alter.change", "Change the schema"),
        ),
        prints_results=True,
        replaces_data=True,
        skips_missing_nodes=True,
    ),
    Phase(
        number=PhaseId.SET_ASIDE,
        name="set_aside_data",
        kind=Kind.MAINTENANCE,
        steps=(
            StepEntry("set_aside.directories", "List the directories"),
            StepEntry("set_aside.compare", "Compare a directory with the cluster"),
            StepEntry("set_aside.delete", "Delete a directory"),
        ),
        prints_results=True,
        replaces_data=True,
        skips_missing_nodes=True,
    ),
    Phase(
        number=PhaseId.ENDPOINT,
        name="endpoint",
        kind=Kind.MAINTENANCE,
        steps=(
            StepEntry("endpoint.elect", "Elect a writer"),
            StepEntry("endpoint.deploy", "Deploy HAProxy"),
            StepEntry("endpoint.prove", "Test the endpoint"),
        ),
        log_sources=_GALERA_LOGS,
        database_available=True,
    ),
    Phase(
        number=PhaseId.SCALE,
        name="scale",
        kind=Kind.MAINTENANCE,
        steps=(StepEntry("scale.shrink", "Remove the surplus nodes"),),
        log_sources=_GALERA_LOGS,
        deletes_machines=True,
        removes_nodes=True,
        runs_first=True,
        installs_secrets=True,
    ),
    Phase(
        number=PhaseId.ROLLING,
        name="rolling_change",
        kind=Kind.MAINTENANCE,
        steps=(StepEntry("rolling.roll", "Process one node at a time"),),
        log_sources=_GALERA_LOGS,
    ),
    Phase(
        number=PhaseId.REPLACE_NODE,
        name="replace_node",
        kind=Kind.MAINTENANCE,
        steps=(StepEntry("replacement.discard", "Discard the old machine"),),
        log_sources=_MACHINE_LOGS,
        deletes_machines=True,
        runs_first=True,
        installs_secrets=True,
    ),
    Phase(
        number=PhaseId.MONITORING,
        name="watch",
        kind=Kind.MAINTENANCE,
        steps=(
            StepEntry("monitoring.admit", "Create the monitoring credentials"),
            StepEntry("monitoring.deploy", "Deploy Prometheus and the exporters"),
            StepEntry("monitoring.prove", "Check the targets and alert rules"),
            StepEntry("monitoring.pictures", "Plot recent metrics"),
        ),
        log_sources=_CONSUL_LOGS,
        installs_secrets=True,
    ),
    Phase(
        number=PhaseId.RECOVER,
        name="recover",
        kind=Kind.MAINTENANCE,
        steps=(
            StepEntry("recovery.positions", "Compare the members' positions"),
            StepEntry("recovery.recover", "Recover the cluster"),
        ),
        log_sources=_GALERA_LOGS,
        database_available=True,
        discards_commits=True,
    ),
    Phase(
        number=PhaseId.BACKUP,
        name="backup",
        kind=Kind.MAINTENANCE,
        steps=(
            StepEntry("backup.snapshots", "List the existing backups"),
            StepEntry("backup.take", "Take a backup"),
            StepEntry("backup.archive", "Archive the binary logs"),
            StepEntry("backup.prove", "Run a test restore"),
        ),
        log_sources=_GALERA_LOGS,
        skips_missing_nodes=True,
    ),
    Phase(
        number=PhaseId.RESTORE,
        name="restore",
        kind=Kind.MAINTENANCE,
        steps=(
            StepEntry("restore.snapshots", "List the restorable backups"),
            StepEntry("restore.restore", "Restore the backup"),
        ),
        log_sources=_GALERA_LOGS,
        replaces_data=True,
        runs_first=True,
        installs_secrets=True,
    ),
    Phase(
        number=PhaseId.STANDBY,
        name="standby",
        kind=Kind.MAINTENANCE,
        steps=(
            StepEntry("standby.lag", "Show the replication status"),
            StepEntry("standby.follow", "Start replication"),
            StepEntry("standby.compare", "Compare the standby with its source"),
            StepEntry("standby.take_over", "Promote the standby"),
        ),
        log_sources=_GALERA_LOGS,
        prints_results=True,
        promotes_standby=True,
        skips_missing_nodes=True,
    ),
    Phase(
        number=PhaseId.ROTATE,
        name="rotate",
        kind=Kind.MAINTENANCE,
        steps=(StepEntry("rotation.begin", "Generate new secrets"),),
        log_sources=("swarm", "engine", "node"),
        runs_first=True,
        installs_secrets=True,
    ),
    Phase(
        number=PhaseId.DRILL,
        name="drill",
        kind=Kind.MAINTENANCE,
        steps=(
            StepEntry("drill.parts", "Review the fault"),
            StepEntry("drill.drill", "Inject the fault"),
        ),
        log_sources=_GALERA_LOGS,
        prints_results=True,
    ),
)

_TEARDOWN_PHASES = (
    Phase(
        number=PhaseId.DESTROY,
        name="destroy_swarm",
        kind=Kind.TEARDOWN,
        steps=(
            StepEntry("destroy.doomed", "See what would be removed"),
            StepEntry("destroy.destroy", "Remove the cluster"),
        ),
        log_sources=("node", "swarm", "engine", "disk", "kernel"),
        undoes=_SWARM_PHASES,
        runs_first=True,
    ),
    Phase(
        number=PhaseId.CANCEL,
        name="cancel_instances",
        kind=Kind.TEARDOWN,
        steps=(
            StepEntry("provision.doomed", "See what would be removed"),
            StepEntry("provision.cancel", "Delete the machines"),
        ),
        log_sources=("node", "disk", "kernel"),
        undoes=(PhaseId.PROVISION, PhaseId.POST_PROVISION, *_SWARM_PHASES),
    ),
)

#: The phases by number, in order.
PHASES: Mapping[str, Phase] = MappingProxyType(
    {phase.number: phase for phase in (*_BUILD_PHASES, *_MAINTENANCE_PHASES, *_TEARDOWN_PHASES)}
)

#: The credentials that phase 29 rotates, each with the other phases that deploy its new value. If no phase is listed,
#: phase 29 deploys the value itself.
ROTATIONS: Mapping[str, tuple[str, ...]] = MappingProxyType(
    {
        "engine": (PhaseId.SWARM,),
        "consul": (PhaseId.CONSUL,),
        "replication": (PhaseId.GALERA,),
        "database": (PhaseId.GALERA,),
        "swarm": (),
        "gossip-key": (PhaseId.CONSUL,),
        "consul-tokens": (PhaseId.CONSUL, PhaseId.GALERA),
        "password": (PhaseId.GALERA,),
        "watch-password": (PhaseId.MONITORING,),
        "backup-account": (),  # `with_backups` adds notebook 11 after the others
        "join-tokens": (),
        "unlock-key": (),
    }
)


def rotation_phases(names: Iterable[str]) -> list[str]:
    """List the phases that rotate and deploy the named :data:`ROTATIONS`."""
    numbers: set[str] = set()
    for name in names:
        numbers.update(ROTATIONS[name])
    return [PhaseId.ROTATE, *sorted(numbers)]
