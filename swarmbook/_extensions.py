"""Connect the cluster's code to the extension points of the runbook core.

Each function runs when its extension point is first used, so that a command imports only the code that it needs.
"""


def provide_phase_table() -> None:
    from swarmbook.model.phases import PHASES
    from swarmbook.model.registry import PHASE_TABLE

    PHASE_TABLE.provide(PHASES)


def provide_rotation_names() -> None:
    from swarmbook.model.names import ROTATION_NAMES
    from swarmbook.model.phases import ROTATIONS

    ROTATION_NAMES.provide(ROTATIONS)


def provide_cross_checks() -> None:
    from swarmbook.params.checks import cross_checks
    from swarmbook.params.reading import CROSS_CHECKS

    CROSS_CHECKS.provide(cross_checks)


def provide_setting_entries() -> None:
    from swarmbook.params.reading import SETTING_ENTRIES
    from swarmbook.params.server_settings import to_setting_entries

    SETTING_ENTRIES.provide(to_setting_entries)


def provide_services() -> None:
    from swarmbook.book.book import SERVICES
    from swarmbook.components.services import ClusterServices

    SERVICES.provide(ClusterServices)


def provide_after_step() -> None:
    from swarmbook.book.step import AFTER_STEP
    from swarmbook.components.billing import report_machine_costs

    AFTER_STEP.provide(report_machine_costs)


def provide_adapt_examples() -> None:
    from swarmbook.params.names import adapt_examples
    from swarmbook.runner.run import ADAPT_EXAMPLES

    ADAPT_EXAMPLES.provide(adapt_examples)


def provide_topology() -> None:
    from swarmbook.components.topology import topology
    from swarmbook.record.report import TOPOLOGY

    TOPOLOGY.provide(topology)
