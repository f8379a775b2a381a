"""The checks before a run that parameter validation does not cover."""

from collections.abc import Sequence
from pathlib import Path

from swarmbook.base import secrets
from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError
from swarmbook.base.process import raise_open_file_limit
from swarmbook.base.terminal import say
from swarmbook.model.names import exempt_names_from_masking
from swarmbook.model.phases import PhaseId
from swarmbook.model.registry import Kind, phase_of
from swarmbook.params import Params
from swarmbook.params.accounts import parse_user, password_name
from swarmbook.state.cluster import Cluster
lazy from swarmbook.components.galera.scripts import initial_scripts
lazy from swarmbook.images.pins import download_notice

#: These secrets are checked before the run, because the only notebook that reads them runs last.
_SECRETS_CHECKED_EARLY = {
    PhaseId.SCHEDULED_BACKUPS: ("backup_node_login",),
    PhaseId.MONITORING: ("alert_smtp_password", "alert_webhook", "alert_heartbeat"),
}
#: For each notebook, the Galera step that identifies it, and the endpoint's steps that must follow.
_ENDPOINT_STEPS: dict[str, tuple[str, tuple[str, ...]]] = {
    PhaseId.GALERA: ("galera.bootstrap", ("endpoint.deploy", "endpoint.elect")),
    PhaseId.VERIFY_GALERA: ("galera.check_replication", ("endpoint.prove",)),
}


def preflight(params: Params, cluster: Cluster, numbers: Sequence[str]) -> None:
    """Raise an error if these notebooks cannot succeed, and print warnings about their effects."""
    raise_open_file_limit()
    if phase_of(numbers[-1]).kind is Kind.TEARDOWN:
        # A teardown uses neither password. A standby's files for them may have been deleted together with its source.
        register_secrets(params.model_copy(update={"mariadb_password": "generate", "backup_password": "generate"}))
    else:
        register_secrets(params)
    _resolve_phase_secrets(params, cluster, numbers)
    builds_images = {PhaseId.PROVISION, PhaseId.SWARM, PhaseId.CONSUL} & set(numbers)
    if builds_images and (notice := download_notice(cluster.folder, params)):
        say(notice, err=True)
    if PhaseId.GALERA in numbers and params.mariadb_init_scripts:
        # The init scripts are read only at bootstrap, so they need not exist once the cluster has been built.
        initial_scripts(params.mariadb_init_scripts, look=not cluster.exists())
    if phase_of(numbers[-1]).kind is not Kind.TEARDOWN:
        cluster.refuse_missing_secrets()
    shrinks = any(phase_of(number).removes_nodes for number in numbers)
    if cluster.exists() and phase_of(numbers[-1]).kind is not Kind.TEARDOWN and not shrinks:
        cluster.refuse_removal([*params.nodes, *params.without])


def require_endpoint_steps(params: Params, number: str, notebook: Path) -> None:
    """Refuse an edited notebook that would build or verify the cluster without its endpoint, and still succeed."""
    if not params.with_endpoint or number not in _ENDPOINT_STEPS:
        return
    galera_step, steps = _ENDPOINT_STEPS[number]
    text = notebook.read_text("utf-8", "replace")
    missing = [f"{step}(book)" for step in steps if f"{step}(" not in text]
    if missing and f"{galera_step}(" in text:
        raise UsageError(
            f"notebook {number} lacks the endpoint's steps; nothing was changed",
            where=str(notebook),
            wanted=f"`from swarmbook.phases import endpoint`, and after the Galera steps: {', '.join(missing)}",
            next="add these lines to the notebook, and repeat the command",
            code=Code.NOTEBOOK_INVALID,
        )


def register_secrets(params: Params) -> None:
    """Register the secrets that the parameters refer to, so that they are masked.

    Raises:
        UsageError: A reference cannot be resolved, or its value is not acceptable as a secret.
    """
    generators = {
        "consul_gossip_key": secrets.gossip_key,
        "consul_management_token": secrets.token,
        "mariadb_password": secrets.password,
        "backup_password": secrets.password,
    }
    exempt_names_from_masking(params.names())
    for name, make in generators.items():
        reference = getattr(params, name)
        if reference != "generate":
            secrets.resolve(name, reference, Cluster(params.cluster).folder / "secrets", make)


def _resolve_phase_secrets(params: Params, cluster: Cluster, numbers: Sequence[str]) -> None:
    """Resolve the secrets now, so that a missing secret fails early and the values are masked in all later output."""
    if {PhaseId.GALERA, PhaseId.VERIFY_GALERA} & set(numbers):
        for user, reference in map(parse_user, params.mariadb_users):
            if reference != "generate":
                cluster.secret(password_name(params, user), reference)
    for number, names in _SECRETS_CHECKED_EARLY.items():
        if number not in numbers:
            continue
        for name in names:
            reference = getattr(params, name)
            if reference.startswith(("env:", "file:")):
                cluster.secret(name, reference)
