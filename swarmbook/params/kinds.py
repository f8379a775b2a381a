r"""The pattern and description of each kind of string parameter.

No pattern lets in what a shell, SQL, YAML or a terminal would take for more than a text, and none lets in a second
line. Texts are quoted wherever they go all the same; this is the first of two walls. The patterns are pydantic's, of
Rust's regular expressions: there ``$`` is the end of the text, and not, as in Python, also the place before a newline
at its end.
"""

from __future__ import annotations

import re
from typing import Annotated, Any, Literal

from pydantic import BeforeValidator, Field, StringConstraints

from swarmbook.base.secrets import REFERENCE
from swarmbook.model.pitr import PATTERN as MOMENT

#: What is wanted, by the pattern that says so to a program.
WORDS: dict[str, str] = {}


def kind(pattern: str, words: str, most: int = 255) -> Any:
    """Return the constraints of a kind of text.

    Args:
        pattern: Of the whole text, from ``^`` to ``$``.
        words: What is wanted, for a person: goes on after "not".
        most: Characters at most.
    """
    WORDS[pattern] = words
    return StringConstraints(pattern=pattern, max_length=most)


def near_name(text: str) -> str:
    """Return the name that a node may have in the parameters, for one that its owner gave it: DB_1.example.com is db-1."""
    short = text if re.fullmatch(r"[0-9]+(\.[0-9]+){3}", text) else text.partition(".")[0]  # an address stays whole
    label = re.sub("[^a-z0-9-]+", "-", short.lower()).strip("-")
    if not label[:1].isalpha():
        label = f"n{label}"
    return (label if len(label) > 1 else f"{label}1")[:32].rstrip("-")


_LABEL = "[A-Za-z0-9_]([A-Za-z0-9_-]*[A-Za-z0-9_])?"
_LOGIN = r"([A-Za-z_][A-Za-z0-9_.-]*@)?(\[[0-9a-fA-F:]+\]|[A-Za-z0-9][A-Za-z0-9._-]*)(:[0-9]{1,5})?"
_WANTED_LOGIN = "[USER@]ADDRESS[:PORT]"

