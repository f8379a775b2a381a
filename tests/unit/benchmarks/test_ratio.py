"""The comparison with saved benchmark results that CI prints."""

from benchmarks.ratio import Comparison, plot, verdict


def measured(book_s: float, cores: int = 2, day: int = 1) -> Comparison:
    return Comparison(f"2026-12-{day:02}T12:00+00:00", cores, book_s, 100.0)


SAVED = [measured(90.0, day=1), measured(20.0, cores=16, day=2), measured(100.0, day=3), measured(95.0, day=4)]


def test_a_slowdown_is_reported() -> None:
    report = verdict(measured(120.0), SAVED)
    assert "SLOWER: 0.95" in report and "+26%" in report


def test_a_small_difference_between_benchmark_results_counts_as_unchanged() -> None:
    assert "unchanged" in verdict(measured(105.0), SAVED)
    assert "faster" in verdict(measured(60.0), SAVED)


def test_only_results_with_the_same_number_of_cores_are_compared() -> None:
    assert "the last 1 saved" in verdict(measured(20.0, cores=16), SAVED)
    assert "no saved result for 4 cores" in verdict(measured(20.0, cores=4), SAVED)


def test_the_chart_shows_dates() -> None:
    assert ">2026-12-01<" in plot(SAVED) and ">2026-12-04<" in plot(SAVED)
