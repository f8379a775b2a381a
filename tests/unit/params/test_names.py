"""The commands shown in an executed notebook use the names of its cluster."""

import json
import re
from pathlib import Path

import pytest

from swarmbook.params import Params
from swarmbook.params.names import LAB_FILE, adapt_examples

NOTEBOOKS = sorted((Path(__file__).parents[3] / "notebooks").glob("*.ipynb"))
SHOP = {"cluster": "shop", "nodes": ["db-a", "db-b"], "mariadb_cluster_name": "orders"}


@pytest.mark.parametrize(
    ("written", "expected"),
    [
        ("`swarmbook status params/lab.yaml`", "`swarmbook status params/prod.yaml`"),
        ("`swarmbook status PARAMS --json`", "`swarmbook status params/prod.yaml --json`"),
        (
            "`PARAMS`, `echo $PARAMS`, `swarmbook batch PARAMS...`",
            "`PARAMS`, `echo $PARAMS`, `swarmbook batch PARAMS...`",
        ),
        ("`docker kill swarmbook-lab-sw3`", "`docker kill swarmbook-shop-db-b`"),
        ("`for node in sw1 sw2 sw3; do`", "`for node in db-a db-b; do`"),
        ("`-f name=galera_sw1`", "`-f name=orders_db-a`"),
        ("`docker stack rm galera_backup`", "`docker stack rm orders_backup`"),
        ("`pki/database/galera-sw1.pem`", "`pki/database/orders-db-a.pem`"),
        ("`galera-writer` and `galera-reader`", "`orders-writer` and `orders-reader`"),
        ("`/volumes/galera-data/_data`", "`/volumes/orders-data/_data`"),
        ("`/dev/disk/by-id/lab-second-disk`", "`/dev/disk/by-id/lab-second-disk`"),
        ("`galera_network` of a lab with sw1", "`galera_network` of a lab with sw1"),
        (
            "```sh\nmkdir -p clusters/lab && ssh-keygen -C swarmbook-lab\n```",
            "```sh\nmkdir -p clusters/shop && ssh-keygen -C swarmbook-shop\n```",
        ),
    ],
)
def test_lab_names_are_replaced_only_in_example_commands(written: str, expected: str) -> None:
    assert adapt_examples(written, SHOP, "params/prod.yaml") == expected


@pytest.mark.parametrize("path", NOTEBOOKS, ids=lambda path: path.stem[:2])
def test_notebook_commands_contain_no_lab_names_after_they_are_adapted_to_a_cluster(path: Path) -> None:
    for cell in json.loads(path.read_text("utf-8"))["cells"]:
        if cell["cell_type"] == "markdown":
            text = "".join(cell["source"])
            assert LAB_FILE not in text, "write PARAMS, because the reader may use another file"
            assert adapt_examples(text, Params().model_dump(), LAB_FILE).replace(LAB_FILE, "PARAMS") == text
            for block in re.findall(r"```sh\n(.*?)```", adapt_examples(text, SHOP, "params/prod.yaml"), re.DOTALL):
                left = re.findall(r"\S*(?:\bsw[123]\b|(?<![\w-])lab\b|galera_sw)\S*", block)
                assert not [each for each in left if "lab-second-disk" not in each], block
