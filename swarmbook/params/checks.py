"""Validate combinations of parameters."""

import ipaddress
import re
from collections.abc import Iterator
from pathlib import PurePosixPath
from typing import Any

from swarmbook.agent.system_databases import SYSTEM_DATABASES
from swarmbook.base.text import format_count
from swarmbook.model.pitr import parse_target
from swarmbook.params.accounts import ALL_PRIVILEGES, PRIVILEGES, databases_of, parse_grant, parse_user
from swarmbook.params.flat import Mistake
from swarmbook.params.server_settings import refused_settings
lazy from swarmbook.params import Params

#: System and Docker directories. The data path must be outside all of them.
_SYSTEM_FOLDERS = (
    "/bin",
    "/boot",
    "/dev",
    "/etc",
    "/lib",
    "/lib32",
    "/lib64",
    "/proc",
    "/root",
    "/run",
    "/sbin",
    "/sys",
    "/tmp",  # noqa: S108
    "/usr",
    "/var/cache",
    "/var/lib/containerd",
    "/var/lib/docker",
    "/var/lib/dpkg",
    "/var/lib/rpm",
    "/var/lib/swarmbook",
    "/var/log",
    "/var/run",
    "/var/spool",
    "/var/tmp",  # noqa: S108
)
#: Shared parent directories. The data path may be inside one of these directories, but may not be the directory itself.
_SHARED_FOLDERS = ("/", "/home", "/media", "/mnt", "/opt", "/var", "/var/lib")

#: User names that MariaDB or swarmbook reserves. swarmbook has its own login and schema for verification.
_RESERVED_USERS = ("root", "mysql", "swarmbook", "public", "mariadb", "mariadb.sys")
#: Database names that the user may not declare. `test` is included because it is dropped when a cluster is
#: bootstrapped.
_RESERVED_SCHEMAS = (*SYSTEM_DATABASES, "test", "swarmbook_declared")


#: The ports that every node uses and that no parameter can change.
_FIXED_PORTS = {
    22: "SSH",
    53: "Consul's DNS",
    2377: "the swarm's managers",
    4789: "the overlay (VXLAN)",
    7946: "the swarm's gossip",
    8300: "Consul's servers",
    8301: "Consul's gossip",
    8302: "Consul's gossip between datacenters",
}


#: Names that Docker refuses for a new network, or that a swarm already uses.
_RESERVED_NETWORKS = ("bridge", "default", "host", "ingress", "none")
#: Address ranges that cannot carry traffic between containers.
_SPECIAL_RANGES = {
    "0.0.0.0/8": "unspecified",
    "127.0.0.0/8": "loopback",
    "169.254.0.0/16": "link-local",
    "224.0.0.0/4": "multicast",
    "255.255.255.255/32": "broadcast",
}


def _may_hold_data(path: str) -> bool:
    plain = PurePosixPath(path)
    above = {str(folder) for folder in (plain, *plain.parents)}
    return ".." not in plain.parts and str(plain) not in _SHARED_FOLDERS and not above & set(_SYSTEM_FOLDERS)


