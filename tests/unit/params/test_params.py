"""Parameter errors are reported together, each with its line and fix, and never echo a secret."""

import ast
import re
from pathlib import Path
from typing import Any, get_type_hints

import pytest
import yaml
from hypothesis import given
from hypothesis import strategies as st

from swarmbook.base.codes import Code
from swarmbook.base.errors import ParameterError
from swarmbook.model.phases import PHASES
from swarmbook.params import Params, load_params, params_from_namespace, phase_params
from swarmbook.testing.errors import raises
from tests.unit.source import tree_of

SECRETS = ["consul_gossip_key", "consul_management_token", "mariadb_password"]


def error_for(tmp_path: Path, text: str) -> str:
    file = tmp_path / "params.yaml"
    file.write_text(text)
    with pytest.raises(ParameterError) as caught:
        load_params(file)
    assert str(file) in str(caught.value)
    assert caught.value.exit_code == 2
    return str(caught.value)


def test_a_file_with_only_the_cluster_name_gives_the_defaults(tmp_path: Path) -> None:
    file = tmp_path / "p.yaml"
    file.write_text("cluster: lab\n")
    assert load_params(file) == Params()


def test_a_leading_zero_is_accepted_only_if_it_does_not_change_the_number(tmp_path: Path) -> None:
    file = tmp_path / "p.yaml"
    file.write_text("archive_days: 07\n")
    assert load_params(file).archive_days == 7
    with pytest.raises(ParameterError, match=r"-p archive_days: .*octal"):
        load_params(file, given=["archive_days=010"])


def test_a_parameter_file_is_loaded(tmp_path: Path) -> None:
    file = tmp_path / "p.yaml"
    file.write_text("cluster: shop\nnodes: [a1, b1, c1]\nwipe_disks:\n  - b1\nmariadb_password: env:PW\n")
    params = load_params(file)
    assert (params.cluster, params.nodes, params.wipe_disks) == ("shop", ["a1", "b1", "c1"], ["b1"])


