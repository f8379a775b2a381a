"""What takes the room in an image."""

from __future__ import annotations

import io
import tarfile

from swarmbook.machines.images.sizes import read_sizes

MIB = 1 << 20


def test_files_that_are_there_count_for_their_package_and_every_byte_counts_once() -> None:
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
