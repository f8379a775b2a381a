# Targets for developers and CI. Each target installs its dependencies in .venv.
.DEFAULT_GOAL := help
.DELETE_ON_ERROR:
MAKEFLAGS += --no-print-directory

# The interpreter for the environments. tools/environment.sh has the default.
PYTHON ?=
PARAMS ?= params/lab.yaml
BIN := .venv/bin
# The commands that swarmbook suggests then include its path, because .venv is not on the user's PATH.
SWARMBOOK := SWARMBOOK_PROGRAM=$(BIN)/swarmbook $(BIN)/swarmbook
# swarmbook itself has no hash. Its build backend is in the lock file.
SELF := -m pip install -q --disable-pip-version-check --no-deps --no-build-isolation --no-index -e .
# Without the bytecode cache, every command would compile its imports again.
unexport PYTHONDONTWRITEBYTECODE
READY := .venv/.ready
DEV := .venv/.ready-dev
# JupyterLab has its own environment, because it slows the start of every kernel.
BOOK := .venv-book/.ready
# The RO-Crate validator has its own environment, because it requires a different version of rich than SoftLayer.
CRATE := .venv-crate/.ready
# The validator's JSON-LD contexts are not part of this repository: see tests/unit/ro-crate/README.md.
CRATE_CONTEXTS ?= .crate-contexts
# Sphinx has its own environment, which can also import the packages in .venv.
SITE := .venv-docs/.ready
# What codespell checks; its settings are in pyproject.toml.
WORDS := README.md CONTRIBUTING.md CHANGELOG.md docs notebooks examples tools benchmarks swarmbook tests params

.PHONY: help
help: ## list these targets
	@sed -n 's/^\([a-z-]*\):.*## \(.*\)/  make \1\t\2/p' Makefile | expand -t 24

.PHONY: run
run: $(READY) ## build and verify the cluster in params/lab.yaml, and leave it running (PARAMS=FILE)
	@$(SWARMBOOK) run $(PARAMS)

# Git runs the filter at every `git status`. Use a copy, so that checking out a branch cannot replace the filter.
# Terminals start in the project folder, because the notebooks' commands use relative paths such as params/lab.yaml.
# They are not login shells, which would reset PATH.
.PHONY: book
book: $(BOOK) ## open the notebooks in JupyterLab
	@[ ! -d .git ] || { cp tools/clean_notebook.py .git/ && git config filter.notebook.clean 'python3 "$$(git rev-parse --git-common-dir)/clean_notebook.py"'; } || true
	@book="$${SWARMBOOK_HOME:-$(CURDIR)}"; PATH="$(CURDIR)/.venv-book/bin:$$PATH" exec .venv-book/bin/jupyter lab \
		$(if $(filter 0,$(shell id -u)),--allow-root) --ServerApp.root_dir="$$book" --LabApp.default_url=/lab/tree/notebooks/00_start_here.ipynb \
		--ServerApp.terminado_settings="{'shell_command': ['/bin/sh', '-c', 'cd \"$$book\"; exec \"$${SHELL:-/bin/sh}\"']}"

.PHONY: docs
docs: $(SITE) ## build the documentation site in site/, with the results of a run (RUN=runs/lab/TIME)
	@tools/needs.sh npm
	@.venv-docs/bin/python -m tools.site $(if $(RUN),--run "$(RUN)")

.PHONY: example
example: $(READY) ## regenerate docs/example/ from a temporary lab, or from a run of notebooks 01 to 09 (RUN=runs/lab/TIME)
	@$(if $(RUN),,tools/needs.sh docker)
	@$(BIN)/python -m tools.example $(RUN)

# The number of live test files that run in parallel. On two cores, running two at once saves a third of the time.
AT_ONCE := 2
# One more test process than cores, because the main job and many other tests spend time waiting.
WORKERS = $(shell echo $$(($$(getconf _NPROCESSORS_ONLN) + 1)))
# Except in `make test` and `make test-slow`, a skipped test is a failure. tools/needs.sh installs or lists the required system programs.
PYTEST := SWARMBOOK_NO_SKIPS=1 $(BIN)/pytest

# These tests read the repository's own text, so `make check` runs them instead of `make test`.
TEXT_TESTS := $(patsubst %,tests/unit/project/test_%.py,devcontainer layers manual next_commands packaging printed_commands)

.PHONY: test
test: $(DEV) ## run the quick unit tests and build a temporary lab cluster; skips what this computer cannot run (WITH_SLOW=1 adds test-slow)
	@$(BIN)/pytest -n $(WORKERS) --dist loadfile --no-loadscope-reorder -m 'not long$(if $(WITH_SLOW),, and not slow)' $(addprefix --ignore=,$(TEXT_TESTS)) \
		tests/live/test_main_job.py tests/runbook tests/unit

