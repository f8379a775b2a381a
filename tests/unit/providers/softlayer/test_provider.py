"""The SoftLayer provider with the real client and the simulator: ordering, waiting, cancelling and faults."""

import copy
import dataclasses
import gc
import threading
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Any

import pytest
from SoftLayer.transports import XmlRpcTransport

from swarmbook.api.session import Session
from swarmbook.base.codes import Code
from swarmbook.base.errors import (  # fmt: skip
    ConfirmationMissing,
    HostUnreachable,
    OrderUncertain,
    ProviderError,
    SwarmbookError,
    WaitTimeout,
    WorldError,
)
from swarmbook.book.book import Book
from swarmbook.book.planning import PlannedBook, plan_step
from swarmbook.docker.api import local_engine
from swarmbook.docker.host_engine import check_engine_available
from swarmbook.model.change import Action, Change, Word
from swarmbook.model.node import Endpoint, Node
from swarmbook.model.plan import Plan, PlannedStep
from swarmbook.params import Params, load_params
from swarmbook.phases.planner import make_plan
from swarmbook.phases.provision import step as provision
from swarmbook.phases.replacement import Others, discard
from swarmbook.providers import costs_money, provider_for
from swarmbook.providers.base import MachineState
from swarmbook.providers.softlayer.api import SoftLayerApi
from swarmbook.providers.softlayer.provider import SoftLayerProvider
from swarmbook.providers.softlayer.simulator import USERNAME, Cloud, Fault, MemoryMachines, Simulator
from swarmbook.providers.softlayer.simulator.auth import slcli_config_file
from swarmbook.providers.softlayer.simulator.cloud import ROOT_PASSWORD
from swarmbook.providers.softlayer.types import Instance
from swarmbook.render.changes import plan_text
from swarmbook.ssh.keys import fingerprint, generate_key
from swarmbook.state.cluster import Cluster
from swarmbook.testing.errors import raises

NAMES = ["sw1", "sw2", "sw3"]
ORDER = "Virtual_Guest::createObject"


@pytest.fixture
def machines() -> MemoryMachines:
    return MemoryMachines(0.1, 0.1)


@pytest.fixture
def cloud(machines: MemoryMachines) -> Cloud:
    return Cloud(machines)


@pytest.fixture
def rehearsal(cloud: Cloud, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Simulator]:
    monkeypatch.setenv("HOME", str(tmp_path / "someone"))
    for name in ("SL_USERNAME", "SL_API_KEY"):
        monkeypatch.delenv(name, raising=False)
    with Simulator(cloud) as rehearsal:
        yield rehearsal


@pytest.fixture
def saved_api_key(rehearsal: Simulator, home: Path) -> Iterator[None]:
    """Write the simulator's API key to the home, as `swarmbook rehearse --serve` does."""
    with slcli_config_file(home, rehearsal.xmlrpc, rehearsal.key):
        yield


@pytest.fixture
def params(rehearsal: Simulator) -> Callable[..., Params]:
    def make(**overrides: Any) -> Params:
        defaults: dict[str, Any] = {
            "cluster": "lab", "nodes": NAMES, "provider": "softlayer", "sl_endpoint": rehearsal.xmlrpc, "sl_domain": "example.com", "sl_wait_timeout": 120, "wait_timeout": 120,
        }  # fmt: skip
        return Params(**{**defaults, **overrides})

    return make


class Scans:
    """Fake host key scanner that derives each key from the address and records the scans."""

    def __init__(self) -> None:
        self.scanned: list[str] = []
        self.failures = 0

    def __call__(self, endpoint: Endpoint) -> str:
        if self.failures:
            self.failures -= 1
            raise HostUnreachable("no SSH server shows a host key", seen="Connection refused")
        self.scanned.append(endpoint.host)
        return f"ssh-ed25519 KEY-OF-{endpoint}"


@pytest.fixture
def scans() -> Scans:
    return Scans()


@pytest.fixture
def provider(
    params: Callable[..., Params], rehearsal: Simulator, home: Path, scans: Scans
) -> Iterator[Callable[..., SoftLayerProvider]]:
    """Return a factory for providers with short pauses, for a cluster that has an SSH key."""
    apis: list[SoftLayerApi] = []
    cluster = Cluster("lab", home)
    cluster.folder.mkdir(parents=True)
    generate_key(cluster.key_file, "swarmbook-lab")

    def make(phase: str = "01", settle_s: float = 60, book: Book | None = None, **overrides: Any) -> SoftLayerProvider:
        apis.append(SoftLayerApi(rehearsal.xmlrpc, rehearsal.key, sleep=lambda seconds: None))
        book = book or Book(phase, params(**overrides), cluster=cluster)
        return SoftLayerProvider(book, api=apis[-1], scan=scans, settle_s=settle_s, first_s=0.01, slowest_s=0.05)

    yield make
    for api in apis:
        api.close()


@pytest.fixture
def up(provider: Callable[..., SoftLayerProvider]) -> Callable[..., Any]:
    """Return a function that orders the missing instances and waits for them, as the step does."""

    def order(**overrides: Any) -> Any:
        softlayer = provider(**overrides)
        names = softlayer._book.params.nodes
        softlayer.provision(softlayer.plan(names, softlayer.machines()))
        nodes = softlayer.wait(names)
        softlayer._book.cluster.save_nodes(nodes, "softlayer")
        return nodes

    return order


