"""Hash the desired state of a user's step, so that a plan covers the state without containing it."""

import copyreg
import hashlib
import json
import os
import types
from collections.abc import Iterator, Mapping, Set, ValuesView
from typing import Any

from swarmbook.base.errors import PlanMismatch
from swarmbook.base.secrets import Secret, mask
from swarmbook.book.book import Book
from swarmbook.model.plan import NOT_HASHABLE, Plan
from swarmbook.params import Params
from swarmbook.params.phase_view import PhaseView


def value_digest(value: object, project: str) -> str:
    """Return a SHA-256 that is the same in every process and clone, or ``NOT_HASHABLE``.

    Secrets and the path of the project's folder do not affect the result.
    """
    try:
        return hashlib.sha256(json.dumps(_canonical(value, project)).encode()).hexdigest()
    except TypeError, RecursionError:
        return NOT_HASHABLE


def require_planned_value(plan: Plan, book: Book, step: str, wanted: object) -> None:
    """Raise PlanMismatch if a step's desired state differs from the state that was planned."""
    planned = plan.step(book.phase, step)
    if planned is None or planned.wanted in ("", NOT_HASHABLE):
        return
    if value_digest(wanted, str(book.cluster.root)) != planned.wanted:
        raise PlanMismatch(
            "the step's desired state has changed since the plan was made; this step was not started",
            where=f"{book.phase}, {step}",
            next="repeat swarmbook plan with --out FILE; "
            "if the step's want method uses the time or random values, move them to its apply method",
        )


def _canonical(value: Any, project: str) -> Any:
    if value is None or isinstance(value, (bool, int, float)):
        return value
    if isinstance(value, (Secret, Params, PhaseView, Book)):  # the plan already holds the parameters
        return ["parameter"]
    if isinstance(value, (bytes, bytearray)):
        return ["bytes", mask(value.decode("utf-8", "surrogateescape"))]
    if isinstance(value, (str, os.PathLike)):
        text = mask(os.fspath(value))
        return "." if text == project else text.replace(f"{project}/", "./")
    if isinstance(value, Mapping):
        return ["mapping", sorted(json.dumps(_canonical(item, project)) for item in value.items())]
    if isinstance(value, Set):
        return ["set", sorted(json.dumps(_canonical(item, project)) for item in value)]
    if isinstance(value, (list, tuple, ValuesView)):
        return ["list", [_canonical(item, project) for item in value]]
    if isinstance(value, (type, types.FunctionType, types.BuiltinFunctionType)):  # the plan pins their code
        return ["name", value.__qualname__]
    return ["object", _canonical(_state_of(value), project)]


def _state_of(value: Any) -> Any:
    """Return the data that pickle would store. Raise TypeError for an object such as an open file or a generator."""
    reducer = copyreg.dispatch_table.get(type(value))
    parts = reducer(value) if reducer else value.__reduce_ex__(4)
    return [list(part) if isinstance(part, Iterator) else part for part in parts]
