import { BloomFilter } from 'bloomfilter';
import { KnownEntries } from '../../../src/client/meta/cache/known-entries.ts';
import { DirectoryRecalls } from '../../../src/server/meta/leader/coherence/leases/directory-recalls.ts';
import { plantParts } from '../../support/meta/planted-parts.ts';
import type { Mutation } from './mutation.ts';

/** Mistakes in directories that exceed a cache or a recall. See MUTATIONS. */
export const HUGE_MUTATIONS = {
  /** A name that was displaced from a listing counts as absent. */
  'forget-displaced': {
    methods: (mock) => void mock.method(BloomFilter.prototype, 'add', () => undefined),
  },
  /** The cache takes a reply from before an edit that it has displaced. */
  'accept-any-reply': {
    methods: (mock) => void mock.method(KnownEntries.prototype, 'accepts', () => true),
  },
  /** The recall of a directory ends with its first part. */
  'recall-first-part': {
    methods: (mock) => {
      plantParts(mock, {
        DirectoryRecalls: class extends DirectoryRecalls {
          override sharedFiles(directory: number, session: number) {
            return super.sharedFiles(directory, session, 1);
          }
        },
      });
    },
  },
} as const satisfies Readonly<Record<string, Mutation>>;
