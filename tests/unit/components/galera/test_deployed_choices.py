"""A default never changes how an existing cluster takes writes or uses memory."""

import pytest
import yaml

from swarmbook import open_book
from swarmbook.base.errors import SwarmbookError, UsageError
from swarmbook.components.galera.deployed_choices import choices_entry
from swarmbook.components.swarm.stack import forget_saved_files, saved_file
from swarmbook.diagnosis.settling import settle_choices
from swarmbook.params import Params
from swarmbook.state.cluster import Cluster

BUILD = ["01", "07", "08"]


@pytest.fixture
def deploy(tmp_path, monkeypatch):
    monkeypatch.setenv("SWARMBOOK_HOME", str(tmp_path))

    def save(stack, entry=None):
        file = saved_file(Cluster("lab"), stack)
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(yaml.safe_dump({"services": {}, **(entry or {})}))

    return save


def test_a_cluster_of_an_older_release_keeps_its_writers_until_the_file_chooses(deploy):
    deploy("galera")
    with pytest.raises(UsageError) as caught:
        settle_choices(Params(endpoint_writer_port=3307), BUILD)
    for part in (
        "with_endpoint: false",
        "with_endpoint: true",
        "port 3307",
        "galera-writer:3306",
        "mariadb_sizing: manual",
    ):
        assert part in caught.value.next
    assert "swarmbook explain default-changed" in str(caught.value)
    for with_endpoint in (False, True):
        chosen = Params(with_endpoint=with_endpoint, mariadb_sizing="auto")
        assert settle_choices(chosen, BUILD) == chosen


def test_an_older_cluster_with_an_endpoint_is_asked_only_for_its_sizing(deploy):
    deploy("galera")
    deploy("galera-endpoint")
    with pytest.raises(UsageError, match="must set mariadb_sizing;"):
        settle_choices(Params(), BUILD)


def test_a_command_that_deploys_no_member_takes_the_cluster_as_it_is(deploy):
    deploy("galera")
    settled = settle_choices(Params(), ["05", "08"])
    assert (settled.with_endpoint, settled.mariadb_sizing) == (False, "manual")


def test_removing_the_line_does_not_end_several_writers(deploy):
    deploy("galera", choices_entry(Params(with_endpoint=False)))
    with pytest.raises(UsageError, match="must set with_endpoint;"):
        settle_choices(Params(), BUILD)


def test_a_new_an_interrupted_and_a_destroyed_cluster_get_the_defaults(deploy):
    assert settle_choices(Params(), BUILD).with_endpoint
    deploy("galera", choices_entry(Params()))
    assert settle_choices(Params(), BUILD).with_endpoint
    deploy("galera")
    forget_saved_files(Cluster("lab"))
    assert settle_choices(Params(), BUILD).with_endpoint


@pytest.mark.parametrize(
    ("given", "with_watch", "renew_days"),
    [
        ({}, False, 180),
        ({"provider": "ec2", "certificate_days": 90}, True, 30),
        ({"provider": "ec2", "with_watch": False, "certificate_renew_days": 7}, False, 7),
    ],
)
def test_the_derived_defaults_follow_the_provider_and_the_certificates(given, with_watch, renew_days):
    params = Params(**given)
    assert (params.with_watch, params.certificate_renew_days) == (with_watch, renew_days)


def test_a_script_takes_an_older_cluster_as_it_is(deploy):
    deploy("galera")
    with open_book(Params()) as book:
        assert (book.params.with_endpoint, book.params.mariadb_sizing) == (False, "manual")


def test_plain_papermill_must_state_the_choices_too(deploy):
    deploy("galera")
    defaults = {"cluster": "lab", "with_endpoint": True, "mariadb_sizing": "auto"}
    with pytest.raises(SwarmbookError, match="must set mariadb_sizing and with_endpoint"):
        open_book("07", {**defaults, "In": []})
    injected = "# Parameters\nwith_endpoint = True\nmariadb_sizing = 'auto'\n"
    with open_book("07", {**defaults, "In": [injected]}) as book:
        assert book.params.with_endpoint


def test_a_second_database_does_not_take_the_memory_of_the_first(deploy):
    deploy("galera", {"services": {"sw1": {"environment": {"GALERA_MEMBER": "galera-sw1"}}}})
    with pytest.raises(UsageError, match="the memory that the database galera uses"):
        settle_choices(Params(mariadb_cluster_name="second"), BUILD)
    assert settle_choices(Params(mariadb_cluster_name="second", mariadb_buffer_pool="256M"), BUILD).with_endpoint
