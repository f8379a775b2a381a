"""resolv.conf is parsed as the resolver parses it, and addresses that containers cannot use are dropped."""

import json

import pytest
from hypothesis import given
from hypothesis import strategies as st

from swarmbook.components.host.resolver import nameservers, reachable_from_containers


def read(text: str, resolved: str = "") -> tuple[str, ...]:
    return nameservers({"resolver": text.split("\n"), "resolved": resolved.split("\n")})


@pytest.mark.parametrize(
    ("text", "found"),
    [
        ("nameserver 10.9.8.7", ("10.9.8.7",)),
        ("nameserver 10.9.8.7 # google", ("10.9.8.7",)),
        ("nameserver 10.9.8.7 ; google", ("10.9.8.7",)),
        ("nameserver\t10.9.8.7", ("10.9.8.7",)),
        ("nameserver \t 10.9.8.7\t# one", ("10.9.8.7",)),
        ("nameserver 10.9.8.7\r", ("10.9.8.7",)),
        ("# nameserver 10.9.8.7\n; nameserver 10.9.8.8\n#nameserver 10.9.8.9", ()),
        (" nameserver 10.9.8.7", ()),
        ("nameservers 10.9.8.7\nnameserver10.9.8.7\nNAMESERVER 10.9.8.7\nnameserver", ()),
        ("nameserver google\nnameserver 10.9.8.256\nnameserver #\nnameserver 10.9.8.7#x", ()),
        ("nameserver 10.1\nnameserver 010.0.0.1", ("10.0.0.1", "8.0.0.1")),
        ("nameserver 2001:DB8::0:1\nnameserver fe80::1%eth0", ("2001:db8::1",)),
        ("nameserver 1.1.1.1\nnameserver 1.1.1.1", ("1.1.1.1",)),
        ("nameserver 1.1.1.1\nnameserver 1.1.1.2\nnameserver 1.1.1.3\nnameserver 1.1.1.4", ("1.1.1.1", "1.1.1.2", "1.1.1.3")),
        ("search a b\noptions ndots:2\n\nnameserver 10.9.8.7", ("10.9.8.7",)),
    ],
)  # fmt: skip
def test_name_servers_are_parsed_as_glibc_parses_them(text: str, found: tuple[str, ...]) -> None:
    assert read(text) == found


def test_the_upstream_servers_of_a_local_stub_resolver_are_added() -> None:
    """A container cannot reach the node's 127.0.0.53."""
    upstream = "nameserver 10.9.8.7\nnameserver fe80::1%eth0"
    assert read("nameserver 127.0.0.53", upstream) == ("127.0.0.53", "10.9.8.7")
    assert read("nameserver 127.0.0.53\nnameserver 1.1.1.1", upstream) == ("127.0.0.53", "1.1.1.1")
    assert read("", upstream) == ()


def test_addresses_that_a_container_cannot_reach_are_dropped() -> None:
    unreachable = (
        "127.0.0.53",
        "127.0.1.1",
        "::1",
        "0.0.0.0",
        "::",
        "fe80::1",
        "169.254.1.1",
        "224.0.0.1",
        "255.255.255.255",
    )
    assert reachable_from_containers([*unreachable, "10.9.8.7", "2001:db8::1"]) == ["10.9.8.7", "2001:db8::1"]


@given(st.text(max_size=80))
def test_any_resolv_conf_parses_to_valid_addresses_or_none(text: str) -> None:
    for found in (read(text), read(f"nameserver {text}"), read(f"nameserver\t{text}")):
        assert json.loads(json.dumps(reachable_from_containers(found))) == reachable_from_containers(found)
