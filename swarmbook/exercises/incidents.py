"""The challenges as data, a learner's attempt, and how an attempt is scored. Nothing here touches a lab."""

import hashlib
import itertools
import json
import random
import re
import shlex
from collections.abc import Collection, Mapping, Sequence
from dataclasses import asdict, dataclass, field
from functools import cache
from pathlib import Path
from typing import Any

import yaml

from swarmbook.base.errors import UsageError, WorldError
from swarmbook.base.files import write_atomic
from swarmbook.components.galera.data import data_folder
from swarmbook.model.checks import Check
from swarmbook.params import Params

#: The names of the checks in a challenge's result. `swarmbook grades` looks them up in run records.
CHALLENGE = "challenge"
SERVICE_RESTORED = "service is back"
TIME = "time taken"
HINTS = "hints used"
COMMITS_LOST = "acknowledged commits lost"
DEBRIEF_READ = "debrief read first"
MEMBER_CHECK = "Galera member"
_SOLVED_FILE = "challenges-solved"
_ATTEMPT_FILE = "challenge.json"
_MIN_FREE_MB = 256

Steps = Sequence[Mapping[str, str]]


@dataclass(frozen=True)
class Incident:
    """One challenge. challenges.yaml describes the steps."""

    symptom: str
    hints: Sequence[str]
    debrief: str
    inject: Steps
    solution: Steps


@cache
def _load_challenges() -> Any:
    return yaml.safe_load(Path(__file__).with_name("challenges.yaml").read_text("utf-8"))


def incidents() -> dict[str, Incident]:
    """Return the challenges by name."""
    return {name: Incident(**entry) for name, entry in _load_challenges()["challenges"].items()}


def reset_steps(stage: str) -> Steps:
    """Return the steps that remove all faults for one stage of a reset: ``machines`` or ``members``."""
    return list(_load_challenges()["reset"][stage])


def challenge_for_seed(seed: int) -> str:
    """Return the name of the challenge that a seed selects, which is the same on every computer."""
    names = sorted(incidents())
    return names[int.from_bytes(hashlib.sha256(f"challenge {seed}".encode()).digest(), "big") % len(names)]


def unsolved_seed(first: int, completed: Collection[str]) -> int:
    """Return the lowest seed >= ``first`` that selects an unsolved challenge, or ``first`` if all are solved."""
    unsolved = incidents().keys() - set(completed)
    return next(seed for seed in itertools.count(first) if not unsolved or challenge_for_seed(seed) in unsolved)


def solved_challenges(folder: Path) -> list[str]:
    """List the challenges that were solved in a cluster. The list survives a reset."""
    file = folder / _SOLVED_FILE
    return file.read_text("utf-8", "replace").split() if file.exists() else []


@dataclass
class Attempt:
    """A learner's current challenge. It is saved in the cluster's directory, outside the lab's machines.

    Args:
        name: The challenge.
        seed: The seed that selected it; None if it was selected by name.
        nodes: The members' nodes in the roles ``node``, ``other`` and ``third``.
        mtu: The nodes' MTU before the fault.
        created: When the injection began, in seconds since 1970.
        started: When the symptom was confirmed; 0 until then.
        solved: When a check first passed; 0 until then.
        hints: How many hints were shown before the challenge was solved.
        spoiled: The debrief was shown before the challenge was solved.
        orders: The journal: the ID of every order whose commit was acknowledged.
    """

    name: str
    seed: int | None
    nodes: list[str]
    mtu: int
    created: float
    started: float = 0.0
    solved: float = 0.0
    hints: int = 0
    spoiled: bool = False
    orders: list[str] = field(default_factory=list)

    @classmethod
    def new(
        cls,
        name: str | None,
        seed: int | None,
        members: Sequence[str],
        mtu: int,
        now: float,
        completed: Collection[str] = (),
    ) -> Attempt:
        """Select a challenge and its nodes.

        Without a name or a seed, select a random challenge that is not in ``completed``.

        Raises:
            UsageError: The name is unknown, or a seed is given as well.
        """
        if name is not None and (seed is not None or name not in incidents()):
            raise UsageError(
                f"there is no challenge {name}" if seed is None else "a name and a seed cannot be combined",
                wanted=f"a seed, or one of {', '.join(incidents())}",
                next="swarmbook challenge PARAMS --seed 1",
            )
        if name is None:
            seed = unsolved_seed(random.randrange(1_000_000), completed) if seed is None else seed
            name = challenge_for_seed(seed)
        return cls(
            name=name, seed=seed, nodes=random.Random(seed).sample(list(members), len(members)), mtu=mtu, created=now
        )

    @classmethod
    def load(cls, folder: Path) -> Attempt | None:
        """Read the attempt from a cluster's directory; None if there is none.

        Raises:
            WorldError: The file is damaged.
        """
        try:
            attempt = cls(**json.loads((folder / _ATTEMPT_FILE).read_text("utf-8")))
            incidents()[attempt.name]
        except FileNotFoundError:
            return None
        except (ValueError, TypeError, KeyError) as error:
            raise WorldError(
                "the state of the challenge cannot be read",
                where=str(folder / _ATTEMPT_FILE),
                seen=str(error),
                next="swarmbook challenge PARAMS --reset",
            ) from None
        return attempt

    def save(self, folder: Path) -> None:
        """Write the attempt to a cluster's directory."""
        if self.solved:
            write_atomic(folder / _SOLVED_FILE, "\n".join(sorted({*solved_challenges(folder), self.name})) + "\n")
        write_atomic(folder / _ATTEMPT_FILE, json.dumps(asdict(self)), 0o600)

    @staticmethod
    def forget(folder: Path) -> None:
        """Remove the attempt from a cluster's directory."""
        (folder / _ATTEMPT_FILE).unlink(missing_ok=True)

    @property
    def incident(self) -> Incident:
        """The texts and steps of the challenge."""
        return incidents()[self.name]

    @property
    def label(self) -> str:
        """The challenge's name. A challenge selected by seed shows only the seed until it is solved or debriefed.

        The name would reveal the cause to the learner.
        """
        return self.name if self.seed is None or self.solved or self.spoiled else f"seed {self.seed}"

    def hosts(self, at: str, params: Params) -> list[str]:
        """Return the nodes that a step's ``at`` names."""
        named = {"manager": params.managers()[:1], "all": sorted(self.nodes), "local": ["local"]}
        return named.get(at) or [self.nodes[("node", "other", "third").index(at)]]

    def fill_placeholders(self, text: str, params: Params, host: str = "") -> str:
        """Replace the placeholders in a text, or in a script for a host."""
        words = {
            **dict(zip(("node", "other", "third"), self.nodes)),
            "galera": params.mariadb_cluster_name,
            "database": params.mariadb_database,
            "user": params.mariadb_user,
            "data": data_folder(params),
            "disk_mb": str(params.lab_disk_gb * 1024),
            "mtu": str(self.mtu),
        }
        values = {name: shlex.quote(word) for name, word in words.items()}
        values["container"] = f"$(docker ps -qf name={values['galera']}_{shlex.quote(host)})"
        values["mariadb"] = f"docker exec -i {values['container']} mariadb"
        return re.sub(r"@\{(\w+)\}", lambda found: values[found[1]], text)

    def commands(self, steps: Steps, params: Params) -> list[tuple[str, str]]:
        """Return the host and the script of each ``run`` step."""
        commands = []
        for step in steps:
            for host in self.hosts(step["at"], params):
                commands.append((host, self.fill_placeholders(step["run"], params, host)))
        return commands


