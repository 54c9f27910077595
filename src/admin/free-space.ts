import { settlesWithin } from '../base/async.ts';
import { MetaObserver } from '../client/meta/meta-observer.ts';
import { metaConnector } from '../io/grpc/connectors.ts';
import { createLogger } from '../io/log/pino-logger.ts';
import { systemRandom } from '../io/os/system-random.ts';
import { SystemTimers } from '../io/os/system-timers.ts';
import type { ClusterReport } from './health/cluster-report.ts';

/** A report is not held up longer for this one figure. */
const WAIT_MS = 1_000;

export interface ReportWithSpace extends ClusterReport {
  /**
   * Content that still fits with all its copies, as `df` shows it without a quota. Null if no
   * leader has told it. The sum of the nodes' free space is larger: it counts each copy, and shared
   * disks several times.
   */
  readonly freeBytes: number | null;
}

/** Asks the leader of the report what statfs(2) would ask it. */
export async function withFreeSpace(report: ClusterReport): Promise<ReportWithSpace> {
  const leader = report.servers.find(({ id }) => id === report.leader);
  if (leader === undefined) return { ...report, freeBytes: null };
  const timers = new SystemTimers();
  const observer = new MetaObserver(
    {
      connector: metaConnector(),
      timers,
      random: systemRandom,
      logger: createLogger({ level: 'silent', format: 'auto' }),
    },
    { addresses: [leader.address], name: 'ringfs status', clusterId: '' },
  );
  const asked = observer.statFs().then(
    ({ availableBytes }) => availableBytes,
    () => null,
  );
  const isAnswered = await settlesWithin(asked, WAIT_MS, timers);
  observer.close();
  return { ...report, freeBytes: isAnswered ? await asked : null };
}
