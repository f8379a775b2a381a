"""Read the certificates and keys with which a member was started."""

import base64
from collections.abc import Mapping, Sequence

from swarmbook.components.galera.members import find_container
from swarmbook.ssh.commands import Script, sh
from swarmbook.ssh.probe import Facts, Probe

#: The copies that the server uses. They differ from the swarm secrets during a CA rotation.
INSTALLED_FOLDER = "/run/galera/tls"


def encode_files_script(folder: str, names: Sequence[str]) -> Script:
    """Build the script that prints a line for each file, with its name and its content in Base64."""
    return sh(
        'for name in @{names}; do echo "$name $(base64 -w0 @{folder}/"$name" 2>/dev/null)"; done',
        names=names,
        folder=folder,
    )


def read_encoded_files(facts: Facts) -> Mapping[str, bytes]:
    """Decode the fact ``files`` from :func:`encode_files_script`. Missing and empty files are omitted."""
    lines = (line.partition(" ") for line in facts.get("files", ()))
    return {name: base64.b64decode(content, validate=True) for name, _, content in lines if content}


def member_secrets_probe(
    service: str, names: Sequence[str], folder: str = "/run/secrets"
) -> Probe[Mapping[str, bytes]]:
    """Build a probe for some of a member's swarm secrets, by name. Its result is empty if the member is not running."""
    encode = encode_files_script(folder, names)
    script = sh(
        """@!{container_lookup}
[ -z "$c" ] || docker exec -u root "$c" sh -c @{encode} | as files""",
        container_lookup=find_container(service),
        encode=encode,
    )
    return Probe(script, read_encoded_files)
