import {
  ControlClient,
  type ControlRequest,
  NO_ANSWER,
  type StoreReport,
} from '../../../mount/control-socket.ts';
import { hasWorker } from '../../../mount/keeper/kept-mount.ts';
import {
  findMount,
  isRingfs,
  isStuck,
  type MountEntry,
  resolveMount,
  runCommand,
} from '../../../mount/mount-point.ts';
import { keptMount } from '../../../mount/serving-process.ts';
import { SystemTimers } from '../../io/os/system-timers.ts';
import { CliError } from '../../text/cli-error.ts';

/** A little more than the time after which a mount fails a call by default. */
const FSYNC_TIMEOUT_MS = 35_000;
const STORED: StoreReport = { state: 'stored' };

/** The way to the process that serves a mount. It still answers after the unmount. */
export interface MountLink {
  /** Never rejects. */
  readonly ask: (request: ControlRequest) => Promise<StoreReport>;
  readonly close: () => void;
}

/** If no living RingFS is mounted at this path, there is nothing to store. */
export async function linkToMount(directory: string): Promise<MountLink> {
  const mounted = await resolveMount(directory);
  if (mounted === undefined || !isRingfs(mounted) || (await isStuck(mounted))) {
    return { ask: async () => STORED, close: () => {} };
  }
  const timers = new SystemTimers();
  const kept = await keptMount(mounted);
  const keeper = kept && (await ControlClient.connect(mounted, timers, kept.folder));
  const worker =
    kept && keeper && !hasWorker(kept) ? undefined : await ControlClient.connect(mounted, timers);
  if (worker !== undefined || keeper !== undefined) {
    return {
      async ask(request) {
        const report = (await worker?.ask(request)) ?? NO_ANSWER;
        // The keeper asks the successor.
        return report === NO_ANSWER && keeper !== undefined ? await keeper.ask(request) : report;
      },
      close() {
        worker?.close();
        keeper?.close();
      },
    };
  }
  return {
    ask: async (request) => (request === 'give-up' ? STORED : await fsyncRoot(mounted)),
    close: () => {},
  };
}

/**
 * For a mount without a control socket: one of an earlier release, or of another container. fsync
 * of a directory waits for all closed files. A child calls it, because the call may never return.
 */
async function fsyncRoot({ mountPoint, device }: MountEntry): Promise<StoreReport> {
  if ((await findMount(mountPoint))?.device !== device) return STORED;
  const { failed, timedOut, output } = await runCommand('sync', [mountPoint], {
    timeoutMs: FSYNC_TIMEOUT_MS,
  });
  if (timedOut) return { state: 'pending', reason: 'the mount does not answer' };
  // Other errors mean that the process is dead, or that this user has no access.
  const problem = /(Connection timed out|No space left on device|Input\/output error)$/.exec(output)?.[1];
  return failed && problem !== undefined ? { state: 'pending', reason: problem } : STORED;
}

export interface UnmountPlan {
  /** Unmount first, and then wait for the data. */
  readonly lazy: boolean;
  /** The file system has no other mount point, so its process ends. */
  readonly isLast: boolean;
  readonly unmount: () => Promise<void>;
}

/** Succeeds only if all data of the mount is stored. Throws CliError, MountError. */
export async function storeAndUnmount(
  link: MountLink,
  directory: string,
  { lazy, isLast, unmount }: UnmountPlan,
): Promise<void> {
  const before = lazy ? undefined : await link.ask(isLast ? 'leave' : 'store');
  if (before?.state === 'pending' && before.leaves !== true) {
    throw new CliError(
      `${directory} stays mounted, because its data cannot be stored: ${before.reason}`,
      `check the cluster with ringfs status and try again, or give up unsent writes with: ringfs umount --force ${directory}`,
    );
  }
  await unmount();
  // Programs may have written since the first request.
  const after = await link.ask('store');
  if (after.state === 'pending') {
    const giveUp =
      after.pid === undefined ? '' : `; to end it and keep only closed files: kill -INT ${after.pid}`;
    throw new CliError(
      `${directory} is unmounted, but its data is not stored yet: ${after.reason}`,
      `its process goes on trying, so do not turn off this machine${giveUp}`,
    );
  }
  if (after.state !== 'stored') throw notStored(after, directory);
}

export function notStored(report: Exclude<StoreReport, { state: 'stored' }>, directory: string): CliError {
  const { state, reason, file } = report;
  const what = state === 'kept' ? 'is in the cluster yet' : 'was stored';
  return new CliError(
    `not all data written to ${directory} ${what}: ${reason}`,
    file &&
      `closed files are kept in ${file}; to store them, mount the cluster again as this user on this machine`,
  );
}
