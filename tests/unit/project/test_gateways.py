"""Scripts reach a member's container and its client through one module."""

import re

#: The exercises show the commands that a learner types.
EXEMPT = ("components/galera/members.py", "exercises/")


def test_only_one_module_finds_a_container_and_starts_its_client(root):
    own_way = re.compile(r"c=\$\(.* -q \| head -n 1\)|docker exec .* mariadb\b(?!-)")
    package = root / "swarmbook"
    files = [file for file in package.rglob("*.py") if not str(file.relative_to(package)).startswith(EXEMPT)]
    assert [file.name for file in files if own_way.search(file.read_text())] == []
