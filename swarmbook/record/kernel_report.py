"""Record the interpreter, packages and local modules that a notebook's kernel reports."""

import base64
import contextlib
import hashlib
import json
import os
import tempfile
from pathlib import Path
from typing import Any

from swarmbook.base.files import write_atomic
from swarmbook.model.file_digests import content_digest
from swarmbook.model.project_files import private_files, project_folders
from swarmbook.model.results import NotebookJob
from swarmbook.model.source_passwords import recorded_source
from swarmbook.record import kernel_probe
from swarmbook.record.environment import kernel_sbom


class KernelReport:
    """The findings of one kernel's :class:`~swarmbook.record.kernel_probe.KernelProbe`.

    Args:
        folder: The run's folder.
        home: The project folder.
    """

    def __init__(self, job: NotebookJob, folder: Path, home: Path) -> None:
        self._job = job
        self._folder = folder
        self._home = home.resolve()
        # The findings are not masked yet, so they stay outside the run's folder.
        descriptor, self.file = tempfile.mkstemp(prefix="swarmbook-kernel-")
        os.close(descriptor)

    def probe_script(self) -> str:
        """Return the code that starts the probe in a kernel. It defines no names there."""
        source = Path(kernel_probe.__file__).read_text("utf-8") + f"\nKernelProbe({self.file!r}).start()\n"
        return f"exec({source!r}, {{}})"

    def save(self) -> dict[str, Any]:
        """Write the modules and the bill of materials into the record, and return the kernel's ledger entry.

        The entry is empty if the kernel reported nothing, for example because it does not run Python.
        """
        findings = []
        for line in Path(self.file).read_bytes().splitlines():
            with contextlib.suppress(ValueError):  # the kernel was killed while it wrote this line
                findings.append(json.loads(line))
        if not findings:
            return {}
        import_path: dict[str, None] = {}
        modules = []
        paths = [Path(finding["module"]) for finding in findings if "module" in finding]
        private = private_files(paths, self._home, self._job.path.parent)
        for finding in findings:
            import_path |= dict.fromkeys(finding.get("path", ()))
            if "module" in finding:
                module = self._save_module(Path(finding["module"]), base64.b64decode(finding["content"]), private)
                if module not in modules:
                    modules.append(module)
        kernel = findings[0]
        sbom = f"sbom/kernel-{Path(self._job.notebook).stem}.cdx.json"
        write_atomic(self._folder / sbom, kernel_sbom(kernel["interpreter"], kernel["python"], list(import_path)))
        return {**kernel, "sbom": sbom, "modules": modules}

    def close(self) -> None:
        """Delete the findings, which also stops the probe."""
        Path(self.file).unlink(missing_ok=True)

    def _save_module(self, path: Path, content: bytes, private: set[Path]) -> dict[str, str]:
        """Describe a module, and copy it if it is a text file in the project that is not private."""
        sha256 = hashlib.sha256(content).hexdigest()
        entry = {"path": os.path.relpath(path, self._home), "sha256": sha256}
        entry["digest"] = content_digest(path.name, content)
        beside = self._job.path.parent.resolve()
        bases = [base for base in (beside, *project_folders(self._home, [beside])) if path.is_relative_to(base)]
        if not bases or path in private or b"\0" in content:
            return {**entry, "name": str(path)}
        name = path.relative_to(bases[0])
        masked = recorded_source(content.decode("utf-8", "replace")).encode()
        copies = self._folder / "modules"
        if (copies / name).exists() and (copies / name).read_bytes() != masked:
            name = sha256[:12] / name
        write_atomic(copies / name, masked)
        return {**entry, "name": str(name)}
