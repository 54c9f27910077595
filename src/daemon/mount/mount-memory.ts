/** The memory that the workers of one mount hand to each other. */
import fs from 'node:fs';
import { LogHead } from '../../client/intents/head.ts';
import { IntentLog } from '../../client/intents/intent-log.ts';
import { MappedFolder } from '../../io/os/mapped-folder.ts';
import { SystemTimers } from '../../io/os/system-timers.ts';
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

/** Removes the folder of a mount that no worker continues. */
export function leaveMountMemory(folder: string, _logger: Logger): string | undefined {
  fs.rmSync(folder, { recursive: true, force: true });
  return undefined;
}
