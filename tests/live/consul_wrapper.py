#!/usr/bin/python3
"""A stand-in for a newer Consul release: Consul 1.8.7 behind a proxy that replaces one string in one response."""

import json
import os
import socket
import socketserver
import ssl
import subprocess
import sys
import tempfile
from pathlib import Path

REAL = "/usr/local/bin/consul.real"
NODE = json.loads(Path("/etc/swarmbook/consul/node.json").read_text())
PUBLIC_PORT = NODE["ports"]["https"]
REAL_PORT = PUBLIC_PORT + 10000


def translated(files):
    """Write the configuration in the form that Consul 1.8.7 reads, and return its folder."""
    folder = Path(tempfile.mkdtemp())
    for file in files:
        config = json.loads(file.read_text())
        if tls := config.pop("tls", None):
            config |= {**tls["defaults"], "verify_incoming_rpc": True, "verify_server_hostname": True}
            del config["ports"]["grpc_tls"]
            del config["peering"]
            config["ports"]["https"] = REAL_PORT
        if tokens := config.get("acl", {}).get("tokens"):
            tokens["default"] = tokens.pop("dns")
        (folder / file.name).write_text(json.dumps(config))
    return str(folder)


class Proxy(socketserver.StreamRequestHandler):
    def handle(self):
        first, *headers = iter(self.rfile.readline, b"\r\n")
        length = next((int(line[15:]) for line in headers if line.lower().startswith(b"content-length:")), 0)
        method, path, _ = first.decode().split()
        request = b"".join([f"{method} {path} HTTP/1.0\r\n".encode(), *headers, b"\r\n", self.rfile.read(length)])
        context = ssl.create_default_context(cafile="/run/consul/ca.pem")
        connection = socket.create_connection(("127.0.0.1", REAL_PORT))
        with context.wrap_socket(connection, server_hostname=NODE["node_name"]) as to:
            to.sendall(request)
            head, _, body = to.makefile("rb").read().partition(b"\r\n\r\n")
        if path.startswith(os.environ["REPLY_PATH"]):
            body = body.replace(os.environ["REPLY_OLD"].encode(), os.environ["REPLY_NEW"].encode())
        kept = [line for line in head.split(b"\r\n") if not line.lower().startswith(b"content-length:")]
        self.wfile.write(b"\r\n".join([*kept, b"", body]))


def serve():
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain("/run/consul/cert.pem", "/run/consul/key.pem")
    server = socketserver.ThreadingTCPServer(("127.0.0.1", PUBLIC_PORT), Proxy)
    server.socket = context.wrap_socket(server.socket, server_side=True)
    server.serve_forever()


def main(verb, *arguments):
    if verb == "validate":
        arguments = (translated(map(Path, arguments)),)
    elif "-config-dir=/run/consul" in arguments:
        subprocess.Popen([REAL, verb, f"-config-dir={translated(Path('/run/consul').glob('*.json'))}", *arguments[1:]])
        serve()
    os.execv(REAL, [REAL, verb, *arguments])


if __name__ == "__main__":
    main(*sys.argv[1:])
