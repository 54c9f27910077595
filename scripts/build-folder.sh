#!/bin/sh
# Builds this clone, and fills a folder with the command and its Node.js (see assemble.mjs).
# usage: scripts/build-folder.sh ABSOLUTE_FOLDER
# RINGFS_NODE names the binary of an official Node.js. Default: the newest 24, from the npm registry.
# Node.js 26 needs libatomic, which a minimal system lacks, and the archive must run on such a system.
set -eu
cd "$(dirname "$0")/.."
sh scripts/setup.sh
node=${RINGFS_NODE:-$(sh scripts/node-version.sh 24)}
# `ringfs init` makes its units from these. The image has no use for them.
mkdir -p "$1/packaging"
cp -r packaging/systemd "$1/packaging"
exec "$node" scripts/assemble.mjs "$1"
