import { raceAbort } from '../../base/async.ts';
import { type Buffers, NO_POOL } from '../../base/buffer-pool.ts';
import { fromHex } from '../../base/bytes.ts';
import { FsError } from '../../base/errno.ts';
import { getOrInsert } from '../../base/get-or-insert.ts';
import type { BlockId } from '../../base/ids.ts';
import {
  BLOCK_LEAVES_MAX,
  BLOCK_SIZE_BYTES_MAX,
  CLIENT_OPERATION_TIMEOUT_MS_DEFAULT,
  REPLICAS_DEFAULT,
} from '../../base/limits.ts';
import { Pins } from '../../base/pins.ts';
import type { Random } from '../../base/random.ts';
import { type DecodedBlock, decodeBlock, NO_WORKERS } from '../../content/block-coding.ts';
import {
  bytesAskedFor,
  receivedContent,
  storedContent,
  withCompressed,
} from '../../content/compressed-block.ts';
import { ContentCipher } from '../../content/content-cipher.ts';
import { BlockNodePool } from '../../content/ring/block-node-pool.ts';
import { sealingWith } from '../../content/small-files.ts';
import { ROOMY_SHARES } from '../../core/memory/shares.ts';
import type { BlockReply, BlockRequest, GetReply } from '../../gen/ringfs/v1/block.ts';
import {
  type BlockName,
  type BlockRange,
  type BlockService,
  idOfName,
  isSealedPack,
  sealedPackName,
} from '../../ports/block-service.ts';
import type { HashedBlock } from '../../ports/block-store.ts';
import type { BlockCipher, BlockWorkers, EncodedBlock } from '../../ports/block-workers.ts';
import type { Timers } from '../../ports/clock.ts';
import type { LeafCache } from '../../ports/leaf-cache.ts';
import type { Logger } from '../../ports/logger.ts';
import type { RpcConnector } from '../../ports/rpc.ts';
import { RunningTime } from '../../ports/running-time.ts';
import type { OpenStoreFiles } from '../../ports/store-files.ts';
import type { BlockClientStats } from '../client-stats.ts';
import { Deadline } from '../deadline.ts';
import {
  BLOCK_CACHE_WRITTEN_BYTES_MAX,
  getsFor,
  HEDGE_DELAY_MS_DEFAULT,
  PREFETCHES_IN_FLIGHT_MAX,
} from '../limits.ts';
import type { Refusal } from '../refusal.ts';
import { BlockCache } from './block-cache.ts';
import { BlockGet, type Fetched } from './block-get.ts';
import { BlockPut, OutgoingBlock } from './block-put.ts';
import { CopyRepairs } from './copy-repairs.ts';
import { LocalCopies } from './local-copies.ts';
import { NodeList } from './node-list.ts';
import { NodeWatch } from './node-watch.ts';
import { PartialReads } from './partial-reads.ts';
import { PutWindow } from './put-window.ts';
import type { CheckedLeaves, Question } from './question.ts';
import { RingCache } from './ring-cache.ts';
import { StreamPrefetch } from './stream-prefetch.ts';
import { TransferSemaphore } from './transfer-semaphore.ts';

export interface BlockClientComponents {
  readonly connector: RpcConnector<BlockRequest, BlockReply>;
  readonly timers: Timers;
  readonly random: Random;
  readonly logger: Logger;
  /**
   * Addresses (host:port) of the living block nodes, from the topology of the metadata cluster. All
   * block nodes if it is unknown which are alive.
   */
  readonly nodes: () => Promise<readonly string[]>;
  /**
   * Addresses of all block nodes, including those that seem dead. A client may reach a node that is
   * cut off from the metadata cluster. Default: `nodes`.
   */
  readonly everyNode?: () => Promise<readonly string[]>;
  /** Called whenever bytes of a put have moved. */
  readonly onPutProgress?: () => void;
  /** Addresses of the nodes that are asked first for a block that its owners lack. Default: all. */
  readonly neighbours?: (blockId: Uint8Array) => readonly string[];
  /**
   * The id of the node at an address. Without it, no delays are reported, and verdicts are ignored.
   */
  readonly idAt?: (address: string) => string | undefined;
  /** `MetaService.seenIndex` of the service that commits the blocks. */
  readonly seenIndex: () => number;
  /** Of the metadata client. Block nodes refuse a revoked key too, but their list may be old. */
  readonly refusal?: Refusal | undefined;
  /** Undefined: blocks are not encrypted. The cache on disk has them as the nodes have. */
  readonly cipher?: ContentCipher | undefined;
  /** Keeps what was fetched for longer than this process lives. The caller flushes it. */
  readonly leafCache?: LeafCache | undefined;
  /** Undefined: all blocks come through connections, even those of a node on this machine. */
  readonly openStoreFiles?: OpenStoreFiles | undefined;
  /** Default: the event loop does all work. */
  readonly workers?: BlockWorkers | undefined;
  /** The pool from which replies and `workers` get their buffers. Default: all are garbage. */
  readonly buffers?: Buffers | undefined;
}

