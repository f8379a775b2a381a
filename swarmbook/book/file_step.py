"""``ensure_file``: a step that keeps a file's content, owner and mode."""

import base64
import hashlib
import posixpath
import re
import stat
from collections.abc import Iterable
from dataclasses import dataclass

from swarmbook.base.errors import ForeignData
from swarmbook.base.secrets import Secret, mask
from swarmbook.book.book import Book
from swarmbook.book.host_step import HostStep, argument_error, cause_first
from swarmbook.book.result import StepResult
from swarmbook.model.change import Change
from swarmbook.model.checks import Check, equal
from swarmbook.model.command import Excerpt
from swarmbook.render.file_diff import MAX_DIFF_BYTES, file_diff
from swarmbook.ssh.channel import CommandStreams
from swarmbook.ssh.commands import sh, shown_as
from swarmbook.ssh.hosts import Host
from swarmbook.ssh.probe import Facts, Probe, WithoutOutput, line, number, word

#: The text of a Secret that was formatted without ``reveal``.
_FORMATTED_SECRET = re.compile(r"(?<!\*)\*{8}(?!\*)")

_READ_SCRIPT = """file=@{path}
if ! status=$(LC_ALL=C @!{read_status} 2>&1); then
  case $status in *"No such file or directory") exit 0 ;; esac
  echo "$status" >&2
  exit 1
fi
echo "$status" | as status
[ -f "$file" ] && [ ! -L "$file" ] || exit 0
digest=$(@!{read_digest}) || exit
echo "$digest" | as digest
head -c @{limit} "$file" | base64 | as start"""

#: Prepares the file in a private folder, and renames it. Starting from a copy keeps the ACL and the SELinux label.
#: Folders that root creates get the owner of the nearest existing folder, such as a user's home.
_WRITE_SCRIPT = """set -e
file=@{path}
owner=@{owner}
folder=@{folder}
existing=$folder
while [ ! -e "$existing" ]; do existing=$(dirname "$existing"); done
[ -d "$folder" ] || (umask 022; mkdir -p "$folder")
while [ "$folder" != "$existing" ] && [ "$(id -u)" = 0 ] && [ "$(stat -Lc %u "$existing")" != 0 ]; do
  chown -h "$(stat -Lc %u:%g "$existing")" "$folder"
  folder=$(dirname "$folder")
done
private=$(mktemp -d @{folder}/.swarmbook-XXXXXX)
trap 'rm -rf "$private"' EXIT
new=$private/new
[ ! -e "$file" ] || { [ ! -L "$file" ] && cp -a "$file" "$new" && [ ! -L "$new" ] && chmod u+w "$new"; } || exit
cat > "$new"
[ "$(stat -c %s "$new")" = @{size} ] || { echo 'the file was truncated in transit' >&2; exit 1; }
[ -z "$owner" ] || chown "$owner" "$new"
chmod @{mode} "$new"
sync "$new"
@!{replace}
sync @{folder}"""


def ensure_file(
    book: Book,
    path: str,
    content: str | bytes | Secret,
    *,
    owner: str = "",
    mode: str = "",
    hosts: str | Iterable[str] | None = None,
    root: bool | None = None,
) -> StepResult:
    r"""Replace a file atomically on the hosts on which it differs. A plan shows the diff, with secrets masked.

    Example:
        >>> ensure_file(book, "/etc/app.conf", "workers=4\n", owner="root:adm", mode="640")  # doctest: +SKIP

    Args:
        book: The open book.
        path: The absolute path. Missing folders are created, with the owner of the nearest existing folder.
        content: The exact content. To include a secret in a text, use ``secret.reveal()``.
        owner: ``USER`` or ``USER:GROUP``, as names or numbers. By default, an existing file keeps its owner.
        mode: The permissions in octal, as text. By default, an existing file keeps its mode. A new file gets 644, or
            600 if it contains a secret.
        hosts: A host or several hosts; all by default.
        root: Work as root. This is the default on a cluster's nodes, but not on other hosts.

    Raises:
        ForeignData: The path is a folder, a symbolic link or a device.
        CommandFailed: The file could not be read or written.
    """
    path = str(path)
    if not path.startswith("/") or path.endswith("/") or not path.isprintable():
        raise argument_error(f"{path!r} is not the absolute path of a file", 'for example: "/etc/app.conf"')
    if not isinstance(mode, str) or not re.fullmatch(r"([0-7]{3,4})?", mode):
        raise argument_error(f"the mode of {path} must be octal digits in quotes", 'for example: mode="644"')
    if not isinstance(owner, str) or not re.fullmatch(r"(\w[\w.@$-]*(:\w[\w.@$ -]*)?)?", owner):
        raise argument_error(f"the owner of {path} must be USER or USER:GROUP", 'for example: owner="root:adm"')
    return _FileStep(path, content, owner=owner, mode=mode, hosts=hosts, root=root)(book)


def _encode(content: str | bytes | Secret) -> bytes:
    if isinstance(content, bytes):
        return content
    if isinstance(content, Secret):
        return content.reveal().encode()
    if not isinstance(content, str):
        raise argument_error("a file's content must be text, bytes or a Secret", "to copy a file: path.read_bytes()")
    if _FORMATTED_SECRET.search(content):
        raise argument_error(
            "the file would contain the mask ******** in place of a secret",
            "insert secret.reveal(); if the asterisks are intended, pass content.encode()",
        )
    return content.encode()


@dataclass(frozen=True)
class _File:
    """An existing file. ``start`` is as much of its content as a diff needs."""

    regular: bool
    mode: int
    uid: str
    gid: str
    user: str
    group: str
    digest: str
    start: bytes

    @property
    def owner(self) -> str:
        return f"{self.user}:{self.group}"

    def has_owner(self, owner: str) -> bool:
        user, _, group = owner.partition(":")
        return user in ("", self.user, self.uid) and group in ("", self.group, self.gid)


