"""A cluster's folder: its inventory, SSH key, known hosts, CAs, secrets and lock.

::

    clusters/NAME/
      cluster.json     the provider and the provisioned nodes (no secrets)
      id_ed25519(.pub) the operator's SSH key for the nodes
      known_hosts      host keys, pinned when the machines were created
      ssh_config       an OpenSSH configuration that uses both: ssh -F clusters/NAME/ssh_config sw1
      agent-keys/      public keys by which ssh_config selects keys in an SSH agent
      pki/             CA and leaf certificates with their keys
      secrets/         generated secrets, one per file
      recorded-secrets.json  the hashes of the secrets and CAs, as this copy last recorded them on the nodes
      allowed_signers  the keys that signed the cluster's runs
      lock, lock.json  the cluster's lock and its current owner
      repository.lock  the lock for the backup repository
"""

import contextlib
import hashlib
import json
import os
import shutil
import socket
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Collection, Iterator, Mapping
from dataclasses import asdict
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import filelock

from swarmbook.base import secrets
from swarmbook.base.codes import Code
from swarmbook.base.errors import LockHeld, OutOfOrder, WorldError
from swarmbook.base.files import write_atomic, write_private
from swarmbook.base.gitignore import add_to_gitignore
from swarmbook.base.text import join_with_verb
from swarmbook.model.formats import Format
from swarmbook.model.node import Identity, Jump, Node, known_name
from swarmbook.model.rundir import home
from swarmbook.state.ssh_config import render_ssh_config

#: The generated files that applications or services depend on.
_IRREPLACEABLE_FILES = ("pki/*/authority.json", "secrets/*-password", "secrets/consul-gossip-key")
#: The name of the file that lists which of the _IRREPLACEABLE_FILES have been generated for the cluster.
_GENERATED_LIST = "generated"

#: The format version of a cluster's folder. A folder with a newer version is refused.
FORMAT = 1
_FORMAT = Format("the cluster directory", FORMAT)
#: The file name suffix of a replaced secret that is still valid.
PREVIOUS_SUFFIX = ".earlier"
#: The secret that keys every hash of a secret that is stored on the nodes.
SALT_NAME = "secret-name-salt"
_LOCK_ENV = "SWARMBOOK_LOCK_OWNER"


class _Staging:
    """A temporary copy of a cluster's keys and secrets. It is filled on first use, because most steps need none."""

    def __init__(self, source: Path, copy: Path) -> None:
        self._source = source
        self._copy = copy
        self._lock = threading.Lock()
        #: The copied files; None until the first use.
        self.before: Mapping[Path, bytes] | None = None

    def folder(self) -> Path:
        """Return the copy."""
        with self._lock:
            if self.before is None:
                for name in ("pki", "secrets"):
                    if (self._source / name).is_dir():
                        shutil.copytree(self._source / name, self._copy / name, dirs_exist_ok=True)
                self.before = _read_files(self._copy)
        return self._copy


