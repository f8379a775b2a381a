# Runs the linters of `make check` before each commit, using its .venv. See CONTRIBUTING.md.
repos:
  - repo: local
    hooks:
      - id: ruff-format
        name: formatter (ruff format)
        entry: .venv/bin/ruff format --check --quiet
        language: system
        types: [python]
        pass_filenames: false
      - id: ruff-check
        name: linter (ruff check)
        entry: .venv/bin/ruff check --quiet
        language: system
        types: [python]
        pass_filenames: false
      - id: mypy
        name: types (mypy)
        entry: .venv/bin/mypy --no-error-summary
        language: system
        types: [python]
        pass_filenames: false
      - id: import-contracts
        name: import contracts (lint-imports)
        entry: .venv/bin/lint-imports --no-cache
        language: system
        types: [python]
        pass_filenames: false
      - id: notebooks
        name: notebook linter
        entry: .venv/bin/python tools/lint_notebooks.py
        language: system
        pass_filenames: false
      - id: docs
        name: generated pages and links (tools/docs.py)
        entry: .venv/bin/python tools/docs.py --check
        language: system
        pass_filenames: false
      - id: shell
        name: shell scripts (ShellCheck)
        entry: make check-shell
        language: system
        pass_filenames: false
      - id: words
        name: words (codespell)
        entry: make words
        language: system
        pass_filenames: false
