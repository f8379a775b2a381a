"""Reading and validating the private CA files that parameters refer to."""

import ssl

import pytest

from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError
from swarmbook.components.backup.append_only import APPEND_ONLY, protection_status
from swarmbook.components.backup.repository import repository_of
from swarmbook.components.backup.restic import Contents
from swarmbook.params import Params
from swarmbook.state.ca_files import read_ca_file
from swarmbook.testing.errors import raises
from tests.unit.servers import listening, private_ca


def read(home, content):
    if content is not None:
        (home / "ca").write_bytes(content)
    return read_ca_file(Params(alert_ca_file="ca"), "alert_ca_file")


def test_only_the_certificates_are_read_from_any_common_format(home):
    ca = private_ca(home)
    pem = ca.file.read_text()
    windows = pem.replace("\n", "\r\n").encode("utf-8-sig")
    for content in (windows, ssl.PEM_cert_to_DER_cert(pem), ca.key.read_bytes() + pem.encode()):
        assert read(home, content) == pem


def test_an_unusable_ca_file_is_refused(home):
    ca = private_ca(home)
    for content in (None, b"", ca.key.read_bytes(), ca.file.read_bytes() * 150):
        with pytest.raises(UsageError, match="alert_ca_file"):
            read(home, content)


@pytest.mark.long
def test_a_repository_can_use_a_private_ca(tmp_path, open_book, monkeypatch):
    monkeypatch.setenv("RESTIC_FEATURES", "backend-error-redesign=false")
    ca = private_ca(tmp_path)
    serve = ["rclone", "serve", "restic", "--append-only", "--cert", ca.certificate, "--key", ca.key, tmp_path / "r"]
    with listening(serve, "--addr", tmp_path) as at:
        address = f"rest:https://{at}/db/"
        restic = repository_of(open_book("26", backup_repository=address, backup_ca_file=str(ca.file)))
        restic.initialize()
        assert restic.contents() == Contents()
        assert (
            protection_status(address, "a:b", 60, ca.file.read_text())
            == APPEND_ONLY
            != protection_status(address, "a:b", 60)
        )
        with raises(Code.REPOSITORY_FAILED, "x509"):
            repository_of(open_book("26", backup_repository=address)).contents()
