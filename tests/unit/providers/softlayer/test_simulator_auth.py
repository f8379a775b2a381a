"""The simulator admits only callers with its key, because its instances are privileged containers."""

import http.client
import json
import xmlrpc.client
from collections.abc import Iterator
from pathlib import Path

import pytest

from swarmbook.providers.softlayer.simulator import USERNAME, Cloud, Fault, MemoryMachines, Simulator
from swarmbook.providers.softlayer.simulator.account import Account, AccountFile
from swarmbook.providers.softlayer.simulator.auth import new_key, read_key, slcli_config_file
from swarmbook.providers.softlayer.simulator.service import endpoint

PUBLIC = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAAA someone"


@pytest.fixture
def cloud() -> Cloud:
    return Cloud(MemoryMachines(), faults=[Fault("quota", times=1)])


@pytest.fixture
def rehearsal(cloud: Cloud) -> Iterator[Simulator]:
    with Simulator(cloud) as rehearsal:
        yield rehearsal


def register(rehearsal: Simulator, username: str, key: str) -> object:
    """Register an SSH key. Another local user would have to make this call first in order to get a machine."""
    proxy = xmlrpc.client.ServerProxy(f"{rehearsal.xmlrpc}/SoftLayer_Security_Ssh_Key")
    with proxy:
        headers = {"headers": {"authenticate": {"username": username, "apiKey": key}}}
        return proxy.createObject(headers, {"label": "mine", "key": PUBLIC})


def test_wrong_credentials_and_the_former_fixed_key_are_rejected(rehearsal: Simulator, cloud: Cloud) -> None:
    for username, key in [
        ("rehearsal", "REHEARSAL" + "0" * 55),
        ("", ""),
        ("apikey", ""),
        (USERNAME, new_key()),
        ("root", rehearsal.key),
    ]:
        with pytest.raises(xmlrpc.client.Fault, match="Invalid API token"):
            register(rehearsal, username, key)
    assert not cloud.keys and not cloud.calls, "rejected calls are not recorded"
    assert [left for _, left in cloud.faults.pending()] == [1], "rejected calls do not consume faults"


def test_every_simulator_generates_a_new_key() -> None:
    keys = {Cloud(MemoryMachines()).api_key for _ in range(20)}
    assert len(keys) == 20 and {len(key) for key in keys} == {64}


def post_status(rehearsal: Simulator, headers: dict[str, str], body: bytes = b"") -> int:
    connection = http.client.HTTPConnection("127.0.0.1", int(rehearsal.url.rpartition(":")[2]), timeout=30)
    try:
        connection.putrequest("POST", "/rest/v3.1/SoftLayer_Account/getObject.json", skip_host=True)
        for name, value in headers.items():
            connection.putheader(name, value)
        connection.endheaders()
        connection.send(body)
        return connection.getresponse().status
    finally:
        connection.close()


def test_a_foreign_host_header_is_rejected(rehearsal: Simulator) -> None:
    """This prevents DNS rebinding, in which a web page in the user's browser calls the simulator."""
    port = rehearsal.url.rpartition(":")[2]
    for name in ("evil.example", f"evil.example:{port}", "127.0.0.1", f"127.0.0.1.evil.example:{port}", ""):
        assert post_status(rehearsal, {"Host": name, "Content-Length": "0"}) == 421, name
    assert post_status(rehearsal, {}) == 421
    for name in ("127.0.0.1", "localhost"):
        assert post_status(rehearsal, {"Host": f"{name}:{port}", "Content-Length": "0"}) == 401


def test_an_oversized_or_invalid_content_length_is_rejected(rehearsal: Simulator) -> None:
    host = rehearsal.url.removeprefix("http://")
    for length in ("99999999999", "-1", "0" * 30 + "9" * 9, "1e3", "\u0661".encode().decode("latin-1")):
        assert post_status(rehearsal, {"Host": host, "Content-Length": length}) == 413, length


def test_the_slcli_config_file_is_private_and_temporary(rehearsal: Simulator, tmp_path: Path) -> None:
    assert endpoint(rehearsal.xmlrpc, tmp_path, "x") == (rehearsal.xmlrpc, "")
    with slcli_config_file(tmp_path, rehearsal.xmlrpc, rehearsal.key) as file:
        assert file.stat().st_mode & 0o777 == 0o600 and file.parent.stat().st_mode & 0o777 == 0o700
        assert read_key(tmp_path, rehearsal.xmlrpc) == rehearsal.key
        assert endpoint(rehearsal.xmlrpc, tmp_path, "x") == (rehearsal.xmlrpc, rehearsal.key)
        assert read_key(tmp_path, "http://127.0.0.1:9/xmlrpc/v3.1") == ""
    assert not file.exists() and read_key(tmp_path, rehearsal.xmlrpc) == ""


def test_the_account_file_is_private(tmp_path: Path) -> None:
    path = tmp_path / "rehearsal" / "account.json"
    with AccountFile(path).locked() as account:
        assert isinstance(account, Account)
        account.up_s = 5
    assert json.loads(path.read_text())["up_s"] == 5
    assert path.stat().st_mode & 0o777 == 0o600 and path.parent.stat().st_mode & 0o777 == 0o700
