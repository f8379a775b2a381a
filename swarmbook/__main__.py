"""The command's entry point. It has few imports, so that it can report why other imports fail."""

from __future__ import annotations

import atexit
import gc
import os
import sys


def main() -> None:
    """Run the command line."""
    # With JupyterLab installed, jsonschema (imported by nbformat) builds 38 URI grammars that no notebook needs, which
    # takes 1.4 s of CPU time, and imports a duration parser. It skips both if these modules cannot be imported.
    for unused in ("rfc3987_syntax", "rfc3986_validator", "isoduration"):
        sys.modules.setdefault(unused, None)  # type: ignore[arg-type]
    # Otherwise pydantic searches all installed packages for plugins, here and in each kernel.
    os.environ.setdefault("PYDANTIC_DISABLE_PLUGINS", "1")
    # Objects created by imports are never freed, yet the garbage collector scans them repeatedly and again at exit.
    # That costs a fifth of the startup time.
    gc.set_threshold(50_000)
    atexit.register(gc.freeze)
    try:
        from swarmbook.cli import main as command
    except Exception as error:
        from swarmbook.base.shadows import shadowing_files

        found = shadowing_files()
        if not found:
            raise
        message = f"{type(error).__name__}: {error}"
        sys.stderr.write(
            "WorldError: a local file shadows a Python standard library module\n"
            f"  where:    {', '.join(found)}\n"
            "  expected: the standard library module of that name\n"
            f"  actual:   {message}\n"
            "  next:     rename the file, or remove its directory from PYTHONPATH: env -u PYTHONPATH swarmbook ...\n"
        )
        raise SystemExit(3) from None
    command(prog_name="swarmbook")


if __name__ == "__main__":
    main()
