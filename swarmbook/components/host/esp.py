"""Check the kernel support that an encrypted overlay requires. Docker does not check it."""

from collections.abc import Mapping

from swarmbook.components.host.engine_data import version_of
from swarmbook.ssh.commands import sh

#: Succeeds if the kernel accepts an ESP state like Docker's (AES-GCM with a 64-bit checksum), and the iptables matches
#: with which Docker selects the traffic. Both are tried in a temporary network namespace, with a dummy key.
HAS_ESP = sh(
    "{ unshare --net ip xfrm state add src 192.0.2.1 dst 192.0.2.2 proto esp spi 0x1 mode transport "
    "aead 'rfc4106(gcm(aes))' 0x0102030405060708090a0b0c0d0e0f1011121314 64 && "
    "{ ! command -v iptables || unshare --net iptables -w -A INPUT -m policy --dir in --pol ipsec -m bpf --bytecode '1,6 0 0 0' -j ACCEPT; }; "
    "} >/dev/null 2>&1"
)


def incompatible_engines(versions: Mapping[str, str]) -> str:
    """Explain why these engine versions, by node, cannot exchange encrypted traffic; empty if they can.

    Docker 29.0.0 to 29.2.0 derive ESP's security parameter index differently from all other versions (moby/moby issue
    51798).
    """
    affected = [name for name, version in versions.items() if (29,) <= version_of(version) <= (29, 2, 0)]
    if len(affected) in (0, len(versions)):
        return ""
    listed = ", ".join(f"{name}: {version}" for name, version in versions.items())
    return f"Docker 29.0.0 to 29.2.0 cannot exchange encrypted traffic with other versions ({listed})"
