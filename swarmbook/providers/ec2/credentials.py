"""Read AWS credentials from the environment or a profile."""

import configparser
import os
from dataclasses import dataclass, field
from pathlib import Path

from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError
from swarmbook.base.secrets import register

_CREDENTIAL_KEYS = ("aws_access_key_id", "aws_secret_access_key", "aws_session_token")


@dataclass(frozen=True)
class Credentials:
    """AWS credentials. ``source`` describes where they were found."""

    source: str
    key: str
    secret: str = field(repr=False)
    token: str = field(default="", repr=False)


def credentials() -> Credentials:
    """Read the credentials from the environment, or else from the shared credentials file.

    Raises:
        UsageError: The access key or the secret key is missing.
    """
    source = "the environment"
    values = {name: os.environ.get(name.upper(), "") for name in _CREDENTIAL_KEYS}
    if not any(values.values()):
        file = Path(os.environ.get("AWS_SHARED_CREDENTIALS_FILE") or "~/.aws/credentials").expanduser()
        profile = os.environ.get("AWS_PROFILE") or "default"
        source = f"{file}, profile {profile}"
        values = _read_profile(file, profile)
    key, secret, token = (values.get(name, "") for name in _CREDENTIAL_KEYS)
    if not key or not secret:
        raise UsageError(
            "no credentials for EC2",
            where=source,
            wanted="AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or a profile with both in ~/.aws/credentials",
            seen="the secret key is missing" if key else "the access key is missing",
            next='aws configure; or, if you use SSO or a role: eval "$(aws configure export-credentials --format env)"',
            code=Code.CREDENTIALS_MISSING,
        )
    for each in filter(None, (secret, token)):
        register(each)
    return Credentials(source, key, secret, token)


def _read_profile(file: Path, profile: str) -> dict[str, str]:
    parser = configparser.RawConfigParser()
    try:
        parser.read(file, encoding="utf-8")
    # Do not show the parser's message, which may quote secrets.
    except (OSError, UnicodeError, configparser.Error) as error:
        raise UsageError(
            "the AWS credentials file cannot be read",
            where=str(file),
            seen=type(error).__name__,
            next="aws configure",
            code=Code.CREDENTIALS_MISSING,
        ) from None
    return dict(parser[profile]) if parser.has_section(profile) or profile == parser.default_section else {}
