# Known failures: which errors they explain, what those usually mean, and how to fix it. One source: errors name the section,
# `swarmbook explain NAME` prints it, and docs/troubleshooting.md is written from it (tools/docs.py).
# `codes` are those of swarmbook/base/codes.py. `foreign` are regular expressions for the words of engines and servers, held
# against what an error has seen; they stand for the first code. `test` makes it happen for real.

# -- before anything is touched ----------------------------------------------------------------------------------------

parameters-wrong:
  title: The parameter file has mistakes
  codes: [parameters-wrong]
  means: A key is unknown or given twice, a value has the wrong type, or two values contradict each other. All mistakes are listed at once, each with its line. Nothing was touched.
  fix: |
    Correct the lines that are listed. `swarmbook params` lists every parameter with its default and its meaning.
  test: tests/live/test_no_lab.py::test_all_mistakes_are_told_at_once

parameters-not-read:
  title: The parameter file cannot be read
  codes: [parameters-not-read]
  means: The path does not exist, seen from the folder you are in, or the file is not text.
  fix: |
    Name an existing file: `ls params/`. To get a copy of the book with parameters of your own: `swarmbook init mybook`.
  test: tests/live/test_no_lab.py::test_a_parameter_file_that_is_not_there

book-not-here:
  title: There are no notebooks here
  codes: [book-not-here]
  means: "swarmbook looks for the book's folder from here upwards: a folder with `notebooks/` and `params/`. `SWARMBOOK_HOME` names another one."
  fix: |
    Change into the book's folder, or `export SWARMBOOK_HOME=FOLDER`, or create one: `swarmbook init mybook`.
  test: tests/live/test_no_lab.py::test_a_folder_without_the_book

secret-not-there:
  title: A secret's reference leads nowhere
  codes: [secret-not-there]
  means: "A parameter refers to `env:NAME` or `file:PATH`, and this process has no such variable or file. No run starts without it, and no logs are collected: swarmbook cannot mask a value it does not know."
  fix: |
    Set it for this shell (`export NAME=...`), or write the file with mode 0600. `generate` creates a secret and keeps it in the cluster's folder.
  test: tests/live/test_canaries.py::test_logs_refuses_what_it_could_not_mask

secret-unfit:
  title: A secret may not be what it is
  codes: [secret-unfit]
  means: "The value that a reference leads to is short, common, or a name that the book or this cluster shows everywhere, such as `galera` or a node's name: a mask over it would give it away. Or it has a line end in it, or is nothing that Consul takes for a key or a token. Nothing was touched."
  fix: |
    Set another value, or use `generate`. The next run brings a new password to the servers, without a restart.
  test: tests/live/test_no_lab.py::test_a_secret_that_may_not_be_one

init-scripts-not-there:
  title: The folder of initial scripts does not exist
  codes: [init-scripts-not-there]
  means: "`mariadb_init_scripts` names a folder on this computer. A relative path starts at the folder the command runs in."
  fix: |
    Give the folder's absolute path, or leave the parameter empty.
  test: tests/live/test_no_lab.py::test_init_scripts_that_are_not_there

init-scripts-refused:
  title: Something in the folder of initial scripts would not be loaded
  codes: [init-scripts-refused]
  means: "The scripts of `mariadb_init_scripts` run once, when the cluster is founded; what is missing then stays missing. So each entry of the folder is loaded, or the founding is refused."
  fix: |
    Move what is no script out of the folder, unpack archives, rename SQL to `.sql`. A file that a script reads (`source FILE` in SQL, or its name in a `.sh`) goes with it.
  test: tests/live/test_no_lab.py::test_init_scripts_that_would_not_be_loaded

settings-refused:
  title: A setting may not be given to the servers, or they do not know it
  codes: [settings-refused]
  means: "`mariadb_settings` may hold what leaves a member in its cluster, durable and closed to strangers. A server has tried them before any member was changed."
  fix: |
    Remove what is listed, or correct its name and value. Memory is `mariadb_buffer_pool`, the port `mariadb_port`.
  test: tests/live/test_book.py::test_settings_of_ones_own

change-put-back:
  title: A member does not start with what is new
  codes: [change-put-back]
  means: "A setting that the server knows may still not fit its data (`innodb_page_size`, say), or an image may be broken. The first member showed it: it has its old settings and image again, and serves. The members after it were not touched."
  fix: |
    Read the member's last words in `seen`, correct the parameters, and run again.
  test: tests/live/test_book.py::test_a_setting_with_which_no_member_starts

no-downgrade:
  title: MariaDB does not go back to an earlier series
  codes: [no-downgrade]
  means: The members' data is of a later MariaDB than `mariadb_version` says. A server that is older than its data would not start, or would spoil it; no member was changed.
  fix: |
    Set `mariadb_version` to what the members run. Where the earlier series is needed: dump the databases with `mariadb-dump`, and load
    the dump into a new cluster of that series (`mariadb_init_scripts`).
  test: tests/live/test_upgrade.py::test_no_way_leads_back

not-confirmed:
  title: A costly or destructive change was not confirmed
  codes: [not-confirmed]
  means: Ordering machines requires the word ORDER; destroying or cancelling requires DESTROY or CANCEL; going on without all transactions requires LOSE and their number. Without a terminal swarmbook cannot ask for it.
  fix: |
    Type the word when asked; or read the plan (`swarmbook plan PARAMS`) and approve exactly that plan: `--approve DIGEST`; or pass `--yes`.
    In a notebook, set `confirm` in the parameters cell to the word.
  test: tests/live/test_book.py::test_cancel_wants_the_word

