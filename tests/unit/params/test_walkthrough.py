"""Converting the walkthrough's swarm.conf to a parameter file, without executing it or echoing passwords."""

from pathlib import Path

import pytest
import yaml
from click.testing import CliRunner

from swarmbook.cli import main
from swarmbook.params import load_params
from swarmbook.params.walkthrough import convert_settings, render_params

#: An invented settings file. It uses each kind of line that the reader has to handle.
CONF = """# Staging database of an imaginary shop
mariadb_cluster_name=shopdb
mariadb_data_path="/srv/galera"
mysql_root_password='Hunter2Hunter2'
sst_password=Correct-Horse

datacenter="ams03"
nodelist=(db1 db2 db3)  # an odd number
machine_opts=--debug

sl_region=${datacenter}
sl_domain=shop.example
sl_sshkey_name="staging-deploy"
sl_cpu="2"
sl_memory=4096
sl_billing=monthly
sl_disk_type=""  # empty means local disks
sl_os_disk_size=100
sl_docker_disk_size=100
sl_private_vlan_id=70431
sl_public_vlan_id=

dns_primary=192.0.2.53
dns_secondary=198.51.100.53
dns_search_domain=staging.shop.example

export sl_cpu sl_memory \\
  sl_billing
"""


def test_every_setting_is_converted_or_reported_as_skipped() -> None:
    converted = convert_settings(CONF, "mine")
    assert converted.values == {
        "cluster": "mine", "provider": "softlayer", "nodes": ["db1", "db2", "db3"], "swarm_managers": 3, "datacenter": "ams03",
        "dns_search_domain": "staging.shop.example", "dns_primary": "192.0.2.53", "dns_secondary": "198.51.100.53",
        "sl_billing": "monthly", "sl_cpu": 2, "sl_memory": 4096, "sl_os_disk": 100, "sl_docker_disk": 100, "sl_local_disk": True,
        "sl_private_vlan": 70431, "sl_domain": "shop.example", "sl_region": "ams03", "sl_ssh_key_label": "staging-deploy",
        "mariadb_cluster_name": "shopdb", "mariadb_data_path": "/srv/galera",
    }  # fmt: skip
    assert [note.partition(":")[0] for note in converted.notes] == ["line 4", "line 5", "line 9"]
    assert "Hunter2" not in render_params(converted, "swarm.conf") and "Correct-Horse" not in render_params(
        converted, "swarm.conf"
    )


@pytest.mark.parametrize(
    ("text", "name", "value"),
    [
        ("nodelist=(\n  sw0\n  sw1\n)\n", "nodes", ["sw0", "sw1"]),
        ("nodelist=(sw0)", "swarm_managers", 1),
        ("export sl_cpu=4", "sl_cpu", 4),
        ("sl_disk_type='--san'", "sl_local_disk", False),
        ("d=lon02\ndatacenter=$d", "datacenter", "lon02"),
        ("nodelist=(\n  sw0  # first (primary)\n  sw1\n)\n", "nodes", ["sw0", "sw1"]),
        ("# nodelist=(old\nsl_cpu=4", "sl_cpu", 4),
        ("# C:\\\nsl_cpu=4", "sl_cpu", 4),
        ("sl_memory=2048; sl_cpu=4", "sl_cpu", 4),
        ("export sl_memory=2048 sl_cpu=4", "sl_cpu", 4),
        ("d=lon02\ndatacenter='$d'", "datacenter", "$d"),
        ("sl_sshkey_name=a#b", "sl_ssh_key_label", "a#b"),
        ("sl_domain=shop.\\\nexample", "sl_domain", "shop.example"),
        ("sl_cpu=many", "sl_cpu", "many"),  # refused later, by parameter validation
    ],
)
def test_values_are_parsed_as_bash_parses_them(text: str, name: str, value: object) -> None:
    assert convert_settings(text, "mine").values[name] == value


@pytest.mark.parametrize("text", ["sl_domain=$(touch here)", "sl_domain=`touch here`", "touch here", 'sl_domain="open'])
def test_shell_commands_in_a_settings_file_are_not_executed(
    text: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    converted = convert_settings(text, "mine")
    assert "sl_domain" not in converted.values and [note.partition(":")[0] for note in converted.notes] == ["line 1"]
    assert list(tmp_path.iterdir()) == []


@pytest.mark.parametrize("text", ["sl_domain=$UNSET.example", "sl_domain=${d:-example.com}", "sl_domain = example.com"])
def test_a_value_that_cannot_be_evaluated_is_reported_as_skipped(text: str) -> None:
    converted = convert_settings(f"\n{text}", "mine")
    assert "sl_domain" not in converted.values and [note[:7] for note in converted.notes] == ["line 2:"]


def test_init_writes_a_file_that_can_be_planned(tmp_path: Path) -> None:
    conf = tmp_path / "swarm.conf"
    conf.write_text(CONF)
    book = tmp_path / "book"
    result = CliRunner().invoke(main, ["init", str(book), "--from", str(conf)])
    assert result.exit_code == 0, result.output
    assert f"swarmbook plan {Path('params', 'swarm.yaml')}" in result.output
    params = load_params(book / "params" / "swarm.yaml")
    assert (params.cluster, params.provider, params.nodes) == ("swarm", "softlayer", ["db1", "db2", "db3"])
    assert "Hunter2" not in result.output
    written = (book / "params" / "swarm.yaml").read_text()
    assert "# swarm.conf, line 4: mysql_root_password:" in written and yaml.safe_load(written)
    again = CliRunner().invoke(main, ["init", str(book), "--from", str(conf)])
    assert again.exit_code == 2 and str(book / "params" / "swarm.yaml") in again.output


def test_an_invalid_value_is_reported_and_nothing_is_written(tmp_path: Path) -> None:
    conf = tmp_path / "swarm.conf"
    conf.write_text(CONF.replace('sl_cpu="2"', "sl_cpu=many"))
    result = CliRunner().invoke(main, ["init", str(tmp_path / "book"), "--from", str(conf)])
    assert result.exit_code != 0 and "sl_cpu" in f"{result.output}{result.exception}"
    assert not (tmp_path / "book" / "params" / "swarm.yaml").exists()
