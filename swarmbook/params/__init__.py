"""The parameters: schema, validation and loading."""

from swarmbook.params.flat import Mistake
from swarmbook.params.reading import (
    changed_in,
    differing,
    load_params,
    mistakes_in,
    params_from_namespace,
    params_from_record,
    with_own_values,
)
from swarmbook.params.schema import Params, phase_params

__all__ = [
    "Mistake",
    "Params",
    "changed_in",
    "differing",
    "load_params",
    "mistakes_in",
    "params_from_namespace",
    "params_from_record",
    "phase_params",
    "with_own_values",
]
