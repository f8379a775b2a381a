"""Tell labs from real hosts by their parameters."""

from urllib.parse import urlsplit

from swarmbook.params.schema import Params

_LOOPBACK_HOSTS = ("127.0.0.1", "::1", "localhost")


def uses_lab_machines(params: Params) -> bool:
    """Tell whether the nodes are a lab's machines, or the guests of a cloud that is simulated on this computer.

    The hosts of ``provider: generic`` always count as real, because a loopback address may be a tunnel to a server.
    """
    if params.provider == "softlayer":
        return params.sl_endpoint == "rehearsal" or urlsplit(params.sl_endpoint).hostname in _LOOPBACK_HOSTS
    if params.provider == "ec2":
        return urlsplit(params.ec2_endpoint).hostname in _LOOPBACK_HOSTS
    return params.provider == "lab"
