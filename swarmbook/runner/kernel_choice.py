"""Choose the kernel of a plain notebook."""

import sys
from dataclasses import dataclass
from pathlib import Path

from jupyter_client.kernelspec import KernelSpec, KernelSpecManager

from swarmbook.base.errors import UsageError
from swarmbook.model.notebooks import UserNotebook
from swarmbook.runner.kernels import DEFAULT_KERNEL, INSTALLED_PYTHON3

#: jupyter_client replaces these commands with the current interpreter.
_CURRENT_PYTHON = ("python", "python3", f"python3.{sys.version_info.minor}")


@dataclass(frozen=True)
class KernelChoice:
    """A kernel's name in the kernel pool, with a warning if papermill would not use this kernel."""

    name: str
    warning: str = ""


def choose_kernel(notebook: UserNotebook, requested: str) -> KernelChoice:
    """Return the requested kernel, or else the notebook's kernel.

    Unless a kernel is requested, the current interpreter replaces ``python3`` and any missing Python kernel.

    Raises:
        UsageError: The requested kernel is not installed.
    """
    name = requested or notebook.kernel or DEFAULT_KERNEL
    if notebook.language != "python" and not requested:
        return KernelChoice(name)
    # The native kernel is the current interpreter, and looking it up would import ipykernel.
    manager = KernelSpecManager(ensure_native_kernel=False)
    installed = manager.find_kernel_specs()
    replaced = f"warning: {notebook.path.name} runs in {sys.executable}"
    if name == DEFAULT_KERNEL:
        if name not in installed or _is_current_interpreter(installed[name]):
            return KernelChoice(DEFAULT_KERNEL)
        if requested:
            return KernelChoice(INSTALLED_PYTHON3)
        return KernelChoice(DEFAULT_KERNEL, f"{replaced}; to use the kernel in {installed[name]}, add -k {name}")
    if name.lower() in installed:
        return KernelChoice(name)
    if requested:
        raise UsageError(
            f"the kernel {name} is not installed; nothing was run",
            wanted=f"one of {', '.join(sorted({DEFAULT_KERNEL, *installed}))}",
            next="in the kernel's environment, run: python -m ipykernel install --user --name NAME",
        )
    return KernelChoice(DEFAULT_KERNEL, f"{replaced}, because its kernel {name} is not installed; choose one with -k")


def _is_current_interpreter(folder: str) -> bool:
    try:
        spec = KernelSpec.from_resource_dir(folder)
        program, *arguments = spec.argv
    except Exception:  # a damaged specification raises the errors of json and traitlets
        return False
    same_python = program in _CURRENT_PYTHON or Path(program).parent == Path(sys.executable).parent
    return same_python and not spec.env and arguments[-3:] == ["ipykernel_launcher", "-f", "{connection_file}"]
