# Runs each part of .ci/run as a job, for every pull request and every push to main.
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
    strategy:
      fail-fast: false
      matrix:
        part: [lint, test, rest, live-1, live-2, live-3]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version: "3.15"
      - uses: mamba-org/setup-micromamba@v2 # installs kubectl and the control plane
        with:
          init-shell: none
      - run: sudo apt-get -qq update && sudo apt-get -qq install -y --no-install-recommends zsh fish
      - run: bash .ci/run ${{ matrix.part }}