record-not-believed:
  title: A run or a plan is not believed
  codes: [record-not-vouched, record-unsigned, record-foreign-key, record-changed, record-replayed, record-of-another-cluster]
  means: "A plan's file and a run to resume hold the parameters that would reach the nodes as root. They are believed where an allowed signer has signed them, where this computer recorded them, or where you give the plan's digest. `seen` says what is missing. Nothing was touched."
  fix: |
    A plan of your own: name its parameters too (`swarmbook run PARAMS --plan FILE`), or read it and pass `--approve DIGEST`. A run: `swarmbook run PARAMS --resume RUN`, or `swarmbook run PARAMS`, which continues from what exists.
    From someone else: check who signed (`swarmbook audit RUN`); if the key is to count, add it to a list of allowed signers.
  test: tests/live/test_no_lab.py::test_a_plan_that_nothing_vouches_for

approved-another-plan:
  title: The approval is for another plan
  codes: [approved-another-plan]
  means: "What would be done now differs from what was approved: the parameters or the cluster changed after the plan was made."
  fix: |
    Make the plan again, read it, and approve its new digest: `swarmbook plan PARAMS`.
  test: tests/live/test_hardship.py::test_rebuild_by_an_approved_plan

plan-no-longer-holds:
  title: The cluster changed after the plan was made
  codes: [plan-mismatch]
  means: A run that is bound to a plan found a change that is not in the plan. It stopped before making it.
  fix: |
    `swarmbook plan PARAMS --out plan.json` shows what is to be done now; run that plan instead.
  test: tests/live/test_book.py::test_drift_is_seen_stops_a_plan_and_is_mended_by_resuming

cluster-not-there:
  title: The cluster does not exist yet
  codes: [cluster-not-there]
  means: Nothing was provisioned under that name in this folder. Clusters are kept in `clusters/` in the book's folder.
  fix: |
    `swarmbook run PARAMS` builds it. If it was built from another folder, change into that folder or set `SWARMBOOK_HOME`.
  test: tests/live/test_no_lab.py::test_no_cluster_yet

out-of-order:
  title: A notebook ran before the one it depends on
  codes: [out-of-order]
  means: Each notebook depends on the ones before it. 03 needs machines, 04 a swarm, 06 Consul's image on every node, 07 the network, 08 the members.
  fix: |
    Run the notebook that is named: `swarmbook run PARAMS --from NN`. Steps that are already done find nothing to change.
  test: tests/live/test_no_lab.py::test_out_of_order_without_machines

mount-point-taken:
  title: Something else is mounted where the second disk belongs
  codes: [mount-point-taken]
  means: "`/var/lib/docker` is a mount of yours already, or fstab says that it will be. The book mounts nothing over it, and changes no line of fstab that is not its own."
  fix: |
    To keep your disk there: `storage_layout: existing`. Otherwise unmount it (`swarmbook ssh NODE umount /var/lib/docker`), and remove its line from `/etc/fstab`.
  test: tests/live/test_attacks.py::test_what_belongs_to_the_owner_is_left_alone

engine-in-a-swarm:
  title: A host's engine is in a swarm of its own
  codes: [engine-in-a-swarm]
  means: The book forms its own swarm, and 90 removes it. An engine can be in one swarm only, and this one is in a swarm that the book knows nothing of.
  fix: |
    If that swarm may go: `swarmbook ssh NODE docker swarm leave --force`. Otherwise choose another host.
  test: tests/live/test_attacks.py::test_what_belongs_to_the_owner_is_left_alone

swarm-locked:
  title: A manager asks for the swarm's unlock key
  codes: [swarm-locked]
  means: The swarm has autolock, so a manager whose engine has started takes no part until it is given the key. The book keeps the key in the cluster's folder and gives it in 03.
  fix: |
    `swarmbook run PARAMS --from 03` unlocks it. If the folder has no key, or an earlier one: a manager that is not locked prints it (`swarmbook ssh NODE docker swarm unlock-key`).
  test: tests/live/test_attacks.py::test_destroy_takes_what_carries_our_mark_and_nothing_beside_it

cluster-still-there:
  title: Your hosts still carry the cluster
  codes: [cluster-still-there]
  means: 91 forgets the hosts you brought; it does not remove anything from them. If it ran now, the cluster would stay on them and its keys would be lost.
  fix: |
    `swarmbook destroy PARAMS` removes the cluster from the hosts; then run `swarmbook cancel PARAMS`.
  test: tests/live/test_generic.py::test_a_cluster_that_runs_is_not_forgotten

somebody-works-on-it:
  title: Another run is working on the cluster
  codes: [lock-held]
  means: Only one run at a time may change a cluster. The lock belongs to a process and is released when that process ends, however it ends.
  fix: |
    Wait for it, or look at the process that is named: `ps -fwwp PID`.
  test: tests/live/test_book.py::test_second_run_changes_nothing_and_nobody_else_runs

node-unknown:
  title: There is no node of that name
  codes: [node-unknown]
  means: The cluster's inventory has no such node.
  fix: |
    `swarmbook ls` lists the nodes.
  test: tests/live/test_book.py::test_ls_ssh_scp

