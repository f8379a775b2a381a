#!/bin/sh
# Runs the tests that need no lab on every supported Python that is on PATH or installed by pyenv.
# Usage: tools/pythons.sh [VERSION...]     (such as 3.10 3.12; all by default). Exits with 1 on a failure, or 2 if no
# Python is found.
set -eu
cd "$(dirname "$0")/.."

# Prints the first usable interpreter of a version. PATH takes precedence over pyenv.
python_of() {
    for candidate in "$(command -v "python$1" || true)" "${PYENV_ROOT:-$HOME/.pyenv}/versions/$1".*/bin/python; do
        # pyenv's shim exists even for a version that is not selected, and then fails.
        if [ -x "$candidate" ] && "$candidate" -c 'import venv, ensurepip' 2> /dev/null; then
            echo "$candidate"
            return
        fi
    done
}

# shellcheck disable=SC2046  # one argument for each program
tools/needs.sh $(cat tests/programs.txt)
found='' failed=''
versions=${*:-3.10 3.11 3.12 3.13 3.14}
for version in $versions; do
    python=$(python_of "$version")
    [ -n "$python" ] || { echo "Python $version: not found here"; continue; }
    found="$found $version"
    environment=".venv-pythons/$version"
    if [ ! -e "$environment/.ready" ] || [ pyproject.toml -nt "$environment/.ready" ] || [ requirements/dev.txt -nt "$environment/.ready" ]; then
        echo "Python $version: setting up $environment"
        "$python" -m venv --clear "$environment"
        tools/install.sh "$environment" requirements/dev.txt
        "$environment/bin/python" -m compileall -qq -j 0 -x /tests/ "$environment/lib" || true
        "$environment/bin/python" -m pip install -q --disable-pip-version-check --no-deps --no-build-isolation --no-index -e .
        touch "$environment/.ready"
    fi
    echo "Python $version: $("$environment/bin/python" --version 2>&1)"
    SWARMBOOK_NO_SKIPS=1 "$environment/bin/python" -m pytest -q -n logical -m 'not long' -p no:cacheprovider tests/unit tests/runbook || failed="$failed $version"
done
[ -n "$found" ] || { echo "no supported Python with venv was found" >&2; exit 2; }
[ -z "$failed" ] || { echo "failed on Python$failed" >&2; exit 1; }
echo "passed on Python$found"