GENERIC = "provider: generic\nssh_key_file: key"
#: For each case: the file, the line and parameter of its mistake, and the values that the message must contain.
MISTAKES = {
    "unknown key": ("clutser: x", 1, "clutser", ["cluster?"]),
    "unknown key, nothing near": ("zzzzzz: 1", 1, "zzzzzz", ["swarmbook params"]),
    "number as text": ("\nwait_timeout: '300'", 2, "wait_timeout", ["'300'"]),
    "text as number": ("cluster: 5", 1, "cluster", ["5", "'lab'"]),
    "yes as text": ("system_update: 'yes'", 1, "system_update", ["'yes'", "False"]),
    "a scalar for a list": ("nodes: sw1", 1, "nodes", ["'sw1'", "['sw1', 'sw2', 'sw3']"]),
    "a bad item": ("nodes: [sw1, SW2, sw3]", 1, "nodes", ["[1]", "SW2"]),
    "out of range": ("mariadb_port: 70000", 1, "mariadb_port", ["70000", "65535"]),
    "duplicate key": ("cluster: a1\nwait_timeout: 20\ncluster: b1", 3, "cluster", ["line 1"]),
    "duplicate node": ("nodes: [sw1, sw2, sw2, sw3]", 1, "nodes", ["sw2"]),
    "two managers": ("swarm_managers: 2", 1, "swarm_managers", ["2", "1 or 3"]),
    "four managers": ("nodes: [a1, b1, c1, d1]\nswarm_managers: 4", 2, "swarm_managers", ["4", "3 or 5"]),
    "no manager": ("swarm_managers: 0", 1, "swarm_managers", ["0", "1 or 3"]),
    "nine managers": ("swarm_managers: 9", 1, "swarm_managers", ["9", "7"]),
    "more managers than nodes": ("swarm_managers: 5", 1, "swarm_managers", ["5 managers", "3 nodes"]),
    "overlapping subnets": ("overlay_subnet: 10.201.7.0/24", 1, "overlay_subnet", ["10.201.7.0/24", "swarm_address_pool", "10.201.0.0/16"]),
    "a reserved network": ("overlay_network: ingress", 1, "overlay_network", ["ingress", "backend"]),
    "a loopback subnet": ("overlay_subnet: 127.0.5.0/24", 1, "overlay_subnet", ["127.0.5.0/24", "127.0.0.0/8"]),
    "a multicast pool": ("swarm_address_pool: 239.1.0.0/16", 1, "swarm_address_pool", ["239.1.0.0/16", "224.0.0.0/4"]),
    "a link-local subnet": ("overlay_subnet: 169.254.7.0/24", 1, "overlay_subnet", ["169.254.7.0/24", "169.254.0.0/16"]),
    "a multicast DNS server": ("dns_primary: 224.0.0.251", 1, "dns_primary", ["224.0.0.251", "multicast"]),
    "a tiny MTU": ("overlay_mtu: 15", 1, "overlay_mtu", ["68"]),
    "a loopback private address": (f"{GENERIC}\nhosts: [sw1=a, sw2=b, sw3=c]\nprivate_addresses: [sw1=127.0.0.1]", 4, "private_addresses", ["sw1=127.0.0.1", "loopback"]),
    "an SSH port out of range": (f"{GENERIC}\nhosts: [sw1=a:0, sw2=b, sw3=c]", 3, "hosts", ["sw1=a:0", "65535"]),
    "an octal number": ("wait_timeout: 0600", 1, "wait_timeout", ["octal"]),
    "a base-60 number": ("wait_timeout: 5:00", 1, "wait_timeout", ["base-60"]),
    "a base-60 setting": ("mariadb_settings:\n  default_time_zone: +10:00", 2, "mariadb_settings", ["base-60"]),
    "no subnet": ("overlay_subnet: 10.200.0.0/33", 1, "overlay_subnet", ["33", "10.200.0.0/24"]),
    "host bits": ("overlay_subnet: 10.200.0.5/24", 1, "overlay_subnet", ["10.200.0.5/24", "10.200.0.0/24"]),
    "not IPv4": ("overlay_subnet: fd00::/64", 1, "overlay_subnet", ["fd00::/64", "10.200.0.0/24"]),
    "a small subnet": ("overlay_subnet: 10.200.0.0/29", 1, "overlay_subnet", [" 6 ", " 19 ", "/27"]),
    "a small subnet for one node": ("nodes: [sw1]\nswarm_managers: 1\noverlay_subnet: 10.200.0.0/30", 3, "overlay_subnet", [" 2 ", " 7 ", "/28"]),
    "a port used twice": ("mariadb_port: 8501", 1, "mariadb_port", ["8501", "consul_https_port"]),
    "a swarm port": ("docker_api_port: 2377", 1, "docker_api_port", ["2377", "swarm"]),
    "a Consul port": ("consul_https_port: 8301", 1, "consul_https_port", ["8301", "Consul"]),
    "root for an application": ("mariadb_user: root", 1, "mariadb_user", ["root"]),
    "a reserved account": ("mariadb_admin: swarmbook", 1, "mariadb_admin", ["swarmbook"]),
    "the application user as admin": ("mariadb_admin: app", 1, "mariadb_admin", ["mariadb_user"]),
    "a reserved database": ("mariadb_database: Test", 1, "mariadb_database", ["Test"]),
    "small pool": ("swarm_address_pool: 10.201.0.0/26", 1, "swarm_address_pool", ["10.201.0.0/26", "/24", "/16"]),
    "no address": ("dns_primary: 9.9.9", 1, "dns_primary", ["'9.9.9'", "9.9.9.9"]),
    "an unknown node as member": ("galera_nodes: [sw9]", 1, "galera_nodes", ["sw9", "sw1, sw2, sw3"]),
    "an unknown node to wipe": ("wipe_disks: [sw9]", 1, "wipe_disks", ["sw9", "sw1, sw2, sw3"]),
    "renewal on every run": ("certificate_days: 20", 1, "certificate_renew_days", ["certificate_days (20)"]),
    "a certificate for ten years": ("certificate_days: 3650", 1, "certificate_days", ["3650", "1825"]),
    "a relative path": ("mariadb_data_path: data", 1, "mariadb_data_path", ["'data'", "/srv/mariadb"]),
    "a database without a user": ("mariadb_user: ''", 1, "mariadb_user", ["mariadb_database"]),
    "a size": ("mariadb_buffer_pool: lots", 1, "mariadb_buffer_pool", ["'lots'", "innodb_buffer_pool_size"]),
    "SoftLayer without a domain": ("provider: softlayer", 1, "sl_domain", ["example.com"]),
    "EC2 without an image": ("provider: ec2", 1, "ec2_image", ["debian-13"]),
    "security groups without a subnet": ("provider: ec2\nec2_image: ami-0123456789abcdef0\nec2_security_groups: [sg-0123456789abcdef0]", 3, "ec2_security_groups", ["ec2_subnets", "describe-subnets"]),
    "an invalid domain": ("sl_domain: Example", 1, "sl_domain", ["'Example'", "example.com"]),
    "CentOS": ("sl_os: CENTOS_LATEST", 1, "sl_os", ["CENTOS_LATEST", "UBUNTU_24_64"]),
    "one VLAN for both": ("sl_public_vlan: 5\nsl_private_vlan: 5", 2, "sl_private_vlan", ["slcli vlan list"]),
    "no hosts": ("provider: generic\nssh_key_file: key", 1, "hosts", ["sw1, sw2, sw3", "sw1=USER@ADDRESS"]),
    "a missing host": ("provider: generic\nssh_key_file: key\nhosts: [sw1=a.example, sw3=root@10.0.0.3:22]", 3, "hosts", ["sw2=USER@ADDRESS"]),
    "a host too many": (f"{GENERIC}\nhosts: [sw1=a, sw2=b, sw3=c, sw4=d]", 3, "hosts", ["sw4", "sw1, sw2, sw3"]),
    "one host for two nodes": (f"{GENERIC}\nhosts: [sw1=a, sw2=a, sw3=c]", 3, "hosts", ["sw1", "sw2"]),
    "two hosts for one node": (f"{GENERIC}\nhosts: [sw1=a, sw2=b, sw3=c, sw3=d]", 3, "hosts", ["sw3"]),
    "a host without its name": (f"{GENERIC}\nhosts: [10.0.0.1, sw2=b, sw3=c]", 3, "hosts", ["[0]", "10.0.0.1", "NAME=[USER@]ADDRESS[:PORT]"]),
    "a host with a path": (f"{GENERIC}\nhosts: [sw1=a/b, sw2=b, sw3=c]", 3, "hosts", ["[0]", "sw1=a/b", "NAME=[USER@]ADDRESS[:PORT]"]),
    "no key for the hosts": ("provider: generic\nhosts: [sw1=a, sw2=b, sw3=c]", 1, "ssh_key_file", ["~/.ssh/id_ed25519"]),
    "an invalid private address": (f"{GENERIC}\nhosts: [sw1=a, sw2=b, sw3=c]\nprivate_addresses: [sw1=10.0.0]", 4, "private_addresses", ["sw1=10.0.0:", "sw1=10.0.0.11"]),
    "one private address for two nodes": (f"{GENERIC}\nhosts: [sw1=a, sw2=b, sw3=c]\nprivate_addresses: [sw1=10.0.0.1, sw2=10.0.0.1]", 4, "private_addresses", ["sw1", "sw2", "10.0.0.1"]),
    "a jump host with a shell in it": (f"{GENERIC}\nhosts: [sw1=a, sw2=b, sw3=c]\nssh_jump: \"a;b\"", 4, "ssh_jump", ["a;b", "[USER@]ADDRESS[:PORT]"]),
    "another provider": ("provider: aws", 1, "provider", ["'aws'", "softlayer"]),
    "a list": ("- a\n- b", 1, "(file)", ["mapping", "'name: value'"]),
    "not YAML": ("cluster: lab\nnodes: [sw1\n", 3, "(file)", ["YAML", "'name: value'"]),
    "python object": ("cluster: !!python/object:os.system {}", 1, "cluster", ["scalars"]),
    "date": ("cluster: 2026-13-45", 1, "cluster", ["2026-13-45"]),
}  # fmt: skip


