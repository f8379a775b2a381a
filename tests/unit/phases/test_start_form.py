"""The parameter form: validation, and saving the file."""

from pathlib import Path
from typing import Any

import pytest
import yaml
from hypothesis import example, given
from hypothesis import strategies as st

from swarmbook.book.book import Book
from swarmbook.params import Params, load_params
from swarmbook.phases.start.form import ParamsForm, edit, update_params_text
from swarmbook.state.active_params import active_params
from swarmbook.state.cluster import Cluster

FILE = """# The shop's cluster.
cluster: shop   # its name

nodes: [sw1, sw2, sw3]
swarm_managers: 3
wipe_disks:      # none, since spring
  - sw1
  - sw2
# the end
"""


def test_updating_a_parameter_file_changes_only_the_values_that_differ() -> None:
    assert update_params_text(FILE, {"cluster": "shop", "wipe_disks": ["sw1", "sw2"]}) == FILE
    changed = update_params_text(
        FILE, {"cluster": "bar", "nodes": ["a1"], "swarm_managers": 1, "wipe_disks": [], "mariadb_port": 3306}
    )
    assert (
        changed
        == FILE.replace("shop   #", "bar   #")
        .replace("[sw1, sw2, sw3]", "[a1]")
        .replace("managers: 3", "managers: 1")
        .replace("wipe_disks:      # none, since spring\n  - sw1\n  - sw2\n", "wipe_disks: []\n")
        + "mariadb_port: 3306\n"
    )


def test_updating_a_parameter_file_appends_missing_parameters() -> None:
    assert update_params_text("", {"cluster": "bar", "nodes": ["a1", "b1"]}) == "cluster: bar\nnodes: [a1, b1]\n"
    assert update_params_text("cluster: x1", {"cluster": "x1", "datacenter": "dc2"}) == "cluster: x1\ndatacenter: dc2\n"


VALUES = st.fixed_dictionaries(
    {},
    optional={
        "cluster": st.from_regex(r"\A[a-z][a-z0-9-]{0,20}[a-z0-9]\Z"), "nodes": st.lists(st.from_regex(r"\A[a-z][a-z0-9]{1,8}\Z"), min_size=3, max_size=5, unique=True),
        "wait_timeout": st.integers(10, 7200), "system_update": st.booleans(), "mariadb_user": st.just("null"), "lab_hourly_cost": st.floats(0, 10),
        "ssh_key_file": st.text(st.characters(codec="utf-8", exclude_categories=["Cc", "Cs", "Zl", "Zp"]), max_size=20),
    },
)  # fmt: skip


@pytest.mark.slow
@example({"ssh_key_file": "\xa0"}, "")
@given(VALUES, st.sampled_from([FILE, "", "# nothing\n", "nodes:\n- a1\n- b1\nswarm_managers: 1\n"]))
def test_rewritten_parameters_load_with_the_same_values(values: dict[str, Any], text: str) -> None:
    read = yaml.safe_load(update_params_text(text, values)) or {}
    for name in {*values, *(yaml.safe_load(text) or {})}:
        default = Params.model_fields[name].default
        assert read.get(name, default) == values.get(name, default), name
    assert text.count("#") >= update_params_text(text, values).count("#") - str(values).count("#")


@pytest.fixture
def form(tmp_path: Path) -> ParamsForm:
    path = tmp_path / "shop.yaml"
    path.write_text(FILE)
    return ParamsForm(path, tmp_path)


@pytest.mark.slow
def test_the_form_validates_each_edit(form: ParamsForm) -> None:
    assert form.validate() and not form.save_button.disabled and "swarmbook run" in form.status.value
    form.fields["swarm_managers"].value = "4"
    assert (
        form.save_button.disabled
        and "Raft" in form.error_labels["swarm_managers"].value
        and "use 3" in form.error_labels["swarm_managers"].value
    )
    form.fields["nodes"].value = "sw1, SW2"
    form.fields["wait_timeout"].value = "soon"
    assert (
        "SW2" in form.error_labels["nodes"].value
        and "seconds" in form.error_labels["wait_timeout"].value
        and "✘" in form.status.value
    )
    form.save_file()
    assert form.path.read_text() == FILE, "invalid values are not saved"


@pytest.mark.slow
def test_the_form_saves_valid_parameters(form: ParamsForm) -> None:
    form.fields["mariadb_port"].value = "3306"
    form.fields["nodes"].value = "sw1, sw2, sw3, sw4"
    form.fields["system_update"].value = True
    form.fields["storage_layout"].value = "lvm-xfs"
    form.save_button.click()
    assert "saved" in form.status.value and "# its name" in form.path.read_text()
    params = load_params(form.path)
    assert (params.nodes[-1], params.mariadb_port, params.system_update, params.storage_layout) == (
        "sw4",
        3306,
        True,
        "lvm-xfs",
    )


@pytest.mark.slow
def test_a_new_cluster_name_saves_and_activates_a_new_file(form: ParamsForm, tmp_path: Path) -> None:
    (tmp_path / "taken.yaml").write_text("cluster: taken\n")
    form.fields["cluster"].value = "taken"
    assert form.save_button.disabled and "taken.yaml" in form.error_labels["cluster"].value
    form.fields["cluster"].value = "no/name"
    assert form.save_button.disabled
    form.fields["cluster"].value = "bar"
    form.save_button.click()
    assert (tmp_path / "shop.yaml").read_text() == FILE
    assert load_params(tmp_path / "bar.yaml").cluster == "bar" and "# its name" in form.path.read_text()
    assert active_params(tmp_path, "lab", "lab") == tmp_path / "bar.yaml"


@pytest.mark.slow
def test_every_parameter_has_a_form_field_that_accepts_its_default(tmp_path: Path) -> None:
    form = ParamsForm(tmp_path / "new.yaml", tmp_path)
    assert set(form.fields) == set(Params.model_fields) and form.values() == Params().model_dump()
    form.save_button.click()
    assert load_params(tmp_path / "new.yaml") == Params()


def test_a_headless_run_shows_a_table_instead_of_the_form(home: Path) -> None:
    (home / "params").mkdir()
    (home / "params" / "shop.yaml").write_text(FILE)
    result = edit(Book("00", Params(cluster="shop"), cluster=Cluster("shop")))
    assert ["wipe_disks", '["sw1", "sw2"]'] in [row[:2] for row in result.table.rows] and result.looked


def test_an_interactive_notebook_shows_no_values_that_a_save_would_outdate(home: Path) -> None:
    (home / "params").mkdir()
    (home / "params" / "shop.yaml").write_text(FILE)
    book = Book("00", Params(cluster="shop"), cluster=Cluster("shop"))
    book.interactive = True
    result = edit(book)
    assert result.summary() == result.said and not result.table.rows
    assert "shop" not in str(result._repr_mimebundle_())


def test_saving_keeps_an_edit_that_was_made_to_the_file_meanwhile(tmp_path: Path) -> None:
    path = tmp_path / "shop.yaml"
    path.write_text("cluster: shop\nmariadb_port: 3307\nmariadb_user: old\n")
    form = ParamsForm(path, tmp_path)
    edited = "cluster: shop\nmariadb_port: 3308\ndatacenter: east\n"
    path.write_text(edited)
    form.fields["wait_timeout"].value = "77"
    form.save_button.click()
    assert path.read_text() == edited + "wait_timeout: 77\n"
    path.write_text(edited)
    form.save_button.click()
    assert path.read_text() == edited
