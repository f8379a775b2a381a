"""Lab machines start with the images preloaded. A failed preload only slows the lab, so no other test notices it."""

from __future__ import annotations

from collections.abc import Callable

import pytest

from .conftest import Lab

pytestmark = pytest.mark.long
PACKED = "/var/lib/lab-images/"


def test_a_second_lab_uses_the_preloaded_image_layers(make_lab: Callable[..., Lab]) -> None:
    first, second = (make_lab(["p1"], swarm_managers=1, lab_disk_gb=3) for _ in range(2))
    first.book("run", "--to", "01").expect(0)  # this run may have to build the images
    second.book("run", "--to", "03").expect(0)
    machine = second.machine("p1")
    layers = machine.sh("readlink -f $(docker image inspect -f '{{.GraphDriver.Data.UpperDir}}' $(docker image ls -q))")
    ledger = (second.runs[-1] / "ledger.jsonl").read_text().splitlines()
    pack_commands = [line for line in ledger if "lab-machine pack" in line]
    assert [each.startswith(PACKED) for each in layers.split()] == [True, True], pack_commands or layers
