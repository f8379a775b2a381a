"""The EC2 provider with the real client and moto: ordering, host keys, disks and faults."""

import os
import shlex
import socket
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
import requests
from libcloud.http import LibcloudConnection
from moto.core import DEFAULT_ACCOUNT_ID
from moto.core.exceptions import ServiceException
from moto.ec2.models import EC2Backend, ec2_backends

from swarmbook.api.session import Session
from swarmbook.base.codes import Code
from swarmbook.base.errors import (
    ConfirmationMissing,
    ForeignData,
    ProviderError,
    WaitTimeout,
)
from swarmbook.model.change import Action, Change
from swarmbook.model.command import UNKNOWN_EXIT
from swarmbook.model.health import MachineState
from swarmbook.model.plan import read_plan
from swarmbook.params.reading import mistakes_in
from swarmbook.phases.planner import make_plan
from swarmbook.providers import costs_money
from swarmbook.providers.ec2.api import Ec2Api, list_price
from swarmbook.providers.ec2.credentials import credentials
from swarmbook.providers.ec2.provider import Ec2Provider
from swarmbook.render.changes import plan_text
from swarmbook.state.cluster import Cluster
from swarmbook.testing.errors import raises
from tests.unit.ec2 import IMAGE, REGION, Account

ORDER = [Change("n1", Action.ORDER, name="instance")]


