r"""The validation pattern and description for each type of string parameter.

No pattern admits a newline, or a character that is special to a terminal. Only a local path, also after ``file:``, may
contain the characters that are special to a shell, SQL or YAML. All values are quoted wherever they are used.
pydantic evaluates the patterns with Rust's regular expressions, in which
``$`` matches only at the end of the text, and not before a final newline as in Python.
"""

import re
import unicodedata
from typing import Annotated, Any, Literal

from pydantic import BeforeValidator, Field, StringConstraints

from swarmbook.base.secrets import REFERENCE_PATTERN
from swarmbook.model.pitr import TARGET_PATTERN

#: The description of each pattern, for error messages.
DESCRIPTIONS: dict[str, str] = {}


def string_constraints(pattern: str, description: str, max_length: int = 255) -> Any:
    """Return the pydantic constraints for a type of string parameter.

    Args:
        pattern: A pattern for the whole value, from ``^`` to ``$``.
        description: The expected value in words. It follows "not" in error messages.
        max_length: The maximum number of characters.
    """
    DESCRIPTIONS[pattern] = description
    return StringConstraints(pattern=pattern, max_length=max_length)


def suggest_node_name(text: str) -> str:
    """Derive a valid node name from a host name: DB_1.example.com becomes db-1."""
    # Keep an IP address whole, and shorten a host name to its first label.
    short = text if re.fullmatch(r"[0-9]+(\.[0-9]+){3}", text) else text.partition(".")[0]
    short = "".join(each for each in unicodedata.normalize("NFKD", short) if not unicodedata.combining(each))
    label = re.sub("[^a-z0-9-]+", "-", short.lower()).strip("-")
    if not label[:1].isalpha():
        label = f"n{label}"
    return (label if len(label) > 1 else f"{label}1")[:32].rstrip("-")


_DNS_LABEL = "[A-Za-z0-9_]([A-Za-z0-9_-]*[A-Za-z0-9_])?"
_LOGIN = r"([A-Za-z_][A-Za-z0-9_.-]*@)?(\[[0-9a-fA-F:]+\]|[A-Za-z0-9][A-Za-z0-9._-]*)(:[0-9]{1,5})?"
_HOST_NAME = "[A-Za-z0-9][A-Za-z0-9._-]*"
_HOST = rf"({_HOST_NAME}|\[[0-9a-fA-F:]+\])"
_HOST_AND_PORT = f"{_HOST}(:[0-9]{{1,5}})?"
_SFTP_USER = "[A-Za-z0-9_][A-Za-z0-9_.-]*@"
#: Excludes @, so that a URL with a password (user:password@host) cannot match as a path.
_URL_PATH_CHARACTER = "[A-Za-z0-9._~%+=,/-]"
_LOGIN_SYNTAX = "[USER@]ADDRESS[:PORT]"
#: The name of a database or a table. It may have single spaces between words.
_IDENTIFIER = r"[\p{L}\p{N}_]( ?[\p{L}\p{M}\p{N}_.-])*"
_DATABASE_NAME_SYNTAX = "a database name of letters, digits, spaces and _ . -"
#: The name of a database user. It is ASCII, because it also appears in file names and certificates.
USER_PATTERN = "[A-Za-z0-9_][A-Za-z0-9_.-]{0,31}"
_USER_NAME_SYNTAX = "a user name of ASCII letters, digits and _ . -"

