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
    name: ${{ matrix.steps }} (${{ matrix.system }})
    runs-on: ${{ matrix.system }}
    strategy:
      fail-fast: false
      matrix:
        include:
          # This one runs without system packages, as on a newcomer's machine.
          - { system: ubuntu-latest, steps: demo test runtime }
          - { system: ubuntu-latest, steps: packages test integration browser docs }
          - { system: ubuntu-latest, steps: export }
          - { system: windows-latest, steps: portable }
          - { system: macos-latest, steps: portable }
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-python@v7
        with:
          python-version-file: .python-version
      - run: .ci/run ${{ matrix.steps }}
        shell: bash

  slow:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-python@v7
        with:
          python-version-file: .python-version
      - run: .ci/run packages slow
