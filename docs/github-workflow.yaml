# A GitHub workflow that takes a snapshot every night, and checks each pull request against it.
# Replace YOUR-ORG and COMMIT as ci.md says. Add a step that writes the kubeconfig, which depends on
# your cluster.
name: scheduling
on:
  pull_request:
  schedule:
    - cron: "17 2 * * *"
permissions:
  contents: read
jobs:
  snapshot:
    if: github.event_name == 'schedule'
    runs-on: ubuntu-latest
    steps:
      - uses: actions/setup-python@v6
        with: {python-version: "3.15"}
      - uses: actions/checkout@v5
        with: {repository: YOUR-ORG/kschedx, ref: COMMIT, path: kschedx}
      - run: |
          pip install --require-hashes --no-deps -r kschedx/requirements.txt
          pip install --no-deps --no-build-isolation ./kschedx
      - run: kschedx snapshot cluster.json
        env:
          KUBECONFIG: ${{ runner.temp }}/kubeconfig
      - uses: actions/upload-artifact@v5
        with: {name: cluster, path: cluster.json, retention-days: 7}
  check:
    if: github.event_name == 'pull_request'
    runs-on: ubuntu-latest
    permissions:
      contents: read
      actions: read
      security-events: write
    steps:
      - uses: actions/checkout@v5
        with: {fetch-depth: 2}
      - name: The newest snapshot
        run: |
          run=$(gh run list --workflow scheduling --event schedule --status success --limit 1 \
                --json databaseId --jq '.[0].databaseId')
          gh run download "$run" --name cluster --dir "$RUNNER_TEMP"
        env:
          GH_TOKEN: ${{ github.token }}
      - uses: YOUR-ORG/kschedx@COMMIT
        with:
          manifests: clusters/prod
          base-ref: HEAD^
          snapshot: ${{ runner.temp }}/cluster.json
          sarif: kschedx.sarif
      - uses: github/codeql-action/upload-sarif@v4
        if: always() && hashFiles('kschedx.sarif') != ''
        with: {sarif_file: kschedx.sarif}
