"""The reference and `swarmbook params` show the common settings first, and the arguments of commands apart."""

from pathlib import Path

import pytest
import yaml
from click.testing import CliRunner

from swarmbook.cli import main
from swarmbook.params import Params
from swarmbook.params.groups import ARGUMENTS_HEADING, COMMON_HEADING, parameters_by_heading

SAMPLES = sorted((Path(__file__).parents[3] / "params").glob("*.yaml"))


def test_every_parameter_is_listed_once() -> None:
    listed = [name for names in parameters_by_heading().values() for name in names]
    assert sorted(listed) == sorted(Params.model_fields)


@pytest.mark.parametrize("sample", SAMPLES, ids=lambda sample: sample.name)
def test_no_sample_sets_an_argument(sample: Path) -> None:
    assert yaml.safe_load(sample.read_text()).keys().isdisjoint(parameters_by_heading()[ARGUMENTS_HEADING])


def test_a_topic_finds_its_common_settings_and_its_arguments() -> None:
    lines = CliRunner().invoke(main, ["params", "backup and restore"]).output.splitlines()
    headings = [line for line in lines if line[:1].strip()]
    assert headings == [COMMON_HEADING, "Backup and restore", ARGUMENTS_HEADING]
