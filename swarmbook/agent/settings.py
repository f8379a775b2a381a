"""Read a member's settings from its environment, and generate the server's configuration file."""

from __future__ import annotations

import grp
import os
import re
import subprocess
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from swarmbook.agent.evs_timeouts import LARGE_GROUP_TIMEOUTS, LONG_TIMEOUTS, MAX_SMALL_GROUP_SIZE, Timeouts
from swarmbook.agent.paths import CONFIG, DATA, ROOT, RUN, SETTINGS, SOCKET
from swarmbook.agent.processes import StartFailed

_NAME = r"[A-Za-z0-9._-]"
#: The pattern and the default of each variable. The values go into configuration files and SQL without quoting.
_VARIABLES = {
    "GALERA_CLUSTER": (f"{_NAME}+", ""),
    "GALERA_MEMBER": (f"{_NAME}+", ""),
    "GALERA_PEERS": (f"{_NAME}+", ""),
    "GALERA_SUBNET": (r"[0-9.]+/[0-9]+", ""),
    "GALERA_DATABASE": (r"[A-Za-z0-9._ \u00a1-\uffff-]*", ""),
    "GALERA_USER": (f"(?!(root|mysql)$){_NAME}*", ""),
    "GALERA_NETWORK": ("lan|fast|wan", "lan"),
    "GALERA_GCACHE_MB": ("[0-9]+", "128"),
    "GALERA_JOIN_TIMEOUT": ("[0-9]+", "300"),
    "GALERA_FOUNDING": (".*", ""),
    # The image sets this variable.
    "GALERA_CORRECTIONS": ("yes|no", "yes"),
}
_WAN_TIMEOUTS = Timeouts(suspect_s=30.0, inactive_s=60.0, keepalive_s=3.0, join_retrans_s=1.0, install_s=60.0)
#: A copy of the operator's settings, which the state transfer scripts can read as the user mysql.
_CUSTOM_CONFIG = RUN / "galera.cnf"

_STOCK_PROVIDER = "wsrep_provider = /usr/lib/galera/libgalera_smm.so"
_CORRECTED_PROVIDER = """\
# Galera, with corrections to what the server replicates
wsrep_provider = /usr/lib/galera/safe_ddl.so
plugin_load_add = prefer_innodb
plugin_load_add = force_binlog
# The server must not run without it
force_binlog = FORCE_PLUS_PERMANENT"""

_CONFIG_TEMPLATE = """\
[client]
socket = {socket}
loose_skip_ssl

[mariadbd]
datadir = {data}
socket = {socket}
pid_file = /run/mysqld/mysqld.pid
tmpdir = {root}/tmp
local_infile = OFF
plugin_load_add = auth_ed25519
# Tells the agent which session blocks a handover
plugin_load_add = metadata_lock_info
bind_address = 0.0.0.0
port = 3306
skip_name_resolve = ON
skip_external_locking = ON
performance_schema = OFF
# Fenced until the agent knows that no other member is the writer
read_only = ON
# Only the agent starts a replica, and only on the writer
skip_slave_start = ON
innodb_buffer_pool_size = 128M
# The default reserves 8 TiB of address space, which some hosts refuse. The server raises this to the pool's size if that is larger.
loose_innodb_buffer_pool_size_max = {memory_mb}M
# With 0 or 2, members that crash one after the other lose acknowledged commits
innodb_flush_log_at_trx_commit = 1
innodb_autoinc_lock_mode = 2
default_storage_engine = InnoDB
# InnoDB refuses INSERT DELAYED, unless the server runs it as a plain INSERT
max_delayed_threads = 0
binlog_format = ROW
wsrep_slave_threads = 2
# A read waits for every commit that was acknowledged before it began
wsrep_sync_wait = 1
# The exporter must also get answers from a stalled member, and cannot set the variable itself
init_connect = "SET SESSION wsrep_sync_wait = IF(CURRENT_USER() = 'swarmbook_watch@%', 0, @@wsrep_sync_wait)"
{provider}
ssl_ca = {tls}/client_ca.pem
ssl_cert = {tls}/server_cert.pem
ssl_key = {tls}/server_key.pem
tls_version = TLSv1.2,TLSv1.3
require_secure_transport = ON
!include {own}

[mariadbd]
wsrep_on = ON
wsrep_provider_options = "{options}"
wsrep_cluster_name = {cluster}
wsrep_cluster_address = gcomm://{peers}
wsrep_node_name = {member}
wsrep_node_address = {address}
wsrep_sst_method = mariabackup
wsrep_sst_receive_address = {address}
# mysql@localhost authenticates by the Unix socket
wsrep_sst_auth = mysql:
# A member that cannot apply a change leaves the cluster. The default hides failed schema changes and missing rows.
wsrep_ignore_apply_errors = 0
# Tells the supervisor whether the member was outvoted
wsrep_status_file = {data}/wsrep_status.json
# Lets accounts without SUPER create triggers and functions, which is safe with the ROW format. With OFF, such a statement
# would fail only on the writer, and evict it.
log_bin_trust_function_creators = ON
{more}
[sst]
encrypt = 3
tkey = {tls}/key.pem
tcert = {tls}/cert.pem
tca = {tls}/ca.pem
# The donor checks the joiner's certificate and name. The joiner checks the donor's certificate and a one-time secret.
ssl-mode = VERIFY_IDENTITY
# Retries replace the donor's fixed sleep (see the Dockerfile). Without the two timeouts, a donor whose joiner was killed stays
# desynced for hours. 6:18 is TCP_USER_TIMEOUT, in milliseconds.
sockopt = retry=30,interval=0.2,{connect_limit},setsockopt-int=6:18:20000
sst-syslog = -1
sst-log-archive = 0
progress = none
"""


