"""Check the locked dependencies for known vulnerabilities, using pip-audit and PyPI's data.

Exit codes: 0 no known vulnerabilities, 1 vulnerabilities found, 3 audit incomplete. pip-audit exits with 0 even if it
skipped every package, so this tool reads its report.
"""

import argparse
import json
import re
import subprocess
import sys
import tempfile
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[1]
#: The lock files to audit. The `run` lock file is omitted, because both of these include its packages.
LOCKS = ("dev", "book")
#: Known vulnerabilities that do not affect swarmbook: the ID, and the reason.
ACCEPTED_VULNERABILITIES: Mapping[str, str] = {}
_PINNED_REQUIREMENT = re.compile(r"^([a-z0-9][a-z0-9._-]*==[^ ;\\]+)", re.MULTILINE)


@dataclass(frozen=True)
class Audit:
    """The audit result for a lock file.

    Args:
        vulnerable: A line for each vulnerability that is not accepted.
        unknown: A line for each package that could not be audited.
    """

    vulnerable: tuple[str, ...]
    unknown: tuple[str, ...]
    package_count: int


def read_report(report: Mapping[str, Any]) -> Audit:
    """Parse pip-audit's JSON report."""
    vulnerable, unknown = [], []
    for package in report["dependencies"]:
        if "skip_reason" in package:
            unknown.append(f"{package['name']}: {package['skip_reason']}")
            continue
        for vulnerability in package["vulns"]:
            names = [vulnerability["id"], *vulnerability.get("aliases", ())]
            if not any(name in ACCEPTED_VULNERABILITIES for name in names):
                fixed = ", ".join(vulnerability.get("fix_versions") or ()) or "none yet"
                vulnerable.append(f"{package['name']} {package['version']}: {' '.join(names)}; fixed in: {fixed}")
    return Audit(tuple(vulnerable), tuple(unknown), len(report["dependencies"]))


def _run_pip_audit(requirements: Path, *options: str) -> Audit | str:
    """Return pip-audit's result for a requirements file, or its last error line."""
    command = [sys.executable, "-m", "pip_audit", "-f", "json", "--progress-spinner", "off", "--disable-pip", *options]
    process = subprocess.run([*command, "-r", str(requirements)], capture_output=True, text=True, check=False)
    try:
        return read_report(json.loads(process.stdout))
    except ValueError, KeyError, TypeError:
        return (process.stderr.strip().splitlines() or [f"exit code {process.returncode}"])[-1]


def _unavailable_reason(lock: Path) -> str:
    """Audit one package to test whether the index has vulnerability data. Return the reason if it does not."""
    first = _PINNED_REQUIREMENT.search(lock.read_text())
    assert first
    with tempfile.TemporaryDirectory() as folder:
        one = Path(folder) / "one.txt"
        one.write_text(first[1] + "\n")
        result = _run_pip_audit(one, "--no-deps")
    return result if isinstance(result, str) else "; ".join(result.unknown)


def main(arguments: list[str] | None = None) -> int:
    """Audit every lock file."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--if-reachable", action="store_true", help="exit 0 if vulnerability data is unavailable")
    options = parser.parse_args(arguments)
    locks = [ROOT / "requirements" / f"{name}.txt" for name in LOCKS]
    if reason := _unavailable_reason(locks[0]):
        print(f"not audited: the package index does not provide PyPI's vulnerability data ({reason})")
        return 0 if options.if_reachable else 3
    code = 0
    for lock in locks:
        result = _run_pip_audit(lock, "--require-hashes")
        if isinstance(result, str):
            print(f"{lock.name}: not audited: {result}")
            return 3
        print("\n".join([*result.vulnerable, *result.unknown]), end="\n" if result.vulnerable or result.unknown else "")
        print(
            f"{lock.name}: {result.package_count} packages, {len(result.vulnerable)} vulnerabilities, {len(result.unknown)} unknown"
        )
        code = max(code, 1 if result.vulnerable else 3 if result.unknown else 0, key=[0, 3, 1].index)
    return code


if __name__ == "__main__":
    sys.exit(main())
