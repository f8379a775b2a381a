"""Convert the HTML of notebook outputs and reports to Markdown that GitHub renders.

GitHub removes styles, inline SVG and embedded images. Tables and collapsed sections therefore stay as bare HTML, and
images become files.
"""

import base64
import html
import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from html.parser import HTMLParser

_VOID_TAGS = {"br", "hr", "img", "meta", "wbr"}
_OMITTED_TAGS = {"head", "nav", "script", "style", "svg"}
_CONTAINER_TAGS = {"", "body", "div", "header", "html", "main", "section"}
_HEADING_MARKS = {"h1": "#", "h2": "##", "h3": "###"}
_KEPT_INLINE_TAGS = {"b", "code", "em", "li", "ol", "strong", "td", "th", "ul"}
_SVG_URL_PREFIX = "data:image/svg+xml;base64,"
#: Matches the title of a step's complete list of requests, in a notebook and in a report.
_REQUEST_LIST = re.compile(r"\d+ requests? on \d+ hosts?")


@dataclass
class Element:
    """An HTML element. The root of a document has no tag."""

    tag: str = ""
    attributes: dict[str, str] = field(default_factory=dict)
    children: list[Element | str] = field(default_factory=list)

    def text(self) -> str:
        return "".join(child if isinstance(child, str) else child.text() for child in self.children)

    def find_all(self, tag: str) -> Iterator[Element]:
        for child in self.children:
            if isinstance(child, Element):
                if child.tag == tag:
                    yield child
                yield from child.find_all(tag)


class _TreeBuilder(HTMLParser):
    def __init__(self) -> None:
        super().__init__()
        self.open = [Element()]

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        element = Element(tag, {name: value or "" for name, value in attrs})
        self.open[-1].children.append(element)
        if tag not in _VOID_TAGS:
            self.open.append(element)

    def handle_endtag(self, tag: str) -> None:
        if self.open[-1].tag == tag:
            self.open.pop()

    def handle_data(self, data: str) -> None:
        self.open[-1].children.append(data)


def parse_html(text: str) -> Element:
    """Parse well-formed HTML."""
    builder = _TreeBuilder()
    builder.feed(text)
    builder.close()
    return builder.open[0]


def fenced(language: str, text: str) -> str:
    """Put a text in a code fence that is longer than any run of backticks in the text."""
    longest = max((len(ticks) for ticks in re.findall("`+", text)), default=0)
    fence = "`" * max(3, longest + 1)
    return f"{fence}{language}\n{text.rstrip()}\n{fence}"


def collapsed(title: str, body: str) -> str:
    """Render a collapsed section. ``title`` is HTML, and ``body`` is Markdown."""
    return f"<details><summary>{title}</summary>\n\n{body}\n\n</details>"


@dataclass
class Page:
    """A Markdown page, which collects the SVG files that it shows."""

    name: str
    pictures: dict[str, str] = field(default_factory=dict)

    def add_picture(self, svg: str, description: str) -> str:
        """Store a picture, and return the Markdown that shows it."""
        file = f"pictures/{self.name}-{len(self.pictures) + 1}.svg"
        self.pictures[file] = svg + "\n"
        alt_text = " ".join(re.sub(r"[\[\]]", "", description).split())
        return f"![{alt_text}]({file})"

    def convert(self, node: Element | str) -> str:
        """Convert an element to Markdown blocks."""
        if isinstance(node, str) or node.tag == "p":
            return _paragraph(node)
        if node.tag in _OMITTED_TAGS:
            return ""
        if node.tag in _CONTAINER_TAGS:
            return self._convert_all(node.children)
        if node.tag in _HEADING_MARKS:
            return f"{_HEADING_MARKS[node.tag]} {_inline(node)}"
        if node.tag == "pre":
            return fenced("text", node.text())
        if node.tag == "table":
            return _table([_inline(row) for row in node.find_all("tr")])
        if node.tag == "dl":
            pairs = zip(node.find_all("dt"), node.find_all("dd"))
            return _table([f"<th>{_inline(name)}</th><td>{_inline(value)}</td>" for name, value in pairs])
        if node.tag == "details":
            return self._convert_details(node)
        if node.tag == "img":
            return self._convert_image(node)
        return _paragraph(node)

    def _convert_all(self, nodes: list[Element | str]) -> str:
        return "\n\n".join(filter(None, map(self.convert, nodes)))

    def _convert_details(self, details: Element) -> str:
        summary = next(details.find_all("summary"))
        if requests := _REQUEST_LIST.search(summary.text()):
            return f"<p><em>The run's record lists {requests[0]} here.</em></p>"
        body = [child for child in details.children if child is not summary]
        return collapsed(_title(summary), self._convert_all(body))

    def _convert_image(self, image: Element) -> str:
        source = image.attributes["src"]
        if not source.startswith(_SVG_URL_PREFIX):
            raise ValueError(f"{self.name} has an image that is not an embedded SVG: {source[:40]}")
        svg = base64.b64decode(source.removeprefix(_SVG_URL_PREFIX)).decode()
        return self.add_picture(svg, image.attributes.get("alt", ""))


def _inline(node: Element | str) -> str:
    """Render an element as one line of bare HTML, because a blank line would end an HTML block in Markdown."""
    if isinstance(node, str):
        return html.escape(node, quote=False).replace("\n", "<br>")
    if node.tag in _OMITTED_TAGS:
        return ""
    if node.tag == "br":
        return "<br>"
    # Skip the line breaks that only lay out the HTML source.
    children = [child for child in node.children if not (isinstance(child, str) and re.fullmatch(r"\s*\n\s*", child))]
    content = "".join(map(_inline, children))
    return f"<{node.tag}>{content}</{node.tag}>" if node.tag in _KEPT_INLINE_TAGS else content


def _paragraph(node: Element | str) -> str:
    content = _inline(node.strip() if isinstance(node, str) else node)
    return f"<p>{content}</p>" if content else ""


def _table(rows: list[str]) -> str:
    return "\n".join(["<table>", *(f"<tr>{row}</tr>" for row in rows), "</table>"])


def _title(summary: Element) -> str:
    """Render a summary line. In a report, only the style sheet separates the title from the figures after it."""
    spans = [span for span in summary.find_all("span") if span.attributes.get("class") in ("what", "tail")]
    if not spans:
        return _inline(summary)
    title, tail = spans
    return " · ".join(filter(None, map(_inline, [title, *tail.children])))
