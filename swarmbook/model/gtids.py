"""MariaDB GTID lists."""

from __future__ import annotations

import re

_GTID = re.compile(r"([0-9]{1,10})-[0-9]{1,10}-([0-9]{1,19})")


def highest_seqno(gtids: str, domain: int) -> int:
    """Return the highest sequence number of a domain in a comma-separated GTID list, or 0 if there is none.

    Example:
        >>> highest_seqno("7-7-12,9-9-1", 7), highest_seqno("7-7-12", 8)
        (12, 0)
    """
    return max((int(count) for gtid_domain, count in _GTID.findall(gtids) if int(gtid_domain) == domain), default=0)


def gtid_source(gtids: str, domain: int) -> str:
    """Return the domain and the server with which a cluster numbers its own transactions.

    The server equals the domain, unless binary logging was turned on while the cluster was running.

    Example:
        >>> gtid_source("7-1-12,9-9-3", 7), gtid_source("", 7)
        ('7-1', '7-7')
    """
    sources = (match[0].rpartition("-")[0] for match in _GTID.finditer(gtids) if int(match[1]) == domain)
    return next(sources, f"{domain}-{domain}")


def replicated_gtids(gtids: str, source: str) -> str:
    """Return the highest GTID of each domain that a cluster has replicated from another cluster.

    A member's local writes also use a separate domain. They are recognized by this cluster's own server ID, and
    excluded.

    Example:
        >>> replicated_gtids("7-7-12,9-9-1,100001-7-3,9-9-4", "7-7")
        '9-9-4'

    Args:
        gtids: A comma-separated GTID list.
        source: The domain and server ID of the cluster's own transactions.
    """
    domain, _, server = source.partition("-")
    matches = sorted(_GTID.finditer(gtids), key=lambda each: int(each[2]))
    highest = {match[1]: match[0] for match in matches if match[1] != domain and match[0].split("-")[1] != server}
    return ",".join(sorted(highest.values()))


def gtids_ahead_of(gtids: str, known: str) -> str:
    """Return the GTIDs in ``gtids`` that are ahead of the position ``known``.

    Example:
        >>> gtids_ahead_of("8-8-2,9-9-4", "8-8-2,9-9-3")
        '9-9-4'
    """
    return ",".join(match[0] for match in _GTID.finditer(gtids) if int(match[2]) > highest_seqno(known, int(match[1])))
