"""Mask proxy passwords, which HTTP clients quote in their errors."""

import os
import re
from urllib.parse import unquote

from swarmbook.base.secret_policy import rejection_reason
from swarmbook.base.secrets import register


def register_proxy_passwords(*, include_weak: bool = False) -> None:
    """Mask the passwords of the proxy variables in all output. See :func:`register_proxy_password`."""
    for name, url in os.environ.copy().items():
        if name.lower().endswith("_proxy"):
            register_proxy_password(url, include_weak=include_weak)


def register_proxy_password(url: str, *, include_weak: bool = False) -> None:
    """Mask the password of a proxy's URL in all output.

    A weak password could be an ordinary word, so by default it is masked only as part of ``user:password``.

    Args:
        include_weak: Also mask a weak password that stands alone.
    """
    login = url.split("://", 1)[-1].rpartition("@")[0]
    user, _, password = login.partition(":")
    if not password:
        return
    # A URL parser ends the address at the first of these characters, and quotes that part in its error.
    truncated = re.split(r"[#/?\\]", password)[0]
    for form in (password, unquote(password), truncated):
        if form:
            register(f"{user}:{form}")
    for form in (password, unquote(password)):
        if include_weak or not rejection_reason(form):
            register(form)
