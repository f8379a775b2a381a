# The error catalogue. Error messages quote `means`, `swarmbook explain NAME` prints an entry, and tools/docs.py generates
# docs/troubleshooting.md from this file.
#   codes    error codes from swarmbook/base/codes.py
#   fix      omitted if every error with these codes gives the whole fix in its `next` line
#   foreign  regular expressions for the output of other programs; a match is treated as the entry's first code
#   test     the test that reproduces the failure

# -- before anything is touched ----------------------------------------------------------------------------------------

parameters-wrong:
  title: The parameter file has errors
  codes: [parameters-wrong]
  means: A name is unknown or duplicated, a value has the wrong type, or two values conflict. Nothing was changed.
  test: tests/live/test_no_lab.py::test_all_parameter_mistakes_are_reported_at_once

parameters-not-read:
  title: The parameter file cannot be read
  codes: [parameters-not-read]
  means: swarmbook stopped at this problem in its input, before it ran anything.
  test: tests/live/test_no_lab.py::test_a_missing_parameter_file_is_reported

book-not-here:
  title: The notebooks were not found
  codes: [book-not-here]
  means: swarmbook searches the current directory and its parents for a project directory, which contains `notebooks/` and `params/`. `SWARMBOOK_HOME` overrides the search.
  test: tests/live/test_no_lab.py::test_a_folder_without_notebooks_is_reported

manual-step:
  title: A runbook is waiting for a person
  codes: [manual-step]
  means: The step has instructions instead of a fix command, and its check does not pass yet.
  fix: |
    Follow the instructions for the listed hosts, and run the notebook again. If you ran a saved plan that has made changes, create a new plan first.
  test: tests/unit/book/test_short_steps.py::test_a_runbook_stops_at_a_manual_step_and_continues_on_the_next_run

notebook-invalid:
  title: A notebook that you wrote or edited is missing or contains a mistake
  codes: [notebook-invalid]
  means: swarmbook checks your notebook before it runs it. `verify` also fails if your edit would make it leave out a built-in check.
  test: tests/runbook/test_runbook_own_notebooks.py::test_a_mistake_in_a_notebook_is_reported_without_a_traceback

secret-not-there:
  title: A secret was not found
  codes: [secret-not-there]
  means: A parameter refers to `env:NAME` or `file:PATH`, but the variable or file is missing or empty. swarmbook cannot mask a secret that it cannot read, so it starts no run and collects no logs.
  test: tests/live/test_canaries.py::test_the_logs_command_is_refused_if_a_secret_to_mask_is_missing

secret-lost:
  title: A generated CA or secret is missing
  codes: [secret-lost]
  means: A generated file is missing from the cluster directory. swarmbook does not replace it automatically, because applications and running services still use the old value.
  fix: |
    Restore the file from a copy of `clusters/NAME/`, or import a recovery kit into a new project directory.

    If there is no copy, delete the file's line from `clusters/NAME/generated`. If the file belongs to a CA, also delete the CA's directory under `clusters/NAME/pki/`. Then run `swarmbook run PARAMS`, which generates and deploys a replacement. Expect an outage, and give your applications the new password or CA certificate.
  test: tests/unit/state/test_lost_files.py::test_a_lost_secret_is_not_replaced

secret-unfit:
  title: A secret is too weak or has the wrong format
  codes: [secret-unfit]
  means: The value is too short, too common, contains a line break, or is not a valid Consul key or token. Words that swarmbook prints, such as `galera` or a node name, are also refused, because the surrounding text would reveal the masked word. Nothing was changed.
  test: tests/live/test_no_lab.py::test_an_unsuitable_database_password_is_refused_without_being_printed

init-scripts-not-there:
  title: The directory of initialization scripts does not exist
  codes: [init-scripts-not-there]
  means: "`mariadb_init_scripts` must name a directory on the control host. Paths are relative to the current directory."
  test: tests/live/test_no_lab.py::test_a_missing_init_script_folder_is_reported

init-scripts-refused:
  title: An initialization script cannot be loaded
  codes: [init-scripts-refused]
  means: The scripts in `mariadb_init_scripts` run only once, when the cluster is bootstrapped. An unreadable or unsupported file in that directory therefore stops the bootstrap.
  fix: |
    Unpack archives, give SQL files the extension `.sql`, and move unrelated files out of the directory. A helper file may stay if an SQL script reads it with `source FILE`, or a `.sh` script mentions its name.
  test: tests/live/test_no_lab.py::test_init_scripts_that_cannot_be_loaded_are_refused

settings-refused:
  title: A MariaDB setting is invalid or not allowed
  codes: [settings-refused]
  means: MariaDB does not accept a setting from `mariadb_settings` or another parameter, or the setting would weaken clustering, durability or access control. Settings are tested first, so no member was changed.
  test: tests/live/test_book.py::test_custom_settings_are_validated_and_then_rolled_out

change-put-back:
  title: A member failed to start after a change
  codes: [change-put-back]
  means: The new image is broken, or a new setting such as `innodb_page_size` does not match the existing data. The member was rolled back and is running again. The remaining members were not changed.
  test: tests/live/test_book.py::test_a_setting_that_prevents_startup_is_rolled_back

no-downgrade:
  title: MariaDB cannot be downgraded
  codes: [no-downgrade]
  means: The data was written by a newer MariaDB series than `mariadb_version`. An older server would fail to start or corrupt the data. No member was changed.
  test: tests/live/test_upgrade.py::test_a_downgrade_is_refused

not-confirmed:
  title: A costly or destructive change was not confirmed
  codes: [not-confirmed]
  means: The confirmation word was wrong, or there was no terminal to prompt on.
  test: tests/live/test_book.py::test_destructive_commands_require_confirmation

record-not-believed:
  title: A plan or run record is not trusted
  codes: [record-not-vouched, record-unsigned, record-foreign-key, record-changed, record-replayed, record-of-another-cluster]
  means: Plan files and run records contain parameters that are applied to the nodes as root. swarmbook accepts such a file only if it has a trusted signature, was written by a run on this computer, or matches the checksum (digest) that you pass. Nothing was changed.
  fix: |
    To apply a plan, review it and pass `--approve DIGEST`. For an unsigned, non-destructive plan of built-in notebooks, `swarmbook run PARAMS --plan FILE` is enough.

    To resume your own run, use `swarmbook run PARAMS --resume RUN`.

    For someone else's run, check the signer with `swarmbook audit RUN`. If you trust the signer, add their public key to your SSH allowed signers file (see `docs/records.md`).
  test: tests/live/test_no_lab.py::test_an_unsigned_plan_is_refused

approved-another-plan:
  title: The approval is for a different plan
  codes: [approved-another-plan]
  means: Usually the parameters or the cluster changed after the plan was approved. In an audit, the named file was edited during the run.
  fix: |
    Repeat your `swarmbook plan` command, review the plan, and pass its checksum to `--approve`.
  test: tests/live/test_build_failures.py::test_a_rebuild_follows_an_approved_plan

approval-missing:
  title: The run was not approved by a second person
  codes: [approval-missing]
  means: The run's plan has no signature from a trusted person other than the operator.
  fix: |
    A finished run cannot be approved afterwards. For future runs, have a colleague run `swarmbook approve plan.json --signing-key KEY`, as `docs/plans.md` describes.
  test: tests/runbook/test_runbook_own_notebooks.py::test_a_second_person_approves_a_destructive_plan

approval-spent:
  title: The approval has expired or was already used
  codes: [approval-spent]
  means: One successful run uses an approval up, unless the approver gave `--repeat`. With `--once`, a failed run does too. `--expires` limits the time.
  fix: |
    Check the earlier runs with `swarmbook history`. To run the plan again, have the approver repeat `swarmbook approve plan.json --signing-key KEY`.
  test: tests/runbook/test_runbook_approvals.py::test_an_approval_for_one_run_is_refused_the_second_time

