#!/bin/sh
# Makes an image equivalent to node:26-bookworm-slim from Debian packages and the node of an npm
# package. For machines that cannot reach a registry of images.
# usage: docker/base-image.sh [TAG]
set -eu
tag=${1:-node:26-bookworm-slim}
command -v mmdebstrap >/dev/null || { echo "mmdebstrap is missing: apt-get install mmdebstrap" >&2; exit 1; }
root=$(mktemp -d)
trap 'rm -rf "$root"' EXIT
mirror=$(sed -n 's/^URIs: *//p; s/^deb \(\[[^]]*\] \)\{0,1\}\([^ ]*\) .*/\2/p' /etc/apt/sources.list.d/debian.sources /etc/apt/sources.list 2>/dev/null | head -n 1)
# Without the hook, the package usrmerge would bring all of Perl.
mmdebstrap --variant=minbase --dpkgopt=force-unsafe-io --hook-dir=/usr/share/mmdebstrap/hooks/merged-usr \
  --include=ca-certificates,libatomic1,libstdc++6 bookworm "$root/fs" "${mirror:-http://deb.debian.org/debian}" >"$root/log" 2>&1 || { tail -n 20 "$root/log" >&2; exit 1; }
rm -f "$root/fs/etc/apt/sources.list"
# mmdebstrap has copied these from this machine. Docker provides them in each container.
rm -f "$root/fs/etc/hostname" "$root/fs/etc/resolv.conf"
# The image uses the package sources and proxies of this machine. The Dockerfile removes them again.
for file in /etc/apt/sources.list /etc/apt/sources.list.d /etc/apt/apt.conf.d; do
  [ -e "$file" ] && cp -rL "$file" "$root/fs/etc/apt/" 2>/dev/null || true
done
node_bin=$(sh "$(dirname "$0")/../scripts/node-version.sh" 26)
mkdir -p "$root/fs/usr/local/bin" "$root/fs/usr/local/lib/node_modules"
cp "$node_bin" "$root/fs/usr/local/bin/node"
cp "${node_bin%/bin/node}/LICENSE" "$root/fs/usr/local"
npm_dir=$(dirname "$(dirname "$(readlink -f "$(command -v npm)")")")
cp -r "$npm_dir" "$root/fs/usr/local/lib/node_modules/npm"
ln -s ../lib/node_modules/npm/bin/npm-cli.js "$root/fs/usr/local/bin/npm"
# If a proxy has its own certificate authority, npm in the image must trust it like npm on this
# machine.
environment=""
if [ -n "${NODE_EXTRA_CA_CERTS:-}" ] && [ -f "$NODE_EXTRA_CA_CERTS" ]; then
  cp -L "$NODE_EXTRA_CA_CERTS" "$root/fs/usr/local/share/ca-certificates/local.crt"
  environment="NODE_EXTRA_CA_CERTS=/usr/local/share/ca-certificates/local.crt"
fi
tar -C "$root/fs" -c . | docker import --change 'CMD ["node"]' ${environment:+--change "ENV $environment"} - "$tag" >/dev/null
echo "made $tag"
