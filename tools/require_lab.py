"""Fail unless a parameter file describes a lab. `make destroy` runs this first, because it does not ask."""

import sys

from swarmbook.base.errors import SwarmbookError
from swarmbook.base.text import shell_quoted
from swarmbook.params import load_params
from swarmbook.state.cluster import Cluster


def main(file: str) -> None:
    try:
        params = load_params(file)
        providers = {params.provider, Cluster(params.cluster).provider}
    except SwarmbookError as error:
        sys.exit(str(error))
    if others := sorted(providers - {"lab", ""}):
        sys.exit(
            f"make destroy deletes only labs, and {params.cluster} uses the provider {others[0]}; nothing was deleted\n"
            f"To delete this cluster: .venv/bin/swarmbook cancel {shell_quoted(file)}"
        )


if __name__ == "__main__":
    main(sys.argv[1])
