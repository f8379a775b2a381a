"""What this computer sends to hosts elsewhere, as their kernels count it: the images once, however many hosts there are.

``pytest -rP`` shows the megabytes.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
import yaml

from .conftest import NO_PROFILE, Lab, free_ports

pytestmark = pytest.mark.long

ROOT = Path(__file__).parents[2]
#: More than the manager gives to at a time.
NODES = [f"d{number}" for number in range(1, 10)]
#: Scripts, certificates and calls to the engine stay far below it, and the smallest image is far above it.
NO_IMAGE_MB = 2
#: All that this computer sends goes through SSH; the manager gives at another port.
COUNT = """nft 'add table inet counted; delete table inet counted
table inet counted { chain ssh { type filter hook input priority -200; tcp dport 22 counter; }; }'"""


@pytest.fixture(scope="module")
def lab(make_lab: Callable[..., Lab]) -> Lab:
    shipped = yaml.safe_load((ROOT / "params" / "generic.yaml").read_text())
    hosts = [f"{name}=deploy@127.0.0.1:{port}" for name, port in zip(NODES, free_ports(len(NODES)))]
    lab = make_lab(NODES)
    own = {"hosts": hosts, "swarm_managers": 1, "consul_source": "debian", "wait_timeout": 240}
    lab.params = {**shipped, **NO_PROFILE, **lab.params, **own}
    lab.swarmbook("lab-hosts", lab.file()).expect(0)
    return lab


def sent_images(lab: Lab, hosts: int, **changes: Any) -> list[str]:
    """Run 01 to 03 on so many hosts; return those to which this computer sent an image."""
    nodes = NODES[:hosts]
    for node in nodes:
        lab.host(node).sh(COUNT)
    lab.book("run", "--to", "03", nodes=nodes, hosts=lab.params["hosts"][:hosts], **changes).expect(0)
    counted = {node: lab.host(node).sh("nft list table inet counted") for node in nodes}
    mb = {node: int(re.findall(r"bytes (\d+)", said)[0]) / 1e6 for node, said in counted.items()}
    print(f"{hosts} hosts: {sum(mb.values()):.1f} MB;", ", ".join(f"{node} {mb[node]:.1f}" for node in nodes))  # noqa: T201 - see above
    return [node for node in nodes if mb[node] > NO_IMAGE_MB]


def remove_images(lab: Lab) -> None:
    for node in NODES:
        lab.host(node).sh("! systemctl is-active -q docker || docker image prune -af")


def test_the_manager_alone_is_sent_them_and_gives_them_to_new_hosts(lab: Lab) -> None:
    assert sent_images(lab, 3) == ["d1"]
    assert sent_images(lab, 9) == []


def test_of_nine_hosts_the_manager_alone_is_sent_them(lab: Lab) -> None:
    remove_images(lab)
    assert sent_images(lab, 9) == ["d1"]


def test_a_manager_without_a_member_passes_its_image_on_and_keeps_it(lab: Lab) -> None:
    remove_images(lab)
    assert sent_images(lab, 9, galera_nodes=NODES[2:]) == ["d1"]
    assert [node for node in NODES if lab.host(node).sh("docker images -q '*/swarmbook/galera'")] == ["d1", *NODES[2:]]