Name = Annotated[
    str,
    string_constraints("^[a-z][a-z0-9-]{0,30}[a-z0-9]$", "a name of 2 to 32 lowercase letters, digits and hyphens", 32),
]
OptionalName = Annotated[
    str,
    string_constraints(
        "^([a-z][a-z0-9-]{0,30}[a-z0-9])?$", "a name of 2 to 32 lowercase letters, digits and hyphens, or empty", 32
    ),
]
Port = Annotated[int, Field(ge=1, le=65535)]
Size = Annotated[str, string_constraints("^[1-9][0-9]*[kKmMgG]$", "a size such as 10m or 2G", 20)]
Address = Annotated[str, string_constraints("^([0-9a-fA-F:.]+)?$", "an address such as 9.9.9.9, or empty", 45)]
Network = Annotated[
    str, string_constraints(r"^[0-9]{1,3}(\.[0-9]{1,3}){3}/[0-9]{1,2}$", "an IPv4 network such as 10.200.0.0/24", 18)
]
HostEntry = Annotated[str, string_constraints(rf"^[a-z][a-z0-9-]*={_LOGIN}$", f"NAME={_LOGIN_SYNTAX}", 400)]
HostLogin = Annotated[str, string_constraints(rf"^({_LOGIN})?$", f"{_LOGIN_SYNTAX}, or empty", 400)]
AddressEntry = Annotated[
    str, string_constraints("^[a-z][a-z0-9-]*=[0-9.]+$", "NAME=ADDRESS, such as sw1=10.0.0.11", 50)
]
#: A path on this computer. It may contain any printable character, so it must be quoted in every command.
LocalPath = Annotated[
    str,
    string_constraints(
        r"^([^\p{C}\p{Zl}\p{Zp}-][^\p{C}\p{Zl}\p{Zp}]*)?$",
        "a path of printable characters that does not start with -",
        4096,
    ),
]
#: A restic repository address, without credentials. restic reads those from its environment.
Repository = Annotated[
    str,
    string_constraints(
        rf"^(sftp:({_SFTP_USER})?{_HOST_NAME}:{_URL_PATH_CHARACTER}+|sftp://({_SFTP_USER})?{_HOST_AND_PORT}/{_URL_PATH_CHARACTER}+"
        rf"|rest:https?://{_HOST_AND_PORT}(/{_URL_PATH_CHARACTER}*)?|s3:(https?://)?{_HOST_AND_PORT}/{_URL_PATH_CHARACTER}+"
        r"|[\p{L}\p{N}_./~][\p{L}\p{M}\p{N}_./~@%+,= -]*)?$",
        "a local directory, sftp:[USER@]HOST:PATH, rest:URL or s3:URL/BUCKET without credentials, or empty",
        1024,
    ),
]
#: An fsspec URL, without credentials. Each store reads those from its usual configuration.
StoreAddress = Annotated[
    str,
    string_constraints(
        r"^([a-z][a-z0-9+]*://([A-Za-z0-9_][A-Za-z0-9._-]*@)?[A-Za-z0-9.-]*(:[0-9]{1,5})?(/[A-Za-z0-9._~/-]*)?)?$",
        "an address without credentials, such as s3://BUCKET/runs or sftp://USER@HOST/runs, or empty",
        1024,
    ),
]
RetentionPolicy = Annotated[
    str,
    string_constraints(
        "^([1-9][0-9]{0,3} (last|hourly|daily|weekly|monthly|yearly)(, ?[1-9][0-9]{0,3} (last|hourly|daily|weekly|monthly|yearly)){0,5})?$",
        "a retention policy such as 7 daily, 4 weekly, or empty",
        120,
    ),
]
SnapshotId = Annotated[
    str, string_constraints("^(latest|[0-9a-f]{8,64})?$", "latest, the id of a snapshot, or empty", 64)
]
RestoreLocation = Annotated[
    str,
    string_constraints(
        "^(backup_repository|[a-z][a-z0-9-]{0,30}[a-z0-9])?$", "the name of a node, backup_repository, or empty", 32
    ),
]
SetAsideDirectory = Annotated[
    str,
    string_constraints(
        "^([a-z][a-z0-9-]{0,30}[a-z0-9]/forked-[A-Za-z0-9_.:-]*)?$",
        "a node and a directory, such as sw3/forked-20261226T102000Z, or empty",
        200,
    ),
]
RestoreTarget = Annotated[
    str,
    string_constraints(
        f"^{TARGET_PATTERN}?$",
        "a time such as 2026-11-28 14:03:07 (UTC) or 2026-11-28T15:03:07+01:00, a GTID such as 41234-41234-812, latest, or empty",
        100,
    ),
]
ConsulVersion = Annotated[
    str,
    string_constraints(
        r"^((1\.22|2\.[1-9]?[0-9])\.[1-9]?[0-9])?$", "a Consul version such as 2.1.0 (1.22.0 or later), or empty", 8
    ),
]
SecretReference = Annotated[
    str, string_constraints(REFERENCE_PATTERN, "a reference: generate, env:NAME or file:PATH", 4096)
]
#: An absolute path on a node, without `..` or characters that are special to mount, sed or a shell.
HostFolder = Annotated[
    str,
    string_constraints(
        r"^((/[A-Za-z0-9_-][A-Za-z0-9_.-]*)+/?)?$", "an absolute path such as /srv/mariadb, or empty", 1024
    ),
]
DiskDevice = Annotated[
    str,
    string_constraints(r"^(auto|/dev(/[A-Za-z0-9_][A-Za-z0-9_.:@+=%-]*)+)$", "auto, or a device such as /dev/sdb", 255),
]
Image = Annotated[
    str,
    string_constraints(r"^[A-Za-z0-9][A-Za-z0-9._-]*(:[0-9]+)?(/[A-Za-z0-9][A-Za-z0-9._-]*)*(:[A-Za-z0-9_][A-Za-z0-9._-]*)?(@sha256:[0-9a-f]{64})?$",
         "the name of an image, such as debian:trixie-slim", 400),
]  # fmt: skip
#: A package name. It may not end with a hyphen, which apt treats as a removal, or start with one, which apt treats as
#: an option.
Package = Annotated[
    str, string_constraints("^[A-Za-z0-9]([A-Za-z0-9+._-]*[A-Za-z0-9+])?$", "the name of a package", 128)
]
Domain = Annotated[
    str, string_constraints(rf"^({_DNS_LABEL}(\.{_DNS_LABEL})*)?$", "a domain such as service.consul, or empty", 253)
]
CloudDomain = Annotated[
    str,
    string_constraints(
        r"^([a-z0-9]([a-z0-9-]*[a-z0-9])?(\.[a-z0-9]([a-z0-9-]*[a-z0-9])?)+)?$",
        "a domain such as example.com, or empty",
        253,
    ),
]
SoftLayerEndpoint = Annotated[
    str,
    string_constraints(
        r"^(rehearsal|https?://([A-Za-z0-9.-]+|\[[0-9a-fA-F:]+\])(:[0-9]{1,5})?(/[A-Za-z0-9._~/-]*)?)?$",
        "a URL such as https://api.softlayer.com/xmlrpc/v3.1/, rehearsal, or empty",
        1024,
    ),
]
#: A local program or a webhook that receives the outcome of a run. A path has no colon before its first slash, so
#: that a URL with a password cannot match as a path.
HookTarget = Annotated[
    str,
    string_constraints(
        r"^(https?://([A-Za-z0-9.-]+|\[[0-9a-fA-F:]+\])(:[0-9]{1,5})?(/[A-Za-z0-9._~%+=@:/-]*)?|env:[A-Za-z_][A-Za-z0-9_]*"
        r"|file:[^\p{C}\p{Zl}\p{Zp}]+|([^\p{C}\p{Zl}\p{Zp}:/-][^\p{C}\p{Zl}\p{Zp}:/]*)?(/[^\p{C}\p{Zl}\p{Zp}]*)?)$",
        "a program's path, a URL, env:NAME or file:PATH of a URL, or empty",
        4096,
    ),
]
#: A service's URL, without credentials.
ServiceUrl = Annotated[
    str,
    string_constraints(
        r"^(https?://([A-Za-z0-9.-]+|\[[0-9a-fA-F:]+\])(:[0-9]{1,5})?(/[A-Za-z0-9._~/-]*)?)?$",
        "a URL such as https://ec2.eu-central-1.amazonaws.com, or empty",
        1024,
    ),
]
_ENV_OR_FILE = r"env:[A-Za-z_][A-Za-z0-9_]*|file:[^\p{C}\p{Zl}\p{Zp}]+"
SuppliedSecret = Annotated[
    str, string_constraints(f"^({_ENV_OR_FILE})?$", "a reference: env:NAME or file:PATH, or empty", 4096)
]
UrlOrSecret = Annotated[
    str,
    string_constraints(
        rf"^(https?://{_HOST_AND_PORT}(/({_URL_PATH_CHARACTER}|[@:])*)?|{_ENV_OR_FILE})?$",
        "a URL without credentials or a query, env:NAME or file:PATH of any URL, or empty",
        4096,
    ),
]
Email = Annotated[
    str, string_constraints("^[A-Za-z0-9_][A-Za-z0-9._%+=-]*@[A-Za-z0-9][A-Za-z0-9.-]*$", "an email address")
]
SmtpServer = Annotated[
    str,
    string_constraints(
        f"^(([A-Za-z0-9_][A-Za-z0-9._%+=/@-]*@)?{_HOST}:[0-9]{{1,5}})?$",
        "[USER@]HOST:PORT, such as smtp.example.com:587, or empty",
    ),
]
DatabaseOrTable = Annotated[
    str, string_constraints(rf"^({_IDENTIFIER}(\.{_IDENTIFIER})?)?$", "DATABASE, DATABASE.TABLE, or empty", 129)
]
MachineImage = Annotated[
    str,
    string_constraints(
        "^(ami-[0-9a-f]{8,17}|debian-[0-9]{2})?$", "debian-13, or an image ID such as ami-0123456789abcdef0", 21
    ),
]
OptionalSubnetId = Annotated[
    str,
    string_constraints(
        "^(subnet-[0-9a-f]{8,17})?$", "the id of a subnet such as subnet-0123456789abcdef0, or empty", 24
    ),
]
SubnetId = Annotated[
    str, string_constraints("^subnet-[0-9a-f]{8,17}$", "the id of a subnet such as subnet-0123456789abcdef0", 24)
]
SecurityGroup = Annotated[
    str, string_constraints("^sg-[0-9a-f]{8,17}$", "the id of a security group such as sg-0123456789abcdef0", 20)
]
MachineType = Annotated[
    str, string_constraints(r"^[a-z][a-z0-9-]*\.[a-z0-9-]+$", "an instance type such as t3.medium", 40)
]
SystemUser = Annotated[str, string_constraints("^[a-z_][a-z0-9_-]*$", "a system user name such as admin", 32)]
OsReferenceCode = Annotated[str, string_constraints("^[A-Za-z0-9_]+$", "a reference code such as UBUNTU_22_64", 64)]
SshKeyLabel = Annotated[
    str,
    string_constraints("^([A-Za-z0-9_.@][A-Za-z0-9_.@-]*)?$", "a label of letters, digits and _ . @ -, or empty", 128),
]
OptionalDatabaseName = Annotated[
    str, string_constraints(f"^({_IDENTIFIER})?$", f"{_DATABASE_NAME_SYNTAX}, or empty", 64)
]
Table = Annotated[str, string_constraints(rf"^{_IDENTIFIER}\.{_IDENTIFIER}$", "a table as DATABASE.TABLE", 129)]
Setting = Annotated[
    str,
    string_constraints(
        r"^([A-Za-z][A-Za-z0-9_-]{0,63}=[A-Za-z0-9_./:,%+@= -]{0,1000}|wsrep[-_]provider[-_]options=[A-Za-z0-9_.;= ]{0,1000}|file:[^\p{C}\p{Zl}\p{Zp}]+)$",
        "a setting such as max_connections=500, or file:my.cnf",
        4096,
    ),
]
OptionalUserName = Annotated[str, string_constraints(f"^({USER_PATTERN})?$", f"{_USER_NAME_SYNTAX}, or empty", 32)]
DatabaseName = Annotated[str, string_constraints(f"^{_IDENTIFIER}$", _DATABASE_NAME_SYNTAX, 64)]
UserName = Annotated[str, string_constraints(f"^{USER_PATTERN}$", _USER_NAME_SYNTAX, 32)]
DeclaredUser = Annotated[
    str,
    string_constraints(
        f"^{USER_PATTERN}(={REFERENCE_PATTERN[1:-1]})?$", "a user name, NAME=env:VARIABLE or NAME=file:PATH", 4096
    ),
]
Grant = Annotated[
    str,
    string_constraints(
        f"^[A-Za-z][A-Za-z, ]* (on|ON) {_IDENTIFIER} (to|TO) {USER_PATTERN}$",
        "a grant such as SELECT, INSERT on shop to report (in quotes if the list is in brackets)",
        400,
    ),
]
#: A MariaDB release series, such as "11.8". YAML reads the value as a number unless it is quoted.
MariadbSeries = Annotated[
    Literal["11.8", "10.11"], BeforeValidator(lambda value: str(value) if isinstance(value, float) else value)
]
#: The credentials that can be rotated; see :data:`swarmbook.model.phases.ROTATIONS`.
RotationItem = Literal[
    "all",
    "engine",
    "consul",
    "replication",
    "database",
    "swarm",
    "gossip-key",
    "consul-tokens",
    "password",
    "watch-password",
    "backup-account",
    "join-tokens",
    "unlock-key",
]
Confirmation = Annotated[
    str, string_constraints("^([A-Za-z]+( [A-Za-z0-9]+)?)?$", "a confirmation such as DESTROY or LOSE 3, or empty", 40)
]
DatabaseLogin = Annotated[
    str,
    string_constraints(
        "^[A-Za-z0-9_][A-Za-z0-9_.-]*@[A-Za-z0-9][A-Za-z0-9._-]*(:[0-9]{1,5})?$", "USER@HOST or USER@HOST:PORT"
    ),
]
#: The only parameter type that allows quotes. The value is sent to the database server as SQL, and is quoted wherever
#: else it is used.
Sql = Annotated[str, string_constraints(r"^[\P{C}\n\t]*$", "SQL without control characters", 10_000)]
