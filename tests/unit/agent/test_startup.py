"""The supervisor's decisions and files in cases that the simulator does not reach."""

from dataclasses import replace
from pathlib import Path

import pytest

from swarmbook.agent import datadir
from swarmbook.agent.positions import DatadirCondition, DatadirState, Position, diverged, read_forks
from swarmbook.agent.processes import StartFailed
from swarmbook.agent.settings import Settings, read_settings
from swarmbook.agent.startup import OPERATOR, Action, Report, StartupOrders, State, decide

UUID = "11111111-2222-3333-4444-555555555555"
OTHER = "99999999-2222-3333-4444-555555555555"


def waiting(name, seqno=5, members="abc", **more):
    data = DatadirState(DatadirCondition.SOUND, Position(UUID, seqno))
    return replace(Report(name, State.WAITING, f"ticket-{name}", tuple(members), data), **more)


def test_startup_waits_for_a_member_known_only_to_a_peer():
    decision = decide(waiting("a", members="ab"), [waiting("b", members="abc")], StartupOrders())
    assert (decision.action, decision.waits_for) == (Action.WAIT, ("c",))


def test_a_member_reports_waiting_only_for_absent_peers():
    assert decide(waiting("a"), [waiting("b", state=State.NON_PRIMARY)], StartupOrders()).waits_for == ("c",)


def test_a_peer_that_is_not_a_configured_member_is_left_out_of_the_view():
    decision = decide(waiting("a", members="ab"), [waiting("b", members="ab"), waiting("c", 9)], StartupOrders())
    assert decision.view == (("a", "ticket-a"), ("b", "ticket-b"))


@pytest.mark.parametrize(
    ("me", "peers"),
    [
        pytest.param(waiting("a", members=""), [], id="no list of members"),
        pytest.param(waiting("a"), [waiting("b"), waiting("c", data=DatadirState())], id="an empty disk"),
        pytest.param(waiting("a", members="a", data=DatadirState()), [], id="the only member has no data"),
        pytest.param(
            waiting("a"),
            [waiting("b", state=State.PRIMARY, history=UUID), waiting("c", state=State.PRIMARY, history=OTHER)],
            id="two clusters",
        ),
    ],
)
def test_startup_waits_for_an_operator_if_the_member_states_are_ambiguous(me, peers):
    decision = decide(me, peers, StartupOrders())
    assert (decision.action, decision.waits_for) == (Action.WAIT, (OPERATOR,))


def test_startup_waits_for_a_member_whose_old_agent_reports_no_position():
    assert decide(waiting("a"), [waiting("b"), Report("c", State.WAITING)], StartupOrders()).waits_for == ("c",)


def test_a_single_member_bootstraps_even_after_a_crash_during_a_schema_change():
    me = waiting("a", members="a", data=DatadirState(DatadirCondition.UNSAFE, Position(UUID, 5)))
    assert decide(me, [], StartupOrders()).action is Action.BOOTSTRAP


def test_a_bootstrap_order_is_ignored_if_the_position_differs_or_a_peer_is_primary():
    order = StartupOrders(chosen=Position(UUID, 5))
    assert decide(waiting("a"), [], order).action is Action.BOOTSTRAP
    assert decide(waiting("a", 6), [], order).action is Action.WAIT
    assert decide(waiting("a"), [waiting("b", state=State.PRIMARY)], order).action is Action.JOIN


def test_a_new_database_waits_for_late_members_and_then_starts_without_them():
    decision = decide(waiting("a"), [waiting("b")], StartupOrders(created_database=True))
    assert (decision.action, decision.after_s) == (Action.BOOTSTRAP, 30)


def test_a_joiner_waits_while_the_group_changes():
    assert decide(waiting("a"), [waiting("b", state=State.PRIMARY, changing=True)], StartupOrders()).after_s == 30


