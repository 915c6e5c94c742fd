# Runs .ci/run for every pull request. Pushes to main fill the cache that pull requests read.
name: ci
on:
  pull_request:
  push:
    branches: [main]
permissions: {}
concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: true

jobs:
  ci:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version: "3.11"
      - uses: actions/setup-go@v6 # builds the judges
        with:
          go-version: stable
          cache: false # there is no go.sum; the built judges are cached instead
      - uses: mamba-org/setup-micromamba@v2 # installs kubectl, Helm and the newest Python
        with:
          init-shell: none
      - uses: actions/cache@v4
        with:
          path: ~/.cache/kschedx-oracle
          key: judges-${{ hashFiles('tests/judges/**/*.go', 'tests/judges/**/build.sh', '.ci/run') }}
      - run: sudo apt-get -qq update && sudo apt-get -qq install -y --no-install-recommends zsh fish
      - run: bash .ci/run
        env:
          GOTOOLCHAIN: auto
