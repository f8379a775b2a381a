"""Option files are read as MariaDB reads them, or refused with the line and the cause."""

import subprocess
from pathlib import Path

import pytest

from swarmbook.base.codes import Code
from swarmbook.components.galera.option_files import temporary_server_script
from swarmbook.components.galera.settings import settings_of
from swarmbook.params import Params
from swarmbook.params.server_settings import to_setting_entries
from swarmbook.testing.errors import raises

#: Parameters that add no line before the operator's settings.
BARE = {"with_endpoint": False, "mariadb_binlog_days": 0}

READ = {
    "a comment after the group": ("[mysqld] # ours\nmax_connections = 300\n", ["max_connections=300"]),
    "capital letters": ("[MariaDB ]\nmax_connections=300", ["max_connections=300"]),
    "quotes": ('[server]\nsql_mode = "ANSI,NO_ZERO_DATE"\n', ['sql_mode="ANSI,NO_ZERO_DATE"']),
    "a hash in quotes": ("[server]\ninit_connect = 'SET @a=\\' #1' # set\n", ["init_connect='SET @a=\\' #1'"]),
    "a comment without a space": ("[server]\nwait_timeout=60#s\n", ["wait_timeout=60"]),
    "an empty value": ("[server]\nsql_mode =\nslow_query_log\n", ["sql_mode=", "slow_query_log"]),
    "cumulative options": ("[galera]\nplugin_load_add=a\nplugin-load-add=b\n", ["plugin_load_add=a", "plugin-load-add=b"]),
    "a maximum": ("[server]\nmax_join_size=5\nmaximum_max_join_size=9\n", ["max_join_size=5", "maximum_max_join_size=9"]),
    "series": ("[mariadb-11.8]\nwait_timeout=1\n[mariadb-10.11]\nwait_timeout=2\n", ["wait_timeout=1"]),
    "the shared group": ("[client-server]\nmax_allowed_packet=1G\n[client]\nuser=me\n", ["max_allowed_packet=1G"]),
    "a form feed in a comment": ("[server]\n# a\x0cwait_timeout=1\n", []),
}  # fmt: skip
REFUSED = {
    "no group": ("max_connections = 300\n", ["line 1: the option is in no group"]),
    "three settings": ("[mysqld]\nuser=db\ndatadir=/db\nbind-address=::1\n", ["line 2: user", "line 3: datadir", "line 4: bind-address"]),
    "an unclosed group": ("[mysqld\nwait_timeout=1\n", ["line 1: MariaDB does not recognize this group"]),
    "a space before the group name": ("[ mysqld]\nwait_timeout=1\n", ["line 1: MariaDB does not recognize this group"]),
    "no server group": ("[mysql]\nwait_timeout=1\n", ["the server reads no group", "[mysql]"]),
    "a colon": ("[mysqld]\nwait_timeout: 1\n", ["line 2: not an option"]),
    "a legacy encoding": ("[mysqld]\n# \xe9t\xe9\ninit_connect=\xe9t\xe9\n", ["line 3: init_connect: the value is not UTF-8"]),
    "a long line": (f"[mysqld]\ninit_connect={'x' * 5000}\n", ["line 2: init_connect: the line is longer"]),
    "too many settings": ("[mysqld]\n" + "plugin_load_add=abcd\n" * 4000, ["larger than 64 KiB"]),
}  # fmt: skip


def params_for(tmp_path: Path, text: str) -> Params:
    (tmp_path / "my.cnf").write_text(text, encoding="latin-1")
    return Params(**BARE, mariadb_settings=[f"file:{tmp_path}/my.cnf"])


@pytest.mark.parametrize("case", READ)
def test_a_valid_option_file_is_read_as_mariadb_reads_it(tmp_path: Path, case: str) -> None:
    text, expected = READ[case]
    assert settings_of(params_for(tmp_path, text)).splitlines()[2:] == expected


@pytest.mark.parametrize("case", REFUSED)
def test_an_invalid_option_file_is_refused_with_its_line_and_cause(tmp_path: Path, case: str) -> None:
    text, details = REFUSED[case]
    with raises(Code.SETTINGS_REFUSED, *details):
        settings_of(params_for(tmp_path, text))


def test_settings_after_64_kib_of_comments_are_read(tmp_path: Path) -> None:
    params = params_for(tmp_path, f"[mysqld]\n# {'x' * 65505}\nmax_connections = 5000\nwait_timeout = 600\n")
    assert settings_of(params).splitlines()[2:] == ["max_connections=5000", "wait_timeout=600"]


def test_socket_and_port_in_the_client_server_group_are_ignored(tmp_path: Path) -> None:
    assert settings_of(params_for(tmp_path, "[client-server]\nsocket=/run/a\nport=3306\n")) == settings_of(
        Params(**BARE)
    )


def test_a_setting_without_a_value_becomes_an_empty_string_or_a_flag() -> None:
    params = Params(**BARE, mariadb_settings=to_setting_entries({"sql_mode": "", "slow_query_log": None}))
    assert settings_of(params).splitlines()[2:] == ["sql_mode=", "slow_query_log"]


def test_the_temporary_server_gets_a_quoted_value_in_an_option_file(tmp_path: Path) -> None:
    """On the command line, the quotes would become part of the value."""
    script = str(temporary_server_script(params_for(tmp_path, READ["quotes"][0]), []))
    written, _, started = script.partition("exec mariadbd")
    assert 'sql_mode="ANSI,NO_ZERO_DATE"' in written and "sql_mode" not in started


@pytest.mark.long
@pytest.mark.parametrize("case", READ)
def test_mariadb_reads_the_same_options_from_the_original_and_the_generated_file(tmp_path: Path, case: str) -> None:
    def options(file: Path) -> list[str]:
        groups = "mysqld server mariadb mariadbd mysqld-11.8 mariadb-11.8 mariadbd-11.8 client-server galera"
        command = ["my_print_defaults", f"--defaults-file={file}", *groups.split()]
        return subprocess.run(command, capture_output=True, text=True, check=True).stdout.splitlines()

    (tmp_path / "ours.cnf").write_text(settings_of(params_for(tmp_path, READ[case][0])))
    assert options(tmp_path / "ours.cnf")[1:] == options(tmp_path / "my.cnf")
