"""Mutate modules, one change at a time, and report the mutants that survive the unit tests.

Usage: python tools/mutants.py [--seed N] [--count N] [--jobs N] [--tests PATH]... MODULE...

A mutation changes a comparison, a boolean operator or a constant, negates a condition, or removes a keyword argument or
a statement. Only lines that the tests cover are mutated. Each mutant is tested in a copy of the repository, by the
tests that cover its line. Exits with 1 if a mutant survives, which means a missing test or a harmless change.

Example: python tools/mutants.py --seed 3 --count 20 swarmbook/state/pki.py
"""

import argparse
import ast
import concurrent.futures
import copy
import os
import queue
import random
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import coverage

ROOT = Path(__file__).resolve().parents[1]
_MUTATED_COMPARISONS: dict[type[ast.cmpop], type[ast.cmpop]] = {
    ast.Eq: ast.NotEq, ast.NotEq: ast.Eq, ast.Lt: ast.LtE, ast.LtE: ast.Lt, ast.Gt: ast.GtE, ast.GtE: ast.Gt,
    ast.Is: ast.IsNot, ast.IsNot: ast.Is, ast.In: ast.NotIn, ast.NotIn: ast.In,
}  # fmt: skip
#: Keyword arguments that hold only message text, which are not mutated.
_MESSAGE_ARGUMENTS = {"where", "wanted", "seen", "next", "help", "because", "why"}
#: A pytest plugin that tells coverage the ID of the running test.
_COVERAGE_PLUGIN = """
import coverage, pytest
@pytest.hookimpl(wrapper=True)
def pytest_runtest_protocol(item):
    coverage.Coverage.current().switch_context(item.nodeid)
    try:
        return (yield)
    finally:
        coverage.Coverage.current().switch_context("")
"""


@dataclass(frozen=True)
class Mutant:
    """One mutation: a range of bytes in a file, and its replacement."""

    file: str
    line: int
    kind: str
    begin: int
    end: int
    old: str
    new: str

    def __str__(self) -> str:
        short = [" ".join(text.split())[:70] for text in (self.old, self.new)]
        return f"{self.file}:{self.line}  {self.kind}: {short[0]}  ->  {short[1]}"

    def apply_to(self, source: bytes) -> bytes:
        """Return the file's content with the mutation applied."""
        return source[: self.begin] + self.new.encode() + source[self.end :]


def mutations_of(node: ast.AST) -> Iterator[tuple[str, ast.expr | str]]:
    """Yield the kind and the replacement of each possible mutation of a node."""
    if isinstance(node, ast.Compare):
        for index, op in enumerate(node.ops):
            other = copy.deepcopy(node)
            other.ops[index] = _MUTATED_COMPARISONS[type(op)]()
            yield "comparison changed", other
    elif isinstance(node, ast.BoolOp):
        other_op = ast.Or() if isinstance(node.op, ast.And) else ast.And()
        yield "and/or", ast.BoolOp(other_op, node.values)
        for index in range(len(node.values)):
            left = [value for number, value in enumerate(node.values) if number != index]
            yield "operand removed", left[0] if len(left) == 1 else ast.BoolOp(node.op, left)
    elif isinstance(node, ast.UnaryOp) and isinstance(node.op, ast.Not):
        yield "condition negated", node.operand
    elif isinstance(node, ast.Call):
        for keyword in node.keywords:
            if keyword.arg and keyword.arg not in _MESSAGE_ARGUMENTS:
                yield (
                    f"{keyword.arg} removed",
                    ast.Call(node.func, node.args, [k for k in node.keywords if k is not keyword]),
                )
    elif isinstance(node, ast.Constant):
        if isinstance(node.value, bool):
            yield "constant changed", ast.Constant(not node.value)
        elif isinstance(node.value, int):
            yield "constant changed", ast.Constant(node.value + 1)
        elif isinstance(node.value, str) and node.value and " " not in node.value:
            yield "constant changed", ast.Constant(f"{node.value}x")
    elif isinstance(node, (ast.AugAssign, ast.Raise, ast.Continue, ast.Break)) or (
        isinstance(node, ast.Expr) and isinstance(node.value, ast.Call)
    ):
        yield "removed", "pass"


def mutable_children(node: ast.AST) -> Iterator[ast.AST]:
    """Yield a node's children, except annotations, docstrings, `__all__` and the literal text of f-strings."""
    if isinstance(node, ast.Assign) and ast.unparse(node.targets[0]) == "__all__":
        return
    if isinstance(node, ast.JoinedStr):
        yield from (part.value for part in node.values if isinstance(part, ast.FormattedValue))
        return
    left_out: list[ast.AST | None] = []
    if isinstance(node, (ast.FunctionDef, ast.AsyncFunctionDef, ast.ClassDef)):
        left_out += [getattr(node, "returns", None), *node.decorator_list]
    if isinstance(node, (ast.arg, ast.AnnAssign)):
        left_out.append(node.annotation)
    if isinstance(node, ast.Call) and isinstance(node.func, ast.Name) and node.func.id == "cast":
        return
    for child in ast.iter_child_nodes(node):
        text = isinstance(child, ast.Expr) and isinstance(child.value, ast.Constant)
        if not text and not any(child is other for other in left_out):
            yield child


