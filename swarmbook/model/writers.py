"""Name the choice of several writers."""

SEVERAL_WRITERS = (
    "Every member accepts writes (with_endpoint: false), so locks do not exclude clients on different members"
)
