/** What becomes of a kept mount that has lost its processes. */

import { existsSync } from 'node:fs';
import type { StoreReport } from '../../../mount/control-socket.ts';
import { countHolders, isConnected } from '../../../mount/keeper/holder.ts';
import {
  bootId,
  ifUnlocked,
  isAlive,
  type KeptMount,
  keptMounts,
  memoryFolder,
  readKept,
  removeKept,
} from '../../../mount/keeper/kept-mount.ts';
import { isRingfs, resolveMount } from '../../../mount/mount-point.ts';
import { keptMount } from '../../../mount/serving-process.ts';
import { DamagedLog } from '../../client/state/head.ts';
import { IntentLog } from '../../client/state/intent-log.ts';
import { MappedFolder } from '../../io/os/mapped-folder.ts';
import { ownPidSpace } from '../../io/os/process-state.ts';
import { SystemTimers } from '../../io/os/system-timers.ts';
import type { Logger } from '../../ports/logger.ts';
import { leaveMountMemory } from './mount-memory.ts';

/** The mount that was started on `directory`, if its keeper has died and a new one can adopt it. */
export async function findOrphan(directory: string): Promise<KeptMount | undefined> {
  const mounted = await resolveMount(directory);
  const kept = mounted !== undefined && isRingfs(mounted) ? await keptMount(mounted) : undefined;
  if (kept?.state.settings.mountPoint !== directory || isAlive(kept.state.keeper)) return undefined;
  return (await isConnected(kept.folder)) ? kept : undefined;
}

/** For a keeper that gives up. If this throws, the next mount tries again. */
export function leaveAbandoned(folder: string, reason: string, logger: Logger): StoreReport {
  logger.error({ reason }, 'the mount is given up; all calls fail until it is mounted again');
  // The folder of a lost log stays, so that the next mount tells its user.
  const file = hasLostLog(folder) ? undefined : leave(folder, logger);
  return { state: 'lost', reason, ...(file !== undefined && { file }) };
}

/**
 * Turns the intent logs of this user's dead mounts into unsent changes. Returns warnings for the
 * user. Never rejects.
 */
export async function leaveDeadMounts(logger: Logger): Promise<string[]> {
  const warnings: string[] = [];
  for (const kept of keptMounts()) {
    const { folder, state } = kept;
    try {
      // The log is never synced, so a disk has only parts of it after a crash of the machine.
      if (state.bootId !== bootId()) removeKept(folder);
      else if (await isAbandoned(kept)) {
        await ifUnlocked(folder, async () => {
          if (readKept(folder) === undefined) return;
          if (state.attachment !== undefined && hasLostLog(folder)) {
            const { mountPoint } = state.settings;
            logger.error({ mountPoint }, 'the intent log of a dead mount is lost');
            warnings.push(
              `the dead mount on ${mountPoint} has lost its intent log; changes without fsync may be missing`,
            );
          }
          leave(folder, logger);
        });
      }
    } catch (error) {
      logger.error(
        { err: error, folder },
        'the intent log of a dead mount stays; the next mount tries again',
      );
    }
  }
  return warnings;
}

function hasLostLog(folder: string): boolean {
  if (!existsSync(memoryFolder(folder))) return true;
  const memory = new MappedFolder(memoryFolder(folder));
  try {
    IntentLog.open({ memory, timers: new SystemTimers() }).close();
    return false;
  } catch (error) {
    return error instanceof DamagedLog;
  } finally {
    memory.close();
  }
}

async function isAbandoned({ folder, state }: KeptMount): Promise<boolean> {
  // The processes of another container show only by their sockets, which a starting mount lacks.
  if (state.worker.pidSpace !== ownPidSpace()) {
    return state.attachment !== undefined && (await countHolders(folder)) === 0;
  }
  return !isAlive(state.keeper) && !isAlive(state.worker) && !(await isConnected(folder));
}

function leave(folder: string, logger: Logger): string | undefined {
  const file = leaveMountMemory(memoryFolder(folder), logger);
  removeKept(folder);
  return file;
}
