#!/usr/bin/env bash
# build.sh FOLDER VERSION HOME [--control-plane]
#
# Builds the real program that the sources in tests/judges/FOLDER make a judge of into HOME, unless it is
# there already. Several may ask for it at the same time. Exit status 3 if there is no Go.
set -euo pipefail
cd "$(dirname "$0")"
sources=$1
version=$2
home=$3
more=${4:-}
mkdir -p "$home"
exec 9>"$home/lock"
flock 9

built() { # of the sources as they are now
  local name source
  local wanted=(oracle)
  [[ -z $more ]] || wanted+=(etcd kube-apiserver kube-controller-manager kube-scheduler)
  for name in "${wanted[@]}"; do
    [[ -x $home/$name ]] || return 1
  done
  for source in "$sources"/*.go; do
    cmp -s "$source" "$home/src/${source##*/}" || return 1
  done
}

if ! built; then
  command -v go >/dev/null || exit 3
  echo "judge: building the $sources of $version in $home (minutes, once)" >&2
  # shellcheck disable=SC2086 # no fourth argument rather than an empty one
  if ! bash "$sources/build.sh" "$version" "$home" $more >"$home/build.log" 2>&1 9>&-; then
    tail -20 "$home/build.log" >&2
    echo "judge: $version could not be built, see $home/build.log" >&2
    exit 1
  fi
fi
