"""The softlayer provider on a rehearsal, and the ec2 provider on moto, keep what every provider has to keep; the lab's is held to it in tests/live."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from swarmbook.book.book import Book
from swarmbook.params import Params
from swarmbook.providers.softlayer.api import SoftLayerApi
from swarmbook.providers.softlayer.provider import SoftLayerProvider
from swarmbook.providers.softlayer.simulator import Cloud, MemoryMachines, Simulator
from swarmbook.ssh.keys import generate_key
from swarmbook.state.cluster import Cluster
from swarmbook.testing.provider import ProviderContract, World
from tests.unit.ec2 import IMAGE, Account


class TestSoftLayer(ProviderContract):
    @pytest.fixture
    def world(self, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[World]:
        monkeypatch.setenv("HOME", str(tmp_path))
        machines = MemoryMachines(0.05, 0.05)
        cloud = Cloud(machines)
        apis: list[SoftLayerApi] = []

        def make(name: str) -> SoftLayerProvider:
            cluster = Cluster(name, tmp_path)
            cluster.folder.mkdir(parents=True, exist_ok=True)
            generate_key(cluster.key_file, name)
            apis.append(SoftLayerApi(rehearsal.xmlrpc, rehearsal.key, timeout_s=60))
            letter = "n" if name == "one" else "m"
            params = Params(
                cluster=name,
                nodes=[f"{letter}{number}" for number in (1, 2, 3)],
                provider="softlayer",
                sl_domain="example.com",
                sl_wait_timeout=120,
            )
            scan = lambda end: f"ssh-ed25519 KEY-OF-{end.host}"  # noqa: E731
            return SoftLayerProvider(
                Book("01", params, cluster=cluster), api=apis[-1], scan=scan, first_s=0.01, slowest_s=0.05
            )

        def stop(name: str, node: str) -> None:
            machines.halt(next(guest.id for guest in cloud.guests.values() if guest.hostname == node))

        def stranger() -> Callable[[], bool]:
            """Two, and a key: one with a tag that begins like a cluster's, one whose order kept a mark that does."""
            api = make("three")._api
            spec = make("three")._spec("m1")
            for hostname, mark, tags in (
                ("archive", "", ["swarmbook-one-archive", "theirs"]),
                ("attic", "swarmbook-two-archive m3", ["theirs"]),
            ):
                api.tag(api.order(replace(spec, hostname=hostname, mark=mark), []), tags)
            api.register_key("ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAAA someone", "swarmbook-one-archive", "theirs")
            theirs = {guest.id: (guest.hostname, list(guest.tags)) for guest in cloud.guests.values()}
            keys = dict(cloud.keys)

            def unharmed() -> bool:
                there = {id: (guest.hostname, list(guest.tags)) for id, guest in cloud.guests.items() if id in theirs}
                gone = {call.id for call in cloud.calls if call.name == "Virtual_Guest::deleteObject"}
                return there == theirs and keys.items() <= cloud.keys.items() and not gone & theirs.keys()

            return unharmed

        with Simulator(cloud) as rehearsal:
            yield World(
                make, stop, lambda name, nodes: Cluster(name, tmp_path).save_nodes(nodes, "softlayer"), stranger
            )
            for api in apis:
                api.close()


class TestEc2(ProviderContract):
    @pytest.fixture
    def world(self, account: Account) -> World:
        def stranger() -> Callable[[], bool]:
            """Two, and a key: one with a tag that begins like a cluster's, one that is called like a node."""
            for tags in ({"swarmbook-cluster": "one-archive", "swarmbook-node": "n1"}, {"Name": "one-n1"}):
                tagged = [{"Key": key, "Value": value} for key, value in tags.items()]
                account.ec2.run_instances(
                    ImageId=IMAGE,
                    MinCount=1,
                    MaxCount=1,
                    TagSpecifications=[{"ResourceType": "instance", "Tags": tagged}],
                )
            account.ec2.create_key_pair(KeyName="swarmbook-one-archive-0123456789abcdef")
            theirs = {each["InstanceId"]: each["Tags"] for each in account.instances()}

            def unharmed() -> bool:
                keys = [key["KeyName"] for key in account.ec2.describe_key_pairs()["KeyPairs"]]
                there = {each["InstanceId"]: each["Tags"] for each in account.instances("running")}
                return theirs.items() <= there.items() and "swarmbook-one-archive-0123456789abcdef" in keys

            return unharmed

        return World(
            account.provider,
            lambda cluster, node: account.ec2.stop_instances(InstanceIds=[account.id_of(node)]),
            lambda cluster, nodes: Cluster(cluster, account.root).save_nodes(nodes, "ec2"),
            stranger,
        )
