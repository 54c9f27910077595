import { posix } from 'node:path';
import { findAddresses } from '../../../admin/discovery/find-servers.ts';
import { keyFileInUse } from '../../../admin/discovery/keys.ts';
import { type FileFlags, type Session, withFiles } from '../../../admin/file-session.ts';
import { DAMAGE_LISTED_MAX } from '../../../backup/limits.ts';
import { type Backup, hasForeignBytes } from '../../../backup/manifests.ts';
import { checkContentKey } from '../../../backup/marker.ts';
import type { PathList } from '../../../backup/path-list.ts';
import { encryptingWith } from '../../../backup/plain-content.ts';
import { planRestore, type RestoreComponents, restore } from '../../../backup/restore.ts';
import { assert } from '../../../base/assert.ts';
import { toBinary } from '../../../base/bytes.ts';
import { ROOT_INO } from '../../../base/ids.ts';
import { type Names, namesOf, textOfNames } from '../../../client/files/history/past.ts';
import { identityOfClient } from '../../../core/access/person.ts';
import type { BackupSums } from '../../../gen/ringfs/v1/backup.ts';
import { CliError } from '../../../text/cli-error.ts';
import { formatBytes, numbered, report } from '../../../text/output.ts';
import { warn } from '../../../text/terminal-text.ts';
import { RECORD_FILE } from '../../../volumes/layout.ts';
import { VolumeClient } from '../../../volumes/volume-client.ts';
import { asVolumeError } from '../../../volumes/volume-error.ts';
import type { RestoreFlags } from '../../definitions/backup.ts';
import { atPath, treePathText } from '../files/paths.ts';
import { sumsText } from '../history/restore.ts';
import { chosenEntry, manifestsOf } from './chosen-entry.ts';
import { jsonOf, OMITTED, pathsText, textOf } from './report.ts';
import { markerOf, type Place, refuseMachine, withPlace } from './session.ts';

/** Bounds the memory if other files have the name of a record. */
const VOLUMES_MAX = 100_000;

export const runRestore = (typed: string, flags: RestoreFlags): Promise<void> =>
  withFiles(flags, (session) => withPlace(typed, flags, (place) => restoreFrom(place, session, flags)));

type CopyFlags = Pick<RestoreFlags, 'backup' | 'path' | 'to' | 'dryRun' | 'stopAtDamage'> &
  Pick<RestoreComponents, 'keepsNumbers'>;

export interface Copied {
  readonly backup: Backup;
  /** It is the whole tree of a cluster. */
  readonly isWhole: boolean;
  readonly target: Names;
  readonly sums: BackupSums;
  readonly damaged: string[];
  /** The number of further damaged files. */
  readonly unlisted: number;
  readonly omitted: PathList;
  readonly encrypts: boolean;
}

/** Throws BackupError and CliError. */
export async function copyFrom(
  place: Place,
  { client, owner }: Session,
  flags: CopyFlags,
  volumes: RestoredVolumes,
): Promise<Copied> {
  const { store, signal, bar, key } = place;
  refuseMachine(client);
  const marker = await markerOf(store);
  const { contentKey = '' } = await client.meta.topology();
  checkContentKey(marker, contentKey);
  const encrypts = marker.contentKey !== contentKey;
  assert(!encrypts || key?.id === contentKey, 'a session of an encrypted cluster has its content key');
  const { repository, backup, entry, omitted } = await chosenEntry(
    place,
    marker,
    await manifestsOf(place),
    flags,
  );
  const { to = flags.path ?? backup.path, dryRun = false } = flags;
  const target = await atPath(to, namesOf(to));
  const total = entry.sums ?? { files: 1, bytes: entry.attr.size };
  const damaged = new Set<string>();
  let unlisted = 0;
  const onDamage = (path: Uint8Array): void => {
    const text = treePathText(path);
    if (damaged.size < DAMAGE_LISTED_MAX) damaged.add(text);
    else if (!damaged.has(text)) unlisted++;
  };
  const components: RestoreComponents = {
    repository,
    present: client.meta,
    put: (block) => client.blocks.putStored(block),
    sealing: client.blocks.sealing,
    encrypt: encrypts ? encryptingWith(key!) : undefined,
    squash: client.rights?.squash,
    person: client.rights && identityOfClient(client.rights),
    trims: backup.trimmed !== true && (hasForeignBytes(backup) || entry.attr.ino !== backup.root),
    keepsNumbers: flags.keepsNumbers,
    owner,
    signal,
    onDamage: flags.stopAtDamage === true ? undefined : onDamage,
    onFile: volumes.onFile,
    onProgress: ({ bytes }) =>
      bar.show(bytes, total.bytes, () => `${numbered(total.files, 'file')}, ${formatBytes(total.bytes)}`),
  };
  const sums = await atPath(to, (dryRun ? planRestore : restore)(components, entry, target));
  bar.end();
  return {
    backup,
    isWhole: entry.attr.ino === ROOT_INO,
    target,
    sums,
    damaged: [...damaged],
    unlisted,
    omitted,
    encrypts,
  };
}

