"""`status` reports each broken layer, and its advice repairs the cluster."""

import contextlib
import re
import shlex
import signal

import pytest

from . import sources
from .conftest import until
from .receivers import outside_address
from .sources import LOGGING
from .test_endpoint import NODES, WRITER, container, writer
from .test_migrate import killed_after, migrate, prepared, root

pytestmark = [pytest.mark.long, pytest.mark.timeout(1500)]
FIRST, *OTHERS = NODES
LAST = NODES[-1]


@pytest.fixture(scope="module")
def lab(make_lab):
    return make_lab(
        NODES, swarm_managers=3, lab_disk_gb=5, with_endpoint=True, endpoint_writer_port=WRITER, mariadb_binlog_days=1
    )


@pytest.fixture
def cluster(lab):
    lab.ensure_built()
    wait_until_healthy(lab)
    return lab


def wait_until_healthy(lab):
    until(lambda: lab.book("status").code == 0, pause=2, why=lambda: str(lab.book("status")))


def problems(done):
    return {row["node"]: row["problems"] for row in done.json}


def follow(lab, done, verb):
    """Type each command with this verb that `status --json` has printed."""
    commands = re.findall(rf"swarmbook ({verb} .*)", done.err)
    assert commands, done
    for command in dict.fromkeys(commands):
        lab.swarmbook(*shlex.split(command)).expect(0)


@contextlib.contextmanager
def frozen(lab, program):
    """Freeze a program on a majority of the nodes."""
    try:
        for node in OTHERS:
            lab.machine(node).sh(f"kill -STOP {pids(program)}")
        yield
    finally:
        for node in OTHERS:
            lab.machine(node).try_sh(f"kill -CONT {pids(program)}")


def pids(program):
    return f"$(grep -lx {program} /proc/[0-9]*/comm 2>/dev/null | cut -d / -f 3)"


def test_a_healthy_cluster_has_readers_and_no_problems(cluster):
    elected = writer(cluster)
    done = cluster.book("status", "--json").expect(0)
    assert problems(done) == {node: [] for node in NODES}
    assert [row["node"] for row in done.json if not row["galera"].endswith("fenced")] == [elected]
    assert cluster.book("status").expect(0).out.count("Primary, reader") == 2


def test_the_nodes_are_shown_while_they_differ_from_the_inventory(cluster):
    done = cluster.book("status", "--json", nodes=[*NODES[:2], "e4"]).expect(1, "swarmbook scale PARAMS")
    assert problems(done) == {"e1": [], "e2": [], "e3": ["scale-unfinished"], "e4": ["scale-unfinished"]}


def test_consul_without_a_leader_is_reported(cluster):
    request = r"printf 'GET /v1/status/leader HTTP/1.0\r\n\r\n' | openssl s_client -quiet -connect 127.0.0.1:8501"
    with frozen(cluster, "consul"):
        until(lambda: cluster.machine(FIRST).try_sh(f"{request} 2>/dev/null")[1].endswith('""'), pause=1)
        done = cluster.book("status", "--json").expect(1)
        assert all("consul-no-leader" in codes for codes in problems(done).values())
        follow(cluster, done, "ssh")
        wait_until_healthy(cluster)


def test_a_missing_service_and_a_drained_node_are_both_reported_and_repaired(cluster):
    manager = cluster.machine(FIRST)
    manager.sh(f"docker node update --label-rm galera-endpoint {OTHERS[0]}")
    manager.sh(f"docker node update --availability drain {LAST}")
    until(lambda: not container(cluster, OTHERS[0], "galera-endpoint_writer"), pause=1)
    until(lambda: not cluster.machine(LAST).sh("docker ps -q"), pause=1)
    done = cluster.book("status", "--json").expect(1)
    assert "service-missing" in problems(done)[OTHERS[0]] and "node-drained" in problems(done)[LAST]
    follow(cluster, done, "ssh")
    follow(cluster, done, "run")
    wait_until_healthy(cluster)


def test_an_interrupted_change_of_settings_is_reported_and_repaired(cluster):
    def limits():
        query = "mariadb -Ne 'SELECT @@max_connections'"
        script = "docker exec $(docker ps -qf label=com.docker.stack.namespace=galera) " + query
        answers = [cluster.machine(node).try_sh(script) for node in NODES]
        return {output for code, output in answers if code == 0}

    running = cluster.start("run", "--only", "07", mariadb_settings=["max_connections=177"])
    running.until(lambda: "177" in limits(), pause=0.2)
    running.send(signal.SIGKILL)
    assert len(limits()) == 2
    done = cluster.book("status", "--json").expect(1)
    assert "settings-differ" in problems(done)[FIRST]
    follow(cluster, done, "run")
    wait_until_healthy(cluster)


def test_going_back_from_a_migration_is_explained_and_leaves_one_running_event(cluster, docker_engine, tmp_path):
    def expect_problems(*expected):
        done = cluster.book("status", "--json").expect(1)
        assert {frozenset(codes) for codes in problems(done).values()} == {frozenset(expected)}
        assert "swarmbook standby" not in done.output and "external.server" not in done.output
        return done

    query = "SELECT STATUS FROM information_schema.EVENTS"
    with (
        outside_address(docker_engine) as address,
        sources.mariadb("11.8", address, tmp_path, *LOGGING, "--gtid-domain-id=7") as source,
    ):
        migrate(cluster, prepared(source), "replicate").expect(0)
        migrate(cluster, source, "cutover", "--yes").expect(0)
        assert root(cluster, query, writer(cluster)) == "ENABLED"
        assert migrate(cluster, source, "back", "--yes", env=killed_after("RESET SLAVE ALL")).code != 0
        assert source.root("SELECT @@read_only") == [(1,)]
        expect_problems("migration-back-unfinished", "operation-unfinished")
        migrate(cluster, source, "back", "--yes").expect(0)
        expect_problems("migration-moved-back")
        cluster.book("migrate", "--stage", "abandon", "--yes").expect(0)
        assert source.root(query) == [("ENABLED",)]
        assert root(cluster, query, writer(cluster)) == "DISABLED"
    wait_until_healthy(cluster)


def test_a_swarm_without_a_leader_is_reported_and_repaired(cluster):
    for node in OTHERS:
        cluster.machine(node).sh("systemctl stop docker docker.socket")
    until(lambda: cluster.machine(FIRST).try_sh("docker node ls")[0] != 0, pause=1)
    done = cluster.book("status", "--json").expect(1)
    assert "swarm-no-leader" in problems(done)[FIRST] and "engine-stopped" in problems(done)[LAST]
    follow(cluster, done, "run")
    wait_until_healthy(cluster)
