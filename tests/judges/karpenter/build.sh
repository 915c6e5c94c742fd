#!/usr/bin/env bash
# build.sh VERSION DIR
#
# Builds the oracle against the Go module sigs.k8s.io/karpenter VERSION (1.15.0) into DIR/oracle.
# The first build takes 3-10 minutes on two cores; later ones seconds.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
version=$1
mkdir -p "$2/src"
dir=$(cd "$2" && pwd)
cp "$here"/*.go "$dir/src/"
cd "$dir/src"
export GOTOOLCHAIN=auto # Karpenter may need a newer Go: the go command downloads it
printf 'module oracle\n\ngo 1.26.0\n' >go.mod
go get "sigs.k8s.io/karpenter@v$version"
go mod tidy
go build -o "$dir/oracle" .
