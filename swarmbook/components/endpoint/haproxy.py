"""Generate HAProxy's configuration."""

import math

from swarmbook.components.galera.agents import AGENT_PORT
from swarmbook.params import Params

#: HAProxy gets three server slots per member, because a restarted member has a new address and needs a new slot before
#: its old slot is released. The total is rounded up to a multiple of this number, so that adding or removing members
#: rarely changes the configuration. A change replaces HAProxy, which closes every session.
_SLOT_MULTIPLE = 24

#: The interval between health checks. Two failed checks remove a member. The agent waits up to 400 ms before it reports
#: an unchanged status, so "timeout check" must be longer than that.
_CHECK_INTERVAL_MS = {"writer": 100, "reader": 250}
#: The interval between sites. HAProxy allows a check only one interval to connect.
_WAN_CHECK_INTERVAL_MS = 500

# The keywords are documented at https://docs.haproxy.org/3.0/configuration.html.
_CONFIG_TEMPLATE = """# The {role} of {cluster}: connections are passed on as they are, TLS included.
global
    log stdout format raw local0 notice
    maxconn 4000
    # Each node has its own HAProxy. Further threads would mostly wake each other, and wait for the lock of the Lua scripts.
    nbthread 1
    # For the watchdog, which restarts a hung HAProxy.
    stats socket 127.0.0.1:8405 level user
    # Unused server slots are scheduled too. Starting all checks together lets one wake-up serve them all.
    max-spread-checks 1
    lua-load /usr/local/share/swarmbook/cut.lua
    lua-load /usr/local/share/swarmbook/hold.lua
    lua-load /usr/local/share/swarmbook/keep.lua
    # On a stop, let short sessions finish. Pooled connections never close, and the node accepts no new connections meanwhile.
    hard-stop-after 2s

defaults
    mode tcp
    log global
    option dontlog-normal
    # A pooled connection may be idle for as long as the server allows, eight hours; a peer that is gone is found by keepalives.
    timeout client 9h
    timeout server 9h
    option clitcpka
    option srvtcpka
    timeout connect 500ms
    timeout check {check_timeout}ms
    retries 3
    option redispatch 1

# Docker's DNS resolves one name to all members. A restarted member has a new address.
resolvers engine
    nameserver engine 127.0.0.11:53
    # One response holds the addresses of all members.
    accepted_payload_size 8192
    resolve_retries 2
    timeout resolve 1s
    timeout retry 300ms
    hold valid 500ms
    # Keep checking an address that has left DNS, because a stopping member leaves DNS before it hands over.
    hold obsolete 2m
    hold nx 20d
    hold refused 20d
    hold timeout 20d
    hold other 20d

frontend health
    bind 127.0.0.1:8404
    mode http
    timeout client 2s
    monitor-uri /

frontend {role}
    bind :3306
    tcp-request inspect-delay 15s
    tcp-request content lua.hold members {wanted}
    default_backend members

backend members
    balance {balance}
    option httpchk
    # If the address now belongs to a member of another cluster, this header makes its agent fail the check.
    http-check send meth GET uri /{role} hdr X-Galera-Cluster {cluster}
    http-check disable-on-404
    default-server check port {port} inter {inter}ms fastinter 50ms downinter {inter}ms fall 2 rise 1
    server-template member {places} {cluster}:3306 resolvers engine init-addr none resolve-prefer ipv4
    # For keep.lua.
    server-template kept {kept} 127.0.0.1:3306 disabled
"""


def haproxy_cfg(params: Params, role: str) -> str:
    """Return the HAProxy configuration for the role ``writer`` or ``reader``."""
    wan = params.galera_network == "wan"
    slots = _SLOT_MULTIPLE * math.ceil(3 * len(params.members()) / _SLOT_MULTIPLE)
    return _CONFIG_TEMPLATE.format(
        role=role,
        cluster=params.mariadb_cluster_name,
        balance="leastconn" if role == "reader" else "first",
        port=AGENT_PORT,
        inter=_WAN_CHECK_INTERVAL_MS if wan else _CHECK_INTERVAL_MS[role],
        check_timeout=1500 if wan else 700,
        wanted="any" if role == "reader" else "one",
        places=slots,
        kept=slots // 3,
    )


def published_port(params: Params, role: str) -> int:
    """Return the port on which every node publishes a role, or 0 if it is not published."""
    return {"writer": params.endpoint_writer_port, "reader": params.endpoint_reader_port}[role]
