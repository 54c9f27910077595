#!/bin/sh
# Installs a minimal Debian into a folder, unless that exists. Needs root.
# usage: scripts/debian-root.sh FOLDER RELEASE [PACKAGE...]
set -eu
folder=$1
release=$2
shift 2
[ ! -d "$folder" ] || exit 0
command -v mmdebstrap >/dev/null || RINGFS_SETUP_EXTRA=mmdebstrap sh "$(dirname "$0")/setup.sh"
rm -rf --one-file-system "$folder.partial"
mkdir -p "$folder.partial"
# Without a mirror of this machine, mmdebstrap takes its default.
mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | head -n 1)
unshare --mount mmdebstrap --quiet --variant=minbase --dpkgopt=force-unsafe-io ${1:+"--include=$*"} \
  "$release" "$folder.partial" $mirror </dev/null
mv "$folder.partial" "$folder"