node-taken-out:
  title: A node was removed from the parameters
  codes: [node-taken-out]
  means: A node that runs is not forgotten because its name is gone from the parameters. Its member, its Consul agent, its place among the managers and in the swarm have to go in order, and its machine last.
  fix: |
    `swarmbook scale PARAMS` lets it leave, and asks before its machine is removed; `swarmbook run PARAMS` does so too. Or put the name back.
  test: tests/live/test_scale.py::test_a_node_that_is_named_no_longer_is_not_forgotten

gate-closed:
  title: A rolling change stopped at a gate
  codes: [gate-closed]
  means: Before each node's turn every node is ready, every member is Synced and none holds writers back (flow control), and the swarm's and Consul's raft are whole. Something was not, for all of wait_timeout; nothing was done to the next node.
  fix: |
    `swarmbook status PARAMS` shows what is not well. Fix it, and give the same command again: it goes on from there.
  test: tests/live/test_rolling.py::test_a_gate_that_does_not_open_stops_it_and_it_goes_on_from_there

nobody-serves:
  title: All members are down, and hold data
  codes: [nobody-serves]
  means: After an outage of all members none may be started as the first one on a guess. After a power cut they find each other by themselves, once all members of the last primary component are back. After clean stops of all, where one does not come back, or where one that failed before the others has more than they, it has to be decided who goes on.
  fix: |
    Bring all machines back (`swarmbook run PARAMS --only 01` starts those of the lab). Then `swarmbook recover PARAMS`: it asks every member how far it got, lets the one go on that has everything, and the others join it.
  test: tests/live/test_recovery.py::test_all_stopped_cleanly

recovery-undecided:
  title: Which member goes on after an outage must not be guessed
  codes: [recovery-undecided]
  means: "`swarmbook recover` lets a member go on by itself only if no other one can have more: all of them answer, hold one history, and say how far they got. More than half of those that served last are enough, if one of their servers has run all the time. `seen` has each member's position, and what would be lost with each choice."
  fix: |
    Bring back what is missing, and give the command again. If it is gone for good, choose: `swarmbook recover PARAMS --member NODE`. It shows what is lost, and asks you to type LOSE and the number of transactions.

    If a member's server cannot tell how far its data goes, a power cut may have damaged that data: `docker logs` on its node has the errors. If their cause has passed (no memory, say), kill its container: the next one asks again. It may hold commits that the others lack. Copy its data folder away before you choose another member, since it then gets a full copy in place of what it has.
  test: tests/live/test_recovery.py::test_who_goes_on_is_not_guessed

drill-needs-lab:
  title: A drill was asked for on machines that are no lab
  codes: [drill-needs-lab]
  means: A drill kills members and machines, pulls cables and fills disks. Only machines of a lab, which are made on this computer for that, are treated so.
  fix: |
    Try it on a lab of the same shape: `swarmbook run params/lab.yaml`, then `swarmbook drill params/lab.yaml`.
  test: tests/live/test_no_lab.py::test_a_drill_is_for_labs_only

rolling-under-way:
  title: Another rolling change was begun and has not ended
  codes: [rolling-under-way]
  means: A rolling change stopped in between. Two at once would take two nodes away at once.
  fix: |
    Give the command again that was begun; the message names it.
  test: tests/live/test_rolling.py::test_a_gate_that_does_not_open_stops_it_and_it_goes_on_from_there

members-not-synced:
  title: A member is to leave while not all that stay are Synced
  codes: [members-not-synced]
  means: Each member that leaves is one copy of the data fewer. So none leaves while one of those that stay is down, joins or donates, or while none would stay.
  fix: |
    `swarmbook status PARAMS` shows the members. `swarmbook run PARAMS` with the parameters as they were brings those back that are down; then scale.
  test: tests/live/test_scale.py::test_no_member_leaves_while_another_is_down

# -- machines ----------------------------------------------------------------------------------------------------------

engine-not-there:
  title: There is no Docker Engine for the lab
  codes: [engine-not-there]
  means: The lab's machines are containers on a Docker Engine of this computer. swarmbook uses `DOCKER_HOST` if it is set, otherwise the default socket; as root on Debian or Ubuntu it installs and starts an engine.
  fix: |
    Start the engine, or `unset DOCKER_HOST`. `docker info` shows whether the engine answers and whether you have access.
  test: tests/live/test_no_lab.py::test_no_engine

lab-of-another-folder:
  title: A lab of that name belongs to another folder
  codes: [lab-of-another-folder]
  means: Two copies of the book on one computer have a cluster of the same name. One must not take over the other's machines.
  fix: |
    Give this one another name (`cluster:` in the parameters), or remove the other one from its own folder.
  test: tests/live/test_hardship.py::test_lab_of_another_folder

host-unreachable:
  title: A node does not answer over SSH
  codes: [host-unreachable]
  means: The machine is off or still booting, or a firewall blocks the connection.
  fix: |
    `swarmbook run PARAMS --only 01` starts lab machines and rented machines that have stopped. `swarmbook status PARAMS` asks all nodes at once.
  test: tests/live/test_hardship.py::test_stopped_machine_is_told_and_started_again

host-off:
  title: One of your hosts does not answer any more
  codes: [host-off]
  means: The host was reached before and does not answer now. Only you can start it.
  fix: |
    Start the host, then run again: the run continues from there.
  test: tests/live/test_generic.py::test_a_host_that_is_off_is_waited_for_and_only_its_owner_starts_it

