import { createHash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, realpathSync, statSync } from 'node:fs';
import path from 'node:path';
import { isWithin } from '../base/is-within.ts';
import { packageFolder, readManifest } from '../daemon/package-manifest.ts';
import { ifReadable } from '../io/os/if-readable.ts';
import { CliError } from '../text/cli-error.ts';
import { hiddenFolderOf, PACKAGE_COMMAND, PACKAGE_FOLDER, PROGRAMS } from './layout.ts';

/** The program that runs this command, and where services are to find it. */
export interface Installation {
  readonly source: string;
  /** Differs from `source` if the program must be copied. */
  readonly folder: string;
  /** The Debian package brings its own links and units. */
  readonly isPackage: boolean;
  /** PATH for the units, if systemd's own would not lead to this Node.js. */
  readonly searchPath: string | undefined;
  /** The files of packaging/systemd, by their names. */
  readonly units: Readonly<Record<string, string>>;
}

/** The PATH that systemd gives to services. */
const SYSTEM_PATH = ['/usr/local/sbin', '/usr/local/bin', '/usr/sbin', '/usr/bin', '/sbin', '/bin'];
const OTHERS_MAY_ENTER = 0o001;

const realOf = (file: string): string | undefined => ifReadable(() => realpathSync(file));

/** The first directory above `file` that only its owner or group may enter. */
export function closedAncestorOf(file: string): string | undefined {
  const parent = path.dirname(file);
  if (parent === file) return undefined;
  const mode = statSync(parent, { throwIfNoEntry: false })?.mode ?? OTHERS_MAY_ENTER;
  return closedAncestorOf(parent) ?? ((mode & OTHERS_MAY_ENTER) === 0 ? parent : undefined);
}

/** Throws CliError. */
function requireReachable(file: string): void {
  const barrier = hiddenFolderOf(file) ?? closedAncestorOf(file);
  if (barrier === undefined) return;
  throw new CliError(
    `services cannot use ${file}, because it lies in ${barrier}`,
    'use the archive or the Debian package, or install Node.js and RingFS below /usr/local or /opt',
  );
}

/** Two builds of one version must not share a folder. */
function buildOf(source: string): string {
  const hash = createHash('sha256').update(process.version);
  const bundles = readdirSync(path.join(source, 'dist/cli')).filter((name) => /\.c?js$/.test(name));
  for (const name of bundles.sort()) hash.update(readFileSync(path.join(source, 'dist/cli', name)));
  return hash.digest('hex').slice(0, 8);
}

/** The image has no units. */
function unitsOf(source: string): Record<string, string> {
  const folder = path.join(source, 'packaging/systemd');
  const names = existsSync(folder) ? readdirSync(folder).sort() : [];
  return Object.fromEntries(names.map((name) => [name, readFileSync(path.join(folder, name), 'utf8')]));
}

/** Throws CliError if services could not run this program. */
export function thisInstallation(): Installation {
  const source = realpathSync(packageFolder());
  const hasPackage = realOf(PACKAGE_COMMAND) === `${PACKAGE_FOLDER}/ringfs`;
  if (hasPackage && source !== PACKAGE_FOLDER) {
    throw new CliError(
      'this machine has the Debian package of RingFS, and this program is another one',
      `use ${PACKAGE_COMMAND}, or remove the package first`,
    );
  }
  const own = {
    source,
    folder: source,
    isPackage: hasPackage,
    searchPath: undefined,
    units: unitsOf(source),
  };
  if (hasPackage) return own;
  if (existsSync(path.join(source, 'node/bin/node'))) {
    if (isWithin(source, realOf(PROGRAMS) ?? PROGRAMS)) return own;
    return { ...own, folder: `${PROGRAMS}/${readManifest().version}-${buildOf(source)}` };
  }
  requireReachable(path.join(source, 'ringfs'));
  requireReachable(process.execPath);
  const usual = SYSTEM_PATH.map((folder) => realOf(`${folder}/node`)).find((real) => real !== undefined);
  if (usual === process.execPath) return own;
  return { ...own, searchPath: [path.dirname(process.execPath), ...SYSTEM_PATH].join(':') };
}
