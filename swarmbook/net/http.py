"""Read HTTP responses with limits on size and time.

``requests`` reads an answer to its end, and its time limit counts silence only: who sends a byte now and then is read
for ever.
"""

from __future__ import annotations

import time
from typing import Any

import requests

#: Bytes of one answer. The longest of a healthy cluster, the list of 100 nodes and their services, is below a tenth of
#: it.
MOST = 16 << 20
_WHOLE_S = 120.0
_PIECE = 65536


def bound(session: requests.Session, most: int = MOST, whole_s: float = _WHOLE_S) -> None:
    """Limit the size and duration of a session's responses, and disable redirects.

    The limits do not apply to responses that the caller streams.

    Args:
        session: The one that asks.
        most: Bytes of an answer, as it is unpacked.
        whole_s: Seconds from its first byte to its last.
    """

    def read(response: requests.Response, **how: Any) -> None:
        if how.get("stream"):
            return
        until = time.monotonic() + whole_s
        body = bytearray()
        for piece in response.iter_content(_PIECE):
            body += piece
            if len(body) > most or time.monotonic() > until:
                response.close()
                much = f"more than {most >> 20} MiB" if len(body) > most else f"still incomplete after {whole_s:g} s"
                raise requests.ConnectionError(f"the response exceeded a limit: {much}")
        response._content = bytes(body)  # where requests itself puts what it has read

    session.hooks["response"].append(read)
    session.max_redirects = 0  # our token goes to the one that was asked, and to no other
