"""Automatic sizing: the formula, and how its results reach the members."""

from collections.abc import Callable
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from swarmbook.book.book import Book
from swarmbook.components.galera.sizing import Machine, Sizes, machine_probe, sizes_for
from swarmbook.components.galera.stack import GaleraStack, build_stack, stack_document
from swarmbook.params import Params

SMALL, LARGE = Machine(3900, 2, 100_000), Machine(64_000, 16, 1_000_000)


@pytest.mark.parametrize(
    ("machine", "nodes", "sizes"),
    [
        (Machine(960, 1, 25_000), 3, Sizes(128, 96, 128, 2)),
        (SMALL, 3, Sizes(2048, 1024, 2048, 4)),
        (LARGE, 3, Sizes(45056, 2048, 2048, 16)),
        (Machine(64_000, 16, 10_000), 3, Sizes(45056, 384, 384, 16)),
        (Machine(24_000, 2, 10_000, shared=True), 1, Sizes(2304, 384, 384, 4)),
        (Machine(16_000, 8, 10_000, shared=True), 3, Sizes(1152, 384, 384, 4)),
        (Machine(8000, 2, 10_000, shared=True), 7, Sizes(128, 96, 128, 2)),
    ],
)
def test_sizes_follow_the_machines_memory_disk_and_cores(machine: Machine, nodes: int, sizes: Sizes) -> None:
    assert sizes_for(machine, nodes) == sizes


@given(st.integers(900, 4_000_000), st.integers(1, 256), st.integers(3000, 10**8), st.integers(1, 100))
def test_the_automatic_sizes_use_a_limited_share_of_the_machines_memory_and_disk(
    memory: int, cores: int, disk: int, nodes: int
) -> None:
    dedicated = sizes_for(Machine(memory, cores, disk), nodes)
    assert dedicated.buffer_pool_mb <= memory * 0.75 and dedicated.redo_log_mb + dedicated.gcache_mb <= disk / 10
    lab = sizes_for(Machine(memory, cores, disk, shared=True), nodes)
    assert lab.buffer_pool_mb == 128 or lab.buffer_pool_mb * nodes <= memory / 2


def test_a_slightly_different_memory_size_gives_the_same_member_sizes() -> None:
    assert sizes_for(Machine(15_990, 4, 100_000), 3) == sizes_for(Machine(15_900, 4, 99_900), 3)


def test_the_machine_probe_reports_memory_and_disk_in_mebibytes() -> None:
    answer = "memory\n 2048000\ncores\n 2\ndisk\n 10240000\n"
    assert machine_probe(Params()).answer(answer, "sw1") == Machine(2000, 2, 10_000)
    assert machine_probe(Params()).answer(answer + "shared\n yes\n", "sw1").shared


def settings(galera_stack: GaleraStack, node: str) -> dict[str, str]:
    """Return the values that a member's server ends up with."""
    (name,) = stack_document(galera_stack, [node])["configs"]
    lines = dict(line.split("=", 1) for line in galera_stack.settings[name].splitlines()[1:])
    return lines | {"gcache": galera_stack.services[node]["environment"]["GALERA_GCACHE_MB"]}


def stack(open_book: Callable[..., Book], **params: Any) -> GaleraStack:
    params |= {"with_endpoint": False, "mariadb_binlog_days": 0}
    return build_stack(open_book("07", **params), machines={"sw1": SMALL, "sw2": SMALL, "sw3": LARGE, "sw4": LARGE})


def test_manual_sizing_keeps_the_settings_of_existing_clusters(open_book: Callable[..., Book]) -> None:
    galera_stack = stack(open_book, mariadb_sizing="manual")
    assert list(galera_stack.settings.values()) == [
        "[mariadbd]\ninnodb_buffer_pool_size=128M\ncharacter_set_server=utf8mb4\n"
    ]
    assert settings(galera_stack, "sw3")["gcache"] == "128"


def test_each_member_is_sized_from_its_own_node(open_book: Callable[..., Book]) -> None:
    galera_stack = stack(open_book, mariadb_sizing="auto")
    assert len(galera_stack.settings) == 2
    assert settings(galera_stack, "sw1") == {
        "innodb_buffer_pool_size": "2048M",
        "innodb_log_file_size": "1024M",
        "wsrep_slave_threads": "4",
        "character_set_server": "utf8mb4",
        "gcache": "2048",
    }
    assert settings(galera_stack, "sw3")["innodb_buffer_pool_size"] == "45056M"


def test_explicit_settings_override_the_automatic_sizes(open_book: Callable[..., Book]) -> None:
    explicit = {"mariadb_buffer_pool": "1G", "galera_gcache_mb": 64, "mariadb_settings": ["innodb_log_file_size=200M"]}
    values = settings(stack(open_book, mariadb_sizing="auto", **explicit), "sw1")
    assert [values[name] for name in ("innodb_buffer_pool_size", "gcache", "innodb_log_file_size")] == [
        "1G",
        "64",
        "200M",
    ]
    assert values["wsrep_slave_threads"] == "4"
