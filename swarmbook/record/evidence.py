"""Write a run's ledger, manifest and signature."""

import contextlib
import hashlib
import json
import os
import platform
import shlex
import socket
import subprocess
import sys
from collections.abc import Collection, Mapping, Sequence
from dataclasses import asdict
from pathlib import Path
from typing import Any

from swarmbook import __version__
from swarmbook.base.errors import SwarmbookError, WorldError
from swarmbook.base.files import write_atomic
from swarmbook.base.secrets import mask_data
from swarmbook.model.command import Command
from swarmbook.model.file_digests import matches
from swarmbook.model.ledger import FORMAT, WORDING, Ledger, exact_parts
from swarmbook.model.plan import FILE as PLAN_FILE
from swarmbook.model.plan import Approval, PinnedFiles, Plan
from swarmbook.model.results import SentRequest, sent_requests, unknown_effects_flag
from swarmbook.record import environment
from swarmbook.record.approval_file import SignedApproval
from swarmbook.record.chain import attribution, links_to_earlier_runs
from swarmbook.record.environment import dependency_versions, user
from swarmbook.record.journal import Journal
from swarmbook.record.kernel_report import KernelReport
from swarmbook.record.manifest import seal
from swarmbook.record.resume import ResumableRun
from swarmbook.record.sharing import RunningMark
from swarmbook.record.signing import CannotSign, SigningKey, listed_name
from swarmbook.record.trust import plan_signers
from swarmbook.state.cluster import Cluster
lazy from swarmbook.model.results import NotebookJob, NotebookRecord, RunResult, StepRecord


def run_context(root: Path) -> dict[str, Any]:
    """Return the run's context: the user, host, command, git commit and software versions."""
    return {
        "user": user(),
        "sudo_user": os.environ.get("SUDO_USER"),
        "hostname": socket.gethostname(),
        "command": shlex.join(sys.argv),
        "swarmbook": __version__,
        "git": _git_state(root),
        "python": platform.python_version(),
        "interpreter": sys.executable,
        "platform": platform.platform(),
        "packages": dependency_versions(),
    }


def _git_state(root: Path) -> dict[str, Any] | None:
    def git(*words: str) -> str:
        result = subprocess.run(
            ["git", "-C", str(root), *words],
            capture_output=True,
            text=True,
            timeout=20,
            check=True,
            env={**os.environ, "GIT_OPTIONAL_LOCKS": "0"},
        )
        return result.stdout.strip()

    try:
        return {"commit": git("rev-parse", "HEAD"), "dirty": bool(git("status", "--porcelain", "--", "."))}
    except OSError, subprocess.SubprocessError:
        # Git is not installed, or the repository is missing or belongs to another user.
        return None


