"""Which credentials a rotation replaces, skips, or keeps during an overlap. No node is contacted."""

from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from swarmbook.api.selection import adapt_to_skipped_nodes, for_command
from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError, WorldError
from swarmbook.book.book import Book
from swarmbook.model.change import Action
from swarmbook.model.phases import ROTATIONS, rotation_phases
from swarmbook.params import Params, params_from_namespace
from swarmbook.params.without import without_nodes
from swarmbook.phases.monitoring.services import password_of
from swarmbook.phases.rotation import begin, postponed_rotations, two_stages
from swarmbook.phases.rotation.stages import is_password_stage_undeployed
from swarmbook.phases.rotation.step import RotationState
from swarmbook.ssh.hosts import Host
from swarmbook.state.pki import Purpose, RotationStage
from swarmbook.testing.errors import raises


@pytest.fixture
def open_cluster(open_book: Callable[..., Book]) -> Callable[..., Book]:
    """Return a function that opens a book on a cluster with all of its secrets and CAs."""

    def make(*names: str, **params: Any) -> Book:
        book = open_book(
            "29", rotate=list(names), **{"swarm_autolock": True, "with_watch": True, "with_backups": True, **params}
        )
        for purpose in Purpose:
            book.authority(purpose)
        for name in (
            "consul-gossip-key",
            "consul-management-token",
            "consul-dns-token",
            "galera-password",
            "galera_backup-account",
            "galera-consul-token",
            "galera-watch-password",
            "galera-watch-reads-token",
            "galera-watch-registers-token",
        ):
            book.cluster.secret(name)
        for node in book.params.nodes:
            book.cluster.secret(f"consul-agent-{node}-token")
        return book

    return make


def secrets_of(book: Book) -> dict[str, str]:
    return {file.name: file.read_text() for file in book.cluster.secrets_folder.iterdir()}


def planned(book: Book, undeployed=()) -> list[tuple[Action, str]]:
    """Plan the rotation. There is no staging here, so new secrets are written to the cluster's folder."""
    seen = RotationState(held=frozenset(undeployed))
    return [(change.action, change.things[0]) for change in begin.plan(begin.want(book, seen), seen)]


def test_only_the_named_credential_is_rotated(open_cluster: Callable[..., Book]) -> None:
    book = open_cluster("gossip-key")
    before = secrets_of(book)
    assert planned(book) == [(Action.ROTATE, "gossip-key")]
    assert {name for name, value in secrets_of(book).items() if before[name] != value} == {"consul-gossip-key"}
    assert {book.authority(purpose).generations for purpose in Purpose} == {(1,)}


def test_nothing_is_rotated_by_default(open_cluster: Callable[..., Book]) -> None:
    book = open_cluster()
    before = secrets_of(book)
    assert planned(book) == [] and secrets_of(book) == before


@pytest.mark.parametrize(
    ("services", "code", "message"),
    [
        (("galera_sw1", "shop_sw1"), Code.USAGE, "another database shares the CAs"),
        (None, WorldError.code, "cannot be listed"),
        (("galera_sw1", "galera-endpoint_writer"), None, ""),
    ],
)
def test_a_lost_directory_is_replaced_only_for_a_single_database(open_cluster, monkeypatch, services, code, message):
    book = open_cluster("all", rotate_lost_directory=True)
    for module in ("step", "shared_cas"):
        monkeypatch.setattr(f"swarmbook.phases.rotation.{module}.require_swarm", lambda _: "sw1")
    monkeypatch.setattr("swarmbook.phases.rotation.step.read_deployed_secrets", lambda _: "the nodes' secrets")
    monkeypatch.setattr(Host, "ask", lambda *_: services)
    if code:
        with raises(code, message):
            begin.observe(book)
    else:
        assert begin.observe(book).deployed


def test_every_token_is_replaced(open_cluster: Callable[..., Book]) -> None:
    book = open_cluster("consul-tokens")
    before = secrets_of(book)
    planned(book)
    changed = {name for name, value in secrets_of(book).items() if before[name] != value}
    assert changed == {name for name in before if name.endswith("-token")} and len(changed) == 9


