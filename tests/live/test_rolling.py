"""Rolling restarts and updates under write load."""

import signal
from collections.abc import Callable

import pytest

from .conftest import Lab, until
from .writer import SQL, ask, written

pytestmark = pytest.mark.long
NODES = ["r1", "r2", "r3"]
#: The endpoint's writer port.
ENDPOINT = 3307
MEMBER = "label=com.docker.swarm.service.name=galera_"


@pytest.fixture(scope="module")
def lab(make_lab: Callable[..., Lab]) -> Lab:
    endpoint = {"with_endpoint": True, "endpoint_writer_port": ENDPOINT, "endpoint_reader_port": 3308}
    return make_lab(NODES, swarm_managers=3, lab_disk_gb=3, mariadb_port=SQL, wait_timeout=240, **endpoint)


def members(lab: Lab) -> dict[str, str]:
    """Return the container ID of each member."""
    return {node: lab.machine(node).sh(f"docker ps -q --filter {MEMBER}{node}").strip() for node in NODES}


def start_times(lab: Lab, unit: str) -> dict[str, str]:
    """Return the start time of a systemd unit on each node."""
    command = f"systemctl show -p ActiveEnterTimestampMonotonic --value {unit}"
    return {node: lab.machine(node).sh(command).strip() for node in NODES}


def availability(lab: Lab) -> set[str]:
    return set(lab.machine("r1").sh("docker node ls --format '{{.Availability}} {{.Status}}'").splitlines())


def test_roll_members_restarts_the_writer_last(lab: Lab) -> None:
    lab.ensure_built()
    before, writer = members(lab), lab.book("endpoint", "--json").expect(0).json["writer"]["member"]
    with written(lab, NODES, NODES, ENDPOINT):
        lab.book("roll", "members").expect(0)
    now = members(lab)
    assert all(now[node] and now[node] != before[node] for node in NODES)
    since = {node: lab.machine(node).sh(f"docker inspect -f '{{{{.Created}}}}' {now[node]}") for node in NODES}
    assert f"galera-{max(since, key=lambda node: since[node])}" == writer, "the writer must be restarted last"
    lab.book("verify").expect(0)


def test_a_failed_health_check_stops_the_roll_and_a_rerun_continues_it(lab: Lab) -> None:
    lab.ensure_built()
    before, r1 = members(lab), lab.machine("r1")
    r1.sh("docker service scale -d galera_r2=0")
    until(lambda: ask(lab, "r1", "SHOW STATUS LIKE 'wsrep_cluster_size'")[0][1] == "2")
    lab.book("roll", "members", wait_timeout=10).refused(
        3, "all members Synced", "r2: not running", "swarmbook explain gate-closed"
    )
    now = members(lab)
    assert (now["r1"], now["r3"]) == (before["r1"], before["r3"]), "a member was restarted while another was down"
    lab.book("roll", "engines").refused(2, "swarmbook explain rolling-under-way")
    r1.sh("docker service scale -d galera_r2=1")
    lab.book("roll", "members").expect(0)
    now = members(lab)
    assert all(now[node] and now[node] != before[node] for node in NODES)
    lab.book("status").expect(0)


def update_state(lab: Lab, service: str) -> str:
    template = "{{with .UpdateStatus}}{{.State}}{{end}}"
    return lab.machine("r1").sh(f"docker service inspect -f '{template}' {service}").strip()


def test_an_update_succeeds_if_the_first_new_container_fails(lab: Lab) -> None:
    lab.ensure_built()
    old = members(lab)["r2"]
    run = lab.start("run", "--only", "07", mariadb_settings=["innodb_io_capacity=444"])
    kill_new = f"docker ps -q --filter {MEMBER}r2 | grep -v {old} | xargs -r docker kill"
    run.until(lambda: lab.machine("r2").sh(kill_new).strip())
    until(lambda: update_state(lab, "galera_r2") == "paused")
    run.wait().expect(0)
    assert [ask(lab, node, "SELECT @@innodb_io_capacity") for node in NODES] == [[(444,)]] * 3
    lab.book("run", "--only", "07").expect(0)