.PHONY: test-slow
test-slow: $(DEV) ## run the slower unit, runbook and lab tests that make test leaves out; skips what this computer cannot run
	@$(BIN)/pytest -n $(WORKERS) --dist loadfile --no-loadscope-reorder -m 'slow and not long' $(addprefix --ignore=,$(TEXT_TESTS)) \
		tests/live/test_main_job.py tests/runbook tests/unit

.PHONY: test-programs
test-programs: ## install the optional programs that make test uses; without root, print the command
	@tools/needs.sh $$(cat tests/programs.txt)

# The agent runs only in Linux containers.
.PHONY: test-macos
test-macos: $(DEV) ## check the types for macOS, and run the runbook tests without Linux-only functions and /proc
	@$(BIN)/mypy --platform darwin --cache-dir .mypy_cache/darwin --follow-imports silent --exclude swarmbook/agent/ swarmbook
	@PYTHONPATH="$(CURDIR)/tests/macos" $(BIN)/pytest -n $(WORKERS) -m 'not long' tests/runbook

.PHONY: test-live
test-live: $(DEV) ## run the live tests of the safety-critical paths (requires root)
	@tools/needs.sh root restic rclone age ssh sshd ps docker mmdebstrap nft
	@$(PYTEST) -n $(AT_ONCE) --dist loadfile --no-loadscope-reorder -m 'not (long or systems or vm)' tests/live --ignore=tests/live/test_main_job.py --durations=20

# Beside another lab, these files overload two cores: members fail their health checks, or commands time out.
ALONE := tests/live/test_standby.py tests/live/test_standby_production.py tests/live/test_takeover.py tests/live/test_browser.py tests/live/test_scheduled_upkeep.py tests/live/test_released_production.py tests/live/test_schema_objects.py

.PHONY: test-long
test-long: $(DEV) $(BOOK) ## run the longest unit tests and the remaining live tests (several hours; requires root)
	@tools/needs.sh root restic ssh sshd ps docker mmdebstrap linux.uml mkfs.ext4 cc chromium mariadb sysbench mydumper pt-table-checksum npm rclone php javac my_print_defaults ansible-inventory age nft prometheus prometheus-alertmanager prometheus-node-exporter mariadbd mariadb-backup
	@[ -x .venv-s3/bin/minio ] || micromamba create -q -y -p "$(CURDIR)/.venv-s3" -c conda-forge seaweedfs minio-server restic=0.18
	@$(PYTEST) -n $(WORKERS) -m long tests/runbook tests/unit
	@PATH="$$PATH:$(CURDIR)/.venv-s3/bin" $(PYTEST) -n $(AT_ONCE) --dist loadfile -m long tests/live $(addprefix --ignore=,$(ALONE)) --durations=20
	@$(PYTEST) -m long $(ALONE)

.PHONY: test-systems
test-systems: $(DEV) ## build a cluster on each supported node system, and check the refusals (requires root)
	@tools/needs.sh root ssh docker mmdebstrap qemu-aarch64-static update-binfmts
	@update-binfmts --enable qemu-$(if $(filter aarch64,$(shell uname -m)),x86_64,aarch64)
	@$(PYTEST) -n $(AT_ONCE) -m systems tests/live --durations=0

.PHONY: test-vm
test-vm: $(DEV) ## test clusters on virtual machines, including reboots and a 1 GB node (requires root)
	@tools/needs.sh root ssh docker mmdebstrap mkfs.ext4 patchelf ip cc restic
	@$(PYTEST) -x tests/live/test_vm.py tests/live/test_small_vm.py --durations=0

.PHONY: test-user
test-user: $(DEV) ## test an ordinary user's setup: a proxy, the containerd image store, and a QEMU guest (requires root)
	@tools/needs.sh root docker mmdebstrap qemu-aarch64-static update-binfmts
	@update-binfmts --enable qemu-aarch64
	@$(PYTEST) tests/live/test_ordinary_user.py --durations=0

.PHONY: test-upstream
test-upstream: $(DEV) ## run MariaDB's own Galera tests on our image, and compare with the stock server (SERIES=10.11 BINLOG=1 SUBSET=1 FRESH=1 ONLY=galera.MW-402)
	@tools/needs.sh docker
	@$(BIN)/python -m tools.upstream $(if $(SERIES),--series $(SERIES)) $(if $(filter 1,$(BINLOG)),--binlog) \
		$(if $(filter 1,$(SUBSET)),--subset) $(if $(filter 1,$(FRESH)),--fresh) $(ONLY)

