"""Find a runbook's code that may have effects outside its steps, and the steps that the runbook never calls.

This analysis catches oversights. It is not a sandbox: each step is trusted to do what it declares.
"""

import ast
import re
from collections.abc import Iterable, Iterator, Mapping

#: Calls that change nothing, or that only declare or run a step.
_HARMLESS_CALLS = frozenset((
    "open_book", "globals", "look", "sh", "Check", "book.secret", "print", "display", "dataclass", "Path", "re.compile",
    "len", "range", "sorted", "min", "max", "sum", "str", "int", "float", "bool", "list", "dict", "set", "tuple",
    "ensure", "ensure_file",
))  # fmt: skip
_READ_ONLY_SQL = re.compile(r"\s*(SELECT|SHOW)\b(?!.*\bINTO\b)", re.IGNORECASE | re.DOTALL)


def _dotted_name(node: ast.AST) -> str:
    return ast.unparse(node).removeprefix("swarmbook.")


def _defines_step(node: ast.AST) -> bool:
    if isinstance(node, ast.ClassDef):
        return any(_dotted_name(base).partition("[")[0] == "Step" for base in node.bases)
    return isinstance(node, ast.FunctionDef) and any(
        _dotted_name(decorator).startswith("look(") for decorator in node.decorator_list
    )


def _is_declared_read_only(call: ast.Call) -> bool:
    is_request = _dotted_name(call.func) in ("book.run", "book.sql")
    return is_request and "read_only=True" in map(ast.unparse, call.keywords)


def classify_definitions(trees: Iterable[ast.Module]) -> dict[str, bool]:
    """Map each top-level function or step class, by name, to True for a step and False for a plain function."""
    is_step = {}
    for tree in trees:
        for node in tree.body:
            if isinstance(node, ast.FunctionDef):
                is_step[node.name] = _defines_step(node)
            elif isinstance(node, ast.ClassDef) and _defines_step(node):
                is_step[node.name] = True
    return is_step


def has_known_effects(node: ast.AST, defined: Mapping[str, bool]) -> bool:
    """Tell whether code only defines names and calls steps. ``defined`` comes from :func:`classify_definitions`.

    Example:
        >>> [has_known_effects(ast.parse(code), {}) for code in ("Publish(3)(book)", "book.run('reboot')")]
        [True, False]
    """
    children: Iterable[ast.AST] = ast.iter_child_nodes(node)
    match node:
        case ast.FunctionDef() | ast.AsyncFunctionDef():  # skip the function's body, which runs only when it is called
            children = [*node.decorator_list, node.args]
        case ast.Call(ast.Call() as inner, [ast.Lambda()]) if _dotted_name(inner.func) == "look":
            children = [inner]
        case ast.Call(step, [ast.Name("book")], []):
            constructor = step.func if isinstance(step, ast.Call) else step
            if not defined.get(_dotted_name(constructor).rpartition(".")[2], True):
                return False
            children = [step] if isinstance(constructor, ast.Call) else ast.iter_child_nodes(step)
        case ast.Call() if _is_declared_read_only(node):
            pass
        case ast.Call(function, [ast.Constant(str(query)), *_]) if _dotted_name(function) == "book.sql":
            if not _READ_ONLY_SQL.match(query):
                return False
        case ast.Call(ast.Attribute(secret, "reveal"), [], []):
            children = [secret]
        case ast.Call(function) if not defined.get(_dotted_name(function), _dotted_name(function) in _HARMLESS_CALLS):
            return False
    return all(has_known_effects(child, defined) for child in children)


def executed_calls(node: ast.AST) -> Iterator[ast.Call]:
    """Yield the calls in code, except those in the body of a function that it defines."""
    if isinstance(node, ast.Call):
        yield node
    if not isinstance(node, (ast.FunctionDef, ast.AsyncFunctionDef)):
        for child in ast.iter_child_nodes(node):
            yield from executed_calls(child)


def book_receivers(tree: ast.AST) -> Iterator[str]:
    """Yield the name of each function that code calls like a step, directly or through ``explore.table``.

    Example:
        >>> list(book_receivers(ast.parse("ops.stop(book); print(book); explore.table(book, swarm.nodes)")))
        ['ops.stop', 'swarm.nodes']
    """
    for call in executed_calls(tree):
        name = _dotted_name(call.func)
        arguments = [*call.args, *(keyword.value for keyword in call.keywords)]
        match arguments:
            case [_, query] if name == "explore.table":
                yield ast.unparse(query)
            case [ast.Name("book")] if name not in _HARMLESS_CALLS:
                yield ast.unparse(call.func)


def swarmbook_names(statements: Iterable[ast.stmt]) -> set[str]:
    """Return the global names that stand for a module or a function of swarmbook."""
    own = {"swarmbook", "provision", "swarm", "consul", "galera"}
    foreign: set[str] = set()
    for node in (node for statement in statements for node in ast.walk(statement)):
        match node:
            case ast.ImportFrom(module, aliases) if (module or "").partition(".")[0] == "swarmbook":
                own.update(alias.asname or alias.name for alias in aliases)
            case ast.ImportFrom(_, aliases):
                foreign.update(alias.asname or alias.name for alias in aliases)
            case ast.Import(aliases):
                for alias in aliases:
                    package = alias.name.partition(".")[0]
                    names = own if package == "swarmbook" else foreign
                    names.add(alias.asname or package)
    return own - foreign


def uncalled_steps(cells: Mapping[int, ast.Module | str]) -> dict[int, list[str]]:
    """Return the names of the steps that no cell calls, keyed by the cell that defines them.

    A cell that cannot be parsed is passed as its source text.

    Example:
        >>> uncalled_steps({3: ast.parse("class Publish(Step): ..."), 4: ast.parse("step = Publish()")})
        {3: ['Publish']}
    """
    statements: list[tuple[int, ast.stmt]] = []
    used: set[str] = set()
    for number, cell in cells.items():
        if isinstance(cell, str):
            used.update(re.findall(r"\w+", cell))
        else:
            statements += [(number, node) for node in cell.body]
    classes = {node.name for _, node in statements if isinstance(node, ast.ClassDef)}
    instances = []
    for _, node in statements:
        match node:
            case ast.Expr(ast.Name()):
                pass
            case ast.Expr(ast.Call(ast.Name(name))) if name in classes:
                pass
            case ast.Assign([ast.Name(variable)], ast.Call(ast.Name(name)) as call) if name in classes:
                instances.append((variable, call))
            case _:
                used.update(_names_read(node))
    used_constructors = [call for variable, call in instances if variable in used]
    for constructor in used_constructors:
        used.update(_names_read(constructor))
    uncalled: dict[int, list[str]] = {}
    for number, node in statements:
        if isinstance(node, (ast.ClassDef, ast.FunctionDef)) and _defines_step(node) and node.name not in used:
            uncalled.setdefault(number, []).append(node.name)
    return uncalled


def _names_read(tree: ast.AST) -> Iterator[str]:
    return (node.id for node in ast.walk(tree) if isinstance(node, ast.Name) and isinstance(node.ctx, ast.Load))
