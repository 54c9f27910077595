import { posix } from 'node:path';
import { FsError, unless } from '../base/errno.ts';
import type { Files } from '../library/index.ts';
import { parseRecord, RECORD_FILE, type VolumeRecord } from './layout.ts';
import { VolumeError } from './volume-error.ts';

/** Whether a directory exists. Throws VolumeError if another user has planted it. */
export function hasFolder(tree: Files, directory: string): Promise<boolean> {
  return tree.hasOwnFolder(directory).catch((error: unknown) => {
    if (!(error instanceof FsError) || error.code !== 'EPERM') throw error;
    throw new VolumeError('FAILED_PRECONDITION', error.reason);
  });
}

/** Undefined if the directory is no volume. Throws VolumeError for a record that is unreadable. */
export async function readRecord(tree: Files, directory: string): Promise<VolumeRecord | undefined> {
  const file = posix.join(directory, RECORD_FILE);
  const text = await tree.readText(file).catch(unless('ENOENT', 'ENOTDIR'));
  return text === undefined ? undefined : parseRecord(text, file);
}

export async function writeRecord(tree: Files, directory: string, record: VolumeRecord): Promise<void> {
  await tree.write(posix.join(directory, RECORD_FILE), `${JSON.stringify(record)}\n`);
}

/** In byte order. A missing directory has none. */
export async function subdirectories(tree: Files, directory: string): Promise<string[]> {
  const names: string[] = [];
  if (!(await hasFolder(tree, directory))) return names;
  for await (const { name, type } of tree.list(directory)) if (type === 'directory') names.push(name);
  return names;
}

export type OnUnreadable = (error: VolumeError) => void;

/** For `catch` in a listing, so that one unreadable record hides no other volume. */
export const skipping =
  (onUnreadable: OnUnreadable) =>
  (error: unknown): undefined => {
    if (error instanceof VolumeError) onUnreadable(error);
    else unless('ENOENT')(error);
    return undefined;
  };
