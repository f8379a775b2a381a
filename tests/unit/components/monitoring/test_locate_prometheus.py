"""Find Prometheus while a node is down, which is when its alerts matter most."""

import pytest

from swarmbook.base.errors import HostUnreachable, LoginRefused, OutOfOrder
from swarmbook.book.book import Book
from swarmbook.components.galera.sql import ContainerAddress
from swarmbook.components.monitoring.api import locate_prometheus
from tests.unit.doubles import Fleet, Host

RUNNING = ContainerAddress("172.18.0.5", "")
ABSENT = ContainerAddress("", "")
DOWN = HostUnreachable("no route", next="start the node")


class Node(Host):
    def __init__(self, name, result):
        super().__init__(name)
        self.result = result

    def ask(self, probe, **_):
        if isinstance(self.result, Exception):
            raise self.result
        return self.result


@pytest.fixture
def locate(open_book, monkeypatch):
    def locate(**results):
        book = open_book("24", list(results))
        fleet = Fleet(**{name: Node(name, result) for name, result in results.items()})
        monkeypatch.setattr(Book, "fleet", fleet)
        return locate_prometheus(book)

    return locate


def test_prometheus_is_found_while_another_node_is_down(locate):
    assert locate(sw1=DOWN, sw2=ABSENT, sw3=RUNNING) == ("sw3", "172.18.0.5")


@pytest.mark.parametrize(
    ("first", "last", "expected"),
    [
        (DOWN, ABSENT, HostUnreachable),
        (ABSENT, ABSENT, OutOfOrder),
        (LoginRefused("wrong key", next="check the key"), RUNNING, LoginRefused),
    ],
)
def test_an_unchecked_node_is_not_reported_as_a_missing_prometheus(locate, first, last, expected):
    with pytest.raises(expected):
        locate(sw1=first, sw2=ABSENT, sw3=last)
