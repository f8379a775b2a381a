"""A newcomer's input is either accepted as intended, or refused with a useful suggestion."""

import json
import re
import unicodedata
from pathlib import Path

import pytest
from click.testing import CliRunner

from swarmbook import SwarmbookError, load_params, open_book
from swarmbook.cli import main
from swarmbook.inventory import read_hosts
from swarmbook.params import Params
from swarmbook.params.flat import read_flat_yaml


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for name in ("SWARMBOOK_HOME", "HOME"):
        monkeypatch.setenv(name, str(tmp_path))


def cli(line, code=0):
    result = CliRunner().invoke(main, line.split(), env={"COLUMNS": "60"})
    assert result.exit_code == code, result.output
    return result.output


def file(name, text):
    Path(name).write_text(text)
    return Path(name)


def test_help_lists_each_command_once_under_a_task():
    text = cli("--help").partition("Options:")[2]
    assert sorted(re.findall(r"^  ([a-z][a-z-]*) ", text, re.MULTILINE)) == sorted(main.commands)
    assert "Other:" not in text


def test_the_params_command_fits_the_terminal_and_accepts_a_search_word():
    assert max(map(len, cli("params").splitlines())) <= 60
    names = {row["name"] for row in json.loads(cli("params BACKUP --json"))}
    assert {"backup_keep", "archive_days"} <= names and "nodes" not in names


@pytest.mark.parametrize(
    ("line", "advice"),
    [
        ("delete", "destroy"),
        ("run params/servers.yaml --only check_prices", "--only 40"),
        ("run params/servers.yaml", "--only 40"),
        ("status notebooks/40_check_prices.ipynb", "--only 40"),
        ("ssh params/servers.yaml web1", "--cluster NAME"),
        ("params wait_timout", "params wait_timeout"),
        ("run --only 40 -p hosts=[web.a.invalid,web.b.invalid]", "NAME=USER@ADDRESS"),
        ("run params/servers.yaml --only 40 -p hosts=[a=root@web.invalid]", "-p hosts: [0] not a name"),
    ],
)
def test_a_mistyped_command_gets_a_suggestion(line, advice):
    cli("init . --runbooks")
    cli("new check_prices")
    assert advice in cli(line, 2)


def test_a_notebook_number_outside_a_project_gives_a_hint_about_the_project():
    assert "SWARMBOOK_HOME" in cli(f"run {file('p.yaml', 'cluster: shop')} --only 40", 2)


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("backup_keep:\nssh_jump:\npackages:\ntakeover: no", Params(backup_keep="")),
        ("restore_to: 2026-11-28 14:03:07", Params(restore_to="2026-11-28 14:03:07")),
    ],
)
def test_yaml_nulls_booleans_and_dates_need_no_quotes_in_string_parameters(text, expected):
    assert load_params(file("p.yaml", text)).model_dump() == expected.model_dump()


@pytest.mark.parametrize(
    ("text", "line", "character"),
    [("cluster: a\nmariadb_settings:\n\tx: 5\n", 3, "tab"), ("a: 1\ncluster:\xa0shop\nb: 2\n", 2, "no-break space")],
)
def test_an_invisible_character_is_named_with_its_line(text, line, character):
    (mistake,) = read_flat_yaml(text)[2]
    assert mistake.line == line and character in mistake.what


@pytest.mark.needs("ansible-inventory")
def test_a_comment_in_a_group_variable_is_refused():
    with pytest.raises(SwarmbookError) as caught:
        read_hosts(file("hosts.ini", "[db]\ndb1\ndb2\n[db:vars]\nansible_user=deploy  # checked\n"))
    assert "the comment as a part of the value of ansible_user" in caught.value.seen


@pytest.mark.parametrize("form", ["NFC", "NFD"])
def test_a_host_table_with_float_ports_and_accented_names_is_imported(form):
    table, notes = unicodedata.normalize(form, "name,address,port\ncafé,192.0.2.1,22.0\ndb,192.0.2.2,2222.0\n"), []
    assert read_hosts(file("hosts.csv", table), note=notes.append)["hosts"] == ["cafe=192.0.2.1", "db=192.0.2.2:2222"]
    assert len(notes) == 1


def test_open_book_needs_only_a_list_of_hosts():
    with open_book(file("p.yaml", "hosts: [deploy@web1.invalid, db=127.0.0.1:2222]")) as book:
        assert [(n.name, n.user, n.ssh.port) for n in book.nodes] == [("web1", "deploy", 22), ("db", "root", 2222)]


def test_a_run_on_ad_hoc_hosts_is_refused_if_its_cluster_name_is_taken():
    Path("clusters/lab").mkdir(parents=True)
    file("clusters/lab/cluster.json", "{}")
    cli("new load.ipynb")
    assert "-p cluster=" in cli("run load.ipynb -p hosts=[127.0.0.1]", 2)
