# The IDs that releases up to 0.6.0 stored in run records and plans, as ID: title. Only the readers use this file.
# {name} matches one word, and {name...} any text.

# Steps in run records.
step:
  A cell of one's own: Custom cell
  Reach them: Log in to the nodes
  Preflight: Run the preflight checks
  Lay out the second disk: Format and mount the second disk
  Put up the walls: Configure the firewall
  Renew what has ended: Renew expired certificates
  Ask Consul from inside a container: Test DNS from a container
  Look from outside: Check the firewall
  Look at the certificates: Check the certificates
  Keep every node in it: Attach every node to the network
  Test it with full-size packets: Test with full-size packets
  Bootstrap one, join the rest: Start the Galera cluster
  Let the right ones in: Create the database accounts
  Write on each, read on all: Test replication
  Look at the members' certificates: Check the members' certificates
  Who worked when: Show the timeline
  Log in as the application does: Connect as the application
  Let it work, and break something: Run the workload
  Hold it against what is there: Verify the committed data
  Put HAProxy in front: Deploy HAProxy
  Ask as an application asks: Test the endpoint
  Let them go: Remove the surplus nodes
  Each in turn: Process one node at a time
  Let the watchers in: Create the monitoring credentials
  Put Prometheus on the swarm: Deploy Prometheus and the exporters
  Is everyone asked?: Check the targets and alert rules
  The last minutes: Plot recent metrics
  Where the members stand: Compare the members' positions
  Decide, and go on: Recover the cluster
  What is there: List the existing backups
  Take one: Take a backup
  Archive what comes after it: Archive the binary logs
  Restore it for a trial: Run a test restore
  What can be restored: List the restorable backups
  Fetch, prepare, put in place: Restore the backup
  Why a second cluster, and why not one large one: Show the replication status
  Follow: Start replication
  Take over: Promote the standby
  Make new ones: Generate new secrets
  Who would be hit: Review the fault
  Do it: Inject the fault
  Cancel: Delete the machines

# Steps in plans.
plan_step:
  wall: firewall
  certificates that have ended: expired certificates
  election: writer election
  shrink: node removal
  discard: machine removal
  admission: monitoring credentials
  watch: monitoring
  follow: replication
  take over: promotion

# Names of checks.
check:
  # 00 to 02
  book's folder: project directory
  Docker Engine for the machines: local Docker Engine
  who can read the private key: read access to the private key
  logs in: SSH login
  kernel, to know: optional kernel features
  packages, to know: package manager activity
  SSH forwards connections: SSH port forwarding
  a machine of its own: unique machine identity
  address among the nodes: private address
  names of the others: addresses that other nodes' names resolve to
  name servers, to know: DNS response time
  clock, from here: clock, compared with this computer
  ports of the others: ports on the other nodes
  MTU to the others: MTU to the other nodes
  its ports, from this computer: cluster ports, tested from this computer
  updates waiting: pending updates
  under {path}: storage for {path}
  engine waits for it: Docker requires the mount
  # 03 to 06
  wall: firewall
  for {sources...} alone: ports restricted to {sources...}
  "{purpose}: its CA": "{purpose} CA validity"
  "{purpose}: certificate": "{purpose} certificate validity"
  agent runs: running agent service
  files in {path} that differ: outdated files in {path}
  follows leader: Raft leader known to this server
  a stranger reads KV: HTTP status of a KV read without a token
  the node's own resolv.conf: name servers in the node's resolv.conf
  who may write raft ({cve}): agents that can write to Raft ({cve})
  secrets that were replaced: obsolete swarm secrets
  a container's first name server: first name server in a container
  service {name}: definition of service {name}
  nodes that it leaves out: nodes excluded from the service
  "{size} bytes to {node}, and {larger}": packets of {size} and {larger} bytes to {node}
  # 07 to 09
  got its data by: source of the initial data
  bootstrap mark: bootstrap marker file
  "{user}@'%' is let in by": authentication of {user}@'%'
  root and earlier administrators: remote login for root and former administrators
  versions, to know: versions
  rows of all that take writes, read here: test rows received from the writable members
  members that take writes: writable members
  members that take writes while it follows {source}: writable members while replicating from {source}
  "{name}, from this computer, leads to": target of {name}, from this computer
  "{name}: TLS, the name verified": TLS to {name}, host name verified
  its tables: workload tables
  target of {name}: target of {name} in Consul
  accounts together, in each read: total balance in every read
  accounts together: total balance
  commits acknowledged, and there: acknowledged commits present
  accounts that hold what the transfers make of them: accounts whose balance matches the transfers
  # 20 to 25
  the writer: elected writer
  the one that follows {source}: member that replicates from {source}
  "{member} is": role of {member}
  "{name}, in a container": DNS lookup of {name} in a container
  "{name} leads to": target of {name}
  a row of the writer's, read by the reader: test row, read through the reader endpoint
  TLS, both names verified: TLS to both endpoints, host names verified
  TLS, the name verified: TLS, host name verified
  "{member} takes writes": "{member} accepts writes"
  takes writes while it follows {source}: accepts writes while replicating from {source}
  machines that are not named: machines not listed in the parameters
  nodes of the swarm that are not named: swarm nodes not listed in the parameters
  members that are not named: members not listed in the parameters
  Consul servers that are not managers': Consul servers on nodes that are not managers
  what is left of its machine: remaining resources of the old machine
  rules that fail: rules with evaluation errors
  does not run yet: monitoring services that are not running
  alerts that fire now: firing alerts
  what watches, on the node's own addresses: monitoring ports open on the node's addresses
  its member: Galera member
  histories: distinct cluster UUIDs
  # 26 to 30
  the password: repository password
  archived now: newly archived transactions
  longest outside the archive: longest delay before archiving
  moments that can be had: point-in-time restore range
  restored for a trial: test restore
  tables that are not well: tables that fail CHECK TABLE
  checksums, against the member's: table checksums, compared with the member
  data in place: data directory
  what was replaced: previous data
  members that run: running members
  follows: replication source
  its replica: replica state
  takes writes: accepts writes
  accepts writes: recovered cluster accepts writes
  writable members: writable members during the migration
  the fault was done: fault injected
  noticed by a member that was not hit: time until an unaffected member detected the fault
  two members took commits at once: two members accepted commits at the same time
  all members serve again, by themselves: all members recovered automatically
  the swarm, its services and Consul are whole again: swarm, services and Consul recovered
  # 90 and 91
  what is left of the book: remaining swarmbook components
  what is left of the cluster: remaining cluster resources

