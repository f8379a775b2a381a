"""Record the calls of a cloud's API as the equivalent commands of its command-line tool."""

from swarmbook.model.command import Excerpt, Via
from swarmbook.model.transcript import Request


def cloud_request(command: str, *, read_only: bool = False) -> Request:
    """Describe a call for :meth:`Transcript.sending`. The record keeps no response."""
    return Request("here", command, Via.CLOUD, read_only=read_only, quiet=True, excerpts=[Excerpt(command)])
