import { posix } from 'node:path';
import { findAddresses } from '../../../admin/discovery/find-servers.ts';
import { keyFileInUse } from '../../../admin/discovery/keys.ts';
import { type FileFlags, type Session, withFiles } from '../../../admin/file-session.ts';
import { DAMAGE_LISTED_MAX } from '../../../backup/limits.ts';
import { hasForeignBytes } from '../../../backup/manifests.ts';
import { checkContentKey } from '../../../backup/marker.ts';
import { encryptingWith } from '../../../backup/plain-content.ts';
import { planRestore, type RestoreComponents, restore } from '../../../backup/restore.ts';
import { assert } from '../../../base/assert.ts';
import { toBinary } from '../../../base/bytes.ts';
import { namesOf, textOfNames } from '../../../client/files/history/past.ts';
import { identityOfClient } from '../../../core/access/person.ts';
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

async function restoreFrom(place: Place, { client, owner }: Session, flags: RestoreFlags): Promise<void> {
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
  const volumes = new RestoredVolumes();
  const components: RestoreComponents = {
    repository,
    present: client.meta,
    put: (block) => client.blocks.putStored(block),
    sealing: client.blocks.sealing,
    encrypt: encrypts ? encryptingWith(key!) : undefined,
    squash: client.rights?.squash,
    person: client.rights && identityOfClient(client.rights),
    trims: backup.trimmed !== true && (hasForeignBytes(backup) || entry.attr.ino !== backup.root),
    owner,
    signal,
    onDamage: flags.stopAtDamage === true ? undefined : onDamage,
    onFile: volumes.onFile,
    onProgress: ({ bytes }) =>
      bar.show(bytes, total.bytes, () => `${numbered(total.files, 'file')}, ${formatBytes(total.bytes)}`),
  };
  const sums = await atPath(to, (dryRun ? planRestore : restore)(components, entry, target));
  bar.end();
  const { quotas, problem } = await volumes.setQuotas(flags);
  report(
    flags,
    {
      backup: jsonOf(backup),
      to: textOfNames(target),
      ...sums,
      damaged: [...damaged],
      ...(unlisted > 0 && { unlistedDamaged: unlisted }),
      dryRun,
      ...(quotas.length > 0 && { quotas }),
    },
    [
      `${dryRun ? 'would restore' : 'restored'} ${textOfNames(target)} from the backup ${textOf(backup)}: ${sumsText(sums)}`,
      ...(quotas.length > 0 ? [`set the quota of ${numbered(quotas.length, 'volume')}`] : []),
      ...(encrypts
        ? ['the copy is encrypted, but this place is not; back the cluster up to a new place']
        : []),
    ],
  );
  if (problem !== undefined) {
    warn(
      `restored volumes lack their quotas: ${problem}; ringfs volume list prints the commands that set them`,
    );
  }
  const lacks = [
    pathsText('the backup is damaged, so the copy lacks these files, or entries of these directories', {
      count: damaged.size + unlisted,
      paths: [...damaged],
    }),
    pathsText(OMITTED, omitted),
  ].filter((text) => text !== '');
  if (lacks.length === 0) return;
  throw new CliError(
    lacks.join('\n  '),
    'another backup may have them; restore them with --backup and --path',
  );
}

/** A backup has no quotas, but each volume has a record with its limits. */
class RestoredVolumes {
  readonly #directories = new Set<string>();

  readonly onFile = (name: Uint8Array, path: Uint8Array): void => {
    if (name.length !== RECORD_FILE.length || toBinary(name) !== RECORD_FILE) return;
    if (this.#directories.size < VOLUMES_MAX) this.#directories.add(posix.dirname(treePathText(path)));
  };

  /** Returns the directories that have got a quota, and why others have not. */
  async setQuotas(flags: FileFlags): Promise<{ quotas: string[]; problem?: string }> {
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
      return { quotas, problem: asVolumeError(error).message };
    }
    return { quotas };
  }
}
