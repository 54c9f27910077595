import { DefaultHolderPolicy } from '../../../src/client/meta/write-behind/policy/default-policy.ts';
import type { HolderFacts, ReturnOccasion } from '../../../src/client/meta/write-behind/policy/policy.ts';

class NeverIdle extends DefaultHolderPolicy {
  override surplus(occasion: ReturnOccasion): number[] {
    return super.surplus(occasion === 'idle' ? 'timer' : occasion);
  }
}

/** Options of a client that keeps its delegations through a pause, as if it worked elsewhere. */
export const BUSY_ELSEWHERE = { parts: { policy: (facts: HolderFacts) => new NeverIdle(facts) } };