export interface BlockClientOptions {
  readonly clientName: string;
  /** Nodes of other clusters are refused. Default: any cluster. */
  readonly clusterId?: string;
  /** Copies of each block (R). Default 3. */
  readonly replicas?: number;
  /** Default 256 MiB. */
  readonly cacheBytes?: number;
  /** Default 30,000 ms. */
  readonly operationTimeoutMs?: number;
  /** While it returns true, no operation times out. */
  readonly isHard?: (() => boolean) | undefined;
  /** See getsFor(). Default 64. */
  readonly concurrency?: number;
  /** Default PUT_BYTES_IN_FLIGHT_MAX. */
  readonly putBytesMax?: number;
  /** Default 200 ms. */
  readonly hedgeDelayMs?: number;
}

/** Larger reads fetch the whole block. */
const PARTIAL_READ_BYTES_MAX = BLOCK_SIZE_BYTES_MAX / 2;

/** Part of the cache that read-ahead may fill. Blocks that were just read take the rest. */
const PREFETCHED_PART_MAX = 7 / 8;

/** The fetch of a whole block. */
interface Flight {
  readonly content: Promise<Uint8Array>;
  /** Those of each reader. They get the block when it has arrived. */
  readonly pins: (Pins | undefined)[];
  /** Readers of a part wait for it. Otherwise they fetch their part, which takes less time. */
  awaited: boolean;
}

function contentOf(flight: Flight, pins?: Pins): Promise<Uint8Array> {
  flight.pins.push(pins);
  return flight.content;
}

const interrupted = (): FsError => new FsError('EINTR', 'reading a block was interrupted');

/**
 * Client of the block nodes. A put ends when a majority of the owners has the block durably. A read
 * checks the hashes, caches the content and repairs bad copies.
 */
export class BlockClient implements BlockService {
  readonly buffers: Buffers;
  readonly #c: BlockClientComponents;
  readonly #workers: BlockWorkers;
  readonly #timeoutMs: number;
  readonly #isHard: BlockClientOptions['isHard'];
  readonly #runningTime: RunningTime;
  readonly #pool: BlockNodePool;
  readonly #ring: RingCache;
  readonly #cache: BlockCache;
  readonly #put: BlockPut;
  readonly #get: BlockGet;
  readonly #local: LocalCopies;
  readonly #window: PutWindow;
  readonly #streams: StreamPrefetch;
  readonly #getSlots: TransferSemaphore;
  readonly #flights = new Map<BlockName, Flight>();
  readonly #partial: PartialReads;
  readonly #repairs: CopyRepairs;
  readonly encryptedLength: BlockService['encryptedLength'];
  readonly sealing: BlockService['sealing'];
  readonly prefetchBytesMax: number;
  readonly peers: NodeWatch;
  #closed = false;
  #counts = { puts: 0, putBytes: 0, gets: 0, fetchedBytes: 0, partialFetches: 0, prefetches: 0 };
  #prefetchesDropped = 0;
  #prefetching = 0;

