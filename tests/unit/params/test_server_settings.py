"""Custom MariaDB settings: which are accepted, and which are refused because they would break the cluster."""

from pathlib import Path

import pytest

from swarmbook.base.codes import Code
from swarmbook.base.errors import ParameterError
from swarmbook.components.galera.settings import settings_of
from swarmbook.params import Params, load_params
from swarmbook.params.server_settings import refused_settings
from swarmbook.testing.errors import raises

#: Parameters that add no line before the operator's settings.
BARE = {"with_endpoint": False, "mariadb_binlog_days": 0}

GALERA_CNF = """# as people have it
[client]
port = 3307
[mysqld]
max_connections = 500   # more
innodb-log-file-size=256M
sql_mode = STRICT_ALL_TABLES,NO_ZERO_DATE

[server]
event_scheduler=ON
skip_external_locking
[mysqldump]
quick
"""


@pytest.mark.parametrize("text", ["[max_connections=500, 'sql-mode=A,B']", "{max_connections: 500, sql-mode: 'A,B'}"])
def test_settings_can_be_given_as_a_list_or_as_a_mapping(tmp_path: Path, text: str) -> None:
    file = tmp_path / "lab.yaml"
    file.write_text(f"cluster: lab\nmariadb_settings: {text}\n")
    params = load_params(file).model_copy(update=BARE)
    assert settings_of(params) == "[mariadbd]\ninnodb_buffer_pool_size=128M\nmax_connections=500\nsql-mode=A,B\n"


def test_the_binary_log_ids_are_shared_within_a_cluster_and_differ_between_clusters() -> None:
    lines = settings_of(Params(mariadb_binlog_days=3)).splitlines()[2:]
    assert {"log_bin=binlog", "log_slave_updates=ON", "sync_binlog=1", "binlog_expire_logs_seconds=259200"} < set(lines)
    (number,) = {line.partition("=")[2] for line in lines if line.startswith(("wsrep_gtid_domain_id", "server_id"))}
    other = settings_of(Params(cluster="other", mariadb_binlog_days=3))
    assert 10_000 <= int(number) < 100_000 and f"server_id={number}" not in other


def test_only_the_server_sections_of_an_option_file_are_read(tmp_path: Path) -> None:
    (tmp_path / "my.cnf").write_text(GALERA_CNF)
    params = Params(**BARE, mariadb_settings=[f"file:{tmp_path}/my.cnf", "max_connections=77"])
    assert settings_of(params).splitlines()[2:] == [
        "max_connections=77",
        "innodb-log-file-size=256M",
        "sql_mode=STRICT_ALL_TABLES,NO_ZERO_DATE",
        "event_scheduler=ON",
        "skip_external_locking",
    ]


@pytest.mark.parametrize(
    "name",
    [
        "wsrep_on", "wsrep-cluster-address", "loose_wsrep_provider_options", "binlog-format", "innodb_autoinc_lock_mode", "datadir", "port",
        "bind-address", "ssl_ca", "require_secure_transport", "plugin_load", "skip-grant-tables", "read_only", "innodb_force_recovery", "sync_binlog", "gtid-strict-mode", "binlog_ignore_db", "encrypt_binlog",
        "log_bin_trust_function_creators", "disable-autocommit", "tls_version", "init_file", "log_bin", "server-id", "skip-networking",
        "innodb_flush_log_at_trx_commit", "wsrep_ignore_apply_errors", "wsrep_OSU_method", "skip-log-bin", "wsrep_provider_gcache_size",
    ],
)  # fmt: skip
def test_settings_that_would_break_the_cluster_are_refused(name: str, tmp_path: Path) -> None:
    assert len(refused_settings([f"{name}=0"])) == 1
    file = tmp_path / "lab.yaml"
    file.write_text(f"cluster: lab\nmariadb_settings:\n  {name}: 0\n")
    with pytest.raises(ParameterError, match="mariadb_settings") as caught:
        load_params(file)
    assert name in str(caught.value)
    (tmp_path / "my.cnf").write_text(f"[mysqld]\nmax_connections=5\n{name} = 0\n")
    with raises(Code.SETTINGS_REFUSED, "my.cnf, line 3", name):
        settings_of(Params(**BARE, mariadb_settings=[f"file:{tmp_path}/my.cnf"]))


