import { findAttrs } from '../../../core/namespace/read.ts';
import { unmarkedSince } from '../../../core/namespace/usage/change-marks.ts';
import { maySum } from '../../../core/rules/permissions/requests.ts';
import type { ChangedDirectories, FindUnchanged } from '../../../gen/ringfs/v1/versions.ts';
import { onlyInside } from '../access/key-rights.ts';
import type { SessionContext } from '../requests/context.ts';

/** A directory whose usage the client may not learn counts as changed. */
export async function findUnchanged(
  ctx: SessionContext,
  { directories, from, to }: FindUnchanged,
): Promise<ChangedDirectories> {
  const { lead, replica, rights } = ctx;
  const isRolledUp = await lead.usage.rollUpTo(to);
  const unmarked = isRolledUp ? await unmarkedSince(replica.state, directories, from) : undefined;
  if (unmarked === undefined || rights === undefined) {
    return { known: unmarked !== undefined, directories: unmarked ?? [] };
  }
  const key = await lead.permissions.of(rights);
  const shown: number[] = [];
  for (const attr of await onlyInside(ctx, await findAttrs(replica.state, unmarked))) {
    if (key === undefined || (await maySum(key, attr))) shown.push(attr.ino);
  }
  return { known: true, directories: shown };
}
