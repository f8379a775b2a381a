"""Each parameter's name, type, default, help and phases.

Parameters are stored as flat YAML, so that ``papermill -f`` accepts the same file. Validation is strict: unknown keys,
wrong types, duplicate keys and contradictory values are all reported at once, each with its file, line and fix. A
parameter never holds a secret, only a reference to one (see :mod:`swarmbook.base.secrets`).
"""

from typing import Annotated, Any, Literal, cast

from pydantic import BaseModel, ConfigDict, Field, ValidationInfo, field_validator

from swarmbook.model.registry import PHASES
from swarmbook.params.kinds import (
    Address,
    AddressEntry,
    CloudDomain,
    Confirmation,
    ConsulVersion,
    DatabaseLogin,
    DatabaseName,
    DatabaseOrTable,
    DeclaredUser,
    DiskDevice,
    Domain,
    Email,
    Grant,
    HookTarget,
    HostEntry,
    HostFolder,
    HostLogin,
    Image,
    LocalPath,
    MachineImage,
    MachineType,
    MariadbSeries,
    Name,
    Network,
    OptionalDatabaseName,
    OptionalName,
    OptionalSubnetId,
    OptionalUserName,
    OsReferenceCode,
    Package,
    Port,
    Repository,
    RestoreLocation,
    RestoreTarget,
    RetentionPolicy,
    RotationItem,
    SecretReference,
    SecurityGroup,
    ServiceUrl,
    SetAsideDirectory,
    Setting,
    Size,
    SmtpServer,
    SnapshotId,
    SoftLayerEndpoint,
    Sql,
    SshKeyLabel,
    StoreAddress,
    SubnetId,
    SuppliedSecret,
    SystemUser,
    Table,
    UrlOrSecret,
    UserName,
)
from swarmbook.params.phase_view import PhaseView

_ALL_PHASES = tuple(PHASES)


def _param(default: Any, phases: str | tuple[str, ...], help: str, **limits: Any) -> Any:
    names = phases if isinstance(phases, tuple) else tuple(phases.split())
    return Field(default=default, description=help, json_schema_extra={"phases": list(names)}, **limits)


