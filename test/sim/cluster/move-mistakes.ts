import { HeldDelegations } from '../../../src/client/meta/write-behind/held-delegations.ts';
import { DelegationTable } from '../../../src/server/meta/leader/delegation-table.ts';
import type { Mutation } from './mutation.ts';

/** Mistakes in the rules for moves of directories and for hard links. */
export const MOVE_MUTATIONS = {
  /** A cover outlives the delegation below which its directory or file has got a name. */
  'covers-apart': { methods: (mock) => mock.method(HeldDelegations.prototype, 'join', () => undefined) },
  /** The leader looks for the cover of a moved directory only where it was made. */
  'move-unnoticed': {
    methods: (mock) => mock.method(DelegationTable.prototype, 'movedDirectory', () => undefined),
  },
} as const satisfies Readonly<Record<string, Mutation>>;
