// Fills a folder with all that the ringfs command needs at run time, including the Node.js that
// runs this script. The archive, the Debian package and the image all have this folder.
// usage: node scripts/assemble.mjs FOLDER      in the root of a clone, after scripts/bundle.mjs
import { execFileSync, spawnSync } from 'node:child_process';
import { cpSync, existsSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { NATIVE_PACKAGES } from './native-packages.mjs';

const OWN_FILES = [
  'ringfs',
  'mount.ringfs',
  'umount.ringfs',
  'package.json',
  'LICENSE',
  'dist/cli',
  'src/protocols/http/page',
];
/** Files that no process reads: types, maps, documents, sources, and code for other platforms. */
const UNUSED = [
  /\.(map|d\.[cm]?ts|tsbuildinfo)$/,
  /\/(readme|changelog)\.md$/i,
  new RegExp(`/fuse-native/prebuilds/(?!linux-${process.arch})`),
  /\/fuse-native\/(test$|.*\/electron\.|.*\.(c|h|gyp)$)/,
  /\/fuse-shared-library-(darwin|linux-arm|linux\/example|linux\/libfuse\/include)$/,
  /\/koffi\/(doc|lib|vendor)$/,
  /\/rocksdb\/(docs|bin|dist\/index\.mjs)$/,
  /\/musl_[^/]*$|-musl$/,
];

const target = path.resolve(process.argv[2]);
const filter = (file) => !UNUSED.some((pattern) => pattern.test(file));
const copy = (from, to = from) =>
  cpSync(from, path.join(target, to), { recursive: true, dereference: true, filter });

// dist/cli contains all other packages. The gateway serves files of uplot to browsers.
const packages = new Set([...NATIVE_PACKAGES, 'uplot']);
for (const name of packages) {
  const folder = path.join('node_modules', name);
  if (!existsSync(`${folder}/package.json`)) continue;
  copy(folder);
  const { dependencies, optionalDependencies } = JSON.parse(readFileSync(`${folder}/package.json`, 'utf8'));
  for (const other of Object.keys({ ...dependencies, ...optionalDependencies })) packages.add(other);
}
for (const file of OWN_FILES) copy(file);

const node = path.join(target, 'node/bin/node');
const licence = path.resolve(process.execPath, '../../LICENSE');
copy(process.execPath, 'node/bin/node');
if (existsSync(licence)) copy(licence, 'node/LICENSE');
// Without binutils, the binary is only larger.
spawnSync('strip', [node]);
// Services run as another user, whatever the umask of the clone was.
execFileSync('chmod', ['-R', 'a+rX,go-w', target]);
// npm skips optional packages in silence.
execFileSync(node, ['-e', 'for (const name of ["rocksdb", "koffi", "snappy"]) require(name)'], {
  cwd: target,
});
