"""The commands `export-kit`, `import-kit` and `restore-kit`."""

import json
import os
import shlex
import time
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import click
import yaml

from swarmbook.api.selection import COMMAND_NOTEBOOKS, with_services
from swarmbook.api.session import Session
from swarmbook.base.errors import OutOfOrder, SwarmbookError, UsageError
from swarmbook.base.files import write_atomic
from swarmbook.base.hints import use_file
from swarmbook.base.text import shell_quoted
from swarmbook.cli.common import (
    example,
    exit_with,
    json_option,
    open_book,
    overrides_option,
    read_params,
    require_machines,
    say,
    with_parameters,
)
from swarmbook.cli.run import record_options
from swarmbook.cli.shipped import copy_to
from swarmbook.components.backup.repository import (
    contents_to_restore,
    repository_address,
    repository_of,
    require_unambiguous_latest,
)
from swarmbook.components.backup.restic import Contents, damaged_repository_error
from swarmbook.model.phases import PhaseId
from swarmbook.model.pitr import (
    Obstacle,
    RecoveryTarget,
    Refusal,
    coverage_of,
    end_of_archive,
    format_time,
    parse_target,
)
from swarmbook.model.registry import Kind, phase_numbers
from swarmbook.model.rundir import home
from swarmbook.model.snapshots import Snapshot, select_snapshot
from swarmbook.params import Params, params_from_record
from swarmbook.params.overrides import parse_overrides
from swarmbook.state import kit as kits
from swarmbook.state.cluster import Cluster
lazy from swarmbook.components.galera.deployed_choices import with_kit_choices
lazy from swarmbook.phases.restore.source import plan_replay, unreachable_target_error
lazy from swarmbook.record.access_log import record_access

_FILE_PATH = click.Path(dir_okay=False, path_type=Path)
_kit_argument = click.argument("file", type=_FILE_PATH, metavar="KIT")
_identity_option = click.option(
    "--identity",
    "-i",
    type=_FILE_PATH,
    required=True,
    metavar="KEY",
    help="SSH or age private key that decrypts the kit.",
)


@click.command("export-kit", epilog=example("swarmbook export-kit params/lab.yaml --to team.pub --out lab.kit"))
@with_parameters
@click.option(
    "--to",
    "recipients",
    multiple=True,
    required=True,
    metavar="KEY",
    help="SSH or age public key, or a file with one key per line. Repeatable.",
)
@click.option("--out", type=click.Path(dir_okay=False, path_type=Path), required=True, help="File to write.")
@json_option
def export_kit(params: Params, recipients: tuple[str, ...], out: Path, as_json: bool) -> None:
    """Export a cluster's credentials and settings, encrypted.

    Writes one file, called a recovery kit. The kit contains the cluster's private keys, its inventory of machines, its
    parameters, and your own notebooks. It also contains every secret and file that the parameters refer to. The kit is
    encrypted for the public keys given with --to. Anyone with a matching private key can decrypt it, and gains full
    control of the cluster and its backups.
    """
    require_machines(params, "export-kit")
    with open_book(params) as book, book.cluster.lock("export-kit"):
        kits.export_kit(book.params, repository_address(book), recipients, out)
        arguments = [word for recipient in recipients for word in ("--to", recipient)]
        record_access(book.cluster, "export-kit", shlex.join([*arguments, "--out", str(out)]))
    say(json.dumps({"kit": str(out)}) if as_json else f"wrote {out}; store it away from this computer")


@click.command("import-kit", epilog=example("swarmbook import-kit lab.kit --identity ~/.ssh/id_ed25519"))
@_kit_argument
@_identity_option
@json_option
def import_kit(file: Path, identity: Path, as_json: bool) -> None:
    """Import a recovery kit to operate its cluster.

    KIT is a file written by `swarmbook export-kit`. This command unpacks the cluster's directory and a parameter file
    into the current project. If there is no project, it creates one in the current directory. An existing cluster
    directory is never overwritten.
    """
    kit = kits.read_kit(file, identity)
    params = _unpack(kit, ())
    record_access(
        Cluster(kit.parameters["cluster"]), "import-kit", shlex.join([str(file), "--identity", str(identity)])
    )
    say(json.dumps({"params": params}) if as_json else f"next: swarmbook status {shell_quoted(params)}")


@click.command("restore-kit", epilog=example("swarmbook restore-kit lab.kit --identity ~/.ssh/id_ed25519 --as lab2"))
@_kit_argument
@_identity_option
@click.option("--as", "name", required=True, metavar="CLUSTER", help="Name of the new cluster.")
@overrides_option
@click.option("--yes", is_flag=True, help="Do not ask before ordering machines or restoring.")
@record_options
@json_option
def restore_kit(file: Path, identity: Path, name: str, given: tuple[str, ...], **options: Any) -> None:
    """Build a new cluster from a recovery kit and backups.

    KIT is a file written by `swarmbook export-kit`. This command restores the original cluster's latest backup, and
    replays all binary logs that were archived after it. The run record states how long the recovery took, and which
    commit was the last one recovered. The original cluster is not contacted, so you can also use this command to test
    disaster recovery.

    The command makes two runs: the first builds the machines, and the second restores the data. With --json, it
    therefore prints two JSON objects.
    """
    began = int(time.time())
    kit = kits.read_kit(file, identity)
    original = str(kit.parameters["cluster"])
    if name == original:
        raise UsageError(
            "the new cluster needs a new name, so that it cannot take over the original's machines",
            where="--as",
            next=f"repeat the command with --as {name}2",
        )
    existing_files = {each.name for each in (home() / "params").glob("*.yaml")}
    params_file = _unpack(with_kit_choices(kit).for_new_cluster(name), given)
    overrides, _ = parse_overrides(given)
    try:
        params = read_params(params_file)
        requested = params_from_record({**params.model_dump(), **overrides}, "the command line")
        target = _checked_target(requested, original)
    except SwarmbookError:
        # If the file stayed, the corrected command would have to write its parameters under another name.
        if Path(params_file).name not in existing_files:
            os.remove(params_file)
        use_file("")
        raise
    before_database = [number for number in phase_numbers(Kind.BUILD) if number < PhaseId.GALERA]
    if (built := Session(params, before_database, "restore-kit", **options).run()).exit_code:
        exit_with(built)
    values = {"restore_cluster": original, "restore_to": target, "recovery_began": began, "backup_required": False}
    params = params_from_record({**requested.model_dump(), **values}, "the recovery kit")
    restore = [*with_services(COMMAND_NOTEBOOKS["restore"], params), PhaseId.RECOVERY_REPORT]
    exit_with(Session(params, restore, "restore-kit", **options).run())


