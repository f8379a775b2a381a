"""Where the command begins: imports so little that it can still say why nothing else could be imported."""

from __future__ import annotations

import atexit
import gc
import os
import sys


def main() -> None:
    """Run the command line."""
    # Where JupyterLab is installed, jsonschema, which nbformat imports, would build 38 grammars here for addresses that
    # no notebook has: 1.4 s of a core; and import a library for durations. It does without where these modules cannot
    # be imported.
    for needless in ("rfc3987_syntax", "rfc3986_validator", "isoduration"):
        sys.modules.setdefault(needless, None)  # type: ignore[arg-type]
    # Or it looks for some in everything that is installed, here and in each kernel.
    os.environ.setdefault("PYDANTIC_DISABLE_PLUGINS", "1")
    # What imports create stays, yet Python looks through it for garbage again and again, and once more at the end: a
    # fifth of a start.
    gc.set_threshold(50_000)
    atexit.register(gc.freeze)
    try:
        from swarmbook.cli import main as command
    except Exception as error:
        from swarmbook.base.shadows import shadows

        found = shadows()
        if not found:
            raise
        said = f"{type(error).__name__}: {error}"
        sys.stderr.write(
            "WorldError: a local file shadows a Python standard library module\n"
            f"  where:    {', '.join(found)}\n"
            "  expected: the standard library module of that name\n"
            f"  actual:   {said}\n"
            "  next:     rename the file, or remove its directory from PYTHONPATH: env -u PYTHONPATH swarmbook ...\n"
        )
        raise SystemExit(3) from None
    command(prog_name="swarmbook")


if __name__ == "__main__":
    main()
