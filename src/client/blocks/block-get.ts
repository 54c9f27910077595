import { Backoff } from '../../base/backoff.ts';
import { FsError } from '../../base/errno.ts';
import type { BlockId } from '../../base/ids.ts';
import { BLOCK_LEAF_BYTES, BULK_BYTES_MIN, CALL_SILENCE_MS } from '../../base/limits.ts';
import type { Random } from '../../base/random.ts';
import { bytesAskedFor } from '../../content/compressed-block.ts';
import type { BlockNodePool } from '../../content/ring/block-node-pool.ts';
import { DELAY_UNIT_BYTES, type Outcome } from '../../content/ring/peer-delay.ts';
import type { PeerDelays } from '../../content/ring/peer-delays.ts';
import { BlockErrorCode, type GetBlock } from '../../gen/ringfs/v1/block.ts';
import type { ReplyBody } from '../../ports/block-messages.ts';
import { BlockLost } from '../../ports/block-service.ts';
import type { Timers } from '../../ports/clock.ts';
import type { Logger } from '../../ports/logger.ts';
import { type RpcCallOptions, RpcError } from '../../ports/rpc.ts';
import type { Deadline } from '../deadline.ts';
import { CLIENT_BACKOFF, HEDGE_DELAYS_AFTER_PROGRESS } from '../limits.ts';
import type { LocalCopies } from './local-copies.ts';
import { isOutrun, latenessOf, passedOver } from './node-choice.ts';
import type { Question } from './question.ts';
import type { RingCache } from './ring-cache.ts';

export interface BlockGetComponents {
  readonly pool: BlockNodePool;
  readonly ring: RingCache;
  readonly local: LocalCopies;
  readonly delays: PeerDelays;
  readonly timers: Timers;
  readonly random: Random;
  readonly logger: Logger;
  /** See `BlockClientComponents`. */
  readonly everyNode: () => Promise<readonly string[]>;
  readonly neighbours?: ((blockId: Uint8Array) => readonly string[]) | undefined;
}

/**
 * The result of asking one node. `bad`: it has no good copy. `failed`: it did not answer, or failed
 * for another reason.
 */
type Copy<T> =
  | { readonly type: 'good'; readonly address: string; readonly content: T }
  | { readonly type: 'bad' | 'failed'; readonly address: string; readonly cause: unknown };

export interface Fetched<T> {
  readonly content: T;
  /** Nodes that answered without a good copy. Some of them may not be owners. */
  readonly bad: readonly string[];
}

interface Round<T> {
  readonly good: T | undefined;
  readonly bad: readonly string[];
  readonly failed: number;
  readonly cause: unknown;
}

const PROBED_LEAVES = { first: 0, count: DELAY_UNIT_BYTES / BLOCK_LEAF_BYTES, withHashes: false };

/** Fetches blocks and parts of them from their owners, and checks the hashes. */
export class BlockGet {
  readonly #c: BlockGetComponents;
  readonly #hedgeDelayMs: number;
  hedges = 0;
  missing = 0;
  corrupt = 0;

  constructor(components: BlockGetComponents, options: { readonly hedgeDelayMs: number }) {
    this.#c = components;
    this.#hedgeDelayMs = options.hedgeDelayMs;
  }

