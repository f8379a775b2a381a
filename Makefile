# The same few commands for a person and for CI. Each sets up what it needs in .venv.
.DEFAULT_GOAL := help
.DELETE_ON_ERROR:
MAKEFLAGS += --no-print-directory

PYTHON ?= python3
PARAMS ?= params/lab.yaml
BIN := .venv/bin
# The book itself has no hash; its build backend is among the locked.
SELF := -m pip install -q --disable-pip-version-check --no-deps --no-build-isolation --no-index -e .
# Where Python is to write no bytecode, each command would compile all that it imports again. pip would use one core, and compile what no
# run imports: the packages' own tests, the debugger and the build backend. As pip does, this passes over files that are for another Python.
COMPILED = -m compileall -qq -j 0 -x '/(tests|debugpy|setuptools)/' swarmbook $(@D)/lib || true
READY := .venv/.ready
DEV := .venv/.ready-dev
# JupyterLab has an environment of its own: beside it, every kernel of a run would start more slowly.
BOOK := .venv-book/.ready
# The validator of the runs' crates wants another rich than SoftLayer does.
CRATE := .venv-crate/.ready
# Sphinx has one, too; it stands on .venv, whose packages it sees, and adds its own.
SITE := .venv-docs/.ready
# What codespell checks; its settings are in pyproject.toml.
WORDS := README.md CONTRIBUTING.md CHANGELOG.md docs notebooks tools swarmbook tests params

.PHONY: help
help: ## these lines
	@sed -n 's/^\([a-z-]*\):.*## \(.*\)/  make \1\t\2/p' Makefile | expand -t 20

.PHONY: run
run: $(READY) ## the whole book on params/lab.yaml: leaves a verified cluster running
	@$(BIN)/swarmbook run $(PARAMS)

# git runs its filter at every `git status`: a copy, so that no branch that someone checks out brings another one.
# The terminal begins in the book's folder, wherever the file browser is: what notebooks give to type names params/lab.yaml. And it is no
# login shell, which would set PATH anew.
.PHONY: book
book: $(BOOK) ## the book's whole folder in JupyterLab, at 00 Start here
	@[ ! -d .git ] || { cp tools/clean_notebook.py .git/ && git config filter.notebook.clean 'python3 .git/clean_notebook.py'; } || true
	@book="$${SWARMBOOK_HOME:-$(CURDIR)}"; PATH="$(CURDIR)/.venv-book/bin:$$PATH" exec .venv-book/bin/jupyter lab \
		$(if $(filter 0,$(shell id -u)),--allow-root) --ServerApp.root_dir="$$book" --LabApp.default_url=/lab/tree/notebooks/00_start_here.ipynb \
		--ServerApp.terminado_settings="{'shell_command': ['/bin/sh', '-c', 'cd \"$$book\"; exec \"$${SHELL:-/bin/sh}\"']}"

.PHONY: docs
docs: $(SITE) ## the documentation as a site, with a run that was really executed; RUN=runs/lab/TIME; writes site/
	@.venv-docs/bin/python -m tools.site $(if $(RUN),--run "$(RUN)")

# A skipped test is a failed one here: what a test needs of the system, tools/needs.sh installs or names.
# How many files of live tests run side by side. On two cores, two take two thirds of the time that one after the other takes.
AT_ONCE := 2
PYTEST := SWARMBOOK_NO_SKIPS=1 $(BIN)/pytest

.PHONY: test
test: $(DEV) $(CRATE) ## unit tests, then the whole book on a lab of its own: at most 10 minutes
	@tools/needs.sh restic ssh sshd fish tcsh zsh ps gpg gpgv curl unzip systemd-analyze promtool
	@$(PYTEST) -n logical --dist loadgroup tests/unit tests/runbook
	@$(PYTEST) tests/live/test_main_job.py

.PHONY: test-live
test-live: $(DEV) $(BOOK) ## labs, disks, a browser: what shows each kind of thing once; twenty minutes and more, as root
	@tools/needs.sh root restic ssh sshd ps docker mmdebstrap linux.uml mkfs.ext4 cc chromium
	@$(PYTEST) -n $(AT_ONCE) --dist loadfile -m 'not long' tests/live --ignore=tests/live/test_main_job.py --durations=20

.PHONY: test-long
test-long: $(DEV) $(BOOK) ## the other live tests, which show more of the same, and a sample of the fire: each night, say; over two hours, as root
	@tools/needs.sh root restic ssh sshd ps docker mmdebstrap linux.uml mkfs.ext4 cc chromium mariadb sysbench mydumper pt-table-checksum npm rclone
	@$(PYTEST) -n $(AT_ONCE) --dist loadfile -m long tests/live --ignore=tests/live/test_standby.py --durations=20
	@# Alone: its two clusters beside a third bring two cores to load 100, and no writer answers in time.
	@$(PYTEST) tests/live/test_standby.py

