"""A node's lease has one holder at a time, and ends with its session. Tested against a real sshd."""

import fcntl
import getpass
import os
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from unittest.mock import Mock

import pytest

from swarmbook.base.codes import Code
from swarmbook.base.wait import wait_for
from swarmbook.book import lease as held
from swarmbook.model.node import Endpoint, Node
from swarmbook.model.transcript import Transcript
from swarmbook.ssh import lease
from swarmbook.ssh.fleet import Fleet
from swarmbook.ssh.hosts import Host
from swarmbook.ssh.keys import generate_key
from swarmbook.ssh.lease import Lease
from swarmbook.state.cluster import Cluster
from swarmbook.testing.errors import raises
from tests.unit.sshd import Server

MakeNode = Callable[..., Node]


@pytest.fixture
def take(
    fleet: Callable[..., Fleet], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> Iterator[Callable[..., Lease]]:
    monkeypatch.setattr(lease, "_FOLDER", str(tmp_path))
    taken: list[Lease] = []

    def make(holder: str, cluster: str = "lab", folder: str = "", silence_s: int = 90) -> Lease:
        taken.append(Lease(fleet()["sw1"], cluster, holder, folder, silence_s))
        return taken[-1]

    yield make
    for each in taken:
        each.release()


def acquire_when_free(take: Callable[..., Lease]) -> Lease:
    def try_acquire() -> tuple[bool, Lease]:
        found = take("another")
        return found.holder is None, found

    return wait_for("the lease is free", try_acquire, timeout_s=30)


def test_a_lease_has_one_holder_at_a_time(take: Callable[..., Lease]) -> None:
    first = take("me@laptop: 07: Galera, since noon")
    assert first.holder is None
    assert take("another").holder == "me@laptop: 07: Galera, since noon"
    assert take("another", cluster="other").holder is None, "each cluster has its own lease"
    first.release()
    assert acquire_when_free(take).holder is None


def test_a_lease_is_released_when_its_session_ends(take: Callable[..., Lease]) -> None:
    first = take("killed")
    first._channel.get_transport().close()  # end the session without a release, as a killed process would
    assert acquire_when_free(take).holder is None


@pytest.mark.slow
def test_a_lease_held_from_the_same_folder_is_marked_as_stale(take: Callable[..., Lease]) -> None:
    first = take("me", folder="a1b2")
    assert (first.holder, first.lost) == (None, False)
    again = take("me again", folder="a1b2")
    assert (again.holder, again.lost) == ("me", True)
    for folder in ("c3d4", ""):
        other = take("another", folder=folder)
        assert (other.holder, other.lost) == ("me", False)
    first.release()
    nameless = take("me")
    assert nameless.holder is None
    assert not take("another nameless").lost


def test_a_lease_expires_without_heartbeats(take: Callable[..., Lease], monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(lease, "_HEARTBEAT_S", 3600)
    take("a laptop that was closed", silence_s=1)
    assert acquire_when_free(take).holder is None


@pytest.mark.slow
def test_heartbeats_keep_a_lease_from_expiring(take: Callable[..., Lease], monkeypatch: pytest.MonkeyPatch) -> None:
    """The lease outlasts a later one without heartbeats. The limit is long, because a busy computer delays heartbeats."""
    monkeypatch.setattr(lease, "_HEARTBEAT_S", 0.2)
    take("at work", cluster="other", silence_s=15)
    silent = take("a laptop that was closed", silence_s=16)
    silent._released.set()  # stop the heartbeats, and keep the session
    assert silent._channel.status_event.wait(120)
    assert take("another").holder is None
    assert take("another", cluster="other").holder == "at work"


@pytest.mark.slow
def test_a_released_lease_is_free_immediately(take: Callable[..., Lease]) -> None:
    """The next step of the same run must be able to acquire the lease immediately."""
    for _ in range(10):
        held = take("a step")
        assert held.holder is None
        held.release()


def test_a_refused_session_is_reported(tmp_path: Path, node: MakeNode) -> None:
    (tmp_path / "sshd").mkdir()
    server = Server(tmp_path / "sshd", MaxSessions=0)
    cluster = Cluster("lab")
    generate_key(cluster.key_file, "test")
    server.authorized.write_text(cluster.key_file.with_suffix(".pub").read_text())
    at = node("sw1", ssh=Endpoint("127.0.0.1", server.port), host_key=server.key, user=getpass.getuser())
    cluster.save_nodes([at], "test")
    host = Host(at, cluster, Transcript())
    try:
        with raises(Code.HOST_UNREACHABLE, "flock --version", "ChannelException"):
            Lease(host, "lab", "me")
    finally:
        host.close()
        server.stop()


def test_an_unexpected_lease_response_is_reported(take: Callable[..., Lease], tmp_path: Path) -> None:
    (tmp_path / "swarmbook-lab.lease").mkdir()  # makes the lock file unusable
    with raises(Code.HOST_UNREACHABLE, "flock --version", "EOFError"):
        take("me")


def fake_book(fleet, cluster, notebook=None):
    return Mock(asked=list(fleet), cluster=cluster, standalone=False, notebook=notebook, interactive=False)


def test_a_runbook_keeps_its_lease_between_two_steps_unless_its_session_has_ended(take, fleet, monkeypatch):
    book = fake_book(fleet(), Cluster("lab"), notebook="job.ipynb")
    Cluster("lab").folder.mkdir(parents=True, exist_ok=True)
    with monkeypatch.context() as patch:
        patch.setattr(held, "_KEEP_S", 600)
        for step in ("first", "second"):
            with held.lock_nodes(book, step):
                assert "first" in take("another").holder
    book.asked[0].close()
    with held.lock_nodes(book, "third"):
        assert "third" in take("another").holder
    assert acquire_when_free(take).holder is None


@pytest.mark.slow
def test_a_run_waits_for_a_stale_lease_from_its_own_folder(
    take: Callable[..., Lease], fleet: Callable[..., Fleet]
) -> None:
    hosts, cluster = fleet(), Cluster("lab")
    lost = take("me: 03: wall", folder=held._folder_id(cluster))
    threading.Timer(0.7, lost._channel.get_transport().close).start()
    with held.lock_nodes(fake_book(hosts, cluster), "03"):
        assert take("another").holder is not None
    assert acquire_when_free(take).holder is None


def test_a_run_fails_at_once_if_another_copy_of_the_project_holds_the_lease(
    take: Callable[..., Lease], fleet: Callable[..., Fleet], tmp_path: Path
) -> None:
    here, copy = Cluster("lab"), Cluster("lab", tmp_path / "copy")
    copy.folder.mkdir(parents=True)
    take("me@laptop: 07", folder=held._folder_id(copy))
    with raises(Code.LOCK_HELD, "sw1", "me@laptop: 07"), held.lock_nodes(fake_book(fleet(), here), "03"):
        pass


def test_waiting_for_a_stale_lease_times_out(
    take: Callable[..., Lease], fleet: Callable[..., Fleet], monkeypatch: pytest.MonkeyPatch
) -> None:
    hosts, cluster = fleet(), Cluster("lab")
    monkeypatch.setattr(held, "LEASE_TIMEOUT_S", 0.3)
    monkeypatch.setattr(held, "_EXPIRY_MARGIN_S", 0)
    take("me: 03: wall", folder=held._folder_id(cluster))
    with raises(Code.LOCK_HELD, "sw1", "me: 03: wall"), held.lock_nodes(fake_book(hosts, cluster), "03"):
        pass


def test_a_run_acquires_the_lease_if_the_previous_holder_exits_during_the_attempt(
    take: Callable[..., Lease], tmp_path: Path
) -> None:
    """The file that names the holder is a named pipe, so the test can unlock just as the new run reads that file."""
    note = tmp_path / "swarmbook-lab.lease.holder"
    os.mkfifo(note)
    with (tmp_path / "swarmbook-lab.lease").open("w") as lock, ThreadPoolExecutor() as pool:
        fcntl.flock(lock, fcntl.LOCK_EX)
        attempt = pool.submit(take, "another")
        with note.open("w"):
            note.unlink()
            fcntl.flock(lock, fcntl.LOCK_UN)
        assert attempt.result().holder is None