host-key-changed:
  title: A node shows another host key
  codes: [host-key-changed]
  means: Either the machine was reinstalled, or another machine answers at its address. Nothing was sent to it.
  fix: |
    Find out which. If the machine was reinstalled on purpose, remove the pinned key with the `ssh-keygen -R` command in the message, and run 01.
  test: tests/live/test_hardship.py::test_another_host_key

login-refused:
  title: A node does not accept the SSH key
  codes: [login-refused]
  means: The public key is not in that user's `authorized_keys`, or the key in the cluster's folder was replaced. Or the node's sshd lets that user in with no key at all; it never tells a client which it is.
  fix: |
    Add the public key (the message has the `ssh-copy-id` command), or restore the key file. `swarmbook run PARAMS --only 01` puts the key into lab machines again.
    If the key is there, the node's own log has the reason (`journalctl -u ssh -u sshd -n 20` on its console): `AllowUsers`, `DenyUsers`, `AllowGroups` or `PermitRootLogin no` in `sshd_config`; `from=` before the key; a home folder that others may write to; an account that is locked (`passwd -S USER`), or expired (`chage -l USER`).
  test: tests/live/test_hardship.py::test_another_ssh_key

ssh-agent-lacks-key:
  title: An ssh-agent is not there, or lacks the key
  codes: [ssh-agent-lacks-key]
  means: "`ssh_agent` says that an agent logs in to your own hosts. The one that is named does not answer, holds no key, or not the one that is needed. Nothing was changed."
  fix: |
    `ssh-add -l` shows what the agent holds, with the fingerprints that the message names; `ssh-add FILE` gives it a key. Where there is no agent: `eval "$(ssh-agent)" && ssh-add`. A run from cron or by sudo knows the agent of your shell only if `ssh_agent` names its socket.
  test: tests/live/test_generic.py::test_hosts_by_their_names_in_an_ssh_configuration_with_a_key_of_an_agent

ssh-config-unclear:
  title: The SSH configuration does not say how to get to a host
  codes: [ssh-config-unclear]
  means: "`ssh_config` names a file in which a host has no address, or of which only ssh itself could say what it means: a block that runs a program (`Match exec`), a program on the way (`ProxyCommand`), a token that is known only later. The message has the file and the line. Nothing was changed."
  fix: |
    `ssh -G -F FILE HOST` shows what ssh makes of it. Write what counts into a block `Host HOST` before that line: `HostName`, `User`, `Port`, `IdentityFile`, `ProxyJump`. Or give the address in `hosts`.
  test: tests/live/test_generic.py::test_hosts_by_their_names_in_an_ssh_configuration_with_a_key_of_an_agent

login-runs-nothing:
  title: A login is let in, and runs nothing
  codes: [login-runs-nothing]
  means: "The node takes the key, and does not run the command behind it: the password or the account has expired, the user has no shell, a forced command answers (on cloud images: root's, which names another user), or no algorithm is shared. The message quotes what was said instead."
  fix: |
    Do what the message says: another user in `hosts`, `chsh -s /bin/sh USER`, a new password, or `chage -E -1 USER`. A forced command stands before the key in `authorized_keys` (`command="..."`), or in `sshd_config` (`ForceCommand`).
  test: tests/live/test_generic.py::test_logins_that_run_nothing_are_named_for_what_they_are

login-not-yet:
  title: A node lets no one in yet
  codes: [login-not-yet]
  means: "The machine starts or goes down, and PAM (pam_nologin) turns away everyone but root until that is over. Or its sshd takes connections and closes them before it greets: it starts, or has had too many logins or failures from here for a while (`MaxStartups`, `PerSourcePenalties`). Both pass; 01 waits for it, up to `wait_timeout`."
  fix: |
    Run it again. If it stays so, look at `journalctl -u ssh -u sshd` on the node's console, and remove `/run/nologin` or `/etc/nologin` on the node's console; `systemctl list-jobs` there names what the start waits for.
  test: tests/live/test_generic.py::test_logins_that_run_nothing_are_named_for_what_they_are

forwarding-refused:
  title: A node's SSH server forwards no connections
  codes: [forwarding-refused]
  means: "Engines and Consul are reached through SSH, and a node behind a jump host is reached through that one's. `sshd_config` forbids it (`AllowTcpForwarding no`, `DisableForwarding yes`, a `PermitOpen` without the cluster's ports), or the key in `authorized_keys` does (`restrict`, `no-port-forwarding`)."
  fix: |
    On the node: `sshd -T | grep -iE 'forwarding|permitopen'` shows what counts; set `AllowTcpForwarding local`, then `systemctl reload ssh`.
  test: tests/live/test_generic.py::test_logins_that_run_nothing_are_named_for_what_they_are

key-gone:
  title: The cluster's SSH key is missing
  codes: [key-gone]
  means: The file in the cluster's folder was removed or moved. Without it, no login to the nodes is possible.
  fix: |
    Restore it from a backup, or remove the cluster: `swarmbook cancel PARAMS`.
  test: tests/live/test_hardship.py::test_no_ssh_key

