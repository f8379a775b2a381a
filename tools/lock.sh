#!/bin/sh
# Writes requirements/*.txt: each environment's packages with their SHA-256 hashes, for Python 3.15 and later.
# Usage: tools/lock.sh [--upgrade]     Without --upgrade, versions that still satisfy the constraints are kept.
# uv resolves for all platforms at once, which pip cannot do. It is installed in a temporary environment.
set -eu
cd "$(dirname "$0")/.."
python=$(cat .python-version)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

.venv/bin/python -m venv "$work/venv"
"$work/venv/bin/python" -m pip install -q --disable-pip-version-check uv
# Include the build backend, because `pip install -e .` takes it from the environment instead of downloading it.
backend=$(sed -n 's/^requires = \["\(.*\)"\]$/\1/p' pyproject.toml)
resolve() {
    printf '%s\n' "$backend" | "$work/venv/bin/uv" pip compile -q --universal --python-version "$python" --no-annotate --no-header \
        --no-emit-index-url pyproject.toml - "$@"
}

# Use the same versions in all environments: resolve everything together, then constrain each environment to the result.
if [ "${1:-}" != --upgrade ]; then
    cat requirements/*.txt | sed -n 's/ \\$//; /^[A-Za-z0-9]/p' | sort -u > "$work/all.txt"
fi
resolve --all-extras -o "$work/all.txt" > /dev/null

lock() {
    name=$1
    shift
    {
        echo "# The environment '$name', by hash, on Python $python and later. Made by: make lock"
        resolve --generate-hashes -c "$work/all.txt" "$@"
    } > "$work/$name.txt"
    mv "$work/$name.txt" "requirements/$name.txt"
}
lock run
lock dev --extra test --extra check --extra release --extra s3 --extra ec2
lock book --extra book
lock docs --extra docs

# The RO-Crate validator has its own lock, because it requires a different version of rich.
crate=tests/unit/ro-crate/requirements.txt
{
    echo "# The validator of the runs' crates, by hash, on Python $python and later. Made by: make lock"
    echo 'roc-validator>=0.13' | "$work/venv/bin/uv" pip compile -q --universal --python-version "$python" --no-annotate --no-header \
        --no-emit-index-url --generate-hashes "$@" -
} > "$work/crate.txt"
mv "$work/crate.txt" "$crate"
