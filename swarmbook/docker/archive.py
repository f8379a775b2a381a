"""Pack files for Docker's build and copy requests."""

import io
import tarfile
from collections.abc import Mapping


def build_tar(files: Mapping[str, str | bytes], mode: int = 0o644) -> bytes:
    """Return a tar archive of files that root owns. The fixed mode and times keep Docker's build cache valid."""
    stream = io.BytesIO()
    with tarfile.open(fileobj=stream, mode="w") as tar:
        for path, content in files.items():
            data = content.encode() if isinstance(content, str) else content
            entry = tarfile.TarInfo(path)
            entry.size = len(data)
            entry.mode = mode
            tar.addfile(entry, io.BytesIO(data))
    return stream.getvalue()
