import type { Attr } from '../../../src/gen/ringfs/v1/namespace.ts';
import { GrantAdmission } from '../../../src/server/meta/leader/coherence/grant-admission.ts';
import { Reach } from '../../../src/server/meta/leader/coherence/reach.ts';
import { plantParts, UNNOTICED_MOVES } from '../../support/meta/planted-parts.ts';
import type { Mutation } from './mutation.ts';

/** Mistakes in the rules for covers: for moves of directories, hard links and changed trees. */
export const MOVE_MUTATIONS = {
  /** The leader looks for the cover of a moved directory only where it was made. */
  'move-unnoticed': {
    methods: (mock) => plantParts(mock, UNNOTICED_MOVES),
  },
  /** The leader grants a directory that a client asks for, although another client covers it. */
  'tree-past-cover': {
    methods: (mock) => {
      plantParts(mock, {
        GrantAdmission: class extends GrantAdmission {
          override mayHave = async () => true;
        },
        Reach: class extends Reach {
          override foreignRootsOf(attr: Attr) {
            return super.foreignRootsOf(attr).filter((root) => root === attr.ino);
          }
        },
      });
    },
  },
} as const satisfies Readonly<Record<string, Mutation>>;
