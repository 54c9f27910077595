#!/bin/sh
# Adds the binary of the RocksDB binding to an installation, if npm has skipped it. It runs on
# Node.js 20, but its package requires 22.
# usage: scripts/rocksdb-binary.sh FOLDER [NPM-FLAG...]      the folder has node_modules
set -eu
cd "$1"
shift
if ls -d node_modules/@harperfast/rocksdb-js-* >/dev/null 2>&1; then exit 0; fi
version=$(node -p "JSON.parse(fs.readFileSync('node_modules/rocksdb/package.json')).version")
# The report of Node.js names the version of glibc only if it runs on glibc.
libc=$(node -p "process.report.getReport().header.glibcVersionRuntime ? 'glibc' : 'musl'")
npm install --no-save --no-audit --no-fund --loglevel=error "$@" \
  "@harperfast/rocksdb-js-linux-$(node -p process.arch)-$libc@$version" >&2
