"""A failed run states what its machines cost, and never suggests `cancel` for machines that it did not order."""

import pytest

from swarmbook.base.errors import CheckFailed
from swarmbook.book.book import Book
from swarmbook.book.step import look
from swarmbook.model.checks import CheckTable, equal
from swarmbook.params import Params
from swarmbook.state.billing import billing_notice, forget_orders, record_orders
from swarmbook.state.cluster import Cluster

NODES = ["sw1", "sw2"]


@pytest.mark.parametrize(
    ("prices", "inventory", "parts"),
    [
        ({"sw1": (0.09, 0), "sw2": (0.09, 0)}, [], ["0.180", "swarmbook cancel"]),
        ({"sw1": (0, 73), "sw2": (0, 73)}, NODES, ["146.00", "0.200", "swarmbook cancel"]),
        ({"sw2": (0.09, 0)}, NODES, ["0.090", "swarmbook scale"]),
        ({"sw2": (0.09, 0)}, ["sw1"], ["0.090", "terminate-instances"]),
        ({"sw1": (0.09, 0)}, [], ["0.090", "swarmbook cancel"]),
    ],
)
def test_the_billing_notice_states_the_cost_and_the_command_that_stops_it(tmp_path, node, prices, inventory, parts):
    cluster = Cluster("lab", tmp_path)
    cluster.save_nodes([node(name) for name in inventory], "ec2")
    record_orders(cluster, prices, NODES)
    notice = billing_notice(cluster)
    assert all(part in notice for part in parts)
    assert ("swarmbook cancel" in notice) == ("swarmbook cancel" in parts)
    forget_orders(cluster)
    assert billing_notice(cluster) == ""


def test_the_billing_notice_omits_machines_that_were_never_created(tmp_path):
    cluster = Cluster("lab", tmp_path)
    record_orders(cluster, {"sw1": (0.09, 0), "sw2": (0.09, 0)}, NODES)
    record_orders(cluster, {}, [])
    assert billing_notice(cluster) == ""


def test_a_failed_interactive_step_reports_machine_costs_until_the_database_is_up(tmp_path, capsys):
    cluster = Cluster("lab", tmp_path)
    record_orders(cluster, {"sw1": (0.09, 0)}, NODES)

    def check(phase, actual):
        look()(lambda book: CheckTable([equal("sw1", "state", "up", actual)]))(Book(phase, Params(), cluster=cluster))

    check("05", "up")
    with pytest.raises(CheckFailed):
        check("08", "down")
    assert "0.090" in capsys.readouterr().err
    check("08", "up")
    assert billing_notice(cluster) == ""