@pytest.fixture
def no_pauses(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("swarmbook.providers.ec2.api._RETRY_DELAYS_S", (0.01, 0.01))


class FaultyLink:
    """Records the client token of each order, and can time out before or after the order is sent."""

    def __init__(self, patch: pytest.MonkeyPatch) -> None:
        self.tokens: list[str] = []
        self.fail_when = ""
        original_request = LibcloudConnection.request

        def request(connection: Any, method: str, url: str, **kwargs: Any) -> None:
            if "Action=RunInstances" not in url:
                return original_request(connection, method, url, **kwargs)
            self.tokens += [each[12:] for each in url.split("&") if each.startswith("ClientToken=")]
            if self.fail_when != "before":
                original_request(connection, method, url, **kwargs)
            if self.fail_when:
                raise requests.ReadTimeout("read timed out")

        patch.setattr(LibcloudConnection, "request", request)


@pytest.fixture
def link(monkeypatch: pytest.MonkeyPatch) -> FaultyLink:
    return FaultyLink(monkeypatch)


@pytest.fixture
def refuse_orders(monkeypatch: pytest.MonkeyPatch) -> Callable[..., None]:
    """Return a function that makes the service reject every order with the given error code."""

    def make(code: str, message: str, status: int = 400) -> None:
        def refuse(*_: Any, **__: Any) -> None:
            raise ServiceException(code, message)

        def answer(connection: Any) -> Any:
            if code in connection.response.text:
                connection.response.status_code = status  # moto returns 400 for every error
            return connection.response

        monkeypatch.setattr(EC2Backend, "run_instances", refuse)
        monkeypatch.setattr(LibcloudConnection, "getresponse", answer)

    return make


# -- orders ------------------------------------------------------------------------------------------------------------


@pytest.mark.slow
def test_an_order_with_a_lost_response_is_found(account: Account, link: FaultyLink) -> None:
    link.fail_when = "after"
    provider = account.provider()
    provider.provision(ORDER)
    assert [node.name for node in provider.wait(["n1"])] == ["n1"]
    assert len(account.instances()) == len(link.tokens) == 1


@pytest.mark.slow
def test_an_unconfirmed_order_is_resent_with_the_same_token(account: Account, link: FaultyLink) -> None:
    """EC2 launches at most one instance per client token, whatever happened to the first request."""
    link.fail_when = "before"
    provider = account.provider()
    with raises(Code.ORDER_UNCERTAIN, "n1") as caught:
        provider.provision(ORDER)
    assert caught.value.next and account.instances() == []
    assert provider._book.transcript.since(0)[-1].exit == UNKNOWN_EXIT
    link.fail_when = ""
    account.provider().provision(ORDER)  # another process repeats the order soon afterwards
    first, second = link.tokens
    assert first == second and len(account.instances()) == 1


@pytest.mark.slow
def test_each_order_gets_a_new_token(account: Account, link: FaultyLink) -> None:
    provider = account.provider()
    provider.provision([Change(name, Action.ORDER, name="instance") for name in ("n1", "n2")])
    provider.wait(["n1", "n2"])
    provider.remove(["n1"])
    provider.provision(ORDER)  # phase 23 replaces the node right away
    assert len(set(link.tokens)) == len(link.tokens) == 3
    # Someone else terminates the instance.
    account.ec2.terminate_instances(InstanceIds=[account.id_of("n1")])
    account.provider().provision(ORDER)
    assert len(set(link.tokens)) == 4
    file = Cluster("one", account.root).folder / "orders" / "n1"
    account.ec2.terminate_instances(InstanceIds=[account.id_of("n1")])
    file.write_text("of-long-ago\n")
    os.utime(file, (time.time() - 3600,) * 2)
    account.provider().provision(ORDER)
    assert "of-long-ago" not in link.tokens


def test_an_order_sets_tags_and_volumes_and_is_recorded(account: Account) -> None:
    provider = account.provider()
    provider.provision(ORDER)
    (instance,) = account.instances()
    tags = {tag["Key"]: tag["Value"] for tag in instance["Tags"]}
    assert tags == {"Name": "one-n1", "swarmbook-cluster": "one", "swarmbook-node": "n1"}
    volumes = account.ec2.describe_volumes()["Volumes"]
    assert {(v["Attachments"][0]["Device"], v["Size"], v["VolumeType"]) for v in volumes} == {
        ("/dev/sda1", 20, "gp3"),
        ("/dev/sdf", 100, "gp3"),
    }
    assert all(disk["Ebs"]["DeleteOnTermination"] for disk in instance["BlockDeviceMappings"])
    (command,) = [each for each in provider._book.transcript.since(0) if "run-instances" in each.text]
    arguments = shlex.split(command.text)
    assert (
        arguments[arguments.index("--client-token") + 1] == instance["ClientToken"]
        and "DeviceName=/dev/sdf,Ebs={VolumeSize=100,VolumeType=gp3,DeleteOnTermination=true,Encrypted=true}"
        in arguments
    )


@pytest.mark.slow
def test_the_given_subnet_and_groups_are_used_unchanged(account: Account) -> None:
    subnet = account.ec2.describe_subnets()["Subnets"][0]
    group = account.ec2.create_security_group(GroupName="db", Description="db", VpcId=subnet["VpcId"])["GroupId"]
    before = account.ec2.describe_security_groups()["SecurityGroups"]
    provider = account.provider(ec2_subnet=subnet["SubnetId"], ec2_security_groups=[group])
    provider.provision(ORDER)
    (node,) = provider.wait(["n1"])
    (instance,) = account.instances()
    (interface,) = instance["NetworkInterfaces"]
    assert [each["GroupId"] for each in interface["Groups"]] == [group]
    assert (instance["SubnetId"], node.public_address) == (subnet["SubnetId"], instance["PublicIpAddress"])
    assert account.ec2.describe_security_groups()["SecurityGroups"] == before


@pytest.mark.parametrize(("options", "encrypted"), [({}, True), ({"ec2_encrypted": False}, False)])
def test_volumes_are_encrypted_by_default(account: Account, options: dict[str, Any], encrypted: bool) -> None:
    account.provider(**options).provision(ORDER)
    assert [volume["Encrypted"] for volume in account.ec2.describe_volumes()["Volumes"]] == [encrypted] * 2


# -- zones and architectures -------------------------------------------------------------------------------------------


def grow(account: Account, *names: str, **options: Any) -> str:
    """Order the missing nodes; return the last letter of each node's zone."""
    provider = account.provider(**options)
    provider.provision(provider.plan(names, provider.machines()))
    zones = {each["InstanceId"]: each["Placement"]["AvailabilityZone"] for each in account.instances()}
    return "".join(zones[account.id_of(name)][-1] for name in names)


def subnets_in(account: Account, letters: str) -> list[str]:
    """Create a VPC with one subnet for each zone letter."""
    vpc = account.ec2.create_vpc(CidrBlock="10.1.0.0/16")["Vpc"]["VpcId"]
    made = (
        account.ec2.create_subnet(VpcId=vpc, CidrBlock=f"10.1.{place}.0/24", AvailabilityZone=f"{REGION}{letter}")
        for place, letter in enumerate(letters)
    )
    return [each["Subnet"]["SubnetId"] for each in made]


@pytest.mark.slow
def test_nodes_are_spread_and_a_replacement_goes_to_the_least_used_zone(account: Account) -> None:
    subnets_in(account, "a")  # not a default subnet, so it is not used
    assert grow(account, "n1", "n2", "n3") == "abc"
    default = {each["SubnetId"] for each in account.ec2.describe_subnets()["Subnets"] if each["DefaultForAz"]}
    assert {each["SubnetId"] for each in account.instances()} == default
    account.provider().remove(["n2"])
    assert grow(account, "n1", "n2", "n3") == "abc"


@pytest.mark.slow
def test_a_list_of_subnets_is_balanced_by_zone(account: Account) -> None:
    subnets = subnets_in(account, "cbb")
    assert grow(account, "n1", "n2", "n3", "n4", ec2_subnets=subnets) == "bcbc"
    assert {each["SubnetId"] for each in account.instances()} <= set(subnets)


@pytest.mark.slow
def test_existing_nodes_keep_their_zone_and_new_nodes_use_other_zones(account: Account) -> None:
    subnets = subnets_in(account, "ab")
    assert grow(account, "n1", "n2", ec2_subnet=subnets[0], ec2_encrypted=False) == "aa"
    provider = account.provider(ec2_subnets=subnets)
    assert provider.plan(["n1", "n2"], provider.machines()) == []
    assert grow(account, "n1", "n2", "n3", ec2_subnets=subnets) == "aab" and len(account.instances()) == 3


@pytest.mark.slow
def test_a_zone_without_the_instance_type_is_skipped_or_refused(
    account: Account, monkeypatch: pytest.MonkeyPatch
) -> None:
    offered = EC2Backend.describe_instance_type_offerings
    monkeypatch.setattr(
        EC2Backend,
        "describe_instance_type_offerings",
        lambda *args: [each for each in offered(*args) if each["Location"] != f"{REGION}a"],
    )
    with raises(Code.USAGE, "ec2_subnets", "t3.medium", f"{REGION}a"):
        account.provider(ec2_subnets=subnets_in(account, "ab")).offers(["n1"])
    assert grow(account, "n1", "n2", "n3") == "bcb"


def test_unusable_subnets_are_refused_before_ordering(account: Account) -> None:
    with raises(Code.USAGE, "ec2_subnets", "vpc-"):
        grow(account, "n1", ec2_subnets=[*subnets_in(account, "a"), *subnets_in(account, "b")])
    with raises(Code.PROVIDER_SAYS_NO, "subnet-00000000"):
        grow(account, "n1", ec2_subnets=["subnet-00000000"])
    assert account.instances() == [] and account.ec2.describe_key_pairs()["KeyPairs"] == []
    both = {"ec2_subnet": "subnet-00000000", "ec2_subnets": ["subnet-11111111"]}
    assert [each.key for each in mistakes_in({**account.params().model_dump(), **both})] == ["ec2_subnets"]


@pytest.mark.slow
def test_ordering_works_with_credentials_that_cannot_list_subnets(
    account: Account, monkeypatch: pytest.MonkeyPatch
) -> None:
    def refuse(*_: Any, **__: Any) -> None:
        raise ServiceException("UnauthorizedOperation", "You are not authorized to perform this operation.")

    assert "(3 zones)" in account.provider().offers(["n1"])[0].what
    monkeypatch.setattr("moto.ec2.responses.subnets.Subnets.describe_subnets", refuse)
    monkeypatch.setattr(EC2Backend, "describe_instance_type_offerings", refuse)
    assert "3 zones" not in account.provider().offers(["n1"])[0].what
    assert len(grow(account, "n1")) == 1


def test_the_architecture_comes_from_the_image_and_must_match_the_type(
    account: Account, monkeypatch: pytest.MonkeyPatch
) -> None:
    assert account.provider().architecture() == "amd64"
    graviton = account.provider(ec2_type="t4g.medium")
    for call in (graviton.architecture, lambda: graviton.offers(["n1"]), lambda: graviton.provision(ORDER)):
        with raises(Code.USAGE, "t4g.medium", IMAGE, "arm64", "x86_64"):
            call()
    monkeypatch.setattr(ec2_backends[DEFAULT_ACCOUNT_ID][REGION].amis[IMAGE], "architecture", "arm64")
    assert account.provider(ec2_type="t4g.medium").architecture() == "arm64"
    assert account.instances() == [] and account.ec2.describe_key_pairs()["KeyPairs"] == []


# -- refusals ----------------------------------------------------------------------------------------------------------

REFUSALS = {
    "VcpuLimitExceeded": (
        400,
        "You have requested more vCPU capacity than your current vCPU limit of 0 allows.",
        "quota",
    ),
    "InsufficientInstanceCapacity": (
        500,
        "We currently do not have sufficient t3.medium capacity.",
        "another ec2_type",
    ),
    "InvalidSubnetID.NotFound": (400, "The subnet ID 'subnet-0' does not exist", "ec2_subnet"),
    "UnauthorizedOperation": (
        403,
        "You are not authorized to perform this operation.",
        "permissions listed in docs/cloud-providers.md",
    ),
    "Unheard.Of": (400, "No.", "fix the error shown above"),
}


@pytest.mark.parametrize("code", REFUSALS)
def test_a_refused_order_reports_the_reason_and_the_remedy(
    account: Account, refuse_orders: Callable[..., None], link: FaultyLink, code: str
) -> None:
    status, message, hint = REFUSALS[code]
    refuse_orders(code, message, status)
    with raises(Code.PROVIDER_SAYS_NO) as caught:
        account.provider().provision(ORDER)
    assert message in (caught.value.seen or "") and hint in (caught.value.next or "")
    with pytest.raises(ProviderError):
        account.provider().provision(ORDER)
    assert len(set(link.tokens)) == 2, "the token of a refused order is not reused"


def test_a_rate_limited_order_is_retried_with_the_same_token(
    account: Account, refuse_orders: Callable[..., None], link: FaultyLink, no_pauses: None
) -> None:
    """EC2 accepts a burst of five orders, and then two per second."""
    refuse_orders("RequestLimitExceeded", "Request limit exceeded.", 503)
    with raises(Code.RATE_LIMITED):
        account.provider().provision(ORDER)
    assert len(link.tokens) == 3 and len(set(link.tokens)) == 1


@pytest.mark.parametrize(
    ("other", "hint"),
    [({"ec2_image": "ami-00000000"}, "ec2_image"), ({"ec2_type": "t3.enormous"}, "ec2_type")],
)
def test_an_unavailable_image_or_type_is_reported_before_ordering(
    account: Account, other: dict[str, str], hint: str
) -> None:
    with raises(Code.PROVIDER_SAYS_NO) as caught:
        account.provider(**other).offers(["n1"])
    assert hint in (caught.value.next or "")


def test_an_unknown_region_is_reported(account: Account, monkeypatch: pytest.MonkeyPatch, no_pauses: None) -> None:
    def unknown(host: str, *_: Any, **__: Any) -> None:
        assert host == "ec2.mars-1.amazonaws.com"
        raise socket.gaierror(-2, "Name or service not known")

    provider = account.provider(ec2_endpoint="", ec2_region="mars-1")
    monkeypatch.setattr(socket, "getaddrinfo", unknown)
    with raises(Code.PROVIDER_FAILED, "ec2.mars-1.amazonaws.com") as caught:
        provider.machines()
    assert "ec2_region (mars-1)" in (caught.value.next or "")


# -- ownership ---------------------------------------------------------------------------------------------------------


@pytest.mark.slow
def test_a_foreign_cluster_with_the_same_name_is_left_alone(account: Account, tmp_path: Path) -> None:
    """Two users each have a cluster named `one` in the same account, with different SSH keys."""
    account.provider().provision(ORDER)
    foreign = Account(account.url, tmp_path / "another")
    for operation in (lambda p: p.machines(), lambda p: p.doomed(), lambda p: p.destroy()):
        with raises(Code.FOREIGN_DATA, account.id_of("n1")) as caught:
            operation(foreign.provider())
        assert "`cluster`" in (caught.value.next or "")
    assert foreign.provider().states() == {} and foreign.provider().parts(["n1"]) == []
    foreign.provider().remove(["n1"])
    assert len(account.instances("running")) == 1


@pytest.mark.slow
def test_an_instance_with_copied_tags_and_a_volume_attached_by_the_user_are_never_removed(account: Account) -> None:
    """Ownership must be decided without an inventory, as after a run that stopped right after the order."""
    provider = account.provider()
    provider.provision(ORDER)
    (ours,) = account.instances()
    volume = account.ec2.create_volume(Size=1, AvailabilityZone=ours["Placement"]["AvailabilityZone"])["VolumeId"]
    account.ec2.attach_volume(VolumeId=volume, InstanceId=ours["InstanceId"], Device="/dev/sdg")
    tags = [{"ResourceType": "instance", "Tags": ours["Tags"]}]
    made = account.ec2.run_instances(
        ImageId=IMAGE, MinCount=1, MaxCount=1, KeyName=ours["KeyName"], TagSpecifications=tags
    )
    copy = made["Instances"][0]["InstanceId"]
    with pytest.raises(ForeignData, match=f"delete-tags --tags Key=swarmbook-cluster --resources {copy}"):
        provider.destroy()
    provider.remove(["n1"])
    account.ec2.delete_tags(Resources=[copy], Tags=[{"Key": "swarmbook-cluster"}])
    provider.destroy()
    assert [each["InstanceId"] for each in account.instances("running")] == [copy]
    assert volume in [each["VolumeId"] for each in account.ec2.describe_volumes()["Volumes"]]


@pytest.mark.slow
def test_duplicate_instances_are_refused_but_can_be_destroyed(account: Account) -> None:
    provider = account.provider()
    provider.provision(ORDER)
    provider._api.order(provider._spec("n1", "", []), "0" * 32)
    with raises(Code.INSTANCE_TWICE):
        provider.machines()
    assert len(provider.doomed()) == 3 and len(provider.destroy()) == 3 and provider.doomed() == []


def test_an_instance_that_terminates_at_launch_is_reported(account: Account) -> None:
    """EC2 terminates a new instance if it cannot create a volume."""
    provider = account.provider(wait_timeout=0.1)
    provider.provision(ORDER)
    id = account.id_of("n1")
    account.ec2.terminate_instances(InstanceIds=[id])
    with pytest.raises(WaitTimeout, match=f"{id} .*terminated"):
        provider.wait(["n1"])


@pytest.mark.slow
def test_termination_protection_is_reported(account: Account) -> None:
    provider = account.provider()
    provider.provision(ORDER)
    account.ec2.modify_instance_attribute(InstanceId=account.id_of("n1"), DisableApiTermination={"Value": True})
    with raises(Code.PROVIDER_SAYS_NO) as caught:
        provider.destroy()
    assert "--no-disable-api-termination" in (caught.value.next or "")


# -- node details ------------------------------------------------------------------------------------------------------


def test_a_node_keeps_its_identity_when_its_public_address_changes(
    account: Account, monkeypatch: pytest.MonkeyPatch
) -> None:
    provider = account.provider()
    provider.provision(ORDER)
    (before,) = provider.wait(["n1"])
    provider._book.cluster.save_nodes([before], "ec2")
    address = account.ec2.allocate_address(Domain="vpc")  # simulates the new address after a restart
    account.ec2.associate_address(InstanceId=before.id, AllocationId=address["AllocationId"])
    (after,) = account.provider(scan=lambda end: pytest.fail("the host key was pinned")).wait(["n1"])
    assert after.ssh.host == after.public_address == address["PublicIp"] != before.public_address
    assert (after.id, after.host_key, after.private_address) == (before.id, before.host_key, before.private_address)


@pytest.mark.parametrize(
    ("kind", "disk"), [("t3.medium", "/dev/disk/by-id/nvme-Amazon_Elastic_Block_Store_vol"), ("t2.medium", "/dev/xvdf")]
)
def test_the_data_disk_path_depends_on_the_instance_type(account: Account, kind: str, disk: str) -> None:
    provider = account.provider(ec2_type=kind, ec2_ssh_interface="private", ec2_user="ubuntu")
    provider.provision(ORDER)
    (node,) = provider.wait(["n1"])
    (volume,) = [
        v["VolumeId"] for v in account.ec2.describe_volumes()["Volumes"] if v["Attachments"][0]["Device"] == "/dev/sdf"
    ]
    assert node.disk == (disk + volume.removeprefix("vol-") if "by-id" in disk else disk)
    assert (node.ssh.host, node.user, node.tunnel) == (node.private_address, "ubuntu", True)


def _set_console_keys(patch: pytest.MonkeyPatch, *keys: str) -> None:
    lines = [
        "cloud-init: done",
        "-----BEGIN SSH HOST KEY KEYS-----",
        *keys,
        "-----END SSH HOST KEY KEYS-----",
        "ip-10-0-0-1 login:",
    ]
    patch.setattr("moto.ec2.responses.general.SAMPLE_CONSOLE_OUTPUT", "\r\n".join(lines))


@pytest.mark.slow
def test_the_host_key_is_verified_against_the_console_output(account: Account, monkeypatch: pytest.MonkeyPatch) -> None:
    provider = account.provider(console_s=5, scan=lambda _: "ssh-ed25519 AAAATHEONE")
    provider.provision(ORDER)
    _set_console_keys(monkeypatch, "ssh-rsa AAAAANOTHER root@ip", "ssh-ed25519 AAAATHEONE root@ip")
    assert provider.wait(["n1"])[0].host_key == "ssh-ed25519 AAAATHEONE"
    assert "confirms" in provider._book.transcript.since(0)[-1].text
    _set_console_keys(monkeypatch, "ssh-ed25519 AAAAOFTHEMACHINE root@ip")
    with raises(Code.HOST_KEY_CHANGED, "n1", "AAAAOFTHEMACHINE", "AAAATHEONE"):
        provider.wait(["n1"])


@pytest.mark.slow
@pytest.mark.parametrize("older", [False, True])
def test_the_first_host_key_is_trusted_if_the_console_shows_none(
    account: Account, monkeypatch: pytest.MonkeyPatch, older: bool
) -> None:
    def refuse(*_: object) -> None:
        raise ServiceException(
            "UnsupportedOperation", "This instance type does not support retrieving the latest console logs."
        )

    if older:
        monkeypatch.setattr("moto.ec2.responses.general.General.get_console_output", refuse)
    provider = account.provider(console_s=0.1)
    provider.provision(ORDER)
    assert provider.wait(["n1"])[0].host_key.startswith("ssh-ed25519 ")
    assert "trusted" in provider._book.transcript.since(0)[-1].text


def test_an_instance_without_a_public_address_times_out(account: Account) -> None:
    subnet = account.ec2.describe_subnets()["Subnets"][0]["SubnetId"]
    account.ec2.modify_subnet_attribute(SubnetId=subnet, MapPublicIpOnLaunch={"Value": False})
    account.provider(ec2_subnet=subnet, ec2_ssh_interface="private").provision(ORDER)
    provider = account.provider(wait_timeout=0.1)
    assert [machine.state for machine in provider.machines()] == [MachineState.COMING_UP]
    with pytest.raises(WaitTimeout, match=r"n1: .*public"):
        provider.wait(["n1"])


def test_an_offer_shows_the_list_price_if_it_is_known(account: Account) -> None:
    assert list_price("t3.medium", "xx-1") == 0
    (offer,) = account.provider().offers(["n1"])
    assert offer.price == "0.048 an hour" and costs_money(account.params())
    assert offer.what.startswith("t3.medium: 2 cores, 4096 MB, 20 + 100 GB gp3, ubuntu/")


def test_confirmation_is_required_even_without_a_price(
    account: Account, home: Path, root: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    (home / "notebooks").symlink_to(root / "notebooks")
    cluster = Cluster("one", home)
    monkeypatch.setattr("swarmbook.providers.ec2.provider.list_price", lambda *_: 0.0)
    params = account.params(ec2_ssh_from=["203.0.113.7/32"])
    plan = make_plan(params, ["01"], cluster)
    text = plan_text(plan)
    assert "203.0.113.7/32" in text
    assert text.count("not known") == 1 + 3 + 2 and "0.000" not in text, (
        "shown for the order, each machine and the totals"
    )
    assert len(plan.changes_by_word()["ORDER"]) == 3
    plan.save(home / "plan.json")
    assert read_plan(home / "plan.json") == plan
    with pytest.raises(ConfirmationMissing):
        Session(params, ["01"], "run").obtain_approval(cluster)
    assert "3 machines, price not known" in capsys.readouterr().out
    assert account.instances() == [] and not cluster.folder.exists()


def test_responses_with_the_real_ec2_namespace_are_parsed(account: Account, monkeypatch: pytest.MonkeyPatch) -> None:
    """Unlike moto, EC2 ends the XML namespace with a slash, and omits it from error responses."""

    def answer(connection: Any) -> Any:
        response, namespace = connection.response, ' xmlns="http://ec2.amazonaws.com/doc/2016-11-15'
        body = response.text.replace(f'{namespace}"', f'{namespace}/"' if response.ok else "")
        response._content = body.encode()
        return response

    monkeypatch.setattr(LibcloudConnection, "getresponse", answer)
    provider = account.provider()
    provider.provision(ORDER)
    assert provider.wait(["n1"])[0].id == account.id_of("n1")
    with raises(Code.PROVIDER_SAYS_NO, "InvalidAMIID.NotFound"):
        account.provider(ec2_image="ami-00000000").offers(["n1"])


# -- credentials -------------------------------------------------------------------------------------------------------


@pytest.fixture
def no_credentials(account: Account, monkeypatch: pytest.MonkeyPatch) -> Iterator[Account]:
    for name in ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"):
        monkeypatch.delenv(name)
    yield account


def _prerequisites(provider: Ec2Provider) -> dict[str, tuple[bool, str]]:
    return {check.name: (check.ok, str(check.seen)) for check in provider.prerequisites()}


def test_missing_credentials_are_reported(no_credentials: Account, monkeypatch: pytest.MonkeyPatch) -> None:
    provider = no_credentials.provider()
    ok, actual = _prerequisites(provider)["credentials"]
    assert not ok and "aws configure" in actual
    with raises(Code.CREDENTIALS_MISSING):
        provider.machines()
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", "AKIAHALF")
    with raises(Code.CREDENTIALS_MISSING) as caught:
        credentials()
    assert "secret" in str(caught.value.seen)


def test_credentials_are_read_from_a_profile(
    no_credentials: Account, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    file = tmp_path / "no-credentials"
    file.write_text(
        "[default]\naws_access_key_id = A\naws_secret_access_key = 50%-of-a-secret\n[work]\naws_access_key_id = B\naws_secret_access_key = b\naws_session_token = t\n"
    )
    assert (credentials().key, credentials().secret, credentials().token) == ("A", "50%-of-a-secret", "")
    assert "50%" not in repr(credentials())
    monkeypatch.setenv("AWS_PROFILE", "work")
    assert (credentials().key, credentials().token) == ("B", "t")
    assert no_credentials.provider().machines() == [], "a session token is accepted"
    monkeypatch.setenv("AWS_PROFILE", "another")
    with raises(Code.CREDENTIALS_MISSING):
        credentials()
    file.write_text("a-secret-that-lies-in-the-wrong-place\n")
    with raises(Code.CREDENTIALS_MISSING) as caught:
        credentials()
    assert "a-secret" not in str(caught.value)


def test_rejected_credentials_are_reported_with_their_source(account: Account, monkeypatch: pytest.MonkeyPatch) -> None:
    def refuse(*_: Any, **__: Any) -> None:
        raise ServiceException("AuthFailure", "AWS was not able to validate the provided access credentials")

    monkeypatch.setattr(EC2Backend, "describe_instances", refuse)
    with raises(Code.CREDENTIALS_REFUSED) as caught:
        account.provider().machines()
    assert credentials().source in (caught.value.wanted or "")


def test_a_missing_libcloud_package_is_reported(account: Account, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "libcloud", None)
    provider = account.provider()
    ok, actual = _prerequisites(provider)["apache-libcloud"]
    assert not ok and "-m pip install apache-libcloud" in actual
    with raises(Code.USAGE, "-m pip install apache-libcloud"):
        provider.machines()


def test_a_cleartext_endpoint_is_refused(account: Account) -> None:
    with raises(Code.CLEARTEXT_REFUSED):
        Ec2Api("eu-central-1", "http://ec2.example")
    assert Ec2Api("cn-north-1").endpoint == "https://ec2.cn-north-1.amazonaws.com.cn"


@pytest.mark.slow
def test_every_write_is_recorded(account: Account) -> None:
    provider = account.provider(ec2_ssh_from=["192.0.2.7/32"])
    provider.provision([Change("cluster", Action.SECURITY_GROUP, addresses=["192.0.2.7/32"]), *ORDER])
    account.ec2.stop_instances(InstanceIds=[account.id_of("n1")])
    provider.provision([Change("n1", Action.START_MACHINE)])
    provider.destroy()
    changes = [command for command in provider._book.transcript.since(0) if not command.read_only]
    assert {command.exit for command in changes} == {0}
    assert [command.text.split()[2] for command in changes] == [
        "create-security-group",
        "authorize-security-group-ingress",
        "authorize-security-group-ingress",
        "import-key-pair",
        "run-instances",
        "start-instances",
        "terminate-instances",
        "delete-security-group",
        "delete-key-pair",
    ]


@pytest.mark.slow
def test_each_attempt_of_a_write_is_recorded_with_its_outcome(
    account: Account, no_pauses: None, monkeypatch: pytest.MonkeyPatch
) -> None:
    def time_out(*_: Any, **__: Any) -> None:
        raise requests.ReadTimeout("read timed out")

    api = account.provider()._api
    with pytest.raises(ProviderError):
        api.terminate("i-00000000000000000")
    monkeypatch.setattr(LibcloudConnection, "request", time_out)
    with pytest.raises(ProviderError):
        api.terminate("i-00000000000000000")
    assert [command.exit for command in api.transcript.since(0)] == [1] + [UNKNOWN_EXIT] * 3
