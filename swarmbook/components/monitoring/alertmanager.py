"""Configure Alertmanager, which runs in Prometheus's container, and test that its notifications are delivered."""

import contextlib
import re
import secrets
from collections import Counter
from collections.abc import Mapping
from typing import Any

import yaml

from swarmbook.base.errors import UsageError, WaitTimeout
from swarmbook.base.secrets import mask
from swarmbook.base.wait import wait_for
from swarmbook.book.book import Book
from swarmbook.components.galera.members import (
    find_container,
    monitoring_service,
)
from swarmbook.components.monitoring.api import locate_prometheus
from swarmbook.components.monitoring.silences import INHIBIT_RULES
from swarmbook.model.checks import Check
from swarmbook.params import Params
from swarmbook.ssh.commands import sh
from swarmbook.ssh.probe import Facts, Probe, line

_TEST_ALERT = "TestAlert"
_NOTIFICATION_COUNTER_PATTERN = re.compile(
    r'alertmanager_notification_requests_(failed_)?total\{.*receiver_name="test-(\w+)".*\} (\S+)'
)
_SUBJECT = "[{{ .Status }}] {{ .CommonLabels.cluster }}: {{ .CommonLabels.alertname }}"
_BODY = "{{ range .Alerts }}{{ .Labels.severity }}: {{ .Annotations.what }}\nNext: {{ .Annotations.next }}\n\n{{ end }}"
#: Failed attempts after which a test gives up on a receiver.
_MAX_FAILED_ATTEMPTS = 3


def receivers(params: Params) -> list[str]:
    """List the configured receivers."""
    given = {"email": params.alert_email, "webhook": params.alert_webhook, "heartbeat": params.alert_heartbeat}
    return [name for name, value in given.items() if value]


def alertmanager_yml(book: Book) -> str:
    """Return Alertmanager's configuration, which contains secrets."""
    params = book.params

    def webhook(name: str, value: str, resolved: bool) -> dict[str, Any]:
        url = value if value.startswith("http") else book.cluster.secret(name, value).reveal()
        if not re.fullmatch(r"https?://[^\s/]+\S*", url):
            raise UsageError(
                f"{name} is not an HTTP or HTTPS URL",
                where=value,
                next="correct it; then: swarmbook run PARAMS --only 24",
            )
        return {"webhook_configs": [{"url": url, "send_resolved": resolved}]}

    configs: dict[str, dict[str, Any]] = {}
    if params.alert_email:
        user, _, server = params.alert_smtp.rpartition("@")
        # On port 465, Alertmanager always uses TLS, and require_tls would demand STARTTLS inside it.
        starttls = params.alert_smtp_tls and not server.endswith(":465")
        email = {
            "to": ", ".join(params.alert_email),
            "from": params.alert_email[0],
            "smarthost": server,
            "require_tls": starttls,
            "send_resolved": True,
            "headers": {"Subject": _SUBJECT},
            "text": _BODY,
            "html": "",
        }
        if user:
            password = book.cluster.secret("alert_smtp_password", params.alert_smtp_password)
            email |= {"auth_username": user, "auth_password": password.reveal()}
        configs["email"] = {"email_configs": [email]}
    if params.alert_webhook:
        configs["webhook"] = webhook("alert_webhook", params.alert_webhook, True)
    team = {key: value for config in configs.values() for key, value in config.items()}
    if params.alert_heartbeat:
        configs["heartbeat"] = webhook("alert_heartbeat", params.alert_heartbeat, False)
    # Test alerts have their own receivers, so that the receivers' counters count only the test's notifications.
    tests = [
        {
            "matchers": [f"alertname={_TEST_ALERT}"],
            "receiver": f"test-{name}",
            "continue": True,
            "group_by": ["..."],
            "group_wait": "0s",
        }
        for name in configs
    ]
    heartbeat = {
        "matchers": ["severity=heartbeat"],
        "receiver": "heartbeat",
        "group_wait": "0s",
        "group_interval": "10s",
        "repeat_interval": "50s",
    }
    settings = {
        "route": {
            # An alert that joins an existing group waits for group_interval, and is never sent if it ends before that.
            # A group exists for 15 minutes after its last alert, because Prometheus repeats resolved alerts.
            "receiver": "team",
            "group_by": ["alertname"],
            "group_wait": "5s",
            "group_interval": "5s",
            "repeat_interval": "4h",
            "routes": [*tests, heartbeat, {"matchers": ["severity=silence"], "receiver": "nobody"}],
        },
        "inhibit_rules": INHIBIT_RULES,
        "receivers": [
            {"name": "team", **team},
            {"name": "nobody"},
            {"name": "heartbeat", **configs.get("heartbeat", {})},
            *({"name": f"test-{name}", **_without_resolved(config)} for name, config in configs.items()),
        ],
    }
    return yaml.safe_dump(settings, sort_keys=False)


