"""The commands `status`, `ls`, `logs`, `params`, `explain`, `ssh` and `scp`."""

import difflib
import json
import os
import shlex
import shutil
import sys
import textwrap
from itertools import islice
from pathlib import Path

import click

from swarmbook.api.preflight import register_secrets
from swarmbook.base.codes import Code
from swarmbook.base.errors import SwarmbookError, UsageError, WorldError
from swarmbook.cli.common import example, json_option, open_book, require_machines, say, terminal_width, with_parameters
from swarmbook.cli.completion import cluster_names, failure_names, node_names
from swarmbook.model.node import Node
from swarmbook.model.phases import PHASES
from swarmbook.model.rundir import home
from swarmbook.model.writers import SEVERAL_WRITERS
from swarmbook.params import Params
from swarmbook.state.cluster import Cluster
lazy from swarmbook.base.catalog import catalog_entries
lazy from swarmbook.diagnosis.inventory import open_inventory
lazy from swarmbook.diagnosis.logs import collect, parse_since
lazy from swarmbook.diagnosis.problem import exit_code_of
lazy from swarmbook.diagnosis.report import status_report
lazy from swarmbook.diagnosis.restorable import restorable_summary
lazy from swarmbook.diagnosis.status import (
    connection_instructions,
    describe_set_aside_data,
    name_readers,
    status_table,
    tunnel_command,
)
lazy from swarmbook.model.checks import Table
lazy from swarmbook.model.corrections import describe_modes
lazy from swarmbook.params import phase_params
lazy from swarmbook.params.groups import parameters_by_heading, topic_of
lazy from swarmbook.phases import certificates
lazy from swarmbook.record.access_log import record_access
lazy from swarmbook.record.runs import create_run_folder


@click.command(epilog=example("swarmbook status params/lab.yaml --json"))
@with_parameters
@json_option
def status(params: Params, as_json: bool) -> None:
    """Show the state of every node and how to connect.

    Checks that the swarm and Consul have a leader, that every node runs its services, and that the database works.
    Lists each problem with the next command; with --json, on standard error.

    Exits with code 1 if there is a problem, and 3 if a node is unreachable.
    """
    require_machines(params, "status")
    with open_inventory(params) as book:
        report = status_report(book, params)
        rows = report.rows
        problems = "\n\n".join(map(str, report.problems))
        if as_json:
            say(json.dumps(report.to_json(), indent=2))
            if problems:
                say(problems, err=True)
        else:
            sections = [
                status_table(name_readers(rows)).to_text(terminal_width()),
                describe_modes({row.node: row.has_corrections for row in rows if row.has_corrections is not None}),
                SEVERAL_WRITERS if report.has_several_writers else "",
                f"Certificates expire in: {certificates.summary(book.cluster)}",
                restorable_summary(book),
                report.comparison,
                describe_set_aside_data(rows),
                problems or f"How to connect:\n{connection_instructions(book, rows)}",
            ]
            say("\n\n".join(filter(None, sections)))
    sys.exit(exit_code_of(report.problems))


