import type { Attr } from '../../../src/gen/ringfs/v1/namespace.ts';
import { HolderAccess, type Need } from '../../../src/server/meta/leader/coherence/holder-access.ts';
import { DirectoryRecalls } from '../../../src/server/meta/leader/coherence/leases/directory-recalls.ts';
import { LeasedFiles } from '../../../src/server/meta/leader/coherence/leases/leased-files.ts';
import { SharedFiles } from '../../../src/server/meta/leader/coherence/shared-files.ts';
import { NO_RECALL_OF_ROOTS, plantParts } from '../../support/meta/planted-parts.ts';
import type { Mutation } from './mutation.ts';

/** Mistakes in the lending of delegated directories to readers. */
export const LOAN_MUTATIONS = {
  /** The leader takes all directories of a holder for lent once its stream has ended. */
  'lend-detached': {
    methods: (mock) => {
      plantParts(mock, {
        HolderAccess: class extends HolderAccess {
          override close() {
            super.close();
            this.share = () => true;
          }
        },
      });
    },
  },
  /** The end of any delegation ends the loans under the others too. */
  'end-all-loans': {
    methods: (mock) => {
      plantParts(mock, {
        HolderAccess: class extends HolderAccess {
          readonly #roots = new Set<number>();
          override share(need: Need, mark?: number) {
            this.#roots.add(need.root);
            return super.share(need, mark);
          }
          override ended() {
            for (const root of this.#roots) super.ended(root);
          }
        },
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
  /** The leader gives a holder the files of its reclaim, and does not recall them. */
  'free-unrecalled': {
    methods: (mock) => {
      plantParts(mock, {
        DirectoryRecalls: class extends DirectoryRecalls {
          override recall(...[inos, session, single]: Parameters<DirectoryRecalls['recall']>) {
            return super.recall(inos, session, single && { ...single, files: [] });
          }
        },
        SharedFiles: class extends SharedFiles {
          override exclusiveAmong = (_holder: number, files: readonly number[]) => [...files];
        },
      });
    },
  },
  /** A reader changes a new directory that was lent to it, and the delegation above it stays. */
  'commit-past-cover': {
    methods: (mock) => plantParts(mock, NO_RECALL_OF_ROOTS),
  },
} as const satisfies Readonly<Record<string, Mutation>>;