plan-no-longer-holds:
  title: The cluster changed after the plan was created
  codes: [plan-mismatch]
  means: The run stopped before making a change that is not in the plan. This also happens on an unchanged cluster if the `want` method of your own step uses the time or random values.
  test: tests/live/test_book.py::test_drift_invalidates_a_saved_plan_and_is_repaired_by_a_resume

cluster-not-there:
  title: The cluster does not exist
  codes: [cluster-not-there]
  means: This project's `clusters/` directory has no such cluster.
  test: tests/live/test_no_lab.py::test_commands_without_a_cluster_suggest_run

out-of-order:
  title: An earlier notebook must run first
  codes: [out-of-order]
  means: Each notebook depends on the earlier ones.
  test: tests/live/test_no_lab.py::test_a_notebook_that_needs_machines_suggests_notebook_01

mount-point-taken:
  title: Another file system is mounted at /var/lib/docker
  codes: [mount-point-taken]
  means: A file system that swarmbook did not create is mounted at `/var/lib/docker`, or is listed for that path in `/etc/fstab`. swarmbook does not mount over it or edit your fstab entries.
  test: tests/live/test_attacks.py::test_existing_mounts_and_swarms_are_refused_and_left_unchanged

engine-in-a-swarm:
  title: A host already belongs to another swarm
  codes: [engine-in-a-swarm]
  means: swarmbook did not create this host's swarm.
  test: tests/live/test_attacks.py::test_existing_mounts_and_swarms_are_refused_and_left_unchanged

swarm-locked:
  title: A swarm manager is locked
  codes: [swarm-locked]
  means: With autolock enabled, a manager requires the unlock key every time Docker starts. Notebook 03 uses the key in the cluster directory.
  test: tests/live/test_attacks.py::test_destroy_removes_only_what_swarmbook_created

cluster-still-there:
  title: The cluster is still installed on your hosts
  codes: [cluster-still-there]
  means: On your own hosts, `swarmbook cancel` uninstalls nothing. It would delete your copy of the cluster's keys and inventory while the cluster keeps running.
  test: tests/live/test_generic.py::test_cancel_refuses_while_the_cluster_is_installed

somebody-works-on-it:
  title: Another run has locked the cluster
  codes: [lock-held]
  means: Only one run at a time can change a cluster. The lock is released when that run's process exits, even after a crash. If the run is on another computer, the lock expires 90 seconds after that computer loses contact with the cluster.
  test: tests/live/test_book.py::test_a_second_run_changes_nothing_and_locks_out_other_runs

node-unknown:
  title: The node name is unknown
  codes: [node-unknown]
  means: The cluster has no node with that name, or the command requires a node that runs a Galera member.
  test: tests/live/test_book.py::test_ls_ssh_and_scp_reach_the_nodes

node-taken-out:
  title: A node was removed from the parameters but is still in the cluster
  codes: [node-taken-out]
  means: You deleted a name from `nodes` or `galera_nodes`, but this command cannot remove nodes or members.
  test: tests/live/test_scale.py::test_a_node_removed_from_the_parameters_is_reported

gate-closed:
  title: A rolling change stopped at a health check
  codes: [gate-closed]
  means: Before each node is changed, all nodes and services must be ready, all members must be Synced without flow control, and the swarm managers and Consul servers must be healthy. Every member's agent must also respond, and report no lag, stalled commits or fault such as a full disk. These conditions were not met within `wait_timeout`. The next node was not changed.
  fix: |
    Fix the problem that `swarmbook status PARAMS` shows. Then repeat the command, which resumes where it stopped.
  test: tests/live/test_rolling.py::test_a_failed_health_check_stops_the_roll_and_a_rerun_continues_it

nobody-serves:
  title: All members are down
  codes: [nobody-serves]
  means: swarmbook did not bootstrap the cluster, because starting from the wrong member's data would lose transactions.
  fix: |
    Start all machines (in a lab, with `swarmbook run PARAMS --only 01`). If the cluster does not then resume (`swarmbook status PARAMS`), run `swarmbook recover PARAMS` to bootstrap from the most advanced member. If no member has any data, check that the data disks are mounted.
  test: tests/live/test_recovery.py::test_a_killed_recover_command_can_be_run_again_and_loses_no_data

recovery-undecided:
  title: Recovery cannot safely choose a member to bootstrap from
  codes: [recovery-undecided]
  means: To recover without loss, every member must report its position (cluster UUID and seqno). Recovery also stops if the members have diverged, or if Galera marked the newest data as unsafe, for example after a crash during a schema change.
  fix: |
    Start any members that are down. If a member is permanently lost, choose a member as `docs/recovery.md` describes.

    If a member cannot report its position, a power failure may have damaged its data. Check `docker logs` on its node. If the log shows a temporary problem, such as a lack of memory, kill the member's container. Its replacement reads the position again.
    If you choose a different member, the cluster continues without the commits that only this member has.
  test: tests/live/test_recovery.py::test_a_member_sets_aside_commits_that_a_forced_recovery_discarded

drill-needs-lab:
  title: Drills and challenges run only on lab clusters
  codes: [drill-needs-lab]
  means: "Drills and challenges kill members, cut network links and fill disks, so they require `provider: lab`. So does the failover in notebook 09. A challenge also requires exactly three members."
  fix: |
    Use a lab: `swarmbook drill params/lab.yaml`.
  test: tests/live/test_no_lab.py::test_a_drill_is_refused_outside_a_lab

rolling-under-way:
  title: An earlier rolling change has not finished
  codes: [rolling-under-way]
  means: Starting a different change now could take two nodes down at the same time.
  test: tests/live/test_rolling.py::test_a_failed_health_check_stops_the_roll_and_a_rerun_continues_it

operation-unfinished:
  title: An earlier command has not finished
  codes: [operation-unfinished]
  means: The nodes record a command that was interrupted or has failed. Another rotation, or the same plan again, would repeat a step that must run only once. `rotate all` is also refused while another rotation is between its two stages.
  fix: |
    Finish the earlier run with the command in the error. `swarmbook status PARAMS` shows who started it, and when.
  test: tests/unit/api/test_operation_tracker.py::test_another_rotation_is_refused_until_the_first_has_finished

directory-outdated:
  title: The cluster directory is outdated
  codes: [directory-outdated]
  means: Secrets or CAs were changed from another copy of `clusters/NAME/`. A run from this copy would install the old ones again. Nothing was changed.
  fix: |
    Get the directory from whoever changed the cluster last, or import their newest recovery kit into a new project directory.

    If the current directory is lost, run `swarmbook rotate PARAMS all --lost-directory`, as `docs/maintenance.md` describes.
  test: tests/unit/components/test_current_secrets.py::test_a_copy_from_before_a_rotation_is_refused

secret-revoked:
  title: The cluster has revoked this value of a secret
  codes: [secret-revoked]
  means: A variable or file holds a value that the cluster used earlier, and that was then replaced. Nothing was changed.
  fix: |
    Put the current value into the variable or file, or choose a new value. A revoked value cannot be used again.

    If the value was replaced by mistake, and the application cannot get a new one, delete `/etc/swarmbook/state/secrets` on every node. The cluster then forgets all revocations, so make the next run from the current directory.
  test: tests/unit/components/test_current_secrets.py::test_a_supplied_password_can_change_but_not_change_back

members-not-synced:
  title: Not enough members are Synced
  codes: [members-not-synced]
  means: Scaling down requires all remaining members to be Synced. Replacing a node requires a Synced member on another node. A backup requires a Synced member other than the writer, unless the cluster has only one member.
  fix: |
    Check the members with `swarmbook status PARAMS`. To restart members that are down, run `swarmbook run PARAMS`. If you were scaling down, temporarily put the removed nodes back in PARAMS for that run.
  test: tests/live/test_scale.py::test_no_member_leaves_while_another_is_down

# -- machines ----------------------------------------------------------------------------------------------------------

