"""Make a release: version and changelog, wheel, source, lock, bill of materials, site, hashes, signature, commit and tag.

Usage: make release [VERSION=1.2.3] [SIGNING_KEY=FILE]

Nothing is published. The output ends with the commands that publish the release.

The release is built in a temporary worktree, and test-installed from a local index with pipx and uvx. The commit, the
tag and ``dist/`` are created only if that succeeds.
Exit codes: 0 released, 1 a step failed, 2 refused.
"""

import argparse
import hashlib
import os
import re
import shutil
import subprocess
import sys
import tarfile
import tempfile
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import UTC, datetime
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from packaging.version import InvalidVersion, Version

#: The `ssh-keygen -Y` namespace for file signatures.
SIGNATURE_NAMESPACE = "file"
_CHANGELOG_ENTRY = re.compile(r"^- ", re.MULTILINE)


# Runs in a separate process, so that it imports the package from the release's worktree.
_WRITE_MAN_PAGES = """
from click_man.core import write_man_pages
from swarmbook import __version__
from swarmbook.cli import main
for command in (main, *main.commands.values()):
    command.short_help = command.get_short_help_str(limit=200)  # click-man would cut it at 45 characters
write_man_pages("swarmbook", main, version=__version__, target_dir="man")
"""


class Refused(Exception):
    """The release was refused. The message gives the reason and the fix."""


def run(*words: str, cwd: Path, **environment: str) -> str:
    """Run a command and return its output. Its errors and prompts go to the terminal."""
    result = subprocess.run(words, cwd=cwd, env={**os.environ, **environment}, stdout=subprocess.PIPE, text=True)
    if result.returncode:
        print(result.stdout, file=sys.stderr)
        result.check_returncode()
    return result.stdout.strip()


def checked_version(requested: str, current: str, tags: list[str]) -> str:
    """Return the version to release: ``requested``, or else the tree's ``current`` one.

    Raises:
        Refused: The version is invalid, already released, or older than a released one.
    """
    try:
        version = Version(requested or current)
    except InvalidVersion:
        raise Refused(f"{requested} is not a valid version (example: 1.2.3)") from None
    released = [Version(tag[1:]) for tag in tags if re.fullmatch(r"v\d[\w.]*", tag)]
    if version in released:
        raise Refused(
            f"{version} is released already (tag v{version}); specify a new version: make release VERSION=..."
        )
    if released and version < max(released):
        raise Refused(f"{version} is older than {max(released)}, which is released")
    return str(version)


def release_changelog(changelog: str, version: str, day: str) -> str:
    """Return the changelog with its unreleased entries under the version's heading.

    Raises:
        Refused: There are no unreleased entries, or the version already has a heading.
    """
    if re.search(rf"^## \[?{re.escape(version)}\]?( |$)", changelog, re.MULTILINE):
        raise Refused(f"CHANGELOG.md already has a section for {version}")
    before, heading, rest = changelog.partition("\n## Unreleased\n")
    if not heading or not _CHANGELOG_ENTRY.search(re.split(r"^## ", rest, maxsplit=1, flags=re.MULTILINE)[0]):
        raise Refused("CHANGELOG.md has nothing under '## Unreleased': describe the user-visible changes")
    return f"{before}{heading}\n## {version} - {day}\n{rest}"


def signing_key(root: Path, named: str) -> str:
    """Return the path of the given signing key, or else git's. Raise :class:`Refused` if there is none."""
    key = named or os.environ.get("SWARMBOOK_SIGNING_KEY", "")
    if not key and subprocess.run(["git", "config", "gpg.format"], cwd=root, capture_output=True).stdout == b"ssh\n":
        key = run("git", "config", "--type=path", "--default=", "user.signingkey", cwd=root)
    if not key or not Path(key).expanduser().is_file():
        raise Refused(f"no signing key{f' at {key}' if key else ''}: make release SIGNING_KEY=~/.ssh/id_ed25519")
    return str(Path(key).expanduser().absolute())


def write_version(tree: Path, version: str, changelog: str) -> None:
    """Write the version and the changelog into a tree."""
    for name, line in (("pyproject.toml", "version"), ("swarmbook/__init__.py", "__version__")):
        text, count = re.subn(
            rf'^{line} = ".*"$', f'{line} = "{version}"', (tree / name).read_text("utf-8"), flags=re.MULTILINE
        )
        assert count == 1, f"{name} has {count} lines with a version"
        (tree / name).write_text(text, "utf-8")
    (tree / "CHANGELOG.md").write_text(changelog, "utf-8")


def build(tree: Path, dist: Path, version: str, root: Path) -> None:
    """Build all release files in ``dist``, except the hashes and the signature.

    Args:
        tree: The committed worktree to release.
        root: The repository, which has the site's build environment and the runs that the site shows.
    """
    epoch = run("git", "log", "-1", "--format=%ct", cwd=tree)
    python = partial(run, sys.executable, "-m", cwd=tree, SOURCE_DATE_EPOCH=epoch)
    (tree / "man").mkdir()  # pyproject.toml includes this folder in the wheel
    run(sys.executable, "-c", _WRITE_MAN_PAGES, cwd=tree)
    python("build", "--no-isolation", "--outdir", str(dist))
    lock = str(shutil.copy(tree / "requirements" / "run.txt", dist / f"swarmbook-{version}.requirements.txt"))
    bill = dist / f"swarmbook-{version}.cdx.json"
    python(
        "cyclonedx_py", "requirements", "--pyproject", "pyproject.toml", "--output-reproducible", "-o", str(bill), lock
    )
    site = tree / "site"
    sphinx = str(root / ".venv-docs" / "bin" / "python")
    run(sphinx, "-m", "tools.site", "--out", str(site), cwd=tree, SWARMBOOK_HOME=str(root))
    with tarfile.open(dist / f"swarmbook-{version}-site.tar.gz", "w:gz") as archive:
        archive.add(site, f"swarmbook-{version}-site")


