"""Put on PYTHONPATH for `rocrate-validator`: serves its JSON-LD contexts from the folder that CRATE_CONTEXTS names.

Any other address is refused, so the result does not depend on the network.
"""

import os
from io import BytesIO
from pathlib import Path
from typing import Any

import requests
from urllib3 import HTTPResponse

CONTEXTS = Path(os.environ["CRATE_CONTEXTS"])
KNOWN = {
    "https://w3id.org/ro/crate/1.1/context": "context-1.1.jsonld",
    "https://w3id.org/ro/terms/workflow-run/context": "context-workflow-run.jsonld",
}


def send(self: Any, request: requests.PreparedRequest, **_: Any) -> requests.Response:
    if request.url not in KNOWN:
        raise requests.ConnectionError(f"no network here, and no file for {request.url}")
    body = BytesIO((CONTEXTS / KNOWN[request.url]).read_bytes())
    headers = {"Content-Type": "application/ld+json"}
    return self.build_response(request, HTTPResponse(body, headers, 200, preload_content=False))  # type: ignore[no-any-return]


requests.adapters.HTTPAdapter.send = send
