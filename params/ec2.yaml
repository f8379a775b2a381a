# A cluster on three Debian 13 instances in Amazon EC2. The instances cost money.
# First, in the environment that already has swarmbook, run: pip install apache-libcloud
# Set your credentials in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or in ~/.aws/credentials (aws configure).
# To list all parameters with their defaults: swarmbook params
cluster: aws
provider: ec2

nodes: [sw1, sw2, sw3]
ec2_region: eu-central-1
# Debian's current image. The cluster keeps that image for the nodes that you add or replace later.
ec2_image: debian-13
ec2_user: admin
# If an account on AWS's free plan refuses t3.medium, try c7i-flex.large.
ec2_type: t3.medium
ec2_os_disk: 20
ec2_docker_disk: 100

# Fill in this computer's public address (curl https://checkip.amazonaws.com). swarmbook creates a security group that
# admits SSH only from there, and all traffic between the instances.
# ec2_ssh_from: [203.0.113.7/32]

# By default, the instances are spread over the zones of the default VPC.
# To use your own network, list one subnet for each zone. Your own security groups can take the place of ec2_ssh_from.
# ec2_subnets: [subnet-0123456789abcdef0, subnet-0123456789abcdef1, subnet-0123456789abcdef2]
# ec2_security_groups: [sg-0123456789abcdef0]

# public: connect over the Internet. private: connect over a VPN into the VPC.
ec2_ssh_interface: public

swarm_managers: 3
datacenter: eu-central-1
instance_type: t3-medium

mariadb_cluster_name: galera
mariadb_password: generate

# To list what else production requires: swarmbook verify params/ec2.yaml --production

# Send the scheduled backups outside the cluster. This requires an append-only repository; see docs/backup.md#scheduled-backups.
# with_backups: true
# backup_repository: sftp:backup@nas.example:/srv/restic/prod
# backup_node_repository: rest:https://nas.example:8000/prod/
# backup_node_login: file:~/secrets/prod-nodes

# Alerts by email, and a heartbeat for an outside service; see docs/monitoring.md.
# alert_email: [ops@example.com]
# alert_smtp: mail.example.com:587
# alert_heartbeat: env:HEARTBEAT_URL
