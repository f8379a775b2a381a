# The hosts that your runbooks work on. To import an inventory instead: swarmbook hosts --from FILE --out params/web.yaml
cluster: servers  # the runs are recorded in runs/servers

hosts:
  # - deploy@web1.example.com
  # - db=deploy@192.0.2.12:2222

# By default, swarmbook uses your SSH configuration, agent and keys.
# ssh_key_file: ~/.ssh/deploy_ed25519
# ssh_jump: deploy@bastion.example.com
