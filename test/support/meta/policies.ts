import { isRegular } from '../../../src/base/posix.ts';
import { defaultPolicy } from '../../../src/server/meta/leader/coherence/policy/default-policy.ts';
import type {
  CoherencePolicy,
  LeaderView,
  PolicyFactory,
} from '../../../src/server/meta/leader/coherence/policy/policy.ts';
import { VirtualTimers } from '../clock/virtual-timers.ts';

/** The default policy with some answers replaced. */
export const policyWith =
  (changes: (usual: CoherencePolicy) => Partial<CoherencePolicy>): PolicyFactory =>
  (view) => {
    const usual = defaultPolicy(view);
    return { ...usual, ...changes(usual) };
  };

/** Delegates no directory outside of time slices. */
export const FILES_ONLY = policyWith((usual) => ({
  grants: (session, occasion) => {
    if ('directories' in occasion) return [];
    const used = occasion.kind === 'lock' ? [occasion.file] : occasion.changes.inodes.map(({ attr }) => attr);
    return usual
      .grants(session, occasion)
      .filter((ino) => used.some((attr) => attr.ino === ino && isRegular(attr)));
  },
}));

/** The default policy, which adds the units of each time slice to `units`. */
export const recordingSlices = (units: Set<number>): PolicyFactory =>
  policyWith((usual) => ({
    observe: (event) => {
      if (event.kind === 'sliceBegan') for (const unit of event.units) units.add(unit);
      usual.observe(event);
    },
  }));

/** A leader without delegations or leases, whose sessions take all kinds of delegations. */
export const idleLeader = (changes: Partial<LeaderView> = {}): LeaderView => ({
  timers: new VirtualTimers(),
  takesDelegations: () => true,
  takesSlices: () => true,
  holderOf: () => undefined,
  isFree: () => true,
  isAwaited: () => false,
  sharedFiles: () => 0,
  ...changes,
});
