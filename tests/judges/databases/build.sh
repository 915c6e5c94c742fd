#!/usr/bin/env bash
# build.sh zalando|cloudnative-pg|rabbitmq|eck DIR
#
# Builds the whole operator, unchanged, into DIR/NAME/manager. DIR/NAME/module links to its sources, which have its manifests.
# The versions are those of ../operators/build.sh, whose Go module and build cache it shares.
set -euo pipefail
home=$2/$1
bash "$(dirname "$0")/../build.sh" operators "$1" "$home"
[[ $home/manager -nt $home/oracle && -d $home/module ]] && exit
cd "$home/src"
export GOTOOLCHAIN=auto CGO_ENABLED=0
module=$(go list -m)
module=${module%/oracle}
ln -sfn "$(go list -m -f '{{.Dir}}' "$module")" "$home/module"
options=(-gcflags='all=-N -l -dwarf=false' -ldflags='-s -w' -o "$home/manager")
case $1 in
zalando) go build -C "$home/module/" "${options[@]}" ./cmd ;; # it needs its own, older client-go
cloudnative-pg) go build -mod=mod "${options[@]}" "$module/cmd/manager" ;;
rabbitmq) go build -mod=mod "${options[@]}" "$module" ;;
eck) go build -mod=mod "${options[@]}" "$module/cmd" ;;
esac
