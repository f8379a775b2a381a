"""A step that deploys an application stack beside the database. 41_deploy_app.ipynb uses it."""

import hashlib
import json
from dataclasses import dataclass

from swarmbook import Book, Change, Check, Step, sh, wait_for

# The sample application writes one row per second. It uses the client in the database's own image.
HEARTBEAT = """export MYSQL_PWD="$$(cat /run/secrets/password)"
while sleep 1; do mariadb --ssl -h "$$DB_HOST" -u "$$DB_NAME" "$$DB_NAME" -e 'REPLACE INTO heartbeat VALUES (1, NOW())'; done"""


@dataclass(frozen=True)
class State:
    """The observed state of the application."""

    version: str  # the version label of the application's service; empty if there is no service
    running: bool
    database: bool
    image: str
    node_id: str


@dataclass(frozen=True)
class Application(Step[State, str]):
    """Deploy or remove the stack ``stack``, with a database and an account of the same name."""

    stack: str
    remove: bool = False
    name = "application"

    def observe(self, book: Book) -> State:
        def output(command: str, node: str = book.params.managers()[0]) -> str:
            return str(book.run(command, node).stdout[0])

        member, label = book.params.members()[0], f"label=com.docker.stack.namespace={self.stack}"
        service = output(sh("docker service ls --quiet --filter @{label}", label=label))
        members = f"label=com.docker.stack.namespace={book.params.mariadb_cluster_name}"
        return State(
            service and output(sh("docker service inspect --format '{{.Spec.Labels.version}}' @{id}", id=service)),
            bool(output(sh("docker ps --quiet --filter @{label}", label=label), member)),
            not book.sql("SELECT 1 FROM information_schema.SCHEMATA WHERE SCHEMA_NAME = %s", [self.stack]).empty,
            output(sh("docker ps --format '{{.Image}}' --filter @{label} | head -n 1", label=members), member),
            output("docker info --format '{{.Swarm.NodeID}}'", member),
        )

    def want(self, book: Book, seen: State) -> str:
        """Return the stack file."""
        database = book.params.mariadb_cluster_name
        service = {
            "image": seen.image,
            "entrypoint": ["sh", "-c", HEARTBEAT],
            "healthcheck": {"disable": True},
            "init": True,
            "environment": {
                "DB_HOST": f"{database}-writer" if book.params.with_endpoint else database,
                "DB_NAME": self.stack,
            },
            "networks": ["database"],
            "secrets": ["password"],
            "deploy": {"placement": {"constraints": [f"node.id == {seen.node_id}"]}},
        }
        return json.dumps(
            {
                "services": {"app": service},
                "networks": {"database": {"external": True, "name": book.params.overlay_network}},
                "secrets": {"password": {"external": True, "name": f"{self.stack}-password"}},
            }
        )

    def plan(self, wanted: str, seen: State) -> list[Change]:
        if self.remove:
            change = Change.custom("cluster", f"remove the stack and drop the database {self.stack}", destructive=True)
            return [change] if seen.version or seen.database else []
        current = seen.version == _version(wanted) and seen.database and seen.running
        return [] if current else [Change.custom("cluster", f"deploy the stack {self.stack}")]

    def apply(self, book: Book, wanted: str, seen: State, changes: list[Change]) -> None:
        manager, name, secret = book.params.managers()[0], self.stack, f"{self.stack}-password"
        if self.remove:
            book.run(
                sh("docker stack rm @{name}; docker secret rm @{secret}", name=name, secret=secret),
                manager,
                check=False,
            )
            book.sql("DROP USER IF EXISTS %s", [name])
            book.sql(f"DROP DATABASE IF EXISTS `{name}`")
        else:
            password = book.secret("app_password")
            book.sql(f"CREATE DATABASE IF NOT EXISTS `{name}`")
            book.sql(f"CREATE TABLE IF NOT EXISTS `{name}`.heartbeat (id INT PRIMARY KEY, at DATETIME)")
            book.sql("CREATE USER IF NOT EXISTS %s IDENTIFIED BY %s", [name, password])
            book.sql(f"GRANT SELECT, INSERT, DELETE ON `{name}`.* TO %s", [name])
            create = sh(
                "docker secret inspect @{secret} >/dev/null 2>&1 || docker secret create @{secret} -", secret=secret
            )
            book.run(create, manager, input=password)
            document = json.loads(wanted)
            document["services"]["app"]["deploy"]["labels"] = {"version": _version(wanted)}
            deploy = sh("docker stack deploy --detach --resolve-image never --compose-file - @{name}", name=name)
            book.run(deploy, manager, input=json.dumps(document))
        wait_for(
            f"the stack {name} to {'stop' if self.remove else 'start'}",
            lambda: ((running := self.observe(book).running) != self.remove, f"running: {running}"),
            timeout_s=book.params.wait_timeout,
        )

    def verify(self, wanted: str, seen: State) -> list[Check]:
        return [
            Check("cluster", f"{name} exists", str(not self.remove), str(actual), actual != self.remove)
            for name, actual in (("container", seen.running), ("database", seen.database))
        ]


def _version(stack_file: str) -> str:
    return hashlib.sha256(stack_file.encode()).hexdigest()[:12]
