/** The memory that the workers of one mount hand to each other. */
import fs from 'node:fs';
import path from 'node:path';
import { abandonedChanges } from '../../client/meta/write-behind/log/abandoned-changes.ts';
import { DamagedLog, LogHead } from '../../client/state/head.ts';
import { IntentLog } from '../../client/state/intent-log.ts';
import { ifReadable, readProc } from '../../io/os/if-readable.ts';
import { MappedFolder } from '../../io/os/mapped-folder.ts';
import { SystemTimers } from '../../io/os/system-timers.ts';
import { unsentFolder, writeUnsent } from '../../io/os/unsent-folder.ts';
import type { Logger } from '../../ports/logger.ts';

/** A map is longer than its file by less than a page, which has at most this size. */
const PAGE_BYTES_MAX = 65_536;

export interface MountMemory {
  readonly shared: MappedFolder;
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

/**
 * Why a successor could not open the memory. `workerPid` is the process that still writes to it.
 * Throws TakeoverError if this program cannot read its head.
 */
export function problemOfMemory(folder: string, workerPid: number | undefined): string | undefined {
  const lost = workerPid === undefined ? undefined : lostRegion(folder, workerPid);
  if (lost !== undefined) return `the intent log has lost its file ${lost}`;
  const shared = new MappedFolder(folder);
  try {
    const head = LogHead.open(shared);
    // A read can fall into a commit of the worker.
    const { unshared } = ifReadable(() => head.read()) ?? ifReadable(() => head.read()) ?? head.read();
    return unshared > 0 ? 'the intent log is incomplete: its file system is full' : undefined;
  } finally {
    shared.close();
  }
}

/** Only the worker knows which files belong to the memory. /proc shows them for every release. */
function lostRegion(folder: string, pid: number): string | undefined {
  const maps = (): string => readProc(`${pid}/maps`);
  const own = `/${path.basename(path.dirname(folder))}/`;
  for (const [line, start, end, mapped = ''] of maps().matchAll(/^(\w+)-(\w+) rw-s [^/\n]*(\/.*)$/gm)) {
    // A preloaded library may have shared files too.
    if (!mapped.includes(own) && !mapped.includes('.mem')) continue;
    // The name of a deleted file has a suffix, so it is not found.
    const file = path.join(folder, path.basename(mapped));
    const size = ifReadable(() => {
      fs.accessSync(file, fs.constants.R_OK | fs.constants.W_OK);
      return fs.statSync(file).size;
    });
    const mappedBytes = Number(BigInt(`0x${end}`) - BigInt(`0x${start}`));
    const isWhole = file.endsWith('.mem') && size !== undefined && size + PAGE_BYTES_MAX > mappedBytes;
    // The worker may have given the region back meanwhile.
    if (!isWhole && maps().includes(line)) return mapped;
  }
  return undefined;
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
