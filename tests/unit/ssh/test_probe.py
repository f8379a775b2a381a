"""The probes' wire format, and the refusal of invalid output."""

import subprocess

import pytest
from hypothesis import given
from hypothesis import strategies as st

from swarmbook.base.codes import Code
from swarmbook.components.backup.reports import Report, report_of
from swarmbook.components.galera.agents import agent_status_probe
from swarmbook.params import Params
from swarmbook.ssh import probe as probes
from swarmbook.ssh.commands import sh
from swarmbook.ssh.probe import Probe, Refused, read_facts
from swarmbook.testing.errors import raises


def run_probe(probe: Probe[object]) -> object:
    output = subprocess.run(["sh", "-c", probe.command], capture_output=True, check=True).stdout.decode()
    return probe.answer(output, "sw1")


@pytest.mark.slow
@given(st.lists(st.text(st.characters(codec="ascii", exclude_categories=["Cc"]), max_size=20), max_size=6))
def test_file_content_in_probe_output_cannot_be_parsed_as_a_separate_fact(content: list[str]) -> None:
    text = "\n".join(content) + "\n"
    probe: Probe[object] = Probe(
        sh("printf %s @{text} | as one; echo x | as two", text=text), lambda facts: (facts["one"], facts["two"])
    )
    assert run_probe(probe) == (content or [""], ["x"])


def test_a_missing_final_newline_does_not_merge_facts() -> None:
    probe = Probe(sh("printf abc | as one; printf '' | as none; echo x | as two"), lambda facts: facts)
    assert run_probe(probe) == {"one": ["abc"], "none": [], "two": ["x"]}


def test_a_fact_without_output_is_parsed_as_empty_instead_of_missing() -> None:
    assert run_probe(Probe(sh("true | as none"), lambda facts: facts)) == {"none": []}
    assert read_facts("a\n 1\nb\na\n 2\n") == {"a": ["1", "2"], "b": []}


@pytest.mark.parametrize(
    "message",
    [
        "OCI runtime exec failed: exec failed: unable to start container process: error executing setns process",
        "cannot exec in a stopped state: unknown",
        "cannot exec in a deleted state: unknown",
        "container is not running",
    ],
)
def test_a_container_that_stops_during_a_probe_gives_no_answer(message):
    error = f" {message}\n"
    assert read_facts(f"log\n dockerd: {message}\n") == {"log": [f"dockerd: {message}"]}
    assert report_of("galera_backup_sw1").answer(f"status\n{error}", "sw1") == Report()
    assert agent_status_probe(Params(), "sw1").answer(f"container\n {'a' * 12}\nsays\n{error}", "sw1") is None


def test_a_line_of_probe_output_that_belongs_to_no_fact_is_refused() -> None:
    with pytest.raises(Refused) as caught:
        Probe(sh("true"), lambda facts: facts).answer(" *** Welcome to sw1 ***", "sw1")
    assert "sw1" in str(caught.value) and caught.value.next


@pytest.mark.parametrize("answer", ["", "nothing", "id\n; rm -rf /", "id\n", "id\n ID; id > /tmp/x"])
def test_an_invalid_node_id_is_refused(answer: str) -> None:
    probe = Probe(sh("true"), lambda facts: probes.node_id("".join(facts["id"])))
    with raises(Code.ANSWER_REFUSED, "sw1"):
        probe.answer(answer, "sw1")


@pytest.mark.parametrize(
    ("read", "good", "bad"),
    [
        (probes.node_id, ["a" * 25, "0123456789abcdefghijklmno"], ["", "a" * 24, "a" * 26, "A" * 25, "a" * 24 + "\n", "$(id)" * 5]),
        (probes.container_id, ["0" * 12, "f" * 64], ["", "0" * 11, "0" * 65, "g" * 12, "0" * 12 + ";"]),
        (probes.name, ["a", "swarmbook/galera:1", "galera_sw1.1.x"], ["", "-rf", ".", "a b", "a;b", "$(x)", "a\nb", "a" * 256]),
        (probes.address, ["10.0.0.1", "172.18.0.3/16"], ["", "10.0.0", "10.0.0.1; id", "::1", "10.0.0.256"]),
        (probes.network, ["10.0.0.0/24", "10.9.0.1/24"], ["", "default", "10.0.0.0/33", "x/24"]),
        (probes.number, ["0", "12"], ["", "-1", "1e9", "1; id", "9" * 40]),
    ],
)  # fmt: skip
def test_validators_accept_good_and_reject_bad_values(read: object, good: list[str], bad: list[str]) -> None:
    for text in good:
        read(text)  # type: ignore[operator]
    for text in bad:
        with pytest.raises(ValueError):
            read(text)  # type: ignore[operator]
