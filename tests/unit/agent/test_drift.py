"""A definition differs only if both versions are known for the same position, and only the minority is named."""

import pytest

from swarmbook.agent.definitions import table_digest
from swarmbook.agent.drift import Bucket, Digest, Verdict, differing_objects, is_outvoted, next_verdict

TABLE = "table app.t"
OLD = Digest("old", "old")
NEW = Digest("new", "new")
INDEXED = Digest("indexed", "old")
NONE = frozenset()


def bucket(digest, since=5, until=9, **fields):
    return Bucket({TABLE: digest} if digest else {}, since=since, until=until, **fields)


@pytest.mark.parametrize(
    ("own", "others", "equal", "named"),
    [
        (bucket(NEW), [bucket(OLD), bucket(OLD)], 0, True),
        (bucket(None), [bucket(OLD), bucket(OLD)], 0, True),
        (bucket(OLD), [bucket(NEW)], 1, False),
        (bucket(OLD), [bucket(NEW)], 0, True),
        (bucket(OLD), [bucket(NEW), bucket(None)], 0, True),
        (bucket(OLD, until=9), [bucket(NEW, since=10, until=12)] * 2, 0, False),
        (bucket(OLD, until=10), [bucket(NEW, since=10, until=12)] * 2, 0, True),
        (bucket(NEW, since=None), [bucket(OLD)] * 2, 0, False),
        (bucket(INDEXED), [bucket(OLD)] * 2, 0, True),
        (bucket(OLD), [bucket(INDEXED, builds_index=True), bucket(INDEXED)], 0, False),
        (bucket(NEW, builds_index=True), [bucket(OLD)] * 2, 0, True),
    ],
    ids=[
        "minority",
        "missing",
        "majority",
        "two members",
        "no majority",
        "lagging",
        "caught up",
        "position unknown",
        "extra index",
        "online index",
        "other change during an online index",
    ],
)
def test_a_member_is_named_only_for_a_confirmed_difference(own, others, equal, named):
    assert differing_objects(own, others, equal=equal, before=NONE) == ({TABLE} if named else NONE)


def test_a_known_difference_stands_while_the_members_cannot_be_compared():
    before = frozenset({TABLE})
    others = [bucket(OLD, since=None)] * 2
    assert differing_objects(bucket(NEW), others, equal=0, before=before) == before
    assert differing_objects(bucket(OLD), others, equal=0, before=before) == NONE


def test_a_tables_digest_ignores_the_counter_and_can_ignore_non_unique_indexes():
    def digest(keys, options="", has_tablespace=True):
        text = rf"CREATE TABLE `t` (\n  `id` int(11) NOT NULL{keys}\n) ENGINE=InnoDB{options}"
        return table_digest(text, has_tablespace=has_tablespace)

    plain = digest("")
    indexed = digest(r",\n  KEY `i` (`id`)")
    assert digest("", " AUTO_INCREMENT=7") == plain
    assert indexed.whole != plain.whole
    assert indexed.without_indexes == plain.without_indexes
    assert digest(r",\n  UNIQUE KEY `i` (`id`)").without_indexes != plain.without_indexes
    assert digest("", has_tablespace=False).without_indexes != plain.without_indexes


@pytest.mark.parametrize(
    ("later", "named"),
    [(bucket(NEW, until=12), True), (bucket(NEW, until=7), False), (bucket(None, since=8, until=12), False)],
    ids=["remains", "lagging", "dropped meanwhile"],
)
def test_a_difference_is_reported_once_all_members_have_passed_its_position(later, named):
    own = bucket(None, until=12)
    first = next_verdict(Verdict(), own, [bucket(NEW, until=7)], equal=0)
    assert (first.differing, first.suspected) == (NONE, {TABLE})
    assert next_verdict(first, own, [later], equal=0).differing == ({TABLE} if named else NONE)


@pytest.mark.parametrize(
    ("peers", "members", "outvoted"),
    [("bb", 3, True), ("bbba", 5, True), ("b", 2, False), ("b", 3, False), ("bc", 3, False), ("bba", 4, False)],
)
def test_a_member_is_outvoted_only_by_a_majority_that_agrees(peers, members, outvoted):
    assert is_outvoted("a", peers, members=members) is outvoted
