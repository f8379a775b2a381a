"""Decide whether a run needs a plan, and make the plan."""

import threading
import time
from collections.abc import Sequence

from swarmbook.base.terminal import say
from swarmbook.model.phases import PHASES, PhaseId
from swarmbook.model.plan import Plan
from swarmbook.model.registry import phase_of
from swarmbook.params import Params
from swarmbook.params.notebook_secrets import refuse_literal_secrets
from swarmbook.params.user_notebooks import read_user_notebook
from swarmbook.render.progress import progress_line
from swarmbook.state.cluster import Cluster
lazy from swarmbook.phases.planner import make_plan
lazy from swarmbook.providers import costs_money

_PROGRESS_INTERVAL_S = 15.0


def needs_approval(params: Params, numbers: Sequence[str]) -> bool:
    """Tell whether these notebooks may order paid resources or destroy data, and so need an approval."""
    phases = [phase_of(number) for number in numbers]
    if any(phase.orders_machines for phase in phases) and costs_money(params):
        return True
    # Planning a user's notebook executes its cells, so plan it only if a text search suggests that it is destructive. A
    # destructive step that the search misses still requires confirmation when it runs.
    own = [read_user_notebook(number) for number in numbers if number not in PHASES]
    looks_destructive = any(
        not notebook.is_plain
        and notebook.mentions(r"destructive|\bWord\b|swarmbook\.phases|\bimport\b.*\bprovision\b|swarmbook\.provision")
        for notebook in own
    )
    if looks_destructive or (PhaseId.ROTATE in numbers and params.rotate_lost_directory):
        return True
    return any(phase.is_destructive or (phase.wipes_disks and params.wipe_disks) for phase in phases)


def plan_with_progress(params: Params, numbers: Sequence[str], cluster: Cluster) -> Plan:
    """Make a plan, and report the progress periodically on standard error.

    Raises:
        SwarmbookError: An error that would also stop the run.
    """
    refuse_literal_secrets(dict(params), "the plan")
    finished = threading.Event()
    began = time.monotonic()

    def report_progress() -> None:
        while not finished.wait(_PROGRESS_INTERVAL_S):
            say(f"still planning: {progress_line(time.monotonic() - began)}", err=True)

    threading.Thread(target=report_progress, daemon=True).start()
    try:
        return make_plan(params, numbers, cluster)
    finally:
        finished.set()
