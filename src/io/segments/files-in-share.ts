import type { PoolShare } from '../os/pool-share.ts';
import type { SegmentFile, SegmentFiles } from './files.ts';

/** The same files. Those of their calls that can be many at a time wait for a thread of `share`. */
export function filesInShare(files: SegmentFiles, { reads, writes }: PoolShare): SegmentFiles {
  const inShare = (file: SegmentFile): SegmentFile => ({
    ...file,
    read: (into, offset) => reads.run(() => file.read(into, offset)),
    write: (parts, offset) => writes.run(() => file.write(parts, offset)),
  });
  return {
    ...files,
    create: async (segment) => inShare(await files.create(segment)),
    open: async (segment, mode) => inShare(await reads.run(() => files.open(segment, mode))),
    space: oneAtATime(() => files.space()),
    quarantined: oneAtATime(() => files.quarantined()),
  };
}

/** These calls must not wait behind the reads of clients, because a report waits for them. */
function oneAtATime<T>(call: () => Promise<T>): () => Promise<T> {
  let running: Promise<unknown> = Promise.resolve();
  let next: Promise<T> | undefined;
  // Callers share a call only if it begins after their own, so no result is too old.
  return () => {
    if (next !== undefined) return next;
    const shared = running.then(() => {
      next = undefined;
      return call();
    });
    next = shared;
    running = shared.catch(() => undefined);
    return shared;
  };
}
