"""Drills in special conditions, and through Consul's names. ``make drills`` runs every fault through the endpoint."""

import json
import sys
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

import pytest

from swarmbook.record.reader import read_record

from .conftest import Lab, until

pytestmark = pytest.mark.long


@pytest.fixture(scope="module")
def lab(make_lab: Callable[..., Lab]) -> Lab:
    ports = {"mariadb_port": 3306, "endpoint_writer_port": 3307, "endpoint_reader_port": 3308}
    return make_lab(["d1", "d2", "d3"], defaults=True, **ports)


#: Docker restarts a failed manager after 16 s, and gives up only if the disk is still full. On a slow computer, the
#: drill's usual 25 s are too short for that.
LONGER_DISK_DRILL = """
import dataclasses, json, sys
from swarmbook.notebook import open_book
from swarmbook.phases.drill import run, stalls

stalls._FAULT_DURATION_S *= 3
with open_book(sys.argv[1]) as book:
    print(json.dumps(dataclasses.asdict(run.run_drill(book, "disk", 7, lambda _: None).result)))
"""


def test_the_disk_drill_restarts_a_swarm_manager_that_the_full_disk_stopped(lab):
    lab.ensure_built()
    machines = [lab.machine(node) for node in lab.params["nodes"]]
    for machine in machines:  # remove the space that is reserved for the Raft log
        machine.sh("for log in /var/lib/docker/swarm/raft/wal*/*.wal; do fallocate --dig-holes $log; done")

    def a_manager_has_stopped():
        return any(machine.sh("docker info -f '{{.Swarm.LocalNodeState}}'") == "error" for machine in machines)

    update = "timeout 2 docker node update --label-add filler=$(head -c 3072 /dev/urandom | base64 -w 0) d1"
    machines[1].sh(f"touch /run/filler; (while [ -e /run/filler ]; do {update}; sleep 0.2; done) > /dev/null 2>&1 &")
    with ThreadPoolExecutor() as pool:
        drill = pool.submit(lab.call, [sys.executable, "-c", LONGER_DISK_DRILL, lab.file()])
        try:
            until(lambda: a_manager_has_stopped() or drill.done(), pause=1)
            assert not drill.done(), drill.result()
        finally:
            machines[1].sh("rm /run/filler")
    result = drill.result().expect(0).json
    assert result["whole_s"] is not None and result["kept"] and not result["unhealed"] and not result["not_done"]
    lab.machine("d1").sh("docker node update --label-rm filler d1")
    lab.book("verify").expect(0)


DRILL_WITH_LATE_DESYNC = """
import dataclasses, json, sys, threading, time
from swarmbook.notebook import open_book
from swarmbook.phases.drill import run

book, drop_tables, states = open_book(sys.argv[1]), run.drop_tables, []

def sql(statement):
    command = f"docker exec $(docker ps -q --filter name=galera_d3) mariadb -N -e '{statement}'"
    return book.run(command, "d3").stdout[0]

def drop_tables_and_desync(book):
    drop_tables(book)
    sql("SET GLOBAL wsrep_desync = ON")
    time.sleep(2)
    states.append(sql('SHOW STATUS LIKE "wsrep_local_state_comment"').split()[1])
    threading.Timer(2, sql, ["SET GLOBAL wsrep_desync = OFF"]).start()

run.drop_tables = drop_tables_and_desync
result = run.run_drill(book, "switch", 7, lambda _: None).result
print(json.dumps({**dataclasses.asdict(result), "states": states}))
book.close()
"""


def test_a_member_that_a_backup_desyncs_after_the_recovery_does_not_fail_the_drill(lab):
    lab.ensure_built()
    result = lab.call([sys.executable, "-c", DRILL_WITH_LATE_DESYNC, lab.file()]).expect(0).json
    assert result["states"] == ["Donor/Desynced"]
    assert result["whole_s"] is not None and result["kept"] and not result["unhealed"]


@pytest.mark.parametrize("fault", ["kill", "pause", "cut", "switch", "consul-leader"])
def test_consuls_names_lose_no_commit_and_lead_to_one_writer(lab, fault):
    lab.ensure_built()
    lab.book("drill", "--fault", fault, "--seed", "7", "--route", "consul").expect(0)
    result = json.loads((lab.runs[-1] / "drill.json").read_text())
    assert result["kept"] and result["acknowledged"] > 50 and not result["double_s"] and not result["wrong"]
    assert (lab.runs[-1] / "drill.svg").read_text().startswith("<svg")
    lab.swarmbook("audit", str(lab.runs[-1])).expect(0)


def test_notebook_09_runs_through_consuls_names(lab):
    lab.ensure_built()
    lab.book("run", "--only", "09", use_route="consul", use_seconds=2).expect(0)
    writer = lab.book("endpoint", "--json").expect(0).json["writer"]
    assert writer["consul"] == "galera-writer.service.consul:3306"
    targets = [check.seen for _, check in read_record(lab.runs[-1]).checks if "service.consul" in check.name]
    assert targets == [writer["member"]] * 3