def _checked_target(params: Params, original: str) -> str:
    """Check that the repository can serve the recovery, and return its target; empty if no logs are replayed."""
    owner = f"{original}/{params.mariadb_cluster_name}"
    wanted = params.restore_snapshot or "latest"
    with open_book(params) as book:
        contents = contents_to_restore(book, params.restore_to, owner)
        if contents.damage and wanted == "latest":
            raise damaged_repository_error(repository_address(book), contents.damage, "give -p restore_snapshot=ID")
        backup = select_snapshot(contents.snapshots, wanted, owner)
        if backup is None or backup.owner != owner:
            option = "backup_repository=ADDRESS" if wanted == "latest" else "restore_snapshot=ID"
            raise OutOfOrder(
                f"the repository has no backup of {owner} that matches '{wanted}'",
                where=params.backup_repository,
                next=f"repeat the command with -p {option}",
            )
        if params.restore_to:
            target = parse_target(params.restore_to)
            plan = plan_replay(repository_of(book), target, contents, owner)
            if isinstance(plan, Refusal):
                raise unreachable_target_error(plan, target, owner, repository_address(book), option="-p restore_to=")
            return params.restore_to
    if params.restore_snapshot:
        return ""
    require_unambiguous_latest(backup, contents.snapshots)
    return _end_of_archive(backup, contents, params.backup_repository)


def _end_of_archive(backup: Snapshot, contents: Contents, repository: str = "") -> str:
    """Return the latest target that can be restored from a backup; empty if it has no binary logs.

    Raises:
        UsageError: The end of the archive cannot be restored.
        OutOfOrder: The archive has commits that the backup lacks, but they are dated before it. Either a clock was
            wrong, or the cluster discarded those commits.
    """
    segments = contents.segments
    coverage = next(iter(coverage_of([backup], segments, backup.owner)), None)
    if coverage is None:
        return ""
    end = end_of_archive(contents.snapshots, segments, backup.owner)
    if not isinstance(end, Refusal):
        return end if coverage.segments else ""
    own = [each for each in segments if (each.owner, each.history) == (backup.owner, backup.history)]
    has_later_commits = any(segment.position > coverage.end for segment in own)
    if end.obstacle is not Obstacle.MISDATED or not has_later_commits:
        raise unreachable_target_error(end, RecoveryTarget(), backup.owner, repository, option="-p restore_to=")
    last = max(own, key=lambda each: each.position)
    options = []
    bases = coverage_of(contents.snapshots, own, backup.owner)
    if any(base.segments and base.last >= last.position for base in bases):
        until = format_time(last.until or last.time)
        options.append(f"with -p restore_to='{until}' to replay those commits on an earlier backup")
    options.append(f"with -p restore_to='{coverage.latest}' to omit those commits")
    raise OutOfOrder(
        "the latest backup is dated after commits that it lacks; a clock may have been wrong",
        where=f"backup {backup.short_id}",
        next="repeat the command " + "; or ".join(options),
    )


def _unpack(kit: kits.RecoveryKit, given: Sequence[str]) -> str:
    """Write a kit into the project, and return the path of its parameter file."""
    cluster = Cluster(params_from_record({"cluster": kit.parameters["cluster"]}, "the recovery kit").cluster)
    file = cluster.root / "params" / f"{cluster.name}.yaml"
    if cluster.exists():
        raise UsageError(
            f"this project already has the cluster {cluster.name}; nothing was written",
            where=str(cluster.folder),
            next=f"use an empty directory; or, after a failed restore-kit, first run: swarmbook cancel {shell_quoted(file)}",
        )
    overrides, mistakes = parse_overrides(given)
    if mistakes:
        raise UsageError(mistakes[0].what, where=mistakes[0].key, next=mistakes[0].fix)
    values = {**kit.resolved_parameters(cluster), **overrides}
    params_from_record(values, "the recovery kit")
    # In the file, the target of this recovery would also apply to every later restore.
    values.pop("restore_to", None)
    values.pop("restore_snapshot", None)
    text = yaml.safe_dump(values, sort_keys=False)
    # Copy the sample files first, because one of them may be named after the cluster. The loop below then sees the
    # conflict, and gives the kit's parameter file another name.
    copy_to(cluster.root)
    while file.exists() and file.read_text("utf-8") != text:
        file = file.with_name(f"{file.stem}-kit.yaml")
    write_atomic(file, text)
    kit.unpack(cluster)
    say(f"wrote {os.path.relpath(file)} and {os.path.relpath(cluster.folder)}", err=True)
    return os.path.relpath(file)
