"""The simulator's account, which processes share through a file."""

import json
import time
from pathlib import Path

import pytest

from swarmbook.providers.softlayer.simulator import USERNAME, AccountFile, Cloud, Fault, MemoryMachines, ServiceError
from swarmbook.providers.softlayer.simulator import service as rehearsal
from swarmbook.providers.softlayer.simulator.cloud import Call

ORDER = {
    "hostname": "sw1", "domain": "example.com", "startCpus": 2, "maxMemory": 4096, "localDiskFlag": True, "hourlyBillingFlag": True,
    "operatingSystemReferenceCode": "UBUNTU_22_64", "datacenter": {"name": "dal10"}, "networkComponents": [{"maxSpeed": 100}],
    "blockDevices": [{"device": "0", "diskImage": {"capacity": 25}}, {"device": "2", "diskImage": {"capacity": 100}}],
}  # fmt: skip


def call_api(cloud: Cloud, name: str, *args: object, id: int | None = None) -> object:
    mask = (
        "mask[id,provisionDate,activeTransaction[transactionStatus[friendlyName]],blockDevices[device]]"
        if "getVirtualGuests" in name
        else ""
    )
    return cloud.call(Call(name, id, args, mask, username=USERNAME, api_key=cloud.api_key)).value


def test_one_process_can_cancel_an_order_of_another(tmp_path: Path) -> None:
    file, machines = tmp_path / "account.json", MemoryMachines()
    first = Cloud(machines, file=AccountFile(file))
    made = call_api(first, "Virtual_Guest::createObject", ORDER)
    assert isinstance(made, dict)
    assert "REHEARSAL" in json.loads(file.read_text())["what"]
    second = Cloud(machines, file=AccountFile(file))
    listed = call_api(second, "Account::getVirtualGuests")
    assert isinstance(listed, list) and [guest["id"] for guest in listed] == [made["id"]]
    assert listed[0]["provisionDate"] and listed[0]["blockDevices"][1]["device"] == "2"
    assert call_api(second, "Virtual_Guest::deleteObject", id=made["id"]) is True
    assert call_api(first, "Account::getVirtualGuests") == []
    assert not file.exists()  # an empty account needs no file


def test_provisioning_takes_the_configured_time_even_if_the_machine_is_ready(tmp_path: Path) -> None:
    file = AccountFile(tmp_path / "account.json", up_s=600)
    cloud = Cloud(MemoryMachines(), file=file)
    call_api(cloud, "Virtual_Guest::createObject", ORDER)
    (guest,) = call_api(cloud, "Account::getVirtualGuests")  # type: ignore[misc]
    assert guest["activeTransaction"]["transactionStatus"]["friendlyName"] == "Assign Host" and not guest.get(
        "provisionDate"
    )
    with file.locked() as account:
        account.up_s = 0
    (guest,) = call_api(cloud, "Account::getVirtualGuests")  # type: ignore[misc]
    assert guest["provisionDate"] and "activeTransaction" not in guest


def test_fault_counters_are_shared_between_processes(tmp_path: Path) -> None:
    path = tmp_path / "rehearsal" / "account.json"
    assert rehearsal.configure_account(tmp_path, up_s=5, faults=[Fault.parse("quota,on=Virtual_Guest::createObject,times=2")]) == (
        5, ["quota on Virtual_Guest::createObject, 2 more times"],
    )  # fmt: skip
    for left in ("1 more times", ""):
        with pytest.raises(ServiceError, match="limit of virtual servers"):
            call_api(Cloud(MemoryMachines(), file=AccountFile(path, 20)), "Virtual_Guest::createObject", ORDER)
        assert left in "".join(rehearsal.configure_account(tmp_path)[1])
    assert rehearsal.configure_account(tmp_path, up_s=20) == (20, [])
    assert not path.exists()


def test_an_account_file_of_an_unknown_format_is_refused_and_kept(tmp_path: Path) -> None:
    (tmp_path / "account.json").write_text('{"format": 99}')
    with pytest.raises(ValueError, match="format 99"), AccountFile(tmp_path / "account.json").locked():
        pass
    assert (tmp_path / "account.json").read_text() == '{"format": 99}'


@pytest.mark.parametrize("text", ["", "nonsense", "quota,times", "quota,kind=slow", "quota,colour=green"])
def test_an_invalid_fault_specification_is_refused(text: str) -> None:
    with pytest.raises(ValueError, match="expected KIND"):
        Fault.parse(text)


def test_an_id_is_never_reused(tmp_path: Path) -> None:
    """If another process empties the account and an ID is reused, the server treats the new instance as cancelled."""
    machines, file = MemoryMachines(), tmp_path / "account.json"
    serving = Cloud(machines, file=AccountFile(file))
    first = call_api(serving, "Virtual_Guest::createObject", ORDER)["id"]  # type: ignore[index]
    call_api(serving, "Virtual_Guest::deleteObject", id=first)
    assert call_api(serving, "Account::getVirtualGuests") == [] and not file.exists()
    until = time.time() + 3
    # Wait for the next second, because a new account's IDs are derived from the time in seconds.
    while int(time.time()) == int(until) - 3:
        time.sleep(0.01)
    second = call_api(serving, "Virtual_Guest::createObject", ORDER)["id"]  # type: ignore[index]
    (guest,) = call_api(serving, "Account::getVirtualGuests")  # type: ignore[misc]
    assert second != first and guest["provisionDate"]
