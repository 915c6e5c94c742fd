#!/usr/bin/env bash
# fuzz.sh [COUNT] [SEED] [OPTION...]
#
# Draws COUNT fresh cases (300), and compares what `why` says with the real Cluster Autoscaler. SEED is today's
# date unless given. Exit status 1 if a run of the real one contradicts an answer, or more than 6 % are left open.
# The options are those of `python -m tests.judges.cluster_autoscaler`.
#
#   KSCHEDX_ORACLE_DIR   where oracles are kept, cluster-autoscaler-VERSION/oracle (~/.cache/kschedx-oracle)
set -euo pipefail
cd "$(dirname "$0")/../../.."
version=1.37.0
python=.venv/bin/python
[[ -x $python ]] || python=python3
home=${KSCHEDX_ORACLE_DIR:-$HOME/.cache/kschedx-oracle}/cluster-autoscaler-$version

bash tests/judges/build.sh cluster_autoscaler "$version" "$home" || {
  status=$?
  [[ $status == 3 ]] || exit "$status"
  echo "fuzz: skipped, there is no Go to build the real Cluster Autoscaler with"
  exit 0
}
exec "$python" -m tests.judges.cluster_autoscaler "$home/oracle" "${1:-300}" "${2:-$(date +%F)}" "${@:3}"
