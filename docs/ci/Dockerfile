# swarmbook as an image, for pipelines whose jobs run in containers. See docs/team.md#run-from-ci.
# The base is a Debian image with Python 3.15 or newer. Debian 13's own Python is too old.
ARG BASE=python:3.15-slim-trixie
FROM ${BASE}
RUN set -eu; \
    apt-get update; \
    DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends \
        ca-certificates git openssh-client restic; \
    rm -rf /var/lib/apt/lists/*
# `make release` writes the wheel and its hash-pinned requirements to dist/.
COPY swarmbook-*.whl swarmbook-*.requirements.txt /dist/
RUN set -eu; \
    python3 -m venv /opt/swarmbook; \
    pip="/opt/swarmbook/bin/pip install --no-cache-dir --no-deps"; \
    $pip --require-hashes --only-binary :all: -r /dist/swarmbook-*.requirements.txt; \
    $pip --no-index /dist/swarmbook-*.whl; \
    ln -s /opt/swarmbook/bin/swarmbook /usr/local/bin/; \
    useradd --uid 1000 --home-dir /srv/swarmbook --create-home --shell /bin/bash swarmbook
ENV SWARMBOOK_HOME=/srv/swarmbook
USER swarmbook
WORKDIR /srv/swarmbook
CMD ["swarmbook", "--help"]
