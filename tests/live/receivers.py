"""Servers outside a lab: a repository, a mail server and a webhook receiver."""

from __future__ import annotations

import contextlib
import email
import email.policy
import http.server
import json
import secrets
import socket
import socketserver
import subprocess
import threading

from .conftest import until


@contextlib.contextmanager
def outside_address(docker):
    """An address of this computer that labs can reach, and that outlives them: the gateway of a new network."""
    network = docker.networks.create(f"swarmbook-test-{secrets.token_hex(3)}")
    try:
        network.reload()
        yield network.attrs["IPAM"]["Config"][0]["Gateway"]
    finally:
        network.remove()


@contextlib.contextmanager
def server(command, address, port, log, env=None):
    def listens():
        assert process.poll() is None, log.read_text()
        with socket.socket() as probe:
            return probe.connect_ex((address, port)) == 0

    with log.open("ab") as sink, subprocess.Popen(command, stdout=sink, stderr=sink, env=env) as process:
        try:
            until(listens)
            yield process
        finally:
            process.kill()


class _Smtp(socketserver.StreamRequestHandler):
    def handle(self):
        self.wfile.write(b"220 test ESMTP\r\n")
        for line in self.rfile:
            verb = line[:4].upper()
            if verb == b"DATA":
                self.wfile.write(b"354 continue\r\n")
                text = b"".join(iter(self.rfile.readline, b".\r\n"))
                self.server.received.append(email.message_from_bytes(text, policy=email.policy.default))
            self.wfile.write(b"221 bye\r\n" if verb == b"QUIT" else b"250 ok\r\n")


class _Webhook(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        self.server.received.append((self.path, body))
        self.send_response(self.server.status)
        self.end_headers()

    def log_message(self, *_):
        pass


@contextlib.contextmanager
def _serving(address, handler):
    with socketserver.ThreadingTCPServer((address, 0), handler) as listening:
        listening.daemon_threads, listening.received, listening.status = True, [], 200
        listening.at = f"{address}:{listening.server_address[1]}"
        threading.Thread(target=listening.serve_forever, daemon=True).start()
        yield listening
        listening.shutdown()


def mail_server(address):
    return _serving(address, _Smtp)


def webhook_server(address):
    return _serving(address, _Webhook)
