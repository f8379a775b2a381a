"""When reading a command's output fails, the first error is kept."""

import time

import pytest

from swarmbook.ssh.channel import OutputTooLarge, _OutputReader


class Dead:
    """A channel whose transport has died, so that closing it fails."""

    def close(self) -> None:
        raise EOFError


@pytest.mark.parametrize(
    ("late", "most", "expected"), [(True, 100, TimeoutError), (False, 3, OutputTooLarge)], ids=["late", "too much"]
)
def test_the_first_error_is_kept_when_closing_the_channel_fails(
    late: bool, most: int, expected: type[Exception]
) -> None:
    """The reader thread must not raise, because Python would print the traceback on the user's terminal."""
    reader = _OutputReader(Dead(), time.monotonic() + (-1 if late else 60), most)
    chunks = iter([b"some", b"more", b""])
    reader.drain(lambda _: next(chunks), bytearray())
    with pytest.raises(expected):
        reader.raise_first_error()
