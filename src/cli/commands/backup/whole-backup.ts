import { BackupError, DamageError } from '../../../backup/backup-error.ts';
import { type Backup, chosen } from '../../../backup/manifests.ts';
import { readSettings } from '../../../backup/settings.ts';
import { ROOT_INO } from '../../../base/ids.ts';
import { FORMER_EPOCHS_MAX } from '../../../core/namespace/identity.ts';
import type { SavedSettings } from '../../../gen/ringfs/v1/saved_settings.ts';
import { chosenEntry, manifestsOf } from './chosen-entry.ts';
import { markerOf, type Place } from './session.ts';

/** A backup from which a cluster can be made. */
export interface WholeBackup {
  readonly backup: Backup;
  /** Undefined if an earlier release or the key of a client has made it. */
  readonly settings: SavedSettings | undefined;
  /** Of all backups of its cluster in the place. */
  readonly epochs: string[];
}

const ONLY_FILES = 'to get only the files, run ringfs init, and then: ringfs backup restore';

/** The backup `name`, or the newest one of the whole tree. Throws BackupError. */
export async function wholeBackup(place: Place, name: string | undefined): Promise<WholeBackup> {
  const marker = await markerOf(place.store);
  if (marker.contentKey !== '' && place.key === undefined) {
    throw new BackupError(
      'these backups are encrypted, and their key is missing',
      'name the key file of the first server, which has the content key, with --old-key FILE',
    );
  }
  const manifests = await manifestsOf(place);
  const isWhole = ({ root }: Backup): boolean => root === ROOT_INO;
  const whole = manifests.backups.filter(isWhole);
  const backup = chosen(
    name === undefined && whole.length > 0 ? { ...manifests, backups: whole } : manifests,
    name,
  );
  if (!isWhole(backup)) {
    throw new BackupError(
      'a cluster needs a backup of the whole tree, and this is one of a part',
      ONLY_FILES,
    );
  }
  const { repository } = await chosenEntry(place, marker, manifests, { backup: backup.id });
  const settings = await readSettings(repository, backup).catch((error: unknown) => {
    if (!(error instanceof DamageError)) throw error;
    const hint = `name another backup with --backup; ${ONLY_FILES}`;
    throw new BackupError(`the settings in the backup are damaged: ${error.message}`, hint);
  });
  const related = manifests.backups.filter(({ identity }) => identity === backup.identity);
  return {
    backup,
    settings,
    epochs: [...new Set(related.map(({ epoch }) => epoch))].slice(-FORMER_EPOCHS_MAX),
  };
}
