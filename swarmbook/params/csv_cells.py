"""Convert a spreadsheet's cell to the type of a notebook's parameter."""

import contextlib
import re
from typing import Any

from swarmbook.model.notebooks import DeclaredParameter
from swarmbook.params.annotations import expected_instead, literal_choices
from swarmbook.params.user_notebooks import parse_papermill_value

_ANNOTATED_TYPES = {
    **{name: name for name in ("str", "bool", "int", "float", "list", "tuple", "dict")},
    **dict.fromkeys(("sequence", "iterable", "collection", "set"), "list"),
    "mapping": "dict",
}
_BOOLEANS = {"true": True, "yes": True, "1": True, "false": False, "no": False, "0": False}
#: The result of a failed formula, such as #N/A, #REF! or #DIV/0!, also if translated, or of a column that is too narrow.
_SPREADSHEET_ERROR = re.compile(r"#(N/[ABD]|NV|[¡¿]?[^\W\da-z][^\sa-z]+[!?]|#{2,})|Err:5\d\d")


def accepts_empty_text(declared: DeclaredParameter | None) -> bool:
    """Tell whether a parameter is a string, by its default or its annotation, and may be empty."""
    return declared is not None and _type_name(declared) == "str" and not expected_instead(declared.annotation, "")


def cell_value(text: str, declared: DeclaredParameter | None, *, decimal_comma: bool) -> Any:
    """Convert a cell. ``decimal_comma`` tells whether the file may use a dot to group digits.

    Raises:
        ValueError: The text is invalid or ambiguous. The message says what to write instead.
    """
    if _SPREADSHEET_ERROR.fullmatch(text):
        raise ValueError(f'correct this error in the spreadsheet, or write ="{text}" if it is the value')
    annotation = declared.annotation if declared else ""
    for choice in literal_choices(annotation):
        if text == str(choice):
            return choice
    value = _convert(text, _type_name(declared), decimal_comma)
    if expected := expected_instead(annotation, value):
        raise ValueError(f"write {expected}")
    return value


def _convert(text: str, kind: str, decimal_comma: bool) -> Any:
    # Excel saves a long ID as it displays it, such as 1.23457E+11.
    if kind in ("str", "int") and re.fullmatch(r"\d[.,]\d+E\+[1-9]\d", text):
        raise ValueError("the spreadsheet may have dropped digits; format the column as text, and export it again")
    # Exporters write ="007" to stop Excel from dropping the zeros.
    if quoted := re.fullmatch(r'="([^"]*)"', text):
        text = quoted[1]
    if kind == "str":
        return text
    if text == "None":
        return None
    if kind == "bool" or (not kind and text in ("TRUE", "FALSE")):
        if text.lower() not in _BOOLEANS:
            raise ValueError("write true or false")
        return _BOOLEANS[text.lower()]
    if kind == "float":
        return float(_number(text, decimal_comma))
    if kind == "int":
        return _number(text, decimal_comma)
    if kind in ("list", "tuple", "dict"):
        value = parse_papermill_value(text, default=[])
        if not isinstance(value, dict if kind == "dict" else list):
            raise ValueError("write a list as [a, b], and a dict as {a: 1}")
        return value
    return text if re.match(r"0\d", text) else parse_papermill_value(text, default=None)


def _type_name(declared: DeclaredParameter | None) -> str:
    if declared is None:
        return ""
    if choices := literal_choices(declared.annotation):
        return type(choices[0]).__name__
    for word in re.findall(r"\w+", declared.annotation.lower()):
        if word in _ANNOTATED_TYPES:
            return _ANNOTATED_TYPES[word]
    return "" if declared.default is None else type(declared.default).__name__


def _number(text: str, decimal_comma: bool) -> int | float:
    group_separators = "[.,]" if decimal_comma else ","
    if re.fullmatch(rf"[-+]?[1-9]\d{{0,2}}{group_separators}\d{{3}}", text):
        raise ValueError("remove the separator if it groups thousands, or append a zero if it marks decimals")
    text = re.sub("[\N{NO-BREAK SPACE}\N{NARROW NO-BREAK SPACE}]", "", text)  # these only ever group digits
    text = text.replace(",", ".").replace("\N{MINUS SIGN}", "-")
    with contextlib.suppress(ValueError):
        return int(re.sub(r"\.0*$", "", text))
    with contextlib.suppress(ValueError):
        return float(text)
    raise ValueError("write a number without units or thousands separators, such as 1234.5")
