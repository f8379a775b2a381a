"""`alter`, `migrate` and `restore --only` give the same results as the stock programs, on generated tables."""

import os

import pytest

from .generated.comparison import COMMANDS, assert_same_as_stock

pytestmark = [pytest.mark.long, pytest.mark.timeout(3600)]
TABLES = int(os.environ.get("SWARMBOOK_GENERATED_TABLES", "100"))
SEED = int(os.environ.get("SWARMBOOK_GENERATED_SEED", "1"))


@pytest.fixture(scope="module")
def lab(make_lab):
    return make_lab(["g1", "g2", "g3"], lab_disk_gb=8, with_endpoint=True, mariadb_binlog_days=1)


@pytest.mark.parametrize("command", COMMANDS)
def test_generated_tables_match_the_stock_programs(lab, command):
    assert_same_as_stock(lab, tables=TABLES, seed=SEED, only=[command])
