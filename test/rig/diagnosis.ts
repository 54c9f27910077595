/** What `ringfs status --json` must say about a half-broken machine. */
import { until } from './commands.ts';
import type { Stage } from './scenario.ts';
import type { ClusterStatus } from './status-watcher.ts';

/** The product aims at 15 s. A loaded machine may take longer, and the timeline shows that. */
const NAMED_MS = 60_000;
const OK_MS = 300_000;

export type Part = 'disk' | 'network';

/** All that the status complains about, for a message. */
export function complaintsOf({ health, servers, risks }: ClusterStatus): string {
  const rows = servers.filter((server) => server.health !== 'ok');
  return [
    health,
    ...rows.map((row) => `${row.id} is ${row.health}: ${row.detail}`),
    ...risks.map(({ what }) => what),
  ].join('; ');
}

/** Polls the status until it fits. The error has the last one. */
export async function untilStatus(
  { rig }: Stage,
  what: string,
  timeoutMs: number,
  fits: (status: ClusterStatus) => boolean | Promise<boolean>,
  look: 'status' | 'printedStatus' = 'status',
): Promise<ClusterStatus> {
  let last: ClusterStatus | undefined;
  await until(what, timeoutMs, async () => {
    last = await rig[look]();
    return await fits(last);
  }).catch((error: Error) => {
    throw new Error(`${error.message}; the status is ${last ? complaintsOf(last) : 'missing'}`, {
      cause: error,
    });
  });
  return last!;
}

/** Waits until the status names this part of `server`. Throws if it blames another server too. */
export async function untilNamed(stage: Stage, server: string, part: Part): Promise<void> {
  const fromMs = stage.elapsedMs;
  const status = await untilStatus(
    stage,
    `the status names the ${part} of ${server}`,
    NAMED_MS,
    ({ health, faults = [] }) =>
      health !== 'ok' && faults.some((fault) => fault.server === server && fault.part === part),
    'printedStatus',
  );
  stage.note(
    `after ${((stage.elapsedMs - fromMs) / 1000).toFixed(1)} s, the status is ${complaintsOf(status)}`,
  );
  const innocent = status.faults!.find((fault) => fault.server !== server);
  if (innocent !== undefined) throw new Error(`the status blames the sound server ${innocent.server}`);
}

/** Waits until the ring is without `server`, and the other nodes have replaced its copies. */
export async function untilReplaced(stage: Stage, server: string): Promise<void> {
  const others = stage.rig.servers.length - 1;
  await untilStatus(stage, `the copies of ${server} are replaced`, OK_MS, ({ servers }) =>
    servers.every(
      ({ id, ring }) => id === server || (ring?.members === others && ring.underReplicated === 0),
    ),
  );
  stage.note(`${server} has left the ring, and its copies are replaced`);
}

/** Waits until the status has no complaint at all, and the ring has all servers. */
export async function untilOk(stage: Stage): Promise<void> {
  const { length } = stage.rig.servers;
  await untilStatus(
    stage,
    'the status is ok',
    OK_MS,
    ({ health, servers }) => health === 'ok' && servers.every(({ ring }) => ring?.members === length),
  );
}
