import type { MetaServer } from '../../../src/server/meta/meta-server.ts';

/** Evicts the clients that have been silent for `leastMs`, as an operator would. Never rejects. */
export async function evictSilent(leader: MetaServer | undefined, leastMs: number): Promise<void> {
  const silent = leader?.silentClients()?.clients.filter(({ silentMs }) => silentMs >= leastMs) ?? [];
  await Promise.allSettled(silent.map(({ session }) => leader!.evict(session)));
}