@dataclass(frozen=True)
class Settings:
    """A member's settings.

    Args:
        peers: The DNS name that resolves to all healthy members.
        subnet: The overlay network.
        database: The application's database, which may be empty.
        user: The application's user, which may be empty.
        network: ``lan``, ``fast`` or ``wan``.
        gcache_mb: The size of Galera's write-set cache.
        timeout_s: How long the member waits for the others before its container exits.
        bootstrap_token: The content that a bootstrap marker must have.
        address: The member's address on the overlay network.
        tls: The directory of its certificates.
        custom_config: The operator's server settings.
        connect_limit: The socat option that limits a connection attempt.
        has_corrections: Whether the image has the plugins and the provider that correct the server.
    """

    cluster: str
    member: str
    peers: str
    subnet: str
    database: str
    user: str
    network: str
    gcache_mb: int
    timeout_s: int
    bootstrap_token: str
    address: str
    tls: Path
    custom_config: str
    connect_limit: str
    has_corrections: bool = True

    def custom_value(self, name: str) -> str | None:
        """Return the operator's value for a server variable, or None if it is not set."""
        values = re.findall(
            rf"^\s*{name.replace('_', '[-_]')}[ \t]*(?:=[ \t]*(.*))?$", self.custom_config, re.MULTILINE
        )
        return re.sub("[\"']", "", values[-1]) if values else None

    @property
    def gtid_domain(self) -> int:
        """The cluster's GTID domain, or 0 without binary logs."""
        return int(self.custom_value("wsrep_gtid_domain_id") or 0)

    def timeouts(self, size: int) -> Timeouts:
        """Return the group timeouts with which a server starts. The agent shortens them once the group is settled."""
        if self.network == "wan":
            return _WAN_TIMEOUTS
        if size > MAX_SMALL_GROUP_SIZE:
            return LARGE_GROUP_TIMEOUTS
        return LONG_TIMEOUTS

    def configuration(self, peers: str, size: int, extra_lines: Sequence[str] = (), socket: Path = SOCKET) -> str:
        """Return the server's configuration.

        No option goes on the command line, because the SST script passes the server's command line to mariadb-backup,
        which refuses unknown options.

        Args:
            peers: The addresses to connect to, separated by commas.
            size: The number of members.
            extra_lines: Additional lines for the server section.
            socket: The server's Unix socket.
        """
        timeouts = self.timeouts(size)
        options = [
            f"socket.ssl=yes;socket.ssl_key={self.tls}/key.pem;socket.ssl_cert={self.tls}/cert.pem;socket.ssl_ca={self.tls}/ca.pem",
            f"gmcast.listen_addr=ssl://{self.address}:4567;ist.recv_addr={self.address}",
            f"gcache.size={self.gcache_mb}M;gcache.recover=yes",
            f"evs.inactive_check_period=PT{10 if timeouts is _WAN_TIMEOUTS else 0.2}S",
            f"evs.keepalive_period=PT{timeouts.keepalive_s:g}S;evs.join_retrans_period=PT{timeouts.join_retrans_s:g}S",
            f"evs.suspect_timeout=PT{timeouts.suspect_s:g}S;evs.inactive_timeout=PT{timeouts.install_s:g}S",
            f"evs.install_timeout=PT{timeouts.install_s:g}S",
            # A large group has many connections and takes longer to admit a member, so send fewer keepalives and wait
            # longer.
            "gmcast.peer_timeout=PT9S;pc.wait_prim_timeout=PT2M" if timeouts is LARGE_GROUP_TIMEOUTS else "",
            # The operator's options come last, so that they take precedence.
            self.custom_value("wsrep_provider_options"),
        ]
        if self.custom_value("log_bin") is not None:
            # Writes that bypass Galera get a separate GTID domain on each member.
            checksum = int(_output("cksum", stdin=f"{self.member}\n").split()[0])
            extra_lines = [*extra_lines, f"gtid_domain_id = {100_000 + checksum % 900_000}"]
        return _CONFIG_TEMPLATE.format(
            **vars(self) | {"own": _CUSTOM_CONFIG, "peers": peers},
            provider=_CORRECTED_PROVIDER if self.has_corrections else _STOCK_PROVIDER,
            socket=socket,
            data=DATA,
            root=ROOT,
            memory_mb=os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") >> 20,
            options=";".join(filter(None, options)),
            more="".join(f"{line}\n" for line in extra_lines),
        )

    def configure(
        self, peers: str, size: int = 1, extra_lines: Sequence[str] = (), socket: Path = SOCKET
    ) -> dict[str, str]:
        """Write the server's :meth:`configuration`, and return the environment variables that the server needs."""
        write_private(_CUSTOM_CONFIG, self.custom_config)
        write_private(CONFIG, self.configuration(peers, size, extra_lines, socket))
        # If a joiner loses its donor, the SST script (patched in the Dockerfile) keeps the joiner in the group for this
        # long, so that the group can evict the donor without losing its quorum.
        return {"GALERA_STAY_S": f"{3 * self.timeouts(size).suspect_s + 3:g}"}