@pytest.fixture
def short_timeout_for_faults(cloud: Cloud, rehearsal: Simulator, monkeypatch: pytest.MonkeyPatch) -> None:
    """Make the call that a fault delays time out quickly. All other calls keep their long timeout."""
    send = XmlRpcTransport.__call__
    pause = cloud.pause
    paused = threading.Event()
    lock = threading.Lock()  # of several concurrent calls, only the first gets the fault

    def report_and_pause(seconds: float) -> None:
        paused.set()
        pause(seconds)

    def call(transport: XmlRpcTransport, request: Any) -> Any:
        name = f"{request.service.removeprefix('SoftLayer_')}::{request.method}"
        with lock:
            if any(fault.on == name for fault, _ in cloud.faults.pending()):
                short_transport = copy.copy(transport)
                short_transport.timeout = 0.2
                try:
                    return send(short_transport, request)
                finally:
                    # On a busy computer, the client may time out before the simulator has handled the call.
                    assert paused.wait(60)
        return send(transport, request)

    monkeypatch.setattr(cloud, "pause", report_and_pause)
    monkeypatch.setattr(XmlRpcTransport, "__call__", call)


def ordered(cloud: Cloud) -> list[str]:
    return [str(call.args[0]["hostname"]) for call in cloud.calls if call.name == ORDER]


# -- normal operation --------------------------------------------------------------------------------------------------


def test_each_node_is_ordered_once_with_every_setting(
    up: Callable[..., Any], provider: Callable[..., SoftLayerProvider], cloud: Cloud
) -> None:
    settings: dict[str, Any] = {
        "sl_cpu": 4, "sl_memory": 8192, "sl_billing": "monthly", "sl_os": "DEBIAN_12_64", "sl_os_disk": 100, "sl_docker_disk": 200, "sl_local_disk": False,
        "sl_network_speed": 1000, "sl_public_vlan": 2000001, "sl_private_vlan": 2000002, "sl_tags": ["extra"],
    }  # fmt: skip
    up(**settings)
    assert sorted(ordered(cloud)) == NAMES
    spec = next(guest.spec for guest in cloud.guests.values() if guest.hostname == "sw2")
    key = next(iter(cloud.keys.values()))
    assert dict(spec) == {
        "hostname": "sw2", "domain": "example.com", "datacenter": {"name": "dal10"}, "operatingSystemReferenceCode": "DEBIAN_12_64", "startCpus": 4, "maxMemory": 8192,
        "hourlyBillingFlag": False, "localDiskFlag": False, "networkComponents": [{"maxSpeed": 1000}], "sshKeys": [{"id": key["id"]}],
        "blockDevices": [{"device": "0", "diskImage": {"capacity": "100"}}, {"device": "2", "diskImage": {"capacity": "200"}}],
        "primaryNetworkComponent": {"networkVlan": {"id": 2000001}}, "primaryBackendNetworkComponent": {"networkVlan": {"id": 2000002}},
        "supplementalCreateObjectOptions": {"bootMode": None}, "userData": [{"value": f"swarmbook-lab sw2 {key['fingerprint']}"}],
    }  # fmt: skip
    assert {tuple(guest.tags) for guest in cloud.guests.values()} == {("swarmbook-lab", "extra")}
    again = provider(**settings)
    assert again.plan(NAMES, again.machines()) == []


def test_nodes_get_the_addresses_and_host_keys_of_their_instances(
    up: Callable[..., Any], cloud: Cloud, scans: Scans
) -> None:
    nodes = {node.name: node for node in up()}
    assert list(nodes) == NAMES
    for guest in cloud.guests.values():
        condition, node = cloud.machines.condition(guest.id), nodes[guest.hostname]
        assert (node.id, node.private_address, node.public_address) == (
            f"rehearsal-{guest.id}",
            condition.private_address,
            condition.public_address,
        )
        assert (node.ssh, node.user, node.disk) == (Endpoint(condition.public_address, 22), "root", "/dev/xvdc")
        assert node.host_key == f"ssh-ed25519 KEY-OF-{node.ssh}"
    assert all(node.tunnel for node in nodes.values()), "the engine is reached through SSH, not at the public address"
    private = up(sl_ssh_interface="private")
    assert all(node.tunnel for node in private), (
        "the private address also needs the tunnel: the firewall admits only nodes"
    )
    assert {node.ssh.host for node in private} == {node.private_address for node in private}


def test_the_host_key_is_pinned_at_first_contact(
    up: Callable[..., Any], scans: Scans, cloud: Cloud, machines: MemoryMachines
) -> None:
    first = up()
    assert len(scans.scanned) == 3
    assert up() == first and len(scans.scanned) == 3, "a pinned host key is not scanned again"
    gone = next(guest for guest in cloud.guests.values() if guest.hostname == "sw2")
    del cloud.guests[gone.id]
    again = up()
    assert len(scans.scanned) == 4 and again[1].id != first[1].id and again[0] == first[0], (
        "a recreated machine is scanned again"
    )


def test_a_host_key_removed_from_known_hosts_is_scanned_again(up: Callable[..., Any], scans: Scans, home: Path) -> None:
    """The host key error tells the user to remove the line, after which phase 01 scans the key again."""
    first = up()
    known = Cluster("lab", home).known_hosts
    saved_api_key = [line for line in known.read_text().splitlines(keepends=True) if first[1].host_key not in line]
    assert len(saved_api_key) == 2
    known.write_text("".join(saved_api_key))
    assert up() == first
    assert scans.scanned.count(first[1].ssh.host) == 2 and len(scans.scanned) == 4, (
        "the other hosts are not scanned again"
    )


def test_the_state_of_each_instance_is_described(
    provider: Callable[..., SoftLayerProvider], up: Callable[..., Any], cloud: Cloud
) -> None:
    assert provider().states() == {}
    cloud.faults.add(Fault("never-up", "sw2"))
    softlayer = provider()
    softlayer.provision(softlayer.plan(NAMES, softlayer.machines()))
    ids = {guest.hostname: guest.id for guest in cloud.guests.values()}

    def poll() -> tuple[bool, dict[str, str]]:
        output = softlayer.states()
        return sum("running" in state for state in output.values()) == 2, output

    actual = softlayer._wait_for("two to run", poll, timeout_s=120)
    assert actual == {
        "sw1": f"REHEARSAL: instance {ids['sw1']} is running",
        "sw2": f"REHEARSAL: instance {ids['sw2']} is halted: Setup Operating System",
        "sw3": f"REHEARSAL: instance {ids['sw3']} is running",
    }


