"""Sign a record repeatedly while it grows."""

import os
import shutil
import tempfile
from pathlib import Path

from swarmbook.base.files import write_atomic
from swarmbook.record import crate, envelope, manifest
from swarmbook.record.evidence import RunRecorder
from swarmbook.record.journal import Journal
from swarmbook.record.signing import SigningKey
from swarmbook.state.cluster import Cluster
lazy from swarmbook.model.results import RunResult

#: The files that sealing adds to a record.
_SEAL_FILES = (
    manifest.FILE,
    manifest.SIGNATURE,
    manifest.SIGNER_FILE,
    manifest.SIGNER_PEM_FILE,
    envelope.FILE,
    crate.FILE,
)


class DraftRecorder(RunRecorder):
    """Writes a private draft of a record, and copies the draft to ``destination`` each time it is sealed.

    A killed process therefore leaves the last signed version intact. The ledger only grows, so it has an ``end`` event
    for each version.
    """

    def __init__(self, destination: Path, cluster: Cluster, signing: SigningKey, note: str) -> None:
        self._published_head = ""
        draft = Journal(cluster.root, cluster.name).create_draft_folder(destination.name)
        super().__init__(draft, cluster, signing, note=note, destination=destination)

    @property
    def is_published(self) -> bool:
        """Whether the destination has every event."""
        return self._published_head == self.ledger.head

    def _save_head(self) -> None:
        """Do nothing, because the journal must not name a line that the destination lacks."""

    def _save_kernel_report(self) -> dict[str, object]:
        return self._describe_kernel()

    def unseal(self) -> None:
        """Remove the previous version's seal from the draft, so that the next report and manifest do not list it."""
        for name in _SEAL_FILES:
            (self.folder / name).unlink(missing_ok=True)

    def run_ended(self, result: RunResult) -> str:
        """Seal the draft and publish it. The run remains open."""
        outcome = self._end_and_seal(result)
        if (self.folder / manifest.FILE).exists():
            self.publish()
        return outcome

    def publish(self) -> None:
        """Copy the draft to the destination. All slow work precedes the first change there."""
        with tempfile.TemporaryDirectory(dir=self.destination.parent, prefix=".") as staging:
            moves: list[tuple[Path, Path]] = []
            for path in sorted(self.folder.rglob("*"), key=lambda path: path.name == manifest.FILE):
                target = self.destination / path.relative_to(self.folder)
                if path.is_file() and not (target.is_file() and target.read_bytes() == path.read_bytes()):
                    copy = Path(staging, str(len(moves)))
                    write_atomic(copy, path.read_bytes(), mode=0o444 if path.suffix == ".ipynb" else 0o644)
                    moves.append((copy, target))
            # Without its manifest, a half-replaced record is audited as unfinished, and not as altered.
            (self.destination / manifest.FILE).unlink(missing_ok=True)
            for name in _SEAL_FILES:
                if not (self.folder / name).exists():
                    (self.destination / name).unlink(missing_ok=True)
            for copy, target in moves:
                target.parent.mkdir(parents=True, exist_ok=True)
                os.replace(copy, target)
        self._published_head = self.ledger.head
        super()._save_head()

    def close(self) -> None:
        """End the run. The draft is kept only if it has events that could not be published."""
        if self.kernel_report is not None:
            self.kernel_report.close()
        if self.is_published:
            shutil.rmtree(self.folder, ignore_errors=True)
        self._running.release()
