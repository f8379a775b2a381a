"""Probes that several notebooks of a run share."""

from __future__ import annotations

import time
from typing import TypeVar

from swarmbook.base import probe_cache
from swarmbook.book.book import Book
from swarmbook.model.phases import Kind, phase_of
from swarmbook.ssh.hosts import Host
from swarmbook.ssh.probe import Facts, Probe, understood

T = TypeVar("T")


def ask_lately(book: Book, host: Host, probe: Probe[T], *, quiet: bool = False) -> T:
    """Ask a node, unless it has answered this very question a moment ago, and no step has changed anything since.

    That holds in the notebooks of a run that build: in between, nothing else touches the nodes. A person who runs a
    cell again wants to see what has become of them, so there each question is asked. Not for what is waited for: it may
    have come by now.

    Args:
        book: The open book.
        host: The node.
        probe: The question.
        quiet: Leave it out of the transcript.

    Raises:
        Refused: The answer is not what it should be.
        CommandFailed: It ran out of time, or said too much.
    """
    if not probe_cache.shared() or phase_of(book.phase).kind is not Kind.BUILD:
        return host.ask(probe, quiet=quiet)
    question = f"{host.name}\0{probe.command}"
    if (facts := probe_cache.known(question)) is not None:
        if not quiet:
            typed = f"{probe.command}\n# Not run again: a recent result was reused."
            book.transcript.record(host.name, typed, 0, 0.0)
        with understood(host.name):
            return probe.read(facts)
    asked, said = time.monotonic(), list[Facts]()
    answer = host.ask(_noted(probe, said), quiet=quiet)
    probe_cache.keep(question, asked, said[0])
    return answer


def _noted(probe: Probe[T], said: list[Facts]) -> Probe[T]:
    """Return the same question; the facts of its answer are noted, as the node gives them."""

    def read(facts: Facts) -> T:
        said.append(facts)
        return probe.read(facts)

    return Probe(probe.script, read)
