import { writeSync } from 'node:fs';
import { settlesWithin } from '../../src/base/async.ts';
import { standardLog } from '../../src/io/log/log-file.ts';
import { ifReadable } from '../../src/io/os/if-readable.ts';
import { SystemTimers } from '../../src/io/os/system-timers.ts';
import type { StoreReport } from '../control-socket.ts';
import type { Holder } from './holder.ts';
import { placeOf } from './keeper-socket.ts';
import type { KeptMount, Program } from './kept-mount.ts';
import { WorkerProcess } from './worker-process.ts';

/** Time to write the intent log to the local disk. If that fails, the next mount does it. */
const LEAVE_MS_MAX = 30_000;

/** Writes to standard error, which is the log of a mount in the background. */
export function complain(text: string): void {
  ifReadable(() => writeSync(standardLog()?.follow() ?? 2, `ringfs: ${text}\n`));
}

/**
 * Ends a mount that has no worker. The dead mount stays, and covers the bare directory. The abort
 * comes last, so that a new mount on that directory finds the unsent changes.
 */
export async function abandon(
  kept: KeptMount,
  { holder, program }: { readonly holder: Holder; readonly program: Program },
  reason: string,
): Promise<StoreReport> {
  const { settings } = kept.state;
  complain(`${settings.mountPoint} is no longer served: ${reason}`);
  const leaver = new WorkerProcess(program, { role: 'leaver', folder: kept.folder, settings, reason });
  await settlesWithin(leaver.ended, LEAVE_MS_MAX, new SystemTimers());
  leaver.signal('SIGKILL');
  // Closing is not enough while another process holds the connection.
  await holder.abort(placeOf(kept).device).catch((error: unknown) => complain(String(error)));
  return leaver.lastReport ?? { state: 'lost', reason };
}