UP = Instance(12, "sw2", "example.com", "10.0.0.2", "198.51.100.2", True, "RUNNING", "", (), ())


@pytest.mark.parametrize(
    ("changed", "private", "state", "words"),
    [
        ({}, False, MachineState.UNTAGGED, ""),
        ({"provisioned": False}, False, MachineState.COMING_UP, "provisioned"),
        ({"provisioned": False, "transaction": "SETUP"}, False, MachineState.COMING_UP, "SETUP"),
        ({"public_address": ""}, False, MachineState.COMING_UP, "public"),
        ({"public_address": ""}, True, MachineState.UNTAGGED, ""),
        ({"private_address": ""}, True, MachineState.COMING_UP, "private"),
        ({"power": "HALTED"}, False, MachineState.HALTED, "halted"),
        ({"power": "HALTED", "transaction": "REBOOT"}, False, MachineState.COMING_UP, "REBOOT"),
    ],
)
def test_an_instance_that_is_not_ready_has_a_state_and_a_reason(
    provider: Callable[..., SoftLayerProvider], changed: dict[str, Any], private: bool, state: MachineState, words: str
) -> None:
    softlayer = provider(sl_ssh_interface="private" if private else "public")
    instance = dataclasses.replace(UP, **changed)
    assert softlayer._state(instance) is state
    reason = softlayer._pending_reason(instance)
    assert words in reason and bool(reason) == bool(words) and ("12" in reason) == (state is MachineState.COMING_UP)
    if state is MachineState.UNTAGGED:
        tagged = dataclasses.replace(instance, tags=(*softlayer._tags(), "mine"))
        assert softlayer._state(tagged) is MachineState.RUNNING


def test_an_instance_that_has_all_its_tags_is_not_tagged_again(
    up: Callable[..., Any], provider: Callable[..., SoftLayerProvider], cloud: Cloud
) -> None:
    up()
    before = [call for call in cloud.calls if "setTags" in str(call)]
    softlayer = provider()
    softlayer.provision([Change("sw1", Action.START_MACHINE)])
    assert [call for call in cloud.calls if "setTags" in str(call)] == before


def test_provisioning_waits_for_ssh(up: Callable[..., Any], scans: Scans) -> None:
    scans.failures = 5
    assert len(up()) == 3


def test_adding_a_node_orders_only_that_node(up: Callable[..., Any], cloud: Cloud) -> None:
    up()
    up(nodes=[*NAMES, "sw4"])
    assert sorted(ordered(cloud)) == [*NAMES, "sw4"]


def test_the_root_password_is_never_requested(
    up: Callable[..., Any], provider: Callable[..., SoftLayerProvider], cloud: Cloud, home: Path
) -> None:
    up()
    provider().doomed()
    assert not [
        call
        for call in cloud.calls
        if "password" in call.mask.lower()
        or (call.name.startswith("Virtual_Guest::get") and "Options" not in call.name and not call.mask)
    ]
    for path in home.rglob("*"):
        if path.is_file():
            text = path.read_text(errors="replace")
            assert ROOT_PASSWORD not in text and cloud.api_key not in text, path


# -- an order is never repeated ------------------------------------------------------------------------------------------


@pytest.mark.usefixtures("short_timeout_for_faults")
def test_an_order_with_a_lost_response_is_found_and_not_repeated(
    up: Callable[..., Any], provider: Callable[..., SoftLayerProvider], cloud: Cloud
) -> None:
    cloud.faults.add(Fault("lost-answer", ORDER, times=1, seconds=60))
    nodes = up()
    assert sorted(ordered(cloud)) == NAMES and len(cloud.guests) == 3, (
        "the order with the lost response must not be repeated"
    )
    assert len(nodes) == 3 and all(guest.tags == ["swarmbook-lab"] for guest in cloud.guests.values())


