# Runs the README's commands, unchanged, on a hosted runner. Checked with actionlint; it has never run on GitHub.
name: quick start

on:
  push:
    branches: [main]
  pull_request:
  # New releases of Docker, Consul or Debian's packages can break a build without any commit.
  schedule:
    - cron: "17 5 * * 1"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  quick-start:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version-file: .python-version
      - run: make run
      - run: make destroy
      - run: make test
