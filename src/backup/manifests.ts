import { msOfInstant } from '../base/instant.ts';
import { BackupManifest } from '../gen/ringfs/v1/backup.ts';
import type { ObjectStore } from '../ports/object-store.ts';
import { BackupError } from './backup-error.ts';
import { readNamed } from './named-objects.ts';

export const MANIFESTS = 'backups';
const NAME_DIGITS = 12;

export interface Backup extends BackupManifest {
  /** The hash of the manifest. */
  readonly id: string;
}

export interface Manifests {
  /** Oldest first. */
  readonly backups: readonly Backup[];
  /** The ids of damaged ones. */
  readonly unreadable: readonly string[];
}

export const shortName = (id: string): string => id.slice(0, NAME_DIGITS);

export const timeOf = ({ time }: BackupManifest): number => msOfInstant(time ?? { sec: 0, nsec: 0 });

/** Throws ObjectStoreError. */
export async function readManifests(store: ObjectStore): Promise<Manifests> {
  const all = [...(await readNamed(store, MANIFESTS, (bytes) => BackupManifest.decode(bytes)))];
  return {
    backups: all
      .flatMap(([id, manifest]) => (manifest === undefined ? [] : { ...manifest, id }))
      .sort((a, b) => timeOf(a) - timeOf(b)),
    unreadable: all.flatMap(([id, manifest]) => (manifest === undefined ? id : [])),
  };
}

/**
 * By the beginning of its id. Without one: the newest, if it is clear which that is. Throws
 * BackupError.
 */
export function chosen({ backups, unreadable }: Manifests, name: string | undefined): Backup {
  const refusal = (message: string): BackupError => new BackupError(message, 'see: ringfs backup list');
  const [damaged] = unreadable.filter((id) => id.startsWith(name ?? ''));
  if (damaged !== undefined) {
    throw refusal(
      `the backup ${shortName(damaged)} is damaged${name === undefined ? ', and may be the newest; name one with --backup' : ''}`,
    );
  }
  const found = backups.filter(({ id }) => id.startsWith(name ?? ''));
  if (found.length === 0) throw refusal(`there is no backup${name === undefined ? '' : ` ${name}`}`);
  if (name !== undefined && found.length > 1) {
    throw refusal(`the names of several backups begin with ${name}`);
  }
  if (new Set(found.map(({ path }) => path)).size > 1) {
    throw refusal('there are backups of several directories; name one with --backup');
  }
  return found.at(-1)!;
}
