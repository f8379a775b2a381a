"""Suggested commands name the parameter file that is in use."""

import html
import io
from pathlib import Path

import click
import pytest
from click.testing import CliRunner

from swarmbook.base import hints
from swarmbook.base.errors import WorldError
from swarmbook.cli import main
from swarmbook.cli.common import json_option, say
from swarmbook.runner.console import Console

HINT = "swarmbook run PARAMS --from 03"


def test_the_params_placeholder_is_replaced_only_in_commands() -> None:
    assert hints.insert_params_file(f"{HINT}; swarmbook --debug run PARAMS", r"a\1.yaml").count(r"run 'a\1.yaml'") == 2
    for text in ("Override a value in PARAMS", "export SWARMBOOK_PARAMS=x", "swarmbook batch PARAMS... --what plan"):
        assert hints.insert_params_file(text, "a.yaml") == text


@pytest.mark.slow
@pytest.mark.parametrize(("options", "shown"), [([], "'my lab.yaml'"), (["-p", "cluster=other"], "PARAMS")])
def test_an_error_names_the_parameter_file_unless_an_option_overrides_the_cluster(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, options: list[str], shown: str
) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("SWARMBOOK_HOME", str(tmp_path))
    Path("my lab.yaml").write_text("cluster: mine\n")
    Path("notebooks").symlink_to(Path(__file__).resolve().parents[2] / "notebooks")
    done = CliRunner().invoke(main, ["verify", "my lab.yaml", *options])
    assert done.exit_code == 2 and f"swarmbook run {shown} " in done.output, done.output
    [run] = tmp_path.glob("runs/*/2*")
    for page in ("report.html", "05_verify_swarm.html"):
        assert f"swarmbook run {shown} " in html.unescape((run / page).read_text("utf-8"))
    assert hints.insert_params_file(HINT) == HINT, "the file applies to one command only"


def test_suggested_commands_name_the_parameter_file_except_in_json(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(hints, "_file", "a.yaml")
    real = "swarmbook run a.yaml --from 03"

    @click.command()
    @json_option
    def command(as_json: bool) -> None:
        say(HINT)

    assert CliRunner().invoke(command).output == f"{real}\n"
    assert CliRunner().invoke(command, ["--json"]).output == f"{HINT}\n"
    Console(stream := io.StringIO()).line(HINT)
    assert stream.getvalue() == f"{real}\n"
    error = WorldError("failed", next=HINT)
    assert error._render_traceback_()[-1].endswith(real) and error.next == HINT


@pytest.mark.parametrize(
    ("provider", "option"), [("lab", ""), ("softlayer", ""), ("ec2", "--sudo "), ("generic", "--sudo ")]
)
def test_suggested_ssh_commands_use_sudo_if_the_user_may_not_be_root(monkeypatch, provider, option):
    monkeypatch.setattr(hints, "_sudo", False)
    hints.use_provider(provider)
    once = hints.insert_params_file("next: swarmbook ssh sw1 docker ps")
    assert once == hints.insert_params_file(once) == f"next: swarmbook ssh {option}sw1 docker ps"
