# The challenges. To keep them unspoiled, do not read this file.
#
# Each step of `inject`, `solution` and `reset` has one of these keys:
#   run     a shell script, as root on the node that `at` names
#   until   the same, repeated until it succeeds
#   do      an action of Lab in challenge_lab.py
# `at` is node, other or third (the three members, in random order), manager, all, or local (the learner's terminal).
# Attempt.fill in incidents.py lists the @{placeholders}.

challenges:
  lost-quorum:
    symptom: >-
      The application is down. It can connect to only one database server, and every query there fails with
      "WSREP has not yet prepared node for application use".
    hints:
      - Run `swarmbook status PARAMS`. How many members does the remaining member see?
      - Swarm normally restarts a crashed member. Find out why it does not, with `docker service ls` on a manager.
      - Two services have zero replicas. After an outage, the members resume only when all of them are running.
    debrief: >-
      The members on @{other} and @{third} crashed, and their services were scaled to zero. One member of three is not
      a majority, so the member on @{node} refused all queries. Start both missing members: all three then compare
      their positions and resume. Forcing the remaining member to become primary is risky, because an acknowledged
      commit may be only on another member's disk.
    inject:
      # A frozen server cannot leave the group cleanly, which would preserve the quorum.
      - {at: other, run: "docker exec @{container} pkill -STOP -x mariadbd"}
      - {at: third, run: "docker exec @{container} pkill -STOP -x mariadbd"}
      - &non-primary
        at: node
        until: |-
          @{mariadb} -Ne "SHOW STATUS LIKE 'wsrep_cluster_status'" | grep -i non-primary
      - {at: manager, run: "docker service scale --detach @{galera}_@{other}=0 @{galera}_@{third}=0"}
      - {at: other, until: 'docker kill @{container} || [ -z "@{container}" ]'}
      - {at: third, until: 'docker kill @{container} || [ -z "@{container}" ]'}
    solution:
      - {at: manager, run: "docker service scale --detach @{galera}_@{other}=1 @{galera}_@{third}=1"}

  full-outage:
    symptom: >-
      The database has been down since last night's maintenance. All machines and containers are running again, but
      every connection is refused. Customers were placing orders until the last server stopped.
    hints:
      - Run `swarmbook status PARAMS` to see why the members are waiting, and read docs/recovery.md.
      - In a terminal, `swarmbook recover PARAMS` shows each member's position as UUID:SEQNO.
      - One member has no data. Of the other two, only the member with the higher sequence number has every order.
    debrief: >-
      The members stopped one after another, and the member on @{node} accepted orders after the others had stopped.
      The member on @{third} then lost its data, so the members could not prove which position was the highest.
      Bootstrap from the member with the highest sequence number. Bootstrapping from @{other} also produces a healthy
      cluster, but without the last orders, which then remain only in a forked-TIME directory on @{node}.
    inject:
      - {at: manager, run: "docker service scale --detach @{galera}_@{third}=0"}
      - {at: third, until: '[ -z "@{container}" ]'}
      - {at: manager, run: "docker service scale --detach @{galera}_@{other}=0"}
      - {at: other, until: '[ -z "@{container}" ]'}
      - {do: place_orders}
      - {at: manager, run: "docker service scale --detach @{galera}_@{node}=0"}
      - &stopped {at: node, until: '[ -z "@{container}" ]'}
      - {at: third, run: "rm -rf @{data}/data @{data}/reached"}
      - {at: manager, run: "docker service scale --detach @{galera}_@{node}=1 @{galera}_@{other}=1 @{galera}_@{third}=1"}
      - {at: all, until: "docker exec @{container} grep operator /run/galera/startup.json"}
    solution:
      - {at: local, run: "swarmbook recover PARAMS --member @{node}"}

  full-disk:
    symptom: >-
      One database server was restarted this morning and has not come back. The other two still work.
    hints:
      - Find the member with `swarmbook status PARAMS`, and read its log with `swarmbook logs PARAMS`.
      - Run `df -h` on that node.
      - Find the largest directories with `du -h --max-depth=1 @{data}`. Do not delete anything in `data`.
    debrief: >-
      Old dumps filled the data disk of @{node}. The member had to create its write-set cache at startup, and could not.
      Delete the dumps, and Swarm's next restart succeeds. Keep dumps on a different disk, and alert on free space.
    inject:
      - at: node
        run: |-
          # With storage_layout: existing, the data is on the disk of the computer that runs the lab.
          if [ "$(df -m --output=size @{data} | tail -n 1)" -gt @{disk_mb} ] ||
            [ "$(stat -f -c %i @{data})" = "$(stat -f -c %i /lab)" ]; then
            echo "this challenge requires the data to be on the lab machine's second disk"
            exit 1
          fi
      - {at: manager, run: "docker service scale --detach @{galera}_@{node}=0"}
      - *stopped
      - at: node
        run: |-
          rm -f @{data}/data/galera.cache
          mkdir -p @{data}/nightly-dumps
          cd @{data}/nightly-dumps
          sync -f .
          # This much stays free: enough for Docker, but not for the write-set cache.
          fallocate -l 48M reserve
          n=0
          for size in 65536M 8192M 1024M 128M 16M 2M; do
            while n=$((n + 1)); fallocate -l $size dump-$n.sql 2>/dev/null; do :; done
            rm -f dump-$n.sql
            sync -f .
          done
          rm reserve
          sync -f .
      - {at: manager, run: "docker service scale --detach @{galera}_@{node}=1"}
    solution:
      - {at: node, run: "rm -r @{data}/nightly-dumps && sync -f @{data}"}

  blocked-port:
    symptom: >-
      Since a security review, one database server answers every query with "WSREP has not yet prepared node for
      application use". The machines can ping each other, and Swarm reports that all nodes are ready.
    hints:
      - Find the member with `swarmbook status PARAMS`. Its server is running, but cannot reach the other members.
      - Compare the output of `iptables -S INPUT` and `iptables -S OUTPUT` between the nodes.
      - Galera replicates on TCP port 4567, but inside the overlay network. Which port does the overlay network use?
    debrief: >-
      Firewall rules on @{node} dropped UDP port 4789 in both directions. That port carries the overlay network (VXLAN),
      and therefore Galera's replication. The isolated member lost its quorum, and the other two continued. Opening
      port 4567 on the node has no effect, because the node sees only the outer packets. Remove the rules, and the
      member rejoins automatically.
    inject:
      - at: node
        run: |-
          iptables -w -I INPUT -p udp --dport 4789 -j DROP
          iptables -w -I OUTPUT -p udp --dport 4789 -j DROP
      - *non-primary
    solution:
      - at: node
        run: |-
          iptables -w -D INPUT -p udp --dport 4789 -j DROP
          iptables -w -D OUTPUT -p udp --dport 4789 -j DROP

  mtu-mismatch:
    symptom: >-
      Since a network maintenance, the monitoring system reports packet loss between the database machines. An
      ordinary ping shows no loss, and small queries work. The team wants the cause fixed before tonight's import.
    hints:
      - An ordinary ping is 84 bytes long. Try other sizes between the nodes, with `ping -c 1 -M do -s SIZE ADDRESS`.
      - Compare the output of `ip link show eth0` between the nodes.
      - The overlay network was created for an MTU of @{mtu} bytes on every node.
    debrief: >-
      The MTU of eth0 on @{node} was 100 bytes lower than on the other nodes, so it dropped full-size packets without
      an error message. Heartbeats are small, so a cluster can look healthy while large transactions and state
      transfers stall. Restore the MTU. Lowering it on the other nodes is not enough, because the overlay network
      keeps the MTU with which it was created.
    inject:
      - {at: node, run: "ip link set eth0 mtu $((@{mtu} - 100))"}
    solution:
      - {at: all, run: "ip link set eth0 mtu @{mtu}"}

  dropped-table:
    symptom: >-
      Nobody can place or view orders. The application reports "Table '@{database}.challenge_orders' doesn't exist".
      A colleague remembers that a backup job runs on one of the nodes.
    hints:
      - Check whether any member still has the table. Galera replicates DROP TABLE like any other statement.
      - Look in /var/backups on each node.
      - The full dump is older than the last orders. Load it first, and then load the incremental dump.
    debrief: >-
      Someone dropped the table, and Galera dropped it on every member: replication is not a backup. @{node} had a full
      dump and an incremental dump with the later orders. Loading only the full dump brings the application back, but
      loses those orders. For a real cluster, set up point-in-time restore as described in docs/backup.md.
    inject:
      - at: node
        run: |-
          mkdir -p /var/backups/orders
          @{mariadb} @{database} -e 'SET wsrep_sync_wait = 1; SELECT COUNT(*) FROM challenge_orders'
          @{mariadb}-dump --compact --single-transaction --add-drop-table @{database} challenge_orders > /var/backups/orders/full.sql
      - {do: place_orders}
      - at: node
        run: |-
          @{mariadb} @{database} -e 'SET wsrep_sync_wait = 1; SELECT COUNT(*) FROM challenge_orders'
          @{mariadb}-dump --compact --single-transaction --no-create-info --where 'batch = 2' @{database} challenge_orders > /var/backups/orders/incremental.sql
          @{mariadb} @{database} -e 'DROP TABLE challenge_orders'
    solution:
      - {at: node, run: "cat /var/backups/orders/full.sql /var/backups/orders/incremental.sql | @{mariadb} @{database}"}

  expired-certificate:
    symptom: >-
      New connections to one database server fail with a TLS error. Connections that were already open still work.
    hints:
      - The check shows the member and the error. Find the server's certificate with SHOW VARIABLES LIKE 'ssl_cert'.
      - In the container, compare that file with /run/secrets/server_cert.pem. Use `openssl x509 -noout -enddate -in FILE`.
      - A member copies its certificates from the secrets when it starts, or when you run `galera-certificates reload`.
    debrief: >-
      The member on @{node} was serving an expired certificate, although its Swarm secret held a valid certificate.
      Clients check a certificate only when they connect. FLUSH SSL alone reloads the same expired file. Install the
      valid certificate and reload it, which needs no downtime; restarting the member also works. If the secret itself
      has expired, `swarmbook run PARAMS` renews it.
    inject:
      - {do: expire_certificate}
      - {at: node, run: "@{mariadb} -e 'FLUSH SSL'"}
    solution:
      - {at: node, run: "docker exec @{container} galera-certificates reload"}

  drained-node:
    symptom: >-
      The cluster has had only two members since last week's kernel updates. The third machine is running, and its
      member logged no error.
    hints:
      - Find the member with `swarmbook status PARAMS`, then run `docker service ps --no-trunc SERVICE` on a manager.
      - The task is pending, because Swarm finds no suitable node. Run `docker node ls`.
      - Read about the --availability option of `docker node update`.
    debrief: >-
      @{node} was drained for maintenance and never reactivated. Each member is pinned to the node that has its data,
      so Swarm could not start the member elsewhere. One more failure would have cost the quorum. Reactivate the node.
      `swarmbook roll PARAMS system` drains and reactivates each node for you.
    inject:
      - {at: manager, run: "docker node update --availability drain @{node}"}
      - *stopped
    solution:
      - {at: manager, run: "docker node update --availability active @{node}"}

  held-lock:
    symptom: >-
      Since last night, one database server does not show new orders, and writes to it do not complete.
    hints:
      - Compare wsrep_local_state_comment between the members.
      - A member is desynced while it serves a state transfer or a backup. Run SHOW FULL PROCESSLIST on that member.
      - A lock belongs to the session that took it. End that session with KILL.
    debrief: >-
      A backup script on @{node} ran FLUSH TABLES WITH READ LOCK and then hung. The member desynced, so the other
      members continued without flow control while it fell behind. UNLOCK TABLES in another session has no effect.
      Kill the session that holds the lock, and the member catches up without a restart. Find it with SHOW PROCESSLIST,
      because a SELECT waits for the commits that the member cannot apply.
    inject:
      # The writer's agent would end the lock, so a writer hands over first.
      - at: node
        until: |-
          @{mariadb} -Ne 'SELECT name FROM swarmbook.writer' | grep -qx @{galera}-@{node} || exit 0
          @{mariadb} -e "UPDATE swarmbook.writer SET asked = '@{galera}-@{other}' WHERE name = '@{galera}-@{node}'"
          exit 1
      # The automatic remedies never end a session of the account mysql.
      - at: node
        run: |-
          docker exec --detach --user mysql @{container} mariadb -e 'FLUSH TABLES WITH READ LOCK; SELECT SLEEP(2592000) AS nightly_backup'
      - at: node
        until: |-
          @{mariadb} -Ne 'SHOW FULL PROCESSLIST' | grep nightly_backup
    solution:
      - at: node
        run: |-
          @{mariadb} -Ne 'SHOW FULL PROCESSLIST' | awk '/nightly_backup/ {print "KILL " $1 ";"}' | @{mariadb}

  locked-account:
    symptom: >-
      Since an audit of unused accounts, the application cannot log in to any database server. Its password has not
      changed, and all members are Synced.
    hints:
      - The check shows the error that the application receives.
      - Run SHOW CREATE USER for the account `@{user}`.
      - Read about the ACCOUNT clause of ALTER USER.
    debrief: >-
      The account `@{user}` was locked. Galera replicates account statements, so the lock applied to every member.
      Granting privileges does not help, because the server rejects the login before it checks them. Unlock the account
      on any member.
    inject:
      - at: node
        run: |-
          @{mariadb} -e "ALTER USER '@{user}'@'%' ACCOUNT LOCK"
    solution:
      - &unlock
        at: node
        run: |-
          @{mariadb} -e "ALTER USER '@{user}'@'%' ACCOUNT UNLOCK"

# Removes every fault above, whether or not it is present.
reset:
  machines:
    - at: all
      run: |-
        ip link set eth0 mtu @{mtu}
        for chain in INPUT OUTPUT; do
          while iptables -w -D $chain -p udp --dport 4789 -j DROP 2>/dev/null; do :; done
        done
        rm -rf @{data}/nightly-dumps @{data}/hold /var/backups/orders
        systemctl start docker
        docker ps -qf status=paused | xargs -r docker unpause
        pkill -CONT -x mariadbd || true
    - {at: manager, until: "docker node ls -q | xargs -n 1 docker node update --availability active"}
    - {at: manager, run: "docker service scale --detach @{galera}_@{node}=1 @{galera}_@{other}=1 @{galera}_@{third}=1"}
    # A server may not be running yet.
    - at: all
      run: |-
        @{mariadb} -Ne 'SHOW FULL PROCESSLIST' | awk '/nightly_backup/ {print "KILL " $1 ";"}' | @{mariadb} || true
  members:
    - *unlock
    - at: all
      run: |-
        docker exec @{container} openssl x509 -noout -checkend 0 -in /run/galera/tls/server_cert.pem ||
          docker exec @{container} galera-certificates reload