class Cluster:
    """A named cluster, whose state is stored in its folder."""

    def __init__(self, name: str, root: Path | None = None) -> None:
        self.name = name
        self.root = root or home()
        self.folder = self.root / "clusters" / name
        self._staging: _Staging | None = None
        self._lock: filelock.FileLock | None = None

    # -- inventory ---------------------------------------------------------------------------------------------

    @property
    def file(self) -> Path:
        return self.folder / "cluster.json"

    def exists(self) -> bool:
        """Tell whether the folder holds an inventory."""
        return self.file.exists()

    def _load(self) -> dict[str, Any]:
        try:
            data = json.loads(self.file.read_text(encoding="utf-8"))
        except FileNotFoundError:
            return {"format": FORMAT, "name": self.name, "nodes": []}
        except ValueError as error:
            raise self._unreadable_error(str(error)) from None
        if not isinstance(data, dict) or "format" not in data:
            raise self._unreadable_error("the format field is missing")
        _FORMAT.require(data["format"], str(self.file), WorldError, Code.INVENTORY_NOT_READ)
        return data

    def _unreadable_error(self, reason: str) -> WorldError:
        return WorldError(
            "the cluster's inventory cannot be read",
            where=str(self.file),
            seen=reason,
            next="restore the file from a copy; or move the cluster directory away, which holds the backup password, then: swarmbook run PARAMS --only 01",
            code=Code.INVENTORY_NOT_READ,
        )

    @property
    def nodes(self) -> list[Node]:
        """Every node that was provisioned, in the order of the parameters."""
        data = self._load()
        try:
            return [Node.from_json(node) for node in data["nodes"]]
        except (KeyError, TypeError, ValueError, AttributeError) as error:
            raise self._unreadable_error(f"{type(error).__name__}: {error}") from None

    @property
    def provider(self) -> str:
        """The provider that created the nodes; empty if there is no inventory."""
        return str(self._load().get("provider", ""))

    def save_nodes(self, nodes: list[Node], provider: str) -> None:
        """Write the inventory and the pinned host keys."""
        data = {"format": FORMAT, "name": self.name, "provider": provider, "nodes": [asdict(node) for node in nodes]}
        write_private(
            self.known_hosts,
            "".join(
                dict.fromkeys(line for node in nodes for line in self.known_hosts_lines(node).splitlines(keepends=True))
            ),
        )
        write_private(self.folder / "ssh_config", render_ssh_config(nodes, self.identity_file, self.known_hosts))
        write_private(self.file, json.dumps(data, indent=2) + "\n")

    def known_hosts_line(self, node: Node | Jump) -> str:
        """Return a node's line in the file of pinned host keys."""
        return f"{known_name(node.ssh)} {node.host_key}\n"

    def known_hosts_lines(self, node: Node | Jump) -> str:
        """Return the known_hosts lines of a node and its jump hosts."""
        return (self.known_hosts_lines(node.jump) if node.jump is not None else "") + self.known_hosts_line(node)

    def read_known_hosts(self) -> str:
        """Read the pinned host keys as they are on disk."""
        return self.known_hosts.read_text() if self.known_hosts.exists() else ""

    def is_pinned(self, node: Node | Jump) -> bool:
        """Tell whether a node's host key is still pinned.

        An operator removes a pin (``ssh-keygen -R``) to have the key fetched again.
        """
        return self.known_hosts_line(node) in self.read_known_hosts()

    @property
    def ssh_config(self) -> Path:
        """The OpenSSH configuration file for reaching the nodes.

        The file refers to paths in the cluster's folder, so it is rewritten if the folder has moved.
        """
        file = self.folder / "ssh_config"
        content = render_ssh_config(self.nodes, self.identity_file, self.known_hosts)
        with contextlib.suppress(OSError):  # ignore the error, because the folder may be read-only
            if content and (not file.exists() or file.read_text(encoding="utf-8") != content):
                write_private(file, content)
        return file

    def require_nodes(self, listed: list[str], phase: str, without: list[str] | None = None) -> list[Node]:
        """Return the named nodes from the inventory.

        Args:
            phase: The number of the notebook that needs them.
            without: The nodes that the run deliberately skips.

        Raises:
            OutOfOrder: Phase 01 has not provisioned one of the nodes.
            WorldError: The inventory has a node that the parameters no longer list.
        """
        inventory = {node.name: node for node in self.nodes}
        missing = [name for name in listed if name not in inventory]
        if missing:
            raise OutOfOrder(
                f"no machine exists for {', '.join(missing)}; run notebook 01 first",
                where=str(self.file),
                wanted=f"a machine for each of {', '.join(listed)}",
                seen=", ".join(inventory) or "no nodes",
                next="swarmbook run PARAMS --only 01",
            )
        self.refuse_removal([*listed, *(without or ())])
        return [inventory[name] for name in listed]

    def leaving(self, listed: Collection[str]) -> list[str]:
        """List the inventory's nodes that are missing from ``listed``. Include any skipped nodes in ``listed``."""
        return [node.name for node in self.nodes if node.name not in listed]

    def refuse_removal(self, listed: list[str]) -> None:
        """Raise an error if the inventory has a provisioned node that the parameters no longer list."""
        if removed := self.leaving(listed):
            names = ", ".join(removed)
            raise WorldError(
                f"{join_with_verb(removed, 'is', 'are')} still in the cluster, but no longer listed in `nodes`",
                where=str(self.file),
                wanted="every provisioned node is listed in `nodes`",
                seen=f"nodes: {', '.join(listed)}",
                next=f"add {names} to `nodes` again; or, to remove {names} from the cluster: swarmbook scale PARAMS",
                code=Code.NODE_TAKEN_OUT,
            )

    # -- keys and secrets --------------------------------------------------------------------------------------

    @property
    def key_file(self) -> Path:
        return self.folder / "id_ed25519"

    def identity_file(self, identity: Identity) -> Path:
        """Return the file that identifies a key to OpenSSH.

        For a key held by an SSH agent, this is a public key file, which is created if necessary.
        """
        if identity.own:
            return self.key_file
        if identity.file:
            return Path(identity.file)
        file = self.folder / "agent-keys" / f"{hashlib.sha256(identity.public.encode()).hexdigest()[:16]}.pub"
        if not file.exists():
            with contextlib.suppress(OSError):  # ignore the error, because the folder may be read-only
                write_atomic(file, identity.public + "\n")
        return file

    @property
    def known_hosts(self) -> Path:
        return self.folder / "known_hosts"

    def secret(
        self, name: str, reference: str = "generate", make: Callable[[], str] = secrets.password
    ) -> secrets.Secret:
        """Return a secret of this cluster; see :func:`swarmbook.base.secrets.resolve`."""
        secret = secrets.resolve(name, reference, self.secrets_folder, make)
        if reference == "generate" and self._staging is None:
            add_to_gitignore(self.folder.parent)
        return secret

    def saved_salt(self, *, create: bool = False) -> bytes:
        """Return the key for hashes of secrets, without staged changes. It is empty if it does not exist yet."""
        folder = self.folder / "secrets"
        if not create and not (folder / SALT_NAME).exists():
            return b""
        return secrets.resolve(SALT_NAME, "generate", folder).reveal().encode()

    def replace_secret(self, name: str, make: Callable[[], str], *, keep: bool = False) -> None:
        """Replace a secret with a new value from ``make``.

        With ``keep``, the previous value is saved and remains valid until :meth:`delete_previous_secret`.
        """
        file = self.secrets_folder / name
        if keep and file.exists():
            write_private(file.with_name(name + PREVIOUS_SUFFIX), file.read_text(encoding="utf-8"))
        write_private(file, make() + "\n")

    def delete_previous_secret(self, name: str) -> None:
        """Delete the previous value of a rotated secret."""
        (self.secrets_folder / f"{name}{PREVIOUS_SUFFIX}").unlink(missing_ok=True)

    def previous_secret(self, name: str) -> list[secrets.Secret]:
        """Return the previous value of a rotated secret, if it is still valid."""
        file = self.secrets_folder / f"{name}{PREVIOUS_SUFFIX}"
        return [secrets.Secret(name, file.read_text(encoding="utf-8").strip())] if file.exists() else []

    @property
    def pki_folder(self) -> Path:
        """The directory of CAs and certificates."""
        return self._working_folder / "pki"

    @property
    def secrets_folder(self) -> Path:
        """The directory of generated secrets."""
        return self._working_folder / "secrets"

    @property
    def _working_folder(self) -> Path:
        return self._staging.folder() if self._staging else self.folder

    @contextlib.contextmanager
    def read_only(self) -> Iterator[None]:
        """Leave the folder unchanged: keys and secrets generated in this context go to a temporary copy."""
        with self.staged():
            yield

    @contextlib.contextmanager
    def staged(self) -> Iterator[Callable[[], None]]:
        """Generate keys, certificates and secrets in a temporary copy, which is discarded unless it is committed.

        Yields:
            A function that commits the files generated so far. In a nested context the function does nothing, because
                only the outermost context commits.
        """
        if self._staging is not None:
            yield lambda: None
            return
        with tempfile.TemporaryDirectory(prefix="swarmbook-") as staging:
            self._staging = _Staging(self.folder, Path(staging))
            try:
                yield self._commit
            finally:
                self._staging = None

    def _commit(self) -> None:
        """Copy the staged changes into the folder, and end the staging."""
        staged, self._staging = self._staging, None
        if staged is None or staged.before is None:
            return
        before = staged.before
        staging = staged.folder()
        files = _read_files(staging)
        # After an interruption, the old password must still exist, and so must the files that a CA's state names.
        for path in sorted(files, key=lambda path: (path.suffix != PREVIOUS_SUFFIX, path.suffix == ".json")):
            content = files[path]
            target = self.folder / path
            current = target.read_bytes() if target.exists() else None
            if content in (before.get(path), current):
                continue
            if current != before.get(path):
                raise LockHeld(
                    "another run created this file at the same time; nothing was changed",
                    where=str(target),
                    next="run the command again; it will use the existing file",
                )
            private = (staging / path).stat().st_mode & 0o077 == 0
            if private:
                write_private(target, content)
            else:
                write_atomic(target, content)
        for path in before.keys() - files.keys():
            (self.folder / path).unlink(missing_ok=True)

    def record_irreplaceable_files(self) -> None:
        """Record the CAs and secrets whose loss would cause an outage, for :meth:`refuse_missing_secrets`."""
        existing = sorted(
            str(file.relative_to(self.folder)) for each in _IRREPLACEABLE_FILES for file in self.folder.glob(each)
        )
        # Two passwords are not tracked. The backup password has its own check, and the exporter's password is used only
        # inside the swarm, so it can be regenerated.
        tracked = [name for name in existing if not name.endswith(("/backup-password", "-watch-password"))]
        if self.exists():
            write_private(self.folder / _GENERATED_LIST, "".join(f"{name}\n" for name in tracked))

    def refuse_missing_secrets(self) -> None:
        """Refuse to continue if a recorded CA or secret is missing, because a run would silently replace it."""
        record = self.folder / _GENERATED_LIST
        names = record.read_text(encoding="utf-8").split() if record.exists() else []
        if lost := [name for name in names if not (self.folder / name).exists()]:
            raise WorldError(
                "a CA or secret that the cluster uses is missing; nothing was changed",
                where=str(self.folder),
                wanted=", ".join(lost),
                seen="no such file",
                next=f"restore it from a copy of this directory; to generate a new one instead, delete its line from {record}",
                code=Code.SECRET_LOST,
            )

    def register_secrets(self) -> None:
        """Register the folder's secrets and private keys for redaction, including those created later."""
        secrets.watch_cluster_folder(self.folder)

    def removable_paths(self, *, keep: Collection[Path]) -> list[Path]:
        """List the folder's contents, except for the files in ``keep`` and the folders that lead to them."""
        return [path for path in self.folder.rglob("*") if not any(file.is_relative_to(path) for file in keep)]

    def remove(self, *, keep: Collection[Path] = ()) -> None:
        """Remove the folder with everything in it, except for the files in ``keep``."""
        if not keep:
            shutil.rmtree(self.folder, ignore_errors=True)
            return
        for path in self.removable_paths(keep=keep):
            if path.is_dir() and not path.is_symlink():
                shutil.rmtree(path, ignore_errors=True)
            else:
                path.unlink(missing_ok=True)

    # -- lock --------------------------------------------------------------------------------------------------

    @contextlib.contextmanager
    def lock(self, what: str) -> Iterator[None]:
        """Lock the cluster, so that only one run changes it at a time.

        The lock is released when its process exits, so a killed run leaves no stale lock. A notebook kernel that a run
        has started shares that run's lock. ``what`` describes the operation to any run that is blocked.

        Raises:
            LockHeld: Another run holds the lock. The error names its user, start time and operation.
        """
        if self._lock is not None or self._parent_holds_lock():
            yield
            return
        self.folder.mkdir(parents=True, exist_ok=True)
        self.folder.chmod(0o700)  # set the mode even if the folder already existed
        add_to_gitignore(self.folder.parent)
        lock = filelock.FileLock(self.folder / "lock", mode=0o600)
        try:
            lock.acquire(timeout=0)
        except filelock.Timeout:
            raise self._lock_error() from None
        owner = {
            "pid": os.getpid(),
            "host": socket.gethostname(),
            "user": _user(),
            "what": what,
            "since": time.time(),
            "command": " ".join(sys.argv)[:200],
        }
        write_atomic(self.folder / "lock.json", json.dumps(owner), 0o600)
        self._lock = lock
        try:
            yield
        finally:
            self._lock = None
            with contextlib.suppress(OSError):  # phase 91 may have removed the folder
                (self.folder / "lock.json").unlink()
            lock.release()
            with contextlib.suppress(OSError):
                if not self.exists():  # nothing was provisioned, so leave no empty folder
                    (self.folder / "lock").unlink(missing_ok=True)
                    self.folder.rmdir()

    def child_environment(self) -> dict[str, str]:
        """Return the environment variables that let a notebook kernel share this process's lock."""
        return {_LOCK_ENV: f"{self.name}:{os.getpid()}"}

    def _lock_owner(self) -> dict[str, Any]:
        try:
            data = json.loads((self.folder / "lock.json").read_text(encoding="utf-8"))
        except OSError, ValueError:
            return {}
        return data if isinstance(data, dict) else {}

    def _parent_holds_lock(self) -> bool:
        return os.environ.get(_LOCK_ENV) == f"{self.name}:{self._lock_owner().get('pid')}"

    def _lock_error(self) -> LockHeld:
        owner = self._lock_owner()
        since = float(owner.get("since", time.time()))
        stamp = datetime.fromtimestamp(since, tz=UTC).strftime("%Y-%m-%d %H:%M:%S UTC")
        subject = f"the cluster {self.name}" if self.exists() else self.name
        return LockHeld(
            f"{subject} is locked by another run",
            where=str(self.folder / "lock"),
            wanted="no other run in progress",
            seen=f"{owner.get('user', '?')}@{owner.get('host', '?')}, process {owner.get('pid', '?')}: {owner.get('what', '?')}, "
            f"for {max(0.0, time.time() - since):.0f} s (since {stamp})",
            next=f"wait for that run to finish, or inspect its process: ps -fwwp {owner.get('pid', 'PID')}",
        )


def _user() -> str:
    return os.environ.get("SUDO_USER") or os.environ.get("USER") or str(os.getuid())


def _read_files(folder: Path) -> dict[Path, bytes]:
    return {path.relative_to(folder): path.read_bytes() for path in sorted(folder.rglob("*")) if path.is_file()}