def _without_resolved(config: Mapping[str, Any]) -> dict[str, Any]:
    return {key: [{**each, "send_resolved": False} for each in entries] for key, entries in config.items()}


def deliveries_probe(service: str) -> Probe[tuple[Counter[tuple[str, bool]], list[str]]]:
    """Build a probe for each test receiver's attempts and failures, and for Alertmanager's logged errors."""

    def read(facts: Facts) -> tuple[Counter[tuple[str, bool]], list[str]]:
        counts: Counter[tuple[str, bool]] = Counter()
        for found in filter(None, map(_NOTIFICATION_COUNTER_PATTERN.fullmatch, facts["counters"])):
            counts[found[2], bool(found[1])] += int(float(found[3]))
        return counts, [each for each in facts["errors"] if each]

    script = sh(
        """@!{container_lookup}
docker exec "$c" watch-prometheus notifications | as counters
docker logs --tail 200 "$c" 2>&1 | grep 'receiver=test-\\|err="test-' | as errors""",
        container_lookup=find_container(service),
    )
    return Probe(script, read)


def delivery_result(name: str, readings: list[Counter[tuple[str, bool]]], errors: list[str]) -> str:
    """Return ``delivered``, the reason for a receiver's failure, or an empty string if neither is known yet.

    ``readings`` are the last two readings of :func:`deliveries_probe`, counted from the start of the test.
    """
    # Alertmanager does not update an attempt's two counters atomically, so a success must show in both readings.
    succeeded = [counts[name, False] > counts[name, True] for counts in readings]
    if any(succeeded):
        return "delivered" if all(succeeded) else ""
    failures = readings[-1][name, True]
    reason = next((each.partition("err=")[2] for each in reversed(errors) if f"test-{name}" in each), "")
    if failures >= _MAX_FAILED_ATTEMPTS or (failures and "unrecoverable" in reason):
        return mask(line(reason)) or "failed"
    return ""


def send_test_alert(book: Book) -> list[Check]:
    """Send a test alert, and report for each receiver whether it accepted the notification.

    Raises:
        UsageError: No receiver is configured, or the running Alertmanager lacks one.
    """
    params = book.params
    service = monitoring_service(book.params, "prometheus")
    names = receivers(params)
    host = book.fleet[locate_prometheus(book)[0]]
    before, _ = host.ask(deliveries_probe(service), quiet=True)
    if not names or any((name, False) not in before for name in names):
        raise UsageError(
            "Alertmanager is not running with these receivers" if names else "no alert receiver is configured",
            next="set alert_email, alert_webhook or alert_heartbeat; then: swarmbook run PARAMS --only 24",
        )
    alert = [
        f"alertname={_TEST_ALERT}",
        f"cluster={params.cluster}",
        "severity=ticket",
        f"test=t{secrets.token_hex(4)}",
        '--annotation=what="This is a test alert."',
        '--annotation=next="No action is required."',
    ]
    add = sh(
        '@!{container_lookup}; docker exec "$c" amtool --alertmanager.url=http://127.0.0.1:9093 alert add @{alert}',
        container_lookup=find_container(service),
        alert=alert,
    )
    host.run(add)
    results: dict[str, str] = {}
    last = before

    def settled() -> tuple[bool, str]:
        nonlocal last
        now, errors = host.ask(deliveries_probe(service), quiet=True)
        for name in names:
            if result := delivery_result(name, [last - before, now - before], errors):
                results[name] = result
        last = now
        return len(results) == len(names), f"waiting for {', '.join(name for name in names if name not in results)}"

    with contextlib.suppress(WaitTimeout):
        wait_for("the test alert is delivered", settled, timeout_s=params.wait_timeout, first_s=0.5)
    return [
        Check(
            host.name,
            f"{name} receiver",
            wanted="delivered",
            seen=results.get(name, "no response"),
            ok=results.get(name) == "delivered",
        )
        for name in names
    ]
