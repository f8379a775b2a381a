"""A direct load must recognize the current rows in a dump with history from MariaDB 10.11."""

import pytest

from swarmbook.phases.migrate.dump import scan_dump

SETTING = (
    "/*M!101100 SET @old=@@session.system_versioning_insert_history, @@session.system_versioning_insert_history=1 */;"
)


@pytest.mark.parametrize(
    ("setting", "year", "expected"), [(SETTING, 2038, True), (SETTING, 2030, False), ("", 2038, False)]
)
def test_the_old_end_date_counts_only_in_a_dump_with_history(tmp_path, setting, year, expected):
    file = tmp_path / "dump.sql"
    file.write_text(f"{setting}\nINSERT INTO price (id, row_end) VALUES (1, '{year}-01-19 03:14:07.999999');\n")
    assert scan_dump(file, "app").outline.has_old_history == expected
