"""Copy images from a swarm manager to the other nodes.

This computer then uploads the same amount of data for fifty nodes as for three. During the transfer, the manager runs a
temporary SSH server on its private address. The server uses a temporary key, and allows only ``docker save`` of these
images. The host's own SSH server, users and keys are unchanged.

Workers are never used as a source, because a compromised worker could add images of any name to the archive. Using a
manager adds no risk, because a manager can already run anything on every node.
"""

import contextlib
import re
from collections.abc import Mapping, Sequence

from swarmbook.base.codes import Code
from swarmbook.base.errors import SwarmbookError
from swarmbook.book.book import Book
from swarmbook.ssh.commands import sh
from swarmbook.ssh.fleet import fan_out
from swarmbook.ssh.hosts import Host
from swarmbook.ssh.probe import Refused, line, number

_FOLDER = "/run/swarmbook-images"
_UNIT = "swarmbook-images"
#: The number of nodes that receive images concurrently.
_CONCURRENCY = 6
#: The temporary server's maximum lifetime in seconds, in case it is never stopped.
_LIFETIME_S = 600

_GENERATE_KEY = sh(
    """rm -rf @{folder}
mkdir -m 700 @{folder}
ssh-keygen -q -t ecdsa -N '' -C swarmbook -f @{folder}/key
cut -d ' ' -f 1,2 @{folder}/key.pub""",
    folder=_FOLDER,
)
_CLEAN_UP = sh("systemctl stop @{unit} 2> /dev/null || true; rm -rf @{folder}", unit=_UNIT, folder=_FOLDER)
#: Validates the public key that a node returns, because it is inserted into another node's commands and files.
_PUBLIC_KEY_PATTERN = re.compile(r"ecdsa-sha2-nistp256 [A-Za-z0-9+/]{80,200}={0,2}")


def relay(book: Book, images: Sequence[str], source: str, targets: Sequence[str]) -> list[str]:
    """Copy images, given by their tags, from the manager ``source`` to the ``targets``.

    Returns:
        The targets that did not receive them, for example because of a firewall. The transcript has the reason.
    """
    received: list[str] = []
    try:
        keys = book.fleet.each(_generate_key, [source, *targets])
        for start in range(0, len(targets), _CONCURRENCY):
            group = targets[start : start + _CONCURRENCY]
            delivered = _serve(book, images, source, targets=group, keys=keys)
            if not delivered:
                break
            received += delivered
    except SwarmbookError:
        pass
    finally:
        with contextlib.suppress(SwarmbookError):
            book.fleet.each(lambda host: host.run(_CLEAN_UP, check=False, quiet=True), [source, *targets])
    return [name for name in targets if name not in received]


def _generate_key(host: Host) -> str:
    key = host.run(_GENERATE_KEY).stdout.strip()
    if not _PUBLIC_KEY_PATTERN.fullmatch(key):
        raise Refused(
            f"{host.name} returned an invalid public key", where=host.name, seen=line(key), code=Code.ANSWER_REFUSED
        )
    return key


def _serve(
    book: Book, images: Sequence[str], source: str, targets: Sequence[str], keys: Mapping[str, str]
) -> list[str]:
    """Serve the images to one group of targets, and return those that received them."""
    address = book.node(source).private_address
    # Start a separate SSH server, because the host's own may refuse these logins. Each target's key can run only
    # `docker save`.
    serve = sh(
        """cd @{folder}
printf 'restrict,command="docker save %s" %s\\n' @{lines} > takers
for port in $(shuf -n 20 -i 20000-29999); do ss -Hltn "sport = :$port" | grep -q . || break; done
systemctl stop @{unit} 2> /dev/null || true
systemd-run -q --collect --unit=@{unit} -p RuntimeMaxSec=@{lives} "$(command -v sshd || echo /usr/sbin/sshd)" -D -e -f /dev/null \\
    -h @{folder}/key -o ListenAddress=@{address}:$port -o AuthorizedKeysFile=@{folder}/takers -o PermitRootLogin=forced-commands-only \\
    -o AllowUsers=root -o AuthenticationMethods=publickey -o UsePAM=yes -o PidFile=none
timeout 5 sh -c 'until ss -Hltn "sport = :$0" | grep -q .; do sleep 0.05; done' $port
echo $port""",
        folder=_FOLDER,
        lines=[word for target in targets for word in (" ".join(images), keys[target])],
        unit=_UNIT,
        lives=_LIFETIME_S,
        address=address,
    )

    def fetch_on(name: str) -> bool:
        fetch = sh(
            """cd @{folder}
echo @{known} > givers
ssh -F none -i key -p @{port} -o BatchMode=yes -o IdentitiesOnly=yes -o StrictHostKeyChecking=yes -o UserKnownHostsFile=@{folder}/givers \\
    -o GlobalKnownHostsFile=none -o ConnectTimeout=5 -o ServerAliveInterval=5 @{login} images < /dev/null | docker load""",
            folder=_FOLDER,
            known=f"[{address}]:{port} {keys[source]}",
            port=port,
            login=f"root@{address}",
        )
        return book.fleet[name].run(fetch, check=False, timeout_s=_LIFETIME_S).ok

    try:
        port = number(book.fleet[source].run(serve).stdout.strip())
        received = fan_out(fetch_on, {name: name for name in targets})
    except SwarmbookError, ValueError:
        return []
    return [name for name, ok in received.items() if ok]
