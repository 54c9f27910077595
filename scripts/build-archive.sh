#!/bin/sh
# Builds a tar archive that runs without Node.js and npm, for the architecture of this machine.
# usage: scripts/build-archive.sh [FOLDER]      prints the path of the archive; default folder: dist
set -eu
cd "$(dirname "$0")/.."
mkdir -p "${1:-dist}"
target=$(cd "${1:-dist}" && pwd)
name=$(node -p "'ringfs-' + require('./package.json').version + '-linux-' + process.arch")
stage=$(mktemp -d)
trap 'rm -rf "$stage" "$target/$name.partial"' EXIT
trap 'exit 1' INT TERM
sh scripts/build-folder.sh "$stage/$name"
tar -C "$stage" --owner=0 --group=0 --sort=name -czf "$target/$name.partial" "$name"
cd "$target"
mv "$name.partial" "$name.tar.gz"
sha256sum "$name.tar.gz" >"$name.tar.gz.sha256"
echo "$target/$name.tar.gz"