def cross_checks(p: Params, invalid: set[str]) -> Iterator[Mistake]:
    """Check that the parameters are consistent with each other.

    The parameters in ``invalid`` have placeholder values, and are not checked.
    """
    for key in ("nodes", "galera_nodes", "wipe_disks"):
        names: list[str] = getattr(p, key)
        for duplicate in sorted({name for name in names if names.count(name) > 1}):
            yield Mistake(0, key, f"{duplicate} is listed twice", "list each node once")
    for key in ("galera_nodes", "wipe_disks"):
        for node in [name for name in getattr(p, key) if name not in p.nodes and "nodes" not in invalid]:
            yield Mistake(0, key, f"{node} is not in nodes ({', '.join(p.nodes)})", "use a name from nodes")
    if p.consul_version and p.consul_source == "debian":
        yield Mistake(
            0,
            "consul_version",
            "consul_source: debian provides only Consul 1.8.7",
            "remove consul_version, or set consul_source: hashicorp",
        )
    if p.provider == "generic":
        yield from _check_hosts(p, invalid)
    if p.provider == "softlayer" and not p.sl_domain and "provider" not in invalid:
        yield Mistake(
            0,
            "sl_domain",
            "the softlayer provider requires a domain for its instances",
            "use a domain such as example.com; it does not need to be registered",
        )
    if p.provider == "ec2" and "provider" not in invalid:
        yield from _check_ec2(p, invalid)
    if p.sl_os.startswith("CENTOS"):
        yield Mistake(
            0,
            "sl_os",
            f"{p.sl_os}: CentOS is discontinued; use Debian or Ubuntu",
            "use a current release, such as UBUNTU_24_64",
        )
    if p.sl_public_vlan and p.sl_public_vlan == p.sl_private_vlan:
        yield Mistake(
            0,
            "sl_private_vlan",
            "the public and the private VLAN are the same",
            "`slcli vlan list` shows the ids of both",
        )
    if (p.storage_layout == "lvm-thin") != (p.storage_driver == "devicemapper") and not invalid & {
        "storage_layout",
        "storage_driver",
    }:
        yield Mistake(
            0,
            "storage_driver",
            f"{p.storage_driver} on the layout {p.storage_layout}: devicemapper and lvm-thin require each other",
            "use storage_driver: overlay2 with a layout other than lvm-thin; devicemapper was removed in Docker 25",
        )
    elif (
        p.storage_driver == "btrfs"
        and p.storage_layout == "lvm-xfs"
        and not invalid & {"storage_layout", "storage_driver"}
    ):
        yield Mistake(
            0,
            "storage_driver",
            "the btrfs driver requires a btrfs file system, but the layout is lvm-xfs",
            "set storage_driver: overlay2, or storage_layout: lvm-btrfs",
        )
    if p.without:  # allow an even number of managers while nodes are skipped
        pass
    elif p.swarm_managers not in (1, 3, 5, 7):
        lower = max(count for count in (1, 3, 5, 7) if count <= max(p.swarm_managers, 1))
        yield Mistake(
            0,
            "swarm_managers",
            f"{p.swarm_managers} managers: Raft requires a majority, and an even number tolerates no more failures than the odd number below it",
            f"use {lower}" + (f" or {lower + 2}" if lower < 7 else ""),
        )
    elif p.swarm_managers > len(set(p.nodes)) and "nodes" not in invalid:
        fitting = max(count for count in (1, 3, 5, 7) if count <= max(len(set(p.nodes)), 1))
        yield Mistake(
            0,
            "swarm_managers",
            f"{format_count(p.swarm_managers, 'manager')}, but {format_count(len(set(p.nodes)), 'node')}",
            f"use {fitting}, or add nodes",
        )
    if p.certificate_renew_days >= p.certificate_days and "certificate_days" not in invalid:
        yield Mistake(
            0,
            "certificate_renew_days",
            "a certificate would be renewed on every run",
            f"use a value below certificate_days ({p.certificate_days})",
        )
    subnets: dict[str, Any] = {}
    for key in ("overlay_subnet", "swarm_address_pool"):
        try:
            subnets[key] = ipaddress.IPv4Network(getattr(p, key))
        except ValueError as error:
            yield Mistake(0, key, str(error), "an IPv4 network such as 10.200.0.0/24")
    for key, subnet in subnets.items():
        for special, name in _SPECIAL_RANGES.items():
            if subnet.overlaps(ipaddress.IPv4Network(special)):
                yield Mistake(
                    0,
                    key,
                    f"{subnet} overlaps the {name} range {special}",
                    "use a private range, such as a part of 10.0.0.0/8",
                )
    if p.overlay_network in _RESERVED_NETWORKS:
        what = f"{p.overlay_network} is a network name that Docker reserves"
        yield Mistake(0, "overlay_network", what, "choose another name, such as backend")
    if 0 < p.overlay_mtu < 68:
        yield Mistake(0, "overlay_mtu", "IPv4 requires an MTU of at least 68 bytes", "use 0 to detect the MTU")
    if "swarm_address_pool" in subnets and subnets["swarm_address_pool"].prefixlen > 24:
        yield Mistake(
            0,
            "swarm_address_pool",
            f"{p.swarm_address_pool} is smaller than the /24 that each network needs",
            "a /16, say",
        )
    if (
        len(subnets) == 2
        and "swarm_address_pool" not in invalid
        and subnets["overlay_subnet"].overlaps(subnets["swarm_address_pool"])
    ):
        yield Mistake(
            0,
            "overlay_subnet",
            f"{p.overlay_subnet} overlaps swarm_address_pool {p.swarm_address_pool}",
            "choose ranges that do not overlap",
        )
    for key in ("mariadb_clients", "ec2_ssh_from"):
        for network in getattr(p, key):
            try:
                ipaddress.IPv4Network(network)
            except ValueError as error:
                fix = "use IPv4 networks such as [10.1.0.0/16]; for a single address, use /32"
                yield Mistake(0, key, str(error), fix)
    if p.overlay_encrypted == "always" and p.overlay_mtu % 4:
        yield Mistake(
            0,
            "overlay_mtu",
            f"{p.overlay_mtu}: Docker rounds the MTU of an encrypted overlay down to a multiple of 4",
            f"use {p.overlay_mtu - p.overlay_mtu % 4}",
        )
    yield from _check_ports(p, invalid)
    yield from _check_settings(p, invalid)
    if "overlay_subnet" in subnets and "overlay_subnet" not in invalid and not invalid & {"nodes", "galera_nodes"}:
        yield from _check_subnet_size(p, subnets["overlay_subnet"])
    for key in ("dns_primary", "dns_secondary"):
        value = getattr(p, key)
        if value:
            try:
                if ipaddress.ip_address(value).is_multicast:
                    yield Mistake(0, key, f"{value} is a multicast address", "use the address of a DNS server")
            except ValueError:
                yield Mistake(0, key, f"{value!r} is not an address", "an address such as 9.9.9.9, or empty")
    if p.mariadb_data_path and not _may_hold_data(p.mariadb_data_path):
        yield Mistake(
            0,
            "mariadb_data_path",
            f"{p.mariadb_data_path} is reserved for the system or for Docker",
            "use a dedicated data directory, such as /srv/mariadb",
        )
    if p.mariadb_cluster_name == "consul":
        yield Mistake(
            0,
            "mariadb_cluster_name",
            "'consul' is reserved for the Consul stack",
            "choose another name, such as galera",
        )
    yield from _check_restore_target(p, invalid)
    yield from _check_standby(p, invalid)
    yield from _check_backups_and_alerts(p, invalid)
    yield from _check_service_names(p, invalid)
    yield from _check_users_and_grants(p, invalid)
    for key in ("mariadb_user", "mariadb_admin"):
        if getattr(p, key).lower() in _RESERVED_USERS:
            yield Mistake(
                0,
                key,
                f"{getattr(p, key)} is an account name that MariaDB or swarmbook reserves",
                "choose another name, such as app",
            )
    if p.mariadb_admin and p.mariadb_admin == p.mariadb_user:
        yield Mistake(
            0,
            "mariadb_admin",
            "it is the same as mariadb_user",
            "use separate accounts for the application and the administrator",
        )
    if p.mariadb_database.lower() in _RESERVED_SCHEMAS:
        yield Mistake(
            0,
            "mariadb_database",
            f"{p.mariadb_database} is a database name that MariaDB or swarmbook reserves",
            "choose another name, such as app",
        )
    if bool(p.mariadb_user) != bool(p.mariadb_database) and "mariadb_database" not in invalid:
        yield Mistake(
            0, "mariadb_user", "mariadb_user and mariadb_database must be set together", "set both, or leave both empty"
        )


