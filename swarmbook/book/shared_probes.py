"""Probes that several notebooks of a run share."""

import time

from swarmbook.base import probe_cache
from swarmbook.book.book import Book
from swarmbook.model.registry import Kind, phase_of
from swarmbook.model.transcript import Request
from swarmbook.ssh.excerpts import probe_excerpts
from swarmbook.ssh.hosts import Host
from swarmbook.ssh.probe import Facts, Probe, understood


def ask_cached[T](
    book: Book, host: Host, probe: Probe[T], *, quiet: bool = False, fresh: bool = False, timeout_s: float | None = None
) -> T:
    """Run a probe, or reuse its recent result if no step has changed anything since.

    Results are reused only between the build notebooks of one run, during which nothing else changes the nodes. An
    interactive cell always probes again. Do not use this for polling. ``quiet`` is as for ``Host.ask``.
    With ``fresh``, the probe always runs, and its result is only stored for later callers.

    Raises:
        Refused: The output is invalid.
        CommandFailed: The probe timed out, or its output was too long.
    """
    if not probe_cache.enabled() or phase_of(book.phase).kind is not Kind.BUILD:
        return host.ask(probe, quiet=quiet, timeout_s=timeout_s)
    cache_key = _cache_key(host.name, probe)
    if not fresh and (facts := probe_cache.get(cache_key)) is not None:
        record_reuse(book, host.name, probe, facts)
        with understood(host.name):
            return probe.read(facts)
    started = time.monotonic()
    outputs = list[Facts]()
    answer = host.ask(_with_captured_output(probe, outputs), quiet=quiet, timeout_s=timeout_s)
    probe_cache.put(cache_key, started, outputs[0])
    return answer


def record_reuse[T](book: Book, node: str, probe: Probe[T], facts: Facts) -> None:
    """Record that a step relies on a probe's earlier result. The count 0 says that nothing was sent."""
    text = f"{probe.command}\n# Not run again: a recent result was reused."
    excerpts = probe_excerpts(probe.script, probe.shown, facts)
    book.transcript.add(Request(node, text, read_only=True, quiet=True, count=0, excerpts=excerpts), 0.0)


def cache_answer[T](node: str, probe: Probe[T], facts: Facts) -> None:
    """Store a probe's facts that a step has just read in another way."""
    if probe_cache.enabled():
        probe_cache.put(_cache_key(node, probe), time.monotonic(), facts)


def _cache_key[T](node: str, probe: Probe[T]) -> str:
    return f"{node}\0{probe.command}"


def _with_captured_output[T](probe: Probe[T], outputs: list[Facts]) -> Probe[T]:
    """Return the same probe, modified to append its raw output to ``outputs``."""

    def read(facts: Facts) -> T:
        outputs.append(facts)
        return probe.read(facts)

    return Probe(probe.script, read, probe.shown)
