#!/bin/sh
# Adds the binary of the RocksDB binding to an installation, if npm has skipped it. It runs on
# Node.js 20, but its package requires 22. npm runs this script after each installation of RingFS.
# A failure does not fail the installation, because the library needs no RocksDB.
# usage: scripts/rocksdb-binary.sh [FOLDER]      the folder of RingFS; default: that of this script
set -eu
cd "${1:-$(dirname "$0")/..}"
# In a project that depends on RingFS, the packages are in a folder above.
modules=$(node -p "module.paths.find((each) => fs.existsSync(each + '/rocksdb/package.json')) ?? ''")
[ -n "$modules" ] && [ "$(uname -s)" = Linux ] || exit 0
for found in "$modules"/@harperfast/rocksdb-js-linux-*/*.node "$modules"/rocksdb/node_modules/@harperfast/*/*.node; do
  [ ! -f "$found" ] || exit 0
done
version=$(node -p "JSON.parse(fs.readFileSync(process.argv[1])).version" "$modules/rocksdb/package.json")
# The report of Node.js names the version of glibc only if it runs on glibc.
name=@harperfast/rocksdb-js-linux-$(node -p "process.arch + (process.report.getReport().header.glibcVersionRuntime ? '-glibc' : '-musl')")
mkdir -p "$modules/@harperfast"
stage=$(mktemp -d "$modules/@harperfast/.binary-XXXXXX")
trap 'rm -rf "$stage"' EXIT
# Not `npm install`: it would change the tree that the calling npm is still building.
npm pack --global=false --dry-run=false --loglevel=error --pack-destination "$stage" "$name@$version" >/dev/null
# A clone has a lock file with the hash of the archive. An installed package has no lock file.
[ ! -f package-lock.json ] || node -e '
  const [name, version, archive] = process.argv.slice(1);
  const locked = require("./package-lock.json").packages["node_modules/" + name];
  const actual = "sha512-" + require("node:crypto").hash("sha512", fs.readFileSync(archive), "base64");
  if (locked?.version === version && locked.integrity !== actual) {
    console.error(name + " does not have the hash that package-lock.json names");
    process.exit(1);
  }' "$name" "$version" "$stage"/*.tgz
tar -xzf "$stage"/*.tgz --no-same-owner -C "$stage"
chmod -R a+rX "$stage/package"
rm -rf "${modules:?}/$name"
mv "$stage/package" "$modules/$name"