def _check_users_and_grants(p: Params, invalid: set[str]) -> Iterator[Mistake]:
    """Refuse reserved names, and grants that name an unknown privilege, user or database."""
    for name in p.mariadb_databases:
        if name.lower() in _RESERVED_SCHEMAS:
            what = f"{name} is a database name that MariaDB or swarmbook reserves"
            yield Mistake(0, "mariadb_databases", what, "choose another name")
    users = [parse_user(entry)[0] for entry in p.mariadb_users]
    for name in dict.fromkeys(users):
        if name.lower() in _RESERVED_USERS or re.fullmatch(r"swarmbook_.*|standby_\d+", name):
            what = f"{name} is an account name that MariaDB or swarmbook reserves"
            yield Mistake(0, "mariadb_users", what, "choose another name")
        elif (
            # Names that differ only in case would share a password file on some file systems.
            [user.lower() for user in users].count(name.lower()) > 1
            or name == p.mariadb_admin
            or (name == p.mariadb_user and "mariadb_user" not in invalid)
        ):
            fix = "list each user once in mariadb_user, mariadb_admin and mariadb_users"
            yield Mistake(0, "mariadb_users", f"{name} is declared twice", fix)
    for user, database, privileges in map(parse_grant, p.mariadb_grants):
        for name in sorted(privileges - PRIVILEGES - {ALL_PRIVILEGES}):
            fix = f"use ALL, or some of {', '.join(sorted(PRIVILEGES))}"
            yield Mistake(0, "mariadb_grants", f"{name!r} is not a privilege on a database", fix)
        if user not in (p.mariadb_user, *users) and not invalid & {"mariadb_user", "mariadb_users"}:
            fix = "add the user to mariadb_users, or remove the grant"
            yield Mistake(0, "mariadb_grants", f"the user {user} is not declared", fix)
        if database not in databases_of(p) and not invalid & {"mariadb_database", "mariadb_databases"}:
            fix = "add the database to mariadb_databases, or remove the grant"
            yield Mistake(0, "mariadb_grants", f"the database {database} is not declared", fix)


