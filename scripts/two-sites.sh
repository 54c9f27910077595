#!/bin/sh
# A mirror between two clusters, under faults. test/rig/two-sites/main.ts has the options.
set -eu
cd "$(dirname "$0")/.."
RINGFS_SETUP_EXTRA='vde-switch vde-wirefilter iproute2 iptables sqlite3 git rsync' sh scripts/setup.sh
exec sh scripts/run.sh dist/test/rig/two-sites/main.js "$@"