def test_a_run_waits_for_a_member_whose_old_container_is_still_stopping(lab: Lab) -> None:
    """Unless a published port is in its way, the new container starts after a minute. It must leave the data alone."""
    lab.ensure_built()
    r1 = lab.machine("r1")
    port = f"published={SQL},target=3306,mode=host"
    r1.sh(f"docker service update -q --publish-rm {port} --stop-signal SIGWINCH --stop-grace-period 100s galera_r3")
    until(lambda: update_state(lab, "galera_r3") == "completed")
    old = members(lab)["r3"]
    r1.sh(f"docker service update -d --publish-add {port} --stop-signal SIGTERM --stop-grace-period 180s galera_r3")
    until(lambda: update_state(lab, "galera_r3") == "updating")
    assert members(lab)["r3"] == old, "the old container must ignore its stop signal"
    assert ask(lab, "r1", "SHOW STATUS LIKE 'wsrep_cluster_size'")[0][1] == "3"
    run = lab.start("run", "--only", "07")
    run.until(lambda: len(members(lab)["r3"].split()) == 2, pause=1)
    run.wait().expect(0)
    assert old not in members(lab)["r3"]
    assert "forked-" not in lab.machine("r3").sh(f"docker exec {members(lab)['r3']} ls /var/lib/galera")
    assert ask(lab, "r3", "SHOW STATUS LIKE 'wsrep_local_state_comment'")[0][1] == "Synced"


@pytest.mark.parametrize(("service", "phase"), [("consul_server", "04"), ("galera-endpoint_reader", "20")])
def test_a_run_finishes_an_update_that_a_failed_container_paused(lab: Lab, service: str, phase: str) -> None:
    lab.ensure_built()
    r1 = lab.machine("r1")

    def containers() -> dict[str, str]:
        command = f"docker ps -q --filter label=com.docker.swarm.service.name={service} --filter health=healthy"
        return {found: node for node in NODES for found in lab.machine(node).sh(command).split()}

    old = containers().keys()
    r1.sh(f"docker service update -d --force --update-monitor 120s --update-delay 60s {service}")
    (first,) = until(lambda: containers().keys() - old)
    lab.machine(containers()[first]).sh(f"docker kill {first}")
    until(lambda: update_state(lab, service) == "paused" and len(containers()) == 3)
    assert len(containers().keys() & old) == 2
    lab.book("run", "--only", phase).expect(0)
    assert len(containers().keys() - old) == 3
    assert update_state(lab, service) == "completed"


def test_a_broken_update_of_the_endpoint_fails_the_run_and_does_not_spread(lab: Lab) -> None:
    lab.ensure_built()
    r1 = lab.machine("r1")
    service = "galera-endpoint_reader"

    def containers() -> set[str]:
        command = f"docker ps -q --filter label=com.docker.swarm.service.name={service} --filter health=healthy"
        return {container for node in NODES for container in lab.machine(node).sh(command).split()}

    readers = containers()
    # The definition's hash stays the same, so only the tasks show that the update is broken.
    r1.sh(f"docker service update -d --entrypoint false {service}")
    lab.book("run", "--only", "20").expect(3, f"Swarm paused the update of {service}", "2 outdated")
    assert len(containers() & readers) == 2

    # A change to the other service must not resume the paused update.
    r1.sh("docker service update -d --label-add swarmbook.spec=other galera-endpoint_writer")
    lab.book("run", "--only", "20").expect(3, f"Swarm paused the update of {service}")
    assert len(containers() & readers) == 2

    # The status rollback_completed must not keep a run waiting.
    r1.sh(f"docker service update -d --rollback {service}")
    lab.book("run", "--only", "20").expect(0)
    assert len(containers()) == 3


def test_roll_engines_restarts_every_engine(lab: Lab) -> None:
    lab.ensure_built()
    before = start_times(lab, "docker.service")
    with written(lab, NODES, NODES, ENDPOINT):
        lab.book("roll", "engines").expect(0)
    now = start_times(lab, "docker.service")
    assert all(now[node] != before[node] for node in NODES)


def test_roll_system_resumes_after_it_is_killed_while_a_node_is_drained(lab: Lab) -> None:
    lab.ensure_built()
    before = start_times(lab, "lab-machine.service")
    with written(lab, NODES, NODES, ENDPOINT):
        run = lab.start("roll", "system")
        run.until(lambda: any("Drain" in line for line in availability(lab)))
        run.send(signal.SIGKILL)
        lab.book("roll", "system").expect(0)
    now = start_times(lab, "lab-machine.service")
    assert all(now[node] != before[node] for node in NODES), "every node must be rebooted"
    assert availability(lab) == {"Active Ready"}
    lab.book("verify").expect(0)
    lab.book("run").expect(0)
    assert lab.summary()["changes"] == 0


def test_an_unknown_roll_target_is_refused(lab: Lab) -> None:
    lab.swarmbook("roll", lab.file(), "everything").expect(2, "is not one of")