sudo-asks:
  title: The user may not become root
  codes: [sudo-asks]
  means: The book changes disks and services, as root. A run cannot type a password for `sudo`.
  fix: |
    Create a file in `/etc/sudoers.d` that contains `USER ALL=(ALL) NOPASSWD: ALL`, using `visudo -f`; or log in as root.
  test: tests/live/test_generic.py::test_what_is_wrong_with_a_host_is_told_before_anything_is_changed

starts-yet:
  title: A machine's first start is not through
  codes: [starts-yet]
  means: cloud-init still works on the machine; it makes users, mounts disks, installs packages, and may restart it. 01 waits for it, up to `wait_timeout`.
  fix: |
    `swarmbook ssh NODE cloud-init status --long` says what it is at, and `/var/log/cloud-init-output.log` what it has done. Run again when it is through, or raise `wait_timeout`.
  test: tests/live/test_preflight.py::test_a_first_start_that_is_not_through_is_waited_for

packages-locked:
  title: Someone else works with a package manager
  codes: [packages-locked]
  foreign: ['Could not get lock', 'Unable to (lock|acquire) (the )?(dpkg|directory|the administration)', 'is another process using it']
  means: Another process holds the locks of apt or dpkg; on a fresh machine mostly unattended-upgrades, for some minutes. 02 and 03 wait for it, up to `wait_timeout`; on this computer, where swarmbook installs an engine for the lab, it waits ten minutes.
  fix: |
    Wait until it is through and run again, or raise `wait_timeout`. The message names the process; `swarmbook ssh NODE ps -ef` shows what it does. Do not remove the lock files.
  test: tests/live/test_preflight.py::test_a_package_manager_that_is_at_work_is_waited_for

inventory-not-read:
  title: The cluster's inventory cannot be read
  codes: [inventory-not-read]
  means: "`cluster.json` was edited or truncated, or a newer swarmbook wrote it. A guess could name the wrong machines."
  fix: |
    Restore the file, or use the swarmbook that wrote it. The machines still exist; in the lab: `docker ps --filter name=swarmbook-NAME`.
  test: tests/live/test_hardship.py::test_cluster_folder_that_is_not_ours_to_read

provider-says-no:
  title: The provider of rented machines refused
  codes: [provider-says-no]
  means: "SoftLayer or EC2 refused, and the message quotes its own words: a quota, something that the account does not offer, or credentials without that permission."
  fix: |
    Follow what the message reports. `swarmbook plan PARAMS --only 01` checks again without ordering; [docs/rehearsal.md](rehearsal.md) lists refusals that were seen.
  test: tests/live/test_rehearsal.py::test_what_the_service_refuses_is_told_in_its_words

name-differs:
  title: A machine has another hostname
  codes: [name-differs]
  means: The swarm, Consul and the members identify a machine by its hostname, and the parameters call it something else. The preflight found this; nothing was installed on any machine.
  fix: |
    `hostnamectl set-hostname NAME` on the machine, or use its own name in `nodes` (the row shows the line to use).
  test: tests/live/test_preflight.py::test_a_name_that_differs

clocks-differ:
  title: A node's clock is wrong
  codes: [clocks-differ]
  means: The clocks of two nodes differ by more than the network delay explains. A new certificate is not valid yet on the node whose clock is behind, so TLS is refused; and the nodes' logs cannot be compared.
  fix: |
    On the node with the wrong clock: `timedatectl set-ntp true`, or install chrony; `timedatectl timesync-status` shows its time server. Then run 01 again.
  test: tests/live/test_preflight.py::test_a_clock_that_is_off

port-held:
  title: A required port is in use
  codes: [port-held]
  means: Another program uses the port, or an earlier cluster was not removed. The preflight found this; nothing was installed on any machine.
  fix: |
    `swarmbook ssh NODE ss -lntup` shows the program. Stop it, or choose another port if there is a parameter for it.
  test: tests/live/test_preflight.py::test_a_port_that_is_held

ports-closed:
  title: Nodes do not reach each other
  codes: [ports-closed]
  means: "Connections or datagrams between two nodes do not arrive, at exactly the addresses and ports the cluster will use. Likely causes: a firewall on a host, a security group, or a wrong private address."
  fix: |
    Open the ports listed in the row between the nodes (2377/tcp, 7946, 4789/udp and so on), or set the right address in `private_addresses`.
  test: tests/live/test_preflight.py::test_ports_that_are_closed

wall-taken-back:
  title: A wall shut what must stay open, and was taken back
  codes: [wall-taken-back]
  means: "After the walls were loaded, a new login to a node failed, or two nodes did not reach each other any more. The walls were taken back; a node that cannot be reached opens by itself within a minute."
  fix: |
    `swarmbook ls` lists the addresses by which the walls know the nodes. Where a node sends from another one, name that one in `private_addresses`. `firewall: never` does without walls; shut the cluster's ports in front of the nodes then.
  test: tests/live/test_attacks.py::test_a_wall_that_shuts_out_ssh_falls_by_itself

packets-too-large:
  title: A link carries smaller packets than its MTU
  codes: [packets-too-large]
  means: Large packets between two nodes are lost, small ones arrive. Logins work, and the first state transfer hangs.
  fix: |
    Set the same MTU on all links between the nodes, or set `overlay_mtu` to the size that arrives minus VXLAN's 50 bytes.
  test: tests/live/test_preflight.py::test_a_link_that_is_narrower_than_it_says

# -- disks and engines -------------------------------------------------------------------------------------------------

