"""The provider contract as tests: subclass :class:`ProviderContract` to run them against a provider.

::

    class TestMine(ProviderContract):
        @pytest.fixture
        def world(self):
            yield World(make=lambda cluster: MyProvider(book_of(cluster)), stop=my_stop, keep=my_keep)

``docs/internals/add-a-provider.md`` describes the contract that these tests check.
"""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from swarmbook.base.errors import WaitTimeout
from swarmbook.model.change import NEW_NODE, Action
from swarmbook.model.node import Node
from swarmbook.render.changes import sentence

__all__ = ["ProviderContract", "World"]


@dataclass(frozen=True)
class World:
    """An environment in which a provider is tested.

    Args:
        make: Creates a new provider for the named cluster, as a new process would. Cluster ``one`` has the nodes ``n1``
            to ``n3``, and cluster ``two`` has ``m1`` to ``m3``. Both clusters share one account, domain or engine,
            and each has its own SSH key. If ``theirs`` is set, the provider's waits must time out within a few seconds.
        stop: Stops a machine, given its cluster and name, without using the provider.
        keep: Writes the named cluster's inventory, as notebook 01 does once all nodes exist.
        stranger: Creates an unrelated machine in the same environment. Returns a function that tells whether that
            machine is unchanged.
        start: Starts a machine without using the provider. Needed only if ``theirs`` is set.
        theirs: Whether the machines belong to the user, so that the provider never creates, starts or removes them.
    """

    make: Callable[[str], Any]
    stop: Callable[[str, str], object]
    keep: Callable[[str, list[Node]], object]
    stranger: Callable[[], Callable[[], bool]]
    start: Callable[[str, str], object] = lambda cluster, name: None
    theirs: bool = False


