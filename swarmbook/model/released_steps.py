"""The IDs that stored data uses for steps whose titles have changed since their release.

Never change an ID: ``swarmbook diff`` uses the IDs to match the steps of two runs. A new step needs no entry.
"""

#: The ID in JSON output and run records, by the step's title. Any other step's ID is its title.
IDS_BY_TITLE = {
    "Custom cell": "A cell of one's own",
    "Log in to the nodes": "Reach them",
    "Run the preflight checks": "Preflight",
    "Format and mount the second disk": "Lay out the second disk",
    "Configure the firewall": "Put up the walls",
    "Renew expired certificates": "Renew what has ended",
    "Test DNS from a container": "Ask Consul from inside a container",
    "Check the firewall": "Look from outside",
    "Check the certificates": "Look at the certificates",
    "Attach every node to the network": "Keep every node in it",
    "Test with full-size packets": "Test it with full-size packets",
    "Start the Galera cluster": "Bootstrap one, join the rest",
    "Create the database accounts": "Let the right ones in",
    "Test replication": "Write on each, read on all",
    "Check the members' certificates": "Look at the members' certificates",
    "Show the timeline": "Who worked when",
    "Connect as the application": "Log in as the application does",
    "Run the workload": "Let it work, and break something",
    "Verify the committed data": "Hold it against what is there",
    "Deploy HAProxy": "Put HAProxy in front",
    "Test the endpoint": "Ask as an application asks",
    "Remove the surplus nodes": "Let them go",
    "Process one node at a time": "Each in turn",
    "Create the monitoring credentials": "Let the watchers in",
    "Deploy Prometheus and the exporters": "Put Prometheus on the swarm",
    "Check the targets and alert rules": "Is everyone asked?",
    "Plot recent metrics": "The last minutes",
    "Compare the members' positions": "Where the members stand",
    "Recover the cluster": "Decide, and go on",
    "List the existing backups": "What is there",
    "Take a backup": "Take one",
    "Archive the binary logs": "Archive what comes after it",
    "Run a test restore": "Restore it for a trial",
    "List the restorable backups": "What can be restored",
    "Restore the backup": "Fetch, prepare, put in place",
    "Show the replication status": "Why a second cluster, and why not one large one",
    "Start replication": "Follow",
    "Promote the standby": "Take over",
    "Generate new secrets": "Make new ones",
    "Review the fault": "Who would be hit",
    "Inject the fault": "Do it",
    "Delete the machines": "Cancel",
}
TITLES_BY_ID = {id: title for title, id in IDS_BY_TITLE.items()}

#: The title that a plan displays, by the step's ID in plans (``Step.name``). Any other step is displayed by its ID.
PLAN_TITLES_BY_ID = {
    "wall": "firewall",
    "certificates that have ended": "expired certificates",
    "election": "writer election",
    "shrink": "node removal",
    "discard": "machine removal",
    "admission": "monitoring credentials",
    "watch": "monitoring",
    "follow": "replication",
    "take over": "promotion",
}
