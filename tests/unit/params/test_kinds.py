"""String parameters reject shell, SQL, YAML and terminal payloads, or accept only harmless text.

The parameters are found by introspection, so new parameters are covered too.
"""

import ast
import typing
from pathlib import Path
from typing import Any, Literal, get_args, get_origin

import pytest
from hypothesis import given
from hypothesis import strategies as st
from pydantic import ValidationError

from swarmbook.base.errors import ParameterError
from swarmbook.base.sanitize import sanitize_text
from swarmbook.params import Params, load_params, params_from_namespace
from swarmbook.params.kinds import DESCRIPTIONS
from tests.unit.source import nodes_of

#: A valid value for each string parameter, into which the payloads are inserted.
VALID: dict[str, str] = {
    "cluster": "lab", "nodes": "sw1", "without": "sw3", "lab_base_image": "registry.example:5000/debian/base:trixie-slim", "ssh_key_file": "~/.ssh/id_ed25519",
    "hosts": "sw1=root@[fd00::1]:2222", "private_addresses": "sw1=10.0.0.1", "ssh_jump": "me@jump.example:22",
    "ssh_config": "~/.ssh/config", "ssh_agent": "SSH_AUTH_SOCK",
    "sl_endpoint": "https://api.softlayer.com/xmlrpc/v3.1/", "sl_domain": "example.com", "sl_region": "dal10", "sl_os": "UBUNTU_22_64",
    "sl_tags": "tag", "sl_ssh_key_label": "me@laptop",
    "ec2_endpoint": "https://ec2.eu-central-1.amazonaws.com", "ec2_region": "eu-central-1", "ec2_image": "ami-0123456789abcdef0", "ec2_user": "admin",
    "ec2_type": "t3.medium", "ec2_disk_type": "gp3", "ec2_subnet": "subnet-0123456789abcdef0", "ec2_subnets": "subnet-0123456789abcdef0", "ec2_security_groups": "sg-0123456789abcdef0",
    "backup_node_repository": "rest:https://nas.example/db", "backup_node_login": "env:LOGIN", "restore_only": "app.orders", "restore_into": "copy",
    "alert_email": "ops@example.com", "alert_smtp": "me@smtp.example:587", "alert_smtp_password": "env:SMTP", "alert_webhook": "https://hooks.example/a", "alert_heartbeat": "file:~/url",
    "packages": "libstdc++6", "docker_disk": "/dev/disk/by-id/lab-second-disk",
    "wipe_disks": "sw1", "datacenter": "dc1", "instance_type": "big", "dns_primary": "9.9.9.9", "dns_secondary": "2620:fe::9",
    "dns_search_domain": "service.consul", "log_max_size": "10m", "swarm_address_pool": "10.201.0.0/16", "consul_gossip_key": "env:GOSSIP", "consul_version": "2.0.4",
    "consul_management_token": "file:~/tokens/my token", "overlay_network": "backend", "overlay_subnet": "10.200.0.0/24", "mariadb_clients": "10.1.0.0/16",
    "migrate_dump": "shop.sql", "migrate_from": "me@old.example:3306", "migrate_password": "env:OLD", "migrate_ca": "ca.pem", "migrate_databases": "shop",
    "set_aside_compare": "sw3/forked-20261226T102000Z", "set_aside_delete": "sw3/forked-20261226T102000Z",
    "alter_sql": "DROP TABLE t", "alter_file": "change.sql", "alter_database": "shop",
    "alert_ca_file": "~/ca.pem", "backup_ca_file": "ca.crt", "ec2_ssh_from": "203.0.113.7/32",
    "mariadb_cluster_name": "galera", "galera_nodes": "sw1", "mariadb_data_path": "/srv/mariadb", "mariadb_init_scripts": "init/scripts",
    "mariadb_buffer_pool": "128M", "mariadb_settings": "max_connections=500", "mariadb_unreplicated": "app.cache", "mariadb_database": "app", "mariadb_user": "app", "mariadb_password": "generate",
    "mariadb_databases": "shop", "mariadb_users": "etl=file:~/etl", "mariadb_grants": "SELECT, SHOW VIEW on shop to etl", "rotate_users": "etl",
    "mariadb_admin": "dba", "replace": "sw3", "recover_member": "sw3", "restore_from": "sw3", "backup_repository": "backups/lab", "backup_password": "file:~/password", "backup_keep": "7 daily", "restore_snapshot": "1a2b3c4d", "restore_cluster": "lab", "restore_to": "2026-11-28 14:03:07", "standby_of": "params/other.yaml", "on_finish": "~/bin/tell", "on_failure": "https://hooks.example:8443/a/b", "runs_store": "s3://bucket/runs", "confirm": "DESTROY",
}  # fmt: skip

