#!/usr/bin/env bash
# build.sh VERSION DIR
#
# Builds the oracle against the Go module sigs.k8s.io/cluster-autoscaler VERSION (1.37.0) into DIR/oracle.
# The first build takes about 15 minutes of processor time.
#
# The module's own go.mod is the start, because its replace lines do not reach its users. The oracle imports no
# package that needs the module of the custom resources, so that is dropped. "go mod tidy" would ask for it again.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
module=sigs.k8s.io/cluster-autoscaler
version=v0.0.0-k8s.v$1
mkdir -p "$2/src"
dir=$(cd "$2" && pwd)
cd "$dir/src"
export GOTOOLCHAIN=auto
printf 'module oracle\n\ngo 1.26.0\n' >go.mod
go mod download -json "$module@$version" >download.json || {
  cat download.json >&2
  exit 1
}
field() { sed -n "s/^[[:space:]]*\"$1\": \"\(.*\)\",\{0,1\}\$/\1/p" download.json; }
cat "$(field Dir)/go.mod" >go.mod
{
  cat "$(field Dir)/go.sum"
  echo "$module $version $(field Sum)"
  echo "$module $version/go.mod $(field GoModSum)"
} >go.sum
go mod edit -module oracle -require "$module@$version" -droprequire k8s.io/autoscaler/cluster-autoscaler/apis
cp "$here"/*.go .
go build -o "$dir/oracle" .
