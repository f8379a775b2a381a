"""Show an approver the parameters and the code that a plan will run."""

from __future__ import annotations

import contextlib
import difflib
from collections.abc import Iterator
from pathlib import Path

from swarmbook.base.errors import SwarmbookError
from swarmbook.model.plan import FILE, Plan, read_plan
from swarmbook.model.registry import PHASES
from swarmbook.params.user_notebooks import NOTEBOOK_KEY_PREFIX, is_default
from swarmbook.record.approvals import signatures_of
from swarmbook.record.audit import audit
from swarmbook.record.runs import list_run_folders


def describe_inputs(plan: Plan) -> str:
    """List the plan's notebooks, their parameters, and their cells with unknown effects."""
    lines = [f"Notebooks: {', '.join(plan.order)}"]
    shown: set[str] = set()
    for review in plan.reviews.values():
        shown.update(name for name in review.values if NOTEBOOK_KEY_PREFIX + name not in plan.parameters)
    given = {
        key: value
        for key, value in plan.parameters.items()
        if not (is_default(key, value) or key in shown or key.startswith(NOTEBOOK_KEY_PREFIX))
    }
    if given:
        lines += [
            "Parameters that differ from the defaults:",
            *(f"    {key} = {value!r}" for key, value in sorted(given.items())),
        ]
    for name, review in plan.reviews.items():
        if review.values:
            lines += [
                f"Parameters of {name}:",
                *(f"    {key} = {value}" for key, value in sorted(review.values.items())),
            ]
        if review.unknown_cells:
            lines.append(
                f"Cells of {name} that will run with unknown effects: {', '.join(map(str, review.unknown_cells))}"
            )
    if plan.partial:
        lines.append("This plan is partial: the steps that it does not list may make any change.")
    return "\n".join(lines)


def sources_to_review(plan: Plan, root: Path, approver: str, *, whole: bool = False) -> Iterator[str]:
    """Yield the code of each of the user's notebooks.

    If a notebook has an approved earlier run in this project, yield only the changes since that run.

    ``approver`` is the fingerprint of the key of the person who reviews the plan. With ``whole``, the complete code is
    always yielded.
    """
    for name in (name for name in plan.order if name not in PHASES):
        if name not in plan.reviews:
            yield f"The plan does not contain the code of {name}, so its effects are unknown. Ask for a new plan."
            continue
        source = plan.reviews[name].source
        earlier = None if whole else _last_approved(root, plan.cluster, name, approver)
        if earlier is None:
            yield "\n".join([f"Code of {name}:", *source])
        elif diff := list(difflib.unified_diff(earlier[1], source, lineterm=""))[2:]:
            yield "\n".join(
                [f"Changes to {name} since the approved run {earlier[0]} (--source shows all code):", *diff]
            )
        else:
            yield f"The code of {name} is unchanged since the approved run {earlier[0]} (--source shows it)."


def _last_approved(root: Path, cluster: str, name: str, approver: str) -> tuple[str, list[str]] | None:
    """Find the notebook's last run that a trusted second person approved. Return its ID and the notebook's code.

    The current approver counts as trusted.

    The earlier code is never taken from the plan under review, because the plan's author could then hide a change.
    """
    for folder in reversed(list_run_folders(root / "runs" / cluster)):
        with contextlib.suppress(SwarmbookError):  # the run has no plan, or is damaged
            plan = read_plan(folder / FILE)
            keys = (
                [verdict.key for _, verdict in signatures_of(folder / FILE, plan, ())] if name in plan.reviews else []
            )
            if approver in keys or (keys and audit(folder, root, second_approver=True).exit_code == 0):
                return folder.name, plan.reviews[name].source
    return None
