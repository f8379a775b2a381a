"""Servers outside a lab: a repository, a mail server and a webhook receiver."""

import base64
import contextlib
import email
import email.policy
import http.server
import json
import secrets
import socket
import socketserver
import ssl
import subprocess
import threading

from docker.types import IPAMConfig, IPAMPool

from .conftest import until


@contextlib.contextmanager
def outside_address(docker):
    """Yield a new network's gateway: an address of this computer that labs can reach, and that outlives them."""
    # Choose a subnet outside Docker's default pools. Otherwise a node's engine could use the same subnet, and the node
    # could not reach the gateway.
    prefix = f"198.{18 + secrets.randbelow(2)}.{secrets.randbelow(256)}"
    first = 4 * secrets.randbelow(64)
    pool = IPAMPool(subnet=f"{prefix}.{first}/30", gateway=f"{prefix}.{first + 1}")
    network = docker.networks.create(f"swarmbook-test-{secrets.token_hex(3)}", ipam=IPAMConfig(pool_configs=[pool]))
    try:
        yield pool["Gateway"]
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


class _Smtp(socketserver.BaseRequestHandler):
    """A minimal SMTP handler.

    If the server has an SSL context in ``tls``, it requires STARTTLS and the credentials in ``login``.
    """

    def handle(self):
        with contextlib.suppress(OSError):
            self.request.sendall(b"220 test ESMTP\r\n")
            self.serve_commands(self.request, encrypted=isinstance(self.request, ssl.SSLSocket))

    def serve_commands(self, connection, encrypted):
        tls, allowed = self.server.tls, not self.server.tls
        with connection.makefile("rb") as lines:
            for line in lines:
                verb, reply = line[:4].upper(), "250 ok"
                if verb == b"QUIT":
                    reply = "221 bye"
                elif verb == b"EHLO" and tls:
                    reply = f"250-test\r\n250 {'AUTH PLAIN' if encrypted else 'STARTTLS'}"
                elif verb == b"STAR":
                    connection.sendall(b"220 ready\r\n")
                    with tls.wrap_socket(connection, server_side=True) as secure:
                        self.serve_commands(secure, encrypted=True)
                    return
                elif verb == b"AUTH":
                    allowed = (
                        encrypted and base64.b64decode(line.split()[2]).decode().split("\0")[1:] == self.server.login
                    )
                    reply = "235 accepted" if allowed else "535 wrong password"
                elif not allowed:
                    reply = "530 log in first"
                elif verb == b"DATA":
                    connection.sendall(b"354 continue\r\n")
                    text = b"".join(iter(lines.readline, b".\r\n"))
                    self.server.received.append(email.message_from_bytes(text, policy=email.policy.default))
                connection.sendall(f"{reply}\r\n".encode())


class _Webhook(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        self.server.received.append((self.path, body))
        self.send_response(self.server.status)
        self.end_headers()

    def log_message(self, *_):
        pass


class _Server(socketserver.ThreadingTCPServer):
    allow_reuse_address = True


@contextlib.contextmanager
def _serving(address, handler, port=0, implicit_tls=None):
    with _Server((address, port), handler) as listening:
        if implicit_tls:
            listening.socket = implicit_tls.wrap_socket(listening.socket, server_side=True)
        listening.daemon_threads, listening.received, listening.status, listening.tls = True, [], 200, None
        listening.at = f"{address}:{listening.server_address[1]}"
        threading.Thread(target=listening.serve_forever, daemon=True).start()
        yield listening
        listening.shutdown()


def mail_server(address, **options):
    return _serving(address, _Smtp, **options)


def webhook_server(address, **options):
    return _serving(address, _Webhook, **options)
