import { ROOT_INO } from '../../../base/ids.ts';
import type { Scope } from '../../../core/namespace/history/scopes.ts';
import type { Snapshot } from '../../../gen/ringfs/v1/namespace.ts';
import type { SessionContext } from '../requests/context.ts';

/**
 * The part of a snapshot that the client may read. Undefined: none.
 *
 * A client with a path gets what was in its directory then, if the snapshot has that directory. It
 * gets no snapshot from before its key, because the directory may have served others then.
 */
export async function scopeOf(
  { rights, lead }: SessionContext,
  snapshot: Snapshot,
): Promise<Scope | undefined> {
  const root = rights?.subtree?.ino ?? ROOT_INO;
  if (root === ROOT_INO) return snapshot;
  const { time, moment } = snapshot;
  const { sec = 0, nsec = 0 } = rights?.added ?? {};
  if (time === undefined || time.sec < sec || (time.sec === sec && time.nsec < nsec)) return undefined;
  return (await lead.past.scopes.has(snapshot, root, false)) ? { moment, root } : undefined;
}
