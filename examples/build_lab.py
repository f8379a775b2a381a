"""Build, verify, query and remove a separate lab. Run this script in your project directory."""

from swarmbook import consul, galera, load_params, open_book, provision, swarm
from swarmbook.phases import endpoint, scheduled_backups

MACHINES = (provision.key, provision.machines, provision.install_packages, provision.prepare_disks)
SWARM = (swarm.configure_firewall, swarm.configure_engines, swarm.build, consul.deploy)
DATABASE = (swarm.create_overlay, swarm.anchor_overlay, galera.bootstrap, galera.accounts)
ENDPOINT = (endpoint.deploy, endpoint.elect)
CHECKS = (swarm.check_nodes, consul.check_agents, galera.check_members, galera.check_replication)

# confirm=CANCEL allows the last step to delete this lab and its data.
params = load_params("params/lab.yaml", given=["cluster=build-lab-example", "provider=lab", "confirm=CANCEL"])
with open_book(params) as book:
    try:
        for step in (*MACHINES, *SWARM, *DATABASE, *ENDPOINT, *CHECKS, scheduled_backups.deploy):
            print(step(book).summary())  # a step raises an error if one of its checks fails
        print(swarm.services(book))
        print(galera.members(book))
        print("Consul leader:", consul.leader(book))
        print("Galera writer:", galera.writer(book))
        print(book.sql("SELECT VERSION()"))
    finally:
        provision.cancel(book)
