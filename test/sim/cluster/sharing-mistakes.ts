import type { TestContext } from 'node:test';
import { DirectoryCache } from '../../../src/client/meta/cache/directory-cache.ts';
import { DirectoryRecalls } from '../../../src/server/meta/leader/coherence/leases/directory-recalls.ts';
import { EntryHistory } from '../../../src/server/meta/leader/entry-history.ts';
import { plantParts } from '../../support/meta/planted-parts.ts';

type Mock = TestContext['mock'];

/** Mistakes in directories that several clients change. See MUTATIONS. */
export const SHARING_MUTATIONS = {
  /** The leader leaves out one of the edits that bring a recalled listing up to date. */
  'skip-entry-edit': {
    methods: (mock: Mock): void => {
      const { between } = EntryHistory.prototype;
      const skipping: typeof between = function (this: EntryHistory, since, directory) {
        const changes = between.call(this, since, directory);
        return changes && { edits: changes.edits.slice(1) };
      };
      mock.method(EntryHistory.prototype, 'between', skipping);
    },
  },
  /** A client puts a recalled listing back without the edits since. */
  'trust-old-listing': {
    methods: (mock: Mock): void => {
      const { catchUp } = DirectoryCache.prototype;
      const trusting: typeof catchUp = function (this: DirectoryCache, ino, from, to) {
        catchUp.call(this, ino, from, to, []);
      };
      mock.method(DirectoryCache.prototype, 'catchUp', trusting);
    },
  },
  /** A client puts a recalled listing back with any attributes of its directory. */
  'restore-any-listing': {
    methods: (mock: Mock): void => {
      const { restore } = DirectoryCache.prototype;
      const restoring: typeof restore = function (this: DirectoryCache, ino, dataVersion) {
        this.catchUp(ino, this.versionAside(ino) ?? 0, dataVersion, []);
        restore.call(this, ino, dataVersion);
      };
      mock.method(DirectoryCache.prototype, 'restore', restoring);
    },
  },
  /** The grant of a pool recalls the leases in its first four directories only. */
  'recall-part-of-pool': {
    methods: (mock: Mock): void => {
      plantParts(mock, {
        DirectoryRecalls: class extends DirectoryRecalls {
          override recall(inos: readonly number[], session: number) {
            return super.recall(inos.slice(0, 4), session);
          }
        },
      });
    },
  },
};
