"""Verify the most common kind of SSH signature without starting ssh-keygen. The format is in OpenSSH's PROTOCOL.sshsig."""

import base64
import hashlib

from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PublicKey

_MAGIC = b"SSHSIG"
_VERSION = b"\0\0\0\1"
_KEY_TYPE = b"ssh-ed25519"
_KEY_BYTES = 32
_SIGNATURE_BYTES = 64


def _strings(*values: bytes) -> bytes:
    return b"".join(len(value).to_bytes(4, "big") + value for value in values)


_KEY_OFFSET = len(_MAGIC + _VERSION + _strings(_strings(_KEY_TYPE, b"")))


def ed25519_signer(message: bytes, blob: bytes, namespace: str) -> str:
    """Return the public key that made a decoded signature of a message.

    The result is empty unless the signature is valid, and is exactly what ssh-keygen writes for an Ed25519 key.
    """
    key = blob[_KEY_OFFSET : _KEY_OFFSET + _KEY_BYTES]
    signature = blob[-_SIGNATURE_BYTES:]
    public = _strings(_KEY_TYPE, key)
    header = _strings(namespace.encode(), b"", b"sha512")
    if blob != _MAGIC + _VERSION + _strings(public) + header + _strings(_strings(_KEY_TYPE, signature)):
        return ""
    signed = _MAGIC + header + _strings(hashlib.sha512(message).digest())
    try:
        Ed25519PublicKey.from_public_bytes(key).verify(signature, signed)
    except InvalidSignature:
        return ""
    return f"{_KEY_TYPE.decode()} {base64.b64encode(public).decode()}"
