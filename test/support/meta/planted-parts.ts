import type { TestContext } from 'node:test';
import type { CoherenceParts } from '../../../src/server/meta/leader/coherence/coherence.ts';
import { ImplicitDelegations } from '../../../src/server/meta/leader/coherence/implicit-delegations.ts';
import { Reach } from '../../../src/server/meta/leader/coherence/reach.ts';

/** Fixtures and simulations give these parts to each metadata server that they start. */
export const planted = { parts: (): CoherenceParts => ({}) };

/** Replaces parts of the leader in the servers that start during the rest of this test. */
export function plantParts(mock: TestContext['mock'], parts: CoherenceParts): void {
  mock.method(planted, 'parts', () => parts);
}

/** A leader that knows only the delegations with a row. */
export const NO_IMPLICIT_DELEGATIONS: CoherenceParts = {
  ImplicitDelegations: class extends ImplicitDelegations {
    override hasPossibleRoots = () => false;
  },
};

/** A leader that looks for the root over a moved directory only where that was made. */
export const UNNOTICED_MOVES: CoherenceParts = {
  ImplicitDelegations: class extends ImplicitDelegations {
    override movedDirectory = () => undefined;
  },
};

/** A leader of RingFS 0.1.0 proposes a commit without a recall of the roots over its inodes. */
export const NO_RECALL_OF_ROOTS: CoherenceParts = {
  Reach: class extends Reach {
    override recallImplicit = () => Promise.resolve();
  },
};
