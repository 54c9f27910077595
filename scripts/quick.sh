#!/bin/sh
# npm run quick: the linters, the tests without processes, and one real cluster with a mount.
set -u
cd "$(dirname "$0")/.."
. scripts/stages.sh

linters
# The migration is the slowest unit test, and few changes reach it.
export EXCEPT=/migrate/
tests unit contract model integration/up.test.js
finish
