"""The syntax trees of source files. Many tests scan the whole package, so each file is parsed only once."""

import ast
from functools import cache


@cache
def tree_of(file):
    return ast.parse(file.read_text(encoding="utf-8"))


@cache
def nodes_of(file):
    return tuple(ast.walk(tree_of(file)))