# Expected and actual values of checks.
value:
  there: present
  not there: missing
  another: different
  one for all: the same on all members
  as the file says: matches the stack file
  answers, or can be started: running, or can be started
  of an account: available
  "{count} that the book is built on": "{count} required"
  one that the book knows, with systemd: supported, with systemd
  one of its own: assigned to this node
  "{correct} theirs, {unknown} unknown": "{correct} correct, {unknown} not resolvable"
  free, or the book's own: free, or used by swarmbook
  "{size} bytes pass whole": "{size} bytes without fragmentation"
  shut: closed
  shut when 03 has run: closed after notebook 03
  stands: active
  loaded, unchanged, and at boot: loaded, unchanged, enabled at boot
  has not ended: not expired
  none has ended: none expired
  answers us, refuses strangers: accepts swarmbook, rejects untrusted clients
  was not there to ask: not available
  not ours: not the Consul agent
  servers alone: servers only
  servers alone, or as accepted: servers only, unless the risk is accepted
  passes, does not: delivered, dropped
  passes, passes: delivered, delivered
  does not, passes: dropped, delivered
  does not, does not: dropped, dropped
  used up, or none: consumed, or none
  not in its log any more: no longer in the log
  no member answered: no member responded
  all, or the writer alone: all, or only the writer
  the writer alone: only the writer
  there or not: present or absent
  left or removed: kept or removed
  "{role}, open": "{role}, writable"
  "{role}, fenced": "{role}, read-only"
  had its turn: done
  as before: unchanged
  serves: in service
  what is new: all new transactions
  nothing waited: no delay
  of the snapshot: restored from the snapshot
  "none: it joins": empty until the member joins
  until it takes over: any, until promotion
  a copy elsewhere, where backups should outlive the cluster's folder: keep a copy outside the cluster directory
  generated, in the cluster's folder: generated, stored in the cluster directory
  "{seconds} s are wanted": "{seconds} s or less"
  not at all: not detected
  "not comparable: there were commits meanwhile": not comparable, because of commits during the test
  from the last backup up to now: from the last backup until now
  a server starts on it: a server starts on the restored data
  left alone: not managed
  a copy, SST or IST: initial copy, SST or IST
  used up: consumed
  a certificate of {subject...}: a certificate with the subject {subject...}
  a password over TLS, to read status and variables: password over TLS, read access to status and variables
  no such login: account missing
  another password: different password
  no one: none
  open to anyone: unrestricted
  "not looked at: {reason...}": "not tested: {reason...}"
  "{tried} of {ports} reached; the others not tried: no test listener starts on a node in use": "{tried} of {ports} reached; the rest were not tested, because the nodes are in use"
  "{tried} of {ports} reached; the others not tried: no test listener starts on a node in use; {firewalls...}": "{tried} of {ports} reached; the rest were not tested, because the nodes are in use; {firewalls...}"
  installed; 01 starts it: installed; notebook 01 starts it
  not there; 01 installs docker.io and starts it: not installed; notebook 01 installs docker.io and starts it
  "not there: apt-get install openssh-client": "not installed; run: apt-get install openssh-client"
  nothing is known to be missing: no missing features detected
  to the engine's API and Consul's: to the Docker API and the Consul API
  shared with none of {nodes...}: unique, compared with {nodes...}
  "{names...} asked, each answered within {seconds} s": "{names...} looked up, each with a response within {seconds} s"
  within {seconds} s of the others': within {seconds} s of the other nodes
  within {seconds} s of this computer's: within {seconds} s of this computer
  "{seconds} s apart at most": at most {seconds} s apart
  "not tried to {count} of {nodes...}: ping is missing, or too slow to answer": "not tested for {count} of {nodes...}: ping is not installed, or timed out"
  not alive no member: not a Consul member
  its own data, {seconds} s: its existing data, {seconds} s
  a copy of the founder's, {seconds} s: copy of the bootstrap node's data, {seconds} s
  none, until 07: none until notebook 07 runs
  "no: it is a standby": no (standby cluster)
  "not comparable: there were commits since the backup": not comparable, because of commits since the backup
  others, too: other users as well
  does not answer: unresponsive

# The IDs of these values are common words, which are translated only in the checks with these titles.
only_in:
  present:
    - bootstrap marker file
    - Consul's token {name}
    - data directory
    - firewall
    - test row, read through the reader endpoint
  missing: ["Consul's token {name}", "test row, read through the reader endpoint"]
  different: ["definition of service {name}", "authentication of {user}@'%'"]
  the same on all members: [wsrep_cluster_state_uuid, cluster state uuid]
  available: [credentials]
  closed: ["cluster ports, tested from this computer"]
  active: [firewall]
  unrestricted: ["ports restricted to {sources...}"]
  consumed: [bootstrap marker file]
  done: [members, engines, system]
  none: [replication source]
  unresponsive: ["{member} accepts writes"]
  "{role}, writable": ["role of {member}"]
  "{role}, read-only": ["role of {member}"]
