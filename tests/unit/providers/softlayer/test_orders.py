"""Placing and cancelling orders. If an order's response is lost, the new instance is found by its name."""

import contextlib
from dataclasses import replace
from types import SimpleNamespace
from typing import Any

import pytest

from swarmbook.base.errors import OrderUncertain, ProviderError, WaitTimeout
from swarmbook.base.wait import wait_for
from swarmbook.model.command import UNKNOWN_EXIT
from swarmbook.model.transcript import Transcript
from swarmbook.providers.softlayer.orders import Orders
from swarmbook.providers.softlayer.types import Instance, Spec

SPEC = Spec("sw2", "example.com", "dal10", "DEBIAN_LATEST", 1, 1024, True, False, (25, 10), 100, 0, 0, "")
SW2 = Instance(12, "sw2", "example.com", "", "", False, "HALTED", "", (), ())
OTHERS = {
    "another name": replace(SW2, id=11, hostname="sw1"),
    "another domain": replace(SW2, id=11, domain="example.org"),
    "there before": replace(SW2, id=10),
}


def place(*listed: Instance) -> int:
    def lose_response(spec: Spec, keys: list[int]) -> int:
        raise OrderUncertain("sent, and no answer came", where="here", next="-")

    api: Any = SimpleNamespace(order=lose_response, rehearsal=True)
    key: Any = SimpleNamespace(label="swarmbook-lab")
    return Orders(api, lambda: listed, Transcript(), wait_for, 0).place(SPEC, key, 1, [], before={10})


@pytest.mark.parametrize("other", OTHERS)
def test_an_instance_is_found_by_name_after_its_order_response_is_lost(other: str) -> None:
    assert place(OTHERS[other], SW2) == 12


@pytest.mark.parametrize("other", OTHERS)
def test_another_instance_is_not_adopted_after_an_order_response_is_lost(other: str) -> None:
    with pytest.raises(OrderUncertain) as caught:
        place(OTHERS[other])
    assert "slcli vs list --hostname sw2" in (caught.value.next or "")


def transcript_of(api: Any, **spec: Any) -> list[tuple[str, str, int]]:
    transcript = Transcript()
    orders = Orders(api, lambda: [SW2], transcript, wait_for, 0)
    key: Any = SimpleNamespace(label="swarmbook-lab")
    with contextlib.suppress(ProviderError):
        orders.place(replace(SPEC, **spec), key, 1, ["blue", "eu"], before=())
    return [(entry.host, entry.text, entry.exit) for entry in transcript.since(0)]


def accept_order(spec: Spec, keys: list[int]) -> int:
    assert keys == [1]
    return 12


def refuse_order(spec: Spec, keys: list[int]) -> int:
    raise ProviderError("refused", where="here", seen="no more of them", next="-")


def test_an_order_is_recorded_as_an_slcli_command() -> None:
    api: Any = SimpleNamespace(order=accept_order, rehearsal=False)
    command = (
        "slcli vs create --hostname=sw2 --domain=example.com --cpu 1 --memory 1024 -o DEBIAN_LATEST --billing hourly --datacenter=dal10 "
        "--disk 25 --disk 10 --network 100 --tag blue --tag eu -k swarmbook-lab -u ''"
    )
    assert transcript_of(api, local_disk=True) == [("here", command, 0)]
    other = transcript_of(api, public_vlan=7, private_vlan=9, hourly=False)[0][1]
    assert " --vlan-public 7 --vlan-private 9 " in other and " --billing monthly " in other and " --san " in other
    assert (
        transcript_of(SimpleNamespace(order=accept_order, rehearsal=True), local_disk=True)[0][1]
        == command + "  # REHEARSAL"
    )
    assert transcript_of(SimpleNamespace(order=refuse_order, rehearsal=False), local_disk=True) == [
        ("here", command, 1)
    ]


