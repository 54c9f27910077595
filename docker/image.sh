#!/bin/sh
# Builds the image ringfs:local, or $RINGFS_IMAGE, from this clone. It needs only a Docker engine.
# usage: docker/image.sh [--install]
#   --install   as root on Debian, also installs and starts a missing engine (engine.sh), and makes
#               a base image if none can be pulled (base-image.sh)
set -eu
cd "$(dirname "$0")/.."
fail() { echo "$*" >&2 && exit 1; }
base=node:26-bookworm-slim
case $* in
  '') docker info >/dev/null 2>&1 || fail "no Docker engine answers: start one that this user may use, or run as root on Debian: sh $0 --install" ;;
  --install) sh docker/engine.sh ;;
  *) echo "usage: docker/image.sh [--install]" >&2 && exit 2 ;;
esac
log=$(mktemp)
trap 'rm -f "$log"' EXIT
if ! docker image inspect $base >/dev/null 2>&1 && ! docker pull -q $base >"$log" 2>&1; then
  [ $# -gt 0 ] || fail "$(cat "$log")
cannot pull $base: load it into Docker, or make an equivalent with: sh docker/base-image.sh"
  sh docker/base-image.sh $base
fi
revision=$(git rev-parse HEAD 2>/dev/null || echo unknown)
docker build -q -t "${RINGFS_IMAGE:-ringfs:local}" -f docker/Dockerfile --build-arg "REVISION=$revision" . >"$log" 2>&1 || fail "$(cat "$log")"
