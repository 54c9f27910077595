import { ringfs, until } from './test-cluster.ts';

/** Evicts the clients that servers with old data remember, so a test need not wait for them. */
export async function evictAll(servers: string): Promise<void> {
  await until('no session is left', () => {
    const { status, stdout } = ringfs('sessions', '--json', '--servers', servers);
    if (status !== 0) return undefined;
    const { sessions } = JSON.parse(stdout) as { sessions: { id: number }[] };
    for (const { id } of sessions) ringfs('evict', String(id), '--servers', servers);
    return sessions.length === 0 || undefined;
  });
}
