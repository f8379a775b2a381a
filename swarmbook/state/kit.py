"""The recovery kit: a tar archive of a cluster's folder, parameters and secrets, encrypted with age."""

import hashlib
import io
import json
import os
import re
import subprocess
import tarfile
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path, PurePosixPath
from typing import Any

from swarmbook.base.errors import UsageError, WorldError
from swarmbook.base.files import write_private
from swarmbook.base.secrets import resolve
from swarmbook.model.formats import Format
from swarmbook.params import Params
from swarmbook.params.groups import ARGUMENTS
from swarmbook.state.cluster import Cluster

_FORMAT = Format("the recovery kit", 1)
_MANIFEST = "kit.json"
#: The file in the cluster's folder that stores the digest of its keys, secrets and settings at the last export.
_EXPORT_DIGEST_FILE = "kit.sha256"
#: The file in a replacement cluster's folder that names the repository of the original cluster's schedulers.
_RESERVED_REPOSITORY_FILE = "reserved-repository"
#: In a kit's parameters, the placeholder for the folder into which the referenced files are unpacked.
_FOLDER_PLACEHOLDER = "@KIT@"
_SECRET_REFERENCE = re.compile(r"(?:^|(?<=[=: ]))(env|file):(.+)$")
_PATH_PARAMETERS = ("ssh_key_file", "mariadb_init_scripts", "alert_ca_file", "backup_ca_file")
#: An age public key, or the encoded part of an SSH public key.
_PUBLIC_KEY = re.compile(r"age1[0-9a-z]{58}|(?<=\s)AAAA[0-9A-Za-z+/]{40,}")
#: The kit's files that a replacement cluster reuses: the passwords and the CA that applications depend on. All other
#: files are specific to the lost machines.
_FILES_FOR_NEW_CLUSTER = re.compile(r"cluster/(secrets/.*password.*|pki/database/.*|kit/.*)|notebooks/.*")
#: The parameters that a replacement cluster must not inherit. It must not touch the old machines, write to the old
#: repository, send the old cluster's alerts, or repeat one of its restores.
_PARAMETERS_TO_RESET = re.compile(
    r"hosts|private_addresses|with_backups|backup_node_.*|standby_of|alert_.*|sl_ssh_key_label|restore_.*"
)
#: The settings that are often given with ``-p`` for one command, and that a recovery does not depend on.
_PER_COMMAND_SETTINGS = re.compile(r".*_timeout|on_finish|on_failure")


@dataclass(frozen=True)
class RecoveryKit:
    """The contents of a recovery kit.

    Args:
        parameters: The values that differ from the defaults, and ``cluster``.
        files: Contents by path, below ``cluster/`` or ``notebooks/``.
    """

    parameters: Mapping[str, Any]
    files: Mapping[str, bytes] = field(repr=False)

    def for_new_cluster(self, name: str) -> RecoveryKit:
        """Return the subset of this kit that is needed to build and restore a new cluster with another name."""
        kept = {key: value for key, value in self.parameters.items() if not _PARAMETERS_TO_RESET.fullmatch(key)}
        files = {path: content for path, content in self.files.items() if _FILES_FOR_NEW_CLUSTER.fullmatch(path)}
        if self.parameters.get("with_backups") is False:
            kept["with_backups"] = False
        if self.parameters.get("with_backups") and self.parameters.get("backup_repository"):
            files[f"cluster/{_RESERVED_REPOSITORY_FILE}"] = str(self.parameters["backup_repository"]).encode()
        return RecoveryKit({**kept, "cluster": name}, files)

    def resolved_parameters(self, cluster: Cluster) -> dict[str, Any]:
        """Return the parameters, with references to the files that :meth:`unpack` writes."""
        folder = json.dumps(str(cluster.folder / "kit"))[1:-1]
        return dict(json.loads(json.dumps(self.parameters).replace(_FOLDER_PLACEHOLDER, folder)))

    def unpack(self, cluster: Cluster) -> None:
        """Write the kit's files into the project. Existing notebooks are not overwritten."""
        # Write the inventory last, so that an interrupted import can be repeated. A cluster counts as imported as soon
        # as its inventory exists.
        for path in sorted(self.files, key=lambda each: each == "cluster/cluster.json"):
            top, _, rest = path.partition("/")
            if top == "cluster":
                write_private(cluster.folder / rest, self.files[path])
            elif not (cluster.root / path).exists():
                write_private(cluster.root / path, self.files[path])


