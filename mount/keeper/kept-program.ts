import {
  closeSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  rmSync,
  statSync,
  symlinkSync,
} from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { ifReadable } from '../../src/io/os/if-readable.ts';
import type { Program } from './kept-mount.ts';

const ENTRY = 'dist/cli/main.js';

/** The running program, which must be the bundle in dist/cli. */
export const ownProgram = (): Program => ({
  node: process.execPath,
  flags: process.execArgv,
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
  const found = ifReadable(() => statSync(file));
  return found && `${found.ino} ${found.size} ${found.ctimeMs}`;
}

/** Opens a copy without a name, which ends with this process. */
function openCopy(file: string): number {
  const folder = mkdtempSync(join(tmpdir(), 'ringfs-program-'));
  try {
    copyFileSync(file, join(folder, 'copy'));
    return openSync(join(folder, 'copy'), 'r');
  } finally {
    rmSync(folder, { recursive: true });
  }
}

interface KeptFile {
  readonly name: string;
  readonly stamp: string | undefined;
  readonly fd: number | undefined;
}

/**
 * A program that can still be started after an installation has overwritten its files. So a crash
 * never starts a program that no replacement has checked. Native packages are not kept.
 */
export class KeptProgram {
  readonly #installed: Program;
  readonly #root: string;
  readonly #files: readonly KeptFile[];
  readonly #node: KeptFile;
  #restoredIn: string | undefined;

  constructor(installed: Program) {
    this.#installed = installed;
    this.#root = join(installed.entry, '../../..');
    // A running executable can only be replaced as a whole, so it needs no copy.
    const { node } = installed;
    this.#node = { name: node, stamp: stampOf(node), fd: ifReadable(() => openSync(node, 'r')) };
    this.#files = installed.files.map((name) => {
      const file = join(this.#root, name);
      // Without room for a copy, the open file still outlasts a rename, as dpkg and npm make it.
      const fd = ifReadable(() => openCopy(file)) ?? ifReadable(() => openSync(file, 'r'));
      return { name, stamp: stampOf(file), fd };
    });
  }

  /** Restores changed files below `folder`, if there is room. */
  runnable(folder: string): Program {
    const isUnchanged = this.#files.every(({ name, stamp }) => stampOf(join(this.#root, name)) === stamp);
    const { name, stamp, fd } = this.#node;
    const node = fd === undefined || stampOf(name) === stamp ? name : `/proc/${process.pid}/fd/${fd}`;
    if (isUnchanged) return { ...this.#installed, node };
    for (const parent of [folder, tmpdir()]) this.#restoredIn ??= ifReadable(() => this.#restore(parent));
    return { ...this.#installed, node, entry: join(this.#restoredIn ?? this.#root, ENTRY) };
  }

  close(): void {
    for (const { fd } of [...this.#files, this.#node]) if (fd !== undefined) closeSync(fd);
    if (this.#restoredIn !== undefined) rmSync(this.#restoredIn, { recursive: true, force: true });
  }

  #restore(parent: string): string {
    const root = mkdtempSync(join(parent, 'ringfs-program-'));
    try {
      for (const { name, fd } of this.#files) {
        mkdirSync(dirname(join(root, name)), { recursive: true });
        copyFileSync(`/proc/self/fd/${fd}`, join(root, name));
      }
      const searched = createRequire(this.#installed.entry).resolve.paths('koffi') ?? [];
      const packages = searched.find((each) => existsSync(join(each, 'koffi')));
      symlinkSync(packages ?? join(this.#root, 'node_modules'), join(root, 'node_modules'));
      return root;
    } catch (error) {
      rmSync(root, { recursive: true });
      throw error;
    }
  }
}
