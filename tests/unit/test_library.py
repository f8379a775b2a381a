"""The modules provision, swarm, consul and galera, without a cluster."""

import inspect
import re

import pytest

from swarmbook import Book, Check, SwarmbookError, consul, galera, provision, swarm
from swarmbook.components.firewall.exposure import evaluate_open_ports
from swarmbook.model.checks import CheckTable
from swarmbook.params import Params
from swarmbook.state.pki import Purpose

from .sshd import free_port

QUERIES = []
STEPS = {}
for module in (provision, swarm, consul, galera):
    QUERIES += [getattr(module, name) for name in module.__all__ if inspect.isfunction(getattr(module, name))]
    for name in module.__all__:
        # These steps create or delete the machines, or describe doing so. They need no cluster.
        is_exempt = module is provision and name in ("key", "price", "machines", "doomed", "cancel")
        if not is_exempt and not inspect.isfunction(getattr(module, name)):
            STEPS[f"{module.__name__}.{name}"] = getattr(module, name)


@pytest.mark.parametrize("query", QUERIES)
def test_a_query_has_an_example_and_a_public_return_type(query):
    assert ">>>" in query.__doc__
    assert inspect.signature(query).return_annotation in ("pandas.DataFrame", str)


@pytest.mark.parametrize("query", QUERIES)
def test_a_query_without_a_cluster_fails_and_creates_nothing(query, home):
    with Book("", Params()) as book, pytest.raises(SwarmbookError) as caught:
        query(book)
    assert caught.value.code in ("out-of-order", "cluster-not-there")
    assert not list(home.iterdir())


@pytest.mark.parametrize("name", STEPS)
def test_a_step_fails_for_a_cluster_that_was_never_built(name, home):
    with Book("", Params()) as book, pytest.raises(SwarmbookError) as caught:
        STEPS[name](book)
    assert caught.value.code in ("out-of-order", "cluster-not-there")
    assert not list(home.iterdir())


@pytest.mark.parametrize("step", [provision.price, provision.doomed])
def test_a_step_that_needs_no_cluster_claims_no_check_or_change_without_one(step):
    with Book("", Params()) as book:
        output = step(book).output()
    assert (output.changes, [check for check in output.checks if check.result == "ok"]) == ((), [])


@pytest.mark.parametrize("step", [swarm.check_certificates, galera.check_certificates])
def test_certificates_cannot_be_checked_while_a_ca_is_missing(step, open_book):
    book = open_book("")
    book.authority(Purpose.ENGINE)
    book.authority(Purpose.DATABASE)
    with pytest.raises(SwarmbookError) as caught:
        step(book)
    assert caught.value.code == "out-of-order"


@pytest.mark.parametrize("query", [provision.inventory, provision.disks, swarm.nodes, galera.members, galera.status])
def test_a_node_that_is_down_has_a_row_in_any_notebook(query, fleet):
    fleet(port=free_port())
    with Book("02", Params(nodes=["sw1"])) as book:
        book.interactive = True
        assert query(book)[["node", "state"]].to_numpy().tolist() == [["sw1", "unreachable"]]


def test_a_check_that_was_not_carried_out_has_no_tick(node):
    skipped, passed = (
        evaluate_open_ports(Params(), host, [], before_wall=False) for host in (node(near="10.9.0.254"), node())
    )
    assert [CheckTable([check]).to_html().count("✔") for check in (skipped, passed)] == [0, 1]
    assert skipped.result == "not tested" and skipped.to_json()["ok"]
    assert Check("sw1", "ports", "all", "not tried", ok=False).result == "FAILED"


def test_no_example_imports_an_internal_module(root):
    for path in root.glob("examples/*.*"):
        assert not re.findall(r"(?:from|import) swarmbook\.(?!phases import)\w+", path.read_text("utf-8")), path.name
