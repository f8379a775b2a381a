"""The cluster's phases, with one entry per notebook.

To add a built-in phase, add an entry below, a folder or file in ``swarmbook/phases``, and the notebook.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from types import MappingProxyType

from swarmbook.model.registry import Kind, Phase, StepEntry, phase_of, plan_title, step_title

__all__ = ["PHASES", "ROTATIONS", "Kind", "PhaseId", "phase_of", "plan_title", "rotation_phases", "step_title"]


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
    PhaseId.SWARM, PhaseId.CONSUL, PhaseId.VERIFY_SWARM, PhaseId.OVERLAY, PhaseId.GALERA, PhaseId.VERIFY_GALERA,
    PhaseId.SCHEDULED_BACKUPS, PhaseId.ENDPOINT, PhaseId.MONITORING,
)  # fmt: skip

#: The phases by number, in order.
PHASES: Mapping[str, Phase] = MappingProxyType({
    phase.number: phase
    for phase in (
        Phase(PhaseId.START, "start_here", Kind.START, (
            StepEntry("start.picture", "See what will be built"),
            StepEntry("start.prerequisites", "Check the prerequisites"),
            StepEntry("start.edit", "Write your own parameters"),
        )),
        Phase(PhaseId.PROVISION, "provision_instances", Kind.BUILD, (
            StepEntry("provision.key", "Create an SSH key"),
            StepEntry("provision.price", "See the price"),
            StepEntry("provision.machines", "Create the machines"),
            StepEntry("provision.reach", "Log in to the nodes", id="Reach them"),
            StepEntry("provision.preflight", "Run the preflight checks", id="Preflight"),
        ), _MACHINE_LOGS, orders_machines=True),
        Phase(PhaseId.POST_PROVISION, "post_provision", Kind.BUILD, (
            StepEntry("post_provision.system", "Install the packages"),
            StepEntry("post_provision.lay_out", "Format and mount the second disk", id="Lay out the second disk"),
        ), _MACHINE_LOGS, wipes_disks=True),
        Phase(PhaseId.SWARM, "build_swarm", Kind.BUILD, (
            StepEntry("firewalls.build", "Configure the firewall", id="Put up the walls", plan_id_and_title=("wall", "firewall")),
            StepEntry(
                "renewal.renew", "Renew expired certificates", id="Renew what has ended",
                plan_id_and_title=("certificates that have ended", "expired certificates"),
            ),
            StepEntry("engine.configure", "Install and configure the engine"),
            StepEntry("swarm.build", "Form the swarm and send the images"),
        ), ("node", "engine", "disk", "kernel", "swarm"), component="swarm"),
        Phase(PhaseId.CONSUL, "deploy_consul", Kind.BUILD, (
            StepEntry("consul.deploy", "Deploy the agents"),
            StepEntry("consul.prove", "Test the agents"),
        ), _CONSUL_LOGS, component="consul"),
        Phase(PhaseId.VERIFY_SWARM, "verify_swarm", Kind.BUILD, (
            StepEntry("swarm.nodes_table", "Check the nodes"),
            StepEntry("dns.from_containers", "Test DNS from a container", id="Ask Consul from inside a container"),
            StepEntry("firewalls.from_outside", "Check the firewall", id="Look from outside"),
            StepEntry("certificates.left", "Check the certificates", id="Look at the certificates"),
        ), _CONSUL_LOGS, only_verifies=True),
        Phase(PhaseId.OVERLAY, "create_overlay", Kind.BUILD, (
            StepEntry("overlay.create", "Create the network"),
            StepEntry("overlay.anchor", "Attach every node to the network", id="Keep every node in it"),
            StepEntry("overlay.reach", "Test with full-size packets", id="Test it with full-size packets"),
        ), ("node", "swarm", "engine", "kernel", "disk")),
        Phase(PhaseId.GALERA, "bootstrap_galera", Kind.BUILD, (
            StepEntry("galera.bootstrap", "Start the Galera cluster", id="Bootstrap one, join the rest"),
            StepEntry("galera.accounts", "Create the database accounts", id="Let the right ones in"),
            StepEntry("galera.convert", "Convert tables to InnoDB"),
        ), _GALERA_LOGS, component="galera", database_available=True),
        Phase(PhaseId.VERIFY_GALERA, "verify_galera", Kind.BUILD, (
            StepEntry("galera.state", "Check each member's state"),
            StepEntry("galera.replication", "Test replication", id="Write on each, read on all"),
            StepEntry(
                "certificates.of_members", "Check the members' certificates",
                id="Look at the members' certificates",
            ),
            StepEntry("history.course", "Show the timeline", id="Who worked when"),
        ), _GALERA_LOGS, database_available=True, only_verifies=True),
        Phase(PhaseId.WORKLOAD, "use_it", Kind.MAINTENANCE, (
            StepEntry("workload.reach", "Connect as the application", id="Log in as the application does"),
            StepEntry("workload.work", "Run the workload", id="Let it work, and break something"),
            StepEntry("workload.prove", "Verify the committed data", id="Hold it against what is there"),
        ), _GALERA_LOGS),
        Phase(PhaseId.SCHEDULED_BACKUPS, "schedule_backups", Kind.MAINTENANCE, (
            StepEntry("scheduled_backups.deploy", "Start the schedulers"),
        ), _GALERA_LOGS),
        Phase(PhaseId.RESTORE_COPY, "restore_copy", Kind.MAINTENANCE, (
            StepEntry("restore.copy", "Restore into a new database"),
        ), _GALERA_LOGS, prints_results=True),
        Phase(PhaseId.RECOVERY_REPORT, "recovery_report", Kind.MAINTENANCE, (
            StepEntry("restore.report", "Measure the recovery"),
        ), _GALERA_LOGS, prints_results=True),
        Phase(PhaseId.MIGRATE, "migrate", Kind.MAINTENANCE, (
            StepEntry("migrate.assess", "Assess the source"),
            StepEntry("migrate.import_dump", "Import a dump"),
            StepEntry("migrate.move", "Copy, replicate or cut over"),
        ), prints_results=True, replaces_data=True, promotes_standby=True),
        Phase(PhaseId.ALTER, "alter", Kind.MAINTENANCE, (
            StepEntry("alter.try_on_backup", "Try the change on a backup"),
            StepEntry("alter.change", "Change the schema"),
        ), prints_results=True, replaces_data=True),
        Phase(PhaseId.ENDPOINT, "endpoint", Kind.MAINTENANCE, (
            StepEntry("endpoint.elect", "Elect a writer", plan_id_and_title=("election", "writer election")),
            StepEntry("endpoint.deploy", "Deploy HAProxy", id="Put HAProxy in front"),
            StepEntry("endpoint.prove", "Test the endpoint", id="Ask as an application asks"),
        ), _GALERA_LOGS, database_available=True),
        Phase(PhaseId.SCALE, "scale", Kind.MAINTENANCE, (
            StepEntry("scale.shrink", "Remove the surplus nodes", id="Let them go", plan_id_and_title=("shrink", "node removal")),
        ), _GALERA_LOGS, deletes_machines=True, removes_nodes=True, runs_first=True),
        Phase(PhaseId.ROLLING, "rolling_change", Kind.MAINTENANCE, (
            StepEntry("rolling.roll", "Process one node at a time", id="Each in turn"),
        ), _GALERA_LOGS),
        Phase(PhaseId.REPLACE_NODE, "replace_node", Kind.MAINTENANCE, (
            StepEntry("replacement.discard", "Discard the old machine", plan_id_and_title=("discard", "machine removal")),
        ), _MACHINE_LOGS, deletes_machines=True, runs_first=True),
        Phase(PhaseId.MONITORING, "watch", Kind.MAINTENANCE, (
            StepEntry(
                "monitoring.admit", "Create the monitoring credentials", id="Let the watchers in",
                plan_id_and_title=("admission", "monitoring credentials"),
            ),
            StepEntry(
                "monitoring.deploy", "Deploy Prometheus and the exporters", id="Put Prometheus on the swarm",
                plan_id_and_title=("watch", "monitoring"),
            ),
            StepEntry("monitoring.prove", "Check the targets and alert rules", id="Is everyone asked?"),
            StepEntry("monitoring.pictures", "Plot recent metrics", id="The last minutes"),
        ), _CONSUL_LOGS),
        Phase(PhaseId.RECOVER, "recover", Kind.MAINTENANCE, (
            StepEntry("recovery.positions", "Compare the members' positions", id="Where the members stand"),
            StepEntry("recovery.recover", "Recover the cluster", id="Decide, and go on"),
        ), _GALERA_LOGS, database_available=True, discards_commits=True),
        Phase(PhaseId.BACKUP, "backup", Kind.MAINTENANCE, (
            StepEntry("backup.snapshots", "List the existing backups", id="What is there"),
            StepEntry("backup.take", "Take a backup", id="Take one"),
            StepEntry("backup.archive", "Archive the binary logs", id="Archive what comes after it"),
            StepEntry("backup.prove", "Run a test restore", id="Restore it for a trial"),
        ), _GALERA_LOGS),
        Phase(PhaseId.RESTORE, "restore", Kind.MAINTENANCE, (
            StepEntry("restore.snapshots", "List the restorable backups", id="What can be restored"),
            StepEntry("restore.restore", "Restore the backup", id="Fetch, prepare, put in place"),
        ), _GALERA_LOGS, replaces_data=True, runs_first=True),
        Phase(PhaseId.STANDBY, "standby", Kind.MAINTENANCE, (
            StepEntry(
                "standby.lag", "Show the replication status",
                id="Why a second cluster, and why not one large one",
            ),
            StepEntry("standby.follow", "Start replication", id="Follow", plan_id_and_title=("follow", "replication")),
            StepEntry("standby.take_over", "Promote the standby", id="Take over", plan_id_and_title=("take over", "promotion")),
        ), _GALERA_LOGS, promotes_standby=True),
        Phase(PhaseId.ROTATE, "rotate", Kind.MAINTENANCE, (
            StepEntry("rotation.begin", "Generate new secrets", id="Make new ones"),
        ), ("swarm", "engine", "node"), runs_first=True),
        Phase(PhaseId.DRILL, "drill", Kind.MAINTENANCE, (
            StepEntry("drill.parts", "Review the fault", id="Who would be hit"),
            StepEntry("drill.drill", "Inject the fault", id="Do it"),
        ), _GALERA_LOGS, prints_results=True),
        Phase(PhaseId.DESTROY, "destroy_swarm", Kind.TEARDOWN, (
            StepEntry("destroy.doomed", "See what would be removed"),
            StepEntry("destroy.destroy", "Remove the cluster"),
        ), ("node", "swarm", "engine", "disk", "kernel"), undoes=_SWARM_PHASES, runs_first=True),
        Phase(PhaseId.CANCEL, "cancel_instances", Kind.TEARDOWN, (
            StepEntry("provision.doomed", "See what would be removed"),
            StepEntry("provision.cancel", "Delete the machines", id="Cancel"),
        ), ("node", "disk", "kernel"), undoes=(PhaseId.PROVISION, PhaseId.POST_PROVISION, *_SWARM_PHASES)),
    )
})  # fmt: skip

#: The credentials that phase 29 rotates, each with the other phases that deploy its new value. If no phase is listed,
#: phase 29 deploys the value itself.
ROTATIONS: Mapping[str, tuple[str, ...]] = MappingProxyType({
    "engine": (PhaseId.SWARM,),
    "consul": (PhaseId.CONSUL,),
    "replication": (PhaseId.GALERA,),
    "database": (PhaseId.GALERA,),
    "swarm": (),
    "gossip-key": (PhaseId.CONSUL,),
    "consul-tokens": (PhaseId.CONSUL, PhaseId.GALERA),
    "password": (PhaseId.GALERA,),
    "watch-password": (PhaseId.MONITORING,),
    "join-tokens": (),
    "unlock-key": (),
})  # fmt: skip


def rotation_phases(names: Iterable[str]) -> list[str]:
    """List the phases that rotate and deploy the named :data:`ROTATIONS`."""
    return [PhaseId.ROTATE, *sorted({number for name in names for number in ROTATIONS[name]})]