@click.command(epilog=example("swarmbook logs params/lab.yaml sw2 --since 2h"))
@with_parameters
@click.argument("nodes", nargs=-1, metavar="[NODE]...", shell_complete=node_names)
@click.option(
    "--out",
    type=click.Path(path_type=Path, file_okay=False),
    metavar="FOLDER",
    help="Directory to write to.  [default: a new directory under logs/ in the project, named after the cluster and the current time]",
)
@click.option(
    "--since",
    metavar="WHEN",
    help=(
        "Collect entries newer than an age (30m, 2h, 1d) or a timestamp (2026-11-25T02:57:37Z). "
        " [default: the last 400 lines of each log]"
    ),
)
@json_option
def logs(params: Params, nodes: tuple[str, ...], out: Path | None, since: str | None, as_json: bool) -> None:
    """Collect logs and diagnostics from the nodes.

    Covers Docker, the swarm, Consul, Galera, disks, memory and the network. Writes one file per node, with secrets
    masked, and prints the most relevant lines. Collects from all nodes unless you name some.

    Exits with code 3 if a node is unreachable.
    """
    start = parse_since(since) if since else None
    require_machines(params, "logs")
    book = open_book(params)
    register_secrets(params)
    try:
        folder = out.absolute() if out else create_run_folder(home() / "logs" / params.cluster)
        collected = collect(book, folder, names=nodes, since=start, fresh=start)
    except OSError as error:
        raise WorldError(
            "the logs could not be written",
            where=str(error.filename),
            seen=error.strerror or str(error),
            next="choose a different directory with --out FOLDER",
        ) from None
    if as_json:
        say(json.dumps(collected.to_json(), indent=2))
    else:
        for node in collected.nodes:
            say(
                f"{os.path.relpath(node.file)}  {node.size // 1024 + 1} KiB" + (f"  {node.error}" if node.error else "")
            )
        say(
            "\n".join(
                ["\nRelevant log lines:", *(f"  {line}" for line in collected.lines)]
                if collected.lines
                else ["\nNo relevant log lines were found."]
            )
        )
    sys.exit(0 if all(node.answered for node in collected.nodes) else 3)


def select_cluster(name: str | None, node: str = "") -> Cluster:
    """Return the named cluster.

    Without a name, return the project's only cluster, or the only one that has ``node``.
    """
    if node.endswith((".yaml", ".yml")):
        raise UsageError(
            "this command takes a node's name, not a parameter file",
            where=node,
            next="omit the file; to select a cluster, add --cluster NAME",
        )
    folder = home() / "clusters"
    names = sorted(p.parent.name for p in folder.glob("*/cluster.json"))
    if name is None and len(names) > 1 and node:
        candidates = [each for each in names if _has_node(each, node)]
        name = candidates[0] if len(candidates) == 1 else None
    elif name is None and len(names) == 1:
        name = names[0]
    if name is None or name not in names:
        raise UsageError(
            "no existing cluster was selected" if names else "this project has no cluster",
            where=str(folder),
            wanted="--cluster with one of these" if names else None,
            seen=", ".join(names) or "none",
            next=f"repeat the command with --cluster {names[0]}" if names else "swarmbook run PARAMS",
            code=Code.USAGE if names else Code.CLUSTER_NOT_THERE,
        )
    return Cluster(name)


def _has_node(cluster: str, node: str) -> bool:
    try:
        return any(each.name == node for each in Cluster(cluster).nodes)
    except SwarmbookError:
        # A broken folder of one cluster must not prevent the search in the other clusters.
        return False


cluster_option = click.option(
    "--cluster",
    metavar="NAME",
    help="Cluster to use. Can be omitted if the project has only one cluster.",
    shell_complete=cluster_names,
)


def find_node(cluster: Cluster, name: str) -> Node:
    """Return a node of a cluster by name."""
    for node in cluster.nodes:
        if node.name == name:
            return node
    raise UsageError(
        f"no node {name} in cluster {cluster.name}",
        where=str(cluster.file),
        wanted=", ".join(n.name for n in cluster.nodes),
        next="swarmbook ls",
        code=Code.NODE_UNKNOWN,
    )


