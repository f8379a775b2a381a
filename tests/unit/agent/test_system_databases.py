"""The lists of system databases agree with each other."""

from swarmbook.agent.system_databases import SYSTEM_DATABASES, is_user_database
from swarmbook.params.checks import _RESERVED_SCHEMAS


def test_neither_a_system_database_nor_a_stray_directory_belongs_to_the_user() -> None:
    listed = [*SYSTEM_DATABASES, "#mysql50#lost+found", "shop", "system"]
    assert list(filter(is_user_database, listed)) == ["shop", "system"]


def test_no_system_database_can_be_declared() -> None:
    assert set(SYSTEM_DATABASES) <= set(_RESERVED_SCHEMAS)
