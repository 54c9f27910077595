/** The memory that the workers of one mount hand to each other. */
import fs from 'node:fs';
import { abandonedChanges } from '../../client/meta/takeover/abandoned-changes.ts';
import { DamagedLog, LogHead } from '../../client/state/head.ts';
import { IntentLog } from '../../client/state/intent-log.ts';
import { MappedFolder } from '../../io/os/mapped-folder.ts';
import { SystemTimers } from '../../io/os/system-timers.ts';
import { unsentFolder, writeUnsent } from '../../io/os/unsent-folder.ts';
import type { Logger } from '../../ports/logger.ts';
import type { SharedMemory } from '../../ports/shared-memory.ts';

export interface MountMemory {
  readonly shared: SharedMemory;
  readonly intents: IntentLog;
}

/** `folder` is private, and has no log yet. Throws TakeoverError. */
export function createMountMemory(folder: string): MountMemory {
  const shared = new MappedFolder(folder);
  try {
    return { shared, intents: IntentLog.create({ memory: shared, timers: new SystemTimers() }) };
  } catch (error) {
    for (const name of shared.names()) shared.remove(name);
    throw error;
  }
}

/** Throws TakeoverError unless this program can read the log. Its worker may still run. */
export function checkMountMemory(folder: string): void {
  const shared = new MappedFolder(folder);
  try {
    LogHead.open(shared);
  } finally {
    shared.close();
  }
}

/** The last worker must have ended. Throws TakeoverError. */
export function openMountMemory(folder: string): MountMemory {
  const shared = new MappedFolder(folder);
  return { shared, intents: IntentLog.open({ memory: shared, timers: new SystemTimers() }) };
}

/**
 * Moves the pending changes of a mount that no worker continues to the folder of unsent changes,
 * and removes `folder`. Returns their file. If it throws, as on a full disk, `folder` stays.
 */
export function leaveMountMemory(folder: string, logger: Logger): string | undefined {
  const left = readAbandoned(folder, logger);
  const file =
    left && writeUnsent(unsentFolder(), left.unsent, new Date(), left.wasBegun ? 'begun' : 'unsent');
  if (file !== undefined) {
    logger.warn({ file }, 'closed files are kept on the local disk, for the next mount');
  }
  fs.rmSync(folder, { recursive: true, force: true });
  return file;
}

function readAbandoned(folder: string, logger: Logger): ReturnType<typeof abandonedChanges> {
  const memory = new MappedFolder(folder);
  let intents: IntentLog | undefined;
  try {
    if (!fs.existsSync(folder) || memory.names().length === 0) return undefined;
    intents = IntentLog.open({ memory, timers: new SystemTimers() });
    return abandonedChanges(intents);
  } catch (error) {
    if (!(error instanceof DamagedLog)) throw error;
    logger.error({ err: error, folder }, 'changes of a dead mount since their last fsync may be lost');
    return undefined;
  } finally {
    intents?.close();
    memory.close();
  }
}
