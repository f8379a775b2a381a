"""Check that every link in a built site points to an existing file and anchor."""

from functools import cache
from html.parser import HTMLParser
from pathlib import Path
from urllib.parse import unquote, urlsplit

#: The tags whose resources load automatically, and so must not be external.
_RESOURCE_TAGS = {"img", "script", "link", "iframe", "source", "video"}


class _Page(HTMLParser):
    def __init__(self, text: str) -> None:
        super().__init__()
        self.links: list[tuple[str, str]] = []
        self.anchors = {"", "top"}
        self.feed(text)

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        for name, value in attrs:
            if name in ("href", "src") and value:
                self.links.append((tag, value))
            if name == "id" and value:
                self.anchors.add(value)


def link_errors(site: Path) -> list[str]:
    """List a site's broken links and external resources."""

    @cache
    def read(path: Path) -> _Page:
        return _Page(path.read_text(encoding="utf-8"))

    problems = []
    for page in sorted(site.rglob("*.html")):
        for tag, link in dict.fromkeys(read(page).links):
            parts = urlsplit(link)
            if parts.scheme or parts.netloc:
                if tag in _RESOURCE_TAGS and parts.scheme != "data":
                    problems.append(f"{page.relative_to(site)}: <{tag}> loads {link}")
                continue
            target = (page.parent / unquote(parts.path)).resolve() if parts.path else page
            target = target / "index.html" if target.is_dir() else target
            if not target.is_file() or (
                target.suffix == ".html" and unquote(parts.fragment) not in read(target).anchors
            ):
                problems.append(f"{page.relative_to(site)}: broken link: {link}")
    return problems
