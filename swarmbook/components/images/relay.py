"""Copy images from a swarm manager to the other nodes.

What goes over this computer's own line is the same for three nodes and for fifty. The manager runs an SSH server of its
own for as long as it gives: on its private address, with a key made for it, for nothing but ``docker save`` of these
images. The host's own SSH server, its users and their keys are not touched.

No worker gives: an archive may hold more images than were asked for, under any name. A manager runs what it likes on
every node anyway.
"""

from __future__ import annotations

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
#: Nodes that are given to at a time.
_AT_ONCE = 6
#: Seconds that a server lives at most, where no one comes to end it.
_LIVES_S = 600

_OPEN = sh(
    """rm -rf @{folder}
mkdir -m 700 @{folder}
ssh-keygen -q -t ecdsa -N '' -C swarmbook -f @{folder}/key
cut -d ' ' -f 1,2 @{folder}/key.pub""",
    folder=_FOLDER,
)
_CLOSE = sh("systemctl stop @{unit} 2> /dev/null || true; rm -rf @{folder}", unit=_UNIT, folder=_FOLDER)
#: What a node makes of its key: it becomes a word of another node's command, and a line of its files.
_KEY = re.compile(r"ecdsa-sha2-nistp256 [A-Za-z0-9+/]{80,200}={0,2}")


def relay(book: Book, images: Sequence[str], giver: str, takers: Sequence[str]) -> list[str]:
    """Pass images on from one node to others.

    Args:
        book: The open book.
        images: Tags.
        giver: A manager that has them.
        takers: The nodes that lack them.

    Returns:
        Those that did not get them, because of a firewall between the nodes, say; the transcript has the reason.
    """
    got: list[str] = []
    try:
        keys = book.fleet.each(_opened, [giver, *takers])
        for at in range(0, len(takers), _AT_ONCE):
            group = takers[at : at + _AT_ONCE]
            given = _give(book, images, giver, group, keys)
            if not given:
                break
            got += given
    except SwarmbookError:
        pass
    finally:
        with contextlib.suppress(SwarmbookError):
            book.fleet.each(lambda host: host.run(_CLOSE, check=False, quiet=True), [giver, *takers])
    return [name for name in takers if name not in got]


def _opened(host: Host) -> str:
    """Make a key for a node, and return the public part."""
    key = host.run(_OPEN).stdout.strip()
    if not _KEY.fullmatch(key):
        raise Refused(
            f"{host.name} returned an invalid public key", where=host.name, seen=line(key), code=Code.ANSWER_REFUSED
        )
    return key


def _give(book: Book, images: Sequence[str], giver: str, takers: Sequence[str], keys: Mapping[str, str]) -> list[str]:
    """Let one node give images to some; return those that got them."""
    address = book.node(giver).private_address
    # Its own port: what listens on 22 may let no one in from there. Each taker's key opens nothing but this one
    # command.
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
        lines=[word for taker in takers for word in (" ".join(images), keys[taker])],
        unit=_UNIT,
        lives=_LIVES_S,
        address=address,
    )

    def take(name: str) -> bool:
        fetch = sh(
            """cd @{folder}
echo @{known} > givers
ssh -F none -i key -p @{port} -o BatchMode=yes -o IdentitiesOnly=yes -o StrictHostKeyChecking=yes -o UserKnownHostsFile=@{folder}/givers \\
    -o GlobalKnownHostsFile=none -o ConnectTimeout=5 -o ServerAliveInterval=5 @{login} images < /dev/null | docker load""",
            folder=_FOLDER,
            known=f"[{address}]:{port} {keys[giver]}",
            port=port,
            login=f"root@{address}",
        )
        return book.fleet[name].run(fetch, check=False, timeout_s=_LIVES_S).ok

    try:
        port = number(book.fleet[giver].run(serve).stdout.strip())
        got = fan_out(take, {name: name for name in takers})
    except (SwarmbookError, ValueError):
        return []
    return [name for name, there in got.items() if there]