@pytest.mark.parametrize(("text", "line", "key", "values"), MISTAKES.values(), ids=MISTAKES)
def test_a_mistake_is_reported_with_line_and_fix(
    tmp_path: Path, text: str, line: int, key: str, values: list[str]
) -> None:
    message = error_for(tmp_path, text)
    entries = re.findall(rf"^ +(?:actual: +)?line {line}: {re.escape(key)}: (.+\n +fix: .+)", message, re.MULTILINE)
    assert any(all(value in entry for value in values) for entry in entries), message


@pytest.mark.parametrize(
    ("key", "given", "near"),
    [
        ("nodes", "db1.example.com", "db1"),
        ("nodes", "DB1", "db1"),
        ("nodes", "db_2", "db-2"),
        ("nodes", "3db", "n3db"),
        ("nodes", "n", "n1"),
        ("hosts", "DB_1.example.com=root@10.0.0.1:22", "db-1=root@10.0.0.1:22"),
        ("private_addresses", "DB1=10.0.0.1", "db1=10.0.0.1"),
    ],
)
def test_an_invalid_node_name_is_refused_with_a_valid_suggestion(
    tmp_path: Path, key: str, given: str, near: str
) -> None:
    """The node name is used only inside swarmbook, so the suggested name does not require renaming the host."""
    file = tmp_path / "x.yaml"
    file.write_text(f"cluster: lab\n{key}: ['{given}']\n")
    with pytest.raises(ParameterError) as caught:
        load_params(file)
    message = str(caught.value)
    assert f"fix: {near};" in message and given in message and "^[" not in message


