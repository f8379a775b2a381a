"""A step that changes nothing shows its probe, but no output that may hold a secret or a user's names."""

import pytest

from swarmbook.components.galera.tables import unsafe_tables_probe
from swarmbook.components.galera.users import logins_probe
from swarmbook.phases.renewal import _expiry_probe
from swarmbook.providers.generic.provider import HOST_INFO
from swarmbook.ssh.excerpts import probe_excerpts


@pytest.mark.parametrize(
    ("probe", "facts"),
    [
        (logins_probe("galera_sw1", ["app"], "/CN=admin"), ["logins"]),
        (unsafe_tables_probe("galera_sw1"), ["rows"]),
        (_expiry_probe(""), ["agent", "members"]),
    ],
    ids=["accounts", "conversion", "renewal"],
)
def test_a_probe_is_shown_without_its_output(probe, facts):
    excerpts = probe_excerpts(probe.script, probe.shown, {fact: ["zebra"] for fact in facts})
    assert [excerpt.output for excerpt in excerpts] == [""] * len(facts)


def test_the_probe_of_an_existing_machine_shows_its_addresses():
    facts = {"id": ["0" * 32], "has": ["192.0.2.7"], "source": []}
    assert [excerpt.output for excerpt in probe_excerpts(HOST_INFO.script, HOST_INFO.shown, facts)] == ["192.0.2.7"]
