"""The failures and refusals of a comparison."""

import re
import textwrap
from collections import defaultdict
from dataclasses import dataclass, field


@dataclass
class Report:
    seed: int
    failures: list = field(default_factory=list)
    #: The refused inputs, by command and cause.
    refusals: dict = field(default_factory=lambda: defaultdict(list))
    #: The statements that sessions have sent, and those of them that gave no error.
    statements: int = 0
    succeeded: int = 0

    def add_failure(self, command, description, *details):
        self.failures.append(
            "\n".join([f"{command}: {description}", *(textwrap.indent(text, "    ") for text in details)])
        )
        print(f"FAILED {self.failures[-1]}", flush=True)

    def add_refusal(self, command, cause, refused):
        # Group causes that differ only in generated names or timestamps.
        cause = re.sub(r"\d{4}-\d\d-\d\dT\S+ ", "", " ".join(cause.split()))
        cause = re.sub(r"\b_?(1|Order)?(t|c|g|k|r|i|fk)\d+\S*", "NAME", cause)
        self.refusals[command, cause].append(refused)

    def __str__(self):
        lines = []
        for (command, cause), refused in sorted(self.refusals.items()):
            lines.append(f"{len(refused):4} refused by {command}: {cause}")
            lines.append(f"       such as: {refused[0]}")
        if self.statements:
            lines.append(f"{self.statements} statements, of which {self.succeeded} succeeded")
        lines.append(f"seed {self.seed}: {len(self.failures)} failures")
        return "\n".join(lines)
