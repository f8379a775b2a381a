"""Describe a run as a Process Run Crate (RO-Crate).

The run and each of its notebooks are actions. Files, parameters, people and deployed software are separate entities.
File hashes are left to the manifest, which also covers this file. See https://w3id.org/ro/crate/1.1 and
https://w3id.org/ro/wfrun/process/0.5.
"""

import json
import mimetypes
from collections.abc import Iterator, Mapping
from datetime import UTC, datetime
from pathlib import Path
from typing import Any
from urllib.parse import quote

from swarmbook.base.files import write_atomic
from swarmbook.base.text import format_count
from swarmbook.model import states
from swarmbook.model.record import Record
from swarmbook.model.results import NotebookRecord

FILE = "ro-crate-metadata.json"
_CONTEXT = ("https://w3id.org/ro/crate/1.1/context", "https://w3id.org/ro/terms/workflow-run/context")
_SPECIFICATION_URI = "https://w3id.org/ro/crate/1.1"
_PROFILE_URI = "https://w3id.org/ro/wfrun/process/0.5"
_MANIFEST = "manifest.json"
#: Media types that the mimetypes module lacks.
_MEDIA_TYPES = {
    ".ipynb": "application/x-ipynb+json",
    ".jsonl": "application/jsonl",
    ".yaml": "application/yaml",
    ".pub": "text/plain",
}
_DESCRIPTIONS = {
    _MANIFEST: "SHA-256 of every file, including this crate's metadata; signed if a key was available",
    "ledger.jsonl": "every event, command and check, each line with the hash of the previous line",
    "plan.json": "the plan that the run was restricted to",
    "report.html": "a one-page report of the run",
    "summary.json": "seconds, changes and checks, by notebook and step",
}
Entity = dict[str, Any]


def build_ro_crate(record: Record, files: Mapping[str, int]) -> dict[str, Any]:
    """Build the RO-Crate metadata of a finished run.

    The result is deterministic. ``files`` maps each file name to its size in bytes.
    """
    files = {name: size for name, size in files.items() if name not in (FILE, _MANIFEST)}
    parameters = list(_parameter_entities(record))
    notebooks: list[dict[str, Any]] = []
    for chapter in record.reached:
        notebooks += _notebook_entities(record, chapter, files)
    deployed = list(_software_entities(record))
    actions = [entity for entity in notebooks if entity["@type"] == "CreateAction"]
    version = record.versions.get("swarmbook", "unknown")
    software = {
        "@id": f"pkg:pypi/swarmbook@{quote(version)}",
        "@type": "SoftwareApplication",
        "name": "swarmbook",
        "softwareVersion": version,
    }
    run = {
        "@id": "#run",
        "@type": "CreateAction",
        "name": record.facts.get("command") or f"run {record.run}",
        "description": _describe_counts(record),
        **_start_and_end_times(record.began, record.seconds),
        **_action_status(record.status, "; ".join(failure.text() for failure in record.failures)),
        "agent": _reference("#agent"),
        "instrument": _reference(software["@id"]),
        "object": _references(parameters),
        "result": [_reference(quote(name)) for name in files],
    }
    cluster = record.cluster or "no cluster"
    root = {
        "@id": "./",
        "@type": "Dataset",
        "name": f"Run {record.run} of {cluster}: {record.status}",
        "description": record.note
        or f"Record of a swarmbook run on {cluster}: executed notebooks, a ledger and a report",
        "datePublished": _iso_time(record.began + record.seconds),
        "author": _reference("#agent"),
        "license": _reference("#license"),
        "conformsTo": _reference(_PROFILE_URI),
        "hasPart": [_reference(quote(name)) for name in (*files, _MANIFEST)],
        "mentions": _references([run, *actions, *deployed]),
    }
    graph: list[Entity] = [
        {"@id": FILE, "@type": "CreativeWork", "conformsTo": _reference(_SPECIFICATION_URI), "about": _reference("./")},
        root,
        {"@id": _PROFILE_URI, "@type": "CreativeWork", "name": "Process Run Crate", "version": "0.5"},
        {
            "@id": "#license",
            "@type": "CreativeWork",
            "name": "No licence",
            "description": "The operator decides who may receive this record",
        },
        {
            "@id": "#agent",
            "@type": "Person",
            "name": f"{record.facts.get('user', 'unknown')}@{record.facts.get('hostname', 'unknown')}",
        },
        software,
        run,
        *notebooks,
        *parameters,
        *deployed,
        *(_file_entity(name, size) for name, size in files.items()),
        _file_entity(_MANIFEST, None),
    ]
    return {"@context": list(_CONTEXT), "@graph": graph}