engine-not-there:
  title: No Docker Engine is available on the control host
  codes: [engine-not-there]
  means: The control host needs Docker to build the images and to run lab machines. swarmbook connects to `DOCKER_HOST` if it is set, and otherwise uses the current Docker context. When run as root on Debian or Ubuntu, swarmbook installs and starts Docker itself.
  fix: |
    Start Docker. To select the local engine, run `unset DOCKER_HOST DOCKER_CONTEXT` and `docker context use default`. Check your access with `docker info`.
  test: tests/live/test_no_lab.py::test_an_unreachable_engine_is_reported

lab-of-another-folder:
  title: A lab with this name belongs to another project directory
  codes: [lab-of-another-folder]
  means: Two project directories on this computer use the same cluster name.
  test: tests/live/test_build_failures.py::test_a_lab_owned_by_another_project_folder_is_refused

host-unreachable:
  title: A node is unreachable over SSH
  codes: [host-unreachable]
  means: The machine is off or still booting, or a firewall blocks the connection.
  fix: |
    Check all nodes with `swarmbook status PARAMS`. To start stopped lab or cloud machines, run `swarmbook run PARAMS --only 01`.
  test: tests/live/test_build_failures.py::test_a_stopped_machine_is_reported_and_started_again

host-off:
  title: One of your hosts has stopped responding
  codes: [host-off]
  means: swarmbook cannot power on your own hosts.
  fix: |
    Start the host.
  test: tests/live/test_generic.py::test_the_provider_waits_for_a_stopped_host_and_does_not_start_it

host-key-changed:
  title: A node's SSH host key has changed
  codes: [host-key-changed]
  means: Either the machine was reinstalled, or a different machine now has its address. Nothing was sent to it.
  fix: |
    Find out why the key changed. If you reinstalled the machine, remove the old key with the `ssh-keygen -R` command shown in the error. Then run `swarmbook run PARAMS --only 01`.
  test: tests/live/test_build_failures.py::test_a_changed_host_key_is_refused_and_pinned_again_by_phase_01

login-refused:
  title: A node rejects the SSH key
  codes: [login-refused]
  means: The public key is missing from the user's `authorized_keys`, the key in the cluster directory was replaced, or sshd does not allow this user to log in.
  fix: |
    Install the public key with the `ssh-copy-id` command shown in the error, or restore the original key file. In a lab, `swarmbook run PARAMS --only 01` reinstalls the key.

    If the key is installed but still rejected, run `journalctl -u ssh -u sshd -n 20` on the node's console. Common causes are:

    - `AllowUsers`, `DenyUsers`, `AllowGroups` or `PermitRootLogin no` in `sshd_config`
    - a `from=` restriction on the key
    - a home directory that other users can write to
    - a locked account (`passwd -S USER`) or an expired account (`chage -l USER`)
  test: tests/live/test_build_failures.py::test_a_replaced_ssh_key_is_refused_and_installed_by_phase_01

ssh-agent-lacks-key:
  title: The SSH agent is unavailable or does not have the key
  codes: [ssh-agent-lacks-key]
  means: The `ssh_agent` does not respond, or the key is not loaded. Nothing was changed.
  fix: |
    Compare the fingerprints from `ssh-add -l` with those in the error. Load a key with `ssh-add FILE`, or start an agent with `eval "$(ssh-agent)" && ssh-add`. Under cron or sudo, set `ssh_agent` to the path of the agent's socket.
  test: tests/live/test_generic.py::test_hosts_from_an_ssh_config_work_with_a_key_in_an_agent

ssh-config-unclear:
  title: A host cannot be resolved from the SSH configuration
  codes: [ssh-config-unclear]
  means: "The file set in `ssh_config` has no address for the host, or uses an unsupported feature: `Match exec`, a `ProxyCommand` other than `ssh -W`, or a token that is expanded at connection time. Nothing was changed."
  fix: |
    Print the effective settings with `ssh -G -F FILE HOST`. Copy `HostName`, `User`, `Port`, `IdentityFile` and `ProxyJump` into a `Host HOST` block above the reported line. Alternatively, put the address in `hosts`.
  test: tests/live/test_generic.py::test_hosts_from_an_ssh_config_work_with_a_key_in_an_agent

login-runs-nothing:
  title: SSH connects but cannot run commands
  codes: [login-runs-nothing]
  means: The account or its password has expired, the user has no login shell, a forced command is configured, or client and server have no algorithm in common. Cloud images often block root logins with a forced command.
  fix: |
    Set a different user in `hosts`, or repair the account: set a shell (`chsh -s /bin/sh USER`), renew the password, or remove the expiry date (`chage -E -1 USER`). For a forced command, look for `command="..."` in `authorized_keys` and `ForceCommand` in `sshd_config`.
  test: tests/live/test_generic.py::test_logins_that_cannot_run_commands_are_diagnosed

login-not-yet:
  title: A node is not accepting logins yet
  codes: [login-not-yet]
  means: While a machine boots or shuts down, `pam_nologin` rejects all users except root. The SSH server also drops connections while it starts, or after too many attempts (`MaxStartups`, `PerSourcePenalties`).
  fix: |
    Run the command again. If the error persists, open the node's console and check `journalctl -u ssh -u sshd`. Remove `/run/nologin` or `/etc/nologin` if either was left behind.
  test: tests/live/test_generic.py::test_logins_that_cannot_run_commands_are_diagnosed

forwarding-refused:
  title: A node does not allow SSH port forwarding
  codes: [forwarding-refused]
  means: swarmbook uses port forwarding to reach Docker, Consul and nodes behind a jump host. Forwarding is blocked in `sshd_config` (`AllowTcpForwarding no`, `DisableForwarding yes`, `PermitOpen`) or in `authorized_keys` (`restrict`, `no-port-forwarding`).
  fix: |
    On the node, check the effective settings with `sshd -T | grep -iE 'forwarding|permitopen'`. Remove the restriction, set `AllowTcpForwarding local`, and run `systemctl reload ssh`.
  test: tests/live/test_generic.py::test_logins_that_cannot_run_commands_are_diagnosed

key-gone:
  title: The cluster's SSH key is missing
  codes: [key-gone]
  means: The private key file was moved or deleted.
  fix: |
    Restore the key file from a copy, or from a recovery kit (`swarmbook export-kit`). As a last resort, delete the cluster and all its data with `swarmbook cancel PARAMS`, and build a new cluster.
  test: tests/live/test_build_failures.py::test_a_missing_ssh_key_is_reported

sudo-asks:
  title: The SSH user does not have passwordless sudo
  codes: [sudo-asks]
  means: swarmbook needs root privileges to configure disks and services, and it cannot enter a sudo password.
  fix: |
    Use `visudo -f /etc/sudoers.d/USER` to add the line `USER ALL=(ALL) NOPASSWD: ALL`. Alternatively, log in as root.
  test: tests/live/test_generic.py::test_host_problems_are_reported_before_anything_is_changed

starts-yet:
  title: A machine has not finished its first boot
  codes: [starts-yet]
  means: cloud-init did not finish within `wait_timeout` seconds.
  test: tests/live/test_preflight.py::test_the_preflight_waits_for_the_first_boot_to_finish

packages-locked:
  title: The package manager is locked by another process
  codes: [packages-locked]
  foreign: ['Could not get lock', 'Unable to (lock|acquire) (the )?(dpkg|directory|the administration)', 'is another process using it']
  means: On a new machine, unattended-upgrades often holds the apt or dpkg lock for a few minutes. swarmbook waits up to `wait_timeout` on a node, and up to ten minutes on the control host.
  fix: |
    Wait for the process named in the error, or increase `wait_timeout`. Do not delete the lock files.
  test: tests/live/test_preflight.py::test_the_preflight_waits_for_a_busy_package_manager