def test_an_error_about_an_omitted_parameter_is_reported_at_line_one(tmp_path: Path) -> None:
    assert "line 1: certificate_renew_days" in error_for(tmp_path, "\n\ncertificate_days: 20")


@pytest.mark.parametrize(
    "path",
    [
        "/",
        "/etc",
        "/etc/mysql",
        "/usr/local/db",
        "/var",
        "/var/lib",
        "/var/lib/docker/db",
        "/run/db",
        "/proc/1",
        "/home",
        "//etc",
    ],
)
def test_a_system_folder_is_refused_as_data_path(tmp_path: Path, path: str) -> None:
    assert "line 1: mariadb_data_path" in error_for(tmp_path, f"mariadb_data_path: {path}\n")


@pytest.mark.parametrize(
    "path", ["/srv", "/srv/db", "/home/db", "/mnt/disk", "/opt/db", "/var/lib/mariadb", "/data", "/etcetera"]
)
def test_a_non_system_folder_is_accepted_as_data_path(tmp_path: Path, path: str) -> None:
    (tmp_path / "own.yaml").write_text(f"mariadb_data_path: {path}\n")
    assert load_params(tmp_path / "own.yaml").mariadb_data_path == path


def test_all_mistakes_are_reported_at_once_in_order(tmp_path: Path) -> None:
    message = error_for(
        tmp_path,
        "clutser: x\nnodes: [sw1, sw1, sw2]\nwait_timeout: soon\nswarm_managers: 2\nwait_timeout: 5\noverlay_subnet: 10.201.0.0/24\nmariadb_port: -1\n",
    )
    assert "7 mistakes" in message
    assert [int(n) for n in re.findall(r"line (\d+):", message)] == [1, 2, 3, 4, 5, 6, 7]
    assert message.count("fix:") == 7


def test_one_invalid_parameter_causes_no_follow_up_errors(tmp_path: Path) -> None:
    message = error_for(tmp_path, "nodes: sw1 sw2 sw3 sw4 sw5\nswarm_managers: 5\ngalera_nodes: [sw4, sw5]\n")
    assert "1 mistake " in message, message


@pytest.mark.parametrize("name", SECRETS)
@pytest.mark.parametrize(
    "value", ["Tr0ub4dor&3xyz", "'Tr0ub4dor&3xyz'", "[Tr0ub4dor3xyz]", "{a: Tr0ub4dor3xyz}", "!Tr0ub4dor3xyz", "*Tr0ub4dor3xyz", "&Tr0ub4dor3xyz", "Tr0ub4dor3xyz: b"]
)  # fmt: skip
def test_a_possible_secret_is_not_echoed(tmp_path: Path, name: str, value: str) -> None:
    message = error_for(tmp_path, f"{name}: {value}\n")
    assert "Tr0ub4dor" not in message
    assert name in message or "not YAML" in message


@pytest.mark.parametrize("name", SECRETS)
@pytest.mark.parametrize("value", ["generate", "env:MY_PW", "file:/run/secrets/pw", "file:~/pw file"])
def test_secret_references_are_accepted(name: str, value: str) -> None:
    assert getattr(Params(**{name: value}), name) == value