PAYLOADS = [
    "; touch /tmp/x", "$(touch /tmp/x)", "`touch /tmp/x`", "| sh", "&& reboot", "&", "> /etc/passwd", "< /etc/shadow", "*", "?", "{a,b}", "!!", "#", "\\", "'", '"', "${IFS}",
    "-oDPkg::Pre-Invoke::=touch /tmp/x", "--privileged", "-rf",
    "'; DROP DATABASE app; -- ", "` OR 1=1", '" UNION SELECT', "\\'", "/*", "@@version'",
    "\nkey: value", "{a: b}", "[a]", "!!python/object:os.system", "&anchor", "*alias", "%YAML", "|\n  text",
    "\n", "\r", "\r\n", "\t", "\x00", "\x1b[2J", "\x1b]52;c;aWQ=\x07", "\x9b2J", "\x7f", "\u202e", "\u2028", "\u200b", "\x85", "\x0b", "\x0c", "\x1c",
    "/../../etc", "..", "%0a", "\uff1b", "\ufeff",
]  # fmt: skip

#: Characters that are special to a shell, SQL or a terminal. Brackets are allowed because IPv6 addresses use them.
_SPECIAL = set(";&|<>$`\"'\\(){}*?!#^\n\r\t\x00")


def _string_parameters() -> dict[str, bool]:
    """Map each string or list-of-strings parameter to whether it is a list."""
    found = {}
    for name, annotation in typing.get_type_hints(Params, include_extras=False).items():
        if name not in Params.model_fields or get_origin(annotation) is Literal:
            continue
        if annotation is str:
            found[name] = False
        elif get_origin(annotation) is list and get_args(annotation) == (str,):
            found[name] = True
    return found


STRING_PARAMETERS = _string_parameters()
SCHEMA = Params.model_json_schema()["properties"]


def test_every_string_parameter_has_a_sample_value() -> None:
    assert set(VALID) == set(STRING_PARAMETERS)


def _patterns(name: str) -> list[str]:
    schema = SCHEMA[name]
    return [part["pattern"] for part in (schema, schema.get("items", {})) if "pattern" in part]


def _max_lengths(name: str) -> list[int]:
    schema = SCHEMA[name]
    return [part["maxLength"] for part in (schema, schema.get("items", {})) if "maxLength" in part]


@pytest.mark.parametrize("name", STRING_PARAMETERS)
def test_every_string_parameter_has_a_described_pattern_and_a_maximum_length(name: str) -> None:
    (pattern,) = _patterns(name)
    assert pattern.startswith("^") and pattern.endswith("$") and pattern in DESCRIPTIONS
    assert _max_lengths(name), "the length is unlimited"


def accepted(name: str, value: str) -> bool:
    """Return whether the schema accepts the value. Cross-field checks are skipped, since they only reject more."""
    try:
        Params(**{name: [value] if STRING_PARAMETERS[name] else value})
    except ValidationError as error:
        assert {item["loc"][0] for item in error.errors()} == {name}
        return False
    return True


def check(name: str, value: str) -> None:
    if name == "alter_sql":  # SQL needs quotes, but no terminal control codes
        assert not (accepted(name, value) and set(value) & set("\x00\x1b\x9b\r\u202e"))
    elif accepted(name, value):
        # A local path may contain any printable character.
        is_program = name in ("on_finish", "on_failure") and not value.startswith(("http:", "https:", "env:"))
        if _patterns(name) != _patterns("alter_file") and not is_program:
            assert not _SPECIAL & set(value.partition("file:")[0]), f"{name} takes {value!r}"
        assert not value.startswith("-"), f"{name} takes an option: {value!r}"
        assert sanitize_text(value) == value and len(value.splitlines()) <= 1, f"{name} takes {value!r}"
        if name in ("mariadb_data_path", "docker_disk"):
            assert ".." not in value.split("/"), f"{name} takes {value!r}"


@pytest.mark.parametrize("name", STRING_PARAMETERS)
def test_sample_values_are_accepted(name: str) -> None:
    assert accepted(name, VALID[name])


@pytest.mark.parametrize("name", STRING_PARAMETERS)
def test_injection_payloads_are_rejected_or_harmless(name: str) -> None:
    valid = VALID[name]
    for payload in PAYLOADS:
        for value in (payload, valid + payload, payload + valid, valid[:2] + payload + valid[2:]):
            check(name, value)


@pytest.mark.slow
@pytest.mark.parametrize("name", STRING_PARAMETERS)
@given(data=st.data())
def test_any_text_inserted_at_any_position_is_rejected_or_harmless(name: str, data: st.DataObject) -> None:
    valid = VALID[name]
    at = data.draw(st.integers(0, len(valid)))
    inserted = data.draw(st.one_of(st.text(max_size=4), st.sampled_from(PAYLOADS)))
    check(name, valid[:at] + inserted + valid[at:])


