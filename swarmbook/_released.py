"""Keep the import paths of earlier releases working."""

import importlib
import sys
from collections.abc import Sequence
from importlib.machinery import ModuleSpec
from types import ModuleType

#: The current name of each released module that has moved. A package that only held such modules maps to "".
MOVED = {
    "swarmbook.access": "",
    "swarmbook.access.commands": "swarmbook.ssh.commands",
    "swarmbook.access.hosts": "swarmbook.ssh.hosts",
    "swarmbook.access.node": "swarmbook.model.node",
    "swarmbook.access.probe": "swarmbook.ssh.probe",
    "swarmbook.machines": "",
    "swarmbook.machines.providers": "",
    "swarmbook.machines.providers.base": "swarmbook.providers.base",
    "swarmbook.model.material": "swarmbook.model.deployed",
    "swarmbook.phases.use": "swarmbook.phases.workload",
    "swarmbook.phases.walls": "swarmbook.phases.firewalls",
    "swarmbook.phases.watch": "swarmbook.phases.monitoring",
}
#: The modules that notebooks imported before release 0.1.0. They get no alias, because their steps have also changed
#: and the old notebooks would fail anyway.
REMOVED = {
    f"swarmbook.{name}"
    for name in (
        "delivery", "destroy", "dns", "engine", "form", "history",
        "overlay", "preflight", "software", "sql", "start", "storage",
    )
}  # fmt: skip


class MovedModules:
    """An import hook that maps an old module name to the current module object, so that no class is defined twice."""

    def find_spec(self, name: str, path: Sequence[str] | None, target: ModuleType | None = None) -> ModuleSpec | None:
        if name not in MOVED and name not in REMOVED:
            return None
        return ModuleSpec(name, self, is_package=not MOVED.get(name))  # type: ignore[arg-type]

    def create_module(self, spec: ModuleSpec) -> None:
        return None

    def exec_module(self, module: ModuleType) -> None:
        if module.__name__ in REMOVED:
            from swarmbook.base.errors import UsageError

            # Unlike an ImportError, a UsageError is shown without a traceback, and a run ends with exit code 2.
            raise UsageError(
                f"this notebook is from an earlier version of swarmbook: the module {module.__name__} no longer exists",
                next="swarmbook init --upgrade",
            )
        if current := MOVED[module.__name__]:
            sys.modules[module.__name__] = importlib.import_module(current)
