"""Read HTTP responses with limits on size and time.

``requests`` reads a response to its end, and its timeout applies only between reads. A server that sends an occasional
byte could therefore block the caller forever.
"""

import time
from typing import Any

lazy import requests

#: The maximum response size in bytes. The largest legitimate response lists 100 nodes with their services, and is less
#: than a tenth of this size.
MAX_RESPONSE_BYTES = 16 << 20
_TOTAL_TIMEOUT_S = 120.0
_CHUNK_BYTES = 65536


def limit_responses(
    session: requests.Session, most: int = MAX_RESPONSE_BYTES, whole_s: float = _TOTAL_TIMEOUT_S
) -> None:
    """Limit the size and duration of a session's responses, and disable redirects.

    The limits do not apply to responses that the caller streams.

    Args:
        most: The maximum size of a response in bytes, after decompression.
        whole_s: The maximum time from its first byte to its last.
    """

    def read(response: requests.Response, **options: Any) -> None:
        if options.get("stream"):
            return
        deadline = time.monotonic() + whole_s
        body = bytearray()
        for chunk in response.iter_content(_CHUNK_BYTES):
            body += chunk
            if len(body) > most or time.monotonic() > deadline:
                response.close()
                excess = f"more than {most >> 20} MiB" if len(body) > most else f"still incomplete after {whole_s:g} s"
                raise requests.ConnectionError(f"the response exceeded a limit: {excess}")
        response._content = bytes(body)  # requests caches the body in this private attribute

    session.hooks["response"].append(read)
    session.max_redirects = 0  # follow no redirects, which could send the API token to another server