@pytest.mark.usefixtures("short_timeout_for_faults")
def test_an_instance_without_an_ownership_mark_is_found_by_name_after_a_lost_response(
    provider: Callable[..., SoftLayerProvider], cloud: Cloud, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The mark is the user data that names the cluster. Without it, a new instance is matched by its name alone."""
    monkeypatch.setattr(SoftLayerProvider, "_ownership_mark", lambda self, name: "")
    cloud.faults.add(Fault("lost-answer", ORDER, times=1, seconds=60))
    softlayer = provider()
    softlayer.provision(softlayer.plan(NAMES, softlayer.machines()))
    assert sorted(ordered(cloud)) == NAMES and len(softlayer.machines()) == 3
    assert not any(guest.spec.get("userData") for guest in cloud.guests.values())


def test_an_order_with_an_unknown_outcome_is_not_retried_until_the_next_run(
    provider: Callable[..., SoftLayerProvider], cloud: Cloud
) -> None:
    cloud.faults.add(Fault("http-500", ORDER, times=1))
    softlayer = provider(nodes=["sw1"], settle_s=0.1, swarm_managers=1)
    with pytest.raises(OrderUncertain) as caught:
        softlayer.provision([Change("sw1", Action.ORDER, name="instance")])
    reported = str(caught.value)
    assert "sw1.example.com" in reported and "slcli vs list --hostname sw1" in reported and "500" in reported
    assert ordered(cloud) == ["sw1"], "an order with an unknown outcome is not retried"
    softlayer.provision(softlayer.plan(["sw1"], softlayer.machines()))
    assert ordered(cloud) == ["sw1", "sw1"] and len(cloud.guests) == 1, "the next run checks, then orders again"


@pytest.mark.parametrize("kind", ["refused", "http-500", "rate-limit"])
def test_tagging_is_retried(provider: Callable[..., SoftLayerProvider], cloud: Cloud, kind: Any) -> None:
    cloud.faults.add(Fault(kind, "Virtual_Guest::setTags", times=3))
    provider().provision([Change("sw1", Action.ORDER, name="instance")])
    assert [guest.tags for guest in cloud.guests.values()] == [["swarmbook-lab"]] and ordered(cloud) == ["sw1"]


def test_tagging_is_not_retried_with_bad_credentials(provider: Callable[..., SoftLayerProvider], cloud: Cloud) -> None:
    cloud.faults.add(Fault("bad-credentials", "Virtual_Guest::setTags", times=1))
    with raises(Code.CREDENTIALS_REFUSED):
        provider().provision([Change("sw1", Action.ORDER, name="instance")])


def test_a_rerun_tags_the_instances_of_an_interrupted_run(
    up: Callable[..., Any],
    provider: Callable[..., SoftLayerProvider],
    cloud: Cloud,
    params: Callable[..., Params],
    home: Path,
) -> None:
    cloud.faults.add(Fault("rate-limit", "Virtual_Guest::setTags"))
    zero_timeout_book = Book("01", params().model_copy(update={"sl_wait_timeout": 0}), cluster=Cluster("lab", home))
    with raises(Code.WAIT_TIMEOUT, "RateLimitExceeded", "swarmbook run PARAMS"):
        up(book=zero_timeout_book)
    assert [guest.tags for guest in cloud.guests.values()] == [[], [], []]
    cloud.faults.clear()
    softlayer = provider()
    softlayer.wait(NAMES)
    assert [(change.host, change.action) for change in softlayer.plan(NAMES, softlayer.machines())] == [
        ("sw1", Action.TAG),
        ("sw2", Action.TAG),
        ("sw3", Action.TAG),
    ]
    up()
    assert len(ordered(cloud)) == 3 and {tuple(guest.tags) for guest in cloud.guests.values()} == {("swarmbook-lab",)}


def test_instances_are_listed_again_right_before_ordering(
    provider: Callable[..., SoftLayerProvider], cloud: Cloud
) -> None:
    softlayer = provider()
    changes = softlayer.plan(NAMES, softlayer.machines())
    softlayer.provision(changes)
    softlayer.provision(changes)  # simulates a stale plan
    assert sorted(ordered(cloud)) == NAMES


def test_a_foreign_instance_with_the_name_of_a_node_is_refused(
    provider: Callable[..., SoftLayerProvider], up: Callable[..., Any], cloud: Cloud
) -> None:
    up(cluster="lab")
    for guest in cloud.guests.values():
        guest.tags[:] = ["theirs"]
        guest.spec = {**guest.spec, "userData": []}
    with raises(Code.FOREIGN_DATA, ".example.com") as caught:
        provider().machines()
    assert "tags: theirs" in str(caught.value) and "swarmbook-lab" in str(caught.value)
    assert [thing for thing in provider(phase="91").doomed() if "instance" in thing] == []
    assert provider(sl_domain="other.example.com").machines() == []


def test_a_foreign_instance_is_not_adopted_after_a_lost_order_response(
    provider: Callable[..., SoftLayerProvider], cloud: Cloud
) -> None:
    """Someone else has ordered an instance with that name, and the cluster's own order was not placed."""
    softlayer = provider(nodes=["sw1"], swarm_managers=1, settle_s=0)
    foreign = softlayer._api.order(dataclasses.replace(softlayer._spec("sw1"), mark="their own"), [])
    softlayer._api.tag(foreign, ["theirs"])
    cloud.faults.add(Fault("http-500", ORDER, times=1))
    with pytest.raises(OrderUncertain):
        softlayer.provision([Change("sw1", Action.ORDER, name="instance")])
    assert {id: guest.tags for id, guest in cloud.guests.items()} == {foreign: ["theirs"]}
    provider(phase="91").destroy()
    assert list(cloud.guests) == [foreign]


def test_an_instance_ordered_by_someone_else_during_a_lost_order_is_not_adopted(
    provider: Callable[..., SoftLayerProvider], cloud: Cloud
) -> None:
    softlayer = provider(settle_s=0)
    foreign = dataclasses.replace(softlayer._spec("sw1"), mark="their own")
    softlayer._api.order(foreign, [])
    cloud.faults.add(Fault("http-500", ORDER, times=1))
    with pytest.raises(OrderUncertain):
        softlayer._orders.place(softlayer._spec("sw1"), softlayer._key, softlayer._key.ensure(), [], before=())


@pytest.mark.parametrize("has_key", [False, True])
def test_another_project_with_the_same_cluster_name_cannot_remove_the_instances(
    provider: Callable[..., SoftLayerProvider],
    params: Callable[..., Params],
    cloud: Cloud,
    tmp_path: Path,
    has_key: bool,
) -> None:
    cluster = Cluster("lab", tmp_path / "another")
    cluster.folder.mkdir(parents=True)
    if has_key:
        generate_key(cluster.key_file, "another")
    other = provider(book=Book("91", params(), cluster=cluster))
    provider()._key.ensure()
    assert other.destroy() == [] and len(cloud.keys) == 1
    provider().provision([Change("sw1", Action.ORDER, name="instance")])
    with raises(Code.FOREIGN_DATA, str(cluster.key_file), "slcli vs cancel"):
        other.destroy()
    other.remove(["sw1"])
    assert other.parts(["sw1"]) == [] and len(cloud.keys) == 1
    assert [guest.ending for guest in cloud.guests.values()] == [False]


@pytest.mark.parametrize("proof", ["mark", "key", "inventory"])
def test_an_untagged_instance_is_recognized_by_any_single_proof_of_ownership(
    up: Callable[..., Any], provider: Callable[..., SoftLayerProvider], cloud: Cloud, home: Path, proof: str
) -> None:
    """The instances lack tags, as after an interrupted run. Earlier releases stored no key fingerprint."""
    up(nodes=["sw1"], swarm_managers=1)
    (guest,) = cloud.guests.values()
    guest.tags.clear()
    if proof != "mark":
        guest.spec = {**guest.spec, "userData": [{"value": "swarmbook-lab sw1"}]}
    if proof != "key":
        guest.spec = {**guest.spec, "sshKeys": []}
    if proof != "inventory":
        Cluster("lab", home).save_nodes([], "softlayer")
    assert [machine.name for machine in provider().machines()] == ["sw1"]
    provider(phase="91").destroy()
    assert cloud.guests == {} and cloud.keys == {}


@pytest.mark.parametrize("file", ["softlayer.yaml", "rehearsal.yaml"])
def test_the_shipped_parameter_files_select_ubuntu_24(
    provider: Callable[..., SoftLayerProvider], root: Path, file: str
) -> None:
    (offer,) = provider(sl_os=load_params(root / "params" / file).sl_os).offers(["sw1"])
    assert "UBUNTU_24_64" in offer.what


def test_the_cpu_architecture_is_known_without_an_api_call(
    provider: Callable[..., SoftLayerProvider], cloud: Cloud
) -> None:
    assert provider().architecture() == "amd64" and cloud.calls == []


def test_two_instances_with_the_same_name_are_refused(
    up: Callable[..., Any], provider: Callable[..., SoftLayerProvider], cloud: Cloud
) -> None:
    up(nodes=["sw1"], swarm_managers=1)
    provider()._api.order(provider()._spec("sw1"), [])
    with raises(Code.INSTANCE_TWICE, "sw1") as caught:
        provider().machines()
    assert all(str(id) in str(caught.value) for id in cloud.guests)


# -- the key -------------------------------------------------------------------------------------------------------------


def test_the_ssh_key_is_registered_only_once(up: Callable[..., Any], cloud: Cloud, home: Path) -> None:
    up()
    up(nodes=[*NAMES, "sw4"])
    (key,) = cloud.keys.values()
    public = Cluster("lab", home).key_file.with_suffix(".pub").read_text()
    assert (key["label"], key["fingerprint"]) == ("swarmbook-lab", fingerprint(public))
    assert sum(call.name == "Security_Ssh_Key::createObject" for call in cloud.calls) == 1


def test_a_different_key_with_the_same_label_is_refused(
    provider: Callable[..., SoftLayerProvider], cloud: Cloud, home: Path
) -> None:
    provider()._key.ensure()
    for part in ("", ".pub"):
        Cluster("lab", home).key_file.with_suffix(part).unlink()
    with raises(Code.FOREIGN_DATA, "swarmbook-lab", "sl_ssh_key_label") as caught:
        provider().offers(NAMES)
    assert "sl_ssh_key_label" in str(caught.value)
    generate_key(Cluster("lab", home).key_file, "another")
    with raises(Code.FOREIGN_DATA, "swarmbook-lab", "id_ed25519.pub") as caught:
        provider().provision([Change("sw1", Action.ORDER, name="instance")])
    assert next(iter(cloud.keys.values()))["fingerprint"] in str(caught.value)
    assert ordered(cloud) == []


def test_a_key_registered_by_the_user_is_not_deleted(
    up: Callable[..., Any], provider: Callable[..., SoftLayerProvider], cloud: Cloud
) -> None:
    softlayer = provider(sl_ssh_key_label="mine")
    softlayer._api.register_key(softlayer._key._public_key(), "mine", "my own")
    up(sl_ssh_key_label="mine")
    assert len(cloud.keys) == 1
    provider(phase="91", sl_ssh_key_label="mine").destroy()
    assert len(cloud.keys) == 1 and cloud.guests == {}


def test_a_key_registered_under_another_label_can_be_used_by_that_label(
    provider: Callable[..., SoftLayerProvider], cloud: Cloud, home: Path
) -> None:
    public = (home / "clusters" / "lab" / "id_ed25519.pub").read_text()
    SoftLayerApi(provider()._api.endpoint, cloud.api_key).register_key(public, "laptop", "mine")
    with raises(Code.PROVIDER_SAYS_NO, "SSH Key already exists") as caught:
        provider().provision([Change("sw1", Action.ORDER, name="instance")])
    assert "sl_ssh_key_label: laptop" in str(caught.value) and not cloud.guests
    provider(sl_ssh_key_label="laptop").provision([Change("sw1", Action.ORDER, name="instance")])
    assert [guest.hostname for guest in cloud.guests.values()] == ["sw1"]


@pytest.mark.usefixtures("short_timeout_for_faults")
def test_a_key_is_registered_once_despite_a_lost_response(
    provider: Callable[..., SoftLayerProvider], cloud: Cloud
) -> None:
    cloud.faults.add(Fault("lost-answer", "Security_Ssh_Key::createObject", times=1, seconds=60))
    assert provider()._key.ensure() in cloud.keys and len(cloud.keys) == 1


# -- prices and availability -------------------------------------------------------------------------------------------


def test_offers_show_prices_without_ordering(provider: Callable[..., SoftLayerProvider], cloud: Cloud) -> None:
    first, second = provider().offers(NAMES)[:2]
    assert (first.hourly_cost, first.monthly_cost, first.price) == (pytest.approx(0.09), 0.0, "0.090 an hour")
    assert (
        first.what
        == second.what
        == "REHEARSAL: 2 cores, 4096 MB, UBUNTU_22_64, 25 + 100 GB local, 100 Mbps, dal10, hourly"
    )
    assert provider(sl_billing="monthly").offers(NAMES)[0].price == "68.00 a month"
    assert cloud.guests == {} and cloud.keys == {}


@pytest.mark.parametrize(
    ("wrong", "words"),
    [
        ({"sl_os": "DEBIAN_7_64"}, ["sl_os", "DEBIAN_7_64", "UBUNTU_22_64"]), ({"sl_region": "nowhere"}, ["sl_region", "nowhere", "dal10"]),
        ({"sl_cpu": 3}, ["sw1", "guest_core '3'"]), ({"sl_public_vlan": 7}, ["no public VLAN 7 in dal10"]),
    ],
)  # fmt: skip
def test_an_unavailable_option_is_reported_before_ordering(
    provider: Callable[..., SoftLayerProvider], cloud: Cloud, wrong: dict[str, Any], words: list[str]
) -> None:
    with pytest.raises(SwarmbookError) as caught:
        provider(**wrong).offers(NAMES)
    for word in words:
        assert word in str(caught.value)
    assert cloud.guests == {}


# -- faults ------------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("fault", "error", "words"),
    [
        (Fault("quota", ORDER), ProviderError, ["sw1.example.com", Code.PROVIDER_SAYS_NO.value, "SoftLayer_Exception_Public: REHEARSAL: the account has reached its limit"]),
        (Fault("unknown-datacenter", ORDER), ProviderError, ["sw1.example.com", "no such datacenter"]),
        (Fault("rate-limit", ORDER), ProviderError, ["Rate limit of 50 requests", "sw2, sw3"]),
        (Fault("bad-credentials"), ProviderError, ["Invalid API token.", "SL_API_KEY"]),
        (Fault("http-500", "Account::getVirtualGuests"), ProviderError, ["5 attempts", "500"]),
    ],
)  # fmt: skip
def test_errors_include_the_message_from_the_service(
    provider: Callable[..., SoftLayerProvider],
    cloud: Cloud,
    fault: Fault,
    error: type[SwarmbookError],
    words: list[str],
) -> None:
    cloud.faults.add(fault)
    with pytest.raises(error) as caught:
        softlayer = provider()
        softlayer.provision(softlayer.plan(NAMES, softlayer.machines()))
    for word in words:
        assert word in str(caught.value)
    assert cloud.api_key not in str(caught.value)
    assert cloud.guests == {} and len(ordered(cloud)) <= 3


