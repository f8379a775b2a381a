#!/bin/sh
# Records a complete `swarmbook run` in a terminal as docs/run.cast, which the site plays.
# Usage: tools/cast.sh [PARAMS]     Like the benchmark, it needs an idle computer and cached images.
set -eu
cd "$(dirname "$0")/.."
params=${1:-params/lab.yaml}
tools/needs.sh asciinema
export PATH="$PWD/.venv/bin:$PATH" PYTHONUTF8=1
swarmbook cancel "$params" --yes > /dev/null
asciinema rec --overwrite --quiet --cols 104 --rows 40 --title "Building and verifying a cluster" --command "echo '$ swarmbook run $params'; swarmbook run $params" docs/run.cast
# Remove the details of this computer that the recorder adds.
python - <<'END'
import json, pathlib
path = pathlib.Path("docs/run.cast")
head, *events = path.read_text("utf-8").splitlines()
kept = {name: value for name, value in json.loads(head).items() if name in ("version", "width", "height", "title")}
text = "\n".join([json.dumps(kept), *events]) + "\n"
path.write_text(text.replace(str(pathlib.Path.cwd()), "~/swarmbook"), "utf-8")
END
