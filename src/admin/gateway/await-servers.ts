import { callAdmin } from '../../io/grpc/admin-client.ts';
import { SystemTimers } from '../../io/os/system-timers.ts';
import { clusterReport, type ServerReport, type Target } from '../health/cluster-report.ts';

const POLL_INTERVAL_MS = 500;
const WAKE_TIMEOUT_MS = 3_000;

/** Whether a server has not applied the row of this version yet. */
export const isPending = ({ gateway }: ServerReport, version: number): boolean =>
  gateway !== undefined && (gateway.version < version || gateway.state === 'starting');

/** Reports of all servers, once those that answer have applied `version`, or after `timeoutMs`. */
export async function awaitServers(
  targets: readonly Target[],
  version: number,
  timeoutMs: number,
): Promise<readonly ServerReport[]> {
  const timers = new SystemTimers();
  const endMs = timers.nowMs() + timeoutMs;
  for (;;) {
    const { servers } = await clusterReport(targets);
    const pending = servers.filter((server) => isPending(server, version));
    if (pending.length === 0 || timers.nowMs() >= endMs) return servers;
    // Each request for the settings makes a server look at them, also one that cannot answer it.
    const request = { ask: { $case: 'read', value: 'gateway' } } as const;
    const behind = pending.filter(({ gateway }) => gateway!.version < version);
    await Promise.allSettled(
      behind.map(({ address }) => callAdmin(address, 'manageSettings', request, WAKE_TIMEOUT_MS)),
    );
    await timers.sleep(POLL_INTERVAL_MS);
  }
}