.PHONY: test-all
test-all: test-programs test test-slow test-macos test-live test-long test-systems test-vm test-user test-upstream ## run all tests, and each drill once
	@$(BIN)/python -m tools.drills --seeds 1

TESTS := -n $(AT_ONCE) --dist loadfile -m 'not (long or systems or vm)' tests

.PHONY: coverage
coverage: $(DEV) ## measure which lines the tests reach, also in containers; writes coverage-results/ (TESTS=ARGUMENTS)
	@$(BIN)/python -m tools.cover $(TESTS)

.PHONY: fire
fire: $(DEV) ## kill runs between and inside cells, and check each record; writes fire-results/
	@SWARMBOOK_FIRE=all $(PYTEST) tests/live/test_killed_runs.py

.PHONY: simulate
simulate: $(DEV) ## check the safety rules in 100,000 simulated fault schedules each for 3 and 5 members (SCHEDULES=N)
	@$(BIN)/python -m tools.simulator $(if $(SCHEDULES),--schedules $(SCHEDULES))

.PHONY: matrix
matrix: $(DEV) ## build labs from a sample of parameter combinations (ROWS=5 SEED=1)
	@tools/needs.sh root docker
	@$(BIN)/python tools/matrix.py $(or $(ROWS),3) $(SEED)

.PHONY: loaded
loaded: $(DEV) ## build ten 7-node labs in turn under CPU load (NODES=15 MANAGERS=5 RUNS=2 BUSY=1)
	@tools/needs.sh docker stress-ng
	@$(BIN)/python tools/loaded.py $(if $(NODES),--nodes $(NODES)) $(if $(MANAGERS),--managers $(MANAGERS)) $(if $(RUNS),--runs $(RUNS)) $(if $(BUSY),--busy $(BUSY))

.PHONY: check
check: check-lint check-text ## check formatting, lint, types, imports, shell scripts, notebooks, docs and spelling

.PHONY: check-lint
check-lint: $(DEV)
	@$(BIN)/ruff format --check --quiet || { echo "not formatted: $(BIN)/ruff format"; exit 1; }
	@$(BIN)/ruff check --quiet
	@$(BIN)/mypy --no-error-summary
	@$(BIN)/python tools/lint_notebooks.py
	@$(BIN)/python tools/docs.py --check
	@$(MAKE) check-shell words

# test_layers.py runs lint-imports.
.PHONY: check-text
check-text: $(DEV)
	@$(PYTEST) -q -m 'not long' $(TEXT_TESTS)

.PHONY: check-crate
check-crate: ## validate a run's RO-Crate metadata (CRATE_CONTEXTS=FOLDER CRATE_CONTEXTS_OPTIONAL=1)
	@if [ -f "$(CRATE_CONTEXTS)/context-1.1.jsonld" ] && [ -f "$(CRATE_CONTEXTS)/context-workflow-run.jsonld" ]; then \
		$(MAKE) -s $(DEV) $(CRATE) && CRATE_CONTEXTS="$(CRATE_CONTEXTS)" $(PYTEST) tests/unit/ro-crate/check_validator.py; \
	else \
		echo "check-crate did not run: the JSON-LD contexts are missing from $(CRATE_CONTEXTS) (see tests/unit/ro-crate/README.md)"; \
		[ "$(CRATE_CONTEXTS_OPTIONAL)" = 1 ]; \
	fi

