#!/usr/bin/env bash
# fuzz.sh [COUNT] [SEED]
#
# Draws COUNT fresh cases (200) over all families, asks the real Karpenter and the replay for their
# decisions, and compares them strictly. SEED is today's date unless given. Exit status 1 when
# anything differs: the failing cases are named and their files stay where they are. COUNT 0 only
# builds Karpenter.
#
#   KSCHEDX_ORACLE_DIR   where oracles are kept, karpenter-VERSION/oracle (~/.cache/kschedx-oracle)
set -euo pipefail
cd "$(dirname "$0")/../../.."
version=1.15.0
count=${1:-200}
seed=${2:-$(date +%F)}
if [[ ! $count =~ ^[0-9]+$ ]]; then
  echo "usage: fuzz.sh [COUNT] [SEED]" >&2
  exit 2
fi
python=.venv/bin/python
[[ -x $python ]] || python=python3
home=${KSCHEDX_ORACLE_DIR:-$HOME/.cache/kschedx-oracle}/karpenter-$version
export oracle=$home/oracle

bash tests/judges/build.sh karpenter "$version" "$home" || {
  status=$?
  [[ $status == 3 ]] || exit "$status"
  echo "fuzz: skipped, there is no Go to build the real Karpenter with"
  exit 0
}
[[ $count != 0 ]] || exit 0

work=$(mktemp -d "${TMPDIR:-/tmp}/kschedx-karpenter.XXXXXX")
"$python" -m tests.judges.karpenter.generate "$seed" "$count" >"$work/cases.jsonl"
export GOGC=1000 # a quarter less CPU time
cores=$(getconf _NPROCESSORS_ONLN)
# shellcheck disable=SC2016 # the inner shells expand these
split -n "r/$cores" --filter='"$oracle" >"$FILE"' "$work/cases.jsonl" "$work/part." || true
cat "$work"/part.?? >"$work/want.jsonl"
rm "$work"/part.??
if [[ $(wc -l <"$work/want.jsonl") != "$count" ]]; then
  echo "fuzz: the real Karpenter stopped before its last case, see $work" >&2
  exit 1
fi
# A case without a verdict is a difference.
"$python" -m tests.conformance.karpenter <"$work/cases.jsonl" >"$work/got.jsonl" || true

status=0
"$python" -m tests.judges.karpenter.compare "$work"/{want,got}.jsonl >"$work/report.txt" || status=$?
summary="$(tail -1 "$work/report.txt") (seed $seed, Karpenter $version"
refused=$(grep -c '"error":' "$work/want.jsonl" || true)
[[ $refused == 0 ]] || summary+=", $refused it refused to judge"
if [[ $status == 0 ]]; then
  rm -r "$work"
else
  head -60 "$work/report.txt"
  echo "fuzz: these differ: $(sed -n 's/^--- //p' "$work/report.txt" | paste -sd ' ')"
  echo "fuzz: cases, verdicts and the whole report are in $work"
fi
echo "fuzz: $summary)"
exit "$status"
