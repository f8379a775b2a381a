"""An Airflow DAG: each night the cluster is compared with its parameters, verified and backed up.

See docs/team.md#run-from-ci for the worker's requirements.
"""

import os
from datetime import datetime

from airflow.providers.standard.operators.bash import BashOperator
from airflow.sdk import DAG

COMMANDS = {
    "drift": 'swarmbook plan "$PARAMS" --check',
    "verify": 'swarmbook verify "$PARAMS" --quiet',
    "backup": 'swarmbook backup "$PARAMS"',
}

with DAG(
    "swarmbook",
    schedule="17 3 * * *",
    start_date=datetime(2026, 1, 1),
    catchup=False,
    # The tasks are independent. They run one at a time, because a run locks the cluster.
    max_active_runs=1,
    max_active_tasks=1,
):
    for name, command in COMMANDS.items():
        BashOperator(
            task_id=name,
            bash_command=command,
            cwd=os.environ.get("SWARMBOOK_HOME", "/srv/swarmbook"),
            env={"PARAMS": "params/shop.yaml"},
            append_env=True,
        )
