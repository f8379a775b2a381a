"""The records agree with the logs of the servers, Docker and Consul, and hold no secret and no row.

With SWARMBOOK_TEST_RELEASE=COMMIT, that commit of swarmbook runs instead.
"""

import json
import os
import re
from collections import Counter

import pytest

from ..canaries import files_below, search
from . import request_logs
from .releases import Release
from .request_logs import words_of, words_of_shell

pytestmark = [pytest.mark.long, pytest.mark.timeout(3000)]
NODES = ["sw1", "sw2"]
ROW = "canary-row-4711"
PASSWORD = "canary-password-4712"
MIGRATION = f"""CREATE TABLE people (id INT PRIMARY KEY, name VARCHAR(40) UNIQUE);
INSERT INTO people VALUES (1, '{ROW}');
UPDATE people SET id = 2 WHERE name = '{ROW}';
ALTER TABLE people ADD born DATE;
"""


@pytest.fixture(scope="module")
def lab(make_lab, tmp_path_factory):
    made = make_lab(
        NODES,
        swarm_managers=1,
        lab_disk_gb=6,
        wait_timeout=300,
        mariadb_binlog_days=1,
        mariadb_password="file:password",
        mariadb_settings=request_logs.SERVER_SETTINGS,
    )
    (made.home / "password").write_text(PASSWORD)
    (made.home / "people.sql").write_text(MIGRATION)
    if commit := os.environ.get("SWARMBOOK_TEST_RELEASE"):
        swarmbook = Release(commit, made, tmp_path_factory.mktemp("release")).swarmbook
    else:

        def swarmbook(*arguments):
            made.book(*arguments).expect(0)

    # The engines keep their latest events, which include those of forming the swarm.
    swarmbook("run", "--to", "03")
    for node in NODES:
        request_logs.start_logging(made.machine(node))
    swarmbook("run")
    swarmbook("alter", "--file", "people.sql", "--yes")
    swarmbook("backup")
    swarmbook("restore", "--yes", "--snapshot", "latest")
    swarmbook("rotate", "gossip-key", "consul-tokens", "--yes")
    return made


@pytest.fixture(scope="module")
def entries(lab):
    events = (json.loads(line) for run in lab.runs for line in (run / "ledger.jsonl").read_text().splitlines())
    return [{"via": "shell", "count": 1} | event for event in events if event["event"] == "command"]


def test_the_records_hold_the_statements_in_the_general_logs(lab, entries):
    logged = [statement for node in NODES for statement in request_logs.statements(lab.machine(node), node)]
    changes = Counter((statement.node, words_of(statement.text)) for statement in logged if statement.is_change)
    assert {"CREATE", "GRANT", "INSERT", "ALTER", "DROP", "EXECUTE", "SET"} <= {
        words.split()[0] for _, words in changes
    }
    on_members = [
        entry for entry in entries if entry["via"] == "sql" and not re.search("^-- |   -- on ", entry["text"])
    ]
    recorded = Counter()
    for entry in on_members:
        recorded[entry["host"], words_of(entry["text"])] += entry["count"]
    scripts = [(entry["host"], words_of_shell(entry["text"])) for entry in entries if entry["via"] == "shell"]
    missing = [
        (node, words)
        for node, words in changes - recorded
        if not any(host == node and words in script for host, script in scripts)
    ]
    assert not missing, "\n".join(map(str, missing))
    assert recorded - Counter((statement.node, words_of(statement.text)) for statement in logged) == {}


def test_the_records_hold_the_requests_in_consuls_logs(lab, entries):
    gateway = next(iter(lab.machine(NODES[0]).inspect()["NetworkSettings"]["Networks"].values()))["Gateway"]
    logged = Counter(
        (node, *request) for node in NODES for request in request_logs.consul_requests(lab.machine(node), gateway)
    )
    assert {"PUT", "POST", "DELETE"} <= {method for _, method, _ in logged}
    recorded = Counter()
    for entry in entries:
        if entry["via"] == "Consul API" and entry["exit"] != -1:
            method, path = re.match(r"curl -X (\w+) https://\w+/v1/(\S+)", entry["text"]).groups()
            recorded[entry["host"], method, path] += entry["count"]

    def changes(requests):
        # Consul hides the ID in the path of a token.
        hidden = ((node, method, re.sub(r"token/.*", "token/ID", path)) for node, method, path in requests.elements())
        return Counter(request for request in hidden if request[1] != "GET")

    assert changes(logged) == changes(recorded)


def test_the_records_hold_the_changes_in_dockers_events(lab, entries):
    def count(pattern, node=None):
        texts = (entry["text"] for entry in entries if entry["exit"] == 0 and node in (None, entry["host"]))
        return sum(len(re.findall(pattern, text)) for text in texts)

    events = request_logs.docker_events(lab.machine(NODES[0]))
    in_swarm = Counter(
        (kind, action, details.get("name")) for kind, action, scope, details in events if scope == "swarm"
    )
    objects = {key: times for key, times in in_swarm.items() if key[0] in ("secret", "config") and key[1] != "update"}
    recorded_objects = Counter(
        (kind, {"rm": "remove"}.get(verb, verb), name)
        for entry in entries
        if entry["exit"] == 0
        for kind, verb, names in re.findall(r"docker (secret|config) (create|rm) ((?:\w[\w.-]* ?)+)", entry["text"])
        for name in names.split()
    )
    assert {("secret", "create"), ("secret", "remove"), ("config", "create")} <= {key[:2] for key in objects}
    assert objects == recorded_objects
    stacks = {name.partition("_")[0] for kind, _, name in in_swarm if kind == "service"}
    assert stacks == {name for entry in entries for name in re.findall(r"docker stack deploy .* (\S+)", entry["text"])}
    assert in_swarm["network", "create", "backend"] == count(r"docker network create .* backend") == 1
    assert count("docker swarm join ") == len(NODES) - 1
    for node in NODES:
        containers = [
            details
            for kind, action, _, details in request_logs.docker_events(lab.machine(node))
            if (kind, action) == ("container", "create") and "com.docker.swarm.task.id" not in details
        ]
        # The plan that precedes a run tries the statements on a temporary server too.
        for_plans = [details for details in containers if details["name"].startswith("swarmbook-scratch")][:1]
        assert len(containers) - len(for_plans) == count(r"docker (run|create) ", node) > 0


def test_the_records_hold_no_password_and_no_row(lab, entries):
    member = "docker exec $(docker ps -qf name=galera_sw1) mariadb -N -e"
    assert lab.machine("sw1").sh(f"{member} 'SELECT name FROM app.people'") == ROW
    hashed = lab.machine("sw1").sh(f"""{member} "SELECT authentication_string FROM mysql.user WHERE User = 'app'\"""")
    assert len(hashed) > 30
    assert search([PASSWORD, hashed], files_below(lab.home / "runs")) == set()
    assert [entry for entry in entries if ROW in json.dumps(entry)] == []
