"""Run a cluster and the servers that copy its data in one container, with the settings that swarmbook gives them."""

import contextlib
import re
import subprocess
import time
from pathlib import Path

import pymysql

from swarmbook.agent.settings import Settings
from swarmbook.base.errors import WorldError
from swarmbook.components.backup.applier import RELAY_INDEX, RELAY_LOG, applier_options, apply_command, require_applied
from swarmbook.components.backup.binlog import MAGIC, Reader
from swarmbook.components.backup.replay_events import adapt_for_replay
from swarmbook.components.backup.server_options import RESTORED_SERVER_OPTIONS
from swarmbook.components.galera.settings import settings_of
from swarmbook.params import Params

from ..conftest import until
from ..plain_servers import port_of
from .servers import Server

#: The settings for which the container has its own values: files, addresses, TLS, state transfers and the provider.
_CONTAINER_SETTINGS = re.compile(
    r"datadir|socket|pid_file|tmpdir|port|bind_address|ssl_.*|tls_version|require_secure_transport|plugin_load_add"
    r"|wsrep_(provider.*|cluster_address|node_.*|sst_.*|status_file)"
)
#: Seconds without an answer after which a server counts as stopped.
_STOPPED_AFTER_S = 90
_PLAIN_OPTIONS = ["character_set_server=utf8mb4", "log_bin_trust_function_creators=ON"]
#: The zone tables are not replicated, so every server has its own. The generated sessions use this named zone.
_LOAD_TIME_ZONE = b"""SET SESSION wsrep_on = OFF, sql_log_bin = OFF;
INSERT INTO time_zone VALUES (1, 'N');
INSERT INTO time_zone_name VALUES ('Europe/Berlin', 1);
INSERT INTO time_zone_transition_type VALUES (1, 0, 3600, 0, 'CET'), (1, 1, 7200, 1, 'CEST');
INSERT INTO time_zone_transition VALUES (1, 1585443600, 1), (1, 1603587600, 0), (1, 1616893200, 1), (1, 1635642000, 0);
"""


class CopyStopped(Exception):
    """A replica or a replay cannot apply a transaction."""