def test_a_joining_server_is_not_restarted_while_its_peers_are_still_starting():
    peers = [waiting("b", state=State.JOINING), waiting("c", state=State.RESUMING)]
    assert decide(waiting("a", state=State.JOINING), peers, StartupOrders()).action is Action.WAIT


FORK = (Position(UUID, 23), "1")


@pytest.mark.parametrize(
    ("seqno", "own", "uuid", "theirs", "expected"),
    [
        pytest.param(33, (), UUID, (), False, id="one history"),
        pytest.param(23, (), OTHER, (FORK,), False, id="at the start of a new history"),
        pytest.param(24, (), OTHER, (FORK,), True, id="beyond the start of a new history"),
        pytest.param(5, (), OTHER, (), True, id="an unrelated cluster"),
        pytest.param(33, (), "", (FORK,), True, id="release 0.1.0 continued without it"),
        pytest.param(33, (FORK,), "", (FORK,), False, id="release 0.1.0 continued with it"),
        pytest.param(25, (FORK,), UUID, (), True, id="on a branch of release 0.1.0 that was abandoned"),
    ],
)
def test_diverged_data_is_recognized(seqno, own, uuid, theirs, expected):
    assert diverged(DatadirState(DatadirCondition.SOUND, Position(UUID, seqno), own), uuid, theirs) is expected


def test_a_new_history_drops_divergence_points_later_than_its_starting_position():
    earlier = (Position(UUID, 2), "0")
    data = DatadirState(DatadirCondition.UNSAFE, Position(UUID, 5), (earlier, FORK, (Position(OTHER, 9), "2")))
    assert decide(waiting("a", data=data), [], StartupOrders(chosen=data.position)).forks == (earlier,)


def test_an_incomplete_line_in_the_list_of_forks_is_skipped():
    assert read_forks([f"{UUID}:23:1", f"{UUID}:2"]) == (FORK,)


@pytest.mark.parametrize(
    ("name", "text", "expected"),
    [
        ("recover", f"{UUID}:5 9999999999\nnew-history\n", StartupOrders(chosen=Position(UUID, 5), new_history=True)),
        ("recover", f"{UUID}:0 9999999999\n", StartupOrders(chosen=Position(UUID, 0))),
        ("recover", f"{UUID}:5 1\n", StartupOrders()),
        ("recover", "", StartupOrders()),
        ("hold", "9999999999\n", StartupOrders(hold=True)),
        ("hold", "1\n", StartupOrders()),
    ],
)
def test_recovery_instructions_expire(tmp_path, monkeypatch, name, text, expected):
    monkeypatch.setattr(datadir, "ROOT", tmp_path)
    (tmp_path / name).write_text(text)
    assert datadir.read_startup_orders("a") == expected


def test_the_operators_provider_options_take_precedence():
    own = '[mariadbd]\nwsrep-provider-options = "gcs.fc_limit=64"\nlog_bin=binlog\n'
    settings = Settings("g", "galera-sw1", "g", "", "", "", "lan", 128, 300, "", "10.0.0.2", Path("/tls"), own, "x")
    lines = settings.configuration("10.0.0.3", 3).splitlines()
    (options,) = (line for line in lines if line.startswith("wsrep_provider_options"))
    assert "evs.suspect_timeout=PT5S" in options and options.endswith(';gcs.fc_limit=64"')
    assert "evs.suspect_timeout=PT10S" in settings.configuration("", 8)
    assert "gtid_domain_id = 555563" in lines, "as release 0.1.0 computed it"


@pytest.mark.parametrize(("name", "value"), [("GALERA_MEMBER", "a\nb"), ("GALERA_USER", "root"), ("GALERA_PEERS", "")])
def test_the_error_for_an_invalid_environment_variable_names_the_variable(name, value):
    valid = {"GALERA_CLUSTER": "g", "GALERA_MEMBER": "a", "GALERA_PEERS": "g", "GALERA_SUBNET": "127.0.0.0/8"}
    with pytest.raises(StartFailed, match=name):
        read_settings(valid | {name: value}, Path())