def _check_ec2(p: Params, invalid: set[str]) -> Iterator[Mistake]:
    if not p.ec2_image and "ec2_image" not in invalid:
        yield Mistake(
            0,
            "ec2_image",
            "the ec2 provider requires an image",
            "set ec2_image: debian-13",
        )
    if p.ec2_subnet and p.ec2_subnets:
        yield Mistake(0, "ec2_subnets", "ec2_subnet is set as well", "move its value into ec2_subnets")
    if p.ec2_security_groups and not (p.ec2_subnet or p.ec2_subnets or invalid & {"ec2_subnet", "ec2_subnets"}):
        yield Mistake(
            0,
            "ec2_security_groups",
            "security groups require a subnet, which determines their VPC",
            "set ec2_subnets or ec2_subnet; to list the subnets: aws ec2 describe-subnets",
        )


def _check_restore_target(p: Params, invalid: set[str]) -> Iterator[Mistake]:
    if not p.restore_to or "restore_to" in invalid:
        return
    try:
        parse_target(p.restore_to)
    except ValueError as error:
        yield Mistake(0, "restore_to", f"{p.restore_to}: {error}", "a time such as 2026-11-28 14:03:07, or a GTID")
    if p.restore_snapshot not in ("", "latest") and "restore_snapshot" not in invalid:
        yield Mistake(
            0,
            "restore_to",
            f"both restore_snapshot ({p.restore_snapshot}) and restore_to ({p.restore_to}) are set",
            "set only one of them; with restore_to, the snapshot is chosen automatically",
        )


def _check_standby(p: Params, invalid: set[str]) -> Iterator[Mistake]:
    """Refuse a standby that has no binary logs or no endpoint.

    The binary logs track the standby's GTIDs, and the endpoint elects its writer.
    """
    if not p.standby_of or "standby_of" in invalid:
        return
    if not p.mariadb_binlog_days and "mariadb_binlog_days" not in invalid:
        yield Mistake(
            0,
            "mariadb_binlog_days",
            "a standby requires binary logs, because it resumes replication from their GTIDs",
            "set it to 1 or more",
        )
    if not p.with_endpoint and "with_endpoint" not in invalid:
        yield Mistake(
            0,
            "with_endpoint",
            "a standby requires the endpoint, because the elected writer is the member that replicates",
            "true",
        )


