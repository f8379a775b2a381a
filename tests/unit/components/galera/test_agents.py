"""A slow member agent is asked again before it is reported as missing."""

import threading
from dataclasses import replace
from types import SimpleNamespace

import pytest

from swarmbook.agent.publisher import Publisher
from swarmbook.agent.replica import Replica
from swarmbook.agent.stalls import Progress
from swarmbook.agent.status import Status
from swarmbook.base.codes import Code
from swarmbook.components.galera.agents import AgentStatus, ask_agents, find_writer, parse_agent_status, serving_writer
from swarmbook.params import Params
from swarmbook.testing.errors import raises
from tests.unit.doubles import Fleet, Host

UP = AgentStatus("0123456789ab")


def book_of(**answers):
    fleet = Fleet({name: Host(name, *each) for name, each in answers.items()})
    return SimpleNamespace(fleet=fleet, params=Params(), ready=lambda _: list(answers))


@pytest.mark.parametrize("require_all, second", [(True, [UP]), (False, [None, UP])])
def test_a_slow_agent_is_asked_again_with_a_longer_timeout(require_all, second):
    book = book_of(sw1=[None, UP], sw2=second)
    assert ask_agents(book, require_all=require_all) == {"sw1": UP, "sw2": UP}
    first, again = book.fleet["sw1"].asked
    assert "timeout 3 " in first and "timeout 30 " in again
    assert len(book.fleet["sw2"].asked) == len(second)


def test_a_missing_agent_is_an_error_only_if_all_are_required():
    book = book_of(sw1=[None], sw2=[UP])
    assert ask_agents(book, require_all=False) == {"sw2": UP}
    assert len(book.fleet["sw1"].asked) == 1
    with raises(Code.OUT_OF_ORDER, "sw1"):
        ask_agents(book)


def test_a_slow_writer_is_found_without_waiting_for_a_slow_reader():
    status = AgentStatus("0123456789ab", reader=True, term=2, writer_is="galera-sw1")
    assert find_writer(book_of(sw1=[None, status], sw2=[status]))[0] == "sw1"
    book = book_of(sw1=[status], sw2=[None])
    assert find_writer(book) == ("sw1", {"sw1": status})
    assert len(book.fleet["sw2"].asked) == 1
    with raises(Code.MEMBER_DOWN):
        find_writer(book_of(sw1=[None], sw2=[status]))


def test_a_writer_that_is_elected_while_the_previous_one_hangs_is_found():
    before = AgentStatus("0123456789ab", reader=True, term=2, writer_is="galera-sw1", may_have_quorum=True)
    after = AgentStatus("0123456789ab", writer=True, reader=True, term=3, writer_is="galera-sw2")
    assert find_writer(book_of(sw1=[None], sw2=[before, after])) == ("sw2", {"sw2": after})


def test_a_writer_whose_agent_polls_late_is_found():
    writer = AgentStatus("0123456789ab", writer=True, reader=True, term=2, writer_is="galera-sw1")
    late = replace(writer, writer=False, reader=False, outdated=True)
    assert serving_writer(book_of(sw1=[late, late, writer])) == "sw1"
    with raises(Code.MEMBER_DOWN):
        serving_writer(book_of(sw1=[late, replace(late, outdated=False)]))


def reported(**status):
    """Return what the control host reads from an agent that has just published this status."""
    publisher = Publisher(
        cluster="galera",
        name="galera-sw1",
        network="lan",
        stop=threading.Event(),
        progress=lambda: Progress("galera-sw1"),
        test_disk=print,
    )
    publisher.status = Status(observed_at=float("inf"), **status)
    return parse_agent_status({"container": ["0123456789ab"], "says": [publisher.answer("/")[1]]})


def test_a_writer_is_awaited_while_no_member_responds_to_its_agent():
    busy = reported(why="the query timed out")
    writer = reported(writer=200, reader=200, primary=True, term=2, writer_name="galera-sw1")
    assert serving_writer(book_of(sw1=[busy, busy, writer], sw2=[busy])) == "sw1"


def test_the_end_of_a_failover_is_awaited():
    dead = reported(why="the server is not listening yet")
    before = reported(reader=200, primary=True, term=2, writer_name="galera-sw1")
    after = reported(writer=200, reader=200, primary=True, term=3, writer_name="galera-sw2")
    assert serving_writer(book_of(sw1=[dead], sw2=[before, before, after])) == "sw2"


def test_the_end_of_a_switchover_is_awaited():
    leaving = reported(writer=404, reader=200, primary=True, term=2, writer_name="galera-sw1")
    reader = reported(reader=200, primary=True, term=3, writer_name="galera-sw2")
    writer = replace(reader, writer=True)
    assert find_writer(book_of(sw1=[leaving, reader], sw2=[leaving, reader, writer]))[1]["sw2"] == writer


def test_the_read_only_writer_of_a_standby_is_not_awaited():
    book = book_of(sw1=[reported(reader=200, primary=True, term=2, writer_name="galera-sw1", follows="source")])
    assert serving_writer(book) == "sw1"
    assert len(book.fleet["sw1"].asked) == 1


def test_members_without_a_quorum_are_not_awaited():
    alone = reported(component="non-Primary", term=2, writer_name="galera-sw1")
    book = book_of(sw1=[alone], sw2=[reported(why="the server is not listening yet")])
    with raises(Code.MEMBER_DOWN):
        serving_writer(book)
    assert len(book.fleet["sw1"].asked) == 1


def test_a_standby_without_a_quorum_has_no_serving_writer():
    alone = reported(component="non-Primary", term=2, writer_name="galera-sw1", follows="source", replica=Replica())
    assert alone.role == "replica"
    with raises(Code.MEMBER_DOWN):
        serving_writer(book_of(sw1=[alone]))


def test_the_successor_of_a_standbys_isolated_writer_is_awaited():
    alone = reported(component="non-Primary", term=2, writer_name="galera-sw1", follows="source", replica=Replica())
    before = reported(reader=200, primary=True, term=2, writer_name="galera-sw1", follows="source")
    after = reported(reader=200, primary=True, term=3, writer_name="galera-sw2", follows="source", replica=Replica())
    assert serving_writer(book_of(sw1=[alone], sw2=[before, after])) == "sw2"
