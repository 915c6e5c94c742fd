#!/bin/bash
# build.sh OPERATOR DIR
#
# Builds the oracle of one operator (cloudnative-pg, zalando, rabbitmq, prometheus, eck or kuberay) into DIR/oracle, and copies its
# CRDs to DIR/crds.yaml. All six are required each time, so that they share one version of Kubernetes' libraries and Go's build cache.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
operator=$1
# Each row has the name, the module, its version, and the files with its CRDs.
operators='
cloudnative-pg github.com/cloudnative-pg/cloudnative-pg v1.30.2 config/crd/bases/*_clusters.yaml
zalando github.com/zalando/postgres-operator v1.14.0 manifests/postgresql.crd.yaml
rabbitmq github.com/rabbitmq/cluster-operator/v2 v2.16.0 config/crd/bases/*.yaml
prometheus github.com/prometheus-operator/prometheus-operator v0.95.2 example/prometheus-operator-crd/*_@(prometheuses|alertmanagers).yaml
eck github.com/elastic/cloud-on-k8s/v3 v3.5.0 config/crds/v1/all-crds.yaml
kuberay github.com/ray-project/kuberay/ray-operator v1.8.0 config/crd/bases/*_rayclusters.yaml'
read -r _ module version crds < <(grep "^$operator " <<<"$operators")
mkdir -p "$2/src"
dir=$(cd "$2" && pwd)
cd "$dir/src"
cp "$here"/*.go .
mkdir -p program
cp main.go "$operator.go" program
export GOTOOLCHAIN=auto CGO_ENABLED=0
# Only a module below the operator's own path may import its internal packages.
printf 'module %s/oracle\n\ngo 1.26.10\n\n' "$module" >go.mod
awk 'NF { print "require", $2, $3 }' <<<"$operators" >>go.mod
# Without optimization, the build takes much less time.
go build -mod=mod -gcflags='all=-N -l -dwarf=false' -ldflags='-s -w' -o "$dir/oracle" ./program
shopt -s extglob
for file in "$(go list -m -f '{{.Dir}}' "$module")"/$crds; do
  printf -- '---\n%s\n' "$(<"$file")"
done >"$dir/crds.yaml"
ls -l "$dir/oracle"
