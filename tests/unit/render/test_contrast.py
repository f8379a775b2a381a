"""People who see little can read it too: 4.5 to 1 between words and what they stand on (WCAG 2, AA), in each theme and on paper."""

from __future__ import annotations

import re
from importlib.resources import files

import pytest

from swarmbook.model.checks import FAILED_STYLE
from swarmbook.render import drawing

ENOUGH = 4.5


def luminance(colour: str) -> float:
    digits = colour.lstrip("#")
    digits = digits if len(digits) == 6 else "".join(digit * 2 for digit in digits)
    parts = [int(digits[at : at + 2], 16) / 255 for at in (0, 2, 4)]
    red, green, blue = (part / 12.92 if part <= 0.04045 else ((part + 0.055) / 1.055) ** 2.4 for part in parts)
    return 0.2126 * red + 0.7152 * green + 0.0722 * blue


def contrast(one: str, other: str) -> float:
    dark, light = sorted((luminance(one), luminance(other)))
    return (light + 0.05) / (dark + 0.05)


def test_the_measure_is_the_standards() -> None:
    assert contrast("#000", "#ffffff") == pytest.approx(21)
    assert contrast("#777777", "#fff") == pytest.approx(4.48, abs=0.01)


def report_colours() -> dict[str, dict[str, str]]:
    """The colours of the pages of a record, by theme; what a theme does not name is as in the light one."""
    css = files("swarmbook.record").joinpath("report.css").read_text()
    light, dark, paper = (
        dict(re.findall(r"--([\w-]+): (#\w+)", block)) for block in re.findall(r":root \{(.*?)\}", css, re.DOTALL)
    )
    return {"light": light, "dark": {**light, **dark}, "paper": {**light, **paper}}


@pytest.mark.parametrize("theme", ["light", "dark", "paper"])
def test_words_of_a_report(theme: str) -> None:
    colours = report_colours()[theme]
    pairs = [
        (words, ground) for words in ("ink", "muted", "good", "bad", "warn", "bar") for ground in ("paper", "soft")
    ]
    pairs += [(words, f"{kind}-soft") for kind in ("good", "bad", "warn") for words in (kind, "ink", "muted")]
    found = {pair: contrast(colours[pair[0]], colours[pair[1]]) for pair in pairs}
    assert not {pair: round(value, 2) for pair, value in found.items() if value < ENOUGH}


@pytest.mark.parametrize("theme", ["light", "dark", "paper"])
def test_bars_of_a_report(theme: str) -> None:
    """What is no word wants 3 to 1 (WCAG 2.1, 1.4.11): each bar on its lane, and neighbours differ."""
    colours = report_colours()[theme]
    found = {bar: contrast(colours[bar], colours["soft"]) for bar in ("bar1", "bar2", "bad")}
    assert min(found.values()) >= 3, found
    assert contrast(colours["bar1"], colours["bar2"]) > 2


def picture_colours() -> dict[str, dict[str, str]]:
    """What the pictures' classes are filled with, by theme."""
    light, _, dark = drawing._STYLE.partition("@media (prefers-color-scheme: dark)")
    found = {
        name: dict(re.findall(r"\.sb \.([\w-]+) \{ fill: (#\w+)", part))
        for name, part in (("light", light), ("dark", dark))
    }
    return {"light": found["light"], "dark": {**found["light"], **found["dark"]}}


@pytest.mark.parametrize("theme", ["light", "dark"])
def test_words_of_a_picture(theme: str) -> None:
    colours = picture_colours()[theme]
    pairs = [(words, ground) for words in ("ink", "faint", "ok", "bad", "wait", "none") for ground in ("page", "card")]
    pairs += [("bar", ground) for ground in ("ok", "bad", "wait", "none", "work")]
    found = {pair: contrast(colours[pair[0]], colours[pair[1]]) for pair in pairs}
    assert not {pair: round(value, 2) for pair, value in found.items() if value < ENOUGH}


def test_a_failed_check_in_a_notebook_brings_its_own_ground() -> None:
    words, ground = re.findall(r"#\w{6}", FAILED_STYLE)
    assert contrast(words, ground) >= ENOUGH
