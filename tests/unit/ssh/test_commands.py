"""Every value that is inserted into a command stays one shell word."""

import ast
import re
import subprocess
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from swarmbook.ssh.commands import Script, lines, sh
from tests.unit.source import tree_of

values = st.text(st.characters(codec="utf-8", exclude_characters="\x00"), max_size=30)


def run(script: Script) -> str:
    return subprocess.run(["sh", "-c", script], capture_output=True, check=True).stdout.decode()


@given(st.lists(values, min_size=1, max_size=4))
def test_inserted_values_are_quoted(words: list[str]) -> None:
    script = sh("for w in @{words}; do printf '%s\\0' \"$w\"; done; printf '%s' @{first}", words=words, first=words[0])
    assert run(script) == "".join(f"{word}\0" for word in words) + words[0]


@given(values)
def test_a_nested_script_is_quoted_as_one_argument(value: str) -> None:
    inner = sh("printf %s @{value}", value=value)
    assert run(sh("sh -c @{inner}", inner=inner)) == value
    assert run(sh("for i in 1; do @!{inner}; done", inner=inner)) == value


def test_docker_and_shell_braces_are_left_unchanged() -> None:
    script = sh("docker ps --format '{{.Names}}' | sed s/${x}/@{y}/; echo a@b.c", y=1)
    assert script == "docker ps --format '{{.Names}}' | sed s/${x}/1/; echo a@b.c"
    assert lines(sh("a"), sh("b")) == "a\nb"


def test_invalid_templates_are_refused() -> None:
    with pytest.raises(KeyError):
        sh("rm @{path}")
    with pytest.raises(KeyError, match="other"):
        sh("rm @{path}", path="/x", other=1)
    with pytest.raises(TypeError, match="str"):
        sh("@!{code}", code="rm -rf /")


ROOT = Path(__file__).resolve().parents[3] / "swarmbook"


def _calls(name: str) -> list[tuple[Path, ast.Call, ast.Module]]:
    found = []
    for file in sorted(ROOT.rglob("*.py")):
        tree = tree_of(file)
        for node in ast.walk(tree):
            if isinstance(node, ast.Call) and isinstance(node.func, ast.Name) and node.func.id == name:
                found.append((file, node, tree))
    return found


@pytest.mark.slow
def test_every_template_is_a_string_literal() -> None:
    """A template for ``sh`` must not be an f-string, a concatenation or a run-time value."""
    violations = []
    for file, call, tree in _calls("sh"):
        template = call.args[0]
        constants = {
            target.id
            for node in tree.body
            if isinstance(node, ast.Assign) and isinstance(node.value, ast.Constant)
            for target in node.targets
            if isinstance(target, ast.Name)
        }
        literal = isinstance(template, ast.Constant) or (isinstance(template, ast.Name) and template.id in constants)
        # A distribution family stores its templates as data.
        known = file.name == "distros.py" and ast.unparse(template) in (
            "self.installed",
            "self.install",
            "self.versions",
        )
        if not (literal or known):
            violations.append(f"{file.relative_to(ROOT)}:{call.lineno}: sh({ast.unparse(template)[:60]})")
    assert not violations, "\n".join(violations)


@pytest.mark.slow
def test_only_the_allowed_modules_construct_script_objects_directly() -> None:
    places = {str(file.relative_to(ROOT)) for file, _, _ in _calls("Script")}
    # probe.py adds its prologue to a script, logs.py loads the packaged logs.sh, and command_step.py runs the user's own.
    assert places == {"ssh/commands.py", "ssh/probe.py", "diagnosis/logs.py", "book/command_step.py"}


def test_no_documented_command_puts_a_secret_on_the_command_line(root: Path) -> None:
    """``curl -H "X-Consul-Token: $(cat FILE)"`` shows the token to every local user in the process list."""
    violations = []
    for file in [
        root / "README.md",
        *(path for folder in ("docs", "notebooks", "swarmbook") for path in (root / folder).rglob("*")),
    ]:
        if file.suffix in (".md", ".ipynb", ".py"):
            for number, line in enumerate(file.read_text(encoding="utf-8").splitlines(), 1):
                if re.search(r"\$\((cat |<)[^)]*(secrets/|token|password)", line):
                    violations.append(f"{file.relative_to(root)}:{number}")
    assert not violations, "\n".join(violations)
