# A lab cluster: three Debian 13 machines that run as containers on this computer.
# To list all parameters with their defaults: swarmbook params
cluster: lab
provider: lab

# To add a machine, add its name and run again.
nodes: [sw1, sw2, sw3]
lab_base_image: debian:trixie-slim
lab_disk_gb: 10

# The first swarm_managers nodes are managers. The others are workers.
swarm_managers: 3
datacenter: lab1
instance_type: lab

# The overlay network that connects the Galera members.
overlay_network: backend
overlay_subnet: 10.200.0.0/24

# Every node forwards these ports to the writer and to the readers. Applications connect here.
endpoint_writer_port: 3307
endpoint_reader_port: 3308

# mariadb_port publishes each member on its node, for a standby. Set it to 0 to publish no port.
mariadb_cluster_name: galera
mariadb_port: 3306
mariadb_database: app
mariadb_user: app
mariadb_password: generate
