"""Built-in names that are never masked in records and output.

These names come from swarmbook itself, so they cannot leak a secret. A secret must not equal any of them.
"""

from collections.abc import Iterable, Iterator

from swarmbook.base.codes import Code
from swarmbook.base.extensions import Extension
from swarmbook.base.secrets import exempt_names
from swarmbook.model import states
from swarmbook.model.change import Action
from swarmbook.model.ledger import EVENTS
from swarmbook.model.registry import PHASES

#: The names of the credentials that can be rotated.
ROTATION_NAMES: Extension[Iterable[str]] = Extension("swarmbook.model.phases:ROTATIONS")

_RECORD_FILES = (
    "ledger.jsonl",
    "manifest.json",
    "summary.json",
    "report.html",
    "plan.json",
    "parameters.yaml",
    "environment.json",
)


def exempt_names_from_masking(more: Iterable[str] = ()) -> None:
    """Exempt the built-in names and ``more`` from masking. ``more`` holds the cluster, node and database names."""
    exempt_names({*_built_in_names(), *filter(None, more)})


def _built_in_names() -> Iterator[str]:
    yield from _RECORD_FILES
    yield from EVENTS
    yield from ROTATION_NAMES.load()
    yield from (code.value for code in Code)
    yield from (action.value for action in Action)
    yield from (word for name, word in vars(states).items() if name.isupper() and isinstance(word, str))
    for phase in PHASES.values():
        yield from (phase.file, phase.file.removesuffix(".ipynb"), phase.name, phase.kind.value)
        for step in phase.steps:
            yield from step.function.split(".")
