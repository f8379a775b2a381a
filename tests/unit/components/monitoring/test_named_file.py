"""The commands in alerts name the cluster's parameter file."""

import shutil

import pytest
import yaml

from swarmbook.base import hints
from swarmbook.book.book import Book
from swarmbook.components.monitoring.config import rules_yaml
from swarmbook.components.monitoring.named_file import file_for_alerts, remember_file_for_alerts
from swarmbook.params import Params
from swarmbook.state.cluster import Cluster


@pytest.fixture
def book(tmp_path, monkeypatch):
    project = tmp_path / "project"
    (project / "params").mkdir(parents=True)
    for name in ("prod.yaml", "copy.yaml"):
        (project / "params" / name).touch()
    monkeypatch.chdir(project / "params")
    monkeypatch.setattr(hints, "_file", "prod.yaml")
    return Book("24", Params(), cluster=Cluster("lab", project))


def test_every_command_in_an_alert_names_the_file():
    groups = yaml.safe_load(rules_yaml(Params(), "params/our prod.yaml"))["groups"]
    advice = [rule.get("annotations", {}).get("next", "") for group in groups for rule in group["rules"]]
    assert "swarmbook status 'params/our prod.yaml'" in advice
    assert not [text for text in advice if " PARAMS" in text]


def test_a_plan_and_its_notebook_name_the_same_file(book, monkeypatch):
    assert file_for_alerts(book) == "params/prod.yaml"
    for name, value in hints.file_environment().items():
        monkeypatch.setenv(name, value)
    monkeypatch.setattr(hints, "_file", "")
    monkeypatch.chdir("/")
    assert file_for_alerts(book) == "params/prod.yaml"


def test_the_file_changes_only_when_it_is_renamed(book, monkeypatch, tmp_path):
    remember_file_for_alerts(book)
    monkeypatch.setattr(hints, "_file", "copy.yaml")
    assert file_for_alerts(book) == "params/prod.yaml"
    (book.cluster.root / "params/prod.yaml").unlink()
    assert file_for_alerts(book) == "params/copy.yaml"
    colleague = Cluster("lab", tmp_path / "colleague")
    shutil.copytree(book.cluster.folder, colleague.folder)
    assert file_for_alerts(Book("24", Params(), cluster=colleague)) == "params/prod.yaml"