def node_checks(node: str, output: str, members: int, mtu: int) -> list[Check]:
    """Check a node from its probe's output, which has one ``NAME VALUE`` pair per line."""
    facts = dict(re.findall(r"^(\w+)[ \t]+(.*\S)", output, re.MULTILINE))
    if "free_mb" not in facts:
        return [
            Check(
                node, MEMBER_CHECK, wanted="running", seen="the node does not respond, or has no data folder", ok=False
            )
        ]
    state = "its server is not running, or does not respond"
    if "wsrep_cluster_status" in facts:
        state = ", ".join(facts.get(f"wsrep_{name}", "?") for name in ("local_state_comment", "cluster_status"))
        state += f", cluster size {facts.get('wsrep_cluster_size')}"
    healthy = f"Synced, Primary, cluster size {members}"
    free = facts["free_mb"]
    dropped = facts.get("dropped")
    enough = free.isdecimal() and int(free) >= _MIN_FREE_MB
    lost = f"lost on the way to {dropped}" if dropped else "delivered"
    return [
        Check(node, MEMBER_CHECK, wanted=healthy, seen=state, ok=state == healthy),
        Check(node, "free disk space", wanted=f"at least {_MIN_FREE_MB} MiB", seen=f"{free} MiB", ok=enough),
        Check(node, f"packets of {mtu} bytes", wanted="delivered", seen=lost, ok=not dropped),
    ]


def result_checks(
    attempt: Attempt, service: Sequence[Check], found: Sequence[Collection[str]], now: float
) -> list[Check]:
    """Score an attempt, and mark it as solved if the service is back and no commit is lost.

    Args:
        service: The checks of the nodes and of the application's access.
        found: The order IDs on each member that could be read. An order is lost if any of them lacks it.
        now: The time, in seconds since 1970.
    """
    back = bool(service) and all(check.ok for check in service)
    lost = sum(any(order not in ids for ids in found) for order in attempt.orders)
    intact = bool(found) and not lost
    total = len(attempt.orders)
    if back and intact and not attempt.solved:
        attempt.solved = now
    minutes, seconds = divmod(max(0, round((attempt.solved or now) - attempt.started)), 60)
    return [
        Check("result", CHALLENGE, wanted="-", seen=attempt.label, ok=True),
        Check("result", SERVICE_RESTORED, wanted="yes", seen="yes" if back else "no", ok=back),
        Check(
            "result", COMMITS_LOST, wanted=f"0 of {total}", seen=f"{lost} of {total}" if found else "unknown", ok=intact
        ),
        Check("result", TIME, wanted="-", seen=f"{minutes} min {seconds} s", ok=True),
        Check("result", HINTS, wanted="-", seen=f"{attempt.hints} of {len(attempt.incident.hints)}", ok=True),
        Check("result", DEBRIEF_READ, wanted="-", seen="yes" if attempt.spoiled else "no", ok=True),
    ]
