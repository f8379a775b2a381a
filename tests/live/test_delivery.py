"""The control host uploads the images once, however many hosts there are. The hosts' kernels count the bytes.

``pytest -rP`` shows the megabytes.
"""

import re
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
import yaml

from .conftest import NO_PROFILE, Lab, free_ports

pytestmark = pytest.mark.long

ROOT = Path(__file__).parents[2]
#: Enough nodes that the manager cannot send the images to all of them at once.
NODES = [f"d{number}" for number in range(1, 10)]
#: Traffic above this size means that an image was uploaded. Scripts, certificates and API calls are far smaller, and
#: the smallest image is far larger.
NO_IMAGE_MB = 2
#: Counts the bytes that a host receives over SSH, which carries all uploads from the control host. Images that the
#: manager relays use another port, and are not counted.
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
    """Run notebooks 01 to 03 on the first ``hosts`` hosts, and return those to which an image was uploaded."""
    nodes = NODES[:hosts]
    for node in nodes:
        lab.host(node).sh(COUNT)
    lab.book("run", "--to", "03", nodes=nodes, hosts=lab.params["hosts"][:hosts], **changes).expect(0)
    counted = {node: lab.host(node).sh("nft list table inet counted") for node in nodes}
    mb = {node: int(re.findall(r"bytes (\d+)", output)[0]) / 1e6 for node, output in counted.items()}
    print(f"{hosts} hosts: {sum(mb.values()):.1f} MB;", ", ".join(f"{node} {mb[node]:.1f}" for node in nodes))  # noqa: T201 - see above
    return [node for node in nodes if mb[node] > NO_IMAGE_MB]


def remove_images(lab: Lab) -> None:
    for node in NODES:
        lab.host(node).sh("! systemctl is-active -q docker || docker image prune -af")


def test_images_are_uploaded_to_the_manager_which_relays_them_to_new_hosts(lab: Lab) -> None:
    assert sent_images(lab, 3) == ["d1"]
    assert sent_images(lab, 9) == []


def test_images_are_uploaded_once_for_nine_hosts(lab: Lab) -> None:
    remove_images(lab)
    assert sent_images(lab, 9) == ["d1"]


def test_a_manager_without_a_member_distributes_and_keeps_the_galera_image(lab: Lab) -> None:
    remove_images(lab)
    assert sent_images(lab, 9, galera_nodes=NODES[2:]) == ["d1"]
    assert [node for node in NODES if lab.host(node).sh("docker images -q '*/swarmbook/galera'")] == ["d1", *NODES[2:]]