def export_kit(params: Params, repository: str, recipients: Sequence[str], out: Path) -> None:
    """Write the encrypted kit to ``out``, and then record the export in the cluster's folder.

    Args:
        repository: The backup repository, as an address or an absolute path.
        recipients: SSH or age public keys, or files of such keys.

    Raises:
        UsageError: A secret or file is missing, or a recipient is invalid.
    """
    cluster = Cluster(params.cluster)
    files = {
        f"cluster/{path}": content
        for path, content in _files_below(cluster.folder)
        if not path.endswith(("lock", "lock.json")) and not path.startswith("kit/")
    }
    for pattern in ("[4-8][0-9]_*.ipynb", "*.py"):
        files |= {f"notebooks/{file.name}": file.read_bytes() for file in (cluster.root / "notebooks").glob(pattern)}
    values, referenced = _embed_references(cluster, params)
    values["backup_repository"] = repository
    digest = _digest(cluster, values, referenced)
    files |= referenced
    files[f"cluster/{_EXPORT_DIGEST_FILE}"] = digest.encode()
    parameters = {"cluster": params.cluster, **values}
    files[_MANIFEST] = json.dumps({"format": 1, "parameters": parameters}).encode()
    stream = io.BytesIO()
    with tarfile.open(fileobj=stream, mode="w:gz") as tar:
        for path, content in files.items():
            entry = tarfile.TarInfo(path)
            entry.size = len(content)
            entry.mode = 0o600
            tar.addfile(entry, io.BytesIO(content))
    write_private(out, _encrypt(stream.getvalue(), recipients))
    write_private(cluster.folder / _EXPORT_DIGEST_FILE, digest)


def _embed_references(cluster: Cluster, params: Params) -> tuple[dict[str, Any], dict[str, bytes]]:
    """Return the parameters as a kit stores them, and the secrets and files that they refer to."""
    files: dict[str, bytes] = {}

    def include_file(name: str, source: str) -> str:
        path = cluster.root / Path(source).expanduser()
        if not path.exists():
            raise UsageError(
                f"{name} refers to a missing file", where=str(path), next="restore the file, and export the kit again"
            )
        contents = (
            {f"{name}/{each}": content for each, content in _files_below(path)}
            if path.is_dir()
            else {name: path.read_bytes()}
        )
        files.update({f"cluster/kit/{each}": content for each, content in contents.items()})
        return f"{_FOLDER_PLACEHOLDER}/{name}"

    def embed_references(name: str, value: Any) -> Any:
        if isinstance(value, list):
            return [embed_references(f"{name}-{at}", each) for at, each in enumerate(value)]
        if name in _PATH_PARAMETERS:
            return include_file(name, value)
        if not isinstance(value, str) or not (match := _SECRET_REFERENCE.search(value)):
            return value
        if match[1] == "env":
            files[f"cluster/kit/{name}"] = f"{resolve(name, match[0], cluster.secrets_folder).reveal()}\n".encode()
        else:
            include_file(name, str(Path(match[2]).expanduser().absolute()))
        return f"{value[: match.start()]}file:{_FOLDER_PLACEHOLDER}/{name}"

    values = {name: embed_references(name, value) for name, value in params.model_dump(exclude_defaults=True).items()}
    return values, files


def is_exported(params: Params, repository: str) -> bool:
    """Tell whether the last kit has the cluster's current nodes, keys, secrets and settings.

    Raises:
        UsageError: A secret or file that the parameters refer to is missing.
    """
    cluster = Cluster(params.cluster)
    file = cluster.folder / _EXPORT_DIGEST_FILE
    if not file.exists():
        return False
    values, referenced = _embed_references(cluster, params)
    values["backup_repository"] = repository
    return file.read_text("utf-8") == _digest(cluster, values, referenced)


def reserved_repository(cluster: Cluster) -> str:
    """Return the repository of the original cluster's schedulers; empty unless the cluster was built from its kit."""
    file = cluster.folder / _RESERVED_REPOSITORY_FILE
    return file.read_text("utf-8") if file.exists() else ""


