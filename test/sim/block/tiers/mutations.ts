import { type FormsReply, type FormsRequest, Verdict } from '../../../../src/gen/ringfs/v1/tiers.ts';
import type { ObjectStore } from '../../../../src/ports/object-store.ts';
import type { TierAdapters } from '../../../../src/server/block/tiers/tiers.ts';
import { changedStore } from '../../../support/blocks/changed-store.ts';
import type { BlocksMutation } from '../simulation.ts';

const withBucket = (change: (store: ObjectStore) => Partial<ObjectStore>): BlocksMutation => ({
  node: {
    tiers: (adapters) => ({
      ...adapters,
      openBucket(bucket) {
        const store = adapters.openBucket(bucket);
        return { ...store, ...change(store) };
      },
    }),
  },
});

type Ask = (request: FormsRequest, ask: TierAdapters['ask']) => Promise<FormsReply>;

const asking = (make: () => Ask): BlocksMutation => ({
  node: {
    tiers(adapters) {
      const ask = make();
      return { ...adapters, ask: (request) => ask(request, adapters.ask) };
    },
  },
});

const judging = (verdictOf: (verdict: Verdict) => Verdict): BlocksMutation =>
  asking(() => async (request, ask) => {
    const reply = await ask(request);
    return {
      ...reply,
      verdicts: reply.verdicts.map(verdictOf),
    };
  });

const plain = (name: string): string => name.replace(/^(forms\/[0-9a-f]+)\..*/, '$1');

/** Mistakes planted around tiers. The product's code is unchanged. */
export const TIER_MUTATIONS = {
  /** The name of an object is the id of its block, so a late delete hits a new upload. */
  'name-without-index': withBucket((store) => ({
    put: (name, bytes) => store.put(plain(name), bytes),
    get: (name, range) => store.get(plain(name), range),
    delete: (names) => store.delete(names.map(plain)),
  })),
  /** The row names a form although its put has failed. */
  'row-before-form': withBucket((store) => ({
    put: (name, bytes) => store.put(name, bytes).catch(() => undefined),
  })),
  /** A refusal of the bucket counts as the lack of the object. */
  'throttled-is-missing': withBucket((store) => ({
    get: (name, range) =>
      store.get(name, range).catch(() => (name.startsWith('forms') ? undefined : store.get(name))),
  })),
  /** Only the fragments of data are stored. */
  'no-parity': {
    node: {
      tiers: (adapters) => ({
        ...adapters,
        files: {
          ...adapters.files,
          put: async (name, bytes) => (bytes[7]! < bytes[5]! ? adapters.files.put(name, bytes) : undefined),
        },
      }),
    },
  },
  /** The sweep does not look whether a block that lacks a form depends on the object. */
  'sweep-only-form': judging((verdict) =>
    verdict === Verdict.SPARE || verdict === Verdict.UNNAMED ? Verdict.GARBAGE : verdict,
  ),
  /** A put is answered from a row that the node has read earlier. */
  'stale-row': asking(() => {
    const rows = new Map<string, FormsReply['forms'][number]>();
    return async (request, ask) => {
      const reply = await ask(request);
      if (request.body?.$case !== 'read') return reply;
      for (const row of reply.forms) if (row.form !== undefined) rows.set(row.blockId.join(), row);
      return { ...reply, forms: reply.forms.map((row) => rows.get(row.blockId.join()) ?? row) };
    };
  }),
  /** Copies go as soon as a block has any form, also one in a tier that drains. */
  'replace-while-draining': asking(() => async (request, ask) => {
    const reply = await ask(request);
    return {
      ...reply,
      forms: reply.forms.map((row) => ({ ...row, replacesCopies: row.form !== undefined })),
    };
  }),
  /** The copies of a cold block are deleted whatever their upload index is. */
  'drop-without-fence': {
    node: {
      store: (store) =>
        changedStore(store, { delete: (id, before) => store.delete(id, before && Number.MAX_SAFE_INTEGER) }),
    },
  },
} as const satisfies Readonly<Record<string, BlocksMutation>>;
