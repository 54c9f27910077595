import { ChangeLog } from '../../../src/client/meta/write-behind/change-log.ts';
import { Lending } from '../../../src/client/meta/write-behind/lending.ts';
import { LentFiles } from '../../../src/client/meta/write-behind/lent-files.ts';
import type { Granted, Look } from '../../../src/gen/ringfs/v1/meta.ts';
import type { Attr } from '../../../src/gen/ringfs/v1/namespace.ts';
import { DirectoryRecalls } from '../../../src/server/meta/leader/directory-recalls.ts';
import { FileLoans } from '../../../src/server/meta/leader/file-loans.ts';
import { LeasedFiles } from '../../../src/server/meta/leader/leased-files.ts';
import { Lender, type Need } from '../../../src/server/meta/leader/lender.ts';
import { Reach } from '../../../src/server/meta/reach.ts';
import type { Mutation } from './mutation.ts';

/** Mistakes in the lending of delegated directories to readers. */
export const LOAN_MUTATIONS = {
  /** A holder answers a look before the cluster has its changes. */
  'lend-unsent': {
    methods: (mock) => {
      const { giveBack } = ChangeLog.prototype;
      mock.method(ChangeLog.prototype, 'giveBack', function (this: ChangeLog, inos: number[] | 'all') {
        const answered = giveBack.call(this, inos);
        return inos.length === 0 ? Promise.resolve() : answered;
      });
    },
  },
  /** A holder goes on without waiting until the leases of the readers are recalled. */
  'reclaim-alone': {
    methods: (mock) =>
      mock.method(Lending.prototype, 'reclaim', function (this: Lending) {
        this.reclaimed({ inos: [] });
        return Promise.resolve();
      }),
  },
  /** A holder that has reclaimed one directory takes all for its own. */
  'reclaim-all': {
    methods: (mock) => {
      const { reclaimed } = Lending.prototype;
      mock.method(Lending.prototype, 'reclaimed', function (this: Lending) {
        reclaimed.call(this, { inos: [] });
      });
    },
  },
  /** A holder answers a look, and goes on as if all its directories were busy. */
  'lend-busy': {
    methods: (mock) => {
      const { look } = Lending.prototype;
      mock.method(Lending.prototype, 'look', function (this: Lending, request: Look) {
        const answer = look.call(this, request);
        this.reclaimed({ inos: [] });
        return answer;
      });
    },
  },
  /** The leader takes all directories of a holder for lent once its stream has ended. */
  'lend-detached': {
    methods: (mock) => {
      const { close } = Lender.prototype;
      mock.method(Lender.prototype, 'close', function (this: Lender) {
        close.call(this);
        this.lend = () => true;
      });
    },
  },
  /** The end of any delegation ends the loans under the others too. */
  'end-all-loans': {
    methods: (mock) => {
      const { lend, ended } = Lender.prototype;
      const roots = new Set<number>();
      mock.method(Lender.prototype, 'lend', function (this: Lender, need: Need, tick: number) {
        roots.add(need.root);
        return lend.call(this, need, tick);
      });
      mock.method(Lender.prototype, 'ended', function (this: Lender) {
        for (const root of roots) ended.call(this, root);
      });
    },
  },
  /** A file that its holder once had for itself is not recalled from later readers. */
  'own-for-good': {
    methods: (mock) => {
      const { note } = LeasedFiles.prototype;
      mock.method(LeasedFiles.prototype, 'note', function (this: LeasedFiles, attr: Attr) {
        if (this.directoryOf(attr.ino) !== attr.parent) note.call(this, attr);
      });
    },
  },
  /** A holder that has a directory back changes the files that stay lent. */
  'change-lent-files': {
    methods: (mock) => void mock.method(LentFiles.prototype, 'has', () => false),
  },
  /** A holder takes a file for its own, although its directory was lent since. */
  'own-past-loan': {
    methods: (mock) => {
      const { told } = LentFiles.prototype;
      const keeping: typeof told = function (this: LentFiles, directories) {
        told.call(this, directories, () => false);
      };
      mock.method(LentFiles.prototype, 'told', keeping);
    },
  },
  /** A holder takes a file for its own, as it was under an earlier delegation. */
  'own-past-grant': {
    methods: (mock) => {
      const { granted } = Lending.prototype;
      mock.method(Lending.prototype, 'granted', function (this: Lending, grant: Granted) {
        granted.call(this, { ...grant, delegations: [] });
      });
    },
  },
  /** The leader gives a holder the files of its reclaim, and does not recall them. */
  'free-unrecalled': {
    methods: (mock) => {
      const { recall } = DirectoryRecalls.prototype;
      const partial: typeof recall = function (this: DirectoryRecalls, inos, session, single) {
        return recall.call(this, inos, session, single && { ...single, files: [] });
      };
      mock.method(DirectoryRecalls.prototype, 'recall', partial);
      mock.method(FileLoans.prototype, 'unsharedAmong', (_holder: number, files: number[]) => files);
    },
  },
  /** A reader changes a new directory that was lent to it, and the delegation above it stays. */
  'commit-past-cover': {
    methods: (mock) => void mock.method(Reach.prototype, 'recallCovers', () => Promise.resolve()),
  },
} as const satisfies Readonly<Record<string, Mutation>>;
