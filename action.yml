name: kschedx check
description: Check Kubernetes manifests, kustomizations and charts before you apply them, with or without a cluster snapshot.
branding:
  icon: check-square
  color: blue
inputs:
  manifests:
    description: Files, folders and patterns such as deploy/*.yaml, separated by spaces or line breaks.
    required: true
  snapshot:
    description: The cluster snapshot, written by kschedx snapshot. Required, unless no-cluster is true.
    required: false
  no-cluster:
    description: Set it to true to check without a snapshot. A cluster is assumed that has all that the manifests ask for.
    default: "false"
  nodes:
    description: With no-cluster, the number of nodes. If it is empty, 3 are assumed.
    default: ""
  base-ref:
    description: The git revision that is deployed. Only what has changed since is checked.
    default: ""
  base:
    description: In place of base-ref, the rendered manifests before the change.
    default: ""
  namespace:
    description: The namespace of objects that do not state one.
    default: ""
  sarif:
    description: Also write a SARIF report to this file, if the check can run.
    default: ""
  config:
    description: >-
      The settings file. If it is empty, .kschedx.yaml is read with base-ref, and ignored without it. With base-ref, a milder
      setting of a pull request counts once it is in the base.
    default: ""
  page:
    description: >-
      The name of the artifact that holds the report as a page for a browser. If the name is taken, a number is added. If it is
      empty, no page is attached.
    default: kschedx-check
  fail-on:
    description: The values of --fail-on, such as warning or risk, separated by spaces or line breaks. If it is empty, the settings decide. By default, errors fail, and so does a change that is Stuck or Unsafe.
    default: ""
  accept:
    description: The values of --accept, such as data-loss=PersistentVolumeClaim/shop/old or removed=Deployment/shop/old, separated by spaces or line breaks.
    default: ""
  args:
    description: More options for kschedx check, such as --node-loss.
    default: ""
runs:
  using: composite
  steps:
    - uses: actions/setup-python@v6
      id: python
      with:
        python-version: "3.15"
        update-environment: false # the caller's later steps keep their Python
    - run: |
        venv="$RUNNER_TEMP/kschedx-venv"
        "$PYTHON" -I -m venv --clear "$venv"
        "$venv/bin/python" -I -m pip install --quiet --require-hashes --no-deps -r "$KSCHEDX/requirements.txt"
        "$venv/bin/python" -I -m pip install --quiet --no-deps --no-build-isolation "$KSCHEDX"
        # Later steps may run kschedx, so it is on their PATH, but nothing else is.
        mkdir -p "$venv/commands"
        ln -s "$venv/bin/kschedx" "$venv/bin/kubectl-schedx" "$venv/commands"
        echo "$venv/commands" >> "$GITHUB_PATH"
      shell: bash
      env:
        KSCHEDX: ${{ github.action_path }}
        PYTHON: ${{ steps.python.outputs.python-path }}
    - id: check
      run: |
        # Names of files may come from a pull request: only ARGS can hold options.
        shopt -s globstar
        expand() { # into the array paths; a pattern that matches nothing stays, and is an error
          local word words IFS=$' \t\n'
          read -r -d "" -a words <<< "$1" || true
          paths=() IFS=
          for word in "${words[@]}"; do
            # shellcheck disable=SC2206
            if [ -e "$word" ]; then paths+=("$word"); else paths+=($word); fi
          done
        }
        read -r -d "" -a options <<< "$ARGS" || true
        read -r -d "" -a values <<< "$FAIL_ON" || true
        for value in "${values[@]}"; do options+=("--fail-on=$value"); done
        read -r -d "" -a values <<< "$ACCEPT" || true
        for value in "${values[@]}"; do options+=("--accept=$value"); done
        if [ "$NO_CLUSTER" = true ]; then options+=(--no-cluster); fi
        if [ -n "$NODES" ]; then options+=("--nodes=$NODES"); fi
        if [ -n "$SNAPSHOT" ]; then
          options+=("--filename=$SNAPSHOT")
        elif [ "$NO_CLUSTER" != true ]; then
          echo "::error::Set the input snapshot, or set no-cluster to true."
          exit 2
        fi
        if [ -n "$BASE_REF" ]; then options+=("--base-ref=$BASE_REF"); fi
        expand "$BASE"
        for old in "${paths[@]}"; do options+=("--base=$old"); done
        if [ -n "$NAMESPACE" ]; then options+=("--namespace=$NAMESPACE"); fi
        if [ -n "$CONFIG" ]; then
          options+=("--config=$CONFIG")
        elif [ -z "$BASE_REF" ]; then # only the base shows which settings a pull request has changed
          options+=(--no-config)
        fi
        expand "$MANIFESTS"
        check() { kschedx check "${options[@]}" "$@" -- "${paths[@]}"; }
        save() { # a check that cannot run leaves no file
          check -o "$1" > "$2" || true
          [ -s "$2" ] || rm -f -- "$2"
        }
        if [ -n "$SARIF" ]; then save sarif "$SARIF"; fi
        check -o markdown >> "$GITHUB_STEP_SUMMARY" || true
        if [ -n "$PAGE" ]; then save html "$RUNNER_TEMP/kschedx-check.html"; fi
        echo "suffix=$RANDOM$RANDOM" >> "$GITHUB_OUTPUT"
        check -o github
      shell: bash
      env:
        ACCEPT: ${{ inputs.accept }}
        ARGS: ${{ inputs.args }}
        FAIL_ON: ${{ inputs.fail-on }}
        MANIFESTS: ${{ inputs.manifests }}
        BASE: ${{ inputs.base }}
        BASE_REF: ${{ inputs.base-ref }}
        CONFIG: ${{ inputs.config }}
        NAMESPACE: ${{ inputs.namespace }}
        NO_CLUSTER: ${{ inputs.no-cluster }}
        NODES: ${{ inputs.nodes }}
        SNAPSHOT: ${{ inputs.snapshot }}
        SARIF: ${{ inputs.sarif }}
        PAGE: ${{ inputs.page }}
    # An upload never fails the check: GitHub Enterprise Server does not support it.
    - uses: actions/upload-artifact@v6
      id: page
      if: always() && inputs.page != ''
      continue-on-error: true
      with:
        name: ${{ inputs.page }}
        path: ${{ runner.temp }}/kschedx-check.html
        if-no-files-found: ignore
    # A run can have only one artifact of a name, but a matrix uses this action several times.
    - uses: actions/upload-artifact@v6
      if: always() && steps.page.outcome == 'failure'
      continue-on-error: true
      with:
        name: ${{ inputs.page }}-${{ steps.check.outputs.suffix }}
        path: ${{ runner.temp }}/kschedx-check.html
        if-no-files-found: ignore