@click.command(epilog=example("swarmbook ls sw1 8501"))
@click.argument("node", required=False, shell_complete=node_names)
@click.argument("port", type=click.IntRange(1, 65535), required=False)
@cluster_option
@json_option
def ls(node: str | None, port: int | None, cluster: str | None, as_json: bool) -> None:
    """List the nodes and their addresses.

    With NODE and PORT, prints the HOST:PORT address at which this computer can reach that port of the node.
    """
    if node is not None:
        if port is None:
            raise UsageError("no port was given", wanted="a node and a port", next=f"swarmbook ls {node} 8501")
        selected = select_cluster(cluster, node)
        target = find_node(selected, node)
        if target.tunnelled(port):
            raise UsageError(
                f"port {port} of {node} can only be reached through SSH",
                wanted="an SSH tunnel, running in a separate terminal",
                next=tunnel_command(selected, target, [port]),
            )
        say(str(target.reach(port)))
        return

    def describe_ssh(node: Node) -> str:
        return f"{node.ssh} via {node.jump.ssh}" if node.jump else str(node.ssh)

    nodes = select_cluster(cluster).nodes
    ports = sorted({port for node in nodes for port in node.ports})
    table = Table(
        ["node", "id", "private", "ssh", *(f"port {port}" for port in ports)],
        [[n.name, n.id, n.private_address, describe_ssh(n), *(n.reach(p) for p in ports)] for n in nodes],
    )
    say(json.dumps(table.to_json(), indent=2) if as_json else table.to_text(terminal_width()))


class _RemoteCommand(click.Command):
    """A command whose last arguments, including ``-h`` and ``--help``, are passed to a remote program."""

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        own: list[str] = []
        rest: list[str] = []
        words = iter(args)
        for word in words:
            if word == "--":
                rest += words
            elif word == "--cluster":
                own += [word, *islice(words, 1)]
            elif word.startswith("--cluster=") or (word in (*ctx.help_option_names, "--sudo") and len(rest) < 2):
                own.append(word)
            else:
                rest.append(word)
        # If --cluster has no value yet, leave it as the last argument, so that click can report or complete it.
        unchanged = len(rest) < 2 or own[-1:] == ["--cluster"]
        return super().parse_args(ctx, args if unchanged else [*own, "--", *rest])


@click.command(
    cls=_RemoteCommand, context_settings={"ignore_unknown_options": True}, epilog=example("swarmbook ssh sw1 docker ps")
)
@click.argument("node", shell_complete=node_names)
@click.argument("command", nargs=-1, type=click.UNPROCESSED)
@click.option("--sudo", is_flag=True, help="Become root, if the node's SSH user is not root.")
@cluster_option
def ssh(node: str, command: tuple[str, ...], cluster: str | None, sudo: bool = False) -> None:
    """Log in to a node, or run a command on it."""
    selected = select_cluster(cluster, node)
    target = find_node(selected, node)
    record_access(selected, "ssh", " ".join([*(["--sudo"] if sudo else []), target.name, *command]))
    terminal = []
    if sudo and target.user != "root":
        terminal = [] if command else ["-t"]
        command = ("sudo", "-n", "sh", "-c", shlex.quote(" ".join(command))) if command else ("sudo", "-i")
    if not command and sys.stdin.isatty() and selected.provider == "lab":
        terminal = ["-t"]
        command = (_labelled_shell(f"lab node {target.name}"),)
    exec_openssh(["ssh", "-F", str(selected.ssh_config), *terminal, target.name, *command])


def _labelled_shell(label: str) -> str:
    """Return a command that starts a login shell with a label in its prompt and in the terminal's title.

    A lab's network is reachable from this computer, so a command that is typed in the wrong terminal often succeeds.
    """
    prompt = rf"\[\e[7m\][{label}]\[\e[0m\] \w\$ "
    set_title = r"printf '\033]0;%s\007'"
    # The startup files overwrite PS1, but Bash runs PROMPT_COMMAND after them.
    before_prompt = f"PS1={shlex.quote(prompt)}; {set_title} {shlex.quote(label)}"
    lines = [
        f'PROMPT_COMMAND={shlex.quote(before_prompt)} "$SHELL" -l',
        "status=$?",
        f"{set_title} 'this computer'",
        "exit $status",
    ]
    return "; ".join(lines)


