"""Remember the machines that were ordered since the last complete run, so that a failed run can state their cost."""

import json
from collections.abc import Collection, Mapping

from swarmbook.base.files import write_atomic
from swarmbook.base.text import join_with_verb
from swarmbook.state.cluster import Cluster

_ORDERS_FILE = "ordered.json"
_HOURS_PER_MONTH = 730


def _read_orders(cluster: Cluster) -> dict[str, tuple[float, float]]:
    try:
        return {
            name: (hourly, monthly)
            for name, (hourly, monthly) in json.loads((cluster.folder / _ORDERS_FILE).read_bytes()).items()
        }
    except OSError, ValueError, TypeError, AttributeError:
        # Ignore an unreadable file, because an error in the billing notice must not hide the run's own error.
        return {}


def record_orders(cluster: Cluster, prices: Mapping[str, tuple[float, float]], existing: Collection[str]) -> None:
    """Store each node's hourly and monthly price, and forget nodes that are not in ``existing``.

    A price of zero means that it is unknown.
    """
    orders = {name: price for name, price in {**_read_orders(cluster), **prices}.items() if name in existing}
    write_atomic(cluster.folder / _ORDERS_FILE, json.dumps(orders) + "\n")


def forget_orders(cluster: Cluster) -> None:
    """Delete the recorded orders. Call this once the machines are in use, so that no billing notice is shown."""
    (cluster.folder / _ORDERS_FILE).unlink(missing_ok=True)


def billing_notice(cluster: Cluster) -> str:
    """Describe what the recorded orders cost and how to stop the charges; empty if there are no orders."""
    orders = _read_orders(cluster)
    if not orders:
        return ""
    hourly, monthly = (sum(column) for column in zip(*orders.values()))
    if monthly:
        cost = f"{monthly:.2f} a month ({monthly / _HOURS_PER_MONTH:.3f} an hour)"
    else:
        cost = f"{hourly:.3f} an hour" if hourly else "by the hour, at a price that swarmbook cannot look up"
    inventory = {node.name for node in cluster.nodes}
    # Suggest `cancel` only if every node was newly ordered, because `cancel` would also delete older nodes.
    if inventory <= orders.keys():
        end = "swarmbook cancel PARAMS"
    elif orders.keys() <= inventory:
        end = "remove the new nodes from `nodes`, then: swarmbook scale PARAMS"
    else:
        end = "aws ec2 terminate-instances --instance-ids ID, or: slcli vs cancel ID"
    return (
        f"billing: the new {'machine' if len(orders) == 1 else 'machines'} {join_with_verb(orders, 'is', 'are')} billed {cost}.\n"
        f"  The next run reuses what was ordered. To end the charges: {end}"
    )