def _file_probe(path: str) -> Probe[_File | None]:
    def read(facts: Facts) -> _File | None:
        if "status" not in facts:
            return None
        raw_mode, uid, gid, user, group = facts["status"][0].split(":")
        mode = int(raw_mode, 16)
        return _File(
            regular=stat.S_ISREG(mode),
            mode=stat.S_IMODE(mode),
            uid=str(number(uid)),
            gid=str(number(gid)),
            user=line(uid if user == "UNKNOWN" else user),
            group=line(gid if group == "UNKNOWN" else group),
            digest=word("".join(facts.get("digest", ()))[:64]),
            start=base64.b64decode("".join(facts.get("start", ()))),
        )

    read_status = sh("stat -c %f:%u:%g:%U:%G @{path}", path=path)
    read_digest = sh("sha256sum < @{path}", path=path)
    script = sh(_READ_SCRIPT, path=path, read_status=read_status, read_digest=read_digest, limit=MAX_DIFF_BYTES + 1)
    # The digest of a short secret would allow guessing it.
    return Probe(script, read, shown={"status": read_status, "digest": WithoutOutput(read_digest)})


class _FileStep(HostStep[_File | None]):
    def __init__(
        self,
        path: str,
        content: str | bytes | Secret,
        *,
        owner: str,
        mode: str,
        hosts: str | Iterable[str] | None,
        root: bool | None,
    ) -> None:
        super().__init__(path, _file_probe(path), probe_failure=f"{path} could not be read", hosts=hosts, root=root)
        self._path = path
        self._owner = owner
        self._mode = mode
        self._content = _encode(content)
        self._digest = hashlib.sha256(self._content).hexdigest()
        text = self._content.decode(errors="replace")
        self._is_secret = isinstance(content, Secret)
        self._has_secret = self._is_secret or mask(text) != text

    def want(self, book: Book, seen: dict[str, _File | None]) -> object:
        return self._content  # a plan pins this value, including the lines that the diff hides

    def plan(self, wanted: object, seen: dict[str, _File | None]) -> list[Change]:
        changes = []
        for host, file in seen.items():
            if file and not file.regular:
                raise ForeignData(
                    f"{self._path} is not a regular file; nothing was changed",
                    where=host,
                    next="correct the path; for a symbolic link, give the path of its target",
                )
            if file and file.mode & stat.S_IROTH and self._has_secret and not self._mode:
                raise argument_error(
                    f"{self._path} would hold a secret, and every user of {host} can read that file",
                    'pass a mode, such as mode="600"',
                )
            if not all(check.ok for check in self._checks(host, file)):
                changes.append(Change.custom(host, self._describe(file)))
        return changes

    def apply(self, book: Book, wanted: object, seen: dict[str, _File | None], changes: list[Change]) -> None:
        def write(host: Host) -> None:
            script = sh(
                _WRITE_SCRIPT,
                path=self._path,
                folder=posixpath.dirname(self._path),
                size=len(self._content),
                replace=shown_as(sh('mv -fT "$new" @{path}', path=self._path), Excerpt(f"# upload to {self._path}")),
                owner=self._new_owner(seen[host.name]),
                mode=f"{self._new_mode(seen[host.name]):03o}",
            )
            with cause_first(f"{self._path} could not be written", host):
                host.run(script, flow=CommandStreams([self._content]), root=self._root)

        book.fleet.each(write, [change.host for change in changes])

    def verify(self, wanted: object, seen: dict[str, _File | None]) -> list[Check]:
        checks = []
        for host, file in seen.items():
            checks += self._checks(host, file)
        return checks

    def _checks(self, host: str, file: _File | None) -> list[Check]:
        if file is None:
            return [equal(host, f"content of {self._path}", "as declared", "missing")]
        content = "as declared" if file.digest == self._digest else "different"
        checks = [equal(host, f"content of {self._path}", "as declared", content)]
        if self._owner:
            matches = file.has_owner(self._owner)
            checks.append(Check(host, f"owner of {self._path}", wanted=self._owner, seen=file.owner, ok=matches))
        if self._mode:
            checks.append(equal(host, f"mode of {self._path}", f"{self._new_mode(file):03o}", f"{file.mode:03o}"))
        return checks

    def _new_mode(self, file: _File | None) -> int:
        if self._mode:
            return int(self._mode, 8)
        if file:
            return file.mode
        return 0o600 if self._has_secret else 0o644

    def _new_owner(self, file: _File | None) -> str:
        if file is None:
            return self._owner
        user, _, group = self._owner.partition(":")
        return f"{user or file.uid}:{group or file.gid}"

    def _describe(self, file: _File | None) -> str:
        mode = self._new_mode(file)
        if file is None:
            parts = [f"create {self._path}", f"mode {mode:03o}"]
            if self._owner:
                parts.append(f"owner {self._owner}")
        else:
            parts = [f"update {self._path}"]
            if file.mode != mode:
                parts.append(f"mode {file.mode:03o} to {mode:03o}")
            if not file.has_owner(self._owner):
                parts.append(f"owner {file.owner} to {self._owner}")
        return "\n".join([", ".join(parts), *self._diff(file)])

    def _diff(self, file: _File | None) -> list[str]:
        if file and file.digest == self._digest:
            return []
        if self._is_secret:
            return ["the content is a secret"]
        # The old content may hold a previous secret, which is not known and therefore cannot be masked.
        private = file is not None and not file.mode & self._new_mode(file) & stat.S_IROTH
        return file_diff(file.start if file else b"", self._content, hide_removed=private or self._has_secret)
