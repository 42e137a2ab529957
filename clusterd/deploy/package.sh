#!/usr/bin/env bash
# Builds an archive for each OS/ARCH argument (default: every supported one), and a .deb for Linux.
# The files and their checksums go to $DIST (default: bin/dist in the checkout).
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
supported=(linux/amd64 linux/arm64 darwin/amd64 darwin/arm64 windows/amd64)
[ $# -gt 0 ] || set -- "${supported[@]}"
for target; do
  if [[ " ${supported[*]} " != *" $target "* ]]; then
    echo "unsupported target '$target'; choose from: ${supported[*]}" >&2
    exit 1
  fi
done
mkdir -p "${DIST:=$root/bin/dist}"
dist=$(cd "$DIST" && pwd)
cd "$root"
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT

export CGO_ENABLED=0
build() { go build -trimpath -buildvcs=true -ldflags=-s -o "$@"; }

build "$scratch" ./cli/clusterctl
read -r _ version _ < <("$scratch/clusterctl" --version)
if [[ $version == *-devel ]]; then
  echo "Go found no version for this source tree; build packages from a git clone" >&2
  exit 1
fi
version=${version#v}
SOURCE_DATE_EPOCH=$(git log -1 --format=%ct)
export SOURCE_DATE_EPOCH

for target; do
  os=${target%/*} arch=${target#*/}
  name=lockstep_${version}_${os}_$arch
  stage=$scratch/$name
  echo "building $name"
  mkdir -p "$stage"/{completion,monitoring}
  programs=(./cli/clusterctl)
  [ "$os" = windows ] || programs+=(./clusterd)
  GOOS=$os GOARCH=$arch build "$stage" "${programs[@]}"
  cp -R README.md docs "$stage"
  cp clusterd/metrics/{alerts.yaml,dashboard.json} "$stage/monitoring"
  for shell in bash zsh fish; do
    "$scratch/clusterctl" completion $shell >"$stage/completion/clusterctl.$shell"
  done
  tar -C "$scratch" -czf "$dist/$name.tar.gz" "$name"
  if [ "$os" = linux ]; then
    nfpm=$(.ci/tool nfpm)
    cp -R clusterd/deploy "$stage"
    (cd "$stage" && VERSION=$version ARCH=$arch "$nfpm" package --config deploy/nfpm.yaml --target "$dist/$name.deb")
  fi
done
(cd "$dist" && shasum -a 256 lockstep_"$version"_* >SHA256SUMS)
