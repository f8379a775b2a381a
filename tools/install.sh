#!/bin/sh
# Installs a lock file's packages into an environment. Nothing is resolved or built, and a file with a wrong hash is
# refused.
# Usage: tools/install.sh [--pip] ENVIRONMENT LOCK
# uv takes a quarter of pip's time, including its own installation. It does not read pip's settings, so pip is used if
# they replace the index or set a proxy, and whenever uv fails. An extra index does not matter, because hashes identify
# the files.
set -eu
installer=uv
if [ "$1" = --pip ]; then
    installer=pip
    shift
fi
python=$1/bin/python lock=$2

with_locked_options() {
    "$@" -q --no-deps --require-hashes --only-binary :all:
}

by_pip() {
    with_locked_options "$python" -m pip install --disable-pip-version-check --no-compile -r "$1"
}

by_uv() {
    pin=$(sed -n '/^uv==/,/[^\\]$/p' "$(dirname "$0")/../requirements/dev.txt")
    version=$(echo "$pin" | sed -n 's/^uv==\([^ ]*\).*/\1/p')
    "$1/bin/uv" --version 2> /dev/null | grep -qwF "$version" || echo "$pin" | by_pip /dev/stdin || return
    # Copy instead of linking into uv's cache, so that editing a file here does not change it in other environments.
    with_locked_options "$1/bin/uv" pip install --python "$python" --system-certs --link-mode copy -r "$lock"
}

# Avoid grep -q, because newer pips print an error if the pipe closes early.
if [ $installer = uv ] && ! "$python" -m pip config list | grep -E "[.](index-url|no-index|proxy)='[^']" > /dev/null; then
    by_uv "$1" && exit
    echo "uv could not install $lock; trying pip" >&2
fi
by_pip "$lock" && exit
tested=$(cat "$(dirname "$0")/../.python-version")
version=$("$python" -c 'import sys; print("%d.%d" % sys.version_info[:2])')
if [ "$version" != "$tested" ]; then
    echo "if a package has no wheel for Python $version yet, use the tested version: make PYTHON=python$tested" >&2
    # make then chooses the interpreter again.
    rm -f "$1/../.venv/.ready"
fi
exit 1