/** The error for a copy that lacks files. */
export function lacksOf({ damaged, unlisted, omitted }: Copied): CliError | undefined {
  const lacks = [
    pathsText('the backup is damaged, so the copy lacks these files, or entries of these directories', {
      count: damaged.length + unlisted,
      paths: damaged,
    }),
    pathsText(OMITTED, omitted),
  ].filter((text) => text !== '');
  if (lacks.length === 0) return undefined;
  return new CliError(
    lacks.join('\n  '),
    'another backup may have them; restore them with: ringfs backup restore --backup NAME --path PATH',
  );
}

const HAS_SETTINGS =
  'the backup also has quotas, clients and other settings, which this command leaves out; a new cluster gets them with: ringfs init --restore PLACE';

async function restoreFrom(place: Place, session: Session, flags: RestoreFlags): Promise<void> {
  const { dryRun = false } = flags;
  const volumes = new RestoredVolumes();
  const copied = await copyFrom(place, session, flags, volumes);
  const { backup, target, sums, damaged, unlisted } = copied;
  const quotas = await volumes.setQuotasOrWarn(flags);
  report(
    flags,
    {
      backup: jsonOf(backup),
      to: textOfNames(target),
      ...sums,
      damaged,
      ...(unlisted > 0 && { unlistedDamaged: unlisted }),
      dryRun,
      ...(quotas.length > 0 && { quotas }),
    },
    [
      `${dryRun ? 'would restore' : 'restored'} ${textOfNames(target)} from the backup ${textOf(backup)}: ${sumsText(sums)}`,
      ...(quotas.length > 0 ? [`set the quota of ${numbered(quotas.length, 'volume')}`] : []),
      ...(copied.encrypts
        ? ['the copy is encrypted, but this place is not; back the cluster up to a new place']
        : []),
      ...(copied.isWhole && backup.settingsDigest !== undefined ? [HAS_SETTINGS] : []),
    ],
  );
  const lacks = lacksOf(copied);
  if (lacks !== undefined) throw lacks;
}

/** A restore of files sets no quotas, but each volume has a record with its limits. */
export class RestoredVolumes {
  readonly #directories = new Set<string>();

  readonly onFile = (name: Uint8Array, path: Uint8Array): void => {
    if (name.length !== RECORD_FILE.length || toBinary(name) !== RECORD_FILE) return;
    if (this.#directories.size < VOLUMES_MAX) this.#directories.add(posix.dirname(treePathText(path)));
  };

  /** Returns the directories that have got a quota. */
  async setQuotasOrWarn(flags: FileFlags): Promise<string[]> {
    const quotas: string[] = [];
    const servers = findAddresses(flags);
    await using client = new VolumeClient(
      async () => ({ servers, keyFile: keyFileInUse(), root: '/' }),
      flags.timeout * 1000,
    );
    try {
      for (const directory of this.#directories) {
        const path = await client.use((volumes) => volumes.restoreLimits(directory));
        if (path !== undefined) quotas.push(path);
      }
    } catch (error) {
      warn(
        `restored volumes lack their quotas: ${asVolumeError(error).message}; ringfs volume list prints the commands that set them`,
      );
    }
    return quotas;
  }
}
