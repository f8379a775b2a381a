"""Providers create and remove machines."""

from urllib.parse import urlsplit

from swarmbook.base.errors import UsageError
from swarmbook.book.book import Book
from swarmbook.params import Params
from swarmbook.providers.base import Provider
from swarmbook.providers.softlayer.api import LOOPBACK_HOSTS
lazy from swarmbook.providers.ec2.provider import Ec2Provider
lazy from swarmbook.providers.generic.provider import GenericProvider
lazy from swarmbook.providers.lab.provider import LabProvider
lazy from swarmbook.providers.softlayer.provider import SoftLayerProvider

__all__ = ["Provider", "costs_money", "provider_for", "uses_simulator"]


def costs_money(params: Params) -> bool:
    """Tell whether these machines cost money, so that the user must type ORDER. Makes no API call."""
    return bool(params.provider in ("softlayer", "ec2") or (params.provider == "lab" and params.lab_hourly_cost > 0))


def uses_simulator(params: Params) -> bool:
    """Tell whether the parameters point at the local SoftLayer simulator instead of the real cloud."""
    return bool(
        params.provider == "softlayer"
        and (params.sl_endpoint == "rehearsal" or urlsplit(params.sl_endpoint).hostname in LOOPBACK_HOSTS)
    )


def provider_for(book: Book) -> Provider:
    """Return the provider that the parameters select."""
    if book.params.provider == "lab":
        return LabProvider(book)
    if book.params.provider == "generic":
        return GenericProvider(book)
    if book.params.provider == "softlayer":
        return SoftLayerProvider(book)
    if book.params.provider == "ec2":
        return Ec2Provider(book)
    raise UsageError(f"unknown provider: {book.params.provider}", next="swarmbook params")
