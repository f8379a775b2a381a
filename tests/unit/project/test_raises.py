"""`raises` checks the error code and the names in the message."""

import pytest

from swarmbook.base.codes import Code
from swarmbook.base.errors import WorldError
from swarmbook.testing.errors import raises


def test_the_raises_helper_passes_if_the_error_has_the_expected_code_and_name() -> None:
    with raises(Code.KEY_GONE, "n1") as caught:
        raise WorldError("the key is gone", where="n1", code=Code.KEY_GONE)
    assert caught.value.where == "n1"


def test_the_raises_helper_fails_on_a_wrong_code_a_missing_name_or_no_error() -> None:
    with pytest.raises(AssertionError, match="unexpected"), raises(Code.KEY_GONE):
        raise WorldError("the key is gone")
    with pytest.raises(AssertionError, match="n2"), raises(Code.KEY_GONE, "n2"):
        raise WorldError("the key is gone", where="n1", code=Code.KEY_GONE)
    with pytest.raises(AssertionError, match="nothing"), raises(Code.KEY_GONE):
        pass
    with pytest.raises(ZeroDivisionError), raises(Code.KEY_GONE):
        _ = 1 / 0
