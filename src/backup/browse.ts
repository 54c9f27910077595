import { equalBytes } from '../base/bytes.ts';
import { pathBelow } from '../base/path-bytes.ts';
import { isDirectory } from '../base/posix.ts';
import type { Names } from '../client/files/history/past.ts';
import type { DamageError } from './backup-error.ts';
import type { Backup } from './manifests.ts';
import type { Entry, Repository } from './repository.ts';

/**
 * `names` lead from the directory of the backup. Undefined if there is no such entry. Throws
 * DamageError if a lost page may have had it.
 */
export async function entryAt(
  repository: Repository,
  backup: Backup,
  names: Names,
): Promise<Entry | undefined> {
  let entry: Entry | undefined = await repository.rootOf(backup);
  for (const name of names) entry &&= await childOf(repository, entry, name);
  return entry;
}

async function childOf(
  repository: Repository,
  directory: Entry,
  name: Uint8Array,
): Promise<Entry | undefined> {
  const errors: DamageError[] = [];
  for await (const entry of repository.entriesOf(directory, (error) => errors.push(error))) {
    if (equalBytes(entry.name, name)) return entry;
  }
  if (errors[0] !== undefined) throw errors[0];
  return undefined;
}

export interface Located {
  readonly entry: Entry;
  readonly path: Uint8Array;
}

/** The entries of a directory, depth first. `onDamage` gets each directory with a lost page. */
export async function* entriesBelow(
  repository: Repository,
  directory: Located,
  options: { readonly recursive: boolean; readonly onDamage: (path: Uint8Array) => void },
): AsyncGenerator<Located, void> {
  const errors: DamageError[] = [];
  for await (const entry of repository.entriesOf(directory.entry, (error) => errors.push(error))) {
    const child = { entry, path: pathBelow(directory.path, entry.name) };
    yield child;
    if (options.recursive && isDirectory(entry.attr)) yield* entriesBelow(repository, child, options);
  }
  if (errors.length > 0) options.onDamage(directory.path);
}
