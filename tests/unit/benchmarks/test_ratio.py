"""Whether the book has become slower: the comparison that CI prints."""

from __future__ import annotations

from benchmarks.ratio import Measured, plot, verdict


def measured(book_s: float, cores: int = 2, day: int = 1) -> Measured:
    return Measured(f"2026-12-{day:02}T12:00+00:00", cores, book_s, 100.0)


KEPT = [measured(90.0, day=1), measured(20.0, cores=16, day=2), measured(100.0, day=3), measured(95.0, day=4)]


def test_a_slower_book_is_told() -> None:
    said = verdict(measured(120.0), KEPT)
    assert "SLOWER: 0.95" in said and "+26%" in said


def test_noise_is_no_news() -> None:
    assert "unchanged" in verdict(measured(105.0), KEPT)
    assert "faster" in verdict(measured(60.0), KEPT)


def test_only_computers_of_a_kind_are_compared() -> None:
    assert "the last 1 saved" in verdict(measured(20.0, cores=16), KEPT)
    assert "no saved result for 4 cores" in verdict(measured(20.0, cores=4), KEPT)


def test_the_picture_has_dates() -> None:
    assert ">2026-12-01<" in plot(KEPT) and ">2026-12-04<" in plot(KEPT)
