import { existsSync, lstatSync, statSync } from 'node:fs';
import { chown, link, mkdir, rename, rm } from 'node:fs/promises';
import path from 'node:path';
import { IDENTITY_FILE, kindOf, OLD_IDENTITY_FORMAT } from '../admin/old-release.ts';
import { writeStateFile } from '../io/os/state-file.ts';
import { syncDirectory } from '../io/os/sync-directory.ts';
import { CliError } from '../text/cli-error.ts';
import type { OnProgress } from './workspace.ts';

/**
 * Puts verified data in the place of the old. That takes several renames. Meanwhile ringfs.json
 * is a marker, which every release refuses. So no server starts with half of the old data.
 *
 * All directories get their marker before the first rename. A marker therefore proves that all were
 * verified, and the next run only repeats the steps. Each step may be repeated.
 */

/** The new data of a server, in its data directory, until it is switched to. */
export const STAGING = 'migrating';
/** The old data afterwards. It is a data directory of the old release. */
export const BACKUP = 'before-migration';
export const FOLDERS = ['meta', 'block'] as const;

/** Throws CliError if the folders of `dir` cannot be renamed. */
export function checkSwitchable(dir: string): void {
  for (const name of FOLDERS) {
    const folder = path.join(dir, name);
    const found = lstatSync(folder, { throwIfNoEntry: false });
    if (found !== undefined && (found.isSymbolicLink() || found.dev !== statSync(dir).dev)) {
      throw new CliError(
        `${folder} is a link or a disk of its own, so it cannot be replaced by a rename`,
        'write the new data to another directory with --to DIR',
      );
    }
    if (existsSync(path.join(dir, BACKUP, name))) {
      throw new CliError(
        `${path.join(dir, BACKUP)} has the old data of an earlier migration`,
        'move it away, or delete it',
      );
    }
  }
}

export async function writeMarker(dir: string, migration: 'switching' | 'copying'): Promise<void> {
  const file = path.join(dir, IDENTITY_FILE);
  await writeStateFile(file, `${JSON.stringify({ format: OLD_IDENTITY_FORMAT, migration })}\n`);
}

/** Switches those of `dirs` that have new data. */
export async function switchAll(dirs: readonly string[], onProgress: OnProgress): Promise<void> {
  const staged = dirs.filter((dir) => existsSync(path.join(dir, STAGING, IDENTITY_FILE)));
  for (const dir of staged.filter((each) => kindOf(each) === 'old')) {
    const kept = path.join(dir, BACKUP, IDENTITY_FILE);
    await mkdir(path.dirname(kept), { recursive: true, mode: 0o700 });
    const { uid, gid } = statSync(dir);
    if (process.getuid?.() === 0) await chown(path.dirname(kept), uid, gid);
    await rm(kept, { force: true });
    await link(path.join(dir, IDENTITY_FILE), kept);
    await syncDirectory(path.dirname(kept));
    await syncDirectory(dir);
    onProgress('switching', 0);
    await writeMarker(dir, 'switching');
    onProgress('switching', 0);
  }
  for (const dir of staged) {
    // A new folder exists only where an old one did. So it is never taken for the old one.
    for (const name of FOLDERS.filter((each) => !existsSync(path.join(dir, BACKUP, each)))) {
      await move(name, dir, path.join(dir, BACKUP), onProgress);
    }
    await unstage(dir, onProgress);
  }
}

/** Moves the new data up into `dir`. The identity comes last, and replaces the marker. */
export async function unstage(dir: string, onProgress: OnProgress): Promise<void> {
  const staging = path.join(dir, STAGING);
  for (const name of [...FOLDERS, IDENTITY_FILE]) await move(name, staging, dir, onProgress);
  await rm(staging, { recursive: true, force: true });
}

async function move(name: string, from: string, to: string, onProgress: OnProgress): Promise<void> {
  // An error of the disk must not pass for a finished move. The staging folder is deleted next.
  if (lstatSync(path.join(from, name), { throwIfNoEntry: false }) === undefined) return;
  await rename(path.join(from, name), path.join(to, name));
  await syncDirectory(to);
  await syncDirectory(from);
  onProgress('switching', 0);
}
