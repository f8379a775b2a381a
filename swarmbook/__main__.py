"""The command's entry point. It has few imports, so that it can report why other imports fail."""

import atexit
import gc
import os
import sys


def main() -> None:
    """Run the command line."""
    # nbformat imports jsonschema, which tries to import these optional modules. They come with JupyterLab, and no
    # notebook needs them. Blocking them skips a duration parser and 38 URI grammars, which take 1.4 s of CPU time to
    # build.
    for unused in ("rfc3987_syntax", "rfc3986_validator", "isoduration"):
        sys.modules.setdefault(unused, None)  # type: ignore[arg-type]
    # Stop pydantic from searching all installed packages for plugins, in this process and in each kernel.
    os.environ.setdefault("PYDANTIC_DISABLE_PLUGINS", "1")
    # Collect garbage less often. The collector would otherwise repeatedly scan the objects that imports create, which
    # are never freed. Those scans and the scan at exit cost a fifth of the startup time.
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
