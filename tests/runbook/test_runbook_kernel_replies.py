"""A kernel's reply is received even if a send on a ZeroMQ shadow socket has consumed the wake-up signal."""

import asyncio
import tempfile
from queue import Empty
from typing import Any

import pytest
import zmq
import zmq.asyncio
from jupyter_client.channels import AsyncZMQSocketChannel
from jupyter_client.session import Session

from swarmbook.runner.watchdog import poll_periodically


async def answer_while_sending(folder: str, polling: bool) -> Any:
    """Deliver a reply just before a send through a shadow of the socket, as jupyter_client does."""
    context = zmq.asyncio.Context()
    kernel, ours = zmq.Socket(zmq.Context.instance(), zmq.ROUTER), context.socket(zmq.DEALER)
    kernel.linger = ours.linger = 0
    session = Session(key=b"k")
    try:
        address = f"ipc://{folder}/s"
        kernel.bind(address)
        ours.connect(address)
        channel = AsyncZMQSocketChannel(ours, session, None)
        if polling:
            poll_periodically(channel)
        shadow = zmq.Socket.shadow(ours.underlying)
        session.send(shadow, "execute_request", {})
        identities, _ = session.feed_identities(kernel.recv_multipart())
        waiting = asyncio.ensure_future(channel.get_msg())
        await asyncio.sleep(0.05)  # let the channel poll once and start waiting
        session.send(kernel, "execute_reply", {"status": "ok"}, ident=identities)
        assert shadow.poll(5000, zmq.POLLIN), "the answer is there"
        session.send(shadow, "comm_msg", {})
        try:
            return await asyncio.wait_for(waiting, 60 if polling else 3)
        except TimeoutError:
            return None
    finally:
        kernel.close()
        ours.close()
        context.term()


def test_polling_receives_a_kernels_reply_even_if_the_wake_up_signal_was_lost() -> None:
    with tempfile.TemporaryDirectory(prefix="swbt-") as folder:  # a path short enough for a unix socket
        assert asyncio.run(answer_while_sending(folder, polling=False)) is None, (
            "the lost wake-up no longer occurs, so polling may be unnecessary"
        )
        message = asyncio.run(answer_while_sending(folder, polling=True))
    assert message["msg_type"] == "execute_reply"


def test_polling_for_a_kernels_reply_stops_at_the_timeout() -> None:
    class EmptyChannel:
        async def get_msg(self, timeout: float | None = None) -> Any:
            assert timeout is not None
            await asyncio.sleep(timeout)
            raise Empty

    channel = EmptyChannel()
    poll_periodically(channel)
    with pytest.raises(Empty):
        asyncio.run(channel.get_msg(timeout=0.6))
