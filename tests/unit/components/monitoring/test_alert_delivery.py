"""The generated configuration, with a real Alertmanager and Prometheus on the loopback. Port 465 requires root."""

import contextlib
import json
import os
import socket
import subprocess
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace

import pytest
import yaml

from swarmbook.components.monitoring import silences
from swarmbook.components.monitoring.alertmanager import alertmanager_yml
from swarmbook.components.monitoring.config import prometheus_yml, rules_yaml
from tests.live.conftest import until
from tests.live.receivers import mail_server, webhook_server
from tests.unit.doubles import Fleet, Host
from tests.unit.servers import LOOPBACK, listening, private_ca

pytestmark = pytest.mark.long
LOGIN = ["alerts", "abcd efgh ijkl mnop"]
#: Debian 12's Alertmanager lacks this option. The image has Debian 13's.
FEATURE = "--enable-feature=receiver-name-in-metrics"


def has_receiver_names():
    usage = subprocess.run(["prometheus-alertmanager", "--help"], capture_output=True, check=False)
    return b"--enable-feature" in usage.stdout + usage.stderr


@pytest.fixture
def ca(tmp_path):
    return private_ca(tmp_path)


@pytest.fixture
def alertmanager(tmp_path, open_book, monkeypatch, ca):
    """Start Alertmanager for a mail server, with short intervals. Yield its address and the parameters."""

    @contextlib.contextmanager
    def start(mail, **params):
        mail.tls, mail.login = ca.context, LOGIN
        monkeypatch.setenv("SMTP", LOGIN[1])
        email = {"alert_email": ["a@example.com"], "alert_smtp": f"alerts@{mail.at}", "alert_smtp_password": "env:SMTP"}
        book = open_book("24", **email, **params)
        text = alertmanager_yml(book)
        for interval in ("5s", "10s", "50s", "1m"):
            text = text.replace(f": {interval}\n", ": 1s\n")
        (tmp_path / "am.yml").write_text(text)
        (tmp_path / "certs").mkdir()
        (tmp_path / "certs/swarmbook-alerts.pem").write_text(ca.file.read_text())
        command = [
            "prometheus-alertmanager", f"--config.file={tmp_path}/am.yml", f"--storage.path={tmp_path}/am",
            "--cluster.listen-address=", *[FEATURE] * has_receiver_names(),
        ]  # fmt: skip
        with listening(
            command, "--web.listen-address", tmp_path, os.environ | {"SSL_CERT_DIR": tmp_path / "certs"}
        ) as at:
            yield at, book.params

    return start


def fire(at, name, *arguments):
    labels = [f"alertname={name}", "severity=page", *arguments]
    subprocess.run(["amtool", f"--alertmanager.url=http://{at}", "alert", "add", *labels], check=True)


@pytest.mark.parametrize("port", [0, 465], ids=["STARTTLS", "implicit TLS"])
def test_alerts_reach_servers_with_a_private_ca(alertmanager, ca, port):
    with (
        mail_server(LOOPBACK, port=port, implicit_tls=port and ca.context) as mail,
        webhook_server(LOOPBACK, implicit_tls=ca.context) as hook,
        alertmanager(mail, alert_webhook=f"https://{hook.at}/a@b/c%2Fd") as (at, _),
    ):
        fire(at, "Example")
        until(lambda: mail.received and hook.received)
        assert "Example" in mail.received[0]["Subject"] and hook.received[0][0] == "/a@b/c%2Fd"


def test_a_brief_alert_is_sent_although_its_group_has_just_been_notified(tmp_path, open_book):
    def firing():
        alerts = (alert for _, body in hook.received for alert in body["alerts"])
        return {alert["labels"]["node"] for alert in alerts if alert["status"] == "firing"}

    command = ["prometheus-alertmanager", f"--config.file={tmp_path}/am.yml", f"--storage.path={tmp_path}/am"]
    with webhook_server(LOOPBACK) as hook:
        (tmp_path / "am.yml").write_text(alertmanager_yml(open_book("24", alert_webhook=f"http://{hook.at}/")))
        with listening([*command, "--cluster.listen-address="], "--web.listen-address", tmp_path) as at:
            fire(at, "TargetDown", "node=sw1")
            assert until(firing) == {"sw1"}
            fire(at, "TargetDown", "node=sw2", f"--end={datetime.now(UTC) + timedelta(seconds=30):%FT%TZ}")
            until(lambda: len(hook.received) > 1)
            assert firing() == {"sw1", "sw2"}