@pytest.mark.parametrize("kind", ["http-500", "rate-limit"])
def test_listing_instances_is_retried(provider: Callable[..., SoftLayerProvider], cloud: Cloud, kind: Any) -> None:
    cloud.faults.add(Fault(kind, "Account::getVirtualGuests", times=3))
    assert provider().machines() == []


@pytest.mark.usefixtures("short_timeout_for_faults")
def test_listing_instances_is_retried_after_a_timeout(provider: Callable[..., SoftLayerProvider], cloud: Cloud) -> None:
    cloud.faults.add(Fault("slow", "Account::getVirtualGuests", times=1, seconds=60))
    assert provider().machines() == []


def test_an_instance_that_never_starts_times_out_and_can_be_cancelled(
    up: Callable[..., Any], provider: Callable[..., SoftLayerProvider], cloud: Cloud
) -> None:
    cloud.faults.add(Fault("never-up", "sw2"))
    fast = provider()
    fast.provision(fast.plan(NAMES, fast.machines()))
    late = _expire_waits(provider(), 2)
    with pytest.raises(WaitTimeout) as caught:
        late.wait(NAMES)
    reported = str(caught.value)
    assert (
        "sw2: id 100" in reported
        and "Setup Operating System" in reported
        and "sw1" not in reported
        and "swarmbook cancel" in reported
    )
    assert {found.name: found.state for found in late.machines()} == {
        "sw1": "running",
        "sw2": "coming up",
        "sw3": "running",
    }
    assert [(change.host, change.action) for change in late.plan(NAMES, late.machines())] == [
        ("sw2", Action.AWAIT_MACHINE)
    ]
    provider(phase="91").destroy()
    assert cloud.guests == {}, "an instance that never started can still be cancelled"


