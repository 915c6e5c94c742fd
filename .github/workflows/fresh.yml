# Runs .ci/fresh every night, with that day's seed.
name: fresh
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions: {}

jobs:
  fresh:
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version: "3.15"
      - uses: actions/setup-go@v6 # builds the judges
        with:
          go-version: stable
          cache: false # there is no go.sum; the built judges are cached instead
      - uses: mamba-org/setup-micromamba@v2 # installs Helm and kubectl
        with:
          init-shell: none
      - uses: actions/cache@v4
        with:
          path: ~/.cache/kschedx-oracle
          key: judges-${{ hashFiles('tests/judges/**/*.go', 'tests/judges/**/build.sh', '.ci/fresh') }}
      - run: bash .ci/fresh
        env:
          GOTOOLCHAIN: auto
