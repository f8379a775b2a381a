"""The commands `metrics`, `alerts`, `prometheus` and `dashboard`."""

import json
import sys
import time
from importlib.resources import files
lazy from dataclasses import asdict

import click

from swarmbook.base.errors import OutOfOrder
from swarmbook.base.text import format_count
from swarmbook.cli.common import example, json_option, open_book, require_machines, say, terminal_width, with_parameters
from swarmbook.params import Params
lazy from swarmbook.components.monitoring.alertmanager import send_test_alert
lazy from swarmbook.components.monitoring.api import PORT, locate_prometheus
lazy from swarmbook.components.monitoring.api import prometheus as connect
lazy from swarmbook.components.monitoring.silences import silence
lazy from swarmbook.diagnosis.metrics import metrics_of, render_prometheus_text
lazy from swarmbook.model.checks import CheckTable


@click.command(epilog=example("swarmbook metrics params/lab.yaml > /var/lib/prometheus/node-exporter/swarmbook.prom"))
@with_parameters
@json_option
def metrics(params: Params, as_json: bool) -> None:
    """Print cluster metrics in the Prometheus text format.

    Covers the nodes, the swarm managers, the Galera members, which member accepts writes, and certificate expiry. The
    metrics are collected over SSH, so no Prometheus server is required. For an unreachable node, swarmbook_node_up is
    0.
    """
    require_machines(params, "metrics")
    with open_book(params) as book:
        samples = metrics_of(book)
    if as_json:
        say(json.dumps([metric.to_json() for metric in samples], indent=2))
    else:
        say(render_prometheus_text(samples, params.cluster), nl=False)


@click.command(epilog=example("swarmbook alerts params/lab.yaml"))
@with_parameters
@click.option("--test", is_flag=True, help="Send a test alert, and report whether each receiver accepted it.")
@click.option(
    "--silence",
    type=click.IntRange(0, 7 * 24 * 60),
    metavar="MINUTES",
    help="Send no notifications for this many minutes; 0 ends the silence.",
)
@json_option
def alerts(params: Params, test: bool, as_json: bool, silence: int | None = None) -> None:
    """List the alerts that are firing.

    Each alert includes a description and a suggested command. Requires monitoring. In a lab, set
    `with_watch: true` and run `swarmbook run PARAMS`.

    Exits with code 1 if any alert is firing, or if a test alert is not delivered.
    """
    if test and silence is not None:
        raise click.UsageError("--test and --silence cannot be combined")
    require_machines(params, "alerts")
    if silence is not None:
        _set_silence(params, silence, as_json)
        return
    with open_book(params) as book:
        if test:
            table = CheckTable(send_test_alert(book))
            say(json.dumps(table.to_json(), indent=2) if as_json else table.to_text(terminal_width()))
            sys.exit(0 if all(check.ok for check in table.checks) else 1)
        with connect(book) as client:
            firing = [alert for alert in client.alerts() if alert.state == "firing"]
    if as_json:
        say(json.dumps([asdict(alert) for alert in firing], indent=2))
    else:
        say("\n".join(f"{a.severity}: {a.name}: {a.what} Next: {a.next}" for a in firing) or "No alerts are firing.")
    sys.exit(1 if firing else 0)


def _set_silence(params: Params, minutes: int, as_json: bool) -> None:
    with open_book(params) as book:
        failed = silence(book, "manual", 60 * minutes)
    if len(failed) == len(params.nodes):
        raise OutOfOrder(
            "no node stored the silence; the nodes are unreachable, or monitoring is not deployed",
            next="swarmbook status PARAMS; to deploy monitoring, set with_watch: true; then: swarmbook run PARAMS",
        )
    if failed:
        say(f"not stored on {', '.join(failed)}; the other nodes' copies apply", err=True)
    text = (
        f"Notifications are silenced for {format_count(minutes, 'minute')}."
        if minutes
        else "Notifications are sent again."
    )
    say(json.dumps({"minutes": minutes, "failed": failed}) if as_json else text)


@click.command(epilog=example("swarmbook prometheus params/lab.yaml"))
@with_parameters
def prometheus(params: Params) -> None:
    """Forward the Prometheus web UI to a local port over SSH.

    Runs until you press Ctrl-C. Requires monitoring. In a lab, set `with_watch: true` and run
    `swarmbook run PARAMS`.
    """
    require_machines(params, "prometheus")
    with open_book(params) as book:
        node, address = locate_prometheus(book)
        with book.fleet[node].forward(address, PORT) as port:
            say(f"forwarding Prometheus on {node}: http://127.0.0.1:{port}/alerts")
            say("Press Ctrl-C to stop.")
            try:
                while True:
                    time.sleep(3600)
            except KeyboardInterrupt:
                say("stopped", err=True)


@click.command(epilog=example("swarmbook dashboard > swarmbook.json"))
def dashboard() -> None:
    """Print a Grafana dashboard as JSON.

    Import the file into your own Grafana. swarmbook does not install Grafana.
    """
    say(files("swarmbook.components.monitoring").joinpath("dashboard.json").read_text("utf-8"), nl=False)
