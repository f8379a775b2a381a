"""Install MTR beside an image's server, and run it in containers without a network."""

import secrets
import subprocess
import time
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path

from swarmbook.docker.api import Engine
from swarmbook.docker.archive import build_tar
from swarmbook.docker.images import build_image, remove_image
from swarmbook.images.labels import LABEL, PREFIX, RECIPE
from swarmbook.images.network import proxy_arguments, proxy_is_local
from tools.upstream.compare import ComparisonError, Mode
from tools.upstream.output import Result, name_of, parse_cases, parse_results

SUITES = ("galera", "galera_sr", "wsrep")
_CONTEXT = ("Dockerfile", "swarmbook_loaded.test")
_CONTAINER_OPTIONS = (
    "--rm",
    "--init",
    "--network=none",
    "--ulimit=core=0",
    "--tmpfs=/mem:exec,mode=1777",
    # safe_ddl.so writes to this folder, which a member's supervisor creates.
    "--tmpfs=/var/lib/galera/uncompared:mode=1777",
)
_MTR_OPTIONS = (
    "--vardir=/mem/var",
    "--force",
    "--max-test-fail=0",
    "--retry=0",
    "--max-save-datadir=0",
    "--testcase-timeout=3",
)
#: MTR turns these plugins off unless they are named. A member has them, and safe_ddl.so reads them.
_INNODB_PLUGINS = ("sys-foreign", "sys-foreign-cols", "sys-tables", "sys-columns")
_OUR_LIBRARIES = "force_binlog.so safe_ddl.so safe_tls_shutdown.so"
_ENVIRONMENT = {
    Mode.OURS: {
        "WSREP_PROVIDER": "/usr/lib/galera/safe_ddl.so",
        "EXPECTED_LIBRARIES": _OUR_LIBRARIES,
        "EXPECTED_EFFECTS": "force_binlog prefer_innodb safe_ddl",
    },
    Mode.NO_PREFER_INNODB: {
        "WSREP_PROVIDER": "/usr/lib/galera/safe_ddl.so",
        "EXPECTED_LIBRARIES": _OUR_LIBRARIES,
        "EXPECTED_EFFECTS": "force_binlog safe_ddl",
    },
    Mode.STOCK: {
        "WSREP_PROVIDER": "/usr/lib/galera/libgalera_smm.so",
        "EXPECTED_LIBRARIES": "",
        "EXPECTED_EFFECTS": "",
    },
}


def server_options(mode: Mode, *, binlog: bool) -> list[str]:
    """Return the MTR options that configure the servers. The modes differ only in our code."""
    options = [f"--mysqld=--loose-innodb-{plugin}=ON" for plugin in _INNODB_PLUGINS]
    if binlog:
        options += ["--mysqld=--log-bin", "--mysqld=--log-slave-updates"]
    if mode is Mode.STOCK:
        return options
    prefer_innodb = "ON" if mode is Mode.OURS else "OFF"
    return [
        *options,
        "--mysqld=--plugin-load-add=prefer_innodb",
        f"--mysqld=--loose-prefer-innodb={prefer_innodb}",
        "--mysqld=--plugin-load-add=force_binlog",
        "--mysqld=--loose-force-binlog=FORCE_PLUS_PERMANENT",
        "--mysqld-env=LD_PRELOAD=/usr/lib/galera/safe_tls_shutdown.so",
    ]


@contextmanager
def image_with_mtr(engine: Engine, base: str) -> Iterator[str]:
    """Build a temporary image that adds MTR to ``base``, and yield its tag."""
    tag = f"{PREFIX}upstream:{secrets.token_hex(4)}"
    context = {name: Path(__file__).with_name(name).read_bytes() for name in _CONTEXT}
    build_image(
        engine,
        tag,
        build_tar(context),
        "Dockerfile",
        arguments={"BASE": base, **proxy_arguments()},
        labels={LABEL: "upstream", RECIPE: ""},
        say=lambda line: None,
        host_network=proxy_is_local(),
        advice="If Debian no longer offers the image's version of MariaDB, use: make test-upstream FRESH=1",
    )
    try:
        yield tag
    finally:
        remove_image(engine, tag)


class Mtr:
    """Runs MTR, and keeps the output of each run in the folder ``logs``."""

    def __init__(self, image: str, logs: Path, *, binlog: bool, workers: int) -> None:
        self._image = image
        self._logs = logs
        self._binlog = binlog
        self._workers = workers
        self._run_count = 0

    def list_test_files(self) -> list[str]:
        """Return the paths of all tests except the big ones, which MTR would run because they are named."""
        folders = [f"suite/{suite}/t" for suite in SUITES]
        search = ["--recursive", "--files-without-match", "--include=*.test", "big_test.inc", *folders]
        command = ["docker", "run", *_CONTAINER_OPTIONS, "--entrypoint=grep", self._image, *search]
        return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=False).stdout.splitlines()

    def list_cases(self, tests: Sequence[str]) -> list[str]:
        """Return the cases of these tests. MTR refuses an unknown test."""
        # With binary logs, MTR drops the combinations that lack them.
        options = server_options(Mode.STOCK, binlog=self._binlog)
        arguments = ["--dry-run", *options, *tests]
        output = self._execute(arguments, _ENVIRONMENT[Mode.STOCK], self._logs / "cases.log")
        cases = parse_cases(output)
        if not cases:
            last_line = output.strip().rpartition("\n")[2]
            raise ComparisonError(f"MTR found no tests: {last_line}")
        return cases

    def run(self, mode: Mode, cases: list[str], *, isolated: bool) -> dict[str, Result]:
        """Run cases. With ``isolated``, each case gets new servers."""
        self._run_count += 1
        log = self._logs / f"{self._run_count}-{mode.value}.log"
        print(f"{log.name}: running {len(cases)} cases", flush=True)
        arguments = [f"--parallel={min(self._workers, len(cases))}", *server_options(mode, binlog=self._binlog)]
        if isolated:
            arguments.append("--force-restart")
        # Given several combinations of a test, MTR runs only one. Given the test's name, it runs all.
        arguments += sorted({name_of(case) for case in cases})
        began = time.monotonic()
        results = parse_results(self._execute(arguments, _ENVIRONMENT[mode], log), cases)
        counts = Counter(result.value for result in results.values())
        summary = ", ".join(f"{count} {result}" for result, count in counts.most_common())
        print(f"{log.name}: {summary} in {time.monotonic() - began:.0f} s", flush=True)
        return results

    def _execute(self, arguments: Sequence[str], environment: Mapping[str, str], log: Path) -> str:
        name = f"upstream-{secrets.token_hex(4)}"
        variables = [f"--env={variable}={value}" for variable, value in environment.items()]
        command = ["docker", "run", f"--name={name}", *_CONTAINER_OPTIONS, *variables, self._image]
        try:
            with log.open("wb") as file:
                # The exit code is 1 whenever a test fails, so only the output tells what ran.
                subprocess.run([*command, *_MTR_OPTIONS, *arguments], stdout=file, stderr=file, check=False)
        except BaseException:
            subprocess.run(["docker", "rm", "--force", "--volumes", name], capture_output=True, check=False)
            raise
        return log.read_text(errors="replace")
