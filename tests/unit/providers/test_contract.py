"""The provider contract for SoftLayer (simulator) and EC2 (moto). The lab provider is covered in tests/live."""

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


@pytest.mark.slow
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

        def create_foreign_resources() -> Callable[[], bool]:
            """Create another user's key and two instances. Each instance's tag or mark starts with a cluster's name."""
            api = make("three")._api
            spec = make("three")._spec("m1")
            for hostname, mark, tags in (
                ("archive", "", ["swarmbook-one-archive", "theirs"]),
                ("attic", "swarmbook-two-archive m3", ["theirs"]),
            ):
                api.tag(api.order(replace(spec, hostname=hostname, mark=mark), []), tags)
            api.register_key("ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAAA someone", "swarmbook-one-archive", "theirs")
            foreign = {guest.id: (guest.hostname, list(guest.tags)) for guest in cloud.guests.values()}
            keys = dict(cloud.keys)

            def unchanged() -> bool:
                actual = {id: (guest.hostname, list(guest.tags)) for id, guest in cloud.guests.items() if id in foreign}
                deleted = {call.id for call in cloud.calls if call.name == "Virtual_Guest::deleteObject"}
                return actual == foreign and keys.items() <= cloud.keys.items() and not deleted & foreign.keys()

            return unchanged

        with Simulator(cloud) as rehearsal:
            yield World(
                make,
                stop,
                lambda name, nodes: Cluster(name, tmp_path).save_nodes(nodes, "softlayer"),
                create_foreign_resources,
            )
            for api in apis:
                api.close()


@pytest.mark.slow
class TestEc2(ProviderContract):
    @pytest.fixture
    def world(self, account: Account) -> World:
        def create_foreign_resources() -> Callable[[], bool]:
            """Create a foreign key and two instances: one tagged almost like a cluster, one named like a node."""
            for tags in ({"swarmbook-cluster": "one-archive", "swarmbook-node": "n1"}, {"Name": "one-n1"}):
                tagged = [{"Key": key, "Value": value} for key, value in tags.items()]
                account.ec2.run_instances(
                    ImageId=IMAGE,
                    MinCount=1,
                    MaxCount=1,
                    TagSpecifications=[{"ResourceType": "instance", "Tags": tagged}],
                )
            account.ec2.create_key_pair(KeyName="swarmbook-one-archive-0123456789abcdef")
            foreign = {each["InstanceId"]: each["Tags"] for each in account.instances()}

            def unchanged() -> bool:
                keys = [key["KeyName"] for key in account.ec2.describe_key_pairs()["KeyPairs"]]
                actual = {each["InstanceId"]: each["Tags"] for each in account.instances("running")}
                return foreign.items() <= actual.items() and "swarmbook-one-archive-0123456789abcdef" in keys

            return unchanged

        return World(
            account.provider,
            lambda cluster, node: account.ec2.stop_instances(InstanceIds=[account.id_of(node)]),
            lambda cluster, nodes: Cluster(cluster, account.root).save_nodes(nodes, "ec2"),
            create_foreign_resources,
        )
