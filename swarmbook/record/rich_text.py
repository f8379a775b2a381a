"""Convert a notebook's HTML, Markdown and formulas to HTML that runs no script."""

import base64
import re
from collections.abc import Callable, Mapping, Sequence
from functools import cache
from typing import Any
from urllib.parse import unquote
from xml.etree import ElementTree

import nh3
lazy from latex2mathml.converter import convert_to_element
lazy from markdown_it import MarkdownIt
lazy from markdown_it.rules_block import StateBlock
lazy from markdown_it.token import Token
lazy from mdit_py_plugins.amsmath import amsmath_plugin
lazy from mdit_py_plugins.dollarmath import dollarmath_plugin

from swarmbook.base.markup import Markup, tag

_IMAGE_TYPES = ("image/svg+xml", "image/png", "image/jpeg", "image/gif", "image/webp")
_HTML_TAGS = "style tfoot section label font progress"
_MATH_TAGS = """math menclose mfrac mi mn mo mover mpadded mphantom mroot mrow mspace msqrt mstyle msub msubsup msup mtable
mtd mtext mtr munder munderover"""
_SVG_TAGS = "svg g circle ellipse line path polygon polyline rect text tspan title"
_HTML_ATTRIBUTES = "class id style title open data-c width height align color value max"
_MATH_ATTRIBUTES = "display displaystyle mathvariant stretchy fence form accent linethickness columnalign notation"
_SVG_ATTRIBUTES = """viewBox d x y x1 x2 y1 y2 cx cy r rx ry points transform fill opacity stroke stroke-width font-size
text-anchor"""


def clean_html(html: str) -> Markup:
    """Remove scripts, event handlers, frames and forms. Styles stay, because pandas formats its tables with them."""
    return Markup(_cleaner().clean(html.encode(errors="replace").decode()))


@cache
def _cleaner() -> nh3.Cleaner:
    attributes = set(f"{_HTML_ATTRIBUTES} {_MATH_ATTRIBUTES} {_SVG_ATTRIBUTES}".split())
    return nh3.Cleaner(
        tags=nh3.ALLOWED_TAGS | set(f"{_HTML_TAGS} {_MATH_TAGS} {_SVG_TAGS}".split()),
        clean_content_tags={"script"},
        attributes={**nh3.ALLOWED_ATTRIBUTES, "*": attributes},
        attribute_filter=_drop_data_links,
        url_schemes={"http", "https", "mailto", "data"},
        link_rel=None,
    )


def _drop_data_links(element: str, attribute: str, value: str) -> str | None:
    """Allow data URLs only for images. As the target of a link, a data URL could be a page with scripts."""
    is_data = re.sub(r"[\x00- ]", "", value).lower().startswith("data:") if attribute == "href" else False
    return None if is_data else value


def image_type(bundle: Mapping[str, Any]) -> str:
    """Return the preferred image type among the forms of an output or attachment; empty if it has none."""
    return next((kind for kind in _IMAGE_TYPES if kind in bundle), "")


def image_url(bundle: Mapping[str, Any]) -> str:
    """Return an image as a data URL. Browsers run no scripts in an SVG file that is loaded as an image."""
    kind = image_type(bundle)
    data = "".join(bundle[kind])
    if "<" in data:  # an SVG output is text, and all other images are base64
        if "xmlns=" not in data:
            data = data.replace("<svg", '<svg xmlns="http://www.w3.org/2000/svg"', 1)
        data = base64.b64encode(data.encode(errors="replace")).decode()
    return f"data:{kind};base64,{''.join(data.split())}"


def markdown_html(
    text: str, exists: Callable[[str], bool] = lambda name: False, attachments: Mapping[str, Any] | None = None
) -> Markup:
    """Render Markdown with its formulas.

    Args:
        exists: Tells whether a file is next to the page. Links to other local files become plain text.
        attachments: The images that are pasted into the cell.
    """
    parser = _markdown_parser()
    tokens = parser.parse(text)
    for token in tokens:
        _rewrite_links(token.children or (), exists)
        _embed_attachments(token.children or (), attachments or {})
    return clean_html(parser.renderer.render(tokens, parser.options, {}))


def latex_html(text: str) -> Markup:
    """Render a LaTeX output, which is text with formulas between delimiters."""
    if re.fullmatch(r"\\begin\{[^$]*\}", text.strip()):
        return clean_html(_formula_html(text, block=True))
    text = re.sub(r"(?<!\\)\\[\[\]]", "$$", text.strip())
    return markdown_html(re.sub(r"(?<!\\)\\[()]", "$", text))


@cache
def _markdown_parser() -> MarkdownIt:
    parser = MarkdownIt("commonmark").enable(["table", "strikethrough"])
    parser.use(
        dollarmath_plugin,
        allow_digits=False,  # "$5 and $6" is not a formula
        double_inline=True,
        renderer=lambda latex, options: _formula_html(latex, block=options["display_mode"]),
    )
    parser.use(amsmath_plugin, renderer=lambda latex: _formula_html(latex, block=True))
    parser.block.ruler.before("fence", "formula_start", _opens_formula, {"alt": ["paragraph"]})
    parser.parse("*warm up*")  # the parser compiles its rules on first use, which is not thread-safe
    return parser


def _opens_formula(state: StateBlock, line: int, end: int, silent: bool) -> bool:
    """End a paragraph before an opening ``$$``, so that the formula's lines are not read as Markdown."""
    start = state.bMarks[line]
    is_delimiter = state.src[start : state.eMarks[line]].strip() == "$$"
    return silent and is_delimiter and state.src.count("$$", 0, start) % 2 == 0


def _formula_html(latex: str, *, block: bool) -> str:
    # The converter lays out only `align` as a table.
    supported = re.sub(r"(\\begin|\\end)\{(aligned|eqnarray\*?)\}", r"\1{align*}", latex)
    try:
        element = convert_to_element(supported, display="block" if block else "inline")
    except Exception:  # the converter's errors have no common base class
        return tag("code", latex)
    # The converter's text contains character references. Its own serializer would also unescape "<".
    return ElementTree.tostring(element, encoding="unicode").replace("&amp;#", "&#")


def _embed_attachments(tokens: Sequence[Token], attachments: Mapping[str, Any]) -> None:
    for token in tokens:
        if token.type == "image":
            bundle = attachments.get(unquote(str(token.attrs["src"])).removeprefix("attachment:"), {})
            if image_type(bundle):
                token.attrs["src"] = image_url(bundle)


def _rewrite_links(tokens: Sequence[Token], exists: Callable[[str], bool]) -> None:
    """Replace ``.ipynb`` with ``.html`` in links, and disable links to local files that are not next to the page."""
    is_dead = False
    for token in tokens:
        if token.type == "link_open":
            target = str(token.attrs["href"])
            page = re.sub(r"\.ipynb$", ".html", target)
            is_dead = not (re.match(r"https?:|#", target) or exists(target))
            token.attrs = {} if is_dead else {"href": page}
        if token.type in ("link_open", "link_close") and is_dead:
            token.tag = "span"
