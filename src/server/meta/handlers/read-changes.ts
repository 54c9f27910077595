import type { KeyRights } from '../../../core/rules/permissions/key-rights.ts';
import type { ChangesPage, ReadChanges } from '../../../gen/ringfs/v1/journal.ts';
import type { SessionContext } from '../requests/context.ts';

/** One page of the changes of a path. It may wait for them. */
export async function readChanges(ctx: SessionContext, request: ReadChanges): Promise<ChangesPage> {
  const { replica, lead, rights } = ctx;
  await replica.readBarrier();
  const page = await lead.past.watches.read(request, rights, async () => {
    const key = await lead.permissions.withRemoved(rights);
    return key && ((directory, wanted) => mayUse(key, directory, wanted));
  });
  // A reader may look at a changed file through another client, whose cache must be recalled.
  if (page.changes.length > 0) await Promise.all([lead.leases.allSettled(0), lead.gracePeriod.wait()]);
  lead.check();
  return page;
}

async function mayUse(key: KeyRights, directory: number, wanted: number): Promise<boolean> {
  const attr = await key.tree.find(directory);
  return attr !== undefined && (await key.may(attr, wanted));
}
