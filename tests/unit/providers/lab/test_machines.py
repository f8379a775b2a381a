"""The lab's machines, tested against a fake Docker Engine."""

from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from docker.errors import APIError

from swarmbook.base.codes import Code
from swarmbook.base.errors import ForeignData, WorldError
from swarmbook.docker.api import Engine
from swarmbook.providers.lab.machines import Machines
from swarmbook.testing.errors import raises


class Api:
    """Fake low-level Docker client with one machine, whose execs return scripted results."""

    def __init__(self, folder: Path, answers: list[tuple[int, bytes]]) -> None:
        labels = {"swarmbook.cluster": "lab", "swarmbook.node": "n1", "swarmbook.folder": str(folder)}
        ports = {"22/tcp": [{"HostPort": "2201"}], "3306/tcp": [{"HostPort": "2202"}], "80/tcp": None}
        self.attrs = {
            "Id": "abcdef0123456789",
            "State": {"Status": "running"},
            "Config": {"Labels": labels},
            "NetworkSettings": {"Networks": {"swarmbook-lab": {"IPAddress": "10.0.0.2"}}, "Ports": ports},
        }
        self.answers = answers

    def networks(self, names: list[str] | None = None, filters: object = None) -> list[dict[str, object]]:
        return [{"Name": "swarmbook-lab", "Id": "n", "IPAM": {"Config": [{"Subnet": "10.0.0.0/24"}]}}]

    def exec_create(self, container: str, command: list[str]) -> dict[str, str]:
        assert container == "swarmbook-lab-n1"
        return {"Id": "x"}

    base_url, api_version, timeout = "http+docker://localhost", "1.43", 60

    def _raise_for_status(self, answer: object) -> None:
        pass

    def post(self, url: str, **_: object) -> SimpleNamespace:
        output = self.answers[0][1]
        framed = b"\1\0\0\0" + len(output).to_bytes(4, "big") + output if output else b""
        return SimpleNamespace(content=framed, close=lambda: None)

    def exec_inspect(self, id: str) -> dict[str, int]:
        return {"ExitCode": self.answers.pop(0)[0]}


def engine_with(api: Api) -> Engine:
    listed = SimpleNamespace(list=lambda **_: [SimpleNamespace(attrs=api.attrs)])
    return Engine(SimpleNamespace(api=api, containers=listed), "this computer")


def test_waiting_for_one_machine_does_not_list_the_others(tmp_path: Path) -> None:
    api, label_filters = Api(tmp_path, [(0, b"ssh-ed25519 AAAA")]), []

    def listed(filters: dict[str, list[str]], **_: object) -> list[SimpleNamespace]:
        label_filters.append(filters["label"])
        return [SimpleNamespace(attrs=api.attrs)]

    engine = Engine(SimpleNamespace(api=api, containers=SimpleNamespace(list=listed)), "this computer")
    Machines(engine, "lab", tmp_path).node("n1", 1)
    assert label_filters == [["swarmbook.cluster=lab", "swarmbook.node=n1"]]


def test_an_exec_with_empty_output_is_retried(tmp_path: Path) -> None:
    """Under load, the engine has returned exit code 0 with no output. A node without a host key is unusable."""
    api = Api(tmp_path, [(3, b"ssh-ed25519 AAAA root@n1\n"), (0, b""), (0, b"ssh-ed25519 AAAA root@n1\n")])
    node = Machines(engine_with(api), "lab", tmp_path).node("n1", 10)
    assert node.host_key == "ssh-ed25519 AAAA" and api.answers == [] and node.id == "abcdef012345"
    assert (node.ssh.port, {port: end.port for port, end in node.ports.items()}) == (2201, {3306: 2202})
    assert node.near == "10.0.0.1", "the gateway is the address that reaches the published ports"


def test_a_lab_owned_by_another_project_folder_is_refused(tmp_path: Path) -> None:
    (tmp_path / "other").mkdir()
    with pytest.raises(ForeignData) as caught:
        Machines(engine_with(Api(tmp_path / "other", [])), "lab", tmp_path).all()
    assert caught.value.code is Code.LAB_OF_ANOTHER_FOLDER


class RecordingApi:
    """Fake Docker client that records its calls and raises scripted errors."""

    def __init__(self, errors: dict[str, list[Exception]]) -> None:
        self.errors = errors
        self.code = 0
        self.calls: list[tuple[str, Any]] = []

    def __getattr__(self, name: str) -> Any:
        def call(*args: Any, **kwargs: Any) -> Any:
            self.calls.append((name, {**dict(enumerate(args)), **kwargs}))
            if self.errors.get(name):
                raise self.errors[name].pop(0)
            created = {"Id": f"{name}-{len(self.calls)}"}
            answers: dict[str, Any] = {
                "info": {"CgroupVersion": "1"},
                "networks": [],
                "inspect_network": {**created, "Name": "n", "IPAM": {"Config": [{"Subnet": "172.30.0.0/16"}]}},
                "create_host_config": dict(kwargs),
                "wait": {"StatusCode": self.code},
                "volumes": {"Volumes": [{"Name": "swarmbook-lab-n1-disk"}]},
            }
            return answers.get(name, created)

        return call

    def calls_to(self, name: str) -> list[Any]:
        return [options for called, options in self.calls if called == name]


def api_error(message: str) -> APIError:
    return APIError("500", explanation=message)


def machines(lab: RecordingApi, folder: Path) -> Machines:
    return Machines(Engine(SimpleNamespace(api=lab), "this computer"), "lab", folder)


