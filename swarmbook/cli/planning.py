"""A plan, made while someone waits for it."""

from __future__ import annotations

import threading
import time
from collections.abc import Sequence

from swarmbook.cli.common import say
from swarmbook.model.plan import Plan
from swarmbook.params import Params
from swarmbook.state.cluster import Cluster

__all__ = ["planned"]

#: Seconds between two signs of life.
_SIGN_S = 15.0


def planned(params: Params, numbers: Sequence[str], cluster: Cluster) -> Plan:
    """Make a plan; a line on standard error says now and then what it is still at.

    Args:
        params: The parameters.
        numbers: Of the notebooks, in order.
        cluster: The cluster.

    Raises:
        SwarmbookError: What the run itself would stop at.
    """
    from swarmbook.phases.planner import make_plan
    from swarmbook.render.progress import line

    made = threading.Event()
    began = time.monotonic()

    def tell() -> None:
        while not made.wait(_SIGN_S):
            say(f"still planning: {line(time.monotonic() - began)}", err=True)

    threading.Thread(target=tell, daemon=True).start()
    try:
        return make_plan(params, numbers, cluster)
    finally:
        made.set()
