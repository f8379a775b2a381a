"""The list of tests that may differ from the stock server."""

from collections.abc import Mapping
from pathlib import Path

import yaml
from pydantic import BaseModel, ConfigDict, Field, TypeAdapter, ValidationError

from tools.upstream.output import name_of

ALLOWED_FILE = Path(__file__).with_name("allowed.yaml")


class Reason(BaseModel):
    """An entry of ``allowed.yaml``, which describes the fields."""

    model_config = ConfigDict(extra="forbid", frozen=True)

    page: str
    quote: str = Field(min_length=20)
    only_prefer_innodb: bool = False
    tests: list[str] = Field(min_length=1)


def parse_allowed(text: str) -> dict[str, Reason]:
    """Return the reason for each listed test or case.

    Raises:
        ValueError: The text is not a valid list, or names a test twice.
    """
    try:
        reasons = TypeAdapter(list[Reason]).validate_python(yaml.safe_load(text))
    except (yaml.YAMLError, ValidationError) as error:
        raise ValueError(f"{ALLOWED_FILE.name} is not valid: {error}") from None
    allowed = {}
    for reason in reasons:
        for test in reason.tests:
            if test in allowed:
                raise ValueError(f"{ALLOWED_FILE.name} lists {test} twice")
            allowed[test] = reason
    return allowed


def reason_for(case: str, allowed: Mapping[str, Reason]) -> Reason | None:
    """Return the reason why a case may differ, if it is listed by itself or by its test's name."""
    return allowed.get(case) or allowed.get(name_of(case))