inventory-not-read:
  title: The cluster's inventory cannot be read
  codes: [inventory-not-read]
  means: "`cluster.json` was edited, truncated, or written by a newer version of swarmbook. Without it, swarmbook cannot identify the cluster's machines."
  test: tests/live/test_build_failures.py::test_an_unreadable_inventory_is_refused_and_left_unchanged

provider-says-no:
  title: The cloud provider rejected a request
  codes: [provider-says-no]
  means: Common causes are an exceeded quota, an option that is not available to your account, or missing permissions.
  test: tests/live/test_rehearsal.py::test_a_refused_request_shows_the_error_message_from_softlayer

security-group-closed:
  title: The security groups would block the cluster
  codes: [security-group-closed]
  means: The EC2 security groups do not admit SSH from the control host, or the cluster's traffic between the nodes. Nothing was ordered.
  test: tests/live/test_cloud_samples.py::test_the_ec2_sample_builds_and_cancels_a_single_node_cluster

fallback-used:
  title: A fallback was used
  codes: [fallback-used]
  means: This is a warning. The default Consul could not be downloaded, or a lab machine could not get a second disk. The cluster works.
  fix: |
    For Consul, check the proxy variables and `SSL_CERT_FILE`, and build a new cluster with `consul_source: hashicorp`.
    For the disk, run `sudo modprobe -a loop btrfs`, and create the lab again.
  test: tests/live/test_plain_volume.py::test_a_lab_without_loop_devices_uses_a_plain_volume

