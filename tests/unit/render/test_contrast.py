"""Text has a contrast ratio of at least 4.5:1 (WCAG 2, AA) in each theme and in print."""

import re
from importlib.resources import files

import pytest

from swarmbook.model.checks import FAILED_STYLE
from swarmbook.render import drawing

MIN_CONTRAST = 4.5


def luminance(colour: str) -> float:
    digits = colour.lstrip("#")
    digits = digits if len(digits) == 6 else "".join(digit * 2 for digit in digits)
    parts = [int(digits[at : at + 2], 16) / 255 for at in (0, 2, 4)]
    red, green, blue = (part / 12.92 if part <= 0.04045 else ((part + 0.055) / 1.055) ** 2.4 for part in parts)
    return 0.2126 * red + 0.7152 * green + 0.0722 * blue


def contrast(one: str, other: str) -> float:
    dark, light = sorted((luminance(one), luminance(other)))
    return (light + 0.05) / (dark + 0.05)


def test_the_contrast_formula_matches_wcag() -> None:
    assert contrast("#000", "#ffffff") == pytest.approx(21)
    assert contrast("#777777", "#fff") == pytest.approx(4.48, abs=0.01)


def report_colours() -> dict[str, dict[str, str]]:
    """Return the report's colours by theme. A theme inherits missing colours from the light theme."""
    css = files("swarmbook.record").joinpath("report.css").read_text()
    light, dark, paper = (
        dict(re.findall(r"--([\w-]+): (#\w+)", block)) for block in re.findall(r":root \{(.*?)\}", css, re.DOTALL)
    )
    return {"light": light, "dark": {**light, **dark}, "paper": {**light, **paper}}


@pytest.mark.parametrize("theme", ["light", "dark", "paper"])
def test_report_text_has_enough_contrast(theme: str) -> None:
    colours = report_colours()[theme]
    pairs = [
        (text, background)
        for text in ("ink", "muted", "good", "bad", "warn", "bar")
        for background in ("paper", "soft")
    ]
    pairs += [(text, f"{kind}-soft") for kind in ("good", "bad", "warn") for text in (kind, "ink", "muted")]
    found = {pair: contrast(colours[pair[0]], colours[pair[1]]) for pair in pairs}
    assert not {pair: round(value, 2) for pair, value in found.items() if value < MIN_CONTRAST}


@pytest.mark.parametrize("theme", ["light", "dark", "paper"])
def test_report_bars_have_enough_contrast(theme: str) -> None:
    """Graphics need 3:1 against their background (WCAG 2.1, 1.4.11), and adjacent bars must differ."""
    colours = report_colours()[theme]
    found = {bar: contrast(colours[bar], colours["soft"]) for bar in ("bar1", "bar2", "bad")}
    assert min(found.values()) >= 3, found
    assert contrast(colours["bar1"], colours["bar2"]) > 2


def picture_colours() -> dict[str, dict[str, str]]:
    """Return the fill colour of each picture class, by theme."""
    light, _, dark = drawing._STYLE.partition("@media (prefers-color-scheme: dark)")
    found = {
        name: dict(re.findall(r"\.sb \.([\w-]+) \{ fill: (#\w+)", part))
        for name, part in (("light", light), ("dark", dark))
    }
    return {"light": found["light"], "dark": {**found["light"], **found["dark"]}}


@pytest.mark.parametrize("theme", ["light", "dark"])
def test_picture_text_has_enough_contrast(theme: str) -> None:
    colours = picture_colours()[theme]
    pairs = [
        (text, background) for text in ("ink", "faint", "ok", "bad", "wait", "none") for background in ("page", "card")
    ]
    pairs += [("bar", background) for background in ("ok", "bad", "wait", "none", "work")]
    found = {pair: contrast(colours[pair[0]], colours[pair[1]]) for pair in pairs}
    assert not {pair: round(value, 2) for pair, value in found.items() if value < MIN_CONTRAST}


def test_the_failed_check_style_has_enough_contrast() -> None:
    text, background = re.findall(r"#\w{6}", FAILED_STYLE)
    assert contrast(text, background) >= MIN_CONTRAST
