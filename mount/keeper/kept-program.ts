import fs from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { ifReadable } from '../../src/io/os/if-readable.ts';
import { packageFiles, packagesFolder } from '../../src/io/os/installed-packages.ts';
import { KEPT_FILE_MODE, type Program } from './kept-mount.ts';

/** The native packages that a worker loads. */
export const WORKER_PACKAGES: readonly string[] = ['koffi', 'snappy'];
const ENTRY = 'dist/cli/main.js';

/** The running program, which must be the bundle in dist/cli. */
export const ownProgram = (): Program => ({
  node: process.execPath,
  flags: process.execArgv,
  reportsProgress: true,
  entry: join(import.meta.dirname, 'main.js'),
  files: [
    ENTRY,
    'dist/cli/program.cjs',
    'dist/cli/block-thread-main.js',
    'dist/cli/exchange-names.js',
    'package.json',
  ],
});

function stampOf(file: string): string | undefined {
  const found = ifReadable(() => fs.statSync(file));
  return found && `${found.ino} ${found.size} ${found.ctimeMs}`;
}

/** Opens a copy without a name, which ends with this process. */
function openCopy(file: string): number {
  const folder = fs.mkdtempSync(join(tmpdir(), 'ringfs-program-'));
  try {
    fs.copyFileSync(file, join(folder, 'copy'));
    return fs.openSync(join(folder, 'copy'), 'r');
  } finally {
    fs.rmSync(folder, { recursive: true });
  }
}

interface KeptFile {
  /** Its path in a restored program. */
  readonly name: string;
  readonly path: string;
  readonly stamp: string | undefined;
  readonly fd: number | undefined;
}

/** Without a copy, the open file still outlasts a deletion, or a rename as dpkg and npm make it. */
function keep(name: string, path: string, copy?: number): KeptFile {
  return { name, path, stamp: stampOf(path), fd: copy ?? ifReadable(() => fs.openSync(path, 'r')) };
}

const isUnchanged = ({ path, stamp }: KeptFile): boolean => stampOf(path) === stamp;

/**
 * A program that can still be started after its files were overwritten or deleted. So a crash never
 * starts a program that no replacement has checked.
 */
export class KeptProgram {
  readonly #installed: Program;
  readonly #scripts: readonly KeptFile[];
  /** Code that is mapped can only be replaced as a whole, so these need no copies. */
  readonly #packages: readonly KeptFile[];
  readonly #node: KeptFile;
  #restoredIn: string | undefined;

  constructor(installed: Program) {
    const { node, entry, files } = installed;
    this.#installed = installed;
    this.#node = keep('node', node);
    this.#packages = packageFiles(entry, WORKER_PACKAGES).map(({ name, path }) => keep(name, path));
    this.#scripts = files.map((name) => {
      const path = join(entry, '../../..', name);
      return keep(
        name,
        path,
        ifReadable(() => openCopy(path)),
      );
    });
  }

  /** Restores a changed program below `folder`, or else in TMPDIR. No worker may run from it. */
  runnable(folder: string): Program {
    const { path, fd } = this.#node;
    const node = fd === undefined || isUnchanged(this.#node) ? path : `/proc/${process.pid}/fd/${fd}`;
    this.#removeRestored();
    if ([...this.#scripts, ...this.#packages].every(isUnchanged)) return { ...this.#installed, node };
    for (const parent of [folder, tmpdir()]) {
      const entry = ifReadable(() => this.#restore(parent));
      if (entry !== undefined) return { ...this.#installed, node, entry };
      this.#removeRestored();
    }
    return { ...this.#installed, node };
  }

  close(): void {
    const files = [...this.#scripts, ...this.#packages, this.#node];
    for (const { fd } of files) if (fd !== undefined) fs.closeSync(fd);
    this.#removeRestored();
  }

  #removeRestored(): void {
    if (this.#restoredIn !== undefined) ifReadable(() => fs.rmSync(this.#restoredIn!, { recursive: true }));
    this.#restoredIn = undefined;
  }

  /** Returns the entry point. Installed packages come first, because /run often has `noexec`. */
  #restore(parent: string): string {
    const root = fs.mkdtempSync(join(parent, 'ringfs-program-'));
    this.#restoredIn = root;
    const folder = packagesFolder(this.#installed.entry, WORKER_PACKAGES);
    const isInstalled = folder !== undefined && this.#packages.every(({ path }) => fs.existsSync(path));
    if (isInstalled) fs.symlinkSync(folder, join(root, 'node_modules'));
    for (const { name, fd } of [...this.#scripts, ...(isInstalled ? [] : this.#packages)]) {
      const file = join(root, name);
      fs.mkdirSync(dirname(file), { recursive: true });
      fs.copyFileSync(`/proc/self/fd/${fd}`, file);
      fs.chmodSync(file, KEPT_FILE_MODE | fs.constants.S_IXUSR);
      if (name.endsWith('.node')) fs.accessSync(file, fs.constants.X_OK);
    }
    return join(root, ENTRY);
  }
}
