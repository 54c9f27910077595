import { RESTORE_INDEX_GAP } from '../../../src/server/meta/limits.ts';
import type { NamespaceMachine } from './namespace-machine.ts';

const ALL = { gte: Uint8Array.of(0), lt: Uint8Array.of(0xff) };

/**
 * Gives `to` the rows of `from`: as a loaded dump with this epoch, or as a disk image without one.
 */
export function copyMachine(from: NamespaceMachine, to: NamespaceMachine, epoch = ''): void {
  to.store.writeSync([
    ...to.store.scanSync(ALL).map(([key]) => ({ type: 'del', key }) as const),
    ...from.store.scanSync(ALL).map(([key, value]) => ({ type: 'put', key, value }) as const),
  ]);
  to.view.clear();
  to.skipIndexes(from.index - to.index + (epoch === '' ? 0 : RESTORE_INDEX_GAP));
  if (epoch !== '') to.apply({ body: { $case: 'beginEpoch', value: { id: epoch, nextIno: 0 } } });
}
