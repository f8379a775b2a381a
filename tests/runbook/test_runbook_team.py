"""Two people and a CI job follow docs/team.md, each in their own home directory."""

import json
import os
import re
import shutil
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from urllib.parse import unquote

import nbformat
import pytest

ROOT = Path(__file__).parents[2]
pytestmark = [pytest.mark.slow, pytest.mark.needs("git"), pytest.mark.needs("ssh-keygen")]
#: A cell that waits for the other member's run, so that the two runs overlap.
MEET = """
import os, time, helper
open(f"../../started/{os.getpid()}", "w").close()
deadline = time.monotonic() + 300
while len(os.listdir("../../started")) < 2:
    assert time.monotonic() < deadline
    time.sleep(0.05)
"""


def commands(heading):
    section = (ROOT / "docs/team.md").read_text().partition(f"\n## {heading}\n")[2]
    return re.search(r"```sh\n(.*?)```", section, re.DOTALL)[1].replace(" && ", "\n")


class Member:
    def __init__(self, home, autocrlf=False):
        self.home = home
        self.project = home / "ops"
        self.project.mkdir(parents=True)
        identity = f"[user]\nname = {home.name}\nemail = {home.name}@example.com\n"
        (home / ".gitconfig").write_text(f"{identity}[core]\nautocrlf = {autocrlf}\n")
        self.shell("ssh-keygen -q -t ed25519 -N '' -f ~/key; git clone ../../origin .")

    def shell(self, script, code=0):
        environment = {
            "HOME": str(self.home),
            "PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}",
            "PYTHONPATH": str(ROOT),
            "SWARMBOOK_SIGNING_KEY": str(self.home / "key"),
        }
        done = subprocess.run(["sh", "-ec", script], cwd=self.project, env=environment, capture_output=True, text=True)
        assert done.returncode == code, done.stdout + done.stderr
        return done.stdout

    def history(self, options, code=0):
        return json.loads(self.shell(f"swarmbook history --json {options}", code))


@pytest.mark.parametrize("through", ["git", "store"])
def test_three_members_share_one_history(tmp_path, through):
    subprocess.run(["git", "init", "-q", "--bare", tmp_path / "origin"], env={"PATH": os.environ["PATH"]}, check=True)
    (tmp_path / "started").mkdir()
    olga = Member(tmp_path / "olga")
    anna = Member(tmp_path / "anna", autocrlf=True)
    ci = Member(tmp_path / "ci", autocrlf=True)
    for member in (olga, anna, ci):
        shutil.copy(member.home / "key.pub", olga.home / f"{member.home.name}.pub")
    cells = [
        nbformat.v4.new_code_cell("month = ''", metadata={"tags": ["parameters"]}),
        nbformat.v4.new_code_cell(MEET),
    ]
    nbformat.write(nbformat.v4.new_notebook(cells=cells), olga.project / "report.ipynb")
    (olga.project / "helper.py").write_text("LIMIT = 1\n")
    store = f"file://{tmp_path}/store" if through == "store" else ""
    (olga.project / ".gitignore").write_text("runs/\n" if store else "*.pem\n")
    read_store = f"--runs {store}" if store else ""
    share = "" if store else commands("Share the records through git")

    olga.shell(commands("List the keys"))
    olga.shell(commands("Plan").replace("--out", f"-p runs_store={store} --out" if store else "--out"))
    anna.shell(commands("Approve").replace("--expires", "--yes --repeat --expires"))
    with ThreadPoolExecutor() as pool:
        list(pool.map(lambda member: member.shell(commands("Run")), (olga, ci)))
    ci.shell(share)
    olga.shell(share)
    olga.shell(commands("Run") + share)

    anna.shell(commands("Read the history").replace("--out", f"{read_store} --out"))
    links = re.findall(r'href="(?:file://)?([^"]+)"', (anna.home / "history.html").read_text())
    assert sum((anna.home / unquote(link)).is_file() for link in links) == 3

    keys = olga.project / "required_approvers"
    keys.write_text(keys.read_text().replace("anna ", f'anna valid-before="{olga.shell("date +%Y%m%d%H%M%S")[:14]}" '))
    rows = olga.history(read_store)
    assert sorted((row["signer"], row["approver"]) for row in rows) == [("ci", "anna"), *[("olga", "anna")] * 2]
    olga.shell(f"swarmbook audit {store or 'runs'}/report --require-second-approver")
    assert "approval-missing" in olga.shell("swarmbook run --plan plan.json 2>&1", 2)

    records = tmp_path / "store/report" if store else anna.project / "runs/report"
    first_runs = {row["signer"]: Path(row["folder"]).name for row in rows[:2]}
    shutil.rmtree(records / first_runs["ci"])
    (records / first_runs["olga"] / "modules/helper.py").write_text("LIMIT = 2\n")
    integrity = {Path(row["folder"]).name: row["integrity"] for row in anna.history(read_store, 1)}
    assert integrity[first_runs["ci"]] == "MISSING"
    assert integrity[first_runs["olga"]] == "ALTERED"