@pytest.mark.parametrize("name", [name for name in STRING_PARAMETERS if name != "alter_sql"])
@pytest.mark.parametrize("end", ["\n", "\r\n", "\r", "\u2028", "\x85"])
def test_a_newline_is_rejected_except_in_sql(name: str, end: str, tmp_path: Path) -> None:
    """Python's ``$`` would allow a trailing newline. Both files and notebook cells must reject it."""
    value: Any = VALID[name] + end
    assert not accepted(name, value) and not accepted(name, end) and not accepted(name, end + VALID[name])
    file = tmp_path / "p.yaml"
    file.write_text(
        f'{name}: {"[" if STRING_PARAMETERS[name] else ""}"{value.encode("unicode_escape").decode()}"{"]" if STRING_PARAMETERS[name] else ""}\n'
    )
    with pytest.raises(ParameterError, match=name):
        load_params(file)
    # Parameters that only the CLI uses belong to no notebook.
    for phase in Params.model_fields[name].json_schema_extra["phases"][:1]:  # type: ignore[index,call-overload]
        with pytest.raises(ParameterError, match=name):
            params_from_namespace(phase, {name: [value] if STRING_PARAMETERS[name] else value})


def test_no_pattern_ends_in_a_dollar_that_would_match_before_a_newline(root: Path) -> None:
    """``re.match("a$", "a\\n")`` matches, so validation must use ``fullmatch``."""
    wrong = []
    for file in sorted((root / "swarmbook").rglob("*.py")):
        for node in nodes_of(file):
            if isinstance(node, ast.Call) and ast.unparse(node.func) in ("re.match", "re.search") and node.args:
                pattern = ast.unparse(node.args[0]).rstrip("'\"")
                if pattern.endswith("$"):
                    wrong.append(f"{file.relative_to(root)}:{node.lineno}: {pattern}")
    assert not wrong, "\n".join(wrong)


def test_package_names_cannot_be_apt_options(root: Path) -> None:
    """As a package name, ``-oDPkg::Pre-Invoke::=...`` would run a command as root, and ``name-`` removes a package."""
    for value in (
        "-oDPkg::Pre-Invoke::=touch",
        "--allow-downgrades",
        "mariadb-server-",
        "a b",
        "a/unstable",
        "a=1",
        "a^",
        "*",
        "",
    ):
        assert not accepted("packages", value), value
    for value in ("g++", "libstdc++6", "python3.11", "gcc-12-base", "NetworkManager", "glibc_devel"):
        assert accepted("packages", value), value


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("backup_repository", "sftp://u1@nas.example:23//srv/restic"),
        ("backup_repository", "sftp:12345@nas_1:restic"),
        ("backup_repository", "rest:https://[fd00::1]:8000/my%20db/"),
        ("backup_keep", "7 daily,4 weekly"),
        ("alert_webhook", "http://chat_bridge:8080/hooks/a@b/c%2Fd:e="),
        ("alert_smtp", "team/alerts@[fd00::25]:465"),
    ],
)
def test_ordinary_backup_and_alert_settings_are_accepted(name: str, value: str) -> None:
    assert accepted(name, value)


@pytest.mark.parametrize("name", ["my-shop", "2024_sales", "_old", "Order Details", "example.com", "bücher", "注文"])
def test_ordinary_database_and_table_names_are_accepted(name: str) -> None:
    for parameter in ("mariadb_database", "mariadb_databases", "migrate_databases", "alter_database", "restore_into"):
        assert accepted(parameter, name), parameter
    assert accepted("restore_only", f"{name}.{name}")
    assert accepted("mariadb_unreplicated", f"{name}.{name}")
    assert accepted("mariadb_grants", f"ALL on {name} to app")


@pytest.mark.parametrize("name", ["shop-api", "ShopApi", "jane.doe", "3cx"])
def test_ordinary_user_names_are_accepted(name: str) -> None:
    for parameter in ("mariadb_user", "mariadb_users", "mariadb_admin", "rotate_users"):
        assert accepted(parameter, name), parameter
    assert accepted("mariadb_grants", f"ALL on app to {name}")


@pytest.mark.parametrize("name", ["alter_file", "migrate_dump", "migrate_ca"])
@pytest.mark.parametrize("path", ["dump (1).sql", "Bob's [old] R&D #2.sql", "(a).sql", "Screen\u202f1.sql"])
def test_a_local_path_may_contain_any_printable_character(name: str, path: str) -> None:
    assert accepted(name, path)
    for parameter in ("mariadb_password", "migrate_password", "mariadb_settings", "alert_webhook", "on_failure"):
        assert accepted(parameter, f"file:{path}"), parameter
    assert accepted("mariadb_users", f"etl=file:{path}") and accepted("on_failure", path)


@pytest.mark.parametrize("url", ["https://ann:tulip@example.com/hook", "https://example.com/?token=1", "ftp://a/b"])
def test_a_refused_url_is_not_taken_for_a_program(url: str) -> None:
    assert not accepted("on_failure", url)