class Params(BaseModel):
    """All parameters of a book; frozen and strict."""

    model_config = ConfigDict(frozen=True, strict=True, extra="forbid")

    cluster: Name = _param("lab", _ALL_PHASES, "name of the cluster; also used for its directory and its labels")
    nodes: list[Name] = _param(
        ["sw1", "sw2", "sw3"], _ALL_PHASES, "names of the nodes, in order", min_length=1, max_length=100
    )
    without: list[Name] = _param(
        [],
        "02 03 04 05 06 07 08 09 11 12 13 14 15 16 20 21 22 23 24 25 26 27 28 29 30 90",
        "nodes to skip because they are unavailable; set by --without",
    )
    provider: Literal["lab", "generic", "softlayer", "ec2"] = _param(
        "lab",
        "00 01 02 03 05 21 22 23 24 29 30 90 91",
        "source of the machines: lab (this computer), generic (your own hosts), softlayer or ec2 (cloud, billed)",
    )
    wait_timeout: int = _param(
        300,
        _ALL_PHASES,
        "timeout for each wait without progress, in seconds",
        ge=10,
        le=7200,
    )
    lab_disk_gb: int = _param(
        10, "00 01 22 30", "size of a lab machine's second disk, in GiB (a sparse file)", ge=1, le=2000
    )
    lab_hourly_cost: float = _param(
        0.0,
        "00 01",
        "simulated hourly price of a lab machine; if above 0, you must type ORDER to create a machine",
        ge=0,
        le=1000,
    )
    lab_base_image: Image = _param(
        "debian:trixie-slim",
        "01 03 04 05 06 07 11 12 14 15 16 20 21 22 23 24 25 26 27 91",
        "base image for the Docker images that swarmbook builds; an official Debian image is created with mmdebstrap if it cannot be pulled",
    )
    ssh_key_file: LocalPath = _param(
        "",
        "00 01",
        "path of a private SSH key without a passphrase, relative to the project directory; empty: generate a key",
    )
    hosts: list[HostEntry] = _param(
        [],
        "00 01",
        "your own hosts, each as NAME=[USER@]ADDRESS[:PORT]; users other than root need passwordless sudo",
    )
    private_addresses: list[AddressEntry] = _param(
        [],
        "01",
        "addresses for traffic between nodes, each as NAME=ADDRESS; by default, a node uses its address from the hosts parameter, or its default route's source address if no interface has that address",
    )
    ssh_jump: HostLogin = _param("", "00 01", "SSH jump host, as [USER@]ADDRESS[:PORT]; empty: connect directly")
    ssh_config: LocalPath = _param(
        "",
        "00 01",
        "SSH configuration file, such as ~/.ssh/config, that defines the aliases used in hosts and ssh_jump",
    )
    ssh_agent: LocalPath = _param(
        "", "00 01", "SSH agent for your own hosts: SSH_AUTH_SOCK or a socket path; empty: no agent"
    )
    # The parameters of the cloud providers.
    sl_endpoint: SoftLayerEndpoint = _param(
        "",
        "00 01 21 22 23 91",
        "URL of the SoftLayer API, or the word rehearsal to use a local simulator; empty: the URL in ~/.softlayer, or the public API",
    )
    sl_domain: CloudDomain = _param("", "01 21 22 23 91", "domain of the instances, such as example.com")
    sl_region: Name = _param("dal10", "01", "datacenter for new instances")
    sl_cpu: int = _param(2, "01", "number of cores per instance", ge=1, le=64)
    sl_memory: int = _param(4096, "01", "memory per instance, in MB", ge=1024, le=262144)
    sl_billing: Literal["hourly", "monthly"] = _param("hourly", "01", "billing period: hourly or monthly")
    sl_os: OsReferenceCode = _param(
        "UBUNTU_22_64",
        "01",
        "SoftLayer's reference code for the operating system, which must be available to your account",
    )
    sl_os_disk: int = _param(25, "01", "size of the system disk, in GB", ge=25, le=2000)
    sl_docker_disk: int = _param(100, "01", "size of the second disk, which Docker uses, in GB", ge=10, le=2000)
    sl_local_disk: bool = _param(True, "01", "use local disks (true) or SAN disks (false)")
    sl_network_speed: int = _param(100, "01", "speed of the network ports, in Mbps", ge=10, le=10000)
    sl_public_vlan: int = _param(0, "01", "ID of the public VLAN (not its VLAN number); 0: SoftLayer chooses", ge=0)
    sl_private_vlan: int = _param(0, "01", "ID of the private VLAN (not its VLAN number); 0: SoftLayer chooses", ge=0)
    sl_tags: list[Name] = _param([], "01 22", "additional tags for the instances")
    sl_ssh_interface: Literal["public", "private"] = _param(
        "public", "01 22", "address used for SSH connections to the instances: public or private"
    )
    sl_ssh_key_label: SshKeyLabel = _param(
        "", "01 21 22 23 91", "label of the SSH key in the account; empty: swarmbook-CLUSTER"
    )
    sl_wait_timeout: int = _param(
        1800,
        "01 21 22 23 91",
        "timeout for provisioning, tagging or cancelling an instance, in seconds",
        ge=10,
        le=14400,
    )
    ec2_endpoint: ServiceUrl = _param(
        "", "01 21 22 23 91", "URL of an EC2-compatible API; empty: Amazon's endpoint for ec2_region"
    )
    ec2_region: Name = _param("us-east-1", "01 21 22 23 91", "AWS region of the instances")
    ec2_image: MachineImage = _param(
        "",
        "01",
        "debian-13 for Debian's current image, which the cluster then keeps; or the ID of a Debian or Ubuntu image (AMI) in ec2_region",
    )
    ec2_user: SystemUser = _param("admin", "01 22", "SSH user with sudo rights: admin on Debian, ubuntu on Ubuntu")
    ec2_type: MachineType = _param("t3.medium", "01", "instance type; must match the image's CPU architecture")
    ec2_os_disk: int = _param(20, "01", "size of the system disk, in GB", ge=8, le=16384)
    ec2_docker_disk: int = _param(100, "01", "size of the second disk, which Docker uses, in GB", ge=10, le=16384)
    ec2_disk_type: Name = _param("gp3", "01", "EBS volume type of both disks")
    ec2_encrypted: bool = _param(True, "01", "encrypt the volumes of new instances with the account's default EBS key")
    ec2_subnet: OptionalSubnetId = _param(
        "", "01", "ID of a single subnet for all new instances; empty: use ec2_subnets"
    )
    ec2_subnets: list[SubnetId] = _param(
        [], "01", "IDs of subnets in one VPC to spread new instances over; empty: the region's default subnets"
    )
    ec2_security_groups: list[SecurityGroup] = _param(
        [],
        "01",
        "IDs of existing security groups for the instances (requires ec2_subnets or ec2_subnet); empty: the VPC's default group",
    )
    ec2_ssh_from: list[Network] = _param(
        [], "01 91", "address ranges that may use SSH; if set, swarmbook creates a security group for the cluster"
    )
    ec2_ssh_interface: Literal["public", "private"] = _param(
        "public", "01 22", "address used for SSH connections to the instances: public or private"
    )
    system_update: bool = _param(False, "02", "upgrade the system's packages before installing anything")
    packages: list[Package] = _param([], "02", "additional packages to install on every node")
    storage_layout: Literal["auto", "lvm-btrfs", "btrfs", "lvm-xfs", "lvm-thin", "existing"] = _param(
        "auto",
        "02",
        "how to format the second disk: lvm-btrfs, lvm-xfs, btrfs, auto (the first of these that the kernel supports) or existing (do not format). lvm-thin is refused, because Docker 25 removed devicemapper",
    )
    docker_disk: DiskDevice = _param(
        "auto",
        "02 90",
        "device of the second disk on every node; auto: the device that the provider attached, or else the only empty disk, if there is one",
    )
    wipe_disks: list[Name] = _param([], "02", "nodes whose second disk may be erased even if it contains other data")
    firewall: Literal["auto", "always", "never"] = _param(
        "auto",
        "01 02 03 05",
        "restrict the cluster's ports to its nodes with nftables: always, never, or auto (everywhere except in the lab)",
    )
    datacenter: Name = _param(
        "lab1", "03 04 24", "name of the Consul datacenter, and value of the Docker engine label dc"
    )
    instance_type: Name = _param("lab", "03", "value of the Docker engine label instance_type")
    docker_source: Literal["system", "docker"] = _param(
        "system", "01 02 03", "source of the Docker packages: system (the distribution) or docker (Docker's repository)"
    )
    storage_driver: Literal["btrfs", "devicemapper", "overlay2"] = _param(
        "overlay2",
        "01 03",
        "Docker storage driver; devicemapper is refused, because Docker 25 removed it",
    )
    dns_primary: Address = _param("", "01 03 04", "upstream DNS server; empty: the node's own DNS servers")
    dns_secondary: Address = _param("", "01 03 04", "optional second upstream DNS server")
    dns_search_domain: Domain = _param("service.consul", "03", "DNS search domain of the containers; empty: none")
    log_max_size: Size = _param("10m", "03", "size at which a container's log file is rotated")
    log_max_files: int = _param(3, "03", "maximum number of log files per container", ge=1, le=100)
    docker_api_port: Port = _param(
        2376,
        "01 03 04 05 06 07 08 11 12 13 15 20 21 22 23 24 25 26 27 28 29 30 90",
        "port of the Docker API (mutual TLS)",
    )
    swarm_managers: int = _param(
        3,
        "00 03 04 05 06 07 08 11 12 13 15 20 21 22 23 24 25 27 29 30",
        "number of swarm managers: 1, 3, 5 or 7; the other nodes are workers",
    )
    swarm_autolock: bool = _param(
        False,
        "03 05 22 25 27 29",
        "require an unlock key whenever Docker starts on a manager; the key is stored in the cluster directory",
    )
    swarm_address_pool: Network = _param(
        "10.201.0.0/16", "01 03 06", "address pool for swarm networks that specify no subnet"
    )
    certificate_days: int = _param(1460, "03 04 05 07 08 24", "validity of new certificates, in days", ge=1, le=1825)
    certificate_renew_days: int = _param(
        None,
        "03 04 05 07 08 24",
        "number of days before expiry at which a certificate is renewed; default: 180, or 30 if certificate_days is at most 365",
        ge=0,
        validate_default=True,
    )
    consul_https_port: Port = _param(
        8501, "01 03 04 05 07 21 22 23 24 30 90", "port of Consul's HTTPS API on every node"
    )
    consul_gossip_key: SecretReference = _param(
        "generate", "04 29", "Consul's gossip encryption key: generate, env:NAME or file:PATH"
    )
    consul_management_token: SecretReference = _param(
        "generate", "04 07 21 22 23 24 29 30 90", "Consul's management token (a UUID): generate, env:NAME or file:PATH"
    )
    consul_source: Literal["auto", "hashicorp", "debian"] = _param(
        "auto",
        "01 03 04 05 06",
        "source of Consul: hashicorp (signed release), debian (1.8.7, no security updates), or auto (hashicorp; a lab falls back to debian)",
    )
    consul_version: ConsulVersion = _param(
        "",
        "01 03 04 05 06",
        "Consul version to run; empty: an existing cluster keeps its version, and a new cluster gets 2.1.0",
    )
    overlay_network: Name = _param("backend", "06 07 08 11 20 24 90", "name of the overlay network")
    overlay_subnet: Network = _param("10.200.0.0/24", "01 03 06 07 08 24", "subnet of the overlay network")
    overlay_mtu: int = _param(
        0,
        "01 06",
        "MTU of the overlay network, in bytes; 0: the nodes' smallest MTU, minus 50 for VXLAN and another 26 if encrypted",
        ge=0,
        le=9000,
    )
    overlay_encrypted: Literal["auto", "always", "never"] = _param(
        "auto",
        "01 06",
        "encrypt the overlay network with IPsec ESP: always, never, or auto (encrypt a new network if every kernel supports ESP)",
    )
    mariadb_cluster_name: Name = _param(
        "galera",
        "03 07 08 09 11 12 13 14 15 16 20 21 22 23 24 25 26 27 28 29 30 90",
        "name of the Galera cluster; also used for its services and secrets",
    )
    galera_nodes: list[Name] = _param(
        [],
        "00 03 07 08 09 11 12 13 14 15 16 20 21 22 23 24 25 26 27 28 29 30",
        "nodes that run a Galera member; empty: all nodes",
    )
    mariadb_version: MariadbSeries = _param(
        "11.8",
        "01 03 07 11 12 14 15 16 25 26 27 28 30",
        "MariaDB release series; raising it starts a rolling upgrade; downgrades are refused",
    )
    mariadb_corrections: bool = _param(
        True,
        "01 03 07 11 12 14 15 16 24 25 26 27 28",
        "load swarmbook's corrections into the servers; false: run the stock server and provider, with binary logs",
    )
    mariadb_port: int = _param(
        0,
        "01 03 05 07 08 09 22 30",
        "host port at which clients reach the Galera member on each node; 0: not published",
        ge=0,
        le=65535,
    )
    mariadb_clients: list[Network] = _param(
        ["10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16"],
        "01 03 05",
        "client networks that may reach mariadb_port and the endpoint ports through the firewall",
    )
    mariadb_data_path: HostFolder = _param(
        "",
        "03 07 08 11 12 13 14 15 16 21 22 23 25 26 27 28 30 90 91",
        "data directory on each node; empty: a named Docker volume",
    )
    mariadb_init_scripts: LocalPath = _param(
        "",
        "07",
        "local directory of *.sh and *.sql scripts to run once, at bootstrap; SQL may be compressed (.gz, .xz, .zst, .bz2)",
    )
    mariadb_unreplicated: list[Table] = _param(
        [],
        "07 08",
        "tables that need not use InnoDB or have a primary key, each as DATABASE.TABLE; they are never converted",
    )
    mariadb_convert_tables: bool = _param(
        False,
        "07",
        "convert existing MyISAM, Aria, MEMORY and CSV tables to InnoDB; each is unavailable while it is copied",
    )
    verify_deep: bool = _param(
        False, "08", "compare all table contents between the members during verification, and a standby with its source"
    )
    verify_timeout: int = _param(
        14400,
        "07 08 15 16 28",
        "timeout for comparing the rows of the members or of set-aside data, and for converting a table to InnoDB, in seconds",
        ge=60,
        le=604800,
    )
    mariadb_sizing: Literal["manual", "auto"] = _param(
        "auto",
        "07",
        "how to size the buffer pool, redo log, gcache and applier threads: auto (from each node's hardware) or manual (fixed defaults); values that you set take precedence",
    )
    mariadb_buffer_pool: Size = _param("128M", "07", "innodb_buffer_pool_size of each member")
    mariadb_settings: list[Setting] = _param(
        [],
        "07 11 12 14 15 16 25 26 27 28 30",
        "additional server settings, each as NAME=VALUE or file:my.cnf; settings that would break the cluster are refused",
    )
    mariadb_binlog_days: int = _param(
        7,
        "07 11 12 14 15 24",
        "number of days to keep binary logs, which point-in-time restore requires; 0: binary logging is off, or 1 day with mariadb_corrections: false",
        ge=0,
        le=99,
        validate_default=True,
    )
    mariadb_binlog_max_mb: int = _param(
        0,
        "11",
        "size above which the schedulers purge a member's archived binary logs; 0: half of the disk",
        ge=0,
    )
    mariadb_database: OptionalDatabaseName = _param(
        "app", "07 08 09 14 15 30", "database of the application; created if it is missing"
    )
    mariadb_user: OptionalUserName = _param("app", "07 08 09 12 14 15 28 29 30", "user with access to mariadb_database")
    mariadb_password: SecretReference = _param(
        "generate", "07 08 09 29 30", "password of mariadb_user: generate, env:NAME or file:PATH"
    )
    mariadb_password_plugin: Literal["ed25519", "mysql_native_password"] = _param(
        "ed25519",
        "07 08 29",
        "authentication plugin of mariadb_user and mariadb_users; PHP's mysqlnd and MySQL's clients need mysql_native_password",
    )
    mariadb_databases: list[DatabaseName] = _param(
        [], "07 08", "additional databases to create; a database is not dropped when you remove it from the list"
    )
    mariadb_users: list[DeclaredUser] = _param(
        [],
        "07 08 29",
        "additional users, each as NAME (generated password), NAME=env:VARIABLE or NAME=file:PATH; removing an entry removes the account",
    )
    mariadb_grants: list[Grant] = _param(
        [],
        "07 08",
        "privileges of the users, each as 'PRIVILEGES on DATABASE to USER', such as 'SELECT on app to report'",
    )
    mariadb_admin: OptionalUserName = _param(
        "",
        "07 08 28",
        "name of an optional remote administrator account with certificate login; swarmbook status prints the login command",
    )
    roll: Literal["", "members", "engines", "system"] = _param(
        "",
        "22",
        "what to restart, one node at a time: members (Galera), engines (Docker), or system (upgrade packages and reboot); empty: nothing",
    )
    replace: list[Name] = _param(
        [],
        "23",
        "nodes whose machines are removed and created again under the same name",
    )
    recover_member: OptionalName = _param(
        "",
        "25",
        "node to bootstrap from after a full outage; transactions that this node lacks are lost; empty: recover only if nothing can be lost",
    )
    backup_repository: Repository = _param(
        "",
        "11 12 13 15 24 26 27 91",
        "restic repository: a local directory, or an sftp:, rest: or s3: address; empty: backups/CLUSTER in the project directory",
    )
    backup_password: SecretReference = _param(
        "generate",
        "11 12 13 15 26 27",
        "repository password, required to read any backup: generate, env:NAME or file:PATH",
    )
    backup_ca_file: LocalPath = _param(
        "", "11 12 13 15 26 27", "CA certificate of the repository's HTTPS server; empty: trust the public CAs"
    )
    backup_keep: RetentionPolicy = _param(
        "3 last, 7 daily, 4 weekly, 6 monthly",
        "26",
        "retention policy, applied after each backup; empty: keep all backups",
    )
    backup_verify: bool = _param(
        False,
        "26",
        "run a test restore after the backup: replay the archive, compare a sample of the rows, and read every table",
    )
    archive_days: int = _param(7, "11 12 26 27", "how far back a point-in-time restore can go, in days", ge=1, le=99)
    backup_timeout: int = _param(
        14400, "11 12 13 14 15 26 27", "timeout for a backup or restore, in seconds", ge=60, le=604800
    )
    backup_maintain: bool = _param(
        False,
        "26",
        "check the repository instead of taking a backup; with scheduled backups, also delete expired backups",
    )
    with_backups: bool | None = _param(
        None,
        "11 24 26 29",
        "schedule backups and binary log archiving (notebook 11); not set: keep them on the nodes; true: send them to backup_repository, if it is set; false: schedule none",
    )
    backup_node_repository: Repository = _param(
        "",
        "11 24 26",
        "address at which the nodes reach the backup repository: an append-only REST server or a versioned S3 bucket; empty: same as backup_repository",
    )
    backup_node_login: SuppliedSecret = _param(
        "",
        "11",
        "the nodes' login for the backup repository: env:NAME or file:PATH, containing USER:PASSWORD or KEY_ID:SECRET_KEY",
    )
    backup_hours: int = _param(24, "11 24 26", "hours between scheduled backups", ge=1, le=168)
    backup_test_restores: bool = _param(True, "11", "let the backup schedulers run a test restore every week")
    backup_required: bool = _param(
        True, "11", "fail if the backup schedulers cannot store a backup; swarmbook restore turns this off, and warns"
    )
    archive_seconds: int = _param(60, "11", "seconds between scheduled uploads of binary logs", ge=5, le=120)
    backup_days: int = _param(
        30,
        "24 26",
        "days to keep scheduled backups in backup_repository; replaces backup_keep",
        ge=1,
        le=3650,
    )
    restore_only: DatabaseOrTable = _param(
        "", "12", "DATABASE or DATABASE.TABLE to restore, without replacing any data"
    )
    restore_into: OptionalDatabaseName = _param(
        "",
        "12",
        "target database for restore_only: its own database for a dropped object, or a new database; empty: DATABASE_restored",
    )
    recovery_began: int = _param(
        0, "13", "time at which a disaster recovery started, in seconds since 1970; set by swarmbook restore-kit", ge=0
    )
    restore_snapshot: SnapshotId = _param(
        "", "12 27", "backup to restore without replaying binary logs: latest, or a prefix of its ID"
    )
    restore_from: RestoreLocation = _param(
        "",
        "12 27",
        "where to read the backups: a node's name, or backup_repository; empty: wherever they reach the target",
    )
    restore_to: RestoreTarget = _param(
        "",
        "12 13 27",
        "point in time to restore to, as an ISO 8601 time (UTC unless it has an offset), a GTID, or latest for the end of the archive; empty: the last commit, unless restore_snapshot is set",
    )
    restore_cluster: OptionalName = _param(
        "",
        "12 13 27",
        "another cluster whose backups may be restored into this cluster",
    )
    migrate_dump: LocalPath = _param("", "14", "dump file to import, plain or compressed")
    migrate_from: list[DatabaseLogin] = _param(
        [], "14", "server to migrate, as USER@HOST:PORT; for a Galera source, all of its members"
    )
    migrate_password: SuppliedSecret = _param("", "14", "password for migrate_from: env:NAME or file:PATH")
    migrate_ca: LocalPath = _param(
        "", "14", "CA file for verifying the source; empty: the CAs that this computer trusts"
    )
    migrate_tls: Literal["verified", "unverified", "optional"] = _param(
        "verified", "14", "TLS to and from the source: verified, unverified (any certificate) or optional (also no TLS)"
    )
    migrate_databases: list[DatabaseName] = _param([], "14", "databases to migrate; empty: all")
    migrate_stage: Literal["assess", "copy", "replicate", "cutover", "back", "abandon"] = _param(
        "assess", "14", "what to do with migrate_from: assess, copy, replicate, cutover, back or abandon"
    )
    migrate_again: bool = _param(False, "14", "start a finished import or copy over; requires DESTROY")
    alter_sql: Sql = _param("", "15", "statements of a schema change")
    alter_file: LocalPath = _param("", "15", "file with the statements of a schema change")
    alter_database: OptionalDatabaseName = _param(
        "", "15", "default database for the statements; empty: mariadb_database"
    )
    alter_max_pause: int = _param(1, "15", "longest acceptable write pause for one statement, in seconds", ge=0)
    alter_trial: Literal["optional", "required", "run"] = _param(
        "optional", "15", "whether a trial on a backup is optional or required; run: only run the trial"
    )
    alter_again: bool = _param(False, "15", "also run the statements that have already run; requires DESTROY")
    set_aside_compare: SetAsideDirectory = _param(
        "", "16", "set-aside directory to compare with the cluster, as NODE/forked-TIME"
    )
    set_aside_delete: SetAsideDirectory = _param(
        "", "16", "set-aside directory to delete, as NODE/forked-TIME; requires DESTROY"
    )
    standby_of: LocalPath = _param(
        "",
        "01 07 08 12 27 28",
        "parameter file of the source cluster that this standby replicates from; empty: not a standby",
    )
    takeover: Literal["no", "switch", "lost"] = _param(
        "no",
        "28",
        "whether to promote this standby cluster: no, switch (planned switchover), or lost (failover when the source cluster is down)",
    )
    rotate: list[RotationItem] = _param(
        [],
        "29",
        "what to rotate: a CA (engine, consul, replication, database, swarm), gossip-key, consul-tokens, password, watch-password, backup-account, join-tokens, unlock-key, or all",
    )
    rotate_users: list[UserName] = _param(
        [], "29", "users who get a new password when the rotate parameter includes password; empty: mariadb_user"
    )
    rotate_lost_directory: bool = _param(
        False, "29", "make this outdated cluster directory the current one, and rotate all secrets; requires REPLACE"
    )
    galera_network: Literal["lan", "fast", "wan"] = _param(
        "lan",
        "07 20",
        "how soon Galera suspects that an unresponsive member has failed: lan (2 s), fast (1 s; needs spare CPU) or wan (30 s). With lan or fast, the timeout is longer in large clusters and during membership changes; see docs/configuring.md",
    )
    galera_gcache_mb: int = _param(128, "07", "size of the Galera write-set cache (gcache), in MiB", ge=16, le=99999)
    with_endpoint: bool = _param(
        True,
        "07 08 11 20 24",
        "elect one writer, and deploy the writer and reader endpoints; false: every member accepts writes, so locks no longer exclude each other",
    )
    with_notebooks: list[Annotated[int, Field(ge=40, le=89)]] = _param(
        [], "00", "your own notebooks to include in every run and verification, such as [40, 41]"
    )
    endpoint_writer_port: int = _param(
        0,
        "01 03 05 07 08 09 14 20 30",
        "port for write connections, which every node forwards to the one member that accepts writes; 0: reachable only on the overlay network",
        ge=0,
        le=65535,
    )
    endpoint_reader_port: int = _param(
        0,
        "01 03 05 07 08 09 20 30",
        "port for read connections, which every node forwards to a read-only member, or to the writer if no other is Synced; 0: reachable only on the overlay network",
        ge=0,
        le=65535,
    )
    use_seconds: int = _param(10, "09", "run time of the sample application, in seconds", ge=1, le=3600)
    use_connections: int = _param(
        4,
        "09 30",
        "number of the sample application's write connections; it opens half as many read connections",
        ge=1,
        le=64,
    )
    use_route: Literal["endpoint", "consul"] = _param(
        "endpoint", "09 30", "how the sample application connects: through the endpoint, or to Consul's names"
    )
    use_keep: bool = _param(False, "09", "keep the sample application's tables after it exits")
    drill_fault: Literal[
        "switch",
        "stop",
        "kill",
        "kill-reader",
        "pause",
        "two",
        "all",
        "machine",
        "power",
        "staggered",
        "cut",
        "deaf",
        "mute",
        "flap",
        "leader",
        "consul",
        "consul-leader",
        "disk",
        "disk-reader",
        "hung-disk",
        "hung-server",
        "hung-agent",
        "hung-proxy",
        "dump",
        "handover",
        "read-lock",
        "definer",
        "outvoted",
        "cpu",
        "joiner",
        "donor",
        "schema",
        "big",
    ] = _param("kill", "30", "fault to inject into the lab while the sample application runs")
    drill_seed: int = _param(1, "30", "random seed for the fault's start time, target and duration", ge=0)
    with_watch: bool = _param(
        None,
        "24 29",
        "deploy monitoring and alerts (adds notebook 24 to every run); default: true, except in a lab",
        validate_default=True,
    )
    watch_interval: int = _param(10, "24", "Prometheus scrape interval, in seconds", ge=1, le=60)
    watch_alert_for: int = _param(
        30, "24", "time that a problem must last before its alert fires, in seconds", ge=0, le=3600
    )
    alert_email: list[Email] = _param(
        [], "24", "email addresses that receive alerts; the first is also used as the sender"
    )
    alert_smtp: SmtpServer = _param("", "24", "mail server for alerts, as [USER@]HOST:PORT")
    alert_smtp_password: SuppliedSecret = _param("", "24", "password of the user in alert_smtp: env:NAME or file:PATH")
    alert_smtp_tls: bool = _param(True, "24", "require TLS from the mail server")
    alert_ca_file: LocalPath = _param(
        "", "24", "additional CA certificate to trust for mail, webhook and heartbeat servers"
    )
    alert_webhook: UrlOrSecret = _param(
        "", "24", "URL that receives alerts in Alertmanager's JSON format; also accepts env:NAME or file:PATH"
    )
    alert_heartbeat: UrlOrSecret = _param(
        "",
        "24",
        "URL that is called every minute while alerting works; also accepts env:NAME or file:PATH",
    )
    on_finish: HookTarget = _param(
        "",
        "",
        "program or webhook URL that receives a JSON summary after each command-line run; env:NAME or file:PATH can supply the URL",
    )
    on_failure: HookTarget = _param("", "", "like on_finish, but called only when a run does not succeed")
    runs_store: StoreAddress = _param("", "", "optional URL to copy run records to, such as s3://BUCKET/runs")
    undo_storage: bool = _param(
        False,
        "90",
        "when destroying the cluster, also remove the second disk's mount, fstab entry, volumes and partition table",
    )
    undo_packages: Literal["always", "never", "auto"] = _param(
        "auto",
        "90",
        "whether destroy removes the packages that swarmbook installed: always, never, or auto (only on your own hosts); a package is kept if another package depends on it",
    )
    confirm: Confirmation = _param(
        "",
        "01 02 14 15 16 21 23 25 27 28 29 90 91",
        "word that confirms a costly or destructive step: ORDER (notebook 01), DESTROY (02, 14, 15, 16, 90), CANCEL (21, 23, 91), LOSE followed by the number of lost transactions (25), RESTORE (27), PROMOTE (14, 28), REPLACE (29)",
    )

    @field_validator("mariadb_binlog_days")
    @classmethod
    def _require_binlogs_on_stock_server(cls, days: int, info: ValidationInfo) -> int:
        # Without binary logs, the stock server replicates the rows of a statement that fails inside a transaction.
        return days if info.data.get("mariadb_corrections", True) else max(days, 1)

    @field_validator("certificate_renew_days", mode="before")
    @classmethod
    def _derive_renewal(cls, days: object, info: ValidationInfo) -> object:
        if days is not None:
            return days
        return 180 if info.data.get("certificate_days", 0) > 365 else 30

    @field_validator("with_watch", mode="before")
    @classmethod
    def _monitor_real_hosts(cls, enabled: object, info: ValidationInfo) -> object:
        return info.data.get("provider") != "lab" if enabled is None else enabled

    def schedules_backups(self) -> bool:
        """Tell whether a backup scheduler runs beside each member."""
        return self.with_backups is not False

    def schedules_to_repository(self) -> bool:
        """Tell whether the schedulers use ``backup_repository`` instead of the nodes' own disks."""
        return bool(self.with_backups and (self.backup_repository or self.backup_node_repository))

    def restores_another_cluster(self) -> bool:
        """Tell whether a restore uses the backups of a cluster other than this one."""
        return self.restore_cluster not in ("", self.cluster)

    def managers(self) -> list[str]:
        """Return the nodes that are swarm managers: the first ``swarm_managers`` of ``nodes``."""
        return self.nodes[: self.swarm_managers]

    def members(self) -> list[str]:
        """Return the nodes that run a Galera member, starting with the one that bootstraps the cluster."""
        return list(self.galera_nodes or self.nodes)

    def names(self) -> list[str]:
        """Return the names of the cluster's components. They are displayed everywhere, so no secret may equal one."""
        fields = type(self).model_fields
        return [
            *self.nodes,
            *self.without,
            *self.mariadb_databases,
            *(entry.partition("=")[0] for entry in self.mariadb_users),
            self.cluster,
            self.overlay_network,
            self.mariadb_cluster_name,
            self.mariadb_database,
            self.mariadb_user,
            self.mariadb_admin,
            *fields,
        ]

    def subnets(self) -> dict[str, str]:
        """Return the ranges from which containers get their addresses, by parameter."""
        return {"overlay_subnet": self.overlay_subnet, "swarm_address_pool": self.swarm_address_pool}

    def has_firewall(self) -> bool:
        """Tell whether the nodes get swarmbook's firewall."""
        return self.firewall == "always" or (self.firewall == "auto" and self.provider != "lab")

    def packages_go(self) -> bool:
        """Tell whether phase 90 removes the packages that swarmbook installed."""
        return self.undo_packages == "always" or (self.undo_packages == "auto" and self.provider == "generic")

    def view(self, phase: str) -> Params:
        """Return a view of the parameters for one phase.

        For a built-in phase, reading a parameter that its notebook does not declare raises ``AttributeError``. Other
        phases can read all parameters. The view is typed as :class:`Params`, but is a proxy.
        """
        readable = phase_params(phase) if phase in PHASES else Params.model_fields
        return cast("Params", PhaseView(self, phase, readable))


def phase_params(phase: str) -> list[str]:
    """List the names of the parameters that a phase's notebook declares, in order."""
    return [name for name, field in Params.model_fields.items() if phase in field.json_schema_extra["phases"]]  # type: ignore[index,operator]