class ProviderContract:
    """The contract tests. A subclass provides the fixture ``world``."""

    def test_nothing_is_there_and_nothing_is_made_by_looking(self, world: World) -> None:
        """A new cluster has no machines, and listing, pricing and planning create none."""
        provider = world.make("one")
        offers = provider.offers(["n2", "n1"])
        assert [offer.name for offer in offers] == ["n2", "n1"]
        assert all(offer.what and offer.hourly_cost >= 0 and offer.monthly_cost >= 0 for offer in offers)
        changes = provider.plan(["n1", "n2"], provider.machines())
        action = next(change.action for change in changes)
        assert action in NEW_NODE
        assert [(change.host, change.action) for change in changes] == [("n1", action), ("n2", action)]
        assert changes == provider.plan(["n1", "n2"], provider.machines()), "planning twice must give the same plan"
        assert all(sentence(change) for change in changes)
        assert provider.machines() == [] and provider.doomed() == []
        assert set(provider.states()) <= {""}
        assert all(check.wanted and check.seen for check in provider.prerequisites())
        assert provider.destroy() == []

    def test_from_nothing_to_nodes_and_to_nothing(self, world: World) -> None:
        """The provider creates machines, returns them as usable nodes, and destroys them again."""
        names = ["n1", "n2"]
        provider = world.make("one")
        provider.provision(provider.plan(names, provider.machines()))
        nodes = provider.wait(names)
        assert [node.name for node in nodes] == names
        for node in nodes:
            assert node.id and node.private_address and node.ssh.host and node.ssh.port, node
            assert len(node.host_key.split()) == 2, (
                "the host key must be a type and a key, pinned before the first login"
            )
        for values in (
            {n.id for n in nodes},
            {n.private_address for n in nodes},
            {n.ssh for n in nodes},
            {n.host_key for n in nodes},
        ):
            assert len(values) == len(nodes), "the value must be unique to each machine"
        world.keep("one", nodes)

        reopened = world.make("one")  # a new provider object, as a later process would create
        found = {machine.name: machine for machine in reopened.machines()}
        assert {name: found[name].state for name in names} == dict.fromkeys(names, "running")
        assert {name: found[name].id for name in names} == {node.name: node.id for node in nodes}
        assert reopened.plan(names, list(found.values())) == []
        assert reopened.wait(names) == nodes, "unchanged machines must give the same nodes"
        assert set(names) <= set(reopened.states())
        reopened.provision([])
        assert reopened.wait(names) == nodes

        assert world.make("two").machines() == [] and world.make("two").doomed() == [], (
            "another cluster's machines must not be listed"
        )
        if world.theirs:
            assert reopened.doomed() == [] and reopened.destroy() == [], "the user's own hosts must not be removed"
            assert reopened.wait(names) == nodes
            return
        doomed = reopened.doomed()
        assert all(any(name in resource for resource in doomed) for name in names), (
            "every resource to be removed must be listed"
        )
        assert reopened.destroy(), "destroy() must list what it removed"
        after = world.make("one")
        assert after.machines() == [] and after.doomed() == [] and after.destroy() == []

    def test_what_is_somebody_elses_in_the_same_place_is_left_alone(self, world: World) -> None:
        """The provider ignores and keeps other clusters' machines and unrelated machines."""
        unharmed = world.stranger()
        nodes = {}
        for cluster, name in (("one", "n1"), ("two", "m3")):
            provider = world.make(cluster)
            provider.provision(provider.plan([name], provider.machines()))
            nodes[cluster] = provider.wait([name])
            world.keep(cluster, nodes[cluster])
        one, two = world.make("one"), world.make("two")
        for provider, name in ((one, "n1"), (two, "m3")):
            listed = [machine.name for machine in provider.machines() if machine.name in ("n1", "m3")]
            assert listed == [name], "another cluster's machines must not be listed"
            assert provider.plan([name], provider.machines()) == []
            assert set(provider.states()) & {"n1", "m3"} == {name}
            if not world.theirs:
                named = {each for each in ("n1", "m3") for resource in provider.doomed() if each in resource}
                assert named == {name}, "only this cluster's machines may be listed for removal"
        one.destroy()
        assert unharmed(), "an unrelated machine was modified"
        (other,) = [machine for machine in two.machines() if machine.name == "m3"]
        assert (other.id, other.state) == (nodes["two"][0].id, "running"), "another cluster's machine was modified"
        assert world.make("two").wait(["m3"]) == nodes["two"]
        assert world.make("one").doomed() == []
        two.destroy()
        assert unharmed(), "an unrelated machine was modified"

    def test_one_more_is_made_alone(self, world: World) -> None:
        """Adding a node creates only that node, and leaves the existing node unchanged."""
        provider = world.make("one")
        provider.provision(provider.plan(["n1"], provider.machines()))
        (first,) = provider.wait(["n1"])
        world.keep("one", [first])
        changes = provider.plan(["n1", "n2"], provider.machines())
        assert [change.host for change in changes] == ["n2"] and changes[0].action in NEW_NODE
        provider.provision(changes)
        nodes = provider.wait(["n1", "n2"])
        assert nodes[0] == first and nodes[1].name == "n2"
        provider.destroy()

    def test_one_goes_alone(self, world: World) -> None:
        """Removing a node leaves the other node unchanged, and can be repeated."""
        names = ["n1", "n2"]
        provider = world.make("one")
        provider.provision(provider.plan(names, provider.machines()))
        first, second = provider.wait(names)
        world.keep("one", [first, second])
        provider = world.make("one")
        parts = provider.parts(["n2"])
        if world.theirs:
            provider.remove(["n2"])
            assert parts == [] and provider.wait(names) == [first, second], "the user's own hosts must not be removed"
            return
        assert parts and all(name == "n2" and "n2" in resource for name, resource in parts), (
            "every resource to be removed must be listed"
        )
        assert {resource for _, resource in parts} <= set(provider.doomed()) and provider.parts(["n3"]) == []
        provider.remove(["n2"])
        after = world.make("one")
        assert [machine.name for machine in after.machines()] == ["n1"] and set(after.states()) == {"n1"}
        assert after.parts(["n2"]) == [] and after.wait(["n1"]) == [first]
        after.remove(["n2"])  # repeat the removal, as a run would after an interruption
        after.destroy()

    def test_what_was_stopped_is_started_and_stays_the_same_machine(self, world: World) -> None:
        """A stopped machine keeps its identity when it is started again."""
        provider = world.make("one")
        provider.provision(provider.plan(["n1"], provider.machines()))
        (before,) = provider.wait(["n1"])
        world.keep("one", [before])
        world.stop("one", "n1")
        provider = world.make("one")
        (machine,) = provider.machines()
        assert machine.state != "running" and machine.id == before.id
        changes = provider.plan(["n1"], [machine])
        assert [(change.host, change.action) for change in changes] == [
            ("n1", Action.AWAIT_MACHINE if world.theirs else Action.START_MACHINE)
        ], "a stopped machine must not be recreated"
        provider.provision(changes)
        if world.theirs:
            try:
                raise AssertionError(f"wait() returned for a stopped host: {provider.wait(['n1'])}")
            except WaitTimeout as error:
                assert "n1" in error.what and error.next, "the error must name the host and explain how to start it"
            world.start("one", "n1")
        (after,) = provider.wait(["n1"])
        assert (after.id, after.host_key, after.private_address) == (before.id, before.host_key, before.private_address)
        provider.destroy()
