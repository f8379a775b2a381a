"""Build HTML and SVG, escaping text by default."""

import html
from collections.abc import Iterable

from swarmbook.base.sanitize import sanitize_text

#: Elements that are written as self-closing tags when they are empty.
_SELF_CLOSING = frozenset(("br", "circle", "hr", "img", "line", "meta", "path", "rect"))


class Markup(str):
    """A string that is already HTML or SVG, and so is not escaped again."""

    __slots__ = ()


def escape(value: object) -> Markup:
    """Escape a value, unless it is already :class:`Markup`.

    Example:
        >>> escape("<b>")
        '&lt;b&gt;'
        >>> escape(tag("b", "<b>"))
        '<b>&lt;b&gt;</b>'
    """
    return value if isinstance(value, Markup) else Markup(html.escape(sanitize_text(str(value))))


def join_markup(parts: Iterable[object], between: object = "") -> Markup:
    """Join parts with a separator, escaping everything that is not :class:`Markup`."""
    return Markup(escape(between).join(escape(part) for part in parts))


def tag(name: str, *parts: object, **attributes: object) -> Markup:
    """Build an element.

    Args:
        parts: The contents. Each part is escaped unless it is :class:`Markup`.
        attributes: In a name, ``_`` becomes ``-`` and a trailing ``_`` is dropped (``class_``). None and False omit the
            attribute, and True writes it without a value.

    Example:
        >>> tag("td", "a < b", class_="num", data_c="seconds")
        '<td class="num" data-c="seconds">a &lt; b</td>'
    """
    rendered = "".join(
        f" {_attribute_name(key)}" if value is True else f' {_attribute_name(key)}="{escape(value)}"'
        for key, value in attributes.items()
        if value is not None and value is not False
    )
    if name in _SELF_CLOSING and not parts:
        return Markup(f"<{name}{rendered}/>")
    return Markup(f"<{name}{rendered}>{join_markup(parts)}</{name}>")


def _attribute_name(key: str) -> str:
    return key.removesuffix("_").replace("_", "-")