def read_kit(file: Path, identity: Path) -> RecoveryKit:
    """Decrypt a kit.

    Raises:
        UsageError: The key is wrong, or the file is damaged or is not a kit.
    """
    hint = "use an undamaged kit, and pass the private key of one of its recipients with --identity"
    data = _run_age(["--decrypt", "--identity", str(identity)], file.read_bytes(), "decrypted", hint)
    try:
        with tarfile.open(fileobj=io.BytesIO(data)) as tar:
            files = {
                entry.name: content.read() for entry in tar if entry.isfile() and (content := tar.extractfile(entry))
            }
        manifest = json.loads(files.pop(_MANIFEST))
        _FORMAT.require(manifest["format"], str(file), UsageError)
        for path in map(PurePosixPath, files):
            if path.parts[0] not in ("cluster", "notebooks") or ".." in path.parts or "//" in str(path):
                raise ValueError(f"unexpected file: {path}")
        return RecoveryKit(
            dict(manifest["parameters"]), {str(PurePosixPath(path)): content for path, content in files.items()}
        )
    except (tarfile.TarError, LookupError, ValueError, TypeError) as error:
        raise UsageError(
            "the file is not a recovery kit",
            where=str(file),
            seen=str(error),
            next="use a file written by swarmbook export-kit",
        ) from None


def _files_below(folder: Path) -> Iterator[tuple[str, bytes]]:
    return ((str(file.relative_to(folder)), file.read_bytes()) for file in sorted(folder.rglob("*")) if file.is_file())


def _digest(cluster: Cluster, values: Mapping[str, Any], referenced: Mapping[str, bytes]) -> str:
    settings = {
        name: value
        for name, value in values.items()
        if name not in ARGUMENTS and not _PER_COMMAND_SETTINGS.fullmatch(name)
    }
    patterns = ("cluster.json", "id_ed25519", "secrets/*", "pki/*/ca.pem")
    contents = [file.read_bytes() for pattern in patterns for file in sorted(cluster.folder.glob(pattern))]
    contents += [name.encode() + b"\0" + content for name, content in sorted(referenced.items())]
    return hashlib.sha256(b"\0".join([json.dumps(settings, sort_keys=True).encode(), *contents])).hexdigest()


def _encrypt(data: bytes, recipients: Sequence[str]) -> bytes:
    """Encrypt the data, and raise UsageError unless age used every recipient's key.

    age skips unsupported SSH keys without failing, and ignores a second key on the same line.
    """
    hint = "give only SSH Ed25519, SSH RSA or age public keys with --to, one per line"
    options = list[str]()
    lines = list[str]()
    for each in recipients:
        if each.startswith(("age1", "ssh-")) and not Path(each[:200]).exists():
            lines += (keys := [line for line in each.splitlines() if line and not line.startswith("#")])
            options += [word for key in keys for word in ("-r", key)]
        else:
            lines += Path(each).read_text("utf-8", "replace").splitlines() if os.path.isfile(each) else []
            options += ["-R", each]
    encrypted = _run_age(options, data, "encrypted", hint)
    given = sum(len(_PUBLIC_KEY.findall(line)) for line in lines if not line.startswith("#"))
    if (used := encrypted.partition(b"\n--- ")[0].count(b"\n-> ")) < given:
        raise UsageError(
            "some recipients could not open the kit; nothing was written",
            where="--to",
            seen=f"age used {used} of {given} keys; it does not support ECDSA or hardware-backed SSH keys",
            next=hint,
        )
    return encrypted


def _run_age(options: Sequence[str], data: bytes, action: str, hint: str) -> bytes:
    """Run age. It has no timeout, because it may ask on the terminal for a key's passphrase."""
    try:
        process = subprocess.run(["age", *options], input=data, capture_output=True, check=False)
    except FileNotFoundError:
        raise WorldError(
            "age is not installed on this computer", where="here", next="sudo apt-get install age"
        ) from None
    if process.returncode != 0:
        # Mask private keys, because age quotes an invalid recipient, and the user may have passed a private key as one.
        message = re.sub("AGE-SECRET-KEY-[0-9A-Z]+", "a private key", process.stderr.decode(errors="replace"))
        raise UsageError(f"the kit cannot be {action}; nothing was written", seen=message.partition("\n")[0], next=hint)
    return process.stdout
