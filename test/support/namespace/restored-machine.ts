import { FORMAT_VERSION } from '../../../src/core/namespace/cluster.ts';
import { RestoreStage } from '../../../src/gen/ringfs/v1/restoration.ts';
import { NamespaceMachine } from './namespace-machine.ts';

/** The state of a cluster that was restored from a backup, and may be a drill. */
export function restoredMachine() {
  const machine = new NamespaceMachine();
  const restored = { id: 'epoch', nextIno: 0 };
  const init = { clusterId: 'c', time: undefined, replicas: 3, formatVersion: FORMAT_VERSION, restored };
  machine.apply({ body: { $case: 'initCluster', value: init } });
  const advance = (stage: RestoreStage): void => {
    const next = { stage, formerEpochs: [], formerAddresses: [] };
    machine.apply({ body: { $case: 'advanceRestore', value: { next } } });
  };
  advance(RestoreStage.HELD);
  return { machine, takeOver: () => advance(RestoreStage.TAKEN_OVER) };
}
