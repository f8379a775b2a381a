"""Export the manifest as an in-toto statement in a DSSE envelope.

The statement's subjects are the manifest and the files that it lists. Its predicate is SLSA provenance, whose resolved
dependencies are the deployed software, the notebooks and the Python packages. See https://in-toto.io/Statement/v1,
https://slsa.dev/spec/v1.0/provenance and https://github.com/secure-systems-lab/dsse/blob/master/protocol.md.
"""

import base64
import hashlib
import json
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any

from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PublicKey
from cryptography.hazmat.primitives.serialization import load_ssh_public_key

from swarmbook.base.codes import Code
from swarmbook.base.files import write_atomic
from swarmbook.model import ledger
from swarmbook.model.deployed import Material
from swarmbook.model.ledger import Chain, read_chain
from swarmbook.record.mismatch import EXIT_UNREADABLE, AuditMismatch
from swarmbook.record.reader import from_chain
from swarmbook.record.signing import SigningKey, fingerprint

#: The envelope's file name. The file holds one envelope on one line, which is the format of an in-toto bundle.
FILE = "manifest.intoto.jsonl"
PAYLOAD_TYPE = "application/vnd.in-toto+json"
_STATEMENT_TYPE = "https://in-toto.io/Statement/v1"
_PREDICATE_TYPE = "https://slsa.dev/provenance/v1"
#: The build type, which defines the meaning of the parameters and dependencies; see docs/records.md.
_BUILD_TYPE = "urn:swarmbook:run:v1"
_BUILDER_ID = "urn:swarmbook"
_MANIFEST = "manifest.json"
_SIGNER = "signer.pub"


def pre_auth_encoding(payload_type: str, payload: bytes) -> bytes:
    """Return the bytes that are signed: DSSE's pre-authentication encoding."""
    kind = payload_type.encode()
    return b"DSSEv1 %d %s %d %s" % (len(kind), kind, len(payload), payload)


def build_statement(raw: bytes, chain: Chain, materials: Iterable[Material]) -> dict[str, Any]:
    """Build the in-toto statement of a sealed run from the manifest's bytes, the ledger and the deployed software."""
    manifest = json.loads(raw)
    run = chain.run
    end = chain.end or {}
    files = [(entry["path"], entry["sha256"]) for entry in manifest["files"]]
    subjects = [(_MANIFEST, hashlib.sha256(raw).hexdigest()), *files]
    return {
        "_type": _STATEMENT_TYPE,
        "subject": [{"name": name, "digest": {"sha256": digest}} for name, digest in subjects],
        "predicateType": _PREDICATE_TYPE,
        "predicate": {
            "buildDefinition": {
                "buildType": _BUILD_TYPE,
                "externalParameters": {
                    "cluster": manifest["cluster"],
                    "command": run.get("command"),
                    "parameters": run.get("parameters") or {},
                },
                "internalParameters": {
                    "before": run.get("before"),
                    "head": chain.head,
                    "status": end.get("status"),
                    "exit_code": end.get("exit_code"),
                },
                "resolvedDependencies": [
                    *_notebook_dependencies(run),
                    *_python_dependencies(run),
                    *_deployed_dependencies(materials),
                ],
            },
            "runDetails": {
                "builder": {"id": _BUILDER_ID, "version": {"swarmbook": str(run.get("swarmbook"))}},
                "metadata": {
                    "invocationId": manifest["run"],
                    "startedOn": run.get("time"),
                    "finishedOn": end.get("time"),
                },
            },
        },
    }


def _notebook_dependencies(run: Mapping[str, Any]) -> list[dict[str, Any]]:
    return [
        {"name": str(chapter["notebook"]), "digest": {"sha256": chapter["sha256"]}}
        for chapter in run.get("chapters") or ()
        if chapter.get("sha256")
    ]


def _python_dependencies(run: Mapping[str, Any]) -> list[dict[str, Any]]:
    packages = {"swarmbook": run.get("swarmbook"), **(run.get("packages") or {})}
    return [{"name": name, "uri": f"pkg:pypi/{name.lower()}@{version}"} for name, version in packages.items()]