@contextmanager
def local_index(dist: Path, folder: Path) -> Iterator[tuple[str, list[str]]]:
    """Serve the wheel and source as a local package index, and yield its URL and the list of fetched files."""
    (folder / "simple" / "swarmbook").mkdir(parents=True)
    for file in [*dist.glob("*.whl"), *dist.glob("swarmbook-*[0-9].tar.gz")]:
        shutil.copy(file, folder / "simple" / "swarmbook")
    fetched: list[str] = []

    class Handler(SimpleHTTPRequestHandler):
        def log_message(self, format: str, *words: object) -> None:
            fetched.append(self.path.rpartition("/")[2])

    with ThreadingHTTPServer(("127.0.0.1", 0), partial(Handler, directory=str(folder))) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}/simple/", fetched
        server.shutdown()


def check_installation(dist: Path, version: str, workspace: Path) -> None:
    """Install the release from an index as users do, and check its version.

    Raises:
        Refused: Another package was installed, or it reports another version.
    """
    wheel = next(dist.glob("*.whl")).name
    pipx_environment = {
        "PIPX_HOME": str(workspace / "pipx"),
        "PIPX_BIN_DIR": str(workspace / "bin"),
        "PIPX_MAN_DIR": str(workspace / "man"),
    }
    with local_index(dist, workspace / "index") as (address, fetched):
        for name, words in {
            "pipx": ("pipx", "install", "--pip-args", f"--extra-index-url {address}", f"swarmbook=={version}"),
            "uvx": ("uv", "tool", "run", "--refresh-package=swarmbook", f"--index={address}", f"swarmbook@{version}", "--version"),
        }.items():  # fmt: skip
            output = run(sys.executable, "-m", *words, cwd=workspace, **pipx_environment)
            if name == "pipx":
                output = run(str(workspace / "bin" / "swarmbook"), "--version", cwd=workspace)
            if wheel not in fetched or not output.endswith(f" {version}"):
                raise Refused(f"{name} did not install {wheel}: it fetched {fetched}, and --version printed: {output}")
            fetched.clear()
            print(f"{name} installed the wheel from a local index: {output}")


def sign(dist: Path, key: str) -> None:
    """Write the hashes of all files to SHA256SUMS, and sign that file."""
    files = sorted(dist.iterdir())
    sums = dist / "SHA256SUMS"
    sums.write_text("".join(f"{hashlib.sha256(file.read_bytes()).hexdigest()}  {file.name}\n" for file in files))
    run("ssh-keygen", "-Y", "sign", "-q", "-n", SIGNATURE_NAMESPACE, "-f", key, str(sums), cwd=dist)


def release(root: Path, requested: str, named_key: str) -> str:
    """Make a release from a repository's tree, and return its version.

    Raises:
        Refused: The tree cannot be released.
        subprocess.CalledProcessError: A step failed.
    """
    git = partial(run, "git", cwd=root)
    if changed := git("status", "--porcelain"):
        raise Refused(f"the working tree has uncommitted changes:\n{changed}")
    match = re.search(r'^version = "(.*)"$', (root / "pyproject.toml").read_text("utf-8"), re.MULTILINE)
    assert match
    version = checked_version(requested, match[1], git("tag", "--list").split())
    changelog = release_changelog((root / "CHANGELOG.md").read_text("utf-8"), version, f"{datetime.now(UTC):%Y-%m-%d}")
    key = signing_key(root, named_key)
    with tempfile.TemporaryDirectory(prefix="swarmbook-release-") as folder:
        workspace = Path(folder)
        tree, dist = workspace / "tree", workspace / "dist"
        git("worktree", "add", "--quiet", "--detach", str(tree))
        try:
            write_version(tree, version, changelog)
            run("git", "commit", "--quiet", "--all", "--message", f"Release {version}", cwd=tree)
            commit = run("git", "rev-parse", "HEAD", cwd=tree)
            build(tree, dist, version, root)
            check_installation(dist, version, workspace)
        finally:
            git("worktree", "remove", "--force", str(tree))
        sign(dist, key)
        git("merge", "--quiet", "--ff-only", commit)
        signed = ("-c", "gpg.format=ssh", "-c", f"user.signingkey={key}")
        git(*signed, "tag", "--sign", "--message", f"swarmbook {version}", f"v{version}", commit)
        shutil.rmtree(root / "dist", ignore_errors=True)
        shutil.move(dist, root / "dist")
    return version


def main(arguments: list[str] | None = None) -> int:
    """Make the release, and list its files."""
    parser = argparse.ArgumentParser(description=(__doc__ or "").partition("\n")[0])
    parser.add_argument("version", nargs="?", default="", help="default: the one in pyproject.toml")
    parser.add_argument("--signing-key", default="", metavar="FILE", help="default: git's user.signingkey")
    options = parser.parse_args(arguments)
    root = Path(__file__).resolve().parents[1]
    try:
        version = release(root, options.version, options.signing_key)
    except Refused as refusal:
        print(f"release aborted: {refusal}", file=sys.stderr)
        return 2
    except subprocess.CalledProcessError as error:
        print(f"release aborted: {' '.join(map(str, error.cmd))} failed", file=sys.stderr)
        return 1
    for file in sorted((root / "dist").iterdir()):
        print(f"{file.stat().st_size:>10,}  dist/{file.name}")
    print(f"swarmbook {version}: committed and tagged locally. To publish it:\n  git push --follow-tags")
    print("  twine upload dist/*.whl dist/swarmbook-*[0-9].tar.gz")
    return 0


if __name__ == "__main__":
    sys.exit(main())
