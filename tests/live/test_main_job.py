"""The commands in the README: `make run` from scratch, a second `make run`, and `make destroy`."""

import re
import shlex
import shutil
import sys
from collections.abc import Callable
from pathlib import Path

import pytest
import yaml

import swarmbook
from swarmbook.base.calls import CALL_LOG_VARIABLE, CallKind, read_calls
from swarmbook.images.releases import DEFAULT_VERSION, RELEASES_URL, download_problem
from swarmbook.record.reader import read_record

from .anomalies import count_anomalies, generate_ids
from .conftest import NO_PROFILE, ROOT, Done, Lab, until
from .generated.sessions import assert_sessions_pass
from .transcripts import check_transcripts

NODES = ["sw1", "sw2", "sw3"]
#: The folder for the runs and their signers' keys, which `make docs` publishes in CI.
SITE_RUNS = ROOT / "test-results" / "shown"
#: dockerd's errors for a file system that cannot hold overlay2 layers.
NO_OVERLAY = re.compile("driver not supported|backing file system is unsupported|without d_type support")
#: The commands that a learner must find in the transcripts of a first build.
OPEN_COMMANDS = (
    "docker swarm init",
    "docker swarm join --token",
    "stacks/consul.yaml consul",
    "docker network create",
    " ping ",
    "stacks/galera.yaml galera",
    "CREATE USER",
    "SHOW STATUS",
    "INSERT INTO",
    "SELECT member",
)


@pytest.fixture(scope="module")
def lab(make_lab: Callable[..., Lab]) -> Lab:
    shipped = yaml.safe_load((ROOT / "params" / "lab.yaml").read_text())
    assert not shipped.keys() & NO_PROFILE.keys()
    del shipped["cluster"]
    return make_lab(defaults=True, **shipped, consul_source="auto")


def built(lab: Lab) -> Done:
    return lab.ensure_built(lambda: lab.make("run"))


def test_make_run_builds_a_cluster(lab: Lab) -> None:
    built(lab).expect(0, 'eval "$(.venv/bin/swarmbook env sw1)"')
    summary = lab.summary()
    assert (summary["status"], summary["exit_code"]) == ("completed", 0)
    assert [chapter["number"] for chapter in summary["chapters"]] == [
        "01",
        "02",
        "03",
        "04",
        "05",
        "06",
        "07",
        "08",
        "11",
    ]
    steps = [step for chapter in summary["chapters"] for step in chapter["steps"]]
    assert summary["changes"] > 0 and all((step["status"], step["failed"]) == ("completed", 0) for step in steps), steps
    assert lab.machine("sw1").try_sh("test -w /proc/sys/kernel/core_pattern")[0] == 1


@pytest.mark.slow
def test_the_commands_of_the_transcripts_work_when_typed(lab: Lab) -> None:
    built(lab)
    lines = check_transcripts(lab, lab.runs[0], replays=True)
    for command in OPEN_COMMANDS:
        assert any(command in line.text for line in lines), command
    for command in ("consul members", "consul operator raft list-peers"):
        (line,) = (line for line in lines if line.text == command)
        assert all(node in "".join(line.outputs.values()) for node in NODES)
    (starts,) = (line.outputs for line in lines if "mariadbd" in line.text)
    assert all("mariadbd" in starts[node] for node in NODES)
    assert [node for node in NODES if "--wsrep-new-cluster" in starts[node]] == NODES[:1]


def test_the_default_consul_is_used_where_it_can_be_downloaded(lab: Lab) -> None:
    built(lab)
    version = lab.machine("sw1").sh("docker exec $(docker ps -q --filter name=consul_) consul version").split()[1]
    assert version == f"v{DEFAULT_VERSION}" or download_problem(RELEASES_URL)


def test_the_machines_share_the_unpacked_images(lab: Lab) -> None:
    built(lab)
    # Only a failed preload is recorded.
    failure = "\n".join(
        command.tail for command in read_record(lab.runs[0]).commands if command.text == "lab-machine pack"
    )
    if NO_OVERLAY.search(failure):
        pytest.skip("the images could not be preloaded; keep Docker's data on a file system that supports overlayfs")
    assert not failure, failure
    machine = lab.machine("sw1")
    layers = machine.sh(
        "readlink -f $(docker image inspect -f '{{.GraphDriver.Data.UpperDir}}' $(docker image ls | awk '/consul|galera/ { print $3 }'))"
    )
    assert [layer.startswith("/var/lib/lab-images/") for layer in layers.split()] == [True, True]


def save_for_site(run: Path) -> None:
    shutil.copytree(run, SITE_RUNS / "runs" / run.parent.name / run.name)


