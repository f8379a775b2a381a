"""The order in which members with lost names are restarted."""

import pytest

from swarmbook.components.galera.lost_names import lost_name_checks
from swarmbook.params import Params

NODES = ["sw1", "sw2", "sw3"]


@pytest.mark.parametrize("cut", NODES)
def test_the_member_whose_node_resolves_no_other_member_comes_last(cut):
    others = [node for node in NODES if node != cut]
    lost = {cut: [f"galera-{node}" for node in others], **{node: [f"galera-{cut}"] for node in others}}
    assert [check.host for check in lost_name_checks(Params(nodes=NODES), lost)] == [*others, cut]
