#!/bin/sh
# Creates a virtual environment. An existing one is kept, unless its Python is too old or is not the requested version.
# Usage: tools/environment.sh ENVIRONMENT [PYTHON]
# Without PYTHON, the interpreter is python3, or the one that .python-version names if python3 is older.
set -eu
environment=$1 requested=${2:-}
oldest=$(cat "$(dirname "$0")/../.python-version")

# Prints an interpreter's version, such as 3.15. Fails if the interpreter is missing or too old.
supported_version() {
    "$1" -c "import sys; v = sys.version_info[:2]; v >= (${oldest%.*}, ${oldest#*.}) or sys.exit(1); print('%d.%d' % v)" 2> /dev/null
}

if existing=$(supported_version "$environment/bin/python") && [ -x "$environment/bin/pip" ]; then
    [ -n "$requested" ] && [ "$(supported_version "$requested")" != "$existing" ] || exit 0
fi

for python in "${requested:-python3}" "${requested:-python$oldest}"; do
    version=$(supported_version "$python") || continue
    if ! "$python" -c 'import venv, ensurepip' 2> /dev/null; then
        echo "$python lacks venv: apt-get install python$version-venv"
        exit 2
    fi
    "$python" -m venv --clear "$environment"
    exit
done
echo "swarmbook needs Python $oldest or newer${requested:+, which $requested is not}: install it, for example with \`uv python install $oldest\`, or run make PYTHON=/path/to/python$oldest"
exit 2
