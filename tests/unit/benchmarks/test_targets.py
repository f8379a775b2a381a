"""The speed targets that `make bench` reports."""

import pytest

from benchmarks.build_results import RunTimings, SizeResult
from benchmarks.targets import describe_bottleneck, targets


def size(nodes: int, fresh_s: float, least_s: float, again_s: float, floor_s: float = 0.0) -> SizeResult:
    fresh = RunTimings(fresh_s, 71, 0.1, 0.2, fresh_s, least_s, costs={"01 provision_instances": 0.4})
    again = RunTimings(again_s, 0, 0.1, 0.2, again_s, again_s / 2, costs={"01 provision_instances": 0.3})
    return SizeResult(nodes, 3, fresh, again, (fresh_s,), (again_s,), (floor_s,) if floor_s else (), (4.5,))


@pytest.mark.parametrize(
    ("wall_s", "least_s", "words"),
    [(9.0, 5.0, ""), (15.0, 12.0, "CPU: 12.0 s"), (15.0, 4.0, "waiting: 11.0 s")],
)
def test_the_bottleneck_of_a_missed_target_is_named(wall_s: float, least_s: float, words: str) -> None:
    assert describe_bottleneck(wall_s, least_s, 10.0).startswith(words) and bool(words) == bool(
        describe_bottleneck(wall_s, least_s, 10.0)
    )


def test_each_speed_target_is_reported_as_met_missed_or_not_measured() -> None:
    found = {target.what: target for target in targets([size(3, 29.0, 19.0, 11.0, 60.0), size(7, 70.0, 60.0, 7.0)])}
    assert {what: target.verdict for what, target in found.items()} == {
        "build and verify, 3 nodes": "met",
        "... relative to raw docker commands": "met",
        "build and verify, 7 nodes": "missed",
        "build and verify, 15 nodes": "not measured",
        "second run, 3 nodes": "missed",
        "second run, 7 nodes": "met",
        "notebook overhead, 3 nodes": "met",
        "notebook overhead, 7 nodes": "met",
        "final polling interval, 3 nodes": "met",
        "final polling interval, 7 nodes": "met",
        "3 nodes without images (make prune bench)": "not measured",
    }
    assert all(bool(target.why) == (target.verdict == "missed") for target in found.values())
    assert found["build and verify, 7 nodes"].why.startswith("CPU: 60.0 s per core; the target is 40.6 s")
    assert found["second run, 3 nodes"].why.endswith("the notebooks without any step take 4.5 s")


def test_every_missed_target_has_a_reason() -> None:
    slow = RunTimings(120.0, 0, 0.4, 0.6, 100.0, 70.0, {"01 provision": 80.0}, {"01 provision": 0.9}, late_seconds=0.7)
    found = targets([SizeResult(3, 3, slow, slow, floor_walls=(60.0,))], cold=slow)
    assert [bool(target.why) for target in found if target.met is not None] == [True] * 6
