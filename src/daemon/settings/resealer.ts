import { reseal } from '../../admin/settings/reseal.ts';
import { Chore } from '../../ports/chore.ts';
import { rowsOfReplica, type ServiceComponents } from './replica-settings.ts';

const INTERVAL_MS = 20_000;

/** While the leader has two keys, it seals all settings with the newer one. */
export class Resealer extends Chore {
  constructor(components: ServiceComponents) {
    const run = async (): Promise<void> => {
      const [replica, wrap] = [components.replica(), components.wrap()];
      if (replica?.isLeader() === true && wrap !== undefined) await reseal(rowsOfReplica(replica), wrap);
    };
    super(components, { intervalMs: INTERVAL_MS, failure: 'the settings were not sealed anew', run });
  }
}