def test_a_machine_is_created_with_the_expected_container_settings(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("swarmbook.docker.capabilities._bounding_set", lambda: (1 << 38) - 1)
    lab = RecordingApi({})
    machines(lab, tmp_path).create(
        "n1", "172.30.0.10", "node:1", 10, "ssh-ed25519 A", {22: 2201, 80: None}, disk="/dev/x"
    )
    (host,), (created,) = lab.calls_to("create_host_config"), lab.calls_to("create_container")
    assert host == {
        "binds": {"swarmbook-lab-n1-disk": {"bind": "/lab", "mode": "rw"}},
        "port_bindings": {22: ("127.0.0.1", 2201), 80: ("127.0.0.1", host["port_bindings"][80][1])},
        "tmpfs": {"/run": "", "/run/lock": "", "/tmp": ""},
        "privileged": True,
    }
    assert 20_000 <= host["port_bindings"][80][1] < 32_768, "a port chosen by the engine would change after a restart"
    options = created["host_config"]
    assert options["CgroupnsMode"] == "private" and options["MaskedPaths"] == options["ReadonlyPaths"] == []
    assert (created[0], created["name"], created["hostname"], created["ports"]) == (
        "node:1",
        "swarmbook-lab-n1",
        "n1",
        [22, 80],
    )
    assert created["environment"] == {
        "LAB_DISK_GB": "10",
        "LAB_DISK_LINK": "/dev/x",
        "SYSTEMD_CGROUP_ENABLE_LEGACY_FORCE": "1",
    }
    assert created["labels"]["swarmbook.address"] == "172.30.0.10" and created["labels"]["swarmbook.folder"] == str(
        tmp_path
    )
    assert lab.calls_to("create_endpoint_config") == [{"ipv4_address": "172.30.0.10"}]
    assert [name for name, _ in lab.calls][-2:] == ["put_archive", "start"]


def test_creation_falls_back_to_the_available_capabilities(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("swarmbook.docker.capabilities._bounding_set", lambda: (1 << 38) - 1)
    lab = RecordingApi({"start": [api_error("runc create failed: unable to apply caps: operation not permitted")]})
    machines(lab, tmp_path).create("n1", "172.30.0.10", "node:1", 10, "ssh-ed25519 A", {})
    first, second = lab.calls_to("create_host_config")
    assert first["privileged"] and "privileged" not in second and "SYS_ADMIN" in second["cap_add"]
    assert len(lab.calls_to("remove_container")) == 1


def test_a_machine_that_fails_to_start_is_removed(tmp_path: Path) -> None:
    lab = RecordingApi({"start": [api_error("no space left on device")]})
    with pytest.raises(WorldError) as caught:
        machines(lab, tmp_path).create("n1", "172.30.0.10", "node:1", 10, "ssh-ed25519 A", {})
    assert caught.value.code is Code.DISK_FULL and len(lab.calls_to("remove_container")) == 1


def test_a_port_conflict_is_retried_only_for_random_ports(tmp_path: Path) -> None:
    message = (
        "driver failed programming external connectivity: Bind for 127.0.0.1:20001 failed: port is already allocated"
    )
    lab = RecordingApi(
        {
            "start": [
                api_error(message),
                api_error("listen tcp4 127.0.0.1:20002: bind: address already in use: failed to bind host port"),
            ]
        }
    )
    with pytest.raises(WorldError) as caught:  # an explicitly requested port is never replaced
        machines(RecordingApi({"start": [api_error(message)]}), tmp_path).create(
            "n1", "172.30.0.10", "node:1", 10, "ssh-ed25519 A", {22: 20001}
        )
    assert caught.value.code is Code.LAB_PORT_TAKEN and "swarmbook explain lab-port-taken" in str(caught.value)
    machines(lab, tmp_path).create("n1", "172.30.0.10", "node:1", 10, "ssh-ed25519 A", {22: None, 80: None})
    ports = [tuple(outer for _, outer in host["port_bindings"].values()) for host in lab.calls_to("create_host_config")]
    assert len(ports) == 3 and len(set(ports)) == 3 and len(lab.calls_to("remove_container")) == 2


def test_network_creation_retries_when_another_lab_takes_the_subnet(tmp_path: Path) -> None:
    lab = RecordingApi({})
    taken = api_error("invalid pool request: Pool overlaps with other one on this address space")
    lab.errors["create_network"] = []
    calls = 0

    def create_network(*args: Any, **kwargs: Any) -> Any:
        nonlocal calls
        calls += 1
        if calls == 2:
            raise taken
        return {"Id": str(calls)}

    lab.create_network = create_network  # type: ignore[attr-defined]
    assert machines(lab, tmp_path).ensure_network() and calls == 4
    assert len(lab.calls_to("remove_network")) == 2


def test_a_disk_whose_loop_device_stays_attached_is_kept(tmp_path: Path) -> None:
    """Without the disk's backing file, the next run could not find the loop device and retry the detach."""
    lab = RecordingApi({})
    lab.code = 1
    with raises(Code.UNEXPECTED, "swarmbook-lab-n1-disk", "losetup --list"):
        without_machines(lab, tmp_path).destroy("node:1")
    assert lab.calls_to("remove_volume") == [] and len(lab.calls_to("remove_container")) == 1
    lab.code = 0
    assert without_machines(lab, tmp_path).destroy("node:1") == ["disk swarmbook-lab-n1-disk"]
    assert len(lab.calls_to("remove_volume")) == 1


def without_machines(lab: RecordingApi, folder: Path) -> Machines:
    listed = SimpleNamespace(list=lambda **_: [])
    return Machines(Engine(SimpleNamespace(api=lab, containers=listed), "this computer"), "lab", folder)