def _check_backups_and_alerts(p: Params, invalid: set[str]) -> Iterator[Mistake]:
    if p.mariadb_binlog_max_mb and not p.schedules_backups() and "with_backups" not in invalid:
        what = "only the backup schedulers can tell which binary logs are archived"
        yield Mistake(
            0, "mariadb_binlog_max_mb", what, "remove with_backups: false, or lower mariadb_binlog_days instead"
        )
    names_repository = p.schedules_to_repository() or (p.with_backups and p.backup_node_login)
    if names_repository and not any(key.startswith("backup_") for key in invalid):
        if not (p.backup_node_repository or p.backup_repository).startswith(("rest:", "s3:")):
            what = "scheduled backups require an append-only REST server or a versioned S3 bucket"
            yield Mistake(0, "with_backups", what, "set backup_repository to a rest: or s3: address")
        if not p.backup_node_login:
            what = "scheduled backups require a repository login for the nodes"
            yield Mistake(0, "with_backups", what, "set backup_node_login: file:PATH")
        if p.mariadb_binlog_days and p.backup_days <= p.archive_days + 2 * p.backup_hours // 24:
            what = "point-in-time restore requires a backup from before the start of archive_days"
            yield Mistake(0, "backup_days", what, f"use {p.archive_days + 2 * p.backup_hours // 24 + 1} or more")
    if not any(key.startswith("alert_") for key in invalid):
        if p.alert_email and not p.alert_smtp:
            yield Mistake(0, "alert_email", "email requires a mail server", "set alert_smtp: HOST:PORT")
        if ("@" in p.alert_smtp) != bool(p.alert_smtp_password):
            what = "a mail login requires both a user and a password"
            yield Mistake(0, "alert_smtp", what, "set alert_smtp: USER@HOST:PORT and alert_smtp_password: file:PATH")


def _check_service_names(p: Params, invalid: set[str]) -> Iterator[Mistake]:
    """Refuse names that collide with the endpoint or monitoring services. A member is named CLUSTER-NODE."""
    roles = ("writer", "reader")
    for node in [
        name for name in dict.fromkeys(p.members()) if name in roles and not invalid & {"nodes", "galera_nodes"}
    ]:
        yield Mistake(
            0,
            "galera_nodes" if p.galera_nodes else "nodes",
            f"the member on {node} would have the same name as the endpoint, {p.mariadb_cluster_name}-{node}",
            "rename the node",
        )
    # Refuse a node that is named like a monitoring service. A member's service name ends in its node's name, so the
    # monitoring service would be mistaken for a member.
    monitoring_services = ("prometheus", "node-exporter", "mysqld-exporter", "image-keeper")
    for node in [name for name in dict.fromkeys(p.nodes) if name in monitoring_services and "nodes" not in invalid]:
        yield Mistake(0, "nodes", f"{node} is reserved for a monitoring service", "rename the node")
    if p.mariadb_cluster_name.endswith(tuple(f"-{suffix}" for suffix in (*roles, "endpoint", "watch"))):
        yield Mistake(
            0,
            "mariadb_cluster_name",
            f"{p.mariadb_cluster_name} could conflict with the endpoint or monitoring services of another database",
            "choose another name, such as galera",
        )


def _check_settings(p: Params, invalid: set[str]) -> Iterator[Mistake]:
    """Refuse MariaDB settings that would break the cluster.

    Settings in an option file are checked later, by phase 07 before it changes anything.
    """
    if "mariadb_settings" in invalid:
        return
    names = [entry for entry in p.mariadb_settings if not entry.startswith("file:")]
    for refused in refused_settings(names):
        yield Mistake(0, "mariadb_settings", refused, "remove it")


def _check_ports(p: Params, invalid: set[str]) -> Iterator[Mistake]:
    """Refuse two parameters, or a parameter and a fixed service, that use the same port."""
    taken = dict(_FIXED_PORTS)
    for key in ("docker_api_port", "consul_https_port", "mariadb_port", "endpoint_writer_port", "endpoint_reader_port"):
        port: int = getattr(p, key)
        if not port or key in invalid:
            continue
        if port in taken:
            yield Mistake(0, key, f"{port} is already used by {taken[port]} on every node", "choose an unused port")
        else:
            taken[port] = key