def test_an_instance_without_a_private_address_times_out(
    provider: Callable[..., SoftLayerProvider], cloud: Cloud
) -> None:
    cloud.faults.add(Fault("no-private-address", "sw3"))
    softlayer = provider()
    softlayer.provision(softlayer.plan(NAMES, softlayer.machines()))
    with pytest.raises(WaitTimeout, match=r"sw3: .*private"):
        _expire_waits(softlayer, 3).wait(NAMES)


def _expire_waits(provider: SoftLayerProvider, running: int) -> SoftLayerProvider:
    """Wait until `running` instances are up. Then make every later wait time out after its first poll."""
    original_wait = provider._wait_for

    def poll() -> tuple[bool, str]:
        states = provider.states()
        return sum(state.endswith(" is running") for state in states.values()) == running, str(states)

    original_wait(f"{running} to run", poll, timeout_s=120)
    provider._wait_for = lambda what, probe, *, timeout_s, **other: original_wait(what, probe, timeout_s=0, **other)  # type: ignore[method-assign]
    return provider


def test_a_halted_instance_is_started_and_not_reordered(
    up: Callable[..., Any], provider: Callable[..., SoftLayerProvider], machines: MemoryMachines, cloud: Cloud
) -> None:
    up()
    machines.halt(next(id for id, guest in cloud.guests.items() if guest.hostname == "sw1"))
    softlayer = provider()
    assert [(change.host, change.action) for change in softlayer.plan(NAMES, softlayer.machines())] == [
        ("sw1", Action.START_MACHINE)
    ]
    up()
    assert len(ordered(cloud)) == 3 and softlayer.plan(NAMES, softlayer.machines()) == []


# -- cancellation ------------------------------------------------------------------------------------------------------


def test_destroy_removes_all_instances_and_the_key(
    up: Callable[..., Any], provider: Callable[..., SoftLayerProvider], cloud: Cloud
) -> None:
    up()
    items = provider(phase="91").doomed()
    assert (
        len(items) == 4
        and all(thing.startswith("REHEARSAL: ") for thing in items)
        and "SSH key swarmbook-lab" in items[-1]
    )
    assert provider(phase="91").destroy() == items
    assert cloud.guests == {} and cloud.keys == {} and provider(phase="91").doomed() == []


