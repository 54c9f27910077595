#!/bin/sh
# Sets up a fresh Debian machine with Node.js: installs Debian and npm packages, and builds the ringfs
# command.
set -eu
cd "$(dirname "$0")/.."

say() { printf 'setup: %s\n' "$*" >&2; }

major=$(node -p 'process.versions.node.split(".")[0]' 2>/dev/null || echo 0)
if [ "$major" -lt 20 ]; then
  say "Node.js 20, 22, 24 or 26 is needed (found: $(node --version 2>/dev/null || echo none)); see https://nodejs.org"
  exit 1
fi

updated=false
install_packages() {
  [ $# -gt 0 ] || return 0
  say "installing Debian packages: $*"
  log=$({ $updated || apt-get update && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends "$@"; } 2>&1) || {
    printf '%s\n' "$log" >&2
    say "apt-get failed; install these packages and try again: $*"
    return 1
  }
  updated=true
}

# mount(8) is in the package mount, and fusermount3 in fuse3. Only the driver fuse-native needs
# libfuse2, so an ordinary user is not asked for it.
wanted=""
extra=""
if [ "$(uname -s)" = Linux ]; then
  [ "$(id -u)" != 0 ] || ldconfig -p 2>/dev/null | grep -q 'libfuse\.so\.2' || [ -e /usr/lib/x86_64-linux-gnu/libfuse.so.2 ] || [ -e /lib/x86_64-linux-gnu/libfuse.so.2 ] || wanted="$wanted libfuse2"
  command -v fusermount >/dev/null 2>&1 || command -v fusermount3 >/dev/null 2>&1 || wanted="$wanted fuse3"
  command -v mount >/dev/null 2>&1 || wanted="$wanted mount"
  extra=${RINGFS_SETUP_EXTRA:-}
fi
missing=$(echo $wanted $extra)
if [ -n "$missing" ] && { [ "$(id -u)" != 0 ] || ! command -v apt-get >/dev/null 2>&1; }; then
  say "these packages are missing; install them as root: apt-get install $missing"
  exit 1
fi
case " $extra " in *' postgresql '*)
  # Debian would otherwise start a database server of its own.
  mkdir -p /etc/postgresql-common/createcluster.d
  echo 'create_main_cluster = false' >/etc/postgresql-common/createcluster.d/ringfs-tests.conf ;;
esac
case " $extra " in *' slapd '*)
  # Without a configuration, Debian starts no LDAP server of its own.
  echo 'slapd slapd/no_configuration boolean true' | debconf-set-selections ;;
esac
install_packages $wanted
# npm needs none of the extra packages, so they are installed beside it. If npm fails, the script
# still waits for apt-get, whose lock would refuse the next attempt.
install_packages $extra &
extras=$!
trap wait EXIT

lock=$(cksum <package-lock.json)
if [ ! -d node_modules ] || [ "$(cat node_modules/.ringfs-lock 2>/dev/null)" != "$lock" ]; then
  say 'installing npm packages'
  # Not `npm ci`: it refuses a lock file without the optional packages for other platforms, which
  # some registry mirrors lack.
  npm install --no-save --no-audit --no-fund --loglevel=error >&2
  printf '%s\n' "$lock" >node_modules/.ringfs-lock
fi
sh scripts/rocksdb-binary.sh .

say 'building'
node scripts/bundle.mjs >&2
wait "$extras"
