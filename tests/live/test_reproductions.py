"""Every file in ``tests/reproductions`` shows its fault on the stock server, and not with the corrections."""

import contextlib
import functools
import os

import pytest

from swarmbook.docker.host_engine import ensure_engine
from swarmbook.images import ensure_image
from swarmbook.images.pins import recipe_of
from swarmbook.params import Params

from .plain_servers import servers_of
from .reproductions import FOLDER, assert_is_correct, assert_shows_fault, read_reproduction

SERIES = os.environ.get("SWARMBOOK_TEST_SERIES", "11.8 10.11").split()
REPRODUCTIONS = [read_reproduction(path) for path in sorted(FOLDER.glob("*.sql"))]
#: `make test-live` runs these on MariaDB 11.8. They cover the provider and both plugins.
SAMPLE = {
    "any_account_can_grant_any_role",
    "ddl_loses_time_zone",
    "failed_statement_is_replicated",
    "foreign_definer_is_checked_too_late",
    "replicated_write_is_missing_from_binlog",
}


def case(series, reproduction):
    is_in_sample = series == "11.8" and reproduction.name in SAMPLE
    marks = [] if is_in_sample else [pytest.mark.long]
    return pytest.param(series, reproduction, id=f"{series}-{reproduction.name}", marks=marks)


each_case = pytest.mark.parametrize(
    ("series", "reproduction"), [case(series, reproduction) for series in SERIES for reproduction in REPRODUCTIONS]
)


@pytest.fixture(scope="module")
def servers(docker_engine):
    """Return a function that gives the servers of an image. Each image's container is started once."""
    with contextlib.ExitStack() as containers:

        @functools.cache
        def of(series, *, corrections):
            params = Params(mariadb_version=series, mariadb_corrections=corrections)
            image, _ = ensure_image(ensure_engine(), recipe_of(params, "galera"))
            return containers.enter_context(servers_of(docker_engine, image, corrections=corrections))

        yield of


@each_case
def test_the_stock_server_has_the_fault_in_exactly_the_affected_series(servers, series, reproduction):
    """If MariaDB has fixed a fault, retire its correction: see tests/reproductions/README.md."""
    stock = servers(series, corrections=False)
    if series in reproduction.series:
        assert_shows_fault(stock, reproduction)
    else:
        assert_is_correct(stock, reproduction)


@each_case
def test_the_corrections_prevent_the_fault(servers, series, reproduction):
    assert_is_correct(servers(series, corrections=True), reproduction)


@pytest.mark.parametrize(
    "series", [pytest.param(each, marks=[] if each == "11.8" else [pytest.mark.long]) for each in SERIES]
)
@pytest.mark.parametrize(
    "options", [[], ["log_bin=binlog", "log_slave_updates=ON", "wsrep_gtid_mode=ON"]], ids=["plain", "binary logs"]
)
def test_a_schema_change_with_session_settings_takes_one_gtid_on_every_member(servers, series, options):
    """The members count GTIDs separately, also without binary logs."""
    corrected = servers(series, corrections=True)

    def last_numbers():
        return [corrected.last_gtid_number(node) for node in (1, 2)]

    with corrected.running(2, options), corrected.connect(1) as session:
        session.query("CREATE TABLE test.t (id INT PRIMARY KEY)")
        for number, setting in enumerate(["time_zone = '+05:00'", "time_zone = '-08:00', default_week_format = 3"]):
            before = last_numbers()
            session.query(f"SET {setting}")
            session.query(f"ALTER TABLE test.t ADD at{number} TIMESTAMP NOT NULL DEFAULT '2020-01-01 12:00:00'")
            assert last_numbers() == [each + 1 for each in before]
        assert corrected.dump(1) == corrected.dump(2)
