import { readFileSync, readlinkSync } from 'node:fs';
import { hostname } from 'node:os';
import { setImmediate } from 'node:timers/promises';
import { BackupError } from '../../../backup/backup-error.ts';
import type { LockComponents } from '../../../backup/lock.ts';
import { type Marker, readMarker, withPassword } from '../../../backup/marker.ts';
import { Scratch } from '../../../backup/scratch/scratch.ts';
import { getOrInsert } from '../../../base/get-or-insert.ts';
import { MIB } from '../../../base/limits.ts';
import { FolderStore } from '../../../io/objects/folder-store.ts';
import { S3Store, type S3WriteOptions } from '../../../io/objects/s3-store.ts';
import { isDiskFull } from '../../../io/os/disk-usage.ts';
import { adoptQuietly, memoryBudget } from '../../../io/os/memory-budget.ts';
import { isWritableFolder, TemporaryPageFile } from '../../../io/os/page-file.ts';
import { hasDied, processState } from '../../../io/os/process-state.ts';
import { systemRandom } from '../../../io/os/system-random.ts';
import { SystemTimers } from '../../../io/os/system-timers.ts';
import { processKeys } from '../../../io/tls/process-keys.ts';
import { limitHeapGrowth } from '../../../io/unstable/heap-growth.ts';
import type { TreeClient } from '../../../library/tree-client.ts';
import { type ObjectStore, ObjectStoreError } from '../../../ports/object-store.ts';
import type { ContentKey } from '../../../ports/transport-keys.ts';
import { bucketOf, isBucketUrl } from '../../../text/bucket-url.ts';
import { CliError, usageError } from '../../../text/cli-error.ts';
import { parseLocalPath } from '../../../text/local-path.ts';
import { readPassword } from '../../../text/password-file.ts';
import { PROGRESS_DELAY_MS, ProgressBar } from '../../../text/progress-bar.ts';
import { BACKUP_PASSWORD_VARIABLE } from '../../../text/settings.ts';
import { printable } from '../../../text/terminal-text.ts';
import { Stopped, untilSignal } from '../../../text/until-signal.ts';
import type { PlaceFlags } from '../../definitions/backup.ts';

const FULL_HINT = 'make room on that disk; a prune needs some too, for a new index';

/** A scheduled backup runs beside a server, which needs its own memory. */
const SCHEDULED_MEMORY_BYTES = 512 * MIB;

export interface Place extends LockComponents {
  readonly scratch: Scratch;
  readonly key: ContentKey | undefined;
  readonly signal: AbortSignal;
  readonly bar: ProgressBar;
  /** Undefined for a bucket. */
  readonly folder: string | undefined;
}

/** The flags that say how a place is reached. */
type ReachFlags = Pick<
  PlaceFlags,
  'endpoint' | 'region' | 'profile' | 'scratch' | 'retryFor' | 'passwordFile'
>;

function storeAt(place: string, flags: ReachFlags & S3WriteOptions): Pick<Place, 'store' | 'folder'> {
  if (isBucketUrl(place)) {
    const options = { ...flags, patienceMs: flags.retryFor * 1000 };
    return { store: new S3Store(bucketOf(place, flags), options), folder: undefined };
  }
  if ((flags.storageClass ?? flags.sse) !== undefined) {
    throw usageError('--storage-class and --sse are for a bucket', 'write it as s3://BUCKET/PREFIX');
  }
  if ((flags.endpoint ?? flags.region ?? flags.profile) !== undefined) {
    throw usageError('--endpoint, --region and --profile are for a bucket', 'write it as s3://BUCKET/PREFIX');
  }
  const folder = parseLocalPath(place);
  return { store: new FolderStore(folder), folder };
}

/** A pid means the same only within one boot and one namespace. */
function self(): Place['self'] {
  const boot = `${readFileSync('/proc/sys/kernel/random/boot_id', 'latin1').trim()} ${readlinkSync('/proc/self/ns/pid')} ${process.getuid?.()} `;
  const nameOf = (pid: number): string | undefined => {
    const state = processState(pid);
    return state && !hasDied(state) ? `${boot}${pid} ${state.startTicks}` : undefined;
  };
  return {
    holder: `${hostname()} (pid ${process.pid})`,
    process: nameOf(process.pid) ?? '',
    hasEnded: (other) =>
      other.startsWith(boot) && nameOf(Number.parseInt(other.slice(boot.length), 10)) !== other,
  };
}

