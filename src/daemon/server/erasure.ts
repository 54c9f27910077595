import { FsError } from '../../base/errno.ts';
import type { GarbageReply, GarbageRequest } from '../../gen/ringfs/v1/admin.ts';
import type { Timers } from '../../ports/clock.ts';
import { numbered } from '../../text/output.ts';
import type { BlockRole } from './block-role.ts';
import type { MetaRole } from './meta-role.ts';

/** A replica that applies no entry for this long is not waited for. */
const CATCH_UP_SILENCE_MS = 10_000;
const CATCH_UP_POLL_MS = 100;

interface Parts {
  readonly meta: MetaRole | undefined;
  readonly block: BlockRole | undefined;
  readonly timers: Timers;
  readonly isRunning: boolean;
}

export const isErasure = ({ dryRun, eraseGarbage, eraseFilesUpTo }: GarbageRequest): boolean =>
  !dryRun && (eraseGarbage === true || eraseFilesUpTo !== undefined);

/** The part of one server in an erasure. A failure is an answer. */
export async function eraseStep(parts: Parts, { eraseFilesUpTo }: GarbageRequest): Promise<GarbageReply> {
  try {
    if (!parts.isRunning) throw new Error('the server is starting, stopping, or repairing its metadata');
    if (eraseFilesUpTo === undefined) return { erasedGarbage: await parts.meta?.server.eraseGarbage() };
    await eraseFiles(parts, eraseFilesUpTo);
    return { erasedFiles: true };
  } catch (error) {
    return { eraseProblem: error instanceof FsError ? error.reason : (error as Error).message };
  }
}

async function eraseFiles({ meta, block, timers }: Parts, index: number): Promise<void> {
  const segments = (await block?.erase()) ?? 0;
  if (meta !== undefined) {
    const { replica } = meta;
    for (let sinceMs = timers.nowMs(); replica.appliedIndex() < index; ) {
      if (timers.nowMs() > sinceMs + CATCH_UP_SILENCE_MS) {
        throw new Error('its metadata is behind the leader');
      }
      const before = replica.appliedIndex();
      await timers.sleep(CATCH_UP_POLL_MS);
      if (replica.appliedIndex() > before) sinceMs = timers.nowMs();
    }
    await replica.erase(index);
  }
  if (segments > 0) {
    throw new Error(
      `${numbered(segments, 'segment is', 'segments are')} damaged, in quarantine, or without room for a copy`,
    );
  }
}