disk-not-empty:
  title: The second disk holds data that swarmbook did not write
  codes: [disk-not-empty]
  means: The disk has a partition table, a file system or a volume group that the book did not create. No disk of any node was touched.
  fix: |
    Check what it is: `swarmbook ssh NODE lsblk -f`. If the data may be destroyed: `wipe_disks: [NODE]` in the parameters, and DESTROY when asked. If it is the wrong disk, name the right one in `docker_disk`.
  test: tests/live/test_hardship.py::test_disk_with_foreign_data

engine-settings-not-read:
  title: The engine's settings are not JSON
  codes: [engine-settings-not-read]
  means: "`/etc/docker/daemon.json` on that node is not valid JSON. swarmbook merges its settings into that file, and cannot merge into a file it cannot read. The file was left as it is."
  fix: |
    `swarmbook ssh NODE`, fix or move the file, then run again.
  test: tests/live/test_hardship.py::test_broken_daemon_json

engine-does-not-start:
  title: A node's engine does not start
  codes: [engine-does-not-start]
  means: "Likely causes: a setting this version does not know, a full disk, or a file system that does not suit the storage driver. The message quotes the engine's last log lines."
  fix: |
    What the book wrote was taken back, and an engine that ran before runs again. `swarmbook ssh NODE journalctl -u docker -n 50`; fix what it reports; then `swarmbook run PARAMS --from 03`.
  test: tests/live/test_hardship.py::test_engine_that_does_not_start

engine-stopped:
  title: A node's engine does not run
  codes: [engine-stopped]
  means: "The machine answers, and its Docker Engine does not: it was stopped, or it failed. With it the node's swarm manager, its Consul agent and its member of the database are gone. The others keep running as long as they are a majority."
  fix: |
    `swarmbook run PARAMS --from 03` starts it and waits until everything on the node is back. If it stops again: `swarmbook ssh NODE journalctl -u docker -n 50`.
  test: tests/live/test_by_hand.py::test_break_it_and_see

engine-settings-rule-out:
  title: An engine is set to what rules a swarm out
  codes: [engine-settings-rule-out]
  means: "The host's own `daemon.json` or start line has a setting with which no swarm or none of the book's services runs (`live-restore`, `cluster-store`, `userns-remap`), or one on the command line that the book writes into the file: dockerd does not start when it is given both. Nothing was touched."
  fix: |
    Take the setting out, if no one on that host needs it, and restart the engine: `systemctl cat docker` and `/etc/docker/daemon.json` show where it stands. Otherwise leave the host out of `nodes`.
  test: tests/live/test_generic.py::test_an_engine_of_the_hosts_own_is_as_before_when_it_does_not_take_what_we_write

images-do-not-fit:
  title: A node's disk is full
  codes: [disk-full, image-not-taken]
  foreign: ['no space left on device']
  means: The disk that the engine writes to, usually the one under `/var/lib/docker`, is full or nearly full.
  fix: |
    `swarmbook ssh NODE df -h /var/lib/docker` shows the space; free some (`docker image prune`), or give the node a larger disk.
  test: tests/live/test_hardship.py::test_full_disk

# -- swarm, Consul, network, members -----------------------------------------------------------------------------------

consul-port-taken:
  title: A port that Consul needs is in use
  codes: [consul-port-taken]
  means: Another program listens on that port of the node, often a name server on port 53 or another Consul.
  fix: |
    `swarmbook ssh NODE ss -lntup` shows the program. Stop it, or choose another `consul_https_port`; port 53 on the private address must be free.
  test: tests/live/test_hardship.py::test_port_of_consul_in_use

subnet-taken:
  title: The overlay's subnet is in use
  codes: [subnet-taken]
  foreign: ['pool overlaps with', 'networks have overlapping IPv[46]']
  means: A node already has a route to that subnet. Packets for the members would go to the wrong place.
  fix: |
    Choose another `overlay_subnet`, or another `swarm_address_pool`, to which no node has a route: `swarmbook ssh NODE ip route`.
  test: tests/live/test_hardship.py::test_overlay_on_a_network_of_the_nodes

lab-port-taken:
  title: A port on which a lab machine is published is in use
  codes: [lab-port-taken]
  foreign: ['port is already allocated', 'failed to bind (host )?port', 'Bind for [0-9.:]+ failed']
  means: A lab machine keeps its published ports over a restart, so that the addresses you were given stay right. Another program has taken one of them meanwhile.
  fix: |
    See what has it (`ss -ltnp`, with the port of the message), and stop it; or make the machine again: `swarmbook rebuild PARAMS`.
  test: tests/unit/test_lab_machines.py::test_a_port_that_is_taken_is_left_to_its_owner

member-port-taken:
  title: A member's port is in use
  codes: [member-port-taken]
  means: Another program listens on `mariadb_port` of that node. Nothing was started.
  fix: |
    Stop the program (`swarmbook ssh NODE ss -lntp`), or choose another `mariadb_port`; 0 publishes no port.
  test: tests/live/test_hardship.py::test_port_of_the_member_in_use

founding-failed:
  title: The first member does not bootstrap
  codes: [founding-failed]
  means: An initial script failed, or the server does not start with its settings. The incomplete data was set aside, and the cluster does not exist yet.
  fix: |
    The message quotes the member's last lines: fix what they report. Run again: the bootstrap starts from the beginning.
  test: tests/live/test_canaries.py::test_no_canary_is_found_and_the_search_would_find_them

