# A cluster on three Debian 13 hosts that you already have. swarmbook does not create or delete the hosts.
# To list all parameters with their defaults: swarmbook params
#
# The addresses below belong to test hosts on this computer. To create them: swarmbook lab-hosts params/generic.yaml
# The test hosts are reachable only over SSH, as the sudo user `deploy`. Replace them with your own hosts.
cluster: own
provider: generic

# NAME=[USER@]ADDRESS[:PORT]. Each name must match the host's hostname (hostnamectl).
nodes: [sw1, sw2, sw3]
hosts:
  - sw1=deploy@127.0.0.1:2201
  - sw2=deploy@127.0.0.1:2202
  - sw3=deploy@127.0.0.1:2203

# The private SSH key, relative to the project folder. swarmbook copies the key into the cluster's folder.
ssh_key_file: hosts/id_ed25519

# Addresses for traffic between the hosts, such as [sw1=10.0.0.11, ...]. Empty: detect them.
private_addresses: []

# An optional jump host: [USER@]ADDRESS[:PORT].
ssh_jump: ""

# The second disk, which must be empty.
docker_disk: /dev/disk/by-id/lab-second-disk

swarm_managers: 3
datacenter: own1
instance_type: own

mariadb_cluster_name: galera
mariadb_password: generate

# The production profile. To list what else production requires: swarmbook verify PARAMS --production
with_endpoint: true
mariadb_binlog_days: 7
with_watch: true
mariadb_sizing: auto
