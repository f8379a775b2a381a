"""Typed names for the values of a change, which plans and records store as a flat list of strings."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any, overload

FieldValue = str | int | Sequence[str]


@dataclass
class Field[T]:
    """A descriptor: ``Fields.user`` is the field that an action declares, and ``change.user`` is its value.

    Args:
        convert: Converts the stored text to the field's type.
        variadic: The field takes all values that the action's other fields leave over.
        required: If false, a missing value is read as an empty string.
    """

    convert: Callable[[Any], T]
    variadic: bool = False
    required: bool = True
    name: str = ""

    def optional(self) -> Field[T]:
        """Return this field for an action whose changes may omit it."""
        return replace(self, required=False)

    def to_things(self, value: FieldValue) -> list[str]:
        """Return a value in its stored form, or raise TypeError if it has the wrong type."""
        if self.variadic:
            if not isinstance(value, list | tuple) or not all(isinstance(item, str) for item in value):
                raise TypeError(f"{self.name} must be a list of strings: {value!r}")
            return list(value)
        expected = int if self.convert is int else str
        if not isinstance(value, expected):
            raise TypeError(f"{self.name} must be of type {expected.__name__}: {value!r}")
        if not self.required and not value:
            return []
        return [value if isinstance(value, str) else str(value)]

    def __set_name__(self, owner: type, name: str) -> None:
        self.name = name

    @overload
    def __get__(self, change: None, owner: type) -> Field[T]: ...

    @overload
    def __get__(self, change: Fields, owner: type) -> T: ...

    def __get__(self, change: Fields | None, owner: type) -> Field[T] | T:
        if change is None:
            return self
        return self.convert(change._stored_value(self.name))

    def __str__(self) -> str:
        if self.variadic:
            return f"*{self.name}"
        return self.name if self.required else f"{self.name}?"


class Fields:
    """Every field that an action can declare. ``Change`` inherits the fields as attributes."""

    days = Field(int)
    mtu = Field(int)
    port = Field(int)
    seconds = Field(int)
    segments = Field(int)
    database = Field(str)
    device = Field(str)
    label = Field(str)
    layout = Field(str)
    method = Field(str)
    name = Field(str)
    node_id = Field(str)
    options = Field(str)
    path = Field(str)
    position = Field(str)
    repository = Field(str)
    role = Field(str)
    service = Field(str)
    snapshot = Field(str)
    source = Field(str)
    source_hosts = Field(str)
    state = Field(str)
    subnet = Field(str)
    table = Field(str)
    transactions = Field(str)
    user = Field(str)
    addresses = Field(tuple[str, ...], variadic=True)
    databases = Field(tuple[str, ...], variadic=True)
    details = Field(tuple[str, ...], variadic=True)
    layers = Field(tuple[str, ...], variadic=True)
    names = Field(tuple[str, ...], variadic=True)
    paths = Field(tuple[str, ...], variadic=True)
    privileges = Field(tuple[str, ...], variadic=True)
    rules = Field(tuple[str, ...], variadic=True)

    def _stored_value(self, name: str) -> str | list[str]:
        raise NotImplementedError


def fits(fields: Sequence[Field[Any]], things: Sequence[str]) -> bool:
    """Tell whether every required field has a stored value, and every value has a field."""
    minimum = sum(field.required and not field.variadic for field in fields)
    unlimited = any(field.variadic for field in fields)
    return len(things) >= minimum and (unlimited or len(things) <= len(fields))


def flatten(fields: Sequence[Field[Any]], values: Mapping[str, FieldValue]) -> tuple[str, ...]:
    """Convert named values to their stored form. An omitted list is empty.

    Raises:
        TypeError: A field is unknown, is missing, or has the wrong type.
    """
    if unknown := values.keys() - {field.name for field in fields}:
        raise TypeError(f"unknown fields: {', '.join(sorted(unknown))}; expected ({', '.join(map(str, fields))})")
    things: list[str] = []
    omitted = ""
    for field in fields:
        if field.name not in values and field.required and not field.variadic:
            raise TypeError(f"the field {field.name} is missing")
        stored = field.to_things(values[field.name]) if field.name in values else []
        if stored and omitted:  # The first value would be read back as the omitted field.
            raise TypeError(f"the field {field.name} requires the field {omitted}")
        if not stored and not field.variadic:
            omitted = field.name
        things += stored
    return tuple(things)


def values_by_field(fields: Sequence[Field[Any]], things: Sequence[str]) -> dict[str, str | list[str]]:
    """Assign a change's stored values to its action's fields, in order.

    Example:
        >>> values_by_field([Fields.addresses, Fields.port], ["public", "private", "2376"])
        {'addresses': ['public', 'private'], 'port': '2376'}
    """
    values: dict[str, str | list[str]] = {}
    remaining = list(things)
    for position, field in enumerate(fields, 1):
        if field.variadic:
            later_fields = len(fields) - position
            count = max(0, len(remaining) - later_fields)
            values[field.name] = remaining[:count]
            del remaining[:count]
        elif remaining:
            values[field.name] = remaining.pop(0)
        elif not field.required:
            values[field.name] = ""
    return values