member-down:
  title: A member does not run
  codes: [member-down]
  means: Its service was scaled down, its node is drained, or the server exits right after it starts. The other members continue as long as they are a majority.
  fix: |
    `swarmbook logs PARAMS NODE` shows its last log lines. `swarmbook run PARAMS --from 07` lets it join again; that never bootstraps over data.
  test: tests/live/test_hardship.py::test_a_member_that_does_not_run

writer-not-synced:
  title: A member that is not Synced cannot become the writer
  codes: [writer-not-synced]
  means: "`switch-writer` names the member that is to take the writes. One that joins, sends its state to a joiner, or is cut off lags behind: the writer was not asked to hand over, or gave up waiting for that member after 10 s. It goes on."
  fix: |
    Wait until `swarmbook status PARAMS` shows the member as Synced, or name another one.
  test: tests/live/test_endpoint.py::test_a_member_that_is_not_synced_does_not_become_the_writer

no-writer:
  title: There is no writer that could hand over
  codes: [no-writer]
  means: "The writer was lost just now, and the others choose another one within seconds; or its agent does not run, while its server does: then no other member takes its place, since it could still commit. The container starts its agent again by itself."
  fix: |
    `swarmbook status PARAMS`, then the command again. If it stays so, `swarmbook logs PARAMS NODE` shows what the agent says; restarting the member's container makes another member the writer.
  test: tests/live/test_endpoint.py::test_there_is_no_writer_to_hand_over

# -- backups -----------------------------------------------------------------------------------------------------------

restic-not-here:
  title: The program restic is not on this computer
  codes: [restic-not-here]
  means: "Backups are encrypted and kept by restic, which runs on the computer that runs swarmbook. Nodes do not need it."
  fix: |
    `sudo apt-get install restic`, or your system's package, 0.14 or newer. Then the command again.
  test: tests/live/test_backup.py::test_restic_is_not_here

backup-failed:
  title: A backup failed
  codes: [backup-failed]
  means: "mariadb-backup did not say `completed OK!`, or what came from it was not whole. restic was ended before it saw an end: there is no snapshot of it, and earlier ones are as they were."
  fix: |
    The message quotes the last words of mariadb-backup. If a data file could not be read, look at the node's disk: `swarmbook logs PARAMS NODE`. Then `swarmbook backup PARAMS`.
  test: tests/live/test_backup.py::test_a_backup_that_fails_leaves_no_snapshot

repository-not-there:
  title: The repository of the backups is not there
  codes: [repository-not-there]
  means: "`backup_repository` leads to a place that holds no repository, or that does not answer. A backup makes a repository where there is none; a restore does not."
  fix: |
    Correct `backup_repository`, or mount or start what holds it. Left empty, it is `backups/CLUSTER` in the book's folder.
  test: tests/live/test_backup.py::test_what_cannot_be_restored_is_refused_before_anything_is_touched

repository-locked:
  title: The repository of the backups is locked
  codes: [repository-locked]
  means: "Another restic works on it, or was killed on another computer less than half an hour ago. The lock of one that was killed on this computer is removed."
  fix: |
    Wait for the other one. Where none works on it any more: `restic -r REPOSITORY unlock`. Then the command again.
  test: tests/live/test_backup.py::test_a_locked_repository

repository-password:
  title: The password is not that of the repository
  codes: [repository-password]
  means: "Without its password no one can read a repository. A generated one lies in the cluster's folder, and goes with it: `swarmbook cancel` removes it."
  fix: |
    Put the password into a file, mode 0600, and name it: `backup_password: file:PATH`. If it is lost, what is in the repository is lost; choose another `backup_repository` for new backups.
  test: tests/live/test_backup.py::test_what_cannot_be_restored_is_refused_before_anything_is_touched

repository-failed:
  title: Restic failed
  codes: [repository-failed]
  means: "restic ended with an error of another kind than those that have a section of their own. The message quotes it. The database was not touched."
  fix: |
    Read what restic says; `restic -r REPOSITORY check` looks at the whole repository, and restic's own documentation says how a damaged one is repaired.
  test: tests/live/test_backup.py::test_a_damaged_repository

standby-of-nothing:
  title: There is no cluster that this one could follow
  codes: [standby-of-nothing]
  means: "`standby_of` is empty, or the cluster that it names cannot be followed: it writes no binary log, its members have no port on their nodes, it has no endpoint, or it was not built from this folder."
  fix: |
    Set `standby_of` to that cluster's parameters file. There, set `mariadb_binlog_days`, `mariadb_port` and `with_endpoint: true`, and run the book.
  test: tests/live/test_standby.py::test_what_cannot_be_followed_is_refused

standby-not-seeded:
  title: The standby was not made from a backup of the cluster that it is to follow
  codes: [standby-not-seeded]
  means: "A replica goes on behind the last transaction that it has. This cluster holds none of the other one's, or took writes of its own after it had taken over; what it would replicate would not fit what it holds."
  fix: |
    Take a backup of the other cluster and restore it here: `swarmbook restore PARAMS --of CLUSTER`. What is here is set aside first, and you are asked.
  test: tests/live/test_standby.py::test_what_cannot_be_followed_is_refused

