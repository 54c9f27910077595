import { HeldDelegations } from '../../../src/client/meta/write-behind/held-delegations.ts';
import type { Attr } from '../../../src/gen/ringfs/v1/namespace.ts';
import { DelegationTable } from '../../../src/server/meta/leader/delegation-table.ts';
import { Reach } from '../../../src/server/meta/reach.ts';
import type { Mutation } from './mutation.ts';

/** Mistakes in the rules for covers: for moves of directories, hard links and changed trees. */
export const MOVE_MUTATIONS = {
  /** A cover outlives the delegation below which its directory or file has got a name. */
  'covers-apart': { methods: (mock) => mock.method(HeldDelegations.prototype, 'join', () => undefined) },
  /** The leader looks for the cover of a moved directory only where it was made. */
  'move-unnoticed': {
    methods: (mock) => mock.method(DelegationTable.prototype, 'movedDirectory', () => undefined),
  },
  /** The leader grants a directory that a client asks for, although another client covers it. */
  'tree-past-cover': {
    methods: (mock) => {
      const { foreignRootsOf } = Reach.prototype;
      mock.method(Reach.prototype, 'foreignRootsOf', function (this: Reach, attr: Attr) {
        return foreignRootsOf.call(this, attr).filter((root) => root === attr.ino);
      });
    },
  },
} as const satisfies Readonly<Record<string, Mutation>>;