def member_options(params, member):
    """Return the options of a member, from the agent's configuration and the option file that it includes."""
    included = settings_of(params, utf8mb4=True)
    settings = Settings(
        cluster=params.cluster,
        member=member,
        peers="",
        subnet="",
        database="",
        user="",
        network="lan",
        gcache_mb=4,
        timeout_s=0,
        bootstrap_token="",
        address="",
        tls=Path(),
        custom_config=included,
        connect_limit="",
    )
    text = re.sub(r"(?m)^!include .*", included, settings.configuration("", size=2))
    server_sections = "".join(re.findall(r"(?ms)^\[mariadbd\]$(.*?)(?=^\[|\Z)", text))
    assignments = re.findall(r"(?m)^(\w+) ?= ?(.*)", server_sections)
    return [f"{name}={value.strip('"')}" for name, value in assignments if not _CONTAINER_SETTINGS.fullmatch(name)]


class Copies:
    """Starts servers on request, and returns a root session on each. A group has at most ten servers."""

    def __init__(self, servers, series, settings, sessions):
        self._servers = servers
        self._series = series
        self._settings = settings
        self._sessions = sessions
        self._numbers = {}
        self._sources = {}

    def start_plain_server(self, name, *options):
        number = len(self._numbers)
        self._servers.add(number, [*_PLAIN_OPTIONS, *options])
        return self._open(name, number)

    def start_cluster(self, cluster, *names, is_standby=False):
        """Start one or two members, and return them. They are read-only, which does not restrict root."""
        standby_of = "source.yaml" if is_standby else ""
        params = Params(cluster=cluster, mariadb_version=self._series, mariadb_binlog_days=1)
        params = params.model_copy(update={"standby_of": standby_of})
        first = len(self._numbers)
        options = [[*member_options(params, name), *self._settings] for name in names]
        if len(names) == 1:
            self._servers.add(first, *options, first_node=first)
        else:
            self._servers.add_pair(first, *options)
        return [self._open(name, number) for number, name in enumerate(names, first)]

    def replicate(self, replica, source):
        """Make a server replicate everything that another server has logged."""
        self._sources[replica.name] = source
        replica.rows(
            "CHANGE MASTER TO MASTER_HOST = '127.0.0.1', MASTER_PORT = %s, MASTER_USER = 'root', MASTER_SSL = 0, "
            "MASTER_USE_GTID = slave_pos",
            port_of(self._numbers[source.name]),
        )
        replica.rows("START SLAVE")

    def catch_up(self):
        """Wait until every replica has applied its source's log, or raise CopyStopped."""
        for name, source in self._sources.items():
            with self._connect(name) as connection:
                _wait_for_replica(name, connection, _last_gtids(source))

    def replay(self, member):
        """Replay a member's binary logs on empty data as a restore does, and return that server. Raises CopyStopped."""
        name = f"the replay of the logs of {member.name}"
        ((domain, datadir),) = member.rows("SELECT @@wsrep_gtid_domain_id, @@datadir")
        (gtid,) = (gtid for gtid in _last_gtids(member).split(",") if gtid.startswith(f"{domain}-"))
        folder, folder_in_container = self._servers.shared_folder(f"relay{len(self._numbers)}")
        logs = [log for log, *_ in member.rows("SHOW BINARY LOGS")]
        reader = Reader(gtid.rpartition("-")[0], keeps_events=True)
        reader.feed(subprocess.check_output([*member.prefix, "tar", "-C", datadir, "-c", *logs], input=b""))
        reader.end()
        (folder / RELAY_LOG).write_bytes(b"".join([MAGIC, *adapt_for_replay([reader.take_events()])]))
        (folder / RELAY_INDEX).write_text(f"{folder_in_container}/{RELAY_LOG}\n")
        options = [*RESTORED_SERVER_OPTIONS, *applier_options(folder_in_container)]
        server = self.start_plain_server(name, *(option.removeprefix("--") for option in options))
        command = apply_command(["mariadb", "--user=root", f"--socket={server.socket}"], gtid)
        output = subprocess.check_output([*server.prefix, "sh", "-c", command], input=b"").decode(errors="replace")
        try:
            require_applied(output, gtid, name)
        except WorldError:
            raise CopyStopped(f"{name} has stopped: {re.findall('Last_SQL_Error: (.*)', output)}") from None
        return server

    def errors(self):
        """Return the last errors that the servers have logged. They are numbered in the order of their start."""
        return self._servers.errors()

    def _open(self, name, number):
        self._numbers[name] = number
        connection = self._sessions.enter_context(self._connect(name))
        server = Server(name, self._servers.exec_prefix, self._servers.socket(number), connection)
        server.load("mysql", _LOAD_TIME_ZONE)
        return server

    def _connect(self, name):
        return self._servers.connect(
            self._numbers[name],
            autocommit=True,
            conv=None,
            use_unicode=True,
            read_timeout=_STOPPED_AFTER_S,
            init_command="SET time_zone = '+00:00'",
        )


def _last_gtids(server):
    server.rows("SET STATEMENT wsrep_sync_wait = 1 FOR SELECT COUNT(*) FROM mysql.db")
    return server.rows("SELECT @@gtid_binlog_pos")[0][0]


def _wait_for_replica(name, connection, gtids):
    limit = time.monotonic() + _STOPPED_AFTER_S

    def has_applied():
        with connection.cursor(pymysql.cursors.DictCursor) as cursor:
            cursor.execute("SHOW SLAVE STATUS")
            status = cursor.fetchone()
            if error := status["Last_SQL_Error"] or status["Last_IO_Error"]:
                raise CopyStopped(f"{name} has stopped: {error}")
            if time.monotonic() > limit:
                raise CopyStopped(
                    f"{name} does not reach {gtids}, and has the state {status['Slave_SQL_Running_State']}"
                )
            cursor.execute("SELECT MASTER_GTID_WAIT(%s, 0.5) = 0 AS reached", [gtids])
            return cursor.fetchone()["reached"]

    until(has_applied)


@contextlib.contextmanager
def running_copies(servers, series, settings=()):
    """Yield an empty group of servers, which are all stopped afterwards. ``settings`` override the members' options."""
    with servers.running(0), contextlib.ExitStack() as sessions:
        yield Copies(servers, series, settings, sessions)
