import { Semaphore } from '../../../base/async.ts';
import { EMPTY_BYTES } from '../../../base/bytes.ts';
import { getOrInsert } from '../../../base/get-or-insert.ts';
import type { BlockId } from '../../../base/ids.ts';
import { BLOCK_LEAF_BYTES, BLOCK_LEAVES_MAX } from '../../../base/limits.ts';
import { LruMap } from '../../../base/lru-map.ts';
import { FormHead, formHeadBytes } from '../../../content/block-form.ts';
import { hashBlock, matchesLeaves, provesBlock } from '../../../content/block-hash.ts';
import { isSameForm } from '../../../core/tiers/tier.ts';
import type { GetBlock, GetReply } from '../../../gen/ringfs/v1/block.ts';
import type { Form } from '../../../gen/ringfs/v1/tiers.ts';
import type { HashedBlock, LeafRange, Leaves } from '../../../ports/block-store.ts';
import type { LeafCache } from '../../../ports/leaf-cache.ts';
import { BLOCK_REQUESTS_WAITING_MAX } from '../limits.ts';
import type { FormRows } from './form-rows.ts';
import type { Forms } from './forms.ts';
import { FORM_READS_IN_FLIGHT_MAX, KNOWN_FORMS_MAX, KNOWN_HEADS_MAX, RECENT_BLOCKS_BYTES } from './limits.ts';

export interface ColdReadsComponents {
  readonly rows: FormRows;
  readonly forms: Forms;
  /** Of what was read from a bucket. Undefined while it shall not be used. */
  readonly cache: (purpose: 'read' | 'write') => LeafCache | undefined;
  /**
   * Has the first owner answer, if that is another node. Undefined: this node must. Never rejects.
   */
  readonly forward: (id: BlockId, request: GetBlock) => Promise<GetReply | undefined>;
}

const ALL_LEAVES: LeafRange = { first: 0, count: BLOCK_LEAVES_MAX, withHashes: true };

/** Answers clients for blocks of which this node has no copy. It sends only what it has checked. */
export class ColdReads {
  readonly #c: ColdReadsComponents;
  readonly #recent = new LruMap<BlockId, HashedBlock>(RECENT_BLOCKS_BYTES, ({ data }) => data.length + 1_024);
  readonly #known = new LruMap<BlockId, Form>(KNOWN_FORMS_MAX);
  readonly #heads = new LruMap<string, FormHead>(KNOWN_HEADS_MAX);
  /** Reads under way. All that want the same share one. */
  readonly #flights = new Map<string, Promise<unknown>>();
  readonly #reading = new Semaphore(FORM_READS_IN_FLIGHT_MAX, { waitersMax: BLOCK_REQUESTS_WAITING_MAX });
  reads = 0;
  cacheHits = 0;

  constructor(components: ColdReadsComponents) {
    this.#c = components;
  }

