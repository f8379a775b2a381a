# A cluster on three Debian 13 hosts that you already have. swarmbook does not create or delete the hosts.
# To list all parameters with their defaults: swarmbook params
#
# The addresses below belong to test hosts on this computer. To create them: swarmbook lab-hosts params/generic.yaml
# The test hosts are reachable only over SSH, as the sudo user `deploy`. Replace them with your own hosts.
cluster: own
provider: generic

# NAME=[USER@]ADDRESS[:PORT]. A name need not be the host's hostname.
nodes: [sw1, sw2, sw3]
hosts:
  - sw1=deploy@127.0.0.1:2201
  - sw2=deploy@127.0.0.1:2202
  - sw3=deploy@127.0.0.1:2203

# The private SSH key, relative to the project directory. swarmbook copies the key into the cluster directory.
ssh_key_file: hosts/id_ed25519

# Addresses for traffic between the hosts, such as [sw1=10.0.0.11, ...]. Empty: detect them.
private_addresses: []

# An optional jump host: [USER@]ADDRESS[:PORT].
ssh_jump: ""

# The second disk, which must be empty. Remove this line to use the only empty disk, or else the system disk.
docker_disk: /dev/disk/by-id/lab-second-disk

swarm_managers: 3
datacenter: own1
instance_type: own

mariadb_cluster_name: galera
mariadb_password: generate

# To list what else production requires: swarmbook verify params/generic.yaml --production

# Send the scheduled backups outside the cluster. This requires an append-only repository; see docs/backup.md#scheduled-backups.
# with_backups: true
# backup_repository: sftp:backup@nas.example:/srv/restic/prod
# backup_node_repository: rest:https://nas.example:8000/prod/
# backup_node_login: file:~/secrets/prod-nodes

# Alerts by email, and a heartbeat for an outside service; see docs/monitoring.md.
# alert_email: [ops@example.com]
# alert_smtp: mail.example.com:587
# alert_heartbeat: env:HEARTBEAT_URL
