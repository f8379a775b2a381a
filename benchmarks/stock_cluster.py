"""Install Debian's unmodified MariaDB, Galera and HAProxy packages on a lab's nodes, outside Docker."""

from datetime import timedelta

from swarmbook.book.book import Book
from swarmbook.components.workload.connections import login_of
from swarmbook.ssh.commands import sh
from swarmbook.ssh.hosts import Host
from swarmbook.state.pki import KeyUsage, Purpose

PROXY_PORT = 13307
SERVER_PORT = 13306
_INSTALL_TIMEOUT_S = 900

# The data is on the same disk as the members' data, and also without copy-on-write.
# The default state transfer needs stunnel for TLS.
_INSTALL = sh("""set -e
mkdir /var/lib/docker/stock /var/lib/mysql
chattr +C /var/lib/docker/stock || true
mount --bind /var/lib/docker/stock /var/lib/mysql
apt-get install -qy --no-install-recommends mariadb-server stunnel4 haproxy
systemctl stop mariadb haproxy""")

_SERVER_CONFIG = """[mariadbd]
port = {port}
bind_address = 0.0.0.0
skip_name_resolve = ON
innodb_buffer_pool_size = {buffer_pool}
innodb_flush_log_at_trx_commit = 1
innodb_autoinc_lock_mode = 2
log_bin = binlog
log_slave_updates = ON
sync_binlog = 1
binlog_format = ROW
ssl_ca = /etc/mysql/ca.pem
ssl_cert = /etc/mysql/cert.pem
ssl_key = /etc/mysql/key.pem
require_secure_transport = ON
wsrep_on = ON
wsrep_sync_wait = {sync_wait}
wsrep_provider = /usr/lib/galera/libgalera_smm.so
wsrep_provider_options = "socket.ssl_ca=/etc/mysql/ca.pem;socket.ssl_cert=/etc/mysql/cert.pem;socket.ssl_key=/etc/mysql/key.pem"
wsrep_cluster_address = gcomm://{peers}
wsrep_node_name = stock-{node}
wsrep_node_address = {address}
"""

_PROXY_CONFIG = """listen writer
    bind :{port}
    mode tcp
    timeout connect 1s
    timeout client 1h
    timeout server 1h
    option redispatch
    balance first
    default-server check
"""


def _proxy_config(book: Book) -> str:
    servers = [f"    server {node.name} {node.private_address}:{SERVER_PORT}\n" for node in book.nodes]
    return _PROXY_CONFIG.format(port=PROXY_PORT) + "".join(servers)


def install_stock_cluster(book: Book) -> None:
    """Start a cluster with the same durability, current reads, TLS, memory and application account as the book's."""
    addresses = {node.name: node.private_address for node in book.nodes}
    authority = book.authority(Purpose.DATABASE)
    leaf = authority.sign("stock", list(addresses.values()), KeyUsage.PEER, timedelta(days=1))
    settings = book.sql("SELECT @@innodb_buffer_pool_size buffer_pool, @@GLOBAL.wsrep_sync_wait sync_wait").iloc[0]

    def install(host: Host) -> None:
        host.run(sh("apt-get update -q && apt-get install -qy e2fsprogs"), timeout_s=_INSTALL_TIMEOUT_S)
        host.run(_INSTALL, timeout_s=_INSTALL_TIMEOUT_S)
        config = _SERVER_CONFIG.format(
            port=SERVER_PORT,
            sync_wait=settings.sync_wait,
            peers=",".join(addresses.values()),
            node=host.name,
            address=addresses[host.name],
            buffer_pool=settings["buffer_pool"],
        )
        host.put("/etc/mysql/mariadb.conf.d/99-stock.cnf", config)
        host.put("/etc/mysql/ca.pem", authority.bundle)
        host.put("/etc/mysql/cert.pem", leaf.certificate)
        host.put("/etc/mysql/key.pem", leaf.key)
        host.put("/etc/haproxy/haproxy.cfg", _proxy_config(book))

    book.fleet.each(install)
    first = book.fleet[book.nodes[0].name]
    first.run(sh("galera_new_cluster"))
    login = login_of(book)
    grant = f"GRANT ALL ON {login.database}.* TO {login.user} IDENTIFIED BY '{login.password.reveal()}'"
    first.put("/root/account.sql", f"CREATE DATABASE {login.database}; {grant};", mode=0o600)
    first.run(sh("mariadb --skip-ssl < /root/account.sql"))
    for node in addresses:
        book.fleet[node].run(sh("systemctl start mariadb haproxy"))


def set_appliers(book: Book, count: int) -> None:
    """Change the number of applier threads on every stock server."""
    statement = f"SET GLOBAL wsrep_slave_threads = {count}"
    book.fleet.each(lambda host: host.run(sh("mariadb --skip-ssl -e @{statement}", statement=statement)))
