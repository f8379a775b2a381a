"""The credentials that rotate in two stages: the passwords and the database CA."""

from collections.abc import Collection

from swarmbook.base.errors import OutOfOrder
from swarmbook.base.secrets import Secret
from swarmbook.book.book import Book
from swarmbook.components.galera.members import service_name
from swarmbook.components.galera.users import logins_probe, password_hash
from swarmbook.components.node_documents import NodeDocuments
from swarmbook.components.operations import read_operations
from swarmbook.params.accounts import password_name, users_of
from swarmbook.phases.rotation.secret_files import member_secrets_probe
from swarmbook.phases.rotation.selection import credential_kind, password_credential, rotate_arguments, user_of
from swarmbook.state.pki import CertificateAuthority, Purpose, RotationStage


def two_stages(book: Book) -> list[str]:
    """List the credentials that rotate in two stages, each with the operator's task between the stages.

    Their old values stay valid until the second rotation.
    """
    actions = []
    for name in between_stages(book):
        if name == "database":
            bundle = book.cluster.pki_folder / Purpose.DATABASE.value / "ca.pem"
            actions.append(f"database: give the database clients the CA bundle in {bundle}")
            continue
        user = user_of(book.params, name)
        what = rotate_arguments(book.params, name)
        file = book.cluster.secrets_folder / password_name(book.params, user)
        actions.append(
            f"{what}: give the application the new password in {file} "
            "(PyMySQL must try the old one first, and then the new one: see docs/maintenance.md#rotate-secrets)"
        )
    return actions


def between_stages(book: Book) -> list[str]:
    """List the credentials of which the cluster's folder has an old and a new value."""
    params = book.params
    folder = book.cluster.pki_folder / Purpose.DATABASE.value
    has_two_cas = (
        CertificateAuthority.exists(folder) and CertificateAuthority(folder, "").stage is RotationStage.INTRODUCED
    )
    users = [user for user in users_of(params) if old_password(book, password_name(params, user))]
    return [*(["database"] if has_two_cas else []), *(password_credential(params, user) for user in users)]


def old_password(book: Book, secret_name: str) -> Secret | None:
    """Return the password that a first stage has replaced, while it is still valid."""
    # An interruption can leave a copy of the current password.
    return next(
        (old for old in book.cluster.previous_secret(secret_name) if old != book.cluster.secret(secret_name)), None
    )


def find_advanced(book: Book) -> frozenset[str]:
    """Return the credentials that an interrupted rotation has already advanced by one stage."""
    for operation in read_operations(NodeDocuments(book.cluster, book.fleet)):
        is_rotation = (operation.command, operation.database) == ("rotate", book.params.mariadb_cluster_name)
        if is_rotation and not operation.is_postponed:
            return frozenset(operation.overlaps) ^ frozenset(between_stages(book))
    return frozenset()


def find_undeployed(book: Book, names: Collection[str]) -> frozenset[str]:
    """Return the credentials among ``names`` whose last stage is in the cluster's folder, but not yet in the database.

    Raises:
        OutOfOrder: No member serves, so the passwords cannot be compared.
    """
    undeployed = _undeployed_passwords(book, [name for name in names if credential_kind(name) == "password"])
    if "database" in names and not _is_database_ca_deployed(book):
        undeployed.add("database")
    return frozenset(undeployed)


def is_password_stage_undeployed(accepted: frozenset[str], current: str, old: str | None) -> bool:
    """Compare the hashes that an account accepts with those of the folder's passwords. Pure."""
    if old is not None:
        return current not in accepted
    return current in accepted and len(accepted) > 1


def _accepted_hashes(book: Book, users: Collection[str]) -> dict[str, frozenset[str]]:
    params = book.params
    answers = (
        book.fleet[node].ask(logins_probe(service_name(params, node), users, "/CN=none."))
        for node in book.ready(params.members())
    )
    logins = next(filter(None, answers), None)
    if logins is None:
        raise OutOfOrder(
            "the passwords cannot be rotated, because no member is serving; nothing was changed",
            where=", ".join(params.members()),
            next="swarmbook run PARAMS --from 07",
        )
    return {user: logins.by_name[user].hashes if user in logins.by_name else frozenset() for user in users}


def find_refused_passwords(book: Book) -> frozenset[str]:
    """Return the names of the folder's password files whose values the database does not accept."""
    params = book.params
    names = {user: password_name(params, user) for user in users_of(params)}
    saved = {user: name for user, name in names.items() if (book.cluster.secrets_folder / name).exists()}
    if not saved:
        return frozenset()
    accepted = _accepted_hashes(book, list(saved))
    return frozenset(
        name
        for user, name in saved.items()
        if password_hash(params.mariadb_password_plugin, book.cluster.secret(name)) not in accepted[user]
    )


def _undeployed_passwords(book: Book, names: list[str]) -> set[str]:
    params = book.params
    if not names:
        return set()
    users = {name: user_of(params, name) for name in names}
    accepted = _accepted_hashes(book, list(users.values()))
    undeployed = set()
    plugin = params.mariadb_password_plugin
    for name, user in users.items():
        with book.cluster.read_only():
            current = book.cluster.secret(password_name(params, user))
            old = old_password(book, password_name(params, user))
        old_hash = None if old is None else password_hash(plugin, old)
        if is_password_stage_undeployed(accepted[user], password_hash(plugin, current), old_hash):
            undeployed.add(name)
    return undeployed


def _is_database_ca_deployed(book: Book) -> bool:
    if not CertificateAuthority.exists(book.cluster.pki_folder / Purpose.DATABASE.value):
        return True
    authority = book.authority(Purpose.DATABASE)
    if authority.stage is RotationStage.ISSUING:
        return False
    files = book.fleet.each(
        lambda host: host.ask(member_secrets_probe(service_name(book.params, host.name), ["client_ca.pem"])),
        book.ready(book.params.members()),
    )
    bundles = {content.get("client_ca.pem") for content in files.values()}
    if authority.stage is RotationStage.INTRODUCED:
        return bundles == {authority.bundle}
    return bundles <= {authority.bundle, None}
