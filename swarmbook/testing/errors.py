"""Assert an error by its code, so that tests do not depend on its wording."""

from types import TracebackType

from swarmbook.base.codes import Code
from swarmbook.base.errors import SwarmbookError

__all__ = ["raises"]


class raises:
    """Expect an error with a code.

    Example:
        >>> with raises(Code.PARAMETERS_NOT_READ, "nowhere.yaml") as caught:
        ...     load_params("nowhere.yaml")
        >>> caught.value.exit_code
        2

    Args:
            code: The expected code.
            names: Strings that the message must contain, such as a host, a file or a value.
    """

    value: SwarmbookError

    def __init__(self, code: Code, *names: str) -> None:
        self._code = code
        self._names = names

    def __enter__(self) -> raises:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> bool:
        assert error is not None, f"expected the error {self._code}, but nothing was raised"
        if not isinstance(error, SwarmbookError):
            return False
        assert error.code is self._code, f"expected the error {self._code}, but {error.code} was raised: {error}"
        missing = [name for name in self._names if name not in str(error)]
        assert not missing, f"the error does not mention {', '.join(missing)}: {error}"
        self.value = error
        return True
