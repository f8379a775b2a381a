"""Time a baseline build of the same cluster with the fewest raw docker commands, without security or checks.

Usage: python -m benchmarks.raw_docker [--nodes 3] [--repeat 1]

The baseline has no TLS, certificates, passwords, checks, record or persistence across restarts. swarmbook's build time
is compared with it on the same computer in the same hour. It uses the lab's images, so an earlier swarmbook run must
have built them. Everything that it creates is labelled and removed at the end.
"""

import argparse
import contextlib
import json
import secrets
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from swarmbook.images.labels import PREFIX
from swarmbook.providers.lab.privileges import machine_privileges
from tools.lab import Failed, columns, interrupt, managers_for

_LABEL = "swarmbook.floor"
_TIMEOUT_S = 300.0
#: The script that starts a Galera member with the minimum settings.
_START_MEMBER_SCRIPT = """set -e
mkdir -p /var/lib/galera/data /run/mysqld && chown -R mysql:mysql /var/lib/galera /run/mysqld
cat > /tmp/my.cnf <<END
[mariadbd]
datadir = /var/lib/galera/data
socket = /run/mysqld/mysqld.sock
bind_address = 0.0.0.0
binlog_format = ROW
innodb_autoinc_lock_mode = 2
wsrep_on = ON
wsrep_provider = /usr/lib/galera/libgalera_smm.so
wsrep_cluster_name = floor
wsrep_cluster_address = gcomm://$1
wsrep_node_name = $(hostname)
wsrep_sst_method = mariabackup
wsrep_sst_auth = mysql:
[sst]
sst-syslog = -1
END
if [ -z "$1" ]; then
  mariadb-install-db --defaults-file=/tmp/my.cnf --user=mysql --skip-test-db --skip-name-resolve --force --auth-root-authentication-method=socket --wsrep-on=OFF > /dev/null
  exec mariadbd --defaults-file=/tmp/my.cnf --user=mysql --wsrep-new-cluster
fi
exec mariadbd --defaults-file=/tmp/my.cnf --user=mysql
"""


def docker(*arguments: str, given: str | None = None) -> str:
    """Run a docker command and return its output. Raise :class:`Failed` on a non-zero exit code."""
    result = subprocess.run(["docker", *arguments], input=given, capture_output=True, text=True, check=False)
    if result.returncode:
        raise Failed(f"docker {' '.join(arguments)[:200]}", result.returncode, result.stdout + result.stderr)
    return result.stdout.strip()


def newest_image(name: str) -> str:
    """Return swarmbook's most recent image of this name. Raise :class:`Failed` if there is none."""
    tags = docker("images", "--format", "{{.Repository}}:{{.Tag}}", f"{PREFIX}{name}").split()
    if not tags:
        raise Failed(f"docker images {PREFIX}{name}", 2, "image not found; build it with: make run")
    return tags[0]


