"""Parse the Python code of a cell or a module."""

import ast
import threading
import warnings

#: The warning filters are global, and the runs of a batch are threads.
_PARSER_LOCK = threading.Lock()


def parse_python(source: str | bytes) -> ast.Module:
    """Parse code without printing warnings, and raise SyntaxError for every kind of failure."""
    try:
        with _PARSER_LOCK, warnings.catch_warnings():
            warnings.simplefilter("ignore")
            return ast.parse(source)
    except (ValueError, RecursionError, MemoryError) as error:
        raise SyntaxError(str(error)) from None
