# Runs MariaDB's own Galera tests on images with Debian's newest packages. It has never run on GitHub.
name: upstream suite

on:
  # An update of MariaDB or Galera can break our code in the server without any commit.
  schedule:
    - cron: "47 5 * * 1"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  upstream:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    strategy:
      fail-fast: false
      matrix:
        options: [SERIES=11.8, SERIES=11.8 BINLOG=1, SERIES=10.11]
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version-file: .python-version
      - run: make test-upstream FRESH=1 ${{ matrix.options }}
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: ${{ matrix.options }}
          path: test-results/upstream