def _deployed_dependencies(materials: Iterable[Material]) -> list[dict[str, Any]]:
    """List each deployed artifact once, with its hosts."""
    hosts: dict[tuple[str, str, str], set[str]] = {}
    for material in materials:
        hosts.setdefault((material.uri, material.name, material.digest), set()).add(material.host)
    return [
        {
            "name": name,
            "uri": uri,
            **({"digest": {"sha256": digest}} if digest else {}),
            "annotations": {"hosts": sorted(host_names)},
        }
        for (uri, name, digest), host_names in sorted(hosts.items())
    ]


def write(folder: Path, raw: bytes, signing: SigningKey) -> None:
    """Write the envelope for the manifest's bytes ``raw``, signed with the same key as the manifest.

    Raises:
        CannotSign: The key cannot sign an envelope, so none was written.
    """
    chain = read_chain((folder / ledger.FILE).read_bytes())
    document = build_statement(raw, chain, from_chain(folder, chain).materials)
    payload = json.dumps(document, sort_keys=True, separators=(",", ":")).encode()
    signature = signing.sign_ed25519(pre_auth_encoding(PAYLOAD_TYPE, payload))
    envelope = {
        "payloadType": PAYLOAD_TYPE,
        "payload": base64.b64encode(payload).decode(),
        "signatures": [{"keyid": signing.fingerprint(), "sig": base64.b64encode(signature).decode()}],
    }
    write_atomic(folder / FILE, json.dumps(envelope) + "\n")


def check(folder: Path, raw: bytes, manifest: Mapping[str, Any], key: str) -> str:
    """Check the envelope against the manifest, and describe the result; empty if there is no envelope.

    Args:
        raw: The bytes of the manifest, which has already been checked against the folder.
        key: The fingerprint of the key that signed the manifest; empty if it is unsigned.

    Raises:
        AuditMismatch: The envelope is damaged, signed by another key, or disagrees with the manifest.
    """
    if not (folder / FILE).is_file():
        return ""
    if not key:
        raise _invalid_envelope_error("it is signed, but the manifest is not")
    try:
        envelope = json.loads((folder / FILE).read_bytes())
        kind = envelope["payloadType"]
        payload = base64.b64decode(envelope["payload"], validate=True)
        (signature,) = envelope["signatures"]
        public = (folder / _SIGNER).read_text("utf-8")
        signer = load_ssh_public_key(public.strip().encode())
        if kind != PAYLOAD_TYPE or not isinstance(signer, Ed25519PublicKey):
            raise ValueError("no in-toto statement under an ed25519 key")
        if fingerprint(public) != key or signature["keyid"] != key:
            raise _invalid_envelope_error(
                f"it is signed by a different key than the manifest: {signature['keyid']}, {key or 'unsigned'}"
            )
        signer.verify(base64.b64decode(signature["sig"], validate=True), pre_auth_encoding(kind, payload))
        document = json.loads(payload)
        _require_known_format(document)
        subjects = {entry["name"]: entry["digest"]["sha256"] for entry in document["subject"]}
        run_id = document["predicate"]["runDetails"]["metadata"]["invocationId"]
    except InvalidSignature:
        raise _invalid_envelope_error("its signature does not match its payload") from None
    except OSError, ValueError, LookupError, TypeError, AttributeError, RecursionError:
        raise _invalid_envelope_error("it is not in the format that swarmbook writes") from None
    if run_id != manifest["run"]:
        raise _invalid_envelope_error(f"it belongs to a different run: {run_id}")
    expected = {entry["path"]: entry["sha256"] for entry in manifest["files"]}
    if subjects != {_MANIFEST: hashlib.sha256(raw).hexdigest(), **expected}:
        raise _invalid_envelope_error("its file list differs from the manifest")
    return f"{FILE} matches the manifest and is signed by the same key"


def _require_known_format(document: Mapping[str, Any]) -> None:
    """Refuse a statement of another type, whose fields may be structured differently."""
    build = document.get("predicate", {}).get("buildDefinition", {})
    for actual, expected in (
        (document.get("_type"), _STATEMENT_TYPE),
        (document.get("predicateType"), _PREDICATE_TYPE),
        (build.get("buildType"), _BUILD_TYPE),
    ):
        if actual != expected:
            raise AuditMismatch(
                f"{FILE} has an unsupported format: found {actual}, expected {expected}", EXIT_UNREADABLE
            )


def _invalid_envelope_error(reason: str) -> AuditMismatch:
    return AuditMismatch(f"{FILE} is invalid: {reason}", code=Code.ENVELOPE_WRONG)
