"""safe_tls_shutdown.c keeps OpenSSL from writing to a descriptor number that was closed and reused."""

import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

import swarmbook

SOURCE = Path(swarmbook.__file__).parent / "images" / "galera" / "safe_tls_shutdown.c"
#: The distribution's Python uses the system's OpenSSL, as the library does.
PYTHON = shutil.which("python3", path="/usr/bin") or sys.executable
#: Shuts down a TLS connection after its descriptor was reused, as Galera does. Prints the number of bytes written.
PROGRAM = """
import contextlib, json, os, socket, ssl, sys, tempfile, threading

def connect(sock, protocol):
    context = ssl.SSLContext(protocol)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    context.maximum_version = ssl.TLSVersion.TLSv1_2
    context.set_ciphers("AECDH:@SECLEVEL=0")
    ends[protocol] = context.wrap_socket(sock, server_side=protocol == ssl.PROTOCOL_TLS_SERVER)

ends, (ours, theirs) = {}, socket.socketpair()
server = threading.Thread(target=connect, args=(theirs, ssl.PROTOCOL_TLS_SERVER))
server.start()
connect(ours, ssl.PROTOCOL_TLS_CLIENT)
server.join()
tls, reader = ends[ssl.PROTOCOL_TLS_CLIENT], ends[ssl.PROTOCOL_TLS_SERVER]
if sys.argv[1] == "file":
    file = tempfile.NamedTemporaryFile()
    os.dup2(file.fileno(), tls.fileno())
    reader = open(file.name, "rb")
elif sys.argv[1] == "socket":
    other, reader = socket.socketpair()
    os.dup2(other.fileno(), tls.fileno())
tls.setblocking(False)
with contextlib.suppress(OSError):
    tls.unwrap()
os.set_blocking(reader.fileno(), False)
written = b""
with contextlib.suppress(BlockingIOError):
    written = os.read(reader.fileno(), 100)
print(json.dumps({"written": len(written), "inherited": os.environ.get("LD_PRELOAD", "")}))
"""


@pytest.fixture(scope="module")
def library(tmp_path_factory):
    path = tmp_path_factory.mktemp("library") / "safe_tls_shutdown.so"
    options = ["-Wall", "-Werror", "-shared", "-fPIC", "-o", path, SOURCE, "-l:libssl.so.3", "-l:libcrypto.so.3"]
    subprocess.run(["cc", *options], check=True)
    return str(path)


def shut_down(reused_by, preload):
    environment = {**os.environ, "LD_PRELOAD": preload}
    return json.loads(subprocess.check_output([PYTHON, "-c", PROGRAM, reused_by], env=environment))


@pytest.mark.parametrize("reused_by", ["file", "socket"])
def test_nothing_is_written_to_a_reused_descriptor(library, reused_by):
    assert shut_down(reused_by, "")["written"] > 0
    assert shut_down(reused_by, library) == {"written": 0, "inherited": ""}


def test_an_open_connection_still_sends_its_closing_alert(library):
    assert shut_down("nothing", library)["written"] == shut_down("nothing", "")["written"] > 0
