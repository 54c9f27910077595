import { existsSync, readdirSync } from 'node:fs';
import { mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { IDENTITY_FILE, kindOf } from '../admin/old-release.ts';
import { draftOf } from '../io/os/state-file.ts';
import { syncDirectory } from '../io/os/sync-directory.ts';
import { CliError, usageError } from '../text/cli-error.ts';
import { giveToOwnerOf } from './new-directory.ts';
import { checkSwitchable, FOLDERS, STAGING, switchAll, unstage, writeMarker } from './switch.ts';
import type { OnProgress } from './workspace.ts';

/** Where the new data goes. */
export interface Target {
  /** Has the place of `data`. */
  readonly root: string;
  /** Has the place of the old directory of a server. */
  dirOf(oldDir: string): string;
  /** Removes what an interrupted run has left. Throws CliError. */
  prepare(): Promise<void>;
  /** Puts the verified data to its place. */
  finish(onProgress: OnProgress): Promise<void>;
}

export async function discardStaging(dirs: readonly string[]): Promise<void> {
  for (const dir of dirs) await rm(path.join(dir, STAGING), { recursive: true, force: true });
}

/** The old directories themselves. */
export function inPlace(data: string, dirs: readonly string[]): Target {
  return {
    root: data,
    dirOf: (dir) => dir,
    async prepare() {
      dirs.forEach(checkSwitchable);
      await discardStaging(dirs);
    },
    finish: (onProgress) => switchAll(dirs, onProgress),
  };
}

/** Another directory. The old ones are only read. */
export function elsewhere(data: string, oldDirs: readonly string[], root: string): Target {
  if (!path.relative(data, root).startsWith('..')) {
    throw usageError(`--to ${root} lies in ${data}`, 'name a directory outside, or leave --to out');
  }
  const dirOf = (oldDir: string): string => path.join(root, path.relative(data, oldDir));
  const dirs = oldDirs.map(dirOf);
  return {
    root,
    dirOf,
    async prepare() {
      // No server has run there while one directory still has its marker.
      if (!dirs.some((dir) => kindOf(dir) === 'copying')) refuseUsed(root, dirs);
      for (const dir of dirs) {
        await mkdir(dir, { recursive: true, mode: 0o700 });
        await writeMarker(dir, 'copying');
        for (const name of [...FOLDERS, STAGING]) {
          await rm(path.join(dir, name), { recursive: true, force: true });
        }
      }
      const cluster = path.join(data, 'cluster.json');
      if (existsSync(cluster)) {
        await writeFile(path.join(root, 'cluster.json'), await readFile(cluster), { flush: true });
      }
      await syncDirectory(root);
      await syncDirectory(path.dirname(root));
      await giveToOwnerOf(oldDirs[0]!, root);
    },
    async finish(onProgress) {
      for (const dir of dirs) await unstage(dir, onProgress);
    },
  };
}

/** A run that was killed before its first marker has left only folders and a part of that. */
function refuseUsed(root: string, dirs: readonly string[]): void {
  const harmless = (file: string): boolean =>
    dirs.includes(file) || ['lost+found', draftOf(IDENTITY_FILE)].includes(path.basename(file));
  const found = [...new Set([root, ...dirs])]
    .flatMap((dir) => (existsSync(dir) ? readdirSync(dir).map((name) => path.join(dir, name)) : []))
    .find((file) => !harmless(file));
  if (found !== undefined) {
    throw new CliError(`${root} is not empty: it has ${found}`, 'name a new directory');
  }
}
