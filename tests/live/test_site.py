"""The site in a browser: wide and narrow, light, dark and printed. It is built with ``make docs`` if necessary."""

import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from .browser import browser_page, skip_reason
from .conftest import ROOT

pytestmark = [pytest.mark.long, pytest.mark.skipif(bool(skip_reason()), reason=skip_reason())]
SHOTS = ROOT / "test-results" / "screenshots"
PAGES = (
    "index.html",
    "run.html",
    "notebooks/07_bootstrap_galera.html",
    "docs/failure-behaviour.html",
    "docs/parameters.html",
    "reference/api.html",
)
#: Finds elements that are wider than the window and have no scroll container.
_TOO_WIDE = """() => [...document.querySelectorAll('body *')].filter(one => {
  const box = one.getBoundingClientRect();
  if (box.width === 0 || box.right <= document.documentElement.clientWidth + 1 || box.left >= document.documentElement.clientWidth) return false;
  for (let up = one; up && up !== document.body; up = up.parentElement)
    if (['auto', 'scroll', 'hidden', 'clip'].includes(getComputedStyle(up).overflowX)) return false;
  return getComputedStyle(one).position !== 'fixed';
}).slice(0, 5).map(one => one.tagName + '.' + one.className + ': ' + one.textContent.trim().slice(0, 60))"""


@pytest.fixture(scope="module")
def site() -> Path:
    if not (ROOT / "site" / "index.html").exists():
        subprocess.run(["make", "-C", ROOT, "docs"], check=True)
    SHOTS.mkdir(parents=True, exist_ok=True)
    return ROOT / "site"


@pytest.fixture(scope="module")
def page() -> Iterator[Any]:
    with browser_page() as page:
        yield page


def pages(site: Path) -> list[str]:
    """Return the sample pages, and the report of the first published run."""
    reports = [f"{path.parent.relative_to(site)}/report.html" for path in sorted(site.glob("runs/**/summary.json"))[:1]]
    return [*PAGES, *reports]


@pytest.mark.parametrize("scheme", ["light", "dark"])
@pytest.mark.parametrize("width", [390, 1440])
def test_no_page_is_wider_than_the_window(site: Path, page: Any, width: int, scheme: str) -> None:
    page.set_viewport_size({"width": width, "height": 900})
    page.emulate_media(color_scheme=scheme, media="screen")
    too_wide: dict[str, Any] = {}
    errors: list[str] = []
    page.on("pageerror", lambda error: errors.append(str(error)))
    for name in pages(site):
        page.goto((site / name).as_uri())
        page.locator("h1").first.wait_for()
        page.screenshot(path=SHOTS / f"site-{name.replace('/', '-')[:-5]}-{width}-{scheme}.png")
        if found := page.evaluate(_TOO_WIDE):
            too_wide[name] = found
    assert not too_wide and not errors, (too_wide, errors)


def test_the_background_is_dark_in_dark_mode_and_white_in_print(site: Path, page: Any) -> None:
    def background_brightness() -> int:
        """Return the brightness of the page's background, from 0 to 765."""
        colour = page.evaluate(
            "() => { for (let one = document.querySelector('h1'); one; one = one.parentElement) { const c = getComputedStyle(one).backgroundColor; if (!/, 0\\)|transparent/.test(c)) return c } return 'rgb(255, 255, 255)' }"
        )
        return sum(int(part) for part in colour.strip("rgba()").split(",")[:3])

    for name in pages(site):
        page.goto((site / name).as_uri())
        page.emulate_media(color_scheme="dark", media="screen")
        page.wait_for_function("matchMedia('(prefers-color-scheme: dark)').matches")
        page.reload()
        assert background_brightness() < 200, f"{name} is not dark in dark mode"
        page.emulate_media(color_scheme="light", media="print")
        page.reload()
        assert background_brightness() > 700, f"{name} is not white in print"
    page.emulate_media(color_scheme="light", media="screen")


def test_the_site_search_finds_a_word(site: Path, page: Any) -> None:
    page.set_viewport_size({"width": 1440, "height": 900})
    page.goto((site / "search.html").as_uri() + "?q=quorum")
    page.locator("#search-results li a").first.wait_for()
