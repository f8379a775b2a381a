"""The size of an image, broken down by package."""

import io
import tarfile
import tempfile
from pathlib import Path
from unittest.mock import Mock

import pytest

from swarmbook.base.codes import Code
from swarmbook.base.errors import SwarmbookError
from swarmbook.docker.api import Engine
from swarmbook.docker.images import export_files
from swarmbook.images import remove_images
from swarmbook.images.sizes import image_sizes, read_sizes

MIB = 1 << 20
READER = "0123456789ab"


def test_each_file_in_an_image_counts_once_towards_the_size_of_its_package() -> None:
    files = {
        "usr/lib/libc.so": bytes(MIB),
        "usr/lib/libm.so": bytes(MIB),
        "usr/local/bin/consul": bytes(3 * MIB),
        "var/lib/dpkg/info/libc6:amd64.list": b"/lib/libc.so\n/usr/lib/libm.so\n/usr/share/doc/left-out\n",
    }
    archive = io.BytesIO()
    with tarfile.open(fileobj=archive, mode="w") as tar:
        for name, content in files.items():
            entry = tarfile.TarInfo(name)
            entry.size = len(content)
            tar.addfile(entry, io.BytesIO(content))
    archive.seek(0)
    found = read_sizes(archive)
    assert found[:-1] == [("/usr/local/bin/consul", 3 * MIB), ("libc6", 2 * MIB)]
    assert sum(size for _, size in found) == sum(map(len, files.values()))


@pytest.mark.linux
def test_a_full_temporary_folder_is_reported_and_leaves_no_container(monkeypatch: pytest.MonkeyPatch) -> None:
    client = Mock()
    client.api.create_container.return_value = {"Id": READER}
    client.api.export.return_value = [bytes(MIB)] * 2
    monkeypatch.setattr(tempfile, "TemporaryFile", lambda: Path("/dev/full").open("wb"))  # noqa: SIM115
    with pytest.raises(SwarmbookError) as raised:
        image_sizes(Engine(client, "here"), "image")
    assert (raised.value.code, raised.value.where) == (Code.NO_ROOM_HERE, tempfile.gettempdir())
    client.api.remove_container.assert_called_once_with(READER, v=True, force=True)


def test_prune_removes_the_container_of_an_unfinished_export() -> None:
    client = Mock()
    client.api.create_container.return_value = {"Id": READER}
    client.api.export.return_value, client.api.images.return_value = [b"begun"], []
    client.containers.list.return_value = [Mock(attrs={"Id": READER, "State": {"Status": "created"}, "Config": {}, "NetworkSettings": {}})]  # fmt: skip
    engine = Engine(client, "here")
    unfinished = export_files(engine, "image")
    next(unfinished)
    engine.client.api.volumes.return_value = {"Volumes": [{"Name": "layers"}]}
    assert remove_images(engine) == [f"container {READER}", "volume layers"]
    assert client.containers.list.call_args.kwargs["filters"] == {"label": client.api.create_container.call_args.kwargs["labels"]}  # fmt: skip
    client.api.remove_container.assert_called_once_with(READER, v=True, force=True)
