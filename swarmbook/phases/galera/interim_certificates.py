"""Take running members through the overlap of a CA rotation, so that they restart only once, at its end."""

import json

from swarmbook.book.book import Book
from swarmbook.components.galera.members import find_container, service_name
from swarmbook.components.galera.stack import GaleraStack
from swarmbook.ssh.channel import CommandStreams
from swarmbook.ssh.commands import sh
from swarmbook.ssh.hosts import Host


def load_interim_certificates(book: Book, desired: GaleraStack) -> bool:
    """Give each member the CAs and certificates of its desired service, without a restart.

    Returns:
        Whether every member has loaded them. The image of release 0.5.0, for example, cannot.
    """

    def load(host: Host) -> bool:
        files = {
            secret["target"]: desired.secrets[secret["source"]].decode()
            for secret in desired.services[host.name]["secrets"]
            if secret["target"].endswith(".pem") and not secret["target"].startswith("source_")
        }
        script = sh(
            '@!{container_lookup}\ndocker exec -i "$c" galera-certificates interim',
            container_lookup=find_container(service_name(desired.params, host.name)),
        )
        result = host.run(script, check=False, flow=CommandStreams([json.dumps(files).encode()]))
        return result.ok and "loaded" in result.stdout.splitlines()

    return all(book.fleet.each(load, desired.services).values())