  constructor(components: BlockClientComponents, options: BlockClientOptions) {
    const { timers, random, logger, seenIndex } = components;
    this.#c = components;
    this.buffers = components.buffers ?? NO_POOL;
    this.#workers = components.workers ?? NO_WORKERS;
    this.#runningTime = new RunningTime(components.timers);
    this.#timeoutMs = options.operationTimeoutMs ?? CLIENT_OPERATION_TIMEOUT_MS_DEFAULT;
    this.#isHard = options.isHard;
    this.#pool = new BlockNodePool(components, {
      name: options.clientName,
      clusterId: options.clusterId ?? '',
    });
    const isLocal = (address: string): boolean => this.#local.isLocal(address);
    const peers = new NodeWatch({ ...components, pool: this.#pool, isLocal, clock: this.#runningTime });
    this.peers = peers;
    this.#local = new LocalCopies({
      pool: this.#pool,
      delays: peers.reads,
      timers,
      openStoreFiles: components.openStoreFiles,
    });
    this.#ring = new RingCache(
      {
        pool: this.#pool,
        random,
        nodes: new NodeList({ timers, logger, source: components.nodes }),
        delays: { avoids: (address) => peers.reads.avoids(address) || peers.writes.avoids(address) },
      },
      { replicas: options.replicas ?? REPLICAS_DEFAULT },
    );
    const parts = { pool: this.#pool, ring: this.#ring, timers, random, logger, seenIndex };
    this.#put = new BlockPut({ ...parts, delays: peers.writes });
    this.#repairs = new CopyRepairs({
      ring: this.#ring,
      put: this.#put,
      logger,
      deadline: () => this.#deadline('repairing a block'),
    });
    this.#streams = new StreamPrefetch((id) => this.#fetchAhead(id, true, false));
    this.#window = new PutWindow(timers, components.onPutProgress, options.putBytesMax);
    this.#get = new BlockGet({
      ...parts,
      everyNode: components.everyNode ?? components.nodes,
      neighbours: components.neighbours,
      local: this.#local,
      delays: peers.reads,
      hedgeDelayMs: options.hedgeDelayMs ?? HEDGE_DELAY_MS_DEFAULT,
    });
    const cacheBytes = options.cacheBytes ?? ROOMY_SHARES.cacheBytes;
    this.#cache = new BlockCache(cacheBytes, components.buffers);
    this.prefetchBytesMax = cacheBytes * PREFETCHED_PART_MAX;
    this.#getSlots = new TransferSemaphore(options.concurrency ?? getsFor(ROOMY_SHARES.getBytes));
    const { cipher } = components;
    this.encryptedLength = cipher && ((length) => ContentCipher.lengthOf(length));
    this.sealing = cipher && sealingWith(cipher.secret, (...request) => this.#store(true, ...request));
    this.#partial = new PartialReads({
      cache: this.#cache,
      buffers: this.buffers,
      decode: (name, leaves) => this.#workers.decode(leaves, this.#cipherOf(name)),
      fetch: (name, question) => this.#fetch(name, question),
      onHot: (id) => void this.#fetchAhead(id, false),
    });
  }

  #cipherOf(name: BlockName): ContentCipher | undefined {
    return isSealedPack(name) ? undefined : this.#c.cipher;
  }

  put(data: Uint8Array, signal?: AbortSignal, onNamed?: (id: BlockId) => void): Promise<BlockId> {
    return this.#store(false, data, signal, onNamed);
  }

  async #store(
    isSealed: boolean,
    ...[data, signal, onNamed]: Parameters<BlockService['put']>
  ): Promise<BlockId> {
    const deadline = this.#deadline('storing a block', signal);
    deadline.check();
    const encode = (): Promise<EncodedBlock> =>
      this.#workers.encode(data, isSealed ? undefined : this.#c.cipher);
    const id = await this.#window.run(data.length, deadline, async () => {
      const block = new OutgoingBlock(await encode(), encode);
      onNamed?.(block.id);
      let isStored = false;
      try {
        await this.#put.store(block, deadline);
        isStored = true;
      } finally {
        block.end(this.buffers, isStored);
      }
      return block.id;
    });
    this.#counts.puts++;
    this.#counts.putBytes += data.length;
    const name = isSealed ? sealedPackName(id) : id;
    // Copied, because the caller may reuse its buffer.
    if (data.length <= BLOCK_CACHE_WRITTEN_BYTES_MAX) this.#cache.put(name, new Uint8Array(data));
    return id;
  }

  /** `put` for a block as the nodes have it, so it is not encrypted again. */
  async putStored({ id, data, leafHashes }: HashedBlock): Promise<void> {
    const deadline = this.#deadline('storing a block');
    await this.#window.run(data.length, deadline, () => {
      const block = { id, leafHashes, ...storedContent(withCompressed(data)), ownsBytes: false };
      return this.#put.store(new OutgoingBlock(block, async () => block), deadline);
    });
  }

  /** The block as the nodes have it, past the caches. Throws as `read` does. */
  async getStored(id: BlockId): Promise<HashedBlock> {
    const { content, bad } = await this.#get.fetch(
      {
        id,
        request: { blockId: fromHex(id), compressed: true },
        check: (reply) => this.#checked(id, reply, undefined),
      },
      this.#deadline('reading a block'),
    );
    if (bad.length > 0) void this.#repairs.replace(id, bad, content.data);
    return content;
  }

  /** The whole block. Throws as `read` does. */
  async get(id: BlockName, signal?: AbortSignal, pins?: Pins): Promise<Uint8Array> {
    this.#counts.gets++;
    const cached = this.#cache.get(id, pins);
    if (cached !== undefined) return cached;
    if (signal?.aborted) throw interrupted();
    return await raceAbort(contentOf(this.#fetchShared(id), pins), signal, interrupted);
  }

  read(id: BlockName, range: BlockRange, signal?: AbortSignal, pins?: Pins): Promise<Uint8Array> {
    const { offset, length } = range;
    const cached = this.peek(id, range, pins);
    if (cached !== undefined) return Promise.resolve(cached);
    this.#streams.hurry(id);
    if (this.#flights.get(id)?.awaited === true || length > PARTIAL_READ_BYTES_MAX) {
      return this.get(id, signal, pins).then((block) => block.subarray(offset, offset + length));
    }
    this.#counts.gets++;
    if (signal?.aborted) return Promise.reject(interrupted());
    return raceAbort(this.#partial.read(id, range, pins), signal, interrupted);
  }

  peek(id: BlockName, range: BlockRange, pins?: Pins): Uint8Array | undefined {
    const { offset, length } = range;
    const cached =
      this.#cache.get(id, pins)?.subarray(offset, offset + length) ?? this.#partial.peek(id, range, pins);
    if (cached !== undefined) this.#counts.gets++;
    return cached;
  }

  async prefetch(id: BlockName, isStream = false): Promise<void> {
    if (isStream) this.#streams.add(id);
    else await this.#fetchAhead(id, true);
  }

  makeRoom(bytes: number): void {
    this.#cache.makeRoom(bytes);
  }

  expect(ids: readonly BlockName[]): void {
    if (!this.#closed) this.#local.locate(ids.filter((id) => !this.#cache.has(id)).map(idOfName));
  }

  /** Undefined if no fetch begins. Streams have a queue, and limit their fetches themselves. */
  #fetchAhead(id: BlockName, awaited: boolean, mayDrop = true): Promise<void> | undefined {
    const flight = this.#flights.get(id);
    if (flight !== undefined) flight.awaited ||= awaited;
    if (this.#closed || this.#cache.has(id) || flight !== undefined) return undefined;
    if (this.#cache.partial(id)?.isComplete === true) return undefined;
    if (mayDrop && this.#prefetching >= PREFETCHES_IN_FLIGHT_MAX) {
      this.#prefetchesDropped++;
      return undefined;
    }
    this.#prefetching++;
    this.#counts.prefetches++;
    return this.#fetchShared(id, awaited)
      .content.catch((error: unknown) =>
        this.#c.logger.debug({ err: error, block: id }, 'prefetching a block failed'),
      )
      .then(() => void this.#prefetching--);
  }

  stats(): BlockClientStats {
    return {
      ...this.#counts,
      localBytes: this.#local.bytes,
      disk: this.#c.leafCache?.stats() ?? { hits: 0, hitBytes: 0, bytes: 0, failures: 0 },
      putRetries: this.#put.retries,
      cacheHits: this.#cache.hits,
      cachedBytes: this.#cache.bytes,
      hedges: this.#get.counts.hedges,
      putHedges: this.#put.hedges,
      probes: this.peers.reads.probes + this.peers.writes.probes,
      nodesSlow: this.peers.nodesSlow,
      nodesStalled: this.#pool.nodesStalled,
      repairs: this.#repairs.done,
      repairsFailed: this.#repairs.failed,
      copiesMissing: this.#get.counts.missing,
      copiesCorrupt: this.#get.counts.corrupt,
      prefetchesDropped: this.#prefetchesDropped,
      ringLookups: this.#ring.lookups,
      ringRanges: this.#ring.size,
    };
  }

  close(): Promise<void> {
    this.#closed = true;
    this.#runningTime.close();
    this.#local.close();
    this.#pool.close();
    this.#cache.clear();
    return Promise.resolve();
  }

  #deadline(what: string, signal?: AbortSignal): Deadline {
    if (this.#closed) throw new FsError('EIO', 'the client is closed');
    return new Deadline(this.#runningTime, this.#timeoutMs, what, signal, this.#c.refusal, this.#isHard);
  }

  /**
   * Concurrent reads of a block share one fetch. It goes on if a reader gives up, because the cache
   * keeps the result.
   */
  #fetchShared(id: BlockName, awaited = true): Flight {
    return getOrInsert(this.#flights, id, () => {
      const pins: Flight['pins'] = [];
      const content = this.#fetchWhole(id, pins).catch((error: unknown) => {
        this.#flights.delete(id);
        throw error;
      });
      return { content, pins, awaited };
    });
  }

  async #fetchWhole(name: BlockName, readers: Flight['pins']): Promise<Uint8Array> {
    const [{ leafCache }, buffers] = [this.#c, this.buffers];
    const [id, cipher] = [idOfName(name), this.#cipherOf(name)];
    const check = async (reply: GetReply): Promise<CheckedLeaves | undefined> => {
      const block = await this.#checked(id, reply, cipher);
      if (block?.compressed !== undefined) buffers.release(block.compressed);
      return block && { ...block, first: 0, length: block.data.length };
    };
    const fetched = await this.#fetch(name, {
      id,
      request: { blockId: fromHex(id), compressed: true },
      check,
    });
    // No reader may join a fetch that has released its block.
    this.#flights.delete(name);
    const { data, content } = fetched.content;
    // A repair and the cache on disk use `data` for an unknown time.
    if (fetched.bad.length > 0 || leafCache !== undefined) buffers.disown(data);
    if (fetched.bad.length > 0) void this.#repairs.replace(id, fetched.bad, data);
    if (!this.#closed) this.#cache.put(name, content);
    for (const pins of readers) Pins.add(pins, buffers, content);
    if (data !== content) buffers.release(data);
    buffers.release(content);
    return content;
  }

  async #checked(id: BlockId, reply: GetReply, cipher?: BlockCipher): Promise<DecodedBlock | undefined> {
    const block = await decodeBlock(this.#workers, receivedContent(reply), cipher);
    return block?.id === id ? block : undefined;
  }

  /** The readers of a fetch share its deadline. Only their signals are their own. */
  #fetch(name: BlockName, question: Question<CheckedLeaves>): Promise<Fetched<CheckedLeaves>> {
    const deadline = this.#deadline('reading a block');
    deadline.check();
    return deadline.race(this.#load(name, question, deadline));
  }

  /** From the cache on disk, or else from the nodes. */
  async #load(
    name: BlockName,
    question: Question<CheckedLeaves>,
    deadline: Deadline,
  ): Promise<Fetched<CheckedLeaves>> {
    if (this.#c.leafCache !== undefined) {
      const cached = await this.#fromDisk(question);
      if (cached !== undefined) return { content: cached, bad: [] };
      deadline.check();
    }
    const { id, request } = question;
    const bytes = bytesAskedFor(request);
    const units = Math.ceil(bytes / PARTIAL_READ_BYTES_MAX);
    const fetched = await this.#getSlots.run({ units, bytes, deadline }, () => {
      deadline.onProgress = () => this.#getSlots.progress();
      return this.#get.fetch(question, deadline);
    });
    this.#counts.fetchedBytes += fetched.content.data.length;
    this.#c.leafCache?.write(id, fetched.content);
    if (request.leaves !== undefined) {
      this.#counts.partialFetches++;
      const { data, content } = fetched.content;
      if (this.#c.leafCache !== undefined) this.buffers.disown(data);
      else if (data !== content) this.buffers.release(data);
      if (fetched.bad.length > 0) void this.#repairWhole(name, fetched.bad);
    }
    return fetched;
  }

  async #fromDisk({ id, request, check }: Question<CheckedLeaves>): Promise<CheckedLeaves | undefined> {
    const { first, count } = request.leaves ?? { first: 0, count: BLOCK_LEAVES_MAX };
    const leaves = await this.#c.leafCache?.read(id, first, count);
    if (leaves === undefined) return undefined;
    // After the death of a worker, the block is fetched again too.
    const checked = await check(leaves).catch(() => undefined);
    if (checked === undefined) this.#c.leafCache?.drop(id);
    return checked;
  }

  /** Replaces bad copies of which a reader wanted only a part. Never rejects. */
  async #repairWhole(name: BlockName, bad: readonly string[]): Promise<void> {
    try {
      const data = this.#cache.get(name) ?? (await contentOf(this.#fetchShared(name, false)));
      // Encrypting the same content again gives the same block.
      await this.#repairs.replace(idOfName(name), bad, this.#cipherOf(name)?.encrypt(data) ?? data);
    } catch (error) {
      this.#c.logger.debug({ err: error, block: name }, 'no good copy was found to replace a bad one');
    }
  }
}