def test_a_missing_file_is_reported(tmp_path: Path) -> None:
    with raises(Code.PARAMETERS_NOT_READ) as caught:
        load_params(tmp_path / "none.yaml")
    assert caught.value.next is not None


def test_a_binary_file_is_refused(tmp_path: Path) -> None:
    file = tmp_path / "p.yaml"
    file.write_bytes(b"cluster: \xff\xfe\n")
    with pytest.raises(ParameterError):
        load_params(file)


@given(
    st.text(alphabet=st.characters(codec="utf-8"), max_size=60)
    | st.text(alphabet="nodes:[]{}!&*-#'\"\n 0123456789_.,|>?%@`~", max_size=60)
)
def test_any_file_content_either_loads_or_raises_a_parameter_error(tmp_path: Path, text: str) -> None:
    file = tmp_path / "p.yaml"
    file.write_text(text, encoding="utf-8")
    try:
        load_params(file)
    except ParameterError as error:
        assert "fix:" in str(error) or error.code is Code.PARAMETERS_NOT_READ


json_values = (
    st.none()
    | st.booleans()
    | st.integers()
    | st.floats()
    | st.text(max_size=20)
    | st.lists(st.text(max_size=5), max_size=3)
)


@given(st.dictionaries(st.sampled_from([*Params.model_fields, "nonsense"]), json_values, max_size=6))
def test_any_values_either_validate_or_raise_a_parameter_error(tmp_path: Path, values: dict[str, Any]) -> None:
    file = tmp_path / "p.yaml"
    file.write_text(yaml.safe_dump(values))
    try:
        params = load_params(file)
    except ParameterError:
        return
    for name, value in values.items():
        intended = ("", []) if value is None else (False, "no") if value is False else (value,)
        # A host that is listed only by its address gets a generated name.
        assert name == "hosts" or getattr(params, name) in intended
    file.write_text(yaml.safe_dump(params.model_dump()))
    assert load_params(file) == params


@pytest.mark.parametrize(
    "value",
    ["2026-13-45", "!!int abc", "!!bool maybe", "!!timestamp x", "!!float x", "[1, [2, !!int z]]", "!!binary /"],
)
def test_values_that_yaml_cannot_construct_are_reported_with_their_line(tmp_path: Path, value: str) -> None:
    assert "line 2: cluster" in error_for(tmp_path, f"\ncluster: {value}\n")


def test_a_phase_can_read_the_parameters_that_it_declares() -> None:
    view = Params(overlay_subnet="10.0.0.0/24").view("06")
    assert view.overlay_subnet == "10.0.0.0/24"
    assert view.nodes == ["sw1", "sw2", "sw3"]


def test_a_phase_cannot_read_undeclared_parameters() -> None:
    view = Params().view("02")
    for name in set(Params.model_fields) - set(phase_params("02")):
        with pytest.raises(AttributeError, match=f"02.*'{name}'"):
            getattr(view, name)
    with pytest.raises(AttributeError):
        view.nonsense  # noqa: B018


@pytest.mark.parametrize(("phase", "method"), [("02", "managers"), ("05", "members")])
def test_a_phase_cannot_read_values_derived_from_undeclared_parameters(phase: str, method: str) -> None:
    needed = {"managers": "swarm_managers", "members": "galera_nodes"}[method]
    assert needed not in phase_params(phase), "choose a phase that does not declare it"
    with pytest.raises(AttributeError):
        getattr(Params().view(phase), method)()


def test_swarm_managers_and_galera_members_are_derived_from_the_node_parameters() -> None:
    params = Params(nodes=["a1", "b1", "c1", "d1"], swarm_managers=3, galera_nodes=["d1", "b1"])
    assert (params.managers(), params.members()) == (["a1", "b1", "c1"], ["d1", "b1"])
    assert Params().members() == ["sw1", "sw2", "sw3"]


def test_a_notebook_namespace_supplies_only_declared_parameters() -> None:
    params = params_from_namespace("06", {"overlay_subnet": "10.1.0.0/24", "certificate_days": 0, "anything": object()})
    assert params.overlay_subnet == "10.1.0.0/24"
    assert params.certificate_days == 1460


