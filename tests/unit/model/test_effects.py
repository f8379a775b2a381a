"""The analysis that finds cells with unknown effects, and steps that are never called."""

import ast

import pytest

from swarmbook.model.effects import classify_definitions, has_known_effects, uncalled_steps

DEFINITIONS = ast.parse("class Publish(Step): ...\n@look()\ndef prices(book): ...\ndef helper(book): ...")


@pytest.mark.parametrize(
    ("code", "declared"),
    [
        ("import os\ndef clean(): os.remove('x')", True),
        ("step = Publish(1)\nprint(step(book).frame)", True),
        ("book.sql('SELECT 1')", True),
        ("book.sql('SELECT 1 INTO OUTFILE %s', ['x'])", False),
        ("book.sql(query)", False),
        ("helper(book)", False),
        ("Publish(os.remove('x'))(book)", False),
        ("def clean(x=os.remove('x')): ...", False),
        ("class Clean: os.remove('x')", False),
        ("Path('x').unlink()", False),
        ("sorted(files, key=lambda file: file.unlink())", False),
    ],
)
def test_a_cell_has_known_effects_only_if_it_just_defines_names_or_calls_steps(code, declared):
    assert has_known_effects(ast.parse(code), classify_definitions([DEFINITIONS])) is declared


@pytest.mark.parametrize(
    ("code", "uncalled"),
    [
        ("prices\nPublish()", ["Publish", "prices"]),
        ("step = Publish()\nprices(book)", ["Publish"]),
        ("step = Publish()\nstep(book)", ["prices"]),
        ("for step in (Publish(), prices): step(book)", []),
    ],
)
def test_a_step_is_reported_as_uncalled_unless_a_later_cell_calls_it(code, uncalled):
    assert uncalled_steps({1: DEFINITIONS, 2: ast.parse(code)}).get(1, []) == uncalled