@pytest.mark.parametrize(
    ("failure", "listed", "exit_code"),
    [
        (OrderUncertain("lost"), [], UNKNOWN_EXIT),
        (OrderUncertain("lost"), [SW2], 0),
        (KeyboardInterrupt(), [], UNKNOWN_EXIT),
    ],
)
def test_an_order_without_a_response_is_unknown_until_its_instance_appears(
    failure: BaseException, listed: list[Instance], exit_code: int
) -> None:
    def order(spec: Spec, keys: list[int]) -> int:
        raise failure

    transcript = Transcript()
    api: Any = SimpleNamespace(order=order, rehearsal=False)
    key: Any = SimpleNamespace(label="swarmbook-lab")
    with contextlib.suppress(type(failure)):
        Orders(api, lambda: listed, transcript, wait_for, 0).place(SPEC, key, 1, [], before=())
    assert [entry.exit for entry in transcript.since(0)] == [exit_code]


class Account:
    """Fake account for one cancellation, with a scripted state for each poll and a result for each attempt."""

    endpoint = "there"

    def __init__(self, listed: list[str | None], answers: list[Exception | None]) -> None:
        self.listed, self.answers, self.attempts, self.shown = listed, answers, 0, list[str]()

    def instances(self) -> list[Instance]:
        transaction = self.listed.pop(0) if len(self.listed) > 1 else self.listed[0]
        return [OTHERS["another name"], *([replace(SW2, transaction=transaction)] if transaction is not None else [])]

    def cancel(self, id: int) -> None:
        assert id == SW2.id
        self.attempts += 1
        answer = self.answers.pop(0) if len(self.answers) > 1 else self.answers[0]
        if answer is not None:
            raise answer

    def show(self, text: str) -> None:
        self.shown.append(text)

    def run(self, timeout_s: float = 60) -> None:
        def fast_wait(what: str, probe: Any, **kwargs: Any) -> Any:
            return wait_for(what, probe, first_s=0.001, slowest_s=0.001, **kwargs)

        Orders(self, self.instances, Transcript(), fast_wait, 0).cancel(SW2, timeout_s, self)  # type: ignore[arg-type]


REFUSAL = ProviderError("refused", where="there", seen="it is busy", next="-")


def test_an_accepted_cancellation_is_not_repeated() -> None:
    account = Account(["", "RECLAIM", None], [None])
    account.run()
    assert account.attempts == 1 and account.shown == ["sw2.example.com: there", "sw2.example.com: RECLAIM"]


def test_cancellation_is_retried_while_a_transaction_is_active() -> None:
    account = Account(["SETUP"] * 9 + ["", None], [REFUSAL] * 9 + [None])
    account.run()
    assert account.attempts == 10 and account.shown[0] == "sw2.example.com: SETUP; it is busy"


def test_cancellation_of_an_idle_instance_survives_two_consecutive_refusals() -> None:
    account = Account(["", "", "SETUP", "", "", "", None], [REFUSAL, REFUSAL, REFUSAL, REFUSAL, REFUSAL, None])
    account.run()
    assert account.attempts == 6


def test_cancellation_of_an_idle_instance_fails_after_three_refusals() -> None:
    account = Account([""], [REFUSAL])
    with pytest.raises(ProviderError, match="refused"):
        account.run()
    assert account.attempts == 3


def test_a_lost_response_does_not_count_as_a_refusal() -> None:
    account = Account(
        ["", "", "", "", None], [OrderUncertain("no answer", where="there", seen="reset by peer", next="-")]
    )
    account.run()
    assert account.attempts == 4 and account.shown[0] == "sw2.example.com: reset by peer"


def test_a_cancellation_timeout_names_the_instance() -> None:
    with pytest.raises(WaitTimeout) as caught:
        Account(["RECLAIM"], [None]).run(timeout_s=0.01)
    assert "sw2.example.com (id 12)" in str(caught.value) and "RECLAIM" in str(caught.value)
    assert "slcli vs detail 12" in (caught.value.next or "")
