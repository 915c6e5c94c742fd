# A GitHub workflow that takes a snapshot every night, and checks each pull request against it.
# Replace YOUR-ORG and COMMIT as ci.md says. Add a step that writes the kubeconfig, which depends on
# your cluster. Annotations refer to new.yaml; if your repository contains plain manifests, check
# those files instead.
name: scheduling
on:
  pull_request:
    paths: ["chart/**"]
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
        with: {python-version: "3.13"}
      - uses: actions/checkout@v5
        with: {repository: YOUR-ORG/kschedx, ref: COMMIT, path: kschedx}
      - run: |
          pip install --require-hashes -r kschedx/requirements.txt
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
        with: {fetch-depth: 0}
      - name: The newest snapshot
        run: |
          run=$(gh run list --workflow scheduling --event schedule --status success --limit 1 \
                --json databaseId --jq '.[0].databaseId')
          gh run download "$run" --name cluster
        env:
          GH_TOKEN: ${{ github.token }}
      - name: Manifests before and after
        run: |
          helm template shop ./chart --namespace shop --is-upgrade > new.yaml
          git worktree add ../old "origin/${{ github.base_ref }}"
          helm template shop ../old/chart --namespace shop > old.yaml
      - uses: YOUR-ORG/kschedx@COMMIT
        with:
          manifests: new.yaml
          base: old.yaml
          snapshot: cluster.json
          namespace: shop
          sarif: kschedx.sarif
      - uses: github/codeql-action/upload-sarif@v4
        if: always() && hashFiles('kschedx.sarif') != ''
        with: {sarif_file: kschedx.sarif}
