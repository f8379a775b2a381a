"""Classification of SoftLayer client errors as refused, transient, or of unknown outcome."""

import xml.parsers.expat
import xmlrpc.client
from collections.abc import Iterator

import pytest
from SoftLayer import exceptions

from swarmbook.base import secrets
from swarmbook.base.codes import Code
from swarmbook.base.errors import OrderUncertain, ProviderError
from swarmbook.providers.softlayer.api import SoftLayerApi
from swarmbook.testing.errors import raises

REFUSED = [
    exceptions.SoftLayerAPIError("SoftLayer_Exception_Public", "no"), exceptions.TransportError(403, "forbidden"), exceptions.MethodNotFound("-32601", "what"),
    exceptions.InvalidMethodParameters("-32602", "no"), exceptions.NotWellFormed("-32700", "no"), ValueError("hostname, and domain are required"),
]  # fmt: skip
UNANSWERED = [
    exceptions.TransportError(0, "Read timed out. (read timeout=60)"), exceptions.TransportError(500, "Server Error"), exceptions.TransportError(503, "b''"),
    exceptions.InternalError("-32603", "oops"), exceptions.ApplicationError("-32500", "oops"), exceptions.RemoteSystemError("-32400", "oops"),
    xml.parsers.expat.ExpatError("a page of a proxy"), xmlrpc.client.ResponseError(), KeyError("id"),
]  # fmt: skip
LIMITED = [
    exceptions.SoftLayerAPIError("SoftLayer_Exception_WebService_RateLimitExceeded", "Rate limit of 50 requests for every 1 second(s) exceeded."),
    exceptions.TransportError(429, "Too Many Requests"),
]  # fmt: skip


@pytest.fixture
def pauses() -> list[float]:
    return []


@pytest.fixture
def api(pauses: list[float]) -> Iterator[SoftLayerApi]:
    api = SoftLayerApi("http://127.0.0.1:9/xmlrpc/v3.1", "a-key", sleep=pauses.append)
    yield api
    api.close()


class Failing:
    """A callable that raises the error a given number of times, and then succeeds."""

    def __init__(self, error: Exception, times: int = 99) -> None:
        self.error = error
        self.failures = times
        self.calls = 0

    def __call__(self) -> str:
        self.calls += 1
        if self.calls <= self.failures:
            raise self.error
        return "answer"


@pytest.mark.parametrize("error", REFUSED, ids=repr)
def test_a_refused_call_is_not_retried(api: SoftLayerApi, pauses: list[float], error: Exception) -> None:
    for request in (api._read, api._write):
        call = Failing(error)
        with pytest.raises(ProviderError, match="the thing: ") as caught:
            request("the thing", call)
        assert caught.value.code is Code.PROVIDER_SAYS_NO
        assert call.calls == 1 and pauses == []


@pytest.mark.parametrize("error", UNANSWERED, ids=repr)
def test_an_unanswered_write_has_an_uncertain_outcome(api: SoftLayerApi, error: Exception) -> None:
    call = Failing(error)
    with pytest.raises(OrderUncertain):
        api._write("the thing", call)
    assert call.calls == 1, "a write must never be repeated"


@pytest.mark.parametrize("error", [*UNANSWERED, *LIMITED], ids=repr)
def test_a_failed_read_is_retried_with_backoff(api: SoftLayerApi, pauses: list[float], error: Exception) -> None:
    assert api._read("the thing", Failing(error, 4)) == "answer"
    assert pauses == [0.5, 1.0, 2.0, 4.0]
    with raises(Code.RATE_LIMITED if error in LIMITED else Code.PROVIDER_FAILED, "the thing"):
        api._read("the thing", Failing(error, 5))


@pytest.mark.parametrize("error", LIMITED, ids=repr)
def test_a_rate_limited_write_counts_as_refused(api: SoftLayerApi, error: Exception) -> None:
    call = Failing(error)
    with raises(Code.RATE_LIMITED):
        api._write("the thing", call)
    assert call.calls == 1


def test_the_service_message_is_kept_with_secrets_masked(api: SoftLayerApi) -> None:
    secrets.register("a-very-real-key")
    with pytest.raises(ProviderError) as caught:
        api._write(
            "the thing",
            Failing(exceptions.SoftLayerAPIError("SoftLayer_Exception_Public", "a-very-real-key is not welcome")),
        )
    assert f"SoftLayer_Exception_Public: {secrets.MASK} is not welcome" in str(caught.value)
    assert caught.value.__suppress_context__


def test_an_unreachable_endpoint_fails_after_five_attempts(api: SoftLayerApi, pauses: list[float]) -> None:
    with raises(Code.PROVIDER_FAILED, "60 s", "5 attempts") as caught:
        api.keys("any")
    assert "Connection refused" in str(caught.value) and len(pauses) == 4
