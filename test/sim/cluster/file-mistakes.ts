import { CommitContext } from '../../../src/core/namespace/context.ts';
import { DelegationTable } from '../../../src/server/meta/leader/coherence/delegation-table.ts';
import { Reach } from '../../../src/server/meta/leader/coherence/reach.ts';
import { RelayOrder } from '../../../src/server/meta/streams/relay-order.ts';
import { plantParts } from '../../support/meta/planted-parts.ts';
import type { Mutation } from './mutation.ts';

/** Mistakes in the delegations of single files. */
export const FILE_MUTATIONS = {
  /** The leader answers reads as if only directories were delegated. */
  'read-past-files': {
    methods: (mock) => {
      const files = new Set<number>();
      plantParts(mock, {
        DelegationTable: class extends DelegationTable {
          override granted(session: number, ino: number, isFile: boolean) {
            if (isFile) files.add(ino);
            return super.granted(session, ino, isFile);
          }
          override holderOf(ino: number) {
            return files.has(ino) ? undefined : super.holderOf(ino);
          }
        },
      });
    },
  },
  /** The state machine applies a commit to a file that another session holds. */
  'commit-past-files': {
    methods: (mock) => {
      const { findInode } = CommitContext.prototype;
      mock.method(CommitContext.prototype, 'findInode', function (this: CommitContext, ino: number) {
        this.isAnswered = true;
        return findInode.call(this, ino);
      });
    },
  },
  /** A file is lent to the holder of its directory. */
  'lend-to-rival': {
    methods: (mock) => {
      plantParts(mock, {
        Reach: class extends Reach {
          override rivalFor = () => undefined;
        },
      });
    },
  },
  /** A relay forwards the answer to a batch before the grant that this batch has ended. */
  'reply-before-grant': {
    methods: (mock) => void mock.method(RelayOrder.prototype, 'reply', () => undefined),
  },
} as const satisfies Readonly<Record<string, Mutation>>;