@click.command(
    context_settings={"ignore_unknown_options": True}, epilog=example("swarmbook scp sw1:/etc/docker/daemon.json .")
)
@click.argument("arguments", nargs=-1, required=True, type=click.UNPROCESSED)
@cluster_option
def scp(arguments: tuple[str, ...], cluster: str | None) -> None:
    """Copy files to or from a node.

    Write a remote path as NODE:PATH.
    """
    node = next((path.partition(":")[0] for path in arguments if ":" in path), "")
    selected = select_cluster(cluster, node)
    record_access(selected, "scp", shlex.join(arguments))
    exec_openssh(["scp", "-F", str(selected.ssh_config), *arguments])


def exec_openssh(command: list[str]) -> None:
    """Replace this process with ``ssh`` or ``scp``."""
    try:
        os.execvp(command[0], command)
    except FileNotFoundError:
        raise UsageError(f"{command[0]} is not installed", next="install the OpenSSH client") from None


@click.command("params", epilog=example("swarmbook params backup"))
@click.argument("word", default="")
@json_option
def show_params(word: str, as_json: bool) -> None:
    """List or search the parameters and their defaults.

    The common settings come first, and the arguments of commands last. With WORD, lists the parameters whose name,
    description or heading contains it, and the notebooks that use them.
    """
    headings = {name: heading for heading, names in parameters_by_heading().items() for name in names}
    readers = {number: phase_params(number) for number in PHASES}
    rows = {}
    for name, field in Params.model_fields.items():
        if word.lower() in f"{name} {field.description} {topic_of(name)} {headings[name]}".lower():
            rows[name] = {
                "name": name,
                "type": type(field.default).__name__,
                "default": json.dumps(field.default),
                "notebooks": " ".join(number for number in PHASES if name in readers[number]),
                "meaning": field.description or "",
            }
    if not rows:
        close = difflib.get_close_matches(word, headings, n=1)
        raise UsageError(f"no parameter matches {word}", next=" ".join(["swarmbook params", *close]))
    if as_json:
        say(json.dumps(list(rows.values()), indent=2))
        return
    width = min(max(shutil.get_terminal_size().columns, 20), 120)
    sections = dict[str, list[str]]()
    for row in (rows[name] for name in headings if name in rows):
        used = f" (notebooks {row['notebooks']})" if word and row["notebooks"] else ""
        for indent, text in ((2, "{name}: {type} = {default}".format(**row)), (6, row["meaning"] + used)):
            lines = textwrap.wrap(text, width, initial_indent=" " * indent, subsequent_indent=" " * 6)
            sections.setdefault(headings[row["name"]], []).extend(lines)
    say("\n\n".join("\n".join([heading, *lines]) for heading, lines in sections.items()))


@click.command(epilog=example("swarmbook explain disk-not-empty"))
@click.argument("name", required=False, shell_complete=failure_names)
@json_option
def explain(name: str | None, as_json: bool) -> None:
    """Explain an error and how to fix it.

    NAME is an error code or the name of a known failure. Without NAME, lists all known failures.
    """
    failures = {failure.name: failure for failure in catalog_entries()}
    name = (
        next((failure.name for failure in catalog_entries() if name in failure.codes), name)
        if name not in failures
        else name
    )
    if name is None:
        table = Table(["name", "what"], [[failure.name, failure.title] for failure in failures.values()])
        say(json.dumps(table.to_json(), indent=2) if as_json else table.to_text(terminal_width()))
        return
    if name not in failures:
        close = difflib.get_close_matches(name, failures, n=1)
        raise UsageError(
            f"no known failure {name}",
            seen=f"did you mean {close[0]}?" if close else None,
            next="to list the known failures: swarmbook explain",
        )
    failure = failures[name]
    fix = failure.fix or "Follow the `next` line of the error."
    if as_json:
        say(
            json.dumps(
                {
                    "name": name,
                    "title": failure.title,
                    "means": failure.means,
                    "fix": fix,
                    "codes": failure.codes,
                },
                indent=2,
            )
        )
    else:
        say(f"{failure.title}\n\nCause\n{failure.means}\n\nFix\n{fix}")
