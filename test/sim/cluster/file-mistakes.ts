import { HeldFiles } from '../../../src/client/meta/write-behind/held-files.ts';
import { CommitContext } from '../../../src/core/namespace/context.ts';
import type { Granted } from '../../../src/core/namespace/types.ts';
import { DelegationTable } from '../../../src/server/meta/leader/delegation-table.ts';
import { Reach } from '../../../src/server/meta/reach.ts';
import { RelayOrder } from '../../../src/server/meta/relay-order.ts';
import type { Mutation } from './mutation.ts';

/** Mistakes in the delegations of single files. */
export const FILE_MUTATIONS = {
  /** The leader answers reads as if only directories were delegated. */
  'read-past-files': {
    methods: (mock) => {
      const files = new Set<number>();
      const { granted, holderOf } = DelegationTable.prototype;
      mock.method(DelegationTable.prototype, 'granted', function (this: DelegationTable, grant: Granted) {
        for (const { ino } of grant.files) files.add(ino);
        granted.call(this, grant);
      });
      mock.method(DelegationTable.prototype, 'holderOf', function (this: DelegationTable, ino: number) {
        return files.has(ino) ? undefined : holderOf.call(this, ino);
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
  'lend-to-rival': { methods: (mock) => void mock.method(Reach.prototype, 'rivalFor', () => undefined) },
  /** A client goes on changing a file that it has given back. */
  'keep-returned-file': { methods: (mock) => void mock.method(HeldFiles.prototype, 'end', () => undefined) },
  /** A relay forwards the answer to a batch before the grant that this batch has ended. */
  'reply-before-grant': {
    methods: (mock) => void mock.method(RelayOrder.prototype, 'reply', () => undefined),
  },
} as const satisfies Readonly<Record<string, Mutation>>;
