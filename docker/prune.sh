#!/bin/sh
# A step in the build of the image: deletes files from node_modules and dist that no process reads.
# Run it in the folder that has these two.
set -eu
cd node_modules
platform="linux-$(node -p process.arch)"
# Native binaries for other platforms, and sources of native code.
if [ -d "fuse-native/prebuilds/$platform" ]; then
  find fuse-native/prebuilds -mindepth 1 -maxdepth 1 -type d ! -name "$platform" -exec rm -rf {} +
  find fuse-native/prebuilds -name 'electron.*' -delete
  rm -rf fuse-native/build fuse-native/test
  rm -f fuse-native/*.c fuse-native/*.h fuse-native/*.gyp
fi
rm -rf koffi/doc koffi/lib koffi/vendor @koromix/*/musl_*
rm -rf rocksdb/docs rocksdb/bin rocksdb/dist/index.mjs
rm -rf fuse-shared-library-darwin fuse-shared-library-linux-arm fuse-shared-library-linux/example fuse-shared-library-linux/libfuse/include
# Type declarations, source maps, documents, and TypeScript sources in packages.
rm -rf .bin .package-lock.json .ringfs-lock
find . -type f \( -name '*.map' -o -name '*.d.ts' -o -name '*.d.mts' -o -name '*.d.cts' -o -iname '*.md' -o -name '*.tsbuildinfo' \) -delete
cd ../dist
find . -type f -name '*.map' -delete
