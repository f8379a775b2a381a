"""The inputs of a batch, as spreadsheets save them."""

import nbformat
import pytest

from swarmbook.base.errors import ParameterError
from swarmbook.model.notebooks import DeclaredParameter, UserNotebook
from swarmbook.params.annotations import annotation_warning
from swarmbook.params.csv_cells import cell_value
from swarmbook.params.csv_inputs import read_input_table

DEFAULTS = "account_id = ''\ncity: str | None = None\nrate = 0.5\ncount = 1\nfinal = False\ntags = []\nother = None"
TABLE = "account_id,city,rate,count,final\n007,Köln,1.5,12,true\n"


@pytest.fixture
def read(home):
    cell = nbformat.v4.new_code_cell(DEFAULTS, metadata={"tags": ["parameters"]})
    nbformat.write(nbformat.v4.new_notebook(cells=[cell]), home / "job.ipynb")

    def read_table(text, encoding="utf-8"):
        (home / "inputs.csv").write_bytes(text.encode(encoding))
        return read_input_table(home / "inputs.csv", UserNotebook("job.ipynb"))

    return read_table


@pytest.mark.parametrize(
    ("text", "encoding", "warnings"),
    [
        (TABLE.replace("\n", "\r\n"), "utf-8-sig", 0),
        (TABLE.replace(",", "\t"), "utf-16", 0),
        (f"City,,,,\n\n{TABLE},,,,\n", "utf-8", 0),
        ('sep=;\nAccount ID;City;Rate;Count;Final;Notes\n="007";Köln;1,5;12,00;TRUE;"a;\nb"', "utf-8", 1),
    ],
)
def test_every_export_gives_the_same_values(read, text, encoding, warnings):
    table = read(text, encoding)
    (row,) = table.rows.values()
    assert repr(row) == repr({"account_id": "007", "city": "Köln", "rate": 1.5, "count": 12, "final": True})
    assert len(table.warnings) == warnings


@pytest.mark.parametrize(("city", "encoding"), [("Köln", "cp1252"), ("Київ", "cp1251")])
def test_a_legacy_encoding_is_refused_instead_of_guessed(read, city, encoding):
    with pytest.raises(ParameterError, match="save it as UTF-8") as caught:
        read(TABLE.replace("Köln", city), encoding)
    assert caught.value.where.endswith("line 2")


def test_cells_follow_the_parameters_type(read):
    table = read('account_id,city,count,tags,other\nNone,12,,"[a, 1]",007\n,,007,,7\n')
    assert table.rows == {
        2: {"account_id": "None", "city": "12", "tags": ["a", 1], "other": "007"},
        3: {"account_id": "", "city": "", "count": 7, "other": 7},
    }


@pytest.mark.parametrize(
    ("text", "line"),
    [
        ("007,Köln", 1),
        ("city", 1),
        ("city,City\na,b", 1),
        ('count\n"1,234"', 2),
        ("city;count\na;1.234", 2),
        ("rate\n15%", 2),
        ("rate\n1,5", 2),
        ("final\nmaybe", 2),
        ("city,count\na,1\nTotal,1", 3),
        ("city,count\na,1\nSum,1", 3),
        ("city\n#N/A", 2),
        ("other\n#REF!", 2),
        ("city\n#DIV/0!", 2),
        ("city,cuont\na,1", 1),
        ("tags\na", 2),
        ('city\n"a\nb', 2),
        (f"{TABLE}Exported today", 3),
    ],
)
def test_a_doubtful_table_is_refused_with_its_line(read, text, line):
    with pytest.raises(ParameterError) as caught:
        read(text)
    assert caught.value.where.endswith(f"line {line}")


def test_a_collection_of_strings_is_not_read_as_text():
    declared = DeclaredParameter(object, "Any", None, "None", "Optional[Sequence[str]]")
    assert cell_value("[north, south]", declared, decimal_comma=False) == ["north", "south"]


@pytest.mark.parametrize("default", ["", 0])
def test_an_id_that_excel_has_rounded_is_refused(default):
    with pytest.raises(ValueError, match="digits"):
        cell_value("1.23457E+11", DeclaredParameter(object, "Any", default, ""), decimal_comma=False)


@pytest.mark.parametrize(
    ("annotation", "accepted", "refused"),
    [
        ("Literal['list', '007']", {"list": "list", "007": "007"}, "zzz"),
        ("Optional[typing.Literal[1, 2]]", {"2": 2, "1.0": 1, "None": None}, "3"),
        ("int | None", {"2,0": 2}, "2.5"),
    ],
)
def test_a_cell_must_fit_its_annotation(annotation, accepted, refused):
    declared = DeclaredParameter(object, "Any", None, "None", annotation)
    assert {text: cell_value(text, declared, decimal_comma=True) for text in accepted} == accepted
    with pytest.raises(ValueError, match="write"):
        cell_value(refused, declared, decimal_comma=True)


def test_a_number_is_only_limited_by_an_annotation(read):
    assert read("count\n2.5").rows == {2: {"count": 2.5}}


@pytest.mark.parametrize(
    ("annotation", "value", "warns"),
    [
        ("datetime.date", "2026-01-31", True),
        ("date | str", "x", False),
        ("int", 2.5, True),
        ("int | float", 2.5, False),
    ],
)
def test_a_value_that_contradicts_its_annotation_gets_a_warning(annotation, value, warns):
    assert bool(annotation_warning("name", annotation, value)) == warns


def test_text_that_only_resembles_a_spreadsheet_error_or_a_total_is_a_value(read):
    rows = read('city\n#FF0000\n#general\nsum\n="#N/A"').rows
    assert [row["city"] for row in rows.values()] == ["#FF0000", "#general", "sum", "#N/A"]
