import { readUsageState } from '../../../core/namespace/usage/read.ts';
import { isAllCounted } from '../../../core/namespace/usage/tables.ts';
import { maySum } from '../../../core/rules/permissions/requests.ts';
import type { GetUsage, UsageReply } from '../../../gen/ringfs/v1/usage.ts';
import { Usage } from '../../../gen/ringfs/v1/usage.ts';
import { flushHolders } from '../leader/coherence/flush-holders.ts';
import type { SessionContext } from '../requests/context.ts';

/** Patience with a silent mount. The asking client gives a request up after 5 s. */
export const USAGE_FLUSH_MS_MAX = 3_000;

const NO_USAGE = Usage.decode(new Uint8Array());

/**
 * The usage of directories with all below them. What is no directory with a name has none, and so
 * has a directory that the client may not list.
 */
export async function getUsage(ctx: SessionContext, { inos, flush }: GetUsage): Promise<UsageReply> {
  const { lead, replica } = ctx;
  await replica.readBarrier();
  if (!isAllCounted(await readUsageState(replica.state))) return { usages: [], silentClients: 0 };
  const silent = flush ? await flushHolders(ctx, USAGE_FLUSH_MS_MAX) : [];
  const usages = [...((await lead.usage.sums(inos)) ?? [])];
  const key = await lead.permissions.of(ctx.rights);
  for (const at of key === undefined ? [] : usages.keys()) {
    const attr = await key!.tree.find(inos[at]!);
    if (attr === undefined || !(await maySum(key!, attr))) usages[at] = NO_USAGE;
  }
  lead.check();
  return { usages, silentClients: silent.length };
}