def test_a_temporarily_refused_cancellation_is_retried(
    up: Callable[..., Any], provider: Callable[..., SoftLayerProvider], cloud: Cloud
) -> None:
    up()
    cloud.faults.add(Fault("cancel-refused", times=2))
    provider(phase="91").destroy()
    assert cloud.guests == {}


def test_a_permanently_refused_cancellation_fails_and_keeps_the_key(
    up: Callable[..., Any], provider: Callable[..., SoftLayerProvider], cloud: Cloud
) -> None:
    up()
    cloud.faults.add(Fault("refused", "Virtual_Guest::deleteObject", text="REHEARSAL: you have no permission"))
    with raises(Code.PROVIDER_SAYS_NO, "you have no permission"):
        provider(phase="91").destroy()
    assert len(cloud.guests) == 3 and len(cloud.keys) == 1, "the key is kept while instances use it"


@pytest.mark.usefixtures("short_timeout_for_faults")
def test_cancellation_survives_a_lost_response(
    up: Callable[..., Any], provider: Callable[..., SoftLayerProvider], cloud: Cloud
) -> None:
    up()
    cloud.faults.add(Fault("lost-answer", "Virtual_Guest::deleteObject", times=1, seconds=60))
    provider(phase="91").destroy()
    assert cloud.guests == {}


@pytest.mark.slow
def test_the_real_api_requires_credentials_and_the_simulator_requires_a_docker_engine(
    provider: Callable[..., SoftLayerProvider], monkeypatch: pytest.MonkeyPatch, rehearsal: Simulator
) -> None:
    (missing,) = provider(sl_endpoint="").prerequisites()
    assert (missing.name, missing.ok) == ("credentials", False) and "SL_USERNAME" in missing.seen
    monkeypatch.setenv("SL_USERNAME", "me")
    monkeypatch.setenv("SL_API_KEY", "a-very-real-key")
    (present,) = provider(sl_endpoint="").prerequisites()
    assert present.ok and present.seen == "for https://api.softlayer.com/xmlrpc/v3.1/"
    (engine,) = provider(sl_endpoint="rehearsal").prerequisites()
    assert engine == check_engine_available()
    assert local_engine() is None
    # Garbage-collect docker-py's leaked socket in this test. pyproject.toml filters the resulting warning.
    gc.collect()


# -- credentials and endpoints -------------------------------------------------------------------------------------------


def test_credentials_and_endpoint_come_from_the_environment_and_config_file(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, rehearsal: Simulator
) -> None:
    with raises(Code.CREDENTIALS_MISSING) as caught:
        SoftLayerApi()
    assert "SL_USERNAME" in str(caught.value)
    monkeypatch.setenv("SL_USERNAME", "me")
    monkeypatch.setenv("SL_API_KEY", "a-very-real-key")
    with raises(Code.CLEARTEXT_REFUSED):
        SoftLayerApi("http://api.example.com/xmlrpc/v3.1/")
    real = SoftLayerApi()
    assert (real.endpoint, real.rehearsal) == ("https://api.softlayer.com/xmlrpc/v3.1/", False)
    assert "a-very-real-key" not in repr(vars(real))
    real.close()
    (tmp_path / "someone").mkdir()
    (tmp_path / "someone" / ".softlayer").write_text(
        "[softlayer]\nendpoint_url = https://private.example.com/rest/v3.1/\n"
    )
    private = SoftLayerApi()
    assert private.endpoint == "https://private.example.com/xmlrpc/v3.1/", "over REST, the client loses the error names"
    private.close()


def test_the_simulator_never_receives_a_real_api_key(
    monkeypatch: pytest.MonkeyPatch, rehearsal: Simulator, cloud: Cloud
) -> None:
    with raises(Code.CREDENTIALS_MISSING, "rehearsal"):
        SoftLayerApi(rehearsal.xmlrpc)
    assert cloud.calls == []
    monkeypatch.setenv("SL_USERNAME", "me")
    monkeypatch.setenv("SL_API_KEY", "a-very-real-key")
    monkeypatch.setenv("https_proxy", "http://127.0.0.1:9")
    monkeypatch.setenv("http_proxy", "http://127.0.0.1:9")
    monkeypatch.delenv("no_proxy")
    monkeypatch.delenv("NO_PROXY")
    api = SoftLayerApi(rehearsal.rest, rehearsal.key)
    assert api.keys("any") == [] and api.rehearsal
    assert [(call.username, call.api_key) for call in cloud.calls] == [(USERNAME, rehearsal.key)]
    api.close()


# -- the steps of phases 01 and 91 -------------------------------------------------------------------------------------


@pytest.fixture
def steps(
    params: Callable[..., Params],
    provider: Callable[..., SoftLayerProvider],
    monkeypatch: pytest.MonkeyPatch,
    home: Path,
) -> Callable[..., Book]:
    """Return a factory for books with a fast provider. The SSH check is skipped: the machines have no sshd."""
    monkeypatch.setattr(provision, "_verify_logins", lambda book, nodes: None)
    monkeypatch.setattr(provision, "provider_for", lambda book: provider(book=book))
    monkeypatch.setattr(provision, "build_and_test", lambda book, architecture: None)

    def make(phase: str = "01", **other: Any) -> Book:
        return Book(phase, params(**other), cluster=Cluster("lab", home))

    return make


def test_nothing_is_ordered_if_the_build_would_fail(steps, cloud, monkeypatch, tmp_path):
    with raises(Code.USAGE, "DEBIAN_12_64", "docker_source: docker"):
        provision.machines(steps(confirm="ORDER", sl_os="DEBIAN_12_64"))
    monkeypatch.setattr("platform.machine", lambda: "aarch64")
    monkeypatch.setattr("swarmbook.images.builder._EMULATORS", tmp_path)
    with pytest.raises(WorldError, match="qemu-user-static"):
        provision.machines(steps(confirm="ORDER"))
    assert cloud.guests == {}


