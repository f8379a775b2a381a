"""Measure the longest pause that a client of a three-node lab's endpoint sees. The client reconnects after an error."""

import contextlib
import itertools
import threading
import time
from collections.abc import Iterator
from pathlib import Path

import pymysql

from benchmarks.outage import open_lab
from swarmbook.components.galera.agents import ask_agents, writer_among
from swarmbook.model.node import Endpoint
from swarmbook.ssh.commands import sh
from tools.lab import Lab

NODES = ["sw1", "sw2", "sw3"]
_WRITER_PORT = 3307


def build(lab: Lab) -> None:
    """Build a lab with the endpoint, and create the client's table."""
    lab.update_params(with_endpoint=True, endpoint_writer_port=_WRITER_PORT)
    lab.run()
    lab.command("sql", "CREATE TABLE written (id SERIAL)")


def _read_passwords(secrets: Path) -> list[bytes]:
    """Return the application's passwords, with the old one first."""
    passwords = []
    for file in sorted(secrets.glob("galera-password*"), reverse=True):
        with contextlib.suppress(FileNotFoundError):
            passwords.append(file.read_bytes().strip())
    return passwords


def _insert_rows(endpoints: list[Endpoint], secrets: Path, done: threading.Event, commits: list[float]) -> None:
    # PyMySQL can use only the old password until it is revoked, which is long after its file is deleted.
    initial_passwords = _read_passwords(secrets)
    for endpoint in itertools.takewhile(lambda _: not done.is_set(), itertools.cycle(endpoints)):
        for password in dict.fromkeys([*initial_passwords, *_read_passwords(secrets)]):
            with (
                contextlib.suppress(pymysql.MySQLError, OSError),
                pymysql.connect(
                    host=endpoint.host,
                    port=endpoint.port,
                    user="app",
                    password=password,
                    database="app",
                    autocommit=True,
                    ssl={"verify_mode": False},
                    connect_timeout=1,
                    read_timeout=20,
                ) as session,
            ):
                while not done.wait(0.05):
                    session.query("INSERT INTO written VALUES ()")
                    commits.append(time.monotonic())
        time.sleep(0.05)


@contextlib.contextmanager
def writing(lab: Lab, pauses: list[float]) -> Iterator[None]:
    """Insert rows within the context, and append the longest time between two commits to ``pauses``."""
    with open_lab(lab) as (book, _):
        endpoints = [book.node(name).reach(_WRITER_PORT) for name in NODES]
        secrets = book.cluster.secrets_folder
    commits = [time.monotonic()]
    done = threading.Event()
    client = threading.Thread(target=_insert_rows, args=(endpoints, secrets, done, commits))
    client.start()
    try:
        yield
    finally:
        done.set()
        client.join()
    commits.append(time.monotonic())
    pauses.append(max(later - earlier for earlier, later in itertools.pairwise(commits)))


def kill_writer(lab: Lab) -> None:
    """Kill the writer's container, and wait until the member has rejoined."""
    with open_lab(lab) as (book, machines):
        agents = ask_agents(book)
        writer = writer_among(book.params, agents)
        machines.run(writer, ["sh", "-c", sh("docker kill @{container}", container=agents[writer].container)])
    lab.command("run", "--only", "07")