/** The file is made only when it is needed, which may be hours or years later. Throws CliError. */
function checkedScratch(typed: string): string {
  const folder = parseLocalPath(typed);
  if (isWritableFolder(folder)) return folder;
  throw usageError(printable(`--scratch: ${typed} is no directory in which this user may write`));
}

/** Must come before the process makes its client. */
export function adoptBackupMemory(isScheduled = false): void {
  adoptQuietly({ roles: ['client', 'backup'], bytes: isScheduled ? SCHEDULED_MEMORY_BYTES : undefined });
  limitHeapGrowth('client');
}

/** By file. A pipe can be read only once. */
const passwords = new Map<string, string>();

/** Throws CliError. */
export function passwordOf({ passwordFile }: Pick<PlaceFlags, 'passwordFile'>): string | undefined {
  if (passwordFile === undefined) return process.env[BACKUP_PASSWORD_VARIABLE] || undefined;
  const password = getOrInsert(passwords, passwordFile, () => readPassword(passwordFile));
  if (password !== '') return password;
  throw usageError(printable(`${passwordFile} has no password`));
}

/** Runs `work` with a directory or a bucket. A signal aborts it. Throws CliError. */
export async function withPlace<T>(
  place: string,
  flags: ReachFlags & { readonly password?: string | undefined },
  work: (place: Place) => Promise<T>,
): Promise<T> {
  const password = flags.password ?? passwordOf(flags);
  const { store, folder } = storeAt(place, flags);
  using bar = new ProgressBar({ delayMs: PROGRESS_DELAY_MS });
  const reason = new Stopped();
  const file = new TemporaryPageFile(flags.scratch === undefined ? undefined : checkedScratch(flags.scratch));
  try {
    const key = processKeys()?.contentKey;
    const parts = { folder, bar, key, timers: new SystemTimers(), random: systemRandom, self: self() };
    return await untilSignal(reason, (signal) => {
      if (store instanceof S3Store) signal.addEventListener('abort', () => store.stopWaiting());
      const pause = async (): Promise<void> => {
        await setImmediate();
        signal.throwIfAborted();
      };
      const scratch = new Scratch({ file, pause }, memoryBudget().shares.scratchBytes);
      const open = async (): Promise<ObjectStore> =>
        password === undefined ? store : await withPassword(store, password, systemRandom);
      return open()
        .then((opened) => work({ ...parts, store: opened, scratch, signal }))
        .catch((error: unknown) => {
          throw signal.aborted ? reason : error;
        });
    });
  } catch (error) {
    if (error instanceof BackupError) throw new CliError(printable(`${place}: ${error.message}`), error.hint);
    if (!(error instanceof ObjectStoreError)) throw error;
    throw new CliError(printable(error.message), isDiskFull(error.cause ?? error) ? FULL_HINT : undefined);
  } finally {
    store.close();
    file.clear();
  }
}

/** Throws BackupError if the place is no repository. */
export async function markerOf(store: ObjectStore): Promise<Marker> {
  const marker = await readMarker(store);
  if (marker === undefined) {
    throw new BackupError(
      'there are no backups',
      'check the path, and that its disk is mounted; begin a new place with: ringfs backup create',
    );
  }
  return marker;
}

/**
 * A backup and a restore have all that the leader gives their key. With the key of a machine, a
 * squashed root would read and make the files of all ordinary users. Throws CliError.
 */
export function refuseMachine({ rights }: Pick<TreeClient, 'rights'>): void {
  if (rights?.rootSquash !== true || rights.squash !== undefined) return;
  throw new CliError(
    `${rights.name} is a machine whose root is squashed, so its key makes and restores no backups`,
    `use the key of a person, or run this on a server: ringfs client set ${rights.name} --root`,
  );
}