def test_a_user_supplied_token_is_kept(open_cluster: Callable[..., Book], monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("MY_TOKEN", "0a3cbbf5-2f2f-4f2f-8f2f-2f2f2f2f2f2f")
    book = open_cluster("consul-tokens", consul_management_token="env:MY_TOKEN")
    before = secrets_of(book)["consul-management-token"]
    planned(book)
    assert secrets_of(book)["consul-management-token"] == before


def test_rotating_the_monitoring_password_changes_no_other_secret(open_cluster: Callable[..., Book]) -> None:
    book = open_cluster("watch-password")
    before = secrets_of(book)
    assert planned(book) == [(Action.ROTATE, "watch-password")]
    assert {name for name, value in secrets_of(book).items() if before[name] != value} == {"galera-watch-password"}
    assert password_of(book).reveal() == secrets_of(book)["galera-watch-password"].strip()


def test_rotating_the_backup_account_changes_no_other_secret(open_cluster: Callable[..., Book]) -> None:
    book = open_cluster("backup-account")
    before = secrets_of(book)
    assert planned(book) == [(Action.ROTATE, "backup-account")]
    assert {name for name, value in secrets_of(book).items() if before[name] != value} == {"galera_backup-account"}
    assert for_command("rotate", Params(rotate=["backup-account"]).model_copy(update={"with_backups": True}))[1] == [
        "29",
        "11",
    ]


def test_a_password_rotates_in_two_stages(open_cluster: Callable[..., Book]) -> None:
    book = open_cluster("password")
    first = book.cluster.secret("galera-password").reveal()
    assert planned(book) == [(Action.ROTATE, "password")]
    second = book.cluster.secret("galera-password").reveal()
    assert second != first and [each.reveal() for each in book.cluster.previous_secret("galera-password")] == [first]
    assert [line.partition(":")[0] for line in two_stages(book)] == ["password"]
    assert planned(book) == [(Action.END_OVERLAP, "password")]
    assert book.cluster.secret("galera-password").reveal() == second and two_stages(book) == []


@pytest.mark.parametrize(
    ("name", "users", "command"),
    [("password", [], "password"), ("database", [], "database"), ("password", ["report"], "password --user report")],
)
def test_rotating_everything_does_not_end_another_rotation(open_cluster, name, users, command):
    first = open_cluster(name, mariadb_users=["report"], rotate_users=users)
    first.cluster.secret("galera.report-password")
    planned(first)
    book = open_cluster("all", mariadb_users=["report"])
    before = secrets_of(book), two_stages(book)
    with raises(Code.OPERATION_UNFINISHED, f"swarmbook rotate PARAMS {command};"):
        planned(book)
    assert (secrets_of(book), two_stages(book)) == before


def test_rotating_everything_twice_revokes_the_old_values(open_cluster):
    book = open_cluster("all")
    planned(book)
    assert {name for action, name in planned(book) if action is Action.END_OVERLAP} == {"database", "password"}


def test_rotation_keeps_each_old_ca_trusted_except_the_engine_ca(open_cluster: Callable[..., Book]) -> None:
    book = open_cluster("engine", "consul", "replication", "database")
    assert [name for _, name in planned(book)] == ["engine", "consul", "replication", "database"]
    stages = {purpose: book.authority(purpose).stage for purpose in Purpose}
    assert stages.pop(Purpose.ENGINE) is RotationStage.STEADY and set(stages.values()) == {RotationStage.INTRODUCED}
    assert book.authority(Purpose.ENGINE).generations == (2,)
    assert [line.partition(":")[0] for line in two_stages(book)] == ["database"]
    again = {name: action for action, name in planned(book)}
    assert again["database"] is Action.END_OVERLAP and again["consul"] is Action.ROTATE
    assert book.authority(Purpose.DATABASE).stage is RotationStage.ISSUING
    assert book.authority(Purpose.CONSUL).stage is RotationStage.INTRODUCED, "a rotation in progress continues"


def test_a_rotated_credential_is_not_planned_again_in_the_same_run(open_cluster: Callable[..., Book]) -> None:
    book = open_cluster("gossip-key")
    made = begin.want(book, RotationState())
    before = secrets_of(book)
    assert begin.plan(made, RotationState(frozenset({"gossip-key"}))) == []
    begin.want(book, RotationState(frozenset({"gossip-key"})))
    assert secrets_of(book) == before
    assert [check.ok for check in begin.verify(made, RotationState(frozenset({"gossip-key"})))] == [True]
    assert [check.ok for check in begin.verify(made, RotationState())] == [False]


@pytest.mark.parametrize(
    ("name", "params", "why"),
    [
        ("password", {"mariadb_user": "", "mariadb_database": ""}, "mariadb_user"),
        ("password", {"mariadb_password": "env:APP"}, "env:APP"),
        ("watch-password", {"with_watch": False}, "with_watch"),
        ("backup-account", {"with_backups": False}, "with_backups"),
        ("unlock-key", {"swarm_autolock": False}, "swarm_autolock"),
        ("gossip-key", {"consul_gossip_key": "file:gossip"}, "file:gossip"),
    ],
)
def test_an_unrotatable_credential_is_refused_if_requested_but_skipped_when_rotating_all(
    open_cluster: Callable[..., Book], name: str, params: dict[str, Any], why: str
) -> None:
    book = open_cluster(name, **params)
    before = secrets_of(book)
    with pytest.raises(UsageError, match=why):
        begin.want(book, RotationState())
    assert secrets_of(book) == before
    assert {due.name for due in begin.want(open_cluster("all", **params), RotationState())} == ROTATIONS.keys() - {name}


@pytest.mark.parametrize("name", ["swarm", "gossip-key"])
def test_a_rotation_that_needs_every_node_is_refused_or_postponed(open_cluster, name):
    with pytest.raises(UsageError, match="sw9"):
        planned(open_cluster(name, without=["sw9"]))
    assert name not in {rotated for _, rotated in planned(open_cluster("all", without=["sw9"]))}
    assert name in postponed_rotations(Params(rotate=["all"], without=["sw9"]))
    assert postponed_rotations(Params(rotate=["all"])) == []


@pytest.mark.parametrize(
    ("count", "managers", "off", "is_postponed"),
    [(3, 3, "n1", True), (3, 1, "n3", True), (5, 3, "n1", True), (5, 3, "n5", False), (5, 5, "n1", False)],
)
def test_the_engines_restart_only_if_a_majority_stays(count, managers, off, is_postponed):
    params = Params(nodes=[f"n{number}" for number in range(1, count + 1)], swarm_managers=managers, rotate=["all"])
    assert ("engine" in postponed_rotations(without_nodes(params, [off]))) is is_postponed


@pytest.mark.parametrize("name", ["password", "database"])
def test_a_stage_that_is_not_deployed_does_not_advance(open_cluster, name):
    book = open_cluster(name)
    for _ in ("first stage", "second stage"):
        planned(book)
        before = secrets_of(book), book.authority(Purpose.DATABASE).stage
        assert planned(book, undeployed=[name]) == [(Action.ROTATE, name)]
        assert (secrets_of(book), book.authority(Purpose.DATABASE).stage) == before


@pytest.mark.parametrize(
    ("accepted", "old", "is_undeployed"),
    [
        ({"old"}, "old", True),
        (set(), "old", True),
        ({"old", "new"}, "old", False),
        ({"old", "new"}, None, True),
        ({"new"}, None, False),
    ],
)
def test_the_accounts_hashes_show_whether_a_stage_is_deployed(accepted, old, is_undeployed):
    assert is_password_stage_undeployed(frozenset(accepted), "new", old) is is_undeployed


def test_a_copy_of_the_current_password_is_not_a_first_stage(open_cluster):
    book = open_cluster("password")
    first = book.cluster.secret("galera-password").reveal()
    book.cluster.replace_secret("galera-password", lambda: first, keep=True)
    assert two_stages(book) == []
    assert planned(book) == [(Action.ROTATE, "password")]
    assert book.cluster.secret("galera-password").reveal() != first


def test_a_rotation_runs_the_notebooks_that_deploy_the_rotated_credentials(open_cluster: Callable[..., Book]) -> None:
    assert rotation_phases(["join-tokens", "swarm"]) == ["29"]
    assert rotation_phases(["watch-password"]) == ["29", "24"]
    assert rotation_phases(["consul-tokens", "engine"]) == ["29", "03", "04", "07"]


# -- without a node ----------------------------------------------------------------------------------------------------

FIVE = Params(nodes=["sw1", "sw2", "sw3", "sw4", "sw5"], swarm_managers=3)


@pytest.mark.parametrize(
    ("gone", "managers", "members"),
    [
        (["sw5"], ["sw1", "sw2", "sw3"], ["sw1", "sw2", "sw3", "sw4"]),
        (["sw1"], ["sw2", "sw3"], ["sw2", "sw3", "sw4", "sw5"]),
        (["sw1", "sw4"], ["sw2", "sw3"], ["sw2", "sw3", "sw5"]),
    ],
)
def test_remaining_nodes_keep_their_roles(gone: list[str], managers: list[str], members: list[str]) -> None:
    left = without_nodes(FIVE, gone)
    assert (left.managers(), left.members(), left.without) == (managers, members, gone)


def test_a_notebook_accepts_an_even_number_of_managers_after_a_node_is_excluded() -> None:
    left = without_nodes(FIVE, ["sw1"])
    given = params_from_namespace("03", left.model_dump())
    assert given.managers() == ["sw2", "sw3"] and given.without == ["sw1"]


@pytest.mark.parametrize(
    ("gone", "why"),
    [(["sw9"], "sw9"), (["sw1", "sw2", "sw3"], "--without sw3")],
)
def test_excluding_an_unknown_node_or_all_managers_is_refused(gone: list[str], why: str) -> None:
    with pytest.raises(UsageError, match=why):
        without_nodes(FIVE, gone)


def test_excluding_the_last_member_is_refused() -> None:
    with raises(Code.USAGE, "--without sw4"):
        without_nodes(FIVE.model_copy(update={"galera_nodes": ["sw4"]}), ["sw4"])


@pytest.mark.parametrize(
    ("numbers", "run"),
    [
        (["01", "02", "03", "04"], ["02", "03", "04"]),
        (["07", "08"], ["03", "07", "08"]),
        (["29", "04"], ["29", "03", "04"]),
        (["05", "08"], ["05", "08"]),  # Read-only notebooks do not need notebook 03 to run first.
        (["05"], ["05"]),
    ],
)
def test_notebook_03_runs_before_other_changes_if_a_node_is_excluded(
    numbers: list[str], run: list[str], tmp_path: Path
) -> None:
    assert adapt_to_skipped_nodes(numbers, FIVE) == numbers
    assert adapt_to_skipped_nodes(numbers, without_nodes(FIVE, ["sw5"])) == run


def test_one_declared_users_password_can_be_rotated_separately_in_two_stages(open_cluster: Callable[..., Book]) -> None:
    book = open_cluster("password", mariadb_users=["report", "etl"], rotate_users=["report"])
    for user in ("report", "etl"):
        book.cluster.secret(f"galera.{user}-password")
    before = secrets_of(book)
    assert planned(book) == [(Action.ROTATE, "password of report")]
    after = secrets_of(book)
    assert after.pop("galera.report-password.earlier") == before["galera.report-password"]
    assert [name for name in after if after[name] != before[name]] == ["galera.report-password"]
    assert [line.partition(":")[0] for line in two_stages(book)] == ["password --user report"]
    assert planned(book) == [(Action.END_OVERLAP, "password of report")]
    assert secrets_of(book) == after


def test_rotating_everything_includes_generated_passwords_of_declared_users(open_cluster: Callable[..., Book]) -> None:
    book = open_cluster("all", mariadb_users=["report", "etl=env:ETL"])
    assert {name for _, name in planned(book)} - ROTATIONS.keys() == {"password of report"}


@pytest.mark.parametrize(("user", "why"), [("etl", "env:"), ("nobody", "nobody .*mariadb_users")])
def test_a_supplied_or_unknown_password_is_not_rotated(open_cluster: Callable[..., Book], user: str, why: str) -> None:
    with pytest.raises(UsageError, match=why):
        planned(open_cluster("password", mariadb_users=["etl=env:ETL"], rotate_users=[user]))