class RunRecorder:
    """Writes a run's ledger from the runner's events, and seals the run's folder at the end.

    A failure to write the ledger does not stop the run. It is reported once, and the folder is not sealed.

    Args:
        cluster: The run's cluster; None for notebooks without one.
        signing: Signs the manifest; None leaves it unsigned.
        parent: The run that this one resumes.
        note: A notice for every reader of the record, such as that the run is a rehearsal.
        reason: The reason for the run; by default the environment variable SWARMBOOK_REASON.
        signatures: The signed approvals of its plan.
        stored_runs: The links to the latest runs of other computers in the store.
        destination: The run's folder, if ``folder`` is only a draft of it.
    """

    def __init__(
        self,
        folder: Path,
        cluster: Cluster | None = None,
        signing: SigningKey | None = None,
        parent: ResumableRun | None = None,
        note: str = "",
        reason: str = "",
        signatures: Sequence[SignedApproval] = (),
        stored_runs: Sequence[Mapping[str, str]] = (),
        destination: Path | None = None,
    ) -> None:
        self.destination = (destination or folder).absolute()
        self._running = RunningMark(self.destination)
        self._stored_runs = stored_runs
        self._reason = reason or os.environ.get("SWARMBOOK_REASON", "")
        self._signatures = signatures
        self.folder = folder.absolute()
        self.cluster = cluster
        self.signing = signing
        self.parent = parent
        self.note = note
        #: The operator and the reason, for the summary.
        self.attribution: dict[str, str] = {}
        self.ledger = Ledger(self.folder)
        self.trouble: SwarmbookError | None = None
        self._nodes: dict[str, dict[str, str]] = {"host_keys": {}, "addresses": {}}
        self._cluster_existed = False
        self._requests_offset = 0
        self._pinned: PinnedFiles | None = None
        #: The report of the running notebook's kernel, if it is a user's notebook.
        self.kernel_report: KernelReport | None = None

    def _append(self, event: str, **fields: Any) -> None:
        if self.trouble is None:
            try:
                self.ledger.append(event, **fields)
            except WorldError as error:
                self.trouble = error

    def _changed_nodes(self) -> dict[str, Any]:
        """Return the nodes' host keys and addresses if they have changed since they were last recorded."""
        try:
            nodes = self.cluster.nodes if self.cluster else []
            if self.cluster:
                self.cluster.register_secrets()  # mask the secrets that were generated since the last call
        except SwarmbookError, OSError:
            return {}
        current = {
            "host_keys": {node.name: node.host_key for node in nodes},
            "addresses": {node.name: node.private_address for node in nodes},
        }
        changed = current != self._nodes
        self._nodes = current
        return dict(current) if changed else {}

    def _save_head(self) -> None:
        """Save the hash of the ledger's last line in the cluster's journal, so that a replaced ledger is detected."""
        if self.cluster is not None and self.trouble is None:
            Journal(self.cluster.root, self.cluster.name).append_head(self.folder.name, self.ledger.head)

    # -- the run's events, in order ------------------------------------------------------------------------------------

    def run_began(
        self, chapters: Sequence[NotebookJob], parameters: Mapping[str, Any], unused: Collection[str] = ()
    ) -> None:
        """Write the first event. ``unused`` names the parameters that the notebooks overwrite or do not know."""
        sources = [
            {
                "number": chapter.number,
                "name": chapter.name,
                "notebook": chapter.notebook,
                "sha256": _file_hash(chapter.path),
                **({"path": chapter.own.reference} if chapter.own else {}),
            }
            for chapter in chapters
        ]
        root = self.cluster.root if self.cluster else Path.cwd()
        self._cluster_existed = self.cluster is not None and self.cluster.exists()
        fields: dict[str, Any] = {
            "format": FORMAT,
            "wording": WORDING,
            "run": self.folder.name,
            "cluster": self.cluster.name if self.cluster else "",
        }
        if exact := {name: parts for name, value in parameters.items() if (parts := exact_parts(value))}:
            fields["exact_parameters"] = exact  # for --resume
        if unused_values := {name: value for name, value in parameters.items() if name in unused}:
            fields["unused_parameters"] = unused_values
        if self.note:
            fields["note"] = self.note
        if self._reason:
            fields["reason"] = self._reason
        if chapters and all(chapter.checks_only for chapter in chapters):
            fields["checks_only"] = True
        if self.cluster is not None:
            fields |= links_to_earlier_runs(self.destination)
            fields["origin"] = Journal(root, self.cluster.name).origin()
        if signer := self._signer_name():
            fields["signer"] = signer
        if self._stored_runs:
            fields["stored"] = list(self._stored_runs)
        if self.parent is not None:
            fields["parent"] = asdict(self.parent.link())
        fields |= run_context(root)
        self.attribution = mask_data(attribution(fields), keys=False)
        self._append(
            "run",
            **fields,
            parameters={name: value for name, value in parameters.items() if name not in unused},
            chapters=sources,
            **{"host_keys": {}, "addresses": {}, **self._changed_nodes()},
        )
        self._save_head()
        # If the folder is not writable, the failed write to the ledger already reports that.
        with contextlib.suppress(OSError):
            write_atomic(self.folder / environment.FILE, environment.python_sbom())

    def _signer_name(self) -> str:
        if self.signing is None or not self.signing.is_personal:
            return ""
        cluster = self.signing.cluster
        try:
            return listed_name(self.signing.public(), plan_signers(cluster.root, cluster.name))
        except CannotSign, SwarmbookError, OSError:  # the report then shows only the login
            return ""

    def _save_kernel_report(self) -> dict[str, Any]:
        fields = self._describe_kernel()
        if self.kernel_report is not None:
            self.kernel_report.close()
        self.kernel_report = None
        return fields

    def _describe_kernel(self) -> dict[str, Any]:
        try:
            return {"kernel": self.kernel_report.save()} if self.kernel_report else {}
        except OSError as error:
            return {"kernel": {"error": str(error)}}

    def _edited_files(self) -> dict[str, Any]:
        """Return the ledger field that names the pinned files whose content now differs from the plan."""
        if self._pinned is None or self.cluster is None:
            return {}
        edited = []
        for name, digest in self._pinned.digests.items():
            path = self.cluster.root / name
            if os.path.exists(path) and not matches(path, digest):
                edited.append(name)
        return {"edited_files": edited} if edited else {}

    def record_plan(self, plan: Plan | None, approvals: Sequence[Approval]) -> None:
        """Save the run's plan next to the ledger, and record the plan and its approvals in the ledger."""
        if plan is not None:
            self._pinned = plan.files
            plan.save(self.folder / PLAN_FILE)
            self._append("plan", digest=plan.digest, file=PLAN_FILE, changes=len(plan.changes), partial=plan.partial)
            for signature in self._signatures:
                self._record_signature(signature, plan.digest)
        for approval in approvals:
            self._append("approval", **asdict(approval), **({"digest": plan.digest} if plan is not None else {}))

    def _record_signature(self, approval: SignedApproval, digest: str) -> None:
        name = f"{PLAN_FILE}.approval-{approval.path.name.rpartition('.approval-')[2]}"
        write_atomic(self.folder / name, approval.content)
        signer = approval.signer
        by = f"{signer.principal} ({signer.key})" if signer.principal else signer.key
        what = ["the whole plan", *approval.limits.describe()]
        signed = approval.limits.signed.isoformat() if approval.limits.signed else ""
        self._append("approval", word="", by=by, how="signature", what=what, digest=digest, file=name, signed=signed)

    def notebook_began(self, chapter: NotebookJob) -> None:
        if chapter.own is not None:
            self.kernel_report = KernelReport(chapter, self.folder, self.cluster.root if self.cluster else Path.cwd())
        self._append("chapter", number=chapter.number, name=chapter.name, status="running")

    def step_began(self, chapter: NotebookJob, title: str, **caveats: Any) -> None:
        self._append("step", number=chapter.number, chapter=chapter.name, title=title, status="running", **caveats)

    def new_requests(self) -> tuple[SentRequest, ...]:
        """Return the requests with unknown effects that kernels have added to the ledger since the last call."""
        commands = []
        # A failed write or a killed kernel can leave the ledger missing or torn, which the audit reports.
        with contextlib.suppress(OSError), self.ledger.path.open("rb") as stream:
            stream.seek(self._requests_offset)
            for line in stream:
                if not line.endswith(b"\n"):
                    break
                self._requests_offset += len(line)
                if b'"unknown_effect":true' in line:
                    with contextlib.suppress(ValueError, KeyError):
                        event = json.loads(line)
                        commands.append(Command(event["host"], event["text"], 0, 0.0, unknown_effect=True))
        return sent_requests(commands)

    def step_ended(self, step: StepRecord) -> None:
        counts = {"hosts": step.hosts, "changes": step.changes, "checks": step.checks, "failed": step.failed}
        self._append(
            "step",
            number=step.number,
            chapter=step.chapter,
            title=step.title,
            status=step.status,
            seconds=step.seconds,
            **counts,
            **step.caveats,
        )

    def notebook_ended(self, record: NotebookRecord) -> None:
        new = self._changed_nodes()
        if record.error is not None and record.status != "interrupted":
            code = {"code": record.error["code"]} if "code" in record.error else {}
            lines = {"lines": list(record.lines)} if record.lines else {}
            self._append(
                "failure",
                number=record.number,
                status=record.status,
                what=record.error["ename"],
                detail=record.error["evalue"],
                **code,
                **lines,
            )
        proof = {"proof": record.proof} if record.proof else {}
        self._append(
            "chapter",
            number=record.number,
            name=record.name,
            status=record.status,
            seconds=record.seconds,
            changes=record.changes,
            **unknown_effects_flag(record.steps),
            **proof,
            **new,
            **(self._edited_files() if self.kernel_report else {}),
            **self._save_kernel_report(),
        )
        self._save_head()

    def run_interrupted(self, signal: str) -> None:
        self._append("interruption", signal=signal)

    def run_ended(self, result: RunResult) -> str:
        """Write the last event, the manifest and the signature, and return one line about the record's status."""
        try:
            return self._end_and_seal(result)
        finally:
            self._running.release()

    def _end_and_seal(self, result: RunResult) -> str:
        self._append(
            "end",
            status=result.status,
            exit_code=result.exit_code,
            seconds=result.seconds,
            changes=result.changes,
            **unknown_effects_flag(result.steps),
        )
        self._save_head()
        if self.trouble is None:
            try:
                outcome = seal(self.folder, self.cluster.name if self.cluster else "", self.signing)
                if self.signing and self.cluster and self._cluster_existed and not self.cluster.exists():
                    self.signing.delete_own_key()
                return outcome
            except OSError as error:
                self.trouble = WorldError(
                    "the manifest could not be written", where=str(self.folder), seen=error.strerror or repr(error)
                )
        return f"no complete record: {self.trouble}"


def _file_hash(path: Path) -> str | None:
    try:
        return hashlib.sha256(path.read_bytes()).hexdigest()
    except OSError:
        # An unreadable notebook is reported later, when it is run.
        return None
