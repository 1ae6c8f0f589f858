name: checks

on: [push, pull_request]

jobs:
  test:
    runs-on: ubuntu-latest
    strategy:
      fail-fast: false
      matrix:
        python: ["3.11", "3.12", "3.13"]
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-python@v5
        with:
          python-version: ${{ matrix.python }}
      # The README's two commands come first, to show that they need no system package.
      - run: make demo
      - run: make test
      - run: make docs
      - run: sudo apt-get update && sudo apt-get install -y strace umockdev libumockdev0 aravis-tools-cli gir1.2-aravis-0.8 python3-gi
      - name: Run the tests that were skipped without those packages
        run: make test PYTEST_ARGS="tests/camera tests/cli tests/store"
      - run: make test-integration

  runtime:
    # The wheel without any extra.
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-python@v5
        with:
          python-version: "3.12"
      - run: make test-runtime

  portable:
    runs-on: ${{ matrix.system }}
    strategy:
      fail-fast: false
      matrix:
        system: [windows-latest, macos-latest]
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-python@v5
        with:
          python-version: "3.12"
      - run: python -m pip install --constraint constraints.txt . pytest pytest-timeout hypothesis filelock
      - run: fieldcam demo --headless --clusters 1 --days 0,2
      - run: python -P -m pytest "@tests/portable.txt"

  export:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-python@v5
        with:
          python-version: "3.12"
      - run: make test-export
