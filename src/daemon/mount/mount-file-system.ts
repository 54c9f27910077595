import { callerGroups } from '../../../mount/caller-status.ts';
import type { MountFlags } from '../../../mount/front-end.ts';
import { honoursPrivileges } from '../../../mount/mount-point.ts';
import type { IntentLog } from '../../client/state/intent-log.ts';
import type { User } from '../../client/vfs/past/admission.ts';
import { PastFiles } from '../../client/vfs/past/past-files.ts';
import { SLOTS } from '../../client/vfs/past/past-numbers.ts';
import { withPast } from '../../client/vfs/past/with-past.ts';
import { Questions } from '../../client/vfs/questions/questions.ts';
import type { Squash } from '../../client/vfs/squash/identity.ts';
import { rootGroupTest } from '../../client/vfs/squash/root-group.ts';
import { withSquash } from '../../client/vfs/squash/with-squash.ts';
import { Vfs } from '../../client/vfs/vfs.ts';
import { jitterRandom } from '../../io/os/system-random.ts';
import { callerStatus } from '../../io/os/thread-status.ts';
import { workingDirectories } from '../../io/os/working-directories.ts';
import { processKeys } from '../../io/tls/process-keys.ts';
import { isMakingName } from '../../io/unstable/system-call.ts';
import type { TreeClient } from '../../library/tree-client.ts';
import type { Timers } from '../../ports/clock.ts';
import type { Caller, FileSystem, WholeFileSystem } from '../../ports/file-system.ts';
import type { Logger } from '../../ports/logger.ts';
import { type Squashes, squashesOf } from './key-binding.ts';

interface FileSystemComponents {
  readonly timers: Timers;
  readonly logger: Logger;
  readonly intents?: IntentLog | undefined;
}

type ShownOptions = MountFlags & {
  readonly snapshotDirectory?: string | undefined;
  readonly squash?: Squash | undefined;
};

type AnsweringFileSystem = WholeFileSystem & Pick<FileSystem, 'ask'>;

/**
 * What a mount shows: the files of the client, its snapshots in a hidden directory, and answers for
 * commands. `device` is undefined until the file system is mounted.
 */
export function fileSystemOf(
  client: TreeClient,
  options: ShownOptions,
  components: FileSystemComponents,
  device: () => string | undefined,
): AnsweringFileSystem {
  const { files, meta, tree, rights } = client;
  const { snapshotDirectory } = options;
  const squashes = squashesOf(client, options.squash);
  const listName = new TextEncoder().encode(snapshotDirectory);
  const past =
    snapshotDirectory === undefined ? undefined : pastOf(client, options, components, device, squashes);
  const shown = past === undefined ? files : withPast(files, past, listName);
  // The inodes of a mount with `at` are not those of the present.
  if (tree !== meta) return shown;
  const questions = new Questions({
    clock: components.timers,
    files,
    present: meta,
    snapshots: meta.snapshots,
    versions: meta.versions,
    quotasOf: (target, signal) => meta.quotas.applyingTo(target, signal),
    purgeOwn: options.readOnly === true ? undefined : (...args) => meta.snapshots.purgeOwn(...args),
    past: past && { files: past, listName },
    userOf: (caller) => userOf(caller, squashes()),
    // Other keys map the caller itself.
    owner: squashes().ofKey === undefined ? rights?.squash : undefined,
    hasKey: processKeys() !== undefined,
  });
  return Object.assign(shown, { ask: questions.ask.bind(questions) });
}

function pastOf(
  { files, meta, blocks }: TreeClient,
  { noSuid, noDev, snapshotDirectory = '' }: ShownOptions,
  { timers, logger, intents }: FileSystemComponents,
  device: () => string | undefined,
  squashes: () => Squashes,
): PastFiles {
  // A remount, or a second mount of this file system, can have other flags.
  const hidesPrivileges = (): boolean => {
    const mounted = device();
    return noSuid !== true || noDev !== true || mounted === undefined || honoursPrivileges(mounted);
  };
  return new PastFiles(
    {
      present: files,
      workingDirectories,
      stamp: () => meta.stamp,
      isMakingName: (thread) => isMakingName(thread, snapshotDirectory),
      userOf: (caller) => userOf(caller, squashes()),
      clock: timers,
      intents,
      snapshots: meta.snapshots,
      serve: (tree) => new Vfs({ timers, logger, blocks, meta: tree, load: files.load }),
    },
    { firstSlot: jitterRandom().below(SLOTS), hidesPrivileges },
  );
}

/** The uid and gid of `caller` are squashed already. /proc is read at most once. */
function userOf({ uid, gid, pid }: Caller, { ofKey, ofOptions }: Squashes): User {
  const squash = ofKey?.users === 'person' ? ofKey : (ofOptions ?? ofKey);
  let known: readonly number[] | undefined;
  const read = (): readonly number[] | undefined =>
    squash !== undefined && squash.users !== 'root'
      ? (squash.groups ?? [])
      : callerStatus(pid)?.groups.map((group) => (group === 0 ? (squash?.gid ?? 0) : group));
  return { uid, gid, groups: () => (known ??= read()) };
}

/** The options map a caller first. The key maps the result, so no option can lift it. */
export function squashing(
  files: AnsweringFileSystem,
  client: TreeClient,
  squash: Squash | undefined,
): FileSystem {
  const squashes = squashesOf(client, squash);
  const components = { known: client.files, groupsOf: callerGroups };
  // The leader gives a machine no right of group 0, so the mount must acknowledge none.
  const ofKey = { ...components, isInRootGroup: rootGroupTest(callerGroups) };
  // A key with root's rights can lose them while it is mounted.
  const bound = client.rights === undefined ? files : withSquash(files, () => squashes().ofKey, ofKey);
  return squash === undefined ? bound : withSquash(bound, () => squashes().ofOptions, components);
}
