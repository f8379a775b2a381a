#!/bin/sh
# Installs what a lock names into an environment. Nothing is resolved or built, and a file with another hash is refused.
# Usage: tools/install.sh [--pip] ENVIRONMENT LOCK
# uv needs a quarter of pip's time, its own installation included. It does not read pip's settings, so pip does the work where they replace
# the index or name a proxy, and wherever uv fails. An extra index does not matter, since the hashes identify the files.
set -eu
installer=uv
if [ "$1" = --pip ]; then
    installer=pip
    shift
fi
python=$1/bin/python lock=$2
locked="-q --no-deps --require-hashes --only-binary :all:"

by_pip() {
    "$python" -m pip install --disable-pip-version-check --no-compile $locked -r "$1"
}

by_uv() {
    pin=$(sed -n '/^uv==/,/[^\\]$/p' "$(dirname "$0")/../requirements/dev.txt")
    version=$(echo "$pin" | sed -n 's/^uv==\([^ ]*\).*/\1/p')
    "$1/bin/uv" --version 2> /dev/null | grep -qwF "$version" || echo "$pin" | by_pip /dev/stdin || return
    # Copies, not links into uv's cache: a file that someone edits here must not change in every other environment.
    "$1/bin/uv" pip install --python "$python" --system-certs --link-mode copy $locked -r "$lock"
}

# Not grep -q: newer pips print an error when their reader goes early.
if [ $installer = uv ] && ! "$python" -m pip config list | grep -E "[.](index-url|no-index|proxy)='[^']" > /dev/null; then
    by_uv "$1" && exit
    echo "uv could not install $lock; trying pip" >&2
fi
by_pip "$lock"