standby-cannot-read:
  title: The standby cannot read from the cluster that it follows
  codes: [standby-cannot-read]
  means: "No member of that cluster answers, it does not let the standby in, or it has no longer the binary logs that the standby lacks. The first step of 28 has the replica's own words."
  fix: |
    `swarmbook status` with that cluster's file says whether it serves. The standby's nodes have to reach `mariadb_port` on its nodes; where there is a wall, `mariadb_clients` lets networks in. If the logs are gone ("Could not find GTID state requested"), the standby was away for longer than `mariadb_binlog_days`: restore it from a new backup. After that, and after a change of its authority: `swarmbook standby PARAMS`. "No route to host" from a node that does reach the other cluster: its engine has given `docker_gwbridge` the subnet that cluster is in; `sysctl -w net.ipv4.conf.docker_gwbridge.proxy_arp=1` on the standby's nodes leads members there.
  test: tests/live/test_standby.py::test_a_source_that_is_lost

standby-lags:
  title: The standby is too far behind, or its source still takes writes
  codes: [standby-lags]
  means: "A takeover by switch stops the writes of the other cluster until the last of them is here, so it is not begun while that would take long. One by loss is refused while the other cluster takes writes: two that do cannot be joined again."
  fix: |
    Wait until the first step of 28 shows the standby close behind; a long transaction or a schema change holds it up. Nothing was changed, or the other cluster takes writes again.
  test: tests/live/test_standby.py::test_a_source_that_serves_is_not_lost

snapshot-unknown:
  title: There is no such snapshot
  codes: [snapshot-unknown]
  means: "No complete snapshot has this id, or more than one begins with it; or this cluster has none yet. One that was broken off is never restored."
  fix: |
    `swarmbook backup PARAMS` takes one. The first step of 27 lists those that there are; name one with `swarmbook restore PARAMS --snapshot ID`.
  test: tests/live/test_backup.py::test_what_cannot_be_restored_is_refused_before_anything_is_touched

snapshot-of-another:
  title: The snapshot is of another cluster
  codes: [snapshot-of-another]
  means: "Its tags name another cluster or database than the one that you restore. Nothing was touched."
  fix: |
    If that cluster is meant, say so: `swarmbook restore PARAMS --snapshot ID --of CLUSTER`. Otherwise choose another snapshot.
  test: tests/live/test_backup.py::test_what_cannot_be_restored_is_refused_before_anything_is_touched

snapshot-of-another-series:
  title: The snapshot is of another series of MariaDB
  codes: [snapshot-of-another-series]
  means: "A backup holds the files of a server as they are. mariadb-backup makes data of them that a server can start on, and only for its own series. Nothing was touched."
  fix: |
    Set `mariadb_version` to the snapshot's series and restore again. After that, a run with a later series upgrades the members, one after the
    other; a run with an earlier one is refused.
  test: tests/live/test_upgrade.py::test_a_backup_from_before_the_upgrade

snapshot-damaged:
  title: A snapshot is damaged
  codes: [snapshot-damaged]
  means: "It could not be read to its end, a checksum was another one, or mariadb-backup could not prepare it. That is found before the members are stopped: the database was not touched, and what was fetched was removed again."
  fix: |
    Restore another snapshot: `swarmbook restore PARAMS --snapshot ID`. `restic -r REPOSITORY check --read-data` finds what else is damaged.
  test: tests/live/test_backup.py::test_a_damaged_snapshot_does_not_touch_the_database

moment-outside:
  title: A moment is outside the archive
  codes: [moment-outside]
  means: "No backup is from before it, or the archive of binary logs ends before it, or the backup before it was taken when the members wrote no binary log. Nothing was touched."
  fix: |
    The message names the nearest moment that can be had. What was committed since the last `swarmbook archive PARAMS` is on the members alone: run it, then restore. A restored cluster has a history of its own, which begins with its first backup: `swarmbook backup PARAMS`.
  test: tests/live/test_backup.py::test_moments_that_cannot_be_had_touch_nothing

moment-behind-gap:
  title: A moment is behind a gap in the archive
  codes: [moment-behind-gap]
  means: "Transactions between the backup before it and the moment were archived from no member, so what followed them cannot be replayed. The message names them, and the latest moment before them. Nothing was touched."
  fix: |
    Restore the latest moment before the gap, or one after the next backup. Then `swarmbook backup PARAMS`: from a new backup on, the gap is no obstacle. Logs are missing where `swarmbook archive` did not run for `mariadb_binlog_days`.
  test: tests/live/test_backup.py::test_moments_that_cannot_be_had_touch_nothing

restore-no-room:
  title: A disk has too little room for a restore
  codes: [restore-no-room]
  means: "A restored database lies beside the one that it replaces, until you remove that; each member needs room for a whole copy. This is measured before anything is touched."
  fix: |
    Remove what earlier restores have replaced (`replaced-1` and so on beside the data), or give the node a larger disk. Then the command again.
  test: tests/live/test_backup.py::test_what_cannot_be_restored_is_refused_before_anything_is_touched

interrupted:
  title: The run was interrupted
  codes: [interrupted]
  means: Ctrl-C or a signal stopped it. The running step was ended, the notebook was saved, and no cell that did not run is marked as completed.
  fix: |
    Run again: it continues from what exists. `swarmbook run --resume runs/CLUSTER/STAMP` links the two records.
  test: tests/live/test_hardship.py::test_interrupted
