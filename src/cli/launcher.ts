/**
 * Becomes dist/cli/main.js. It turns on the compile cache of Node.js, and then runs program.cjs,
 * which is main.ts with all that it imports. A mount in the foreground runs keeper.cjs instead.
 */

import { mkdirSync } from 'node:fs';
import module from 'node:module';
import { WORKER_VARIABLE } from '../../mount/keeper/messages.ts';
import { ownUid, rootFolder, userFolder } from '../../mount/user-folder.ts';
import { MIB } from '../base/limits.ts';
import { standardLog } from '../io/log/log-file.ts';
import { memoryLimit } from '../io/os/cgroups.ts';
import { isPrivateFolder } from '../io/os/state-folder.ts';
import type * as KeeperEntry from './keeper-entry.ts';

/** Node.js 20 lacks the function. */
const { enableCompileCache } = module as { enableCompileCache?: (folder: string) => unknown };

/** The default folder of Node.js is not used, because another user could have put code there. */
function useCompileCache(): void {
  if (enableCompileCache === undefined) return;
  const uid = ownUid();
  const folder = `${uid === 0 ? rootFolder() : userFolder(uid)}-cache`;
  try {
    mkdirSync(folder, { recursive: true, mode: 0o700 });
  } catch {
    return; // the command only starts more slowly
  }
  if (isPrivateFolder(folder, uid)) enableCompileCache(folder);
}

/** Below this limit, the kernel may kill a process before it has read its options. */
const START_BYTES_MIN = 160 * MIB;

function warnOfSmallLimit(): void {
  const limit = memoryLimit();
  if (limit === undefined || limit.bytes >= START_BYTES_MIN) return;
  const has = `${limit.file} allows only ${Math.round(limit.bytes / MIB)} MiB`;
  process.stderr.write(`ringfs: ${has}, so the kernel may kill this process; give it 256 MiB\n`);
}

// Without a handler, Node.js would start its debugger. The `ringfs` script covers the time before.
process.on('SIGUSR1', () => {});
// A worker inherits the descriptors of its keeper, whose log may have been rotated since.
standardLog()?.follow();
process.on('uncaughtExceptionMonitor', () => standardLog()?.follow());

const load = module.createRequire(import.meta.url);
const isWorker = process.env[WORKER_VARIABLE] !== undefined;
if (!isWorker && ['mount', 'server', 'up'].some((name) => process.argv.includes(name))) warnOfSmallLimit();
if (process.platform === 'linux' && !isWorker && process.argv.includes('mount')) {
  const { wantsKeeper, runKeeper } = load('./keeper.cjs') as typeof KeeperEntry;
  if (wantsKeeper(process.argv.slice(2))) await runKeeper();
}
useCompileCache();
load('./program.cjs');
