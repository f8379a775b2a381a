"""Parsing the engine's ExecStart line and its options, and restoring the original settings."""

import json
import subprocess
from pathlib import Path
from typing import Any

import pytest

from swarmbook.base.codes import Code
from swarmbook.components.engine.rollback import restore_settings_script, save_settings_script
from swarmbook.components.engine.settings import merge_settings
from swarmbook.components.engine.unit import options_of, parse_exec_start
from swarmbook.ssh.commands import Script
from swarmbook.testing.errors import raises

PACKAGED = "[Unit]\nExecStart=/not/this\n[Service]\nType=notify\nExecStart=/usr/bin/dockerd -H fd://\nExecReload=/bin/kill -s HUP $MAINPID\n"


@pytest.mark.parametrize(
    ("files", "line"),
    [
        ([PACKAGED], "/usr/bin/dockerd -H fd://"),
        (["[Service]\nExecStart=/usr/bin/dockerd \\\n  -H fd:// \\\n  $OPTIONS\n"], "/usr/bin/dockerd  -H fd://  $OPTIONS"),
        (["[Service]\nExecStart=/usr/bin/dockerd \\\n# why\n ; and why\n  -H fd://\n"], "/usr/bin/dockerd  -H fd://"),
        (["[Service]\nExecStart=/usr/bin/dockerd -H fd:// \\\n"], "/usr/bin/dockerd -H fd://"),
        (["[Service]\n#ExecStart=/old\n  ExecStart = /usr/bin/dockerd \n"], "/usr/bin/dockerd"),
        (["[Service]\nExecStart=/usr/bin/dockerd --label=a\\\\\nRestart=always\n"], "/usr/bin/dockerd --label=a\\\\"),
        ([PACKAGED, "[Service]\nExecStart=\nExecStart=/usr/bin/dockerd --debug\n"], "/usr/bin/dockerd --debug"),
        ([PACKAGED, "[Service]\nEnvironment=A=b\n"], "/usr/bin/dockerd -H fd://"),
        ([PACKAGED, "[Service]\nExecStart=\n"], ""),
        ([], ""),
    ],
)  # fmt: skip
def test_the_effective_exec_start_line_is_found(files: list[str], line: str) -> None:
    assert parse_exec_start(files) == line


def test_an_overlong_exec_start_line_is_refused() -> None:
    with pytest.raises(ValueError, match="5008 characters"):
        parse_exec_start([f"[Service]\nExecStart=dockerd {'x' * 5000}"])


@pytest.mark.parametrize(
    ("argv", "line", "options"),
    [
        ([], "/usr/bin/dockerd -H fd:// --containerd=/run/c.sock", {"hosts", "containerd"}),
        ([], "/usr/bin/dockerd -s btrfs --label dc=x --dns 9.9.9.9 -D", {"storage-driver", "labels", "dns", "debug"}),
        ([], "/usr/bin/dockerd --live-restore=false 'unbalanced", set()),
        (["/usr/bin/dockerd", "--live-restore", "--log-opt=max-size=1m"], "dockerd $OPTIONS", {"live-restore", "log-opts"}),
    ],
)  # fmt: skip
def test_options_are_mapped_to_their_daemon_json_keys(argv: list[str], line: str, options: set[str]) -> None:
    assert options_of(argv, line) == options


MANAGED: dict[str, Any] = {
    "dns": [], "log-driver": "json-file", "log-opts": {}, "labels": [], "storage-driver": "overlay2", "tlsverify": True,
}  # fmt: skip


@pytest.mark.parametrize(
    ("settings", "options", "detail"),
    [
        ({"live-restore": True}, (), "live-restore: true"),
        ({"userns-remap": "default"}, (), 'userns-remap: "default"'),
        ({"cluster-store": "consul://x"}, (), "cluster-store"),
        ({}, ("live-restore",), "systemctl cat docker"),
        ({}, ("storage-driver", "tlsverify"), "--storage-driver --tlsverify"),
    ],
)
def test_settings_incompatible_with_swarm_are_refused(
    settings: dict[str, Any], options: tuple[str, ...], detail: str
) -> None:
    with raises(Code.ENGINE_SETTINGS_RULE_OUT, "sw1", detail):
        merge_settings("sw1", json.dumps(settings), MANAGED, options)


@pytest.mark.parametrize("settings", [{"live-restore": False}, {"userns-remap": ""}, {"data-root": "/srv/docker"}])
def test_compatible_settings_are_kept(settings: dict[str, Any]) -> None:
    assert (
        settings.items() <= json.loads(merge_settings("sw1", json.dumps(settings), MANAGED, ("hosts", "debug"))).items()
    )


@pytest.mark.parametrize("settings", [None, b"", b'{"theirs":\t1}  \n'])
@pytest.mark.parametrize("drop_in", [None, b"[Service]\n"])
def test_the_original_files_are_restored_byte_for_byte(
    tmp_path: Path, settings: bytes | None, drop_in: bytes | None
) -> None:
    paths = {"folder": tmp_path / "undo", "settings": tmp_path / "daemon.json", "drop_in": tmp_path / "drop-in"}
    for file, content in ((paths["settings"], settings), (paths["drop_in"], drop_in)):
        if content is not None:
            file.write_bytes(content)
            file.chmod(0o640)

    def run(script: Script) -> str:
        return subprocess.run(["sh", "-c", script], capture_output=True, text=True, check=True).stdout

    arguments = {name: str(path) for name, path in paths.items()}
    assert run(restore_settings_script(**arguments)) == "", "nothing has been saved yet"
    run(save_settings_script(**arguments))
    for file in (paths["settings"], paths["drop_in"]):
        file.write_text("ours")
    # Saving again, as for the next file or after a killed run, must keep the original copies.
    run(save_settings_script(**arguments))
    assert run(restore_settings_script(**arguments)), "the caller detects a rollback by its output"
    for file, content in ((paths["settings"], settings), (paths["drop_in"], drop_in)):
        assert (file.read_bytes() if file.exists() else None) == content
        assert content is None or file.stat().st_mode & 0o777 == 0o640
    assert not paths["folder"].exists()
