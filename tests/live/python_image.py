"""A stand-in for the official Python image, for computers that cannot pull it."""

import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from swarmbook.images.bases import find_base

TAG = "localhost:1/swarmbook/test-python:latest"
_DOCKERFILE = """FROM {base}
LABEL swarmbook.image=test-python
COPY certificates/ /usr/local/share/ca-certificates/
RUN apt-get update -q && apt-get install -q -y --no-install-recommends ca-certificates && rm -rf /var/lib/apt/lists/*
COPY python/ {prefix}/
# This Python may be installed in the home of root, and other users must be able to run it.
RUN chmod a+x /root
RUN ln -s {prefix}/bin/{python} /usr/local/bin/{python} && ln -s {python} /usr/local/bin/python3
"""


def python_image(engine):
    """Build Debian 13 with this Python, which must bring its own libraries, as those of uv and conda do.

    The image also gets this computer's CA certificates, because pip contacts the index from inside it.
    """
    base = find_base(engine, "debian:trixie-slim").reference
    prefix = Path(sys.base_prefix)
    python = "python{}.{}".format(*sys.version_info)
    with tempfile.TemporaryDirectory() as folder:
        context = Path(folder)
        shutil.copytree(prefix, context / "python", symlinks=True)
        (context / "certificates").mkdir()
        for file in Path("/usr/local/share/ca-certificates").glob("*.crt"):
            shutil.copy(file, context / "certificates")
        (context / "Dockerfile").write_text(_DOCKERFILE.format(base=base, prefix=prefix, python=python))
        subprocess.run(["docker", "build", "-q", "--network", "host", "-t", TAG, folder], check=True)
    return TAG