.PHONY: test-all
test-all: test test-live test-long ## all three: everything

.PHONY: pythons
pythons: $(CRATE) ## unit tests on every supported Python that is found here
	@tools/pythons.sh

.PHONY: fire
fire: $(DEV) ## kills everything everywhere, 112 times, and checks what is claimed afterwards; writes fire-results/
	@SWARMBOOK_FIRE=all $(PYTEST) tests/live/test_fire.py

.PHONY: matrix
matrix: $(DEV) ## a sample of all combinations of parameters, each run on a lab; ROWS=5 SEED=1
	@tools/needs.sh root docker
	@$(BIN)/python tools/matrix.py $(or $(ROWS),3) $(SEED)

.PHONY: loaded
loaded: $(DEV) ## ten labs of seven nodes, one after the other, while one core is kept busy; NODES=15 MANAGERS=5 RUNS=2 BUSY=1
	@tools/needs.sh docker stress-ng
	@$(BIN)/python tools/loaded.py $(if $(NODES),--nodes $(NODES)) $(if $(MANAGERS),--managers $(MANAGERS)) $(if $(RUNS),--runs $(RUNS)) $(if $(BUSY),--busy $(BUSY))

.PHONY: check
check: $(DEV) ## formatter, linter, types, notebook linter
	@$(BIN)/ruff format --check --quiet || { echo "not formatted: $(BIN)/ruff format"; exit 1; }
	@$(BIN)/ruff check --quiet
	@$(BIN)/mypy --no-error-summary
	@$(BIN)/lint-imports --no-cache > .import-linter.log || { sed -n "/^Broken/,$$ p" .import-linter.log; exit 1; }
	@$(BIN)/python tools/lint_notebooks.py
	@$(BIN)/python tools/docs.py --check
	@$(MAKE) words

.PHONY: words
words:
	@$(BIN)/codespell $(WORDS)

.PHONY: bench
bench: $(DEV) ## zero to verified on 3, 5 and 7 nodes; NODES="3 15" REPEAT=5 PROFILE=1 FLOOR=1; writes bench-results/
	@tools/needs.sh docker
	@$(BIN)/python -m tools.bench $(if $(NODES),--nodes $(NODES)) $(if $(REPEAT),--repeat $(REPEAT)) $(if $(PROFILE),--profile) $(if $(FLOOR),--floor)

.PHONY: drills
drills: $(DEV) ## each fault on a lab while an application works, every commit accounted for; ONLY="kill cut" SEEDS=3; writes docs/what-happens-when.md
	@tools/needs.sh root docker
	@$(BIN)/python -m tools.drills $(if $(SEEDS),--seeds $(SEEDS)) $(if $(ONLY),--only $(ONLY),--docs)

.PHONY: bench-ratio
bench-ratio: $(DEV) ## the book beside raw docker commands on 3 nodes, and whether that has changed; REPEAT=5, KEEP=1 to add it to docs/speed.json
	@tools/needs.sh root docker mmdebstrap
	@$(BIN)/python -m tools.ratio $(if $(REPEAT),--repeat $(REPEAT)) $(if $(KEEP),--keep)

.PHONY: bench-operate
bench-operate: $(DEV) ## restarts, more nodes and fewer, and the endpoint's cost, while an application works; ONLY="roll" or calm, REPEAT=5; writes bench-results/
	@tools/needs.sh root docker sysbench stress-ng
	@$(BIN)/python -m tools.operate $(if $(REPEAT),--repeat $(REPEAT)) $(if $(ONLY),--only $(ONLY))

.PHONY: bench-outage
bench-outage: $(DEV) ## seconds to serve again after a power cut of all machines, and by recover where members lost their last view; NODES=3 REPEAT=5; writes bench-results/
	@tools/needs.sh root docker
	@$(BIN)/python -m tools.outage $(if $(NODES),--nodes $(NODES)) $(if $(REPEAT),--repeat $(REPEAT))

.PHONY: bench-backup
bench-backup: $(DEV) ## what backup, trial and restore of a database take, against mariadb-backup and a copy of its files; GB=1 REPEAT=3; writes bench-results/
	@tools/needs.sh root docker restic
	@$(BIN)/python -m tools.copies $(if $(GB),--gb $(GB)) $(if $(REPEAT),--repeat $(REPEAT))

