# The steps are defined in .ci/run.
name: checks

on:
  push:
  pull_request:
  schedule:
    - cron: "17 3 * * 1"
  workflow_dispatch:

jobs:
  check:
    if: github.event_name != 'schedule'
    name: ${{ matrix.steps }} (${{ matrix.system }}, Python ${{ matrix.python }})
    runs-on: ${{ matrix.system }}
    strategy:
      fail-fast: false
      matrix:
        include:
          # These three run without system packages, as on a newcomer's machine. Python 3.14 gets
          # pyapriltags, and the others pupil-apriltags.
          - { system: ubuntu-latest, python: "3.11", steps: demo test }
          - { system: ubuntu-latest, python: "3.13", steps: demo test runtime }
          - { system: ubuntu-latest, python: "3.14", steps: demo test }
          - { system: ubuntu-latest, python: "3.12", steps: packages test integration browser docs }
          - { system: ubuntu-latest, python: "3.12", steps: export }
          - { system: windows-latest, python: "3.12", steps: portable }
          - { system: macos-latest, python: "3.12", steps: portable }
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-python@v5
        with:
          python-version: ${{ matrix.python }}
      - run: .ci/run ${{ matrix.steps }}
        shell: bash
        env:
          PYTHON: python

  slow:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-python@v5
        with:
          python-version: "3.12"
      - run: .ci/run packages slow
