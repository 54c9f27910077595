import { readUsageState } from '../../../core/namespace/usage/read.ts';
import { isAllCounted } from '../../../core/namespace/usage/tables.ts';
import type { GetUsage, UsageReply } from '../../../gen/ringfs/v1/usage.ts';
import type { SessionContext } from '../context.ts';
import { flushHolders } from '../leader/coherence/flush-holders.ts';

/** Patience with a silent mount. The asking client gives a request up after 5 s. */
export const USAGE_FLUSH_MS_MAX = 3_000;

/** The usage of directories with all below them. What is no directory with a name has none. */
export async function getUsage(ctx: SessionContext, { inos, flush }: GetUsage): Promise<UsageReply> {
  const { lead, replica } = ctx;
  await replica.readBarrier();
  if (!isAllCounted(await readUsageState(replica.state))) return { usages: [], silentClients: 0 };
  const silent = flush ? await flushHolders(ctx, USAGE_FLUSH_MS_MAX) : [];
  const usages = (await lead.usage.sums(inos)) ?? [];
  lead.check();
  return { usages: [...usages], silentClients: silent.length };
}