Name = Annotated[
    str, kind("^[a-z][a-z0-9-]{0,30}[a-z0-9]$", "a name of 2 to 32 lowercase letters, digits and hyphens", 32)
]
NameOrNone = Annotated[
    str,
    kind("^([a-z][a-z0-9-]{0,30}[a-z0-9])?$", "a name of 2 to 32 lowercase letters, digits and hyphens, or empty", 32),
]
Port = Annotated[int, Field(ge=1, le=65535)]
Size = Annotated[str, kind("^[1-9][0-9]*[kKmMgG]$", "a size such as 10m or 2G", 20)]
Address = Annotated[str, kind("^([0-9a-fA-F:.]+)?$", "an address such as 9.9.9.9, or empty", 45)]
Network = Annotated[str, kind(r"^[0-9]{1,3}(\.[0-9]{1,3}){3}/[0-9]{1,2}$", "an IPv4 network such as 10.200.0.0/24", 18)]
HostEntry = Annotated[str, kind(rf"^[a-z][a-z0-9-]*={_LOGIN}$", f"NAME={_WANTED_LOGIN}", 400)]
HostLogin = Annotated[str, kind(rf"^({_LOGIN})?$", f"{_WANTED_LOGIN}, or empty", 400)]
AddressEntry = Annotated[str, kind("^[a-z][a-z0-9-]*=[0-9.]+$", "NAME=ADDRESS, such as sw1=10.0.0.11", 50)]
#: Of this computer: letters of any language, and no character that a shell takes for more than itself.
LocalPath = Annotated[
    str,
    kind(
        r"^([\p{L}\p{N}_./~][\p{L}\p{M}\p{N}_./~@%+,:= -]*)?$",
        "a path of letters, digits, spaces and _ . / ~ @ % + , : = -",
        4096,
    ),
]
#: As restic names it; credentials of a place come from restic's own environment, so none may stand in its address.
Repository = Annotated[
    str,
    kind(
        r"^(sftp:([A-Za-z_][A-Za-z0-9_.-]*@)?[A-Za-z0-9][A-Za-z0-9.-]*:[A-Za-z0-9_./~-]+|rest:https?://[A-Za-z0-9][A-Za-z0-9.-]*(:[0-9]{1,5})?(/[A-Za-z0-9._~/-]*)?|s3:(https?://)?[A-Za-z0-9][A-Za-z0-9.-]*(:[0-9]{1,5})?(/[A-Za-z0-9._~/-]+)|[\p{L}\p{N}_./~][\p{L}\p{M}\p{N}_./~@%+,= -]*)?$",
        "a local directory, sftp:[USER@]HOST:PATH, rest:URL or s3:URL/BUCKET without credentials, or empty",
        1024,
    ),
]
#: As fsspec names it; credentials come from where each kind of store has them, so none may stand in its address.
StoreAddress = Annotated[
    str,
    kind(
        r"^([a-z][a-z0-9+]*://([A-Za-z0-9_][A-Za-z0-9._-]*@)?[A-Za-z0-9.-]*(:[0-9]{1,5})?(/[A-Za-z0-9._~/-]*)?)?$",
        "an address without credentials, such as s3://BUCKET/runs or sftp://USER@HOST/runs, or empty",
        1024,
    ),
]
Kept = Annotated[
    str,
    kind(
        "^([1-9][0-9]{0,3} (last|hourly|daily|weekly|monthly|yearly)(, [1-9][0-9]{0,3} (last|hourly|daily|weekly|monthly|yearly)){0,5})?$",
        "a retention policy such as 7 daily, 4 weekly, or empty",
        120,
    ),
]
SnapshotId = Annotated[str, kind("^(latest|[0-9a-f]{8,64})$", "latest, or the id of a snapshot", 64)]
#: The target of a point-in-time restore.
Moment = Annotated[
    str,
    kind(
        f"^{MOMENT}?$",
        "a time such as 2026-11-28 14:03:07 (UTC) or 2026-11-28T15:03:07+01:00, a GTID such as 41234-41234-812, or empty",
        100,
    ),
]
ConsulVersion = Annotated[
    str,
    kind(r"^((1\.22|2\.[1-9]?[0-9])\.[1-9]?[0-9])?$", "a Consul version such as 2.0.4 (1.22.0 or later), or empty", 8),
]
SecretReference = Annotated[str, kind(REFERENCE, "a reference: generate, env:NAME or file:PATH", 4096)]
#: Of a node: absolute, without `..`, and nothing in it that mount, sed or a shell would see.
HostFolder = Annotated[
    str,
    kind(r"^((/[A-Za-z0-9_-][A-Za-z0-9_.-]*)+/?)?$", "an absolute path such as /srv/mariadb, or empty", 1024),
]
DiskDevice = Annotated[
    str,
    kind(r"^(auto|/dev(/[A-Za-z0-9_][A-Za-z0-9_.:@+=%-]*)+)$", "auto, or a device such as /dev/sdb", 255),
]
Image = Annotated[
    str,
    kind(r"^[A-Za-z0-9][A-Za-z0-9._-]*(:[0-9]+)?(/[A-Za-z0-9][A-Za-z0-9._-]*)*(:[A-Za-z0-9_][A-Za-z0-9._-]*)?(@sha256:[0-9a-f]{64})?$",
         "the name of an image, such as debian:trixie-slim", 400),
]  # fmt: skip
#: A hyphen at the end would have apt remove the package, one at the beginning be an option.
Package = Annotated[str, kind("^[A-Za-z0-9]([A-Za-z0-9+._-]*[A-Za-z0-9+])?$", "the name of a package", 128)]
Domain = Annotated[str, kind(rf"^({_LABEL}(\.{_LABEL})*)?$", "a domain such as service.consul, or empty", 253)]
RentedDomain = Annotated[
    str,
    kind(
        r"^([a-z0-9]([a-z0-9-]*[a-z0-9])?(\.[a-z0-9]([a-z0-9-]*[a-z0-9])?)+)?$",
        "a domain such as example.com, or empty",
        253,
    ),
]
Endpoint = Annotated[
    str,
    kind(
        r"^(rehearsal|https?://([A-Za-z0-9.-]+|\[[0-9a-fA-F:]+\])(:[0-9]{1,5})?(/[A-Za-z0-9._~/-]*)?)?$",
        "a URL such as https://api.softlayer.com/xmlrpc/v3.1/, rehearsal, or empty",
        1024,
    ),
]
#: Of this computer, or of a service: who hears how a run ended.
HookTarget = Annotated[
    str,
    kind(
        r"^(https?://([A-Za-z0-9.-]+|\[[0-9a-fA-F:]+\])(:[0-9]{1,5})?(/[A-Za-z0-9._~%+=@:/-]*)?|env:[A-Za-z_][A-Za-z0-9_]*|(file:)?[\p{L}\p{N}_./~][\p{L}\p{M}\p{N}_./~@%+,= -]*)?$",
        "a program's path, a URL, env:NAME or file:PATH of a URL, or empty",
        4096,
    ),
]
#: Without credentials; each service has a kind of its own for more than that.
ServiceUrl = Annotated[
    str,
    kind(
        r"^(https?://([A-Za-z0-9.-]+|\[[0-9a-fA-F:]+\])(:[0-9]{1,5})?(/[A-Za-z0-9._~/-]*)?)?$",
        "a URL such as https://ec2.eu-central-1.amazonaws.com, or empty",
        1024,
    ),
]
_GIVEN = r"env:[A-Za-z_][A-Za-z0-9_]*|file:[\p{L}\p{N}_./~][\p{L}\p{M}\p{N}_./~@%+,:= -]*"
GivenSecret = Annotated[str, kind(f"^({_GIVEN})?$", "a reference: env:NAME or file:PATH, or empty", 4096)]
UrlOrSecret = Annotated[
    str,
    kind(
        rf"^(https?://[A-Za-z0-9.-]+(:[0-9]{{1,5}})?(/[A-Za-z0-9._~/-]*)?|{_GIVEN})?$",
        "a URL without credentials, env:NAME or file:PATH of a URL, or empty",
        4096,
    ),
]
Email = Annotated[str, kind("^[A-Za-z0-9][A-Za-z0-9._%+-]*@[A-Za-z0-9][A-Za-z0-9.-]*$", "an email address")]
SmtpServer = Annotated[
    str,
    kind(
        "^(([A-Za-z0-9][A-Za-z0-9._%+@-]*@)?[A-Za-z0-9][A-Za-z0-9.-]*:[0-9]{1,5})?$",
        "[USER@]HOST:PORT, such as smtp.example.com:587, or empty",
    ),
]
DatabaseOrTable = Annotated[
    str,
    kind(
        r"^([A-Za-z0-9_][A-Za-z0-9_-]{0,63}(\.[A-Za-z0-9_][A-Za-z0-9_-]{0,63})?)?$",
        "DATABASE, DATABASE.TABLE, or empty",
        129,
    ),
]
MachineImage = Annotated[str, kind("^(ami-[0-9a-f]{8,17})?$", "the id of an image such as ami-0123456789abcdef0", 21)]
Subnet = Annotated[
    str, kind("^(subnet-[0-9a-f]{8,17})?$", "the id of a subnet such as subnet-0123456789abcdef0, or empty", 24)
]
SubnetId = Annotated[str, kind("^subnet-[0-9a-f]{8,17}$", "the id of a subnet such as subnet-0123456789abcdef0", 24)]
SecurityGroup = Annotated[
    str, kind("^sg-[0-9a-f]{8,17}$", "the id of a security group such as sg-0123456789abcdef0", 20)
]
MachineType = Annotated[str, kind(r"^[a-z][a-z0-9-]*\.[a-z0-9-]+$", "an instance type such as t3.medium", 40)]
SystemUser = Annotated[str, kind("^[a-z_][a-z0-9_-]*$", "a system user name such as admin", 32)]
SystemCode = Annotated[str, kind("^[A-Za-z0-9_]+$", "a reference code such as UBUNTU_22_64", 64)]
Label = Annotated[
    str, kind("^([A-Za-z0-9_.@][A-Za-z0-9_.@-]*)?$", "a label of letters, digits and _ . @ -, or empty", 128)
]
Database = Annotated[
    str, kind("^([A-Za-z][A-Za-z0-9_]{0,63})?$", "a database name of letters, digits and underscores, or empty", 64)
]
#: As a server lists it; what its own words for a table may hold besides is rare.
Table = Annotated[
    str, kind(r"^[A-Za-z0-9_][A-Za-z0-9_-]{0,63}\.[A-Za-z0-9_][A-Za-z0-9_-]{0,63}$", "a table as DATABASE.TABLE", 129)
]
Setting = Annotated[
    str,
    kind(
        r"^([A-Za-z][A-Za-z0-9_-]{0,63}=[A-Za-z0-9_./:,%+@= -]{0,1000}|wsrep[-_]provider[-_]options=[A-Za-z0-9_.;= ]{0,1000}|file:[\p{L}\p{N}_./~][\p{L}\p{M}\p{N}_./~@%+,:= -]*)$",
        "a setting such as max_connections=500, or file:my.cnf",
        4096,
    ),
]
User = Annotated[
    str, kind("^([a-z][a-z0-9_]{0,31})?$", "a user name of lowercase letters, digits and underscores, or empty", 32)
]
DatabaseName = Annotated[
    str, kind("^[A-Za-z][A-Za-z0-9_]{0,63}$", "a database name of letters, digits and underscores", 64)
]
_USER = "[a-z][a-z0-9_]{0,31}"
UserName = Annotated[str, kind(f"^{_USER}$", "a user name of lowercase letters, digits and underscores", 32)]
DeclaredUser = Annotated[
    str, kind(f"^{_USER}(={REFERENCE[1:-1]})?$", "a lowercase user name, NAME=env:VARIABLE or NAME=file:PATH", 4096)
]
Grant = Annotated[
    str,
    kind(
        f"^[A-Za-z][A-Za-z, ]* (on|ON) [A-Za-z][A-Za-z0-9_]{{0,63}} (to|TO) {_USER}$",
        "a grant such as SELECT, INSERT on shop to report (in quotes if the list is in brackets)",
        400,
    ),
]
#: What can be replaced; see :data:`swarmbook.model.phases.ROTATIONS`.
#: YAML takes what is not quoted for a number.
Series = Annotated[
    Literal["11.8", "10.11"], BeforeValidator(lambda value: str(value) if isinstance(value, float) else value)
]
Rotates = Literal[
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
    "join-tokens",
    "unlock-key",
]
Word = Annotated[str, kind("^([A-Za-z]+( [A-Za-z0-9]+)?)?$", "a confirmation such as DESTROY or LOSE 3, or empty", 40)]
