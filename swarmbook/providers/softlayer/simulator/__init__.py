"""A local simulator of the SoftLayer API.

::

    cloud = Cloud(MemoryMachines(), faults=[Fault("lost-answer", "Virtual_Guest::createObject", times=1, seconds=2)])
    with Simulator(cloud) as simulator:
        simulator.xmlrpc        # http://127.0.0.1:PORT/xmlrpc/v3.1
        simulator.rest          # http://127.0.0.1:PORT/rest/v3.1

The responses are modelled on what the real client (SoftLayer 6.2.9) sends and reads, and on SLDN's pages about object
masks and object filters. They were never compared with the real service. Prices, IDs, addresses and most error
messages are invented, and contain REHEARSAL wherever a user may see them.
"""

from swarmbook.providers.softlayer.simulator.account import Account, AccountFile
from swarmbook.providers.softlayer.simulator.auth import USERNAME
from swarmbook.providers.softlayer.simulator.cloud import Cloud
from swarmbook.providers.softlayer.simulator.faults import Fault, ServiceError
from swarmbook.providers.softlayer.simulator.machines import Machines, MachineStatus, MemoryMachines
from swarmbook.providers.softlayer.simulator.server import Simulator

__all__ = [
    "USERNAME",
    "Account",
    "AccountFile",
    "Cloud",
    "Fault",
    "MachineStatus",
    "Machines",
    "MemoryMachines",
    "ServiceError",
    "Simulator",
]
