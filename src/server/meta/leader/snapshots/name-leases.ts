import { SNAPSHOT_NAMES_INO } from '../../../../base/ids.ts';
import type { GracePeriod } from '../coherence/leases/grace-period.ts';
import type { LeaseTable } from '../coherence/leases/leases.ts';

export interface NameLeases {
  readonly leases: LeaseTable;
  readonly gracePeriod: Pick<GracePeriod, 'wait'>;
  check(): void;
}

/**
 * Runs `change`, which may end a name of the past or give it another meaning. It returns only when
 * no client uses a name from before. That also holds after an error, which may hide a success.
 */
export async function changingNames<T>(lead: NameLeases, change: () => Promise<T>): Promise<T> {
  try {
    return await change();
  } finally {
    lead.leases.recallUnchanged([SNAPSHOT_NAMES_INO]);
    await Promise.all([lead.leases.settled([SNAPSHOT_NAMES_INO], 0), lead.gracePeriod.wait()]);
    lead.check();
  }
}