def test_the_steps_show_the_price_and_require_confirmation_to_order_and_cancel(
    steps: Callable[..., Book], cloud: Cloud, home: Path
) -> None:
    price = provision.price(steps()).table.to_text()
    assert "REHEARSAL: 2 cores" in price and "per hour" in price and "0.090" in price and "0.270" in price
    with pytest.raises(ConfirmationMissing) as caught:
        provision.machines(steps())
    assert all(each in str(caught.value) for each in (*NAMES, "REHEARSAL", "0.090"))
    assert cloud.guests == {}
    made = provision.machines(steps(confirm="ORDER"))
    assert [(change.host, change.word) for change in made.changes] == [(name, "ORDER") for name in NAMES]
    changes = [command.text for command in made.commands if not command.read_only and command.exit == 0]
    assert sorted(text.split()[2] for text in changes) == ["add"] + ["create"] * 3 + ["edit"] * 3
    assert all(text.endswith("# REHEARSAL") for text in changes)
    assert [node.name for node in Cluster("lab", home).nodes] == NAMES
    repeated = provision.machines(steps())
    assert repeated.changes == (), "a second run orders nothing and needs no confirmation"
    assert {command.excerpts[0].text.split()[2] for command in repeated.commands} == {"list"}
    with raises(Code.NOT_CONFIRMED, "CANCEL", "sw1.example.com"):
        provision.cancel(steps("91"))
    cancelled = provision.cancel(steps("91", confirm="CANCEL"))
    assert len(cancelled.changes) == 5 and cloud.guests == {} and not Cluster("lab", home).folder.exists()


def test_a_replacement_plans_the_order_of_the_new_machine(steps, params, home):
    provision.machines(steps(confirm="ORDER"))
    with PlannedBook("01", params(), Cluster("lab", home)) as book:
        discard.forecast(book.ahead, Others(), [Change("sw3", Action.REMOVE, ("instance",), Word.CANCEL)])
        plan_step(book, provision.machines)
    assert [(change.host, change.word) for change in book.ahead.steps[0].changes] == [("sw3", Word.ORDER)]


def test_unreachable_machines_do_not_replace_the_saved_inventory(
    steps: Callable[..., Book], cloud: Cloud, home: Path, node: Callable[..., Node], monkeypatch: pytest.MonkeyPatch
) -> None:
    known = [node("sw1", private_address="10.77.0.1")]
    Cluster("lab", home).save_nodes(known, "softlayer")

    def refused(book: Book, nodes: Sequence[Node]) -> None:
        assert [each.name for each in nodes] == NAMES
        raise HostUnreachable("sw1 does not answer over SSH", where="sw1")

    monkeypatch.setattr(provision, "_verify_logins", refused)
    with pytest.raises(HostUnreachable):
        provision.machines(steps(confirm="ORDER"))
    assert Cluster("lab", home).nodes == known


def test_the_confirmation_prompt_lists_the_orders_and_their_price(
    saved_api_key: None,
    params: Callable[..., Params],
    rehearsal: Simulator,
    home: Path,
    root: Path,
    cloud: Cloud,
    capsys: pytest.CaptureFixture[str],
) -> None:
    (home / "notebooks").symlink_to(root / "notebooks")
    cluster = Cluster("lab", home)
    plan = make_plan(params(sl_billing="monthly"), ["01"], cluster)
    assert (
        [cost.monthly for cost in plan.costs] == [68.0] * 3
        and "204.00" in plan_text(plan)
        and "per month" in plan_text(plan)
    )
    assert len(plan.changes_by_word()["ORDER"]) == 3
    with pytest.raises(ConfirmationMissing):
        Session(params(), ["01"], "run").obtain_approval(cluster)
    output = capsys.readouterr().out
    assert all(each in output for each in ("charged", "sw1: REHEARSAL", "0.090", "0.270"))
    assert cloud.guests == {} and not cluster.folder.exists()


def test_nothing_is_ordered_if_the_price_differs_from_the_approved_plan(
    steps: Callable[..., Book], cloud: Cloud, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def approved(price: str) -> None:
        changes = tuple(
            Change(name, Action.ORDER, ("REHEARSAL: instance", f"{price} an hour"), Word.ORDER) for name in NAMES
        )
        Plan("lab", {}, {}, (PlannedStep("01", "machines", changes),), partial=True).save(tmp_path / "plan.json")

    monkeypatch.setenv("SWARMBOOK_RUN_DIR", str(tmp_path))
    for price in ("0.080", "0.100"):
        approved(price)
        with raises(Code.PLAN_MISMATCH, "sw1", "0.090"):
            provision.machines(steps(confirm="ORDER"))
    assert ordered(cloud) == []
    approved("0.090")
    assert len(provision.machines(steps(confirm="ORDER")).changes) == 3


def test_softlayer_and_priced_labs_count_as_paid_providers(params: Callable[..., Params], home: Path) -> None:
    assert costs_money(params()) and not costs_money(Params()) and costs_money(Params(lab_hourly_cost=0.1))
    assert isinstance(provider_for(Book("01", params(), cluster=Cluster("lab", home))), SoftLayerProvider)


def test_each_write_is_recorded_with_its_outcome(provider: Callable[..., SoftLayerProvider]) -> None:
    api = provider()._api
    for write in (api.power_on, api.cancel, api.remove_key, lambda id: api.tag(id, ["a"])):
        with pytest.raises(ProviderError):
            write(404)
    recorded = [(command.text.split()[1:4], command.exit) for command in api.transcript.since(0)]
    assert recorded == [
        (["vs", "power-on", "404"], 1),
        (["vs", "cancel", "404"], 1),
        (["sshkey", "remove", "404"], 1),
        (["vs", "edit", "404"], 1),
    ]
