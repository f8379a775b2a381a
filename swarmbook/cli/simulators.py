"""The commands `rehearse` and `lab-hosts`, which simulate cloud instances and your own hosts."""

import threading
from pathlib import Path

import click

from swarmbook.base.errors import ForeignData, UsageError
from swarmbook.base.gitignore import add_to_gitignore
from swarmbook.base.text import shell_quoted
from swarmbook.cli.common import example, say, with_parameters
from swarmbook.model.rundir import home
from swarmbook.params import Params, load_params
lazy from swarmbook.components.host.distros import guess_release, lacks_engine_package
lazy from swarmbook.providers.lab.hosts import create_hosts, remove_hosts
lazy from swarmbook.providers.softlayer.simulator import Fault
lazy from swarmbook.providers.softlayer.simulator.auth import slcli_config_file
lazy from swarmbook.providers.softlayer.simulator.service import configure_account, create_simulator

_HEADER_PREFIX = "# REHEARSAL of "


def _parse_faults(context: click.Context, option: click.Parameter, texts: tuple[str, ...]) -> list[Fault]:
    try:
        return [Fault.parse(text) for text in texts]
    except ValueError as error:
        raise click.BadParameter(str(error)) from None


@click.command("rehearse", epilog=example("swarmbook rehearse params/softlayer.yaml"))
@click.argument("path", type=click.Path(path_type=Path, dir_okay=False), metavar="[PARAMS]", required=False)
@click.option(
    "--out",
    type=click.Path(path_type=Path, dir_okay=False),
    metavar="FILE",
    help="File to write.  [default: the name of PARAMS, ending in .rehearsal.yaml]",
)
@click.option(
    "--up",
    type=click.FloatRange(0),
    metavar="SECONDS",
    help="Minimum time for a simulated instance to start.  [default: 20]",
)
@click.option(
    "--fault",
    "faults",
    multiple=True,
    callback=_parse_faults,
    metavar="FAULT",
    help="Inject a fault: KIND[,on=NAME][,times=N][,seconds=S]. NAME is an API method or a host name. For the values of"
    " KIND, see docs/internals/cloud-simulator.md.",
)
@click.option("--behave", is_flag=True, help="Clear all injected faults.")
@click.option(
    "--serve",
    is_flag=True,
    help="Serve the simulated API for SoftLayer's slcli tool, and print each call. Press Ctrl-C to stop.",
)
@click.option("--port", default=0, show_default=True, help="Port for --serve on 127.0.0.1. Use 0 for any free port.")
def rehearse_command(
    path: Path | None, out: Path | None, up: float | None, faults: list[Fault], behave: bool, serve: bool, port: int
) -> None:
    """Simulate a SoftLayer deployment on lab machines.

    Writes a copy of PARAMS that has a different cluster name and points to a local simulator of the SoftLayer API. You
    can use the copy with any command. The simulated instances are containers on this computer. Nothing is ordered or
    charged, and your keys are not sent anywhere.

    The state of the simulated SoftLayer account is stored in rehearsal/. Remove the simulated instances with `swarmbook
    cancel`.
    """
    if path is None and not (faults or behave or serve or up is not None):
        raise UsageError(
            "nothing to rehearse",
            wanted="parameters, --serve, or a fault to inject",
            next="swarmbook rehearse params/softlayer.yaml",
        )
    if path is not None:
        params = load_params(path)
        written = out or path.with_name(f"{path.stem}.rehearsal.yaml")
        _write_rehearsal_file(path, written, params)
        say(
            f"{written}: a copy of {path} with cluster {params.cluster}-rehearsal and sl_endpoint rehearsal\nnext: swarmbook run {written}"
        )
    if faults or behave or up is not None:
        up_s, injected = configure_account(home(), up_s=up, faults=faults, behave=behave)
        say(
            f"an instance takes at least {up_s:g} s to start; "
            f"{'injected faults: ' + '; '.join(injected) if injected else 'no faults are injected'}"
        )
    if serve:
        _serve_simulator(port)


def _write_rehearsal_file(path: Path, out: Path, params: Params) -> None:
    if params.provider != "softlayer":
        raise UsageError(
            "only the SoftLayer provider can be rehearsed",
            where=str(path),
            wanted="provider: softlayer",
            seen=f"provider: {params.provider}",
            next=f"a lab costs nothing, so run it directly: swarmbook run {shell_quoted(path)}"
            if params.provider == "lab"
            else "use a SoftLayer parameter file, such as params/softlayer.yaml",
        )
    if out.exists() and not out.read_text(encoding="utf-8").startswith(_HEADER_PREFIX):
        raise ForeignData(
            "the file already exists and is not a rehearsal file",
            where=str(out),
            next="choose a different file with --out FILE",
        )
    changed = {"cluster": f"{params.cluster}-rehearsal", "sl_endpoint": "rehearsal"}
    # Docker's repository may be unreachable, and the simulated guests can install their system's package.
    if params.docker_source == "docker" and not lacks_engine_package(guess_release(params.sl_os)):
        changed["docker_source"] = "system"
    kept = [
        line for line in path.read_text(encoding="utf-8").splitlines() if line.partition(":")[0].rstrip() not in changed
    ]
    head = [
        f"{_HEADER_PREFIX}{path.name}: simulates the cloud with lab machines on this computer. Nothing is ordered or charged.",
        f"# Written by: swarmbook rehearse {path.name}. Only the next {len(changed)} lines differ from that file.",
        *(f"{name}: {value}" for name, value in changed.items()),
        "",
    ]
    out.write_text("\n".join([*head, *kept]) + "\n", encoding="utf-8")
    load_params(out)


def _serve_simulator(port: int) -> None:
    service = create_simulator(home(), str(Params().lab_base_image), port)
    service.cloud.on_call = lambda call: say(f"{call.name}{f' {call.id}' if call.id is not None else ''}", err=True)
    with service, slcli_config_file(home(), service.xmlrpc, service.key) as file:
        say(f"# REHEARSAL: only you can read the settings; for example:\nslcli -C {file} vs list")
        try:
            threading.Event().wait()
        except KeyboardInterrupt:
            say("simulator stopped; its account and machines are kept", err=True)


@click.command(
    "lab-hosts", epilog=example("swarmbook lab-hosts params/generic.yaml && swarmbook run params/generic.yaml")
)
@with_parameters
@click.option("--down", is_flag=True, help="Remove these machines instead.")
def lab_hosts(params: Params, down: bool) -> None:
    """Create lab machines for testing the generic provider.

    The generic provider builds a cluster on your own hosts. To let you try it, this command creates a local container
    for each host in PARAMS, reachable only over SSH. Each host must use the address 127.0.0.1 and a different port. If
    ssh_key_file does not exist, a key is generated.
    """
    key = home() / Path(params.ssh_key_file).expanduser()
    is_new = not key.exists()
    try:
        lines = remove_hosts(params, home()) if down else create_hosts(params, home())
    finally:
        if is_new and key.exists():
            add_to_gitignore(key.parent, f"/{key.name}")
    say("\n".join(lines) or ("nothing to remove" if down else "the machines already exist"))
