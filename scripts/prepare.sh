#!/bin/sh
# npm's step `prepare`: builds the command and the library, for `npm pack` and for an installation
# from a git URL or a folder. It does not check types; `npm run build` does.
set -eu
cd "$(dirname "$0")/.."
here=$(pwd -P)
is_here() { [ "$(readlink -f "$1")" = "$here" ]; }

# npm 10 runs this step in spite of the flag.
[ "${npm_config_ignore_scripts:-}" != true ] || exit 0

# For a git URL, npm first runs `npm install` in a temporary clone. That inner npm inherits --global
# (npm/cli issue 3692). So it replaces the folder of the installation by a link to the clone, which
# is deleted soon. The link must become a folder again. No other package is in that folder yet:
# npm unpacks a package with bundleDependencies before all others, and package.json has one for that.
if [ -n "${_PACOTE_NO_PREPARE_:-}" ]; then
  target=${npm_config_global_prefix:-}/lib/node_modules/ringfs
  if [ -L "$target" ] && is_here "$target"; then
    rm "$target"
    mkdir "$target"
    exit 0
  fi
fi

# `npm install` in a clone only fetches packages. scripts/setup.sh builds what it needs.
case "${npm_command:-}" in
  install | ci) if [ "${npm_config_global:-}" != true ] && is_here "${npm_config_local_prefix:-}"; then exit 0; fi ;;
esac

if [ ! -e node_modules/@typescript/native/bin/tsc ] || [ ! -e node_modules/.bin/esbuild ]; then
  npm install --prefix "$here" --global=false --location=project --dry-run=false --include=dev --ignore-scripts \
    --no-save --no-audit --no-fund --loglevel=error >&2
fi
node_modules/@typescript/native/bin/tsc -p tsconfig.library.json >&2
node scripts/bundle.mjs >&2
