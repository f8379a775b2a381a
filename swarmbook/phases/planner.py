"""Build a run's plan from the plans of all its steps, in order. Nothing is changed."""

import hashlib
import importlib
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

from swarmbook import __version__
from swarmbook.book.notebook_plan import build_review, plan_notebook
from swarmbook.book.pinned_files import pin_files
from swarmbook.book.planning import PlannedBook, plan_step
from swarmbook.book.step import Look, Step
from swarmbook.model.change import NEW_NODE
from swarmbook.model.notebooks import added_cells, code_excerpt, notebook_path
from swarmbook.model.phases import PHASES, phase_of
from swarmbook.model.plan import Cost, Plan, PlannedStep
from swarmbook.params import Params
from swarmbook.params.standalone import is_standalone
from swarmbook.params.user_notebooks import read_user_notebook, stored_values
from swarmbook.providers import provider_for
from swarmbook.state.cluster import Cluster


def steps_of(number: str) -> list[Step[Any, Any] | Look]:
    """List the steps that a phase's notebook calls, in order."""
    found: list[Step[Any, Any] | Look] = []
    for step in PHASES[number].steps:
        module, _, name = step.function.rpartition(".")
        found.append(getattr(importlib.import_module(f"swarmbook.phases.{module}"), name))
    return found


def notebook_hash(root: Path, number: str) -> str:
    """Return the SHA-256 of a notebook as it is on disk. For a user's notebook, it covers only the code."""
    if number not in PHASES:
        return read_user_notebook(number).digest()
    return hashlib.sha256(notebook_path(number, root).read_bytes()).hexdigest()


def make_plan(params: Params, numbers: Sequence[str], cluster: Cluster) -> Plan:
    """Plan the given notebooks in order. Nothing is changed, not even in the cluster's folder.

    Raises:
        SwarmbookError: An error that would also stop the run, such as foreign data or an unreachable host.
    """
    hashes = {number: notebook_hash(cluster.root, number) for number in numbers}
    book = PlannedBook(numbers[0], params, cluster)
    try:
        with cluster.read_only():
            for number in numbers:
                if number not in PHASES:
                    plan_notebook(read_user_notebook(number), params, book)
                    continue
                book.turn_to(number)
                for step in steps_of(number):
                    if isinstance(step, Step):
                        plan_step(book, step)
                for cell in added_cells(notebook_path(number, cluster.root)):
                    reason = f"the cell has unknown effects: {code_excerpt(cell.source)}"
                    book.ahead.steps.append(PlannedStep(number, f"cell {cell.number}", unknown=reason))
            costs: tuple[Cost, ...] = ()
            if orders := next((number for number in numbers if phase_of(number).orders_machines), None):
                book.turn_to(orders)
                planned = (change for step in book.ahead.steps if step.phase == orders for change in step.changes)
                new = {change.host for change in planned if change.action in NEW_NODE}
                offers = provider_for(book).offers(params.nodes)
                costs = tuple(
                    Cost(
                        name=offer.name,
                        what=offer.what,
                        hourly=offer.hourly_cost,
                        new=offer.name in new,
                        monthly=offer.monthly_cost,
                        priced=offer.priced,
                    )
                    for offer in offers
                )
    finally:
        book.close()
    own = [read_user_notebook(number) for number in numbers if number not in PHASES]
    parameters = stored_values(params, own, defaults=not is_standalone(params, numbers))
    reviews = {notebook.reference: build_review(notebook, parameters, cluster) for notebook in own}
    plan = Plan(
        cluster=cluster.name,
        parameters=parameters,
        notebooks=hashes,
        steps=tuple(book.ahead.steps),
        costs=costs,
        swarmbook=__version__,
        reviews=reviews,
        files=pin_files(own, parameters, cluster.root) if own else None,
    )
    return plan if plan.order == list(hashes) else replace(plan, sequence=tuple(hashes))