def test_the_cluster_is_healthy_and_reachable(lab: Lab) -> None:
    built(lab)
    lab.book("verify", "--quiet").expect(0, f"{lab.name}: ", " 0 failed; ")
    rows = lab.book("status", "--json").expect(0).json
    assert [row["node"] for row in rows] == NODES
    assert sorted(row["galera"].removeprefix("Synced, Primary, ") for row in rows) == ["fenced", "fenced", "writer"]
    assert lab.ssh("sw1", "hostname").expect(0).out.strip() == "sw1"
    log = lab.machine("sw2").sh("docker logs $(docker ps -q --filter name=galera_sw2)")
    assert not re.findall(r"Aborted connection .* user: 'mysql'", log)
    assert "safe_tls_shutdown.so" in lab.machine("sw2").sh(
        "docker exec -u mysql $(docker ps -q --filter name=galera_sw2) sh -c 'cat /proc/$(pgrep -x mariadbd)/maps'"
    )


def test_a_second_make_run_changes_nothing(lab: Lab) -> None:
    built(lab)
    runs = len(lab.runs)
    lab.make("run").expect(0, "swarmbook env ")
    assert len(lab.runs) == runs + 1 and lab.summary()["changes"] == 0


def test_the_printed_addresses_behave_like_one_server(lab):
    output = built(lab).out
    addresses = lab.book("endpoint", "--json").expect(0).json
    for address in (addresses["writer"], addresses["reader"]):
        assert all(host in output for host in (f"{address['host']}:{address['port']}", *address["others"]))
    assert set(count_anomalies(addresses, rounds=40).values()) == {0}
    assert generate_ids(addresses, 8) == list(range(1, 9))


def test_the_tutorial_brings_a_dropped_table_back(lab):
    built(lab)
    section = (ROOT / "docs/tutorial.md").read_text().partition("## 7. Drop a table")[2]
    for command in section.split("```")[1].splitlines()[1:]:
        _, verb, _, *arguments = shlex.split(command)
        output = lab.book(verb, *arguments).expect(0).out
    assert output.split() == ["id", "1", "2", "3"]
    lab.book("sql", "DROP TABLE orders").expect(0)


@pytest.mark.long
def test_a_cached_sequence_is_refused_and_an_existing_one_is_reported(lab):
    built(lab)
    lab.book("sql", "CREATE SEQUENCE cached INCREMENT BY 0").expect(1, "Use NOCACHE")
    # A sequence's only row holds its options.
    give_cache = (
        "CREATE SEQUENCE cached INCREMENT BY 0 NOCACHE; INSERT INTO cached VALUES (1, 1, 9999, 1, 0, 1000, 0, 0)"
    )
    lab.book("sql", give_cache).expect(0)
    lab.book("verify", "--only", "08").expect(1, "app.cached", "swarmbook explain cached-sequence")
    lab.book("sql", "ALTER SEQUENCE cached INCREMENT BY 1 NOCACHE RESTART WITH 1001").expect(0)
    table = "CREATE TABLE numbered (id INT PRIMARY KEY DEFAULT NEXTVAL(cached))"
    trigger = "CREATE TRIGGER app.t BEFORE INSERT ON app.numbered FOR EACH ROW DO 0"
    lab.book("sql", table).expect(1, "BEFORE INSERT trigger")
    lab.book("sql", "--root", f"SET foreign_key_checks = 0; USE app; {table}; {trigger}").expect(0)
    lab.book("verify", "--only", "08").expect(1, "the default of app.numbered.id")
    lab.book("sql", "DROP TABLE numbered; DROP SEQUENCE cached").expect(0)


@pytest.mark.long
def test_verify_names_the_objects_that_would_be_refused(lab):
    built(lab)
    table = "CREATE TABLE app.visits (at TIMESTAMP PRIMARY KEY, day DATE AS (DATE(at)) STORED)"
    lab.book("sql", table).expect(1, "Use DATETIME")
    lab.book("sql", "--root", f"SET foreign_key_checks = 0; {table}").expect(0)
    lab.book("sql", "CREATE PROCEDURE refresh() CREATE OR REPLACE TABLE report SELECT 1 AS id").expect(0)
    advice = ("swarmbook explain zoned-column", "swarmbook explain refused-program")
    lab.book("verify", "--only", "08").expect(1, "app.visits.day", "procedure app.refresh", *advice)
    lab.book("sql", "DROP TABLE visits; DROP PROCEDURE refresh").expect(0)


@pytest.mark.slow
def test_the_endpoint_and_application_notebooks_run(lab: Lab) -> None:
    """The documentation site shows the runs of these three notebooks, in addition to the first run."""
    built(lab)
    shutil.rmtree(SITE_RUNS, ignore_errors=True)
    signers = f"clusters/.records/{lab.name}/allowed_signers"
    (SITE_RUNS / signers).parent.mkdir(parents=True)
    shutil.copy(lab.home / signers, SITE_RUNS / signers)
    save_for_site(lab.runs[0])
    for number in ("00", "20", "09"):
        lab.book("run", "--only", number).expect(0)
        save_for_site(lab.runs[-1])
        # The workload has dropped the tables that its queries read.
        check_transcripts(lab, lab.runs[-1], replays=False)


