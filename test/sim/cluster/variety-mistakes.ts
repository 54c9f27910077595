import type { TestContext } from 'node:test';
import { XattrCache } from '../../../src/client/meta/cache/xattr-cache.ts';
import { MetaClient } from '../../../src/client/meta/meta-client.ts';

type Mock = TestContext['mock'];

/** Mistakes that only the calls of the option `variety` show. See MUTATIONS. */
export const VARIETY_MUTATIONS = {
  /** fsync does not wait for the cluster. */
  'empty-fsync': {
    methods: (mock: Mock): void => {
      mock.method(MetaClient.prototype, 'durable', () => Promise.resolve());
    },
  },
  /** A client keeps extended attributes over its own change of them. */
  'keep-xattrs': {
    methods: (mock: Mock): void => {
      const { apply } = XattrCache.prototype;
      const keeping: typeof apply = function (this: XattrCache, inode, before) {
        apply.call(this, inode, before, []);
      };
      mock.method(XattrCache.prototype, 'apply', keeping);
    },
  },
};
