#!/usr/bin/env bash
# run.sh [VERSION] [PYTEST ARGUMENTS]
#
# The tests against a real control plane on 127.0.0.1: etcd, API server, controllers, scheduler of
# VERSION (1.35.4), built from their Go modules on the first run, which takes some minutes.
#
#   KSCHEDX_ORACLE_DIR      where they are kept, VERSION/ (~/.cache/kschedx-oracle)
#   KSCHEDX_CONTROL_PLANE   a folder that holds them already
#   KSCHEDX_LIVE_CLUSTERS   how many generated clusters are compared (120)
#   PYTHON                  the interpreter (.venv/bin/python)
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
version=1.35.4
if [[ ${1:-} =~ ^1\.[0-9]+\.[0-9]+$ ]]; then
  version=$1
  shift
fi
python=${PYTHON:-.venv/bin/python}
home=${KSCHEDX_CONTROL_PLANE:-${KSCHEDX_ORACLE_DIR:-$HOME/.cache/kschedx-oracle}/$version}

if [[ -z ${KSCHEDX_CONTROL_PLANE:-} ]]; then
  bash tests/judges/build.sh kube_scheduler "$version" "$home" --control-plane || {
    status=$?
    [[ $status == 3 ]] || exit "$status"
    echo 'live tests: SKIPPED, there is no Go to build a control plane with'
    exit 0
  }
fi

# The limit only ends a test that hangs. A busy machine can take twice the usual time.
KSCHEDX_CONTROL_PLANE=$home exec timeout 3000 "$python" -m pytest -q tests/live "$@"