def write(record: Record, paths: Mapping[str, Path]) -> None:
    """Write a finished run's metadata into its folder. Call this before creating the manifest, which covers it."""
    files = {name: path.stat().st_size for name, path in paths.items()}
    write_atomic(record.folder / FILE, json.dumps(build_ro_crate(record, files), indent=1) + "\n")


def _notebook_entities(record: Record, chapter: NotebookRecord, files: Mapping[str, int]) -> Iterator[Entity]:
    """Yield the entities for a notebook's source and for its execution."""
    source = f"urn:swarmbook:notebook:{quote(chapter.notebook)}"
    digest = record.notebooks.get(chapter.notebook, "")
    yield {
        "@id": source,
        "@type": "SoftwareSourceCode",
        "name": f"{chapter.number} {chapter.name}",
        "programmingLanguage": f"Python {record.versions.get('python', '')}".strip(),
        **({"version": digest[:12], "sha256": digest} if digest else {}),
    }
    began = min((step.began for step in chapter.steps), default=record.began)
    failed = "; ".join(failure.text() for failure in record.failures if failure.number == chapter.number)
    yield {
        "@id": f"#notebook-{chapter.number}",
        "@type": "CreateAction",
        "name": f"{chapter.number} {chapter.name}",
        "description": _describe_counts(chapter),
        **_start_and_end_times(began, chapter.seconds),
        **_action_status(chapter.status, failed),
        "agent": _reference("#agent"),
        "instrument": _reference(source),
        **({"result": _reference(quote(chapter.notebook))} if chapter.notebook in files else {}),
    }


def _parameter_entities(record: Record) -> Iterator[Entity]:
    for name, value in sorted(record.parameters.items()):
        shown = value if isinstance(value, (str, int, float)) else json.dumps(value)
        yield {"@id": f"#parameter-{quote(name)}", "@type": "PropertyValue", "name": name, "value": shown}


def _software_entities(record: Record) -> Iterator[Entity]:
    """Yield one entity for each deployed software version, with its hosts."""
    hosts: dict[tuple[str, str, str], set[str]] = {}
    for material in record.materials:
        hosts.setdefault((material.uri, material.name, material.version), set()).add(material.host)
    for (uri, name, version), host_names in sorted(hosts.items()):
        where = f"deployed on {', '.join(sorted(host_names))}"
        yield {
            "@id": uri,
            "@type": "SoftwareApplication",
            "name": name,
            "softwareVersion": version,
            "description": where,
        }


def _file_entity(name: str, size: int | None) -> Entity:
    ending = Path(name).suffix
    return {
        "@id": quote(name),
        "@type": "File",
        "name": name,
        "encodingFormat": _MEDIA_TYPES.get(ending) or mimetypes.types_map.get(ending, "application/octet-stream"),
        **({"contentSize": str(size)} if size is not None else {}),
        **({"description": _DESCRIPTIONS[name]} if name in _DESCRIPTIONS else {}),
    }


def _describe_counts(part: Record | NotebookRecord) -> str:
    checks = sum(step.checks for step in part.steps)
    failed = sum(step.failed for step in part.steps)
    started = sum(step.status not in states.NOT_STARTED_STATES for step in part.steps)
    return f"{format_count(started, 'step')}, {format_count(part.changes, 'change')}, {format_count(checks, 'check')}, of which {failed} failed"


def _action_status(status: str, error: str) -> Entity:
    if status == states.COMPLETED:
        return {"actionStatus": "http://schema.org/CompletedActionStatus"}
    return {"actionStatus": "http://schema.org/FailedActionStatus", "error": error or status}


def _start_and_end_times(began: float, seconds: float) -> Entity:
    return {"startTime": _iso_time(began), "endTime": _iso_time(began + seconds)}


def _iso_time(seconds: float) -> str:
    return datetime.fromtimestamp(seconds, UTC).isoformat(timespec="seconds")


def _reference(id: str) -> Entity:
    return {"@id": id}


def _references(entities: list[Entity]) -> list[Entity]:
    return [_reference(entity["@id"]) for entity in entities]