  /** Throws FsError EIO if every node was asked and none has a good copy. Throws ETIMEDOUT. */
  async fetch<T extends object>(question: Question<T>, deadline: Deadline): Promise<Fetched<T>> {
    const near = await this.#c.local.readAgain(question);
    if (near !== undefined) return { content: near, bad: [] };
    const { id } = question;
    const key = question.request.blockId;
    const backoff = new Backoff(CLIENT_BACKOFF, this.#c.random);
    // Ends at the deadline.
    for (let round = 1; ; round++) {
      const asking = round === 1 ? question : { ...question, request: { ...question.request, again: true } };
      const owners = await this.#owners(id, key, deadline);
      const first = await this.#askAll(asking, owners, deadline);
      if (first.good !== undefined) return { content: first.good, bad: first.bad };
      // The owners may have changed since they were looked up. A former owner may still have the
      // block, so other nodes are asked too: in the first round only those near it.
      this.#c.ring.forget(id);
      const fresh = await this.#owners(id, key, deadline);
      const others = await this.#others(fresh, owners, round === 1 ? key : undefined, deadline);
      const second = await this.#askAll(asking, others, deadline);
      if (second.good !== undefined) {
        return { content: second.good, bad: [...first.bad, ...second.bad] };
      }
      const cause = second.cause ?? first.cause;
      const asked = first.bad.length + second.bad.length;
      if (first.failed + second.failed === 0 && asked > 0 && round > 1) {
        const { good, failed } = await this.#askDeadNodes(question, [...owners, ...others], deadline);
        if (good !== undefined) return { content: good, bad: [] };
        if (failed === 0) {
          this.#c.logger.error(
            { block: id, nodes: asked, reason: String(cause) },
            'no node has a good copy of a block',
          );
          throw new BlockLost(id, cause);
        }
      }
      if (this.#c.pool.isClosed) throw new FsError('EIO', 'the client is closed');
      await deadline.sleep(backoff.nextMs(), cause);
    }
  }

  /** Empty if the owners cannot be looked up now. */
  async #owners(id: BlockId, key: Uint8Array, deadline: Deadline): Promise<readonly string[]> {
    try {
      return await this.#c.ring.owners(id, key, deadline);
    } catch (error) {
      if (!(error instanceof RpcError)) throw error;
      this.#c.logger.debug({ block: id, err: error }, 'looking up the owners of a block failed');
      return [];
    }
  }