def mutants(file: str, source: bytes) -> Iterator[Mutant]:
    """Yield every possible mutation of a file."""
    starts = [0]
    for line in source.splitlines(keepends=True):
        starts.append(starts[-1] + len(line))

    def walk(node: ast.AST) -> Iterator[Mutant]:
        mutations = list(mutations_of(node))
        if isinstance(node, (ast.If, ast.While, ast.IfExp)):
            mutations += [("condition negated", ast.UnaryOp(ast.Not(), node.test))]
        for kind, replacement in mutations:
            at = node.test if isinstance(node, (ast.If, ast.While, ast.IfExp)) else node
            assert isinstance(at, (ast.expr, ast.stmt)) and at.end_lineno is not None and at.end_col_offset is not None
            begin, end = starts[at.lineno - 1] + at.col_offset, starts[at.end_lineno - 1] + at.end_col_offset
            new = (
                replacement
                if isinstance(replacement, str)
                else f"({ast.unparse(ast.fix_missing_locations(replacement))})"
            )
            yield Mutant(file, at.lineno, kind, begin, end, source[begin:end].decode(), new)
        for child in mutable_children(node):
            yield from walk(child)

    for mutant in walk(ast.parse(source)):
        try:
            compile(mutant.apply_to(source), file, "exec")
        except SyntaxError, ValueError:  # the mutation is invalid here, for example in a match pattern
            continue
        yield mutant


class RepositoryCopy:
    """A copy of the repository, in which tests run."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        listed = subprocess.run(
            ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"],
            cwd=ROOT,
            check=True,
            stdout=subprocess.PIPE,
        )
        for name in filter(None, listed.stdout.decode().split("\0")):
            if (ROOT / name).is_file():
                (folder / name).parent.mkdir(parents=True, exist_ok=True)
                shutil.copy2(ROOT / name, folder / name, follow_symlinks=False)

    def run_python(self, *arguments: str, timeout: float | None = None) -> int | None:
        """Run Python in this copy, and return the exit code, or None on a timeout."""
        env = {**os.environ, "PYTHONPATH": str(self.folder), "PYTHONDONTWRITEBYTECODE": "1"}
        process = subprocess.Popen(
            [sys.executable, *arguments], cwd=self.folder, env=env, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, start_new_session=True
        )  # fmt: skip
        try:
            return process.wait(timeout)
        except subprocess.TimeoutExpired:
            os.killpg(process.pid, 9)
            process.wait()
            return None


def measure_coverage(
    tree: RepositoryCopy, modules: list[str], tests: list[str]
) -> tuple[dict[str, dict[int, set[str]]], float]:
    """Return the tests that cover each line of the modules, and the duration of the whole test run."""
    (tree.folder / "mutants_context.py").write_text(_COVERAGE_PLUGIN)
    (tree.folder / "mutants.ini").write_text("[run]\ndata_file = mutants.data\n")
    measured = ["-m", "coverage", "run", "--rcfile=mutants.ini", f"--include={','.join(modules)}"]
    began = time.monotonic()
    code = tree.run_python(*measured, "-m", "pytest", "-q", "-p", "mutants_context", "-p", "no:cacheprovider", *tests)
    if code != 0:
        raise SystemExit(f"the tests fail without mutations: pytest {' '.join(tests)} exited with {code}")
    data = coverage.CoverageData(str(tree.folder / "mutants.data"))
    data.read()
    covering: dict[str, dict[int, set[str]]] = {}
    for module in modules:
        by_line = data.contexts_by_lineno(str((tree.folder / module).resolve()))
        all_tests = {test for ran in by_line.values() for test in ran} - {""}
        # A line that runs only at import is attributed to every test that uses the module.
        covering[module] = {line: (set(ran) - {""}) or all_tests for line, ran in by_line.items()}
    return covering, time.monotonic() - began


def main() -> int:
    parser = argparse.ArgumentParser(description=(__doc__ or "").partition("\n")[0])
    parser.add_argument("modules", nargs="+", metavar="MODULE")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--count", type=int, default=20, help="mutants per module")
    parser.add_argument("--jobs", type=int, default=os.cpu_count() or 1)
    parser.add_argument("--tests", action="append", help="tests to run (default: tests/unit)")
    options = parser.parse_args()
    rng, chosen = random.Random(options.seed), list[tuple[Mutant, list[str]]]()
    with tempfile.TemporaryDirectory(prefix="mutants-") as place:
        trees = [RepositoryCopy(Path(place).resolve() / str(number)) for number in range(options.jobs)]
        lines, seconds = measure_coverage(trees[0], options.modules, options.tests or ["tests/unit"])
        for module in options.modules:
            possible = [m for m in mutants(module, (ROOT / module).read_bytes()) if lines[module].get(m.line)]
            chosen += [
                (m, sorted(lines[module][m.line])) for m in rng.sample(possible, min(options.count, len(possible)))
            ]
        free: queue.SimpleQueue[RepositoryCopy] = queue.SimpleQueue()
        for tree in trees:
            free.put(tree)

        def is_killed(mutant: Mutant, tests: list[str]) -> bool:
            tree = free.get()
            file = tree.folder / mutant.file
            source = (ROOT / mutant.file).read_bytes()
            try:
                file.write_bytes(mutant.apply_to(source))
                (tree.folder / "mutants.args").write_text("\n".join(tests))
                return (
                    tree.run_python(
                        "-m", "pytest", "-x", "-q", "-p", "no:cacheprovider", "@mutants.args", timeout=60 + 3 * seconds
                    )
                    != 0
                )
            finally:
                file.write_bytes(source)
                free.put(tree)

        survived = dict.fromkeys(options.modules, 0)
        with concurrent.futures.ThreadPoolExecutor(len(trees)) as pool:
            tried = [(mutant, pool.submit(is_killed, mutant, tests)) for mutant, tests in chosen]
            for mutant, future in tried:
                survived[mutant.file] += not future.result()
                print(f"{'killed  ' if future.result() else 'SURVIVED'}  {mutant}", flush=True)
    for module, count in survived.items():
        total = sum(mutant.file == module for mutant, _ in chosen)
        print(f"{module}: {total - count} of {total} killed")
    return int(any(survived.values()))


if __name__ == "__main__":
    sys.exit(main())
