"""Each experiment requires a prediction, explains a wrong one, confirms the right one, and leaves the lab healthy."""

from collections.abc import Callable

import pytest

from .conftest import Lab
from .kernel import Session, opened

pytestmark = pytest.mark.long

#: For each experiment: the right prediction, a wrong prediction and its explanation, the patterns expected in the
#: results, and the number of plots.
EXPERIMENTS = {
    "conflict": ("b", "a", "Row locks are local", ["ERROR 1213", "80"], 0),
    "stale_read": ("old", "new", "has not applied it", ["100, after"], 0),
    "quorum": ("nothing", "reads", "wsrep_dirty_reads", ["ERROR 1047", "non-Primary"], 1),
    "state_transfer": ("ist", "sst", "no usable data", ["data kept     IST", "data deleted  SST"], 1),
    "flow_control": ("pause", "continue", "flow control", ["does not apply"], 2),
}


@pytest.fixture(scope="module")
def lab(make_lab: Callable[..., Lab]) -> Lab:
    lab = make_lab(["sw1", "sw2", "sw3"])
    lab.ensure_built()
    return lab


def predict(notebook: Session, prediction: str) -> None:
    notebook.run("parameters", 'prediction: str = ""', f'prediction: str = "{prediction}"').passed()


@pytest.mark.parametrize("name", EXPERIMENTS)
def test_an_experiment_reports_whether_the_learners_prediction_was_right(lab: Lab, name: str) -> None:
    right, wrong, explanation, shown, plots = EXPERIMENTS[name]
    with opened(lab, f"exercises/experiment_{name}.ipynb") as notebook:
        notebook.run("parameters").passed()
        notebook.run("open").passed()
        notebook.run("run").failed("prediction", f'"{right}"')
        predict(notebook, wrong)
        assert notebook.run("run").passed(*shown).pictures == plots
        notebook.run("compare").passed("not confirmed", explanation)
        predict(notebook, right)
        notebook.run("compare").passed("prediction confirmed")
        if name == "stale_read":
            notebook.run("fix").failed("SET SESSION name = value")
            notebook.run("fix", '""', '"SET SESSION wsrep_sync_wait = 2"').failed("1 covers SELECT")
            (solution,) = notebook.boxes("fix-solution", "python")
            notebook.run("fix", 'setting = ""', solution).passed("90, after")


def test_the_hard_way_exercise_refuses_an_already_built_cluster(lab: Lab) -> None:
    with opened(lab, "exercises/hard_way.ipynb") as notebook:
        notebook.run("parameters").passed()
        notebook.run("open").passed()
        notebook.run("prepare").failed("swarmbook destroy")


def test_an_experiment_runs_headless_with_a_single_writer(lab: Lab) -> None:
    lab.book("run", "--only", "20").expect(0)
    lab.book("run", "--only", "notebooks/exercises/experiment_conflict.ipynb", "-p", "prediction=b").expect(0)


def test_the_lab_is_healthy_after_all_experiments(lab: Lab) -> None:
    lab.book("verify").expect(0)
    databases = lab.machine("sw1").sh("docker exec $(docker ps -qf name=galera_sw1) mariadb -e 'SHOW DATABASES'")
    assert "swarmbook_experiment" not in databases
    assert "4789" not in lab.machine("sw3").sh("iptables -t raw -S PREROUTING")
