import type { HealthEvent } from '../../core/health/health-model.ts';
import { DiskUse } from '../../gen/ringfs/v1/health.ts';
import type { Logger } from '../../ports/logger.ts';

/** docs/operate/diagnosis.md lists these lines. */
const LINES: Readonly<Record<HealthEvent['what'], string>> = {
  begun: 'health: a server has a fault',
  ended: 'health: a fault has ended',
  'left-ring': 'health: a block node leaves the ring',
  'kept-in-ring': 'health: a block node with a bad disk stays in the ring, which cannot spare it',
  avoided: 'health: reads and writes go around a block node',
  'handed-over': 'health: the leader hands over',
  'kept-lead': 'health: a faulty leader stays, because too few followers are sound',
};

export function logEvent(
  logger: Logger,
  { what, finding }: HealthEvent,
  successor: string | undefined,
): void {
  const { server, part, kind, detail, disk } = finding;
  const fields = {
    ...{ faulty: server, part, kind, detail },
    ...(disk !== undefined && { disk: disk === DiskUse.METADATA ? 'metadata' : 'blocks' }),
    ...(what === 'handed-over' && { successor }),
  };
  if (what === 'ended') logger.info(fields, LINES[what]);
  else logger.warn(fields, LINES[what]);
}