def _check_subnet_size(p: Params, subnet: ipaddress.IPv4Network) -> Iterator[Mistake]:
    """Refuse an overlay subnet that is too small.

    It needs addresses for the members, for each node's engine, and for each node's test container in phase 06.
    """
    # Each node needs two more addresses with the endpoint, and one more with monitoring. These services are not counted
    # if they were deployed with `--only`, because the parameters then do not mention them.
    per_node = 2 + 2 * p.with_endpoint + p.with_watch
    required = (1 + p.schedules_backups()) * len(set(p.members())) + per_node * len(set(p.nodes)) + 1 + 2 * p.with_watch
    if subnet.num_addresses - 2 < required:
        fitting = next(bits for bits in range(30, 0, -1) if 2 ** (32 - bits) - 2 >= required)
        yield Mistake(
            0,
            "overlay_subnet",
            f"{subnet} has {max(subnet.num_addresses - 2, 0)} addresses, but {required} are required: {'two' if p.schedules_backups() else 'one'} for each member, {('two', 'three', 'four', 'five')[per_node - 2]} for each node, one for the gateway{', two for monitoring' if p.with_watch else ''}",
            f"use a /{fitting} or larger",
        )


def _check_hosts(p: Params, invalid: set[str]) -> Iterator[Mistake]:
    for key in ("hosts", "private_addresses"):
        entries: list[str] = getattr(p, key)
        names = [entry.partition("=")[0] for entry in entries]
        addresses = [entry.partition("=")[2] for entry in entries]
        for duplicate in sorted({name for name in names if names.count(name) > 1}):
            yield Mistake(0, key, f"{duplicate} is listed twice", "use one entry for each node")
        for duplicate in sorted({end for end in addresses if addresses.count(end) > 1}):
            yield Mistake(
                0,
                key,
                f"{' and '.join(name for name, end in zip(names, addresses) if end == duplicate)} are both {duplicate}",
                "use a separate host for each node",
            )
        if "nodes" not in invalid:
            for node in [name for name in names if name not in (*p.nodes, *p.without)]:
                yield Mistake(0, key, f"{node} is not in nodes ({', '.join(p.nodes)})", "use a name from nodes")
            missing = [name for name in p.nodes if name not in names]
            if key == "hosts" and missing and "hosts" not in invalid:
                yield Mistake(
                    0,
                    key,
                    f"no host for {', '.join(missing)}",
                    f"add {', '.join(f'{name}=USER@ADDRESS' for name in missing)}, or remove the name from nodes",
                )
    for entry in p.private_addresses:
        try:
            address = ipaddress.IPv4Address(entry.partition("=")[2])
        except ValueError:
            yield Mistake(0, "private_addresses", f"{entry}: not an IPv4 address", "use an entry such as sw1=10.0.0.11")
            continue
        if address.is_multicast or address.is_unspecified or (address.is_loopback and len(p.nodes) > 1):
            what = f"{entry}: other nodes cannot connect to a loopback, multicast or unspecified address"
            yield Mistake(0, "private_addresses", what, "use the address of one of the host's network interfaces")
    for key, login in [*(("hosts", entry) for entry in p.hosts), ("ssh_jump", p.ssh_jump)]:
        if (port := re.search(r":([0-9]+)\Z", login)) and not 0 < int(port[1]) < 65536:
            yield Mistake(0, key, f"{login}: the port is out of range", "use a port from 1 to 65535")
    if not (p.ssh_key_file or p.ssh_config or p.ssh_agent) and "ssh_key_file" not in invalid:
        yield Mistake(
            0,
            "ssh_key_file",
            "the generic provider requires an SSH key that your hosts accept",
            "set it to a private key, such as ~/.ssh/id_ed25519; or set ssh_agent: SSH_AUTH_SOCK, or ssh_config: ~/.ssh/config",
        )