.PHONY: check-shell
check-shell: $(DEV)
	@$(BIN)/shellcheck -x -P SCRIPTDIR .ci/run tools/*.sh swarmbook/diagnosis/*.sh $$(grep -rlIE '^#(!.*[/ ]| shellcheck shell=)(ba|da)?sh( |$$)' swarmbook/images)

.PHONY: words
words:
	@$(BIN)/codespell $(WORDS)

WHAT := build
BENCH_NEEDS = $(if $(filter hosts notebook,$(WHAT)),ssh,$(if $(filter build steps tables,$(WHAT)),,root) docker) $(NEEDS_$(WHAT))
NEEDS_steps := ssh
NEEDS_ratio := mmdebstrap
NEEDS_operate := sysbench stress-ng
NEEDS_backup := restic
NEEDS_interfaces := restic
NEEDS_size := restic
NEEDS_rounds := restic rclone
NEEDS_sizing := sysbench
NEEDS_stock := sysbench
NEEDS_defaults := sysbench
NEEDS_release := sysbench restic
NEEDS_node_off := restic
# Each of these variables becomes the option of the same name.
BENCH_OPTIONS = $(foreach each,NODES REPEAT ONLY GB SCALE TRANSACTIONS HOSTS FAULTS,$(if $($(each)),$(call option,$(each)) $($(each)))) \
	$(foreach each,PROFILE FLOOR KEEP ALTERNATE,$(if $($(each)),$(call option,$(each))))
option = --$(shell echo $(1) | tr A-Z a-z)

.PHONY: bench
bench: $(DEV) ## run a benchmark (WHAT=build, interfaces, growth, defaults, idle, operate, outage, failover, backup, maintenance, node_off, release, rounds, size, sizing, stock, transfers, plugins, definitions, schema, notebook, steps, tables, history, hosts, ratio or first_hour; see docs/performance.md)
	@tools/needs.sh $(BENCH_NEEDS)
	@$(BIN)/python -m benchmarks.$(WHAT) $(AGAINST) $(BENCH_OPTIONS)

.PHONY: drills
drills: $(DEV) ## inject each fault under load and check every commit; writes docs/failure-behaviour.md (ONLY="kill cut" SEEDS=3)
	@tools/needs.sh root docker
	@$(BIN)/python -m tools.drills $(if $(SEEDS),--seeds $(SEEDS)) $(if $(ONLY),--only $(ONLY),--docs)

.PHONY: soak
soak: $(DEV) ## run a production lab under load and random faults, and check its commits, pages and memory (MINUTES=120)
	@tools/needs.sh root docker ssh restic rclone
	@$(BIN)/python -m tools.soak $(if $(MINUTES),--minutes $(MINUTES))

.PHONY: destroy
destroy: $(READY) ## delete a lab, its machines and its data without asking; refuses other clusters (PARAMS=FILE)
	@$(BIN)/python tools/require_lab.py $(PARAMS)
	@$(SWARMBOOK) cancel $(PARAMS) --yes

.PHONY: prune
prune: $(READY) ## remove the images that swarmbook built
	@$(SWARMBOOK) prune

.PHONY: clean
clean: ## remove the virtual environments, site/ and caches; keeps clusters/ and runs/
	@rm -rf .venv .venv-book .venv-docs .venv-crate .venv-s3 .venv-mysql site test-results build dist *.egg-info .mypy_cache .pytest_cache .ruff_cache .hypothesis
	@find swarmbook tests tools benchmarks -name __pycache__ -type d -prune -exec rm -rf {} +

.PHONY: release
release: $(DEV) $(SITE) ## build, test and tag a release in dist/ without publishing it (VERSION=1.2.3 SIGNING_KEY=FILE)
	@tools/needs.sh ssh npm
	@$(BIN)/python tools/release.py $(VERSION) $(if $(SIGNING_KEY),--signing-key $(SIGNING_KEY))

# Locks the newest versions by hash. To keep the current versions: make lock UPGRADE=
UPGRADE := --upgrade
.PHONY: lock
lock: $(READY)
	@tools/lock.sh $(UPGRADE)

.PHONY: audit
audit: $(DEV) ## check the locked dependencies for known vulnerabilities with pip-audit
	@$(BIN)/python tools/audit.py $(AUDIT)

# Only the runtime dependencies, so that the first `make run` starts quickly. Tests and checks install their own.
$(READY): .python-version pyproject.toml requirements/run.txt
	@tools/environment.sh $(@D) "$(PYTHON)"
	@echo "setting up .venv"
	@tools/install.sh $(@D) requirements/run.txt
	@$(BIN)/python $(SELF)
	@touch $@

$(BOOK): .python-version pyproject.toml requirements/book.txt
	@tools/environment.sh $(@D) "$(PYTHON)"
	@echo "setting up .venv-book"
	@tools/install.sh $(@D) requirements/book.txt
	@.venv-book/bin/python $(SELF)
	@# An editable installation omits the package's data files.
	@cp swarmbook/record/swarmbook-records.json $(@D)/etc/jupyter/jupyter_server_config.d/
	@touch $@

$(CRATE): $(READY) tests/unit/ro-crate/requirements.txt
	@tools/environment.sh $(@D) $(BIN)/python
	@tools/install.sh $(@D) tests/unit/ro-crate/requirements.txt
	@touch $@

$(SITE): $(READY) requirements/docs.txt
	@echo "setting up .venv-docs"
	@tools/environment.sh $(@D) $(BIN)/python
	@.venv-docs/bin/python -c 'import sysconfig as s, pathlib; pathlib.Path(s.get_path("purelib"), "below.pth").write_text("import site; site.addsitedir(%r)\n" % s.get_path("purelib").replace(".venv-docs", ".venv"))'
	@# uv would not see the packages of .venv, and install them again.
	@tools/install.sh --pip $(@D) requirements/docs.txt
	@touch $@

$(DEV): $(READY) requirements/dev.txt
	@tools/install.sh $(@D) requirements/dev.txt
	@touch $@
