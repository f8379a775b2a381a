"""The certificate lifetimes that the production sample files set."""

import json

import pytest
import yaml

from swarmbook.components.monitoring.config import rules_yaml
from swarmbook.components.swarm.probe import _parse_local
from swarmbook.components.swarm.state import Swarm
from swarmbook.model.change import Action
from swarmbook.params import Params, load_params
from swarmbook.phases.swarm.step import form
from swarmbook.state.pki import KeyUsage, Purpose, days_left


@pytest.mark.parametrize("sample", ["generic", "ec2", "softlayer"])
def test_production_certificates_last_three_years_and_alert_a_month_before_expiry(sample, root, open_book):
    params = load_params(root / f"params/{sample}.yaml")
    book = open_book("07", certificate_days=params.certificate_days)
    days = min(days_left(book.leaf(purpose, "a", ["a"], KeyUsage.PEER).certificate) for purpose in Purpose)
    rules = {
        rule.get("alert"): rule for group in yaml.safe_load(rules_yaml(params))["groups"] for rule in group["rules"]
    }
    page_days = int(rules["CertificateExpiring"]["expr"].split()[-1])
    assert 30 <= page_days < params.certificate_renew_days < days - 3 * 366


@pytest.mark.parametrize(
    ("actual", "days", "changes"),
    [(0, 1460, True), (90, 1460, True), (1460, 1460, False), (30, 1460, False), (90, 365, False)],
)
def test_long_certificate_lifetimes_also_apply_to_a_swarm_with_the_default_expiry(actual, days, changes):
    info = {"LocalNodeState": "active", "Cluster": {"Spec": {"CAConfig": {"NodeCertExpiry": actual * 86400 * 10**9}}}}
    swarm = Swarm({"sw1": _parse_local({"swarm": [json.dumps(info)], "routes": []})}, id="s" if actual else "")
    plan = form.plan(Params(nodes=["sw1"], swarm_managers=1, certificate_days=days), swarm)
    assert (Action.SWARM_CERTIFICATE_DAYS in {each.action for each in plan}) == changes