def read_settings(environment: Mapping[str, str], tls: Path) -> Settings:
    """Read a member's settings.

    Raises:
        StartFailed: A variable is missing or invalid, or the container has no address in the overlay network.
    """
    values = {name: environment.get(name) or default for name, (_, default) in _VARIABLES.items()}
    for name, (pattern, _) in _VARIABLES.items():
        if not re.fullmatch(pattern, values[name]):
            raise StartFailed(f"{name} must match {pattern}, but is {values[name]!r}")
    subnet = values["GALERA_SUBNET"]
    address = re.search(r" inet ([0-9.]+)", _output("ip", "-4", "-o", "addr", "show", "to", subnet))
    if not address:
        raise StartFailed(f"this container has no address in GALERA_SUBNET {subnet}")
    custom_config = SETTINGS.read_text("utf-8") if SETTINGS.exists() else ""
    # Debian 12's socat treats connect-timeout on a listener as an error.
    limit = "tcp-syncnt=1" if "socat version 1.7." in _output("socat", "-V") else "connect-timeout=1"
    return Settings(
        cluster=values["GALERA_CLUSTER"],
        member=values["GALERA_MEMBER"],
        peers=values["GALERA_PEERS"],
        subnet=subnet,
        database=values["GALERA_DATABASE"],
        user=values["GALERA_USER"],
        network=values["GALERA_NETWORK"],
        gcache_mb=int(values["GALERA_GCACHE_MB"]),
        timeout_s=int(values["GALERA_JOIN_TIMEOUT"]),
        bootstrap_token=values["GALERA_FOUNDING"],
        address=address[1],
        tls=tls,
        custom_config=custom_config,
        connect_limit=limit,
        has_corrections=values["GALERA_CORRECTIONS"] == "yes",
    )


def write_private(path: Path, text: str) -> None:
    """Replace a file's content. Only root can write the new file, and the server can read it."""
    new = path.with_name(f"{path.name}.new")
    with open(os.open(new, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o640), "w", encoding="utf-8") as file:
        os.fchown(file.fileno(), 0, grp.getgrnam("mysql").gr_gid)
        file.write(text)
    new.replace(path)


def _output(*command: str, stdin: str = "") -> str:
    return subprocess.run(command, input=stdin, stdout=subprocess.PIPE, text=True, check=False).stdout