  async #others(
    fresh: readonly string[],
    asked: readonly string[],
    nearTo: Uint8Array | undefined,
    deadline: Deadline,
  ): Promise<readonly string[]> {
    const nodes = await this.#c.ring.nodes(deadline);
    const near = nearTo && this.#c.neighbours?.(nearTo);
    const all = [...fresh, ...nodes.filter((address) => near?.includes(address) !== false)];
    return [...new Set(all)].filter((address) => !asked.includes(address));
  }

  /**
   * Asks the nodes that the metadata cluster takes for dead. A node that is cut off from it may
   * have the only copy.
   */
  async #askDeadNodes<T extends object>(
    question: Question<T>,
    asked: readonly string[],
    deadline: Deadline,
  ): Promise<Round<T>> {
    const everyNode = await deadline.race(this.#c.everyNode());
    return await this.#askAll(
      question,
      everyNode.filter((address) => !asked.includes(address)),
      deadline,
    );
  }

  /**
   * Living nodes come before dead ones, then fast nodes before slow ones, then nodes on this
   * machine, then idle nodes before busy ones. The hash of the block orders the rest, which spreads
   * the load.
   *
   * Nodes on this machine keep one order. The kernel reads ahead in their files, which is in vain
   * if the next block is read from another node.
   */
  #ordered(addresses: readonly string[], key: Uint8Array): readonly string[] {
    const turn = (key[0] ?? 0) + (key[1] ?? 0) * 256;
    const ranked = addresses.map((address, i) => ({
      address,
      late: latenessOf(this.#c, address),
      far: this.#c.local.isLocal(address) ? 0 : 1,
      busy: this.#c.pool.outstanding(address),
      turn: (i + turn) % addresses.length,
    }));
    ranked.sort((a, b) => {
      if (a.late !== b.late || a.far !== b.far) return a.late - b.late || a.far - b.far;
      if (a.far === 0) return a.address < b.address ? -1 : 1;
      return a.busy - b.busy || a.turn - b.turn;
    });
    return ranked.map((r) => r.address);
  }

  /**
   * Asks one node after the other. The next one is asked when one has failed, when none has made
   * progress for a while, or when the last one turns out to be slow beside it.
   */
  #askAll<T extends object>(
    question: Question<T>,
    addresses: readonly string[],
    deadline: Deadline,
  ): Promise<Round<T>> {
    const queue = [...this.#ordered(addresses, question.request.blockId)];
    this.#probe(queue, question.request.blockId);
    const bad: string[] = [];
    const abort = new AbortController();
    let failed = 0;
    let cause: unknown;
    let running = 0;
    let newest: string | undefined;
    return new Promise((resolve) => {
      const finish = (good: T | undefined): void => {
        hedge.cancel();
        // An abort costs an exception with its stack.
        if (running > 0) abort.abort();
        resolve({ good, bad, failed, cause });
      };
      const settled = (copy: Copy<T>): void => {
        running--;
        if (abort.signal.aborted) return;
        if (copy.type === 'good') {
          finish(copy.content);
          return;
        }
        cause = copy.cause;
        if (copy.type === 'bad') bad.push(copy.address);
        else failed++;
        if (!next() && running === 0) finish(undefined);
      };
      const next = (): boolean => {
        const address = queue.shift();
        if (address === undefined) return false;
        running++;
        newest = address;
        hedgeLater(1);
        const options = { ...deadline.callOptions(CALL_SILENCE_MS), signal: abort.signal };
        const onProgress = (): void => {
          options.onProgress?.();
          hedgeLater(HEDGE_DELAYS_AFTER_PROGRESS);
          if (address === newest && isOutrun(this.#c, address, queue[0]) && next()) this.hedges++;
        };
        // A copy that has arrived may wait for a worker. Another copy would wait there too.
        const check: typeof question.check = (reply) => {
          hedge.cancel();
          return question.check(reply);
        };
        this.#ask({ ...question, check }, address, { ...options, onProgress }).then(
          settled,
          (error: unknown) => settled({ type: 'failed', address, cause: error }),
        );
        return true;
      };
      const hedgeLater = (delays: number): void => {
        hedge.cancel();
        hedge = this.#c.timers.after(delays * this.#hedgeDelayMs, () => {
          if (next()) this.hedges++;
        });
      };
      let hedge = this.#c.timers.after(this.#hedgeDelayMs, () => undefined);
      if (!next()) finish(undefined);
    });
  }

  /** Now and then, reads a small part of the block from the nodes that this read goes around. */
  #probe(ordered: readonly string[], blockId: Uint8Array): void {
    for (const address of passedOver(this.#c, ordered)) {
      this.#c.delays.probe(address, () => this.#transfer(address, { blockId, leaves: PROBED_LEAVES }, {}));
    }
  }

  /** Sends a request, and measures the node by it. */
  async #transfer(address: string, value: GetBlock, options: RpcCallOptions): Promise<ReplyBody> {
    const { delays, pool } = this.#c;
    const blockBytes = value.place ? 0 : bytesAskedFor(value);
    const end = delays.begin(address, blockBytes);
    // A node reports only while it reads from a tier, which takes as long at any other node.
    const onReport = (): void => end('void');
    try {
      const reply = await pool.call(address, { $case: 'get', value }, { ...options, blockBytes, onReport });
      end(outcomeOf(reply), reply.$case === 'get' ? reply.value.data.length : 0);
      return reply;
    } catch (error) {
      const isAborted = options.signal?.aborted === true;
      if (isAborted && blockBytes >= BULK_BYTES_MIN && delays.isSlow(address)) pool.closeWhenIdle(address);
      end(isAborted ? 'dropped' : 'failed');
      throw error;
    }
  }

  async #ask<T>(question: Question<T>, address: string, options: RpcCallOptions): Promise<Copy<T>> {
    const { id, request, check } = question;
    const { local } = this.#c;
    let reply = await this.#transfer(
      address,
      local.isLocal(address) ? { ...request, place: true } : request,
      options,
    );
    if (reply.$case === 'get' && reply.value.place !== undefined) {
      const content = await local.read(address, reply.value.place, question);
      if (content !== undefined) return { type: 'good', address, content };
      // The copy has moved since, or it is bad. The node learns that when it reads the copy itself.
      reply = await this.#transfer(address, request, options);
    }
    if (reply.$case === 'get') {
      const content = await check(reply.value);
      if (content !== undefined) return { type: 'good', address, content };
      this.corrupt++;
      this.#c.logger.error({ block: id, address }, 'a node sent a corrupt copy of a block');
      return { type: 'bad', address, cause: new Error(`${address} sent a corrupt copy`) };
    }
    const code = reply.$case === 'error' ? reply.value.code : undefined;
    const detail = reply.$case === 'error' ? reply.value.message : `answered with ${reply.$case}`;
    const cause = new Error(`${address}: ${detail}`);
    if (code !== BlockErrorCode.NOT_FOUND && code !== BlockErrorCode.CORRUPT) {
      return { type: 'failed', address, cause };
    }
    this.missing++;
    this.#c.logger.warn({ block: id, address, detail }, 'a node has no good copy of a block');
    return { type: 'bad', address, cause };
  }
}

/** A missing or damaged copy is a fault of one block. It says nothing about the next one. */
function outcomeOf(reply: ReplyBody): Outcome {
  if (reply.$case !== 'error') return 'done';
  const { code } = reply.value;
  return code === BlockErrorCode.NOT_FOUND || code === BlockErrorCode.CORRUPT ? 'void' : 'failed';
}