def prometheus(folder, at, params, exporter=""):
    """Start Prometheus with short time windows, and with only the rules about alerting itself."""
    rules = rules_yaml(params).replace("[3m]", "[8s]").replace("[2m:]", "[5s:]")
    rules = rules if has_receiver_names() else rules.replace('receiver_name="team"', 'integration="email"')
    groups = [each for each in yaml.safe_load(rules)["groups"] if each["name"] in ("monitoring", "generated")]
    (folder / "rules.yaml").write_text(yaml.safe_dump({"groups": groups}))
    config = yaml.safe_load(prometheus_yml(params).replace("127.0.0.1:9093", at).replace("/etc/swarmbook", str(folder)))
    del config["scrape_configs"][:-1]
    if exporter:
        config["scrape_configs"].append({"job_name": "node", "static_configs": [{"targets": [exporter]}]})
    (folder / "p.yml").write_text(yaml.safe_dump(config))
    command = ["prometheus", f"--config.file={folder}/p.yml", f"--storage.tsdb.path={folder}/p"]
    return listening(command, "--web.listen-address", folder)


def active(at):
    """Return the alerts that Alertmanager sends notifications for."""
    listed = subprocess.check_output(["amtool", f"--alertmanager.url=http://{at}", "-o", "json", "alert", "query"])
    return {each["labels"]["alertname"] for each in json.loads(listed)}


@pytest.mark.parametrize("fault", ["wrong password", "no response"])
def test_the_heartbeat_stops_while_mail_cannot_be_delivered(alertmanager, tmp_path, fault):
    with contextlib.ExitStack() as stack:
        mail, hook = (stack.enter_context(each(LOOPBACK)) for each in (mail_server, webhook_server))
        if fault == "no response":
            mail = SimpleNamespace(
                at="{}:{}".format(*stack.enter_context(socket.create_server((LOOPBACK, 0))).getsockname())
            )
        settings = {"alert_heartbeat": f"http://{hook.at}/", "watch_interval": 1, "watch_alert_for": 10}
        at, params = stack.enter_context(alertmanager(mail, **settings))
        stack.enter_context(prometheus(tmp_path, at, params))
        until(lambda: hook.received)
        mail.login = ["alerts", "changed"]
        fire(at, "Example")
        until(lambda: active(at) == {"Example", "AlertDeliveryFailing"}, pause=1)
        if fault == "wrong password":
            hook.received.clear()
            mail.login = LOGIN
            until(lambda: hook.received and active(at) == {"Example", "Heartbeat"}, pause=1)
            assert any("Example" in each["Subject"] for each in mail.received)


def test_a_silence_suppresses_its_alerts_but_not_the_heartbeat(alertmanager, tmp_path, monkeypatch):
    monkeypatch.setattr(silences, "_FOLDER", str(tmp_path))
    exporter = ["prometheus-node-exporter", "--collector.disable-defaults", "--collector.textfile"]
    with (
        mail_server(LOOPBACK) as mail,
        webhook_server(LOOPBACK) as hook,
        alertmanager(mail, alert_heartbeat=f"http://{hook.at}/", watch_interval=1) as (at, params),
        listening([*exporter, f"--collector.textfile.directory={tmp_path}"], "--web.listen-address", tmp_path) as node,
        prometheus(tmp_path, at, params, node),
    ):

        def silence(scope, seconds, *expected, restarting=""):
            silences.silence(
                SimpleNamespace(params=params, fleet=Fleet(a=(host := Host("a")))), scope, seconds, restarting
            )
            subprocess.run(["sh", "-c", *host.ran], check=True)
            until(lambda: active(at) == {"Heartbeat", *expected}, pause=1)

        def mailed():
            return {each["Subject"].split()[-1] for each in mail.received}

        silence("manual", 600, "Silence")
        fire(at, "TargetDown", "node=sw1")
        fire(at, "WriterMissing")
        silence("restart", 600, "Silence", restarting="sw1")
        silence("manual", 0, "Silence", "WriterMissing")
        assert until(mailed) == {"WriterMissing"}
        silence("restart", 2, "WriterMissing", "TargetDown", restarting="sw1")
        until(lambda: mailed() == {"WriterMissing", "TargetDown"})


def test_a_second_failure_is_delivered_during_a_restart(alertmanager):
    def delivered():
        labels = (alert["labels"] for _, body in hook.received for alert in body["alerts"])
        return {(label["alertname"], label.get("node")) for label in labels}

    names = ["GaleraMemberDown", "GaleraMemberLagging", "GaleraNotPrimary", "TargetDown"]
    with (
        mail_server(LOOPBACK) as mail,
        webhook_server(LOOPBACK) as hook,
        alertmanager(mail, alert_webhook=f"http://{hook.at}/") as (at, _),
    ):
        fire(at, "Silence", "severity=silence", "scope=restart", "node=sw1")
        fire(at, "GaleraSizeBelowWanted")
        fire(at, "GaleraFlowControl", "node=sw3")
        fire(at, "TargetDown", "job=mysqld", "node=sw3")
        for node in ("sw1", "sw2"):
            for name in names:
                fire(at, name, f"node={node}")
        expected = {(name, "sw2") for name in names}
        until(lambda: delivered() >= expected)
        assert delivered() == expected
