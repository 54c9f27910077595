#!/bin/sh
# Prints the path of Garage, an S3 store for the tests: the one on the PATH, or else that of
# conda-forge, which is cached in node_modules/.cache. Prints nothing without micromamba.
set -eu
cd "$(dirname "$0")/.."
command -v garage && exit
command -v micromamba >/dev/null || exit 0
folder="$PWD/node_modules/.cache/garage"
mkdir -p "$PWD/node_modules/.cache"
flock "$folder.lock" sh -c '[ -x "$1/bin/garage" ] || micromamba create -q -y -p "$1" -c conda-forge garage >&2' sh "$folder"
echo "$folder/bin/garage"
