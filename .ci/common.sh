# What .ci/run and .ci/fresh share. They source it.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

# Hundreds of tests start the command anew: compile it only once.
unset PYTHONDONTWRITEBYTECODE

programs="${KSCHEDX_PROGRAMS_DIR:-$HOME/.cache/kschedx-programs}"

step() { printf '\n== [%d min] %s\n' "$((SECONDS / 60))" "$*"; }

# retry COMMAND...: a download may fail for a moment.
retry() { "$@" || { sleep 10 && "$@"; } || { sleep 30 && "$@"; }; }

# conda_forge NAME PACKAGE...: installs the packages into $programs/NAME, once. Fails if it cannot.
conda_forge() {
  [ -d "$programs/$1/bin" ] && return
  command -v micromamba >/dev/null || {
    echo "micromamba is not installed, and is needed to install ${*:2}." >&2
    return 1
  }
  retry micromamba create --yes --quiet --prefix "$programs/$1" --channel conda-forge "${@:2}" >&2
}

# debian PROGRAM...: installs those that are missing, if it may. Fails if one is still missing.
debian() {
  local missing program
  missing="$(for program in "$@"; do command -v "$program" >/dev/null || echo "$program"; done)"
  if [ -n "$missing" ] && [ "$(id -u)" = 0 ] && command -v apt-get >/dev/null; then
    retry apt-get -qq update
    retry apt-get -qq install -y --no-install-recommends $missing >/dev/null
  fi
  for program in "$@"; do
    command -v "$program" || {
      echo "$program is not installed. Install it, and run this again." >&2
      return 1
    }
  done
}