  /** Undefined if the block has no form that can be read. Throws if a place does not answer. */
  async get(id: BlockId, request: GetBlock): Promise<GetReply | undefined> {
    const cached = await this.#cached(id, request);
    if (cached !== undefined) {
      this.cacheHits++;
      return cached;
    }
    let form = this.#known.get(id);
    // The form may be replaced at any time. Only the row after a failed read says that it is lost.
    for (let isCurrent = false; ; isCurrent = true) {
      let failure: { readonly error: unknown } | undefined;
      const reply =
        form &&
        (await this.#read(id, form, request).catch((error: unknown) => {
          failure = { error };
        }));
      if (reply !== undefined) return reply;
      this.#known.delete(id);
      const { form: now } = await this.#c.rows.read(id);
      if (failure !== undefined && isSameForm(now, form)) throw failure.error;
      if (now === undefined || (isCurrent && isSameForm(now, form))) return undefined;
      this.#known.set(id, now);
      form = now;
    }
  }

  /** A block that this node has just written to a bucket. */
  keep({ id, data, leafHashes }: HashedBlock): void {
    this.#c.cache('write')?.write(id, { first: 0, length: data.length, data, leafHashes });
  }

  forget(ids: readonly BlockId[]): void {
    const cache = this.#c.cache('read');
    for (const id of ids) {
      this.#recent.delete(id);
      this.#known.delete(id);
      cache?.drop(id);
    }
  }

  async #cached(id: BlockId, request: GetBlock): Promise<GetReply | undefined> {
    const { first, count } = request.leaves ?? ALL_LEAVES;
    const cache = this.#c.cache('read');
    const leaves = this.#recent.has(id) ? undefined : await cache?.read(id, first, count);
    if (leaves !== undefined && isOf(id, first, leaves)) return replyOf(leaves, request);
    if (leaves !== undefined) cache?.drop(id);
    const block = this.#recent.get(id);
    return block && partOf(block, request);
  }

  async #read(id: BlockId, form: Form, request: GetBlock): Promise<GetReply | undefined> {
    const inBucket = form.dataFragments === 0;
    const forwarded = inBucket && request.forwarded !== true ? await this.#c.forward(id, request) : undefined;
    if (forwarded !== undefined) return forwarded;
    const key = `${id} ${form.index} ${form.nonce.join()} ${form.fragments.map(({ index }) => index).join()}`;
    const { first, count } = request.leaves ?? ALL_LEAVES;
    const all = Math.ceil(form.length / BLOCK_LEAF_BYTES);
    const end = Math.min(first + count, all);
    // A reader that begins at the start usually goes on, and a bucket charges for each request.
    const isPart = end > first && 2 * (end - first) < all && !(inBucket && first === 0 && end > 1);
    if (isPart && !this.#flights.has(key) && !this.#recent.has(id)) {
      const leaves = await this.#shared(`${key} ${first} ${end}`, () =>
        this.#leaves(id, form, key, [first, end]),
      );
      if (leaves !== undefined) return replyOf(leaves, request);
      // Whole fragments have checksums, which tell the damaged one.
    }
    const block = this.#recent.get(id) ?? (await this.#shared(key, () => this.#whole(id, form)));
    return block && partOf(block, request);
  }

  async #whole(id: BlockId, form: Form): Promise<HashedBlock | undefined> {
    const block = await this.#limited(() => this.#c.forms.read(id, form));
    if (block === undefined || form.dataFragments > 0) return block;
    this.#recent.set(id, block);
    this.keep(block);
    return block;
  }

  async #leaves(
    id: BlockId,
    form: Form,
    key: string,
    [first, end]: readonly [number, number],
  ): Promise<Leaves | undefined> {
    const store = this.#c.forms.storeOf(form);
    const readHead = async (): Promise<FormHead | undefined> => {
      const bytes = await store?.read(id, form, { offset: 0, length: formHeadBytes(form.length) });
      return bytes && FormHead.parse(id, bytes);
    };
    const head = this.#heads.get(key) ?? (await this.#shared(`${key} head`, readHead));
    const range = head?.rangeOf(first, end);
    if (
      head === undefined ||
      range === undefined ||
      range.length < 1 ||
      range.offset + range.length > form.size
    ) {
      return undefined;
    }
    this.#heads.set(key, head);
    const bytes = await this.#limited(async () => await store?.read(id, form, range));
    const data = bytes && head.content(first, end, bytes);
    if (data === undefined) return undefined;
    const leaves = { length: form.length, data, leafHashes: head.leafHashes };
    if (form.dataFragments === 0) this.#c.cache('write')?.write(id, { ...leaves, first });
    return leaves;
  }

  #limited<T>(read: () => Promise<T>): Promise<T> {
    this.reads++;
    return this.#reading.run(read);
  }

  #shared<T>(key: string, read: () => Promise<T>): Promise<T> {
    return getOrInsert(this.#flights, key, () =>
      read().finally(() => this.#flights.delete(key)),
    ) as Promise<T>;
  }
}

function isOf(id: BlockId, first: number, { length, data, leafHashes }: Leaves): boolean {
  if (length <= BLOCK_LEAF_BYTES) return hashBlock(data).id === id;
  return provesBlock(id, length, leafHashes) && matchesLeaves(leafHashes, first, data);
}

const replyOf = ({ data, length, leafHashes }: Leaves, { leaves }: GetBlock): GetReply =>
  leaves === undefined
    ? { data, length }
    : { data, length, leafHashes: leaves.withHashes ? leafHashes : EMPTY_BYTES };

function partOf(block: HashedBlock, request: GetBlock): GetReply {
  const { leaves } = request;
  const { length } = block.data;
  if (leaves === undefined) return { data: block.compressed ?? block.data, length };
  const from = leaves.first * BLOCK_LEAF_BYTES;
  return replyOf(
    { ...block, length, data: block.data.subarray(from, from + leaves.count * BLOCK_LEAF_BYTES) },
    request,
  );
}