.PHONY: bench-transfers
bench-transfers: $(DEV) ## what a member needs to catch up, by SST and by IST, against mariadb-backup by hand; GB=2 TRANSACTIONS=720000 REPEAT=3; writes bench-results/
	@tools/needs.sh root docker
	@$(BIN)/python -m tools.transfers $(if $(GB),--gb $(GB)) $(if $(TRANSACTIONS),--transactions $(TRANSACTIONS)) $(if $(REPEAT),--repeat $(REPEAT))

.PHONY: bench-hosts
bench-hosts: $(DEV) ## what the runner needs to ask 10, 50 and 100 hosts, which a process plays; HOSTS="10 100" REPEAT=5; writes bench-results/
	@$(BIN)/python -m tools.many $(if $(HOSTS),--hosts $(HOSTS)) $(if $(REPEAT),--repeat $(REPEAT))

.PHONY: first-hour
first-hour: $(DEV) ## a newcomer's first hour, typed and timed; removes the images first; writes docs/first-hour.md
	@tools/needs.sh root docker
	@$(BIN)/python -m tools.first_hour

.PHONY: destroy
destroy: $(READY) ## takes the lab's cluster and machines away
	@$(BIN)/swarmbook cancel $(PARAMS) --yes

.PHONY: prune
prune: $(READY) ## removes the images that were built
	@$(BIN)/swarmbook prune

.PHONY: clean
clean: ## removes the environments, site/ and caches; clusters/ and runs/ stay
	@rm -rf .venv .venv-book .venv-docs .venv-crate .venv-pythons site test-results build dist *.egg-info .mypy_cache .pytest_cache .ruff_cache .hypothesis .import-linter.log
	@find swarmbook tests tools -name __pycache__ -type d -prune -exec rm -rf {} +

.PHONY: release
release: $(DEV) $(SITE) ## a release in dist/, tried with pipx and uvx, committed and tagged; publishes nothing; VERSION=1.2.3 SIGNING_KEY=FILE
	@tools/needs.sh ssh
	@$(BIN)/python tools/release.py $(VERSION) $(if $(SIGNING_KEY),--signing-key $(SIGNING_KEY))

# The newest of everything, by hash, for every supported Python at once; to change as little as can be: make lock UPGRADE=
UPGRADE := --upgrade
.PHONY: lock
lock: $(READY)
	@tools/lock.sh $(UPGRADE)

.PHONY: audit
audit: $(DEV) ## known vulnerabilities of what is locked, by pip-audit, which asks PyPI
	@$(BIN)/python tools/audit.py $(AUDIT)

# Only what running needs, so that a first `make run` is soon there; tests and checks add theirs.
$(READY): pyproject.toml requirements/run.txt
	@$(PYTHON) -c 'import sys; sys.exit(sys.version_info < (3, 10))' 2>/dev/null || { echo "swarmbook needs Python 3.10 or newer as $(PYTHON); another one: make PYTHON=python3.12 ..."; exit 2; }
	@$(PYTHON) -c 'import venv, ensurepip' 2>/dev/null || { echo "$(PYTHON) lacks venv: apt-get install python3-venv"; exit 2; }
	@echo "setting up .venv"
	@$(PYTHON) -m venv .venv
	@tools/install.sh $(@D) requirements/run.txt
	@$(BIN)/python $(SELF)
	@$(BIN)/python $(COMPILED)
	@touch $@

$(BOOK): pyproject.toml requirements/book.txt
	@$(PYTHON) -c 'import venv, ensurepip' 2>/dev/null || { echo "$(PYTHON) lacks venv: apt-get install python3-venv"; exit 2; }
	@echo "setting up .venv-book"
	@$(PYTHON) -m venv .venv-book
	@tools/install.sh $(@D) requirements/book.txt
	@.venv-book/bin/python $(SELF)
	@.venv-book/bin/python $(COMPILED)
	@touch $@

$(CRATE): tests/unit/ro-crate/requirements.txt
	@$(PYTHON) -m venv .venv-crate
	@tools/install.sh $(@D) tests/unit/ro-crate/requirements.txt
	@.venv-crate/bin/python $(COMPILED)
	@touch $@

$(SITE): $(READY) requirements/docs.txt
	@echo "setting up .venv-docs"
	@$(BIN)/python -m venv .venv-docs
	@.venv-docs/bin/python -c 'import sysconfig as s, pathlib; pathlib.Path(s.get_path("purelib"), "below.pth").write_text("import site; site.addsitedir(%r)\n" % s.get_path("purelib").replace(".venv-docs", ".venv"))'
	@# uv would not see the packages of .venv, and install them again.
	@tools/install.sh --pip $(@D) requirements/docs.txt
	@.venv-docs/bin/python $(COMPILED)
	@touch $@

$(DEV): $(READY) requirements/dev.txt
	@tools/install.sh $(@D) requirements/dev.txt
	@$(BIN)/python $(COMPILED)
	@touch $@
