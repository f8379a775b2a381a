# REHEARSAL of softlayer.yaml: simulates the cloud with lab machines on this computer. Nothing is ordered or charged.
# Written by: swarmbook rehearse softlayer.yaml. Only the next 3 lines differ from that file.
cluster: cloud-rehearsal
sl_endpoint: rehearsal
docker_source: system

# A cluster on three Ubuntu 24.04 instances in IBM Cloud Classic (SoftLayer). The instances cost money.
# Set your credentials in SL_USERNAME and SL_API_KEY, or in ~/.softlayer (slcli config setup).
# To list all parameters with their defaults: swarmbook params
provider: softlayer

nodes: [sw1, sw2, sw3]
sl_domain: example.com
sl_region: dal10
sl_cpu: 2
sl_memory: 4096
sl_billing: hourly
sl_os: UBUNTU_24_64
sl_os_disk: 25
sl_docker_disk: 100
sl_local_disk: true
sl_network_speed: 1000
sl_public_vlan: 0
sl_private_vlan: 0
sl_tags: []

# public: connect over the Internet. private: connect over the account's VPN, so no public port needs to be open.
sl_ssh_interface: public

swarm_managers: 3
datacenter: dal10
instance_type: vs

mariadb_cluster_name: galera
mariadb_password: generate

# To list what else production requires: swarmbook verify params/softlayer.yaml --production

# Send the scheduled backups outside the cluster. This requires an append-only repository; see docs/backup.md#scheduled-backups.
# with_backups: true
# backup_repository: sftp:backup@nas.example:/srv/restic/prod
# backup_node_repository: rest:https://nas.example:8000/prod/
# backup_node_login: file:~/secrets/prod-nodes

# Alerts by email, and a heartbeat for an outside service; see docs/monitoring.md.
# alert_email: [ops@example.com]
# alert_smtp: mail.example.com:587
# alert_heartbeat: env:HEARTBEAT_URL
