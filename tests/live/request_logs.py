"""Read the requests that the servers, the Docker Engines and Consul have logged, without any code of swarmbook."""

import json
import re
import shlex
from dataclasses import dataclass

#: A folder of the member's volume that its server can write, and that outlives a restart and a restore.
GENERAL_LOG = "commit-index/general"
SERVER_SETTINGS = ["general_log=ON", f"general_log_file=/var/lib/galera/{GENERAL_LOG}"]
_VOLUME = "/var/lib/docker/volumes/galera-data/_data"
_EVENTS_FILE = "/root/docker-events"
#: The accounts of the control host. The agents and state transfers use the account mysql.
_CONTROL_HOST_USERS = ("root", "swarmbook")
#: A container's health check also logs in as root, and makes this one change.
_HEALTH_CHECK = "SET GLOBAL innodb_flush_log_at_trx_commit = 1"
_LOG_ENTRY = re.compile(r"^(?:\d{6} +[\d:]+|\t)\t *(\d+) (\w[\w ]*)\t", re.M)
_CHANGE = re.compile(
    r"\s*(CREATE|ALTER|DROP|RENAME|TRUNCATE|INSERT|REPLACE|UPDATE|DELETE|GRANT|REVOKE|KILL|EXECUTE|SET (GLOBAL|STATEMENT))\b"
)
_CONSUL_REQUEST = re.compile(r'Request finished: method=(\w+) url="?/v1/([^?" ]+)\S* from=([\d.]+)')


@dataclass
class Statement:
    node: str
    text: str
    prepared: str = ""  # the statement that EXECUTE IMMEDIATE has run

    @property
    def is_change(self):
        return bool(_CHANGE.match(self.text)) and not re.match(r"SELECT JSON_ARRAY\(|DO 0$", self.prepared)


def words_of(sql):
    """Return the keywords and names of SQL, without its values and comments."""
    code = re.sub(r"'(?:[^'\\]|\\.)*'|/\*[^!].*?\*/|-- .*", " ", sql, flags=re.S)
    return " ".join(re.findall(r"\b[A-Za-z_]\w*", re.sub(r"\bVALUES \(.*?(;|$)", "VALUES ", code, flags=re.S)))


def words_of_shell(script):
    """Return the words of any SQL that a shell script has as an argument."""
    try:
        return " ".join(map(words_of, shlex.split(script)))
    except ValueError:
        return ""


def start_logging(machine):
    """Make a node with a running engine keep its events, and let its future Consul agent log every request."""
    machine.sh(f"setsid docker events --since 0 --format '{{{{json .}}}}' > {_EVENTS_FILE} 2>&1 < /dev/null &")
    machine.sh("""mkdir -p /etc/swarmbook/consul && echo '{"log_level": "debug"}' > /etc/swarmbook/consul/log.json""")


def statements(machine, node):
    """Return the statements that the control host's accounts have sent to a node's member."""
    log = machine.sh(f"cat {_VOLUME}/{GENERAL_LOG}")
    # The bootstrap sends its own statements as root, and then restarts the server.
    if (bootstrap := log.find("DROP DATABASE IF EXISTS test")) >= 0:
        log = log[log.index("mariadbd, Version: ", bootstrap) :]
    _, *fields = _LOG_ENTRY.split(log)
    users = {}
    sent = []
    executing = {}
    for connection, command, text in zip(fields[::3], fields[1::3], fields[2::3]):
        if command == "Connect":
            users[connection] = text.partition("@")[0]
        elif command == "Query" and users.get(connection) in _CONTROL_HOST_USERS and text.strip() != _HEALTH_CHECK:
            # A restarted server begins its log with a header.
            sent.append(Statement(node, re.split(r"\n\S*mariadbd, Version: ", text)[0].strip()))
            if text.startswith("EXECUTE IMMEDIATE"):
                executing[connection] = len(sent) - 1
        elif command == "Prepare" and connection in executing:
            sent[executing.pop(connection)].prepared = text.strip()
    return sent


def docker_events(machine):
    """Return the type, action and attributes of each event of a node's engine."""
    events = map(json.loads, machine.sh(f"cat {_EVENTS_FILE}").splitlines())
    return [(event["Type"], event["Action"], event["scope"], event["Actor"]["Attributes"]) for event in events]


def consul_requests(machine, client):
    """Return the method and path of each request that a node's Consul agents have received from an address."""
    logs = machine.sh(
        "for c in $(docker ps -aqf label=com.docker.stack.namespace=consul); do docker logs $c 2>&1; done"
    )
    return [(method, path) for method, path, source in _CONSUL_REQUEST.findall(logs) if source == client]
