import { accessSync, constants, existsSync, lstatSync, mkdirSync } from 'node:fs';
import path from 'node:path';
import { NO_HOME, ownHome } from './own-account.ts';

/**
 * Where a user keeps small records, and the logs and unsent changes of mounts. A user without a
 * writable home gets a folder in /var/tmp, which outlasts a reboot. If that folder cannot be had
 * either, the result is a path on which every write fails.
 */
export function userStateFolder(home = ownHome() ?? NO_HOME, shared = '/var/tmp'): string {
  const usual = path.join(home, '.local', 'state', 'ringfs');
  if (existsSync(usual) || canBeMade(usual)) return usual;
  const uid = process.geteuid?.() ?? 0;
  const spare = path.join(shared, `ringfs-${uid}`);
  try {
    mkdirSync(spare, { recursive: true, mode: 0o700 });
    return isPrivateFolder(spare, uid) ? spare : usual;
  } catch {
    return usual;
  }
}

/** True if only this user can use the folder. Another user could have made it first. */
export function isPrivateFolder(folder: string, uid: number): boolean {
  const found = lstatSync(folder, { throwIfNoEntry: false });
  return found?.isDirectory() === true && found.uid === uid && (found.mode & 0o077) === 0;
}

function canBeMade(folder: string): boolean {
  const parent = path.dirname(folder);
  try {
    accessSync(parent, constants.W_OK | constants.X_OK);
    return true;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'ENOENT' && parent !== folder && canBeMade(parent);
  }
}