@pytest.mark.parametrize(
    "name",
    [
        "wsrep_slave_threads", "wsrep_sync_wait", "max_connections", "innodb_io_capacity", "sql_mode", "log_bin_trust_function_creators=1",
        "wsrep_max_ws_size", "wsrep_auto_increment_control", "ssl_cipher", "plugin_load_add", "relay_log_space_limit", "slow_query_log_file",
        "secure_file_priv", "gtid_cleanup_batch_size", "local-infile", "innodb_buffer_pool_size=1G", "max_binlog_size=1G", "binlog-format=ROW",
        "default_storage_engine='InnoDB'", "innodb_flush_log_at_trx_commit=1", "skip-name-resolve", "tls_version=TLSv1.3",
        'wsrep_provider_options="gcs.fc_limit=128; gcache.size=1G"',
    ],
)  # fmt: skip
def test_safe_settings_are_accepted(name: str) -> None:
    assert refused_settings([name]) == []


@pytest.mark.parametrize("option", ["pc.ignore_sb=true", "gcs.fc_limit=1;socket.ssl=no", "gcache.recover=no"])
def test_unsafe_provider_options_are_refused(option):
    (refused,) = refused_settings([f"wsrep_provider_options={option}"])
    assert refused.startswith("wsrep_provider_options:") and "gcache.size" in refused


def test_utf8mb4_is_the_default_unless_the_operator_chooses_a_character_set():
    assert "character_set_server=utf8mb4" in settings_of(Params(), utf8mb4=True)
    assert "utf8mb4" not in settings_of(Params(**BARE, mariadb_settings=["collation-server=latin1_bin"]), utf8mb4=True)


def test_a_later_setting_overrides_an_earlier_one_even_if_its_name_is_spelled_differently(tmp_path: Path) -> None:
    (tmp_path / "my.cnf").write_text("[mysqld]\nmax-connections=500\n")
    file = f"file:{tmp_path}/my.cnf"
    assert settings_of(Params(**BARE, mariadb_settings=[file, "max_connections=77"])).splitlines()[2:] == [
        "max_connections=77"
    ]
    assert settings_of(Params(**BARE, mariadb_settings=["max_connections=77", file])).splitlines()[2:] == [
        "max-connections=500"
    ]


def test_a_duplicate_setting_is_refused() -> None:
    assert refused_settings(["max-connections"]) == []
    (refused,) = refused_settings(["max_connections", "max-connections"])
    assert refused.startswith("max-connections:")


@pytest.mark.parametrize("line", ["!include /etc/passwd", "!includedir /etc"])
def test_include_directives_are_refused(tmp_path: Path, line: str) -> None:
    (tmp_path / "my.cnf").write_text(f"[mysqld]\n{line}\n")
    with raises(Code.SETTINGS_REFUSED, "my.cnf, line 2"):
        settings_of(Params(**BARE, mariadb_settings=[f"file:{tmp_path}/my.cnf"]))


def test_a_missing_option_file_is_reported(tmp_path: Path) -> None:
    with raises(Code.FILE_FAILED, "nowhere.cnf"):
        settings_of(Params(**BARE, mariadb_settings=[f"file:{tmp_path}/nowhere.cnf"]))


@pytest.mark.parametrize(
    "setting",
    [
        "report_password=Tulip-4711",
        "loose-report-pass = 'Tulip-4711'",
        "s3_secret_key=Tulip-4711",
        "s3_access_key=Tulip-4711",
        "hashicorp-key-management-token=Tulip-4711",
        "file_key_management_filekey=Tulip-4711",
        "ssl_passphrase=pass:Tulip-4711",
        "feedback_url=https://ann:Tulip-4711@example.com/post",
        "init_slave=SET PASSWORD FOR ann = PASSWORD('Tulip-4711')",
    ],
)
def test_a_setting_with_a_secret_is_refused_without_showing_it(setting: str) -> None:
    (refused,) = refused_settings([setting])
    assert "secret" in refused and "Tulip" not in refused


@pytest.mark.parametrize(
    "setting",
    [
        "disconnect_on_expired_password=ON",
        "disconnect_on_expired_password",
        "default_password_lifetime=90",
        "max_password_errors=10",
        "innodb_ft_min_token_size=2",
        "max_seeks_for_key=1000",
        "file_key_management_filekey=FILE:/run/secrets/key",
    ],
)
def test_a_setting_that_only_mentions_a_secret_is_allowed(setting: str) -> None:
    assert refused_settings([setting]) == []
