#!/bin/bash
# Makes FOLDER/disk. Its folder `upper` has copies of the host's files that the guest uses most.
# 9p reads a program page by page at each start, which takes a minute for Node.js under emulation.
# usage: disk.sh FOLDER
set -eu -o pipefail
content=$1/content
mapfile -t programs < <(type -P node python3 sh bash mount umount git /usr/lib/postgresql/*/bin/{postgres,psql})

mkdir -p -m 755 "$content"/{upper,work}
mkdir -m 1777 "$content/scratch"
{
  printf '%s\n' "${programs[@]}" /etc/ld.so.cache /usr/lib/python3.* dist/cli dist/test/posix node_modules/{koffi,@koromix}
  find node_modules/{@harperfast,@napi-rs} -name '*.node'
  ldd "${programs[@]}" | grep -oP '/\S+(?= \(0x)'
} | xargs -d '\n' realpath | sort -u | xargs -d '\n' env -C / cp -a --parents -t "$content/upper"
mkfs.ext4 -q -d "$content" "$1/disk" 4G >/dev/null
rm -r "$content"
