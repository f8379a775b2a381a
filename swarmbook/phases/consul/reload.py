"""Make running agents load new certificates, so that they restart only once during a CA rotation, at its end."""

from collections.abc import Mapping

from swarmbook.base.errors import WorldError
from swarmbook.book.book import Book
from swarmbook.components.consul.api import api
from swarmbook.components.consul.config import FOLDER
from swarmbook.ssh.commands import sh
from swarmbook.ssh.hosts import Host
from swarmbook.state.pki import Purpose

#: The agent reads the copies that its entrypoint has made.
_COPY_CERTIFICATES = sh("install -o root -g consul -m 440 @{folder}/*.pem /run/consul/", folder=FOLDER)


def reload_certificates(book: Book, containers: Mapping[str, str]) -> bool:
    """Make the agents in these containers, by node, load the certificates that are on their nodes.

    Returns:
        Whether every agent now presents a certificate from the CA's issuing generation.
    """
    issuer = book.authority(Purpose.CONSUL).issuer_file

    def reload(host: Host) -> bool:
        copy = sh("docker exec @{container} sh -c @{copy}", container=containers[host.name], copy=_COPY_CERTIFICATES)
        try:
            host.run(copy)
            api(book, host.name, shown=True).write("PUT", "agent/reload", None)
        except WorldError:
            return False
        return bool(api(book, host.name, ca=issuer).leader())

    return all(book.fleet.each(reload, containers).values())