engine-loses-names:
  title: This Docker version can lose service names
  codes: [engine-loses-names]
  means: This is a warning. With Docker 29.0 to 29.7, the names of a node's services can stop resolving on the other nodes after a network outage of 10 to 30 seconds. The names do not return by themselves.
  fix: |
    Install Docker 29.8 or later. For a node without Docker, set `docker_source: docker`; swarmbook never replaces an installed engine.
    On an existing Ubuntu node, take a backup, run `apt-get remove docker.io`, and [install `docker-ce`](https://docs.docker.com/engine/install/ubuntu/). This replacement has not been tested. **Never purge `docker.io`, even later: that deletes `/var/lib/docker`, which holds the database.**
    If the overlay is encrypted and the nodes run 29.2.0 or earlier, upgrade all nodes together, during planned downtime and before you add a node. Otherwise upgrade one node at a time.
  test: tests/unit/phases/provision/test_preflight.py::test_an_engine_that_loses_service_names_gets_a_warning

name-lost:
  title: A member's name does not resolve
  codes: [name-lost]
  means: A member serves, but its name does not resolve on another node. A member's node reports this after 30 seconds. Docker 29.0 to 29.7 can cause this. Prometheus may report the member as down, and a member that starts may not find it.
  fix: |
    On a manager, run `docker service update --force SERVICE` for each service that `swarmbook status PARAMS` names, in that order. This restarts the member, so wait until it is Synced before you restart another member. A member whose node resolves no other member waits until you restart one of those.
    Until then, a running endpoint keeps the member, and closes its sessions once after two minutes. An endpoint cannot find the member if it starts later, or if the member was unreachable at the end of those two minutes.
    The same command restores the names of any other service.
    If `status` shows "names not checked", the lookup on that node failed. It runs in the idle container that attaches the node to the overlay, so check `docker service ps NETWORK-overlay_anchor`.
  test: tests/live/test_lost_names.py::test_a_lost_name_is_reported_and_the_endpoint_keeps_its_writer

image-self-test-failed:
  title: The Consul image failed its self-test
  codes: [image-self-test-failed]
  means: This Consul release rejected swarmbook's configuration, or gave an unexpected response to the request that the error names. The image was not deployed.
  test: tests/live/test_image_self_tests.py::test_an_unexpected_consul_response_stops_the_run_before_ordering

clocks-differ:
  title: A node's clock is wrong
  codes: [clocks-differ]
  means: The clock differs too much from that of another node or the control host. A node whose clock is behind rejects new TLS certificates as not yet valid, and log timestamps cannot be compared.
  test: tests/live/test_preflight.py::test_clock_skew_is_reported

port-held:
  title: A required port is in use
  codes: [port-held]
  means: Another program is using the port, or an earlier cluster was not removed. Nothing was installed.
  test: tests/live/test_preflight.py::test_a_port_in_use_is_reported_with_its_owner

ports-closed:
  title: The nodes cannot reach each other
  codes: [ports-closed]
  means: A cluster port is blocked, usually by a host firewall, a security group or a wrong private address.
  fix: |
    Open the listed ports between the nodes, such as 2377/tcp, 7946/tcp, 7946/udp and 4789/udp. If an address is wrong, correct it in `private_addresses`.
  test: tests/live/test_preflight.py::test_closed_ports_are_reported

wall-taken-back:
  title: The firewall blocked required traffic and was rolled back
  codes: [wall-taken-back]
  means: The new rules blocked SSH or traffic between nodes, and were rolled back. If swarmbook cannot reach a node, that node rolls back its own rules within `wait_timeout` seconds.
  test: tests/live/test_attacks.py::test_a_firewall_that_blocks_ssh_is_rolled_back_automatically

packets-too-large:
  title: A network link drops full-size packets
  codes: [packets-too-large]
  means: The path MTU between two nodes is smaller than the MTU of their interfaces. Small packets get through, but a Galera state transfer would hang.
  fix: |
    Set the same MTU on all links between the nodes, and test with `swarmbook run PARAMS --only 06`. If the overlay does not exist yet, you can instead set `overlay_mtu` to the path MTU minus 50 bytes, or minus 76 for an encrypted overlay.
  test: tests/live/test_preflight.py::test_a_path_mtu_below_the_interface_mtu_is_reported

# -- disks and engines -------------------------------------------------------------------------------------------------

disk-not-empty:
  title: The second disk is not empty
  codes: [disk-not-empty]
  means: The disk has a partition table, file system or volume group that swarmbook did not create. No disk was changed on any node.
  test: tests/live/test_build_failures.py::test_a_disk_with_foreign_data_is_wiped_only_with_approval

engine-settings-not-read:
  title: Docker's daemon.json is not valid JSON
  codes: [engine-settings-not-read]
  means: swarmbook merges its settings into `/etc/docker/daemon.json`, but leaves an invalid file unchanged.
  test: tests/live/test_build_failures.py::test_an_invalid_daemon_json_is_refused_and_left_unchanged

engine-does-not-start:
  title: Docker fails to start on a node
  codes: [engine-does-not-start]
  means: Common causes are a setting that this Docker version does not support, a full disk, or a file system that is incompatible with the storage driver.
  test: tests/live/test_build_failures.py::test_an_engine_that_fails_to_start_is_reported_with_its_logs

engine-stopped:
  title: Docker is not running on a node
  codes: [engine-stopped]
  means: Docker was stopped or has crashed, so all of the node's services are down. The other nodes continue if they have quorum.
  fix: |
    Run `swarmbook run PARAMS --from 03` to start Docker and wait for the node's services. If Docker stops again, read its log with `swarmbook ssh NODE journalctl -u docker -n 50`.
  test: tests/live/test_notebook_commands.py::test_the_break_it_exercise_is_detected_and_repaired

engine-settings-rule-out:
  title: Docker's settings are incompatible with swarmbook
  codes: [engine-settings-rule-out]
  means: Docker uses `live-restore`, `cluster-store` or `userns-remap`, which prevent swarm mode or the cluster's services from running. This error also occurs if a dockerd command-line option duplicates a setting that swarmbook writes to `daemon.json`. Nothing was changed.
  test: tests/live/test_generic.py::test_an_existing_engine_is_restored_if_it_rejects_the_new_settings

images-do-not-fit:
  title: A node's disk is full
  codes: [disk-full, image-not-taken]
  foreign: ['no space left on device']
  means: Docker's file system, usually `/var/lib/docker`, is full or nearly full.
  fix: |
    Check the free space with `swarmbook ssh NODE df -h /var/lib/docker`. Free some space, for example with `docker image prune` on the node, or give the node a larger disk.
  test: tests/live/test_build_failures.py::test_a_full_disk_is_reported_for_the_affected_node

# -- swarm, Consul, network, members -----------------------------------------------------------------------------------

consul-port-taken:
  title: A port that Consul needs is in use
  codes: [consul-port-taken]
  means: The usual cause is a DNS server on port 53 or another Consul agent.
  test: tests/live/test_build_failures.py::test_a_consul_port_in_use_is_reported

subnet-taken:
  title: The overlay subnet is in use
  codes: [subnet-taken]
  foreign: ['pool overlaps with', 'networks have overlapping IPv[46]']
  means: The subnet overlaps a node's own network, or contains a route, gateway, name server or client network. Containers could not reach those addresses.
  fix: |
    Set `overlay_subnet` or `swarm_address_pool` to the free range that the error names. To list a node's routes, run `swarmbook ssh NODE ip route`.
  test: tests/live/test_build_failures.py::test_an_overlay_subnet_that_overlaps_the_node_network_is_refused

lab-port-taken:
  title: A lab machine's published port is in use
  codes: [lab-port-taken]
  foreign: ['port is already allocated', 'failed to bind (host )?port', 'Bind for [0-9.:]+ failed']
  means: A lab machine keeps its ports across restarts, so that its addresses stay valid. Another local program has taken one.
  fix: |
    Find the program with `ss -ltnp` and stop it. Alternatively, recreate the machine with `swarmbook replace PARAMS NODE`, which requires a Synced member on another node.
  test: tests/unit/providers/lab/test_machines.py::test_a_port_conflict_is_retried_only_for_random_ports

member-port-taken:
  title: A database port is in use
  codes: [member-port-taken]
  means: Another program on the node is listening on `mariadb_port`, `endpoint_writer_port` or `endpoint_reader_port`. The service was not started.
  test: tests/live/test_build_failures.py::test_a_database_port_in_use_is_reported_with_its_owner

founding-failed:
  title: The first member failed to bootstrap
  codes: [founding-failed]
  means: An initialization script failed, or MariaDB could not start with the given settings. The incomplete data was moved aside, and no Galera cluster was created.
  test: tests/live/test_canaries.py::test_secrets_appear_in_no_output_unless_masking_is_turned_off

member-down:
  title: A member is not running
  codes: [member-down]
  means: Docker Engine is stopped on the member's node, the node is drained, the member's service was scaled down, or MariaDB exits right after starting. The other members continue if they have quorum.
  fix: |
    Collect the member's log with `swarmbook logs PARAMS NODE`. Then run `swarmbook run PARAMS` to restart Docker and the member. This command does not overwrite the member's data with an empty database.
  test: tests/live/test_build_failures.py::test_a_stopped_member_is_reported_and_started_again

binlogs-purged:
  title: A member has purged binary logs to free its disk
  codes: [binlogs-purged]
  means: Less than a tenth of the disk (between 0.5 and 8 GiB) was free. The member purged its oldest logs, whether or not the archive and a standby had them. It reports this for an hour.
  fix: |
    Run `swarmbook backup PARAMS`, because a point-in-time restore cannot cross a gap in the archive. If a standby has stopped, seed it again, as `docs/standby.md` describes.

    Then enlarge the disk, delete data, or lower `mariadb_binlog_days`. With scheduled backups, `mariadb_binlog_max_mb` purges archived logs earlier.
  test: tests/live/test_binlog_space.py::test_binary_logs_do_not_fill_the_disk

backups-failing:
  title: Scheduled backups are failing
  codes: [backups-failing]
  means: A scheduler has failed twice in a row to store a backup or the binary logs, or cannot read a snapshot. The message gives the cause. Recent commits may not be restorable.
  fix: |
    If the disk is below its reserve, free some space on that node, or send the backups to `backup_repository`. The scheduler has already removed all but its latest backup.

    If a node's own repository is damaged or has another password, move the contents of the folder `backups` beside its data directory elsewhere. The scheduler then starts a new repository. For `backup_repository`, repair its server or the nodes' login.

    Then run `swarmbook run PARAMS --only 11`.
  test: tests/live/test_node_backups.py::test_backups_stop_before_they_fill_the_disk

cached-sequence:
  title: A sequence could give a value twice
  codes: [cached-sequence]
  means: After a `ROLLBACK`, only the writer knows which values it has reserved, so the next writer can give them again. The same happens to a sequence in a column's default, if the table has a trigger or a child table, or if a trigger or a function writes to it.
  fix: |
    On the writer, read `SELECT next_not_cached_value FROM NAME`. Then run `ALTER SEQUENCE NAME INCREMENT BY 1 NOCACHE RESTART WITH VALUE`, with that value.

    For a default, also drop it, and assign `NEXTVAL(NAME)` to the column in a `BEFORE INSERT` trigger instead.
  test: tests/live/test_main_job.py::test_a_cached_sequence_is_refused_and_an_existing_one_is_reported

refused-program:
  title: A stored program contains a statement that the members refuse
  codes: [refused-program]
  means: The statement could change one member alone. After an upgrade, three kinds of statement stay allowed until no stored program contains one.
  fix: |
    Change each program that `verify` names to the safe form that `docs/schema.md` gives, and then run `swarmbook run PARAMS`.
    The check searches the program's text, so also remove such statements from its comments.
  test: tests/live/test_main_job.py::test_verify_names_the_objects_that_would_be_refused

refused-grant:
  title: An account or a stored program can no longer send GRANT
  codes: [refused-grant]
  means: The members accept `GRANT` only from an account with the global privileges `SELECT`, `INSERT`, `UPDATE`, `REFERENCES` and `CREATE USER`, because the other members would not check what an account may grant. An upgrade cannot leave this refusal off.
  fix: |
    Declare the privileges in `mariadb_grants`, or send `GRANT` with `swarmbook sql PARAMS --root`. Remove `GRANT` from each stored program that `verify` names.

    Then remove the unusable option from each account or role, as root. Its other privileges stay:

    - `REVOKE GRANT OPTION ON DATABASE.* FROM ACCOUNT`, for each line of `SHOW GRANTS FOR ACCOUNT` that has the option
    - `REVOKE ADMIN OPTION FOR ROLE FROM ACCOUNT`
  test: tests/unit/components/galera/test_refused_objects.py::test_the_accounts_and_programs_whose_grant_is_refused_are_named

zoned-column:
  title: A generated column depends on the session's time zone
  codes: [zoned-column]
  means: The other members, standbys and restores compute the column again, and can store other values. In a table without a primary key, an `UPDATE` or `DELETE` from another time zone can evict the writer and lose its commit.
  fix: |
    If the table has no primary key, add one first with `swarmbook alter`. Then choose one of these changes:

    - Drop the column, and add it again as `VIRTUAL`.
    - Change the `TIMESTAMP` column that it reads to `DATETIME`, and store UTC there.
    - Make it an ordinary column with `ALTER TABLE ... MODIFY`, assign it in triggers, and fill it once with `UPDATE`.
  test: tests/live/test_main_job.py::test_verify_names_the_objects_that_would_be_refused

unsafe-history:
  title: A system-versioned table's history can differ between the members
  codes: [unsafe-history]
  means: Each member gives the history its own times in a cascade, its own transaction IDs, and its own `AUTO` partitions.
  fix: |
    - Replace a cascading foreign key with one that has `RESTRICT`.
    - Remove `AUTO` with `ALTER TABLE ... REMOVE PARTITIONING`.
    - Copy a table with transaction IDs into one that uses `TIMESTAMP(6)`. The copy has no history.
  test: tests/live/test_application_sql.py::test_a_history_that_can_differ_is_reported

default-changed:
  title: A default would change an existing cluster
  codes: [default-changed]
  means: The cluster runs with several writers or with manual sizing, and its parameter file does not say so. One writer would lock out the applications that write to other members, and automatic sizing would use more memory.
  test: tests/unit/components/galera/test_deployed_choices.py::test_a_cluster_of_an_older_release_keeps_its_writers_until_the_file_chooses

members-differ:
  title: The members have different schemas, accounts or rows
  codes: [members-differ]
  means: Typically, a statement was run with `wsrep_on=OFF`, an older release converted a table's character set, or a client sent one of the statements that `docs/schema.md` lists.
  fix: |
    - If `swarmbook status PARAMS` reports only that rows may differ, run `swarmbook verify PARAMS --deep`. Equal rows end the report, except for the history of a versioned table.
    - If only an account differs, drop it, and create it again with its grants.
    - Otherwise, save any rows that exist only on the incorrect member, and follow `docs/divergence.md`. A table whose collation differs only needs to be converted again.
  test: tests/live/test_divergence.py::test_verify_names_the_member_and_the_object_that_differ

diverged-data:
  title: A member has set aside diverged data
  codes: [diverged-data]
  means: A member had transactions that the cluster lacks, so it moved its data to `forked-TIME` and rejoined with a full state transfer. The cluster is consistent, but that directory may hold the only copy of acknowledged commits.
  fix: |
    List the directories with `swarmbook set-aside PARAMS`. Recover the changes that you need and delete each directory, as `docs/divergence.md` describes.
  test: tests/live/test_divergence.py::test_a_diverged_data_directory_fails_verify_until_it_is_deleted

set-aside-not-compared:
  title: Set-aside data could not be compared completely
  codes: [set-aside-not-compared]
  means: The files of the comparison are incomplete, so the directory may hold more than they show. Do not delete it yet.
  fix: |
    - If a table could not be read, repeat the command, because a schema change can interrupt the reading. Check that `mariadb_settings` has the storage options with which the directory was written, such as `lower_case_table_names`.
    - If a binary log is unreadable, use the files of rows. They may lack the last commits before a crash.
    - If the server does not start, the redo log may be damaged. `docs/divergence.md` describes how to read the tables.
  test: tests/live/test_set_aside.py::test_a_damaged_redo_log_is_reported_and_the_manual_reads_the_tables

tables-not-replicated:
  title: A table is not replicated, or has no primary key
  codes: [tables-not-replicated]
  means: Galera replicates only InnoDB tables, so the rows of any other table can differ between members. A table without a primary key is safe only if one member accepts all writes.
  fix: |
    Convert MyISAM, Aria, MEMORY and CSV tables with `mariadb_convert_tables: true`, as `docs/schema.md` describes.
    With `with_endpoint: false`, give every table a primary key. To exempt a table from these checks, list it in `mariadb_unreplicated`.
  test: tests/live/test_schema_objects.py::test_converting_an_existing_table_uses_the_writers_rows

events-not-running:
  title: A scheduled event runs on no member, or on several
  codes: [events-not-running]
  means: Events run only on the writer. An event stays disabled if swarmbook cannot tell whether you enabled it. The event may have been imported with `DISABLE ON SLAVE`, or changed in the last second before a failover. Without the endpoint, a state transfer can enable an event on a second member.
  fix: |
    Run `ALTER EVENT name ENABLE` or `ALTER EVENT name DISABLE` on the writer, as the account that owns the event. If you have set `with_endpoint: false`, first set it to `true`, and run `swarmbook run PARAMS`.
  test: tests/live/test_schema_objects.py::test_an_event_with_an_unknown_status_fails_verify

too-many-connections:
  title: A member has reached max_connections
  codes: [too-many-connections]
  means: The member is healthy, but refuses new clients with error 1040. swarmbook does not fail over, because the same clients would use up the next member's connections.
  fix: |
    Run `SHOW PROCESSLIST` as root on the member to find the clients, and shrink their connection pools.

    Alternatively, raise `max_connections` in `mariadb_settings`, and run `swarmbook run PARAMS --only 07`.
  test: tests/live/test_schema_objects.py::test_a_writer_without_free_connections_shows_in_status

writer-not-synced:
  title: The new writer is not Synced
  codes: [writer-not-synced]
  means: The chosen member is joining, is an SST donor, is disconnected, or did not catch up within 10 seconds. A Synced member is also refused while it holds table locks, for example during a dump. The writer has not changed.
  test: tests/live/test_endpoint.py::test_a_member_that_is_not_synced_does_not_become_the_writer

dump-invalid:
  title: A dump or a script cannot be imported
  codes: [dump-invalid]
  means: swarmbook tries the whole file before it loads any of it. The file is incomplete, or a statement fails, changes data with a warning, or is not allowed.
  test: tests/live/test_migrate.py::test_an_import_is_complete_only_after_its_last_statement

copy-differs:
  title: A copy differs from the original
  codes: [copy-differs]
  means: The rows or definitions of a migrated database, or of the copy for a schema change, are not as expected. The original was not changed.
  fix: |
    For a migration, stop any writes that bypass it, and copy the data again, as the error describes.
    For a schema change, repeat the command, or avoid the copy by accepting a pause with `--max-pause`.
  test: tests/live/test_migrate.py::test_a_cutover_from_11_8_is_refused_until_it_is_safe

source-writable:
  title: The source of a migration cannot be made read-only
  codes: [source-writable]
  means: The cutover cannot stop replication into the source, or a client that uses the migration's login or the local root account. Their later writes would not reach the cluster.
  fix: |
    Stop those writes. To give the application an account of its own, first run `SET sql_log_bin = 0` in your session on the source.
  test: tests/live/test_migrate.py::test_a_cutover_from_11_8_is_refused_until_it_is_safe

alter-refused:
  title: A schema change was refused
  codes: [alter-refused]
  means: The refused statement has not run. Some checks run immediately before each statement, so earlier statements may have been applied.
  fix: |
    Correct the problem that the error describes. If the only problem is a long write pause, you can accept the pause with `--max-pause`.
    Then repeat the command, which skips the statements that have been applied. See `docs/alter.md`.
  test: tests/live/test_alter.py::test_a_plan_classifies_each_statement_and_changes_nothing

member-evicted:
  title: A schema change evicted a member
  codes: [member-evicted]
  means: A DDL statement failed on one member and succeeded on the others, so that member resynchronized. The statement took effect, even if its client was denied.
  fix: |
    Find the statement with `swarmbook logs PARAMS NODE`, and undo it if it should not have run. `docs/divergence.md` lists such statements.

    Then delete the file that `swarmbook verify PARAMS` names, with `swarmbook ssh --sudo NODE rm PATH`.
  test: tests/live/test_stalls.py::test_a_statement_that_evicts_a_member_fails_verify

unsafe-definer:
  title: An object has a missing or privileged definer
  codes: [unsafe-definer]
  means: A view, trigger, routine or event fails if its definer does not exist. If a routine's definer is root or an administrator, its callers can write on read-only members and standbys.
  fix: |
    Create the object again as the application's account, or with `SQL SECURITY INVOKER`.
  test: tests/live/test_stalls.py::test_verify_names_unsafe_definers

commits-stalled:
  title: A member holds up commits
  codes: [commits-stalled]
  means: Writes are waiting for a lock, a schema change, a slow transaction or a member with a fault. Such a member leaves the cluster by itself only if a healthy majority remains.
  fix: |
    Run `swarmbook status PARAMS` to see the member and the cause. End a session that holds a lock with `KILL ID` on that member, or repair its disk. Let a schema change or a slow transaction finish. A member with deadlocked appliers restarts by itself once another member is ahead of it.
  test: tests/live/test_stalls.py::test_status_names_the_session_that_holds_up_commits

switchover-blocked:
  title: A session blocks the switchover
  codes: [switchover-blocked]
  means: An administrator's session is changing data or holds a table lock, so the writer could not become read-only. swarmbook does not end such a session while the writer can still commit. The writer has not changed.
  test: tests/live/test_stalls.py::test_a_blocked_switchover_is_withdrawn

no-writer:
  title: The cluster has no writer to switch from
  codes: [no-writer]
  means: If the writer has just failed, another is elected within seconds. If only its agent has stopped, the agent restarts without an election. A standby cluster never has a writer.
  fix: |
    Check `swarmbook status PARAMS` and repeat the command. If there is still no writer, read the agent's log with `swarmbook logs PARAMS NODE`. To force an election, restart the old writer's container.
  test: tests/live/test_endpoint.py::test_a_frozen_agent_is_restarted_and_its_member_stays_the_writer

# -- backups -----------------------------------------------------------------------------------------------------------

restic-not-here:
  title: Backups require restic on the control host
  codes: [restic-not-here]
  means: restic, which encrypts and stores the backups, is not installed.
  test: tests/live/test_backup.py::test_backup_is_refused_without_machines_or_without_restic

backup-failed:
  title: A backup failed
  codes: [backup-failed]
  means: mariadb-backup did not report `completed OK!`, or the backup or binary log stream was incomplete. No snapshot was created, and earlier snapshots are unaffected.
  test: tests/live/test_backup.py::test_a_backup_that_fails_leaves_no_snapshot

repository-not-there:
  title: The backup repository was not found
  codes: [repository-not-there]
  means: The location in `backup_repository` is unreachable or contains no restic repository. The first backup creates the repository.
  test: tests/live/test_backup.py::test_an_impossible_restore_is_refused_without_changes

repository-locked:
  title: The backup repository is locked
  codes: [repository-locked]
  means: Another restic or `swarmbook archive` process held its lock past the timeout. If restic was killed on another computer, its lock remains for 30 minutes.
  fix: |
    Wait for the other process. If you are sure that no restic process is running, run `restic -r REPOSITORY unlock --remove-all`.
  test: tests/live/test_backup.py::test_backup_reports_a_repository_that_another_restic_has_locked

repository-password:
  title: The backup repository password is wrong
  codes: [repository-password]
  means: A repository cannot be read without its password. A generated password is stored in the cluster directory. `swarmbook cancel` moves it to `clusters/.backup-passwords/`, and a new cluster with the same name generates another.
  fix: |
    Save the correct password in a file with mode 0600 and set `backup_password: file:PATH`. If the password is lost, the backups cannot be recovered, so choose a new `backup_repository`.
  test: tests/live/test_backup.py::test_an_impossible_restore_is_refused_without_changes

repository-failed:
  title: A restic command failed
  codes: [repository-failed]
  means: restic timed out or reported an error, which the message quotes. The database was not changed.
  fix: |
    After a timeout, increase `backup_timeout`. If the storage is full, enlarge it or free some space. After any other error, check the repository with `restic -r REPOSITORY check`.
  test: tests/live/test_backup.py::test_restore_reports_a_damaged_repository

standby-of-nothing:
  title: The standby has no usable source cluster
  codes: [standby-of-nothing]
  means: "`standby_of` is empty, or the source cluster is not set up for replication. The source must have been built from this project directory."
  test: tests/live/test_standby.py::test_standby_is_refused_without_a_usable_source_or_backup

standby-not-seeded:
  title: The standby was not restored from a backup of its source
  codes: [standby-not-seeded]
  means: Replication continues from the standby's last transaction, so the standby must start as a copy of the source. This standby has none of the source's transactions, it accepted writes or account changes of its own after a restore or a promotion, or its binary logs do not reach back to the restore.
  test: tests/live/test_standby.py::test_standby_is_refused_without_a_usable_source_or_backup

standby-cannot-read:
  title: The standby cannot replicate from its source
  codes: [standby-cannot-read]
  means: The source cluster is unreachable, rejects the standby's login, or has purged binary logs that the standby needs. The first step of notebook 28 shows the replication error.
  fix: |
    Run `swarmbook status SOURCE_PARAMS`, then check these causes:

    - The standby's nodes must reach `mariadb_port` on the source's nodes. If the source has a firewall, add the standby's network to the source's `mariadb_clients`.
    - A standby lab must have been created with `standby_of`, as `docs/standby.md` describes.
    - If the error is "Could not find GTID state requested", the standby was disconnected for longer than `mariadb_binlog_days`. Restore a new backup of the source on the standby, then run `swarmbook standby PARAMS`.
    - If the error mentions a "new history", see `swarmbook explain standby-diverged`.
    - If the source's CA was rotated, run `swarmbook standby PARAMS`.
    - If the standby's node can reach the source but its member cannot, the node's `docker_gwbridge` network may use the same subnet as the source. Run `sysctl -w net.ipv4.conf.docker_gwbridge.proxy_arp=1` on the standby's nodes. That does not help if a container has a source node's address; one of the two networks then needs another subnet.
  test: tests/live/test_standby.py::test_the_standby_takes_over_from_a_lost_source

standby-differs:
  title: The standby's rows or definitions differ from its source's
  codes: [standby-differs]
  means: A comparison at the same position found a difference. Typically, an administrator wrote to the standby, or a standby of release 0.6.0 or earlier missed rows. A switchover is refused.
  fix: |
    Save any rows that exist only on the standby. Then seed the standby again, as `docs/standby.md` describes.
    If you have repaired the difference in another way, run `swarmbook verify PARAMS --deep`.
  test: tests/live/test_takeover.py::test_a_standby_that_lacks_a_row_is_reported_and_cannot_be_switched_to

standby-not-compared:
  title: The standby has not been compared with its source
  codes: [standby-not-compared]
  means: Replication without lag or errors does not prove that the standby has every row. A comparison needs a serving source, running replication and a pause between schema changes.
  fix: |
    Run `swarmbook verify PARAMS --deep`. If the comparison has no result, correct the cause that the check names, and repeat the command.
  test: tests/unit/components/standby/test_standby_comparison.py::test_verify_fails_until_a_standby_has_been_compared

second-writer:
  title: A source accepts writes after its standby has taken over
  codes: [second-writer]
  means: The source was lost during the takeover, and its members have resumed by themselves. Writes that reach the source now never reach the promoted cluster.
  fix: |
    Run `swarmbook run SOURCE_PARAMS`, which makes the source read-only and keeps its data. Add `--without NODE` for a node that is still down.
    If the takeover was a drill and the source must stay the writer, follow `docs/standby.md` instead.
  test: tests/live/test_takeover.py::test_a_lost_source_does_not_stay_a_second_writer

standby-diverged:
  title: The standby's source was restored or lost commits
  codes: [standby-diverged]
  means: After a restore, rebuild or forced recovery of the source, the standby may have transactions that the source has discarded, so it has stopped replicating. It still serves reads.
  fix: |
    The standby may hold the only copy of the discarded transactions, so first save the data that you need. Then seed the standby again, as `docs/standby.md` describes.
  test: tests/unit/phases/test_standby.py::test_a_standby_refuses_a_source_whose_cluster_uuid_has_changed

standby-fenced:
  title: The standby command has left a cluster read-only
  codes: [standby-fenced]
  means: A switchover makes the source read-only before it promotes the standby. If the command is killed in between, neither cluster accepts writes.
  fix: |
    Run `swarmbook status` for both clusters, which prints the next command.
    `docs/standby.md` describes how to finish or give up an interrupted switchover, and how to make a former source the standby.
    If the setup of a new standby was interrupted, repeat `swarmbook standby STANDBY_PARAMS`.
  test: tests/live/test_standby_production.py::test_a_killed_switchover_is_reported_and_can_be_finished

standby-lags:
  title: The standby is too far behind, or its source still accepts writes
  codes: [standby-lags]
  means: "`--take-over switch` blocks writes on the source until the standby catches up, so it requires low replication lag. `--take-over lost` is refused while the source accepts writes, because the two clusters would diverge. The standby was not promoted."
  fix: |
    Wait until the replication lag is low (the first step of notebook 28 shows it). Then run `swarmbook standby PARAMS --take-over switch`.
  test: tests/live/test_standby.py::test_a_takeover_from_a_lost_source_is_refused_while_the_source_accepts_writes

snapshot-unknown:
  title: The snapshot was not found
  codes: [snapshot-unknown]
  means: The snapshot ID is unknown or ambiguous, the backup was interrupted, or the cluster has no backups yet.
  test: tests/live/test_backup.py::test_an_impossible_restore_is_refused_without_changes

snapshot-of-another:
  title: The snapshot belongs to a different cluster
  codes: [snapshot-of-another]
  means: The snapshot's `cluster` or `mariadb_cluster_name` differs from yours. Nothing was changed.
  test: tests/live/test_backup.py::test_an_impossible_restore_is_refused_without_changes

snapshot-of-another-series:
  title: The snapshot is from a different MariaDB series
  codes: [snapshot-of-another-series]
  means: A snapshot is a physical backup, and mariadb-backup can only prepare backups from its own series. Nothing was changed.
  test: tests/live/test_upgrade.py::test_a_backup_from_another_mariadb_series_is_refused

snapshot-damaged:
  title: A snapshot is damaged
  codes: [snapshot-damaged]
  means: The snapshot is truncated, has a wrong checksum, or could not be prepared. The members were not stopped, the database was not changed, and the downloaded files were removed.
  test: tests/live/test_backup.py::test_a_damaged_snapshot_does_not_touch_the_database

replay-failed:
  title: An archived transaction could not be replayed
  codes: [replay-failed]
  means: The backup and the archive were read completely, but the server rejected a transaction. The data of the member that was backed up may have differed from the others', or the transaction needs a plugin or setting that is no longer in `mariadb_settings`. The database was not changed.
  fix: |
    Restore the missing setting, or repeat the restore with the `--to` option that the error names. If the cluster is running, take a new backup.
  test: tests/live/test_bad_day.py::test_a_test_restore_finds_rows_that_the_archive_lacks

moment-outside:
  title: The point in time is outside the archive
  codes: [moment-outside]
  means: The requested time is outside the archive, or cannot be mapped to a GTID. A restore also cannot replay a period in which the cluster was a standby. See `docs/backup.md`. Nothing was changed.
  test: tests/live/test_backup.py::test_an_unreachable_point_in_time_is_refused_without_changes

moment-behind-gap:
  title: The point in time is after a gap in the archive
  codes: [moment-behind-gap]
  means: Some transactions between the preceding backup and the requested time cannot be replayed. They were never archived, were received while this cluster was a standby, or were discarded in a recovery. Nothing was changed.
  fix: |
    Restore to a point before the gap, or after a later backup. Then take a new backup with `swarmbook backup PARAMS`. To prevent gaps, archive binary logs before they expire (`mariadb_binlog_days`).
  test: tests/live/test_backup.py::test_an_unreachable_point_in_time_is_refused_without_changes

restore-no-room:
  title: There is not enough disk space for the restore
  codes: [restore-no-room]
  means: A restore keeps the old data until you delete it, so each member needs free space for a full copy of the database. Nothing was changed.
  test: tests/live/test_backup.py::test_an_impossible_restore_is_refused_without_changes

interrupted:
  title: The run was interrupted
  codes: [interrupted]
  means: Ctrl-C or a signal aborted the current step.
  test: tests/live/test_build_failures.py::test_an_interrupted_run_records_where_it_stopped

# -- problems that only `swarmbook status` reports ---------------------------------------------------------------------

operation-postponed:
  title: An operation waits for a missing node
  codes: [operation-postponed]
  means: A command has recorded work, such as a rotation, that can begin only when all nodes are running.
  fix: |
    Repair the other problems that `swarmbook status PARAMS` lists. Then run the command that it prints.
  test: tests/unit/base/test_catalog.py::test_every_problem_code_of_status_is_explained

status-incomplete:
  title: A check of the status command could not be made
  codes: [records-not-checked, names-not-checked, read-only]
  means: swarmbook could not read the nodes' record of unfinished operations, look up the members' names, or find out why the cluster is read-only.
  fix: |
    Run `swarmbook status PARAMS` again. If the problem persists, find the cause with `swarmbook logs PARAMS`.
  test: tests/unit/base/test_catalog.py::test_every_problem_code_of_status_is_explained

scale-unfinished:
  title: The cluster's nodes or members differ from the parameters
  codes: [scale-unfinished]
  means: "`nodes` or `galera_nodes` has changed, and the change has not been applied completely."
  fix: |
    Run `swarmbook scale PARAMS`, or undo the change in the parameter file.
  test: tests/unit/base/test_catalog.py::test_every_problem_code_of_status_is_explained

engine-unresponsive:
  title: Docker does not respond, or the swarm lists the node as down
  codes: [engine-unresponsive, swarm-node-down]
  means: The node accepts SSH connections, but its Docker Engine hangs or cannot reach the managers.
  fix: |
    Find the cause with `swarmbook logs PARAMS NODE`. If the problem persists, run `swarmbook ssh NODE systemctl restart docker`.
  test: tests/unit/base/test_catalog.py::test_every_problem_code_of_status_is_explained

swarm-no-leader:
  title: The swarm has no leader
  codes: [swarm-no-leader]
  means: A majority of the managers is down or disconnected. Running containers continue, but no container can start.
  fix: |
    Start the managers with `swarmbook run PARAMS --to 03`. If they are running, check the network between them with `swarmbook logs PARAMS`.
  test: tests/unit/base/test_catalog.py::test_every_problem_code_of_status_is_explained

service-missing:
  title: A node does not run all of its services
  codes: [service-missing, swarm-inactive, node-drained]
  means: A service has stopped or was removed, the node is locked or outside the swarm, or the node is drained or paused.
  fix: |
    Run `swarmbook run PARAMS`. A run does not reactivate a node that you drained yourself: use the `docker node update` command that `swarmbook status PARAMS` prints.
  test: tests/unit/base/test_catalog.py::test_every_problem_code_of_status_is_explained

consul-no-leader:
  title: A Consul agent does not respond, or knows no leader
  codes: [consul-no-leader, consul-agent-failing]
  means: If no agent knows a leader, a majority of the Consul servers is down or unresponsive. Otherwise, only the listed agents have failed.
  fix: |
    Start the servers that are down with `swarmbook run PARAMS`. To restart an unresponsive agent, use the command that `swarmbook status PARAMS` prints, on one node at a time.
  test: tests/unit/base/test_catalog.py::test_every_problem_code_of_status_is_explained

member-impaired:
  title: A member is running, but is unhealthy
  codes: [member-impaired]
  means: The member's agent reports a problem, for example that the member is far behind the others.
  fix: |
    `swarmbook status PARAMS` shows the agent's report. If the problem persists, find the cause with `swarmbook logs PARAMS NODE`.
  test: tests/unit/base/test_catalog.py::test_every_problem_code_of_status_is_explained

settings-differ:
  title: The members run with different settings
  codes: [settings-differ]
  means: Typically, a run was interrupted or skipped a node before it had restarted every member.
  fix: |
    Run `swarmbook run PARAMS` to apply the parameters to all members.
  test: tests/unit/base/test_catalog.py::test_every_problem_code_of_status_is_explained

migration-left-read-only:
  title: A migration has left the cluster read-only
  codes: [migration-copy-unfinished, migration-back-unfinished, migration-moved-back]
  means: The copy has not finished, or the stage `back` has begun to move the writes to the source, or has moved them.
  fix: |
    `swarmbook status PARAMS` prints the command that finishes the stage, or starts the migration again.
    After an unfinished copy or a finished stage `back`, you can instead give up with `swarmbook migrate PARAMS --stage abandon`.
  test: tests/unit/base/test_catalog.py::test_every_problem_code_of_status_is_explained
