"""Detect files that shadow modules of the standard library."""

import os
import sys


def shadowing_files() -> list[str]:
    """List the files on ``sys.path`` that shadow a standard library module, whether or not it has been imported."""
    stdlib = os.path.realpath(os.path.dirname(os.__file__))
    files = []
    for entry in sys.path:
        folder = os.path.realpath(entry or os.curdir)
        if folder == stdlib:
            break  # entries after the standard library in sys.path cannot shadow it
        try:
            names = sorted(os.listdir(folder))
        except OSError:  # not a folder, for example the standard library's zip file
            continue
        for name in names:
            module, _, suffix = name.partition(".")
            path = os.path.join(folder, name)
            if module not in sys.stdlib_module_names:
                continue
            if suffix == "py" or (not suffix and os.path.isfile(os.path.join(path, "__init__.py"))):
                files.append(path)
    return files