@pytest.mark.parametrize(
    ("phase", "namespace"),
    [
        ("02", {"nodes": ["sw1"]}),
        ("06", {"overlay_subnet": "10.201.0.0/24"}),
        ("08", {"nodes": ["a1", "b1", "c1"], "galera_nodes": ["b1"]}),
    ],
)
def test_a_notebook_is_not_validated_against_the_defaults_of_undeclared_parameters(
    phase: str, namespace: dict[str, Any]
) -> None:
    assert all(getattr(params_from_namespace(phase, namespace), name) == value for name, value in namespace.items())


def test_an_invalid_value_in_a_parameters_cell_is_reported_with_the_notebook() -> None:
    with raises(Code.PARAMETERS_WRONG, "06_create_overlay") as caught:
        params_from_namespace("06", {"overlay_subnet": "all"})
    assert "overlay_subnet" in str(caught.value)


def test_every_parameter_has_help_and_phases() -> None:
    for name, field in Params.model_fields.items():
        assert field.description, name
        assert "\n" not in field.description
        assert set(field.json_schema_extra["phases"]) <= set(PHASES), name  # type: ignore[index,arg-type,call-overload]


def test_no_parameter_has_a_literal_secret_as_its_default() -> None:
    assert all(Params.model_fields[name].default == "generate" for name in SECRETS)


#: The notebooks that call each package or module in swarmbook.phases.
READERS = {
    "start": "00", "provision/step": "01 91", "provision/preflight_checks": "01", "post_provision/disks": "02", "post_provision/software": "02",
    "engine": "03", "swarm": "03 05", "firewalls": "03", "consul": "04", "dns": "05", "certificates": "05 08", "overlay": "06", "galera": "07 08", "history": "08", "outage": "08",
    # Other phases call `endpoint` only to look up the writer, with their own login, so they are not listed here.
    "workload": "09", "endpoint": "20 09", "scale": "21", "rolling": "22", "replacement": "23", "monitoring": "24", "recovery": "25", "backup": "26", "restore": "27 12 13", "scheduled_backups": "11",
    "migrate": "14", "alter": "15", "set_aside": "16", "standby": "28", "rotation": "29", "renewal": "03", "drill": "30", "destroy": "90", "explore": "01",
}  # fmt: skip
#: The modules that no notebook calls directly.
SHARED = {"planner", "provision"}
COMPONENTS = {"engine": "03", "consul": "04", "galera": "07 08 20", "endpoint": "20 09", "monitoring": "24", "backup": "26 27 11", "workload": "09"}  # fmt: skip


@pytest.mark.parametrize(
    ("place", "phases"), [*READERS.items(), *((f"../components/{k}", v) for k, v in COMPONENTS.items())]
)
def test_a_phase_declares_every_parameter_that_its_module_reads(root: Path, place: str, phases: str) -> None:
    folder = root / "swarmbook" / "phases" / place
    declared = {name for phase in phases.split() for name in phase_params(phase)}
    for file in sorted(folder.glob("*.py")) if folder.is_dir() else [folder.with_suffix(".py")]:
        tree = tree_of(file)
        read = {
            n.attr
            for n in ast.walk(tree)
            if isinstance(n, ast.Attribute) and ast.unparse(n.value).split(".")[-1] == "params"
        }
        if any(
            isinstance(n, ast.Attribute) and ast.unparse(n) in ("book.engine", "book.engines") for n in ast.walk(tree)
        ):
            read.add("docker_api_port")  # the book reads the port to connect to the engine
        assert read & set(Params.model_fields) <= declared, file


def test_the_table_of_parameter_readers_covers_every_phase_module(root: Path) -> None:
    modules = {path.stem for path in (root / "swarmbook" / "phases").iterdir() if not path.name.startswith("__")}
    assert modules == {place.partition("/")[0] for place in READERS} | SHARED


def test_the_shipped_parameter_files_load(root: Path) -> None:
    assert load_params(root / "params" / "lab.yaml").provider == "lab"
    assert load_params(root / "params" / "softlayer.yaml").provider == "softlayer"
    assert load_params(root / "params" / "generic.yaml").provider == "generic"
    assert load_params(root / "params" / "ec2.yaml").provider == "ec2"


def test_mypy_sees_the_types_of_all_parameters_in_a_view() -> None:
    hints = get_type_hints(Params.view)
    assert hints["return"] is Params
    assert {name for name, field in Params.model_fields.items() if field.annotation in (Any, None)} == set()