@pytest.mark.slow
def test_the_examples_of_the_api_page_run(lab: Lab) -> None:
    built(lab)
    code = "\n".join(re.findall(r"^```python\n(.*?)^```", (ROOT / "docs/api.md").read_text(), re.DOTALL | re.MULTILINE))
    assert all(re.search(rf"\b{name}\b", code) for name in swarmbook.__all__)
    lab.call([sys.executable, "-c", code.replace("params/lab.yaml", lab.file())]).expect(0)


@pytest.mark.long
def test_the_example_notebooks_run(lab: Lab) -> None:
    built(lab)
    disk, application = (str(path) for path in sorted((ROOT / "examples").glob("4*.ipynb")))
    lab.book("verify", "--only", disk, "-p", "disk_limit=0").expect(1, "3 of 3 checks failed")
    lab.book("run", "--only", application).expect(0, "recent heartbeats")
    assert lab.summary()["changes"] == 1
    commands = [command.text for command in read_record(lab.runs[-1]).commands]
    assert any("CREATE USER" in text for text in commands)
    assert not any(lab.secret("notebook-app_password") in text for text in commands)
    remove = ("run", "--only", application, "-p", "app_remove=true")
    lab.book(*remove).expect(2, "drop the database heartbeat")
    lab.book(*remove, "--yes").expect(0)


@pytest.mark.slow
def test_the_sql_command_can_write_only_on_the_writer(lab: Lab) -> None:
    built(lab)
    code = f"""
import pytest, swarmbook
with swarmbook.open_book({lab.file()!r}) as book:
    roles = book.sql("SELECT @@read_only NOT IN ('0', 'OFF') AS fenced", member="all")
    for member in ["all", *roles.query("fenced == 1").member]:
        with pytest.raises(AssertionError, match="read-only"):
            book.sql("CREATE DATABASE refused", member=member)
    with pytest.raises(swarmbook.SwarmbookError, match="SQL syntax"):
        book.sql("NOT SQL")
    assert book.sql("SHOW DATABASES LIKE 'refused'").empty
    print(roles.fenced.sum(), "fenced")
"""
    lab.call([sys.executable, "-c", code]).expect(0, "2 fenced")


@pytest.mark.slow
def test_an_applications_sessions_keep_the_members_equal(lab: Lab) -> None:
    built(lab)
    # Batches with several connections are not repeatable, so they run in test_application_sql.py.
    assert_sessions_pass(lab, statements=500, seed=1, kinds=["alone", "reports"])


@pytest.mark.slow
def test_profiling_records_the_calls_to_every_node(lab: Lab) -> None:
    built(lab)
    calls_file = lab.home / "calls"
    lab.book("run", "--only", "03", env={CALL_LOG_VARIABLE: str(calls_file)}).expect(0)
    called = {(call.host, call.kind) for call in read_calls(calls_file.read_text())}
    assert called >= {(node, kind) for node in NODES for kind in (CallKind.LOGIN, CallKind.SSH, CallKind.DOCKER)}


@pytest.mark.slow
def test_image_contents_are_listed_by_size(lab: Lab) -> None:
    built(lab)
    rows = lab.book("images", "--sizes", "--json").expect(0).json
    largest = {row["image"]: row["package or file"] for row in reversed(rows)}
    assert largest["consul"].endswith("/consul") and largest["galera"].startswith("mariadb-")


@pytest.mark.slow
def test_the_kill_drill_passes(lab):
    """CI runs this one drill. ``make drills`` runs all of them."""
    built(lab)
    lab.book("drill", "--fault", "kill", "--seed", "7").expect(0, "each once", "all members recovered automatically")


@pytest.mark.slow
def test_the_addresses_behave_like_one_server_while_the_writers_node_is_off(lab):
    built(lab)
    addresses = lab.book("endpoint", "--json").expect(0).json
    (last,) = generate_ids(addresses, 1)
    node = addresses["writer"]["member"].removeprefix("galera-")
    lab.docker.api.kill(lab.machine(node).container)
    assert not lab.machine(node).running
    until(lambda: lab.book("endpoint", "--json").json["writer"]["member"] not in ("", f"galera-{node}"))
    assert set(count_anomalies(addresses, rounds=40).values()) == {0}
    assert generate_ids(addresses, 4) == list(range(last + 1, last + 5))
    lab.make("run").expect(0)


def test_make_destroy_leaves_nothing(lab: Lab) -> None:
    built(lab)
    assert len(lab.leftovers()) == 2 * len(NODES) + 1
    assert lab.machine(NODES[0]).sh("docker pause $(docker ps -q --filter name=consul_)")
    lab.make("destroy").expect(0, *NODES)
    assert lab.leftovers() == [] and not lab.folder.exists()
    lab.mark_unbuilt()
