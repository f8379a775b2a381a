"""A proxy's password is masked in every process, without masking ordinary words."""

import os
from pathlib import Path

import pytest
from click.testing import CliRunner

import swarmbook
from swarmbook.base.errors import SwarmbookError
from swarmbook.base.proxies import register_proxy_passwords
from swarmbook.base.secrets import MASK, mask
from swarmbook.cli import main
from swarmbook.images.network import proxy_arguments
from swarmbook.params import Params
from swarmbook.providers.ec2.api import Ec2Api
from swarmbook.providers.softlayer.api import SoftLayerApi
from swarmbook.runner.run import run_notebooks

PROXY = "http://bob:Winter2026#@127.0.0.1:9"
PARSER_ERROR = "Failed to parse: 'bob:Winter2026'"


@pytest.fixture(autouse=True)
def _proxy(monkeypatch: pytest.MonkeyPatch) -> None:
    for name in list(os.environ):
        if name.lower().endswith("_proxy"):
            monkeypatch.delenv(name)
    monkeypatch.setenv("https_proxy", PROXY)


def test_a_command_masks_the_password() -> None:
    assert "Winter2026" in mask(PARSER_ERROR)
    CliRunner().invoke(main, ["ls"])
    assert "Winter2026" not in mask(PARSER_ERROR)


def test_a_run_masks_the_password(tmp_path: Path) -> None:
    run_notebooks([], tmp_path / "run")
    assert "Winter2026" not in mask(PARSER_ERROR)


def test_an_open_book_masks_the_password_in_an_ec2_error(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", "AKIAOFATEST")
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "a-secret-key-of-a-test")
    # Treat the loopback endpoint as remote, so that the client uses the proxy.
    monkeypatch.setattr("swarmbook.providers.ec2.api._LOOPBACK", ())
    with swarmbook.open_book(Params()), pytest.raises(SwarmbookError) as caught:
        Ec2Api("eu-west-1", "https://127.0.0.1:9", sleep=lambda _: None).image("ami-1")
    assert MASK in str(caught.value)
    assert "Winter2026" not in str(caught.value)


def test_the_password_in_the_softlayer_configuration_is_masked(monkeypatch: pytest.MonkeyPatch) -> None:
    settings = {"username": "me", "api_key": "a-key-of-a-test", "proxy": PROXY}
    monkeypatch.delenv("https_proxy")
    monkeypatch.setattr("SoftLayer.config.get_client_settings", lambda: settings)
    SoftLayerApi().close()
    assert "Winter2026" not in mask(PARSER_ERROR)


@pytest.mark.parametrize(("password", "alone"), [("galera", "galera"), ("database", "database"), ("Vo4ieghu8e", MASK)])
def test_only_a_strong_password_is_masked_without_its_user(
    monkeypatch: pytest.MonkeyPatch, password: str, alone: str
) -> None:
    monkeypatch.setenv("HTTP_PROXY", f"http://bob:{password}@127.0.0.1:9")
    register_proxy_passwords()
    assert mask(f"bob:{password}") == MASK
    assert mask(password) == alone


def test_an_image_build_also_masks_a_weak_password(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("https_proxy", "http://bob:galera@127.0.0.1:9")
    proxy_arguments()
    assert mask("galera") == MASK