class BaselineCluster:
    """The baseline cluster's machines, and the commands that build it."""

    def __init__(self, nodes: int) -> None:
        self.name = f"floor-{secrets.token_hex(3)}"
        self.nodes = [f"n{number}" for number in range(1, nodes + 1)]
        self.servers = self.nodes[: managers_for(nodes)]
        self.consul, self.galera = newest_image("consul"), newest_image("galera")
        self.addresses: dict[str, str] = {}

    def on(self, node: str, script: str, given: str | None = None) -> str:
        """Run a script on a machine."""
        return docker("exec", "-i", f"{self.name}-{node}", "sh", "-c", script, given=given)

    def everywhere(self, script: str, nodes: Sequence[str] = ()) -> None:
        """Run a script on several machines at once."""
        with ThreadPoolExecutor(len(self.nodes)) as pool:
            list(pool.map(lambda node: self.on(node, script), nodes or self.nodes))

    def until(self, node: str, script: str, expected: str) -> None:
        """Run a script repeatedly until its output contains ``expected``."""
        deadline, output = time.monotonic() + _TIMEOUT_S, ""
        while time.monotonic() < deadline:
            try:
                output = self.on(node, script)
                if expected in output:
                    return
            except Failed as error:
                output = str(error)
            time.sleep(0.2)
        raise Failed(script, 1, f"timed out after {_TIMEOUT_S:g} s waiting for {expected!r}; last output: {output}")

    # -- the build stages ----------------------------------------------------------------------------------------------

    def boot(self) -> None:
        """Start the machines, each with its disk and its engine."""
        privileges = machine_privileges()
        options = (
            ["--privileged"] if privileges.privileged else [f"--cap-add={each}" for each in privileges.capabilities]
        )
        options += [f"--security-opt={each}" for each in (*privileges.security_options, "systempaths=unconfined")]
        options += [f"--device-cgroup-rule={each}" for each in privileges.device_cgroup_rules]
        options += ["--cgroupns=private", "--env=LAB_DISK_GB=10", "--volume=/lab"]
        options += [f"--tmpfs={each}" for each in ("/run", "/run/lock", "/tmp")]  # noqa: S108 - in the machine
        if docker("info", "--format", "{{.CgroupVersion}}") == "1":
            options.append("--env=SYSTEMD_CGROUP_ENABLE_LEGACY_FORCE=1")
        docker("network", "create", f"--label={_LABEL}={self.name}", self.name)
        image = newest_image("node")
        for node in self.nodes:
            docker("run", "-d", f"--label={_LABEL}={self.name}", f"--name={self.name}-{node}", f"--hostname={node}", f"--network={self.name}", *options, image)  # fmt: skip
        for node in self.nodes:
            self.until(node, "systemctl is-active -q lab-machine && echo ready", "ready")
            self.addresses[node] = self.on(node, "hostname -i")
        disk = "d=$(readlink -f /dev/disk/by-id/lab-second-disk); mkfs.btrfs -q $d; mkdir -p /var/lib/docker; mount $d /var/lib/docker; systemctl start docker"
        self.everywhere(disk)

    def images(self) -> None:
        """Send the images to all machines."""
        with tempfile.TemporaryDirectory() as folder:
            tar = Path(folder) / "images.tar"
            docker("save", "-o", str(tar), self.consul, self.galera)

            def load(node: str) -> None:
                with tar.open("rb") as stream:
                    subprocess.run(["docker", "exec", "-i", f"{self.name}-{node}", "docker", "load", "-q"], stdin=stream, check=True, capture_output=True)  # fmt: skip

            with ThreadPoolExecutor(len(self.nodes)) as pool:
                list(pool.map(load, self.nodes))

    def swarm(self) -> None:
        """Build the swarm, and an overlay network."""
        first, *others = self.nodes
        self.on(first, f"docker swarm init --advertise-addr {self.addresses[first]}")
        tokens = {role: self.on(first, f"docker swarm join-token -q {role}") for role in ("manager", "worker")}
        for node in others:
            role = "manager" if node in self.servers else "worker"
            self.on(node, f"docker swarm join --token {tokens[role]} {self.addresses[first]}:2377")
        self.on(first, "docker network create -d overlay --attachable db")

    def registry(self) -> None:
        """Start Consul's servers, and wait for a leader."""
        peers = " ".join(f"-retry-join={self.addresses[node]}" for node in self.servers)
        for node in self.servers:
            agent = f"agent -server -bootstrap-expect={len(self.servers)} -bind={self.addresses[node]} {peers} -data-dir=/tmp/consul"
            self.on(node, f"docker run -d --network=host --entrypoint=consul {self.consul} {agent}")
        self.until(self.servers[0], "curl -s 127.0.0.1:8500/v1/status/leader || docker exec $(docker ps -q) consul operator raft list-peers", "leader")  # fmt: skip

    def database(self) -> None:
        """Bootstrap the database, and join the other members one at a time."""
        for number, node in enumerate(self.nodes):
            # Join by IP address. With seven nodes, one node often failed to resolve the first member's name.
            peers = self.on(self.nodes[0], "docker exec g1 hostname -i") if number else ""
            # A joining member sometimes succeeds only on its second start. The restart policy keeps that from failing
            # the whole measurement.
            run = f"docker run -d --restart=on-failure --network=db --name=g{number + 1} --hostname=g{number + 1} --entrypoint=bash {self.galera} -s"
            # Pass the script as an argument, because a detached container gets no stdin.
            self.on(node, f"{run.removesuffix(' -s')} -c \"$(cat)\" galera '{peers}'", given=_START_MEMBER_SCRIPT)
            state = f"docker exec g{number + 1} mariadb -Ne \"SHOW STATUS LIKE 'wsrep_local_state_comment'\""
            try:
                self.until(node, state, "Synced")
            except Failed:
                raise Failed(f"the member on {node}", 1, self.on(node, f"docker logs g{number + 1} 2>&1")) from None

    def end(self) -> None:
        """Remove the machines and their network."""
        for node in self.nodes:
            with contextlib.suppress(Failed):
                self.on(node, "lab-machine detach")
        for machine in docker("ps", "-aq", f"--filter=label={_LABEL}={self.name}").split():
            docker("rm", "-fv", machine)
        for network in docker("network", "ls", "-q", f"--filter=label={_LABEL}={self.name}").split():
            docker("network", "rm", network)


@contextlib.contextmanager
def baseline_cluster(nodes: int) -> Iterator[BaselineCluster]:
    """Yield a :class:`BaselineCluster`, and always remove its machines afterwards."""
    floor = BaselineCluster(nodes)
    try:
        yield floor
    finally:
        floor.end()


def measure(nodes: int) -> Mapping[str, float]:
    """Build the cluster once, and return the seconds of each stage, in order."""
    with baseline_cluster(nodes) as floor:
        took = {}
        for part in (floor.boot, floor.images, floor.swarm, floor.registry, floor.database):
            began = time.monotonic()
            part()
            took[part.__name__] = round(time.monotonic() - began, 2)
        return took


def main(arguments: Sequence[str]) -> int:
    """Run the benchmark and print the results."""
    parser = argparse.ArgumentParser(description=(__doc__ or "").splitlines()[0])
    parser.add_argument("--nodes", type=int, default=3, metavar="N", help="number of nodes (default: 3)")
    parser.add_argument("--repeat", type=int, default=1, metavar="N", help="number of builds (default: 1)")
    parser.add_argument("--json", action="store_true", help="print the result as JSON")
    options = parser.parse_args(arguments)
    signal.signal(signal.SIGTERM, interrupt)
    try:
        builds = [measure(options.nodes) for _ in range(options.repeat)]
    except Failed as error:
        print(error, file=sys.stderr)
        return error.code
    except KeyboardInterrupt:
        return 130
    totals = [round(sum(each.values()), 2) for each in builds]
    if options.json:
        print(json.dumps({"nodes": options.nodes, "parts": builds, "seconds": totals}))
        return 0
    rows = [["seconds", *builds[0], "total"], *([str(at), *(f"{s:.1f}" for s in each.values()), f"{total:.1f}"] for at, (each, total) in enumerate(zip(builds, totals), 1))]  # fmt: skip
    print(columns(rows))
    print(f"{options.nodes} nodes with raw docker commands: median {statistics.median(totals):.1f} s")
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
