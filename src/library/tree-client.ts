import { isDeepStrictEqual } from 'node:util';
import { VERSION } from '../base/version.ts';
import { blockAddresses } from '../client/blocks/block-addresses.ts';
import { BlockClient } from '../client/blocks/block-client.ts';
import { asPerson } from '../client/files/person/as-person.ts';
import { type PathStep, stepsTo } from '../client/files/subdirectory.ts';
import type { Tree } from '../client/files/tree.ts';
import { cacheLimitsFor, getsFor } from '../client/limits.ts';
import { MetaClient } from '../client/meta/meta-client.ts';
import type { MetaClientComponents, MetaClientOptions } from '../client/meta/options.ts';
import { durableCell } from '../client/state/durable.ts';
import type { ClientIntent } from '../client/state/kinds.ts';
import { kernelInodesFor } from '../client/vfs/limits.ts';
import { Vfs } from '../client/vfs/vfs.ts';
import { ContentCipher } from '../content/content-cipher.ts';
import { type Identity, identityOfClient, identityOfProgram } from '../core/access/person.ts';
import type { MemoryShares } from '../core/memory/shares.ts';
import type { ClientCounts } from '../gen/ringfs/v1/meta.ts';
import type { ClientRights, Owner } from '../gen/ringfs/v1/namespace.ts';
import { DiskCache, type DiskCacheOptions } from '../io/disk-cache/disk-cache.ts';
import { blockConnector, metaConnector } from '../io/grpc/connectors.ts';
import { BLOCK_BUFFERS } from '../io/os/block-buffers.ts';
import { memoryBudget } from '../io/os/memory-budget.ts';
import { jitterRandom, systemRandom } from '../io/os/system-random.ts';
import { lineageOf } from '../io/os/thread-status.ts';
import { openStoreFiles } from '../io/segments/open-store-files.ts';
import { ThreadWorkers } from '../io/threads/thread-workers.ts';
import { KeyError } from '../io/tls/key-error.ts';
import { processKeys } from '../io/tls/process-keys.ts';
import { isEnabled } from '../io/unstable/switches.ts';
import type { LeafCache } from '../ports/leaf-cache.ts';
import type { MetaService } from '../ports/meta-service.ts';
import type { ContentKey, TransportKeys } from '../ports/transport-keys.ts';
import { FirstContact } from './first-contact.ts';
import { Patience } from './patience.ts';

export interface TreeClientOptions {
  /** host:port of meta servers. */
  readonly addresses: readonly string[];
  readonly clientName: string;
  /** Time limit of an operation while no server answers. */
  readonly timeoutMs: number;
  /** Default: the shares of this process. */
  readonly memory?: MemoryShares | undefined;
  /** For clients that need less than their share of cached blocks. */
  readonly cacheBytesMax?: number | undefined;
  /** Reach the leader through other servers while there is no direct connection. */
  readonly followers: boolean;
  /** Changes are answered before the cluster has them, where nobody else can see the difference. */
  readonly worksAhead: boolean;
  /** For mounts. While they do not work ahead, they also flush written data promptly. */
  readonly mayWorkAhead?: boolean | undefined;
  /** See `Patience.starting`. */
  readonly outlastsSilentMounts?: boolean | undefined;
  readonly without?: MetaClientOptions['without'];
  /** As in MetaClientOptions. */
  readonly staleMsMax?: number | undefined;
  /** Keep what was read in this folder too. */
  readonly diskCache?: DiskCacheOptions | undefined;
  /** The name of a snapshot, which `tree` and `files` show in place of the present. */
  readonly at?: string | undefined;
  /** The directory of `tree` that `files` shows as its root, for a mount. */
  readonly directory?: string | undefined;
  /** A mount calls `files` as the person of its key, with her present ids. See withSquash(). */
  readonly mapsCallers?: boolean | undefined;
}

/** Limit of the first search for a server, even if operations may wait longer. */
const CONNECT_TIMEOUT_MS_MAX = 60_000;

export class NoServersError extends Error {
  override readonly name = 'NoServersError';
  /** The servers run, but the key is missing, revoked or of another cluster. */
  readonly refused: boolean;

  constructor(message?: string, options?: ErrorOptions & { readonly refused?: boolean }) {
    super(message, options);
    this.refused = options?.refused ?? false;
  }
}

/**
 * The cipher for a cluster whose content key is `wanted`. Undefined: the cluster is not encrypted.
 * Throws KeyError.
 */
function cipherFor(wanted: string | undefined, found: ContentKey | undefined): ContentCipher | undefined {
  if (wanted === undefined) return undefined;
  if (found?.id === wanted) return new ContentCipher(found.secret);
  const problem = found === undefined ? 'has no content key' : 'has the content key of another cluster';
  throw new KeyError(`the files of this cluster are encrypted, and the key file ${problem}`);
}

/** What a client must know before its first operation. Throws NoServersError and FsError. */
async function learnCluster(
  meta: MetaClient,
  contact: FirstContact,
  { at, directory = '/', timeoutMs, clientName }: TreeClientOptions,
  signal: AbortSignal | undefined,
): Promise<ClientIntent> {
  const timeout = AbortSignal.timeout(Math.min(timeoutMs, CONNECT_TIMEOUT_MS_MAX));
  const failure = await contact.wait(meta, signal === undefined ? [timeout] : [timeout, signal]);
  if (failure !== undefined) throw new NoServersError(failure.message, { refused: failure.refused });
  const { clusterId, replicas, contentKey, rights } = await meta.topology();
  const snapshot = at === undefined ? undefined : await meta.snapshots.find(at);
  const steps = await stepsTo({ meta: snapshot ? meta.snapshots.open(snapshot) : meta }, directory);
  return { clusterId, replicas, contentKey, rights, snapshot, steps, client: clientName };
}

/** The clients of a cluster and the VFS over them, for mounts and gateways. */
export class TreeClient {
  readonly meta: MetaClient;
  readonly blocks: BlockClient;
  /** The metadata under `files`: `meta`, or a snapshot. */
  readonly tree: MetaService;
  readonly files: Vfs;
  /** The way from the root of `tree` to that of `files`, when the client connected. */
  readonly steps: readonly PathStep[];
  /** Of a client with a key of its own. */
  readonly rights: ClientRights | undefined;
  /** As a server has last told them. The object stays the same until they change. */
  presentRights: ClientRights | undefined;
  readonly clusterId: string;
  /** The cache on disk, if there is one. */
  readonly leafCache: LeafCache | undefined;
  /** A mount sets this, for `ringfs sessions`. */
  restarts: number | undefined;
  /** As in VfsOptions. A mount sets this, for `noatime`. */
  notesReads = (): boolean => true;
  readonly patience: Patience;

  private constructor(
    { clusterId, rights }: ClientIntent,
    {
      meta,
      tree,
      blocks,
      files,
      leafCache,
      steps,
      patience,
    }: Pick<TreeClient, 'meta' | 'tree' | 'blocks' | 'files' | 'leafCache' | 'steps' | 'patience'>,
  ) {
    this.patience = patience;
    this.leafCache = leafCache;
    this.clusterId = clusterId;
    this.files = files;
    this.steps = steps;
    this.rights = rights;
    this.presentRights = rights;
    this.meta = meta;
    this.tree = tree;
    this.blocks = blocks;
    meta.counts = () => this.#counts();
    meta.exchangeHealth(blocks.peers);
  }

  /** The user whose permissions a program of `owner` has with this key. Undefined: root. */
  identityOf({ uid, gid }: Owner): Identity | undefined {
    const groups = uid === process.getuid?.() ? (process.getgroups?.() ?? []) : [];
    return identityOfProgram(this.rights, { uid, gid, groups });
  }

  /** The files as a program of `owner` may use them with this key. */
  treeOf(owner: Owner): Tree {
    const tree = { meta: this.tree, files: this.files };
    const user = this.identityOf(owner);
    return user === undefined ? tree : asPerson(tree, user);
  }

  #counts(): ClientCounts {
    const { gets, cacheHits, disk } = this.blocks.stats();
    const { changesLost, conflicts } = this.meta.stats();
    const { writeBack, handles, dirtyBytes } = this.files.stats();
    return {
      changesLost,
      bytesLost: writeBack.bytesLost,
      conflicts: conflicts + writeBack.conflicts,
      blockReads: gets,
      memoryHits: cacheHits,
      diskHits: disk.hits,
      version: VERSION,
      openFiles: handles,
      unsentBytes: dirtyBytes,
      restarts: this.restarts,
      load: this.files.load.report(),
    };
  }

  /**
   * Without `keys`, connections have the keys of this process. `signal` ends the search for
   * servers. Throws NoServersError, KeyError without the content key of the cluster, and FsError
   * ENOENT without the snapshot or the directory. With an inherited intent log, it needs no server,
   * and also throws TakeoverError.
   */
  static async connect(
    {
      timers,
      logger,
      keys,
      onSession,
      intents,
    }: Pick<MetaClientComponents, 'timers' | 'logger' | 'onSession' | 'intents'> & {
      readonly keys?: TransportKeys | undefined;
    },
    options: TreeClientOptions,
    signal?: AbortSignal,
  ): Promise<TreeClient> {
    const { addresses, clientName, timeoutMs, followers, worksAhead, mayWorkAhead, staleMsMax = 0 } = options;
    const { without, memory = memoryBudget().shares } = options;
    const cacheBytes = Math.min(memory.cacheBytes, options.cacheBytesMax ?? memory.cacheBytes);
    const patience = new Patience(timers);
    const waits = { operationTimeoutMs: timeoutMs, isHard: patience.isHard };
    const contact = new FirstContact(metaConnector(keys), addresses);
    let follow: MetaClientComponents['onRights'];
    const onRights = (rights: ClientRights): void => follow?.(rights);
    const meta = new MetaClient(
      { connector: contact.connector, timers, random: systemRandom, logger, onSession, onRights, intents },
      {
        addresses,
        clientName,
        ...waits,
        followers,
        worksAhead,
        mayWorkAhead,
        without,
        staleMsMax,
        cache: cacheLimitsFor(memory.metadataBytes),
        keptBytesMax: memory.keptBytes,
      },
    );
    if (options.outlastsSilentMounts === true) {
      patience.starting(timeoutMs, () => meta.stats().leader !== undefined);
    }
    const saved = durableCell(intents, 'CLIENT');
    let cluster: ClientIntent;
    let cipher: ContentCipher | undefined;
    try {
      cluster = saved.recorded ?? (await learnCluster(meta, contact, options, signal));
      cipher = cipherFor(cluster.contentKey, (keys ?? processKeys())?.contentKey);
    } catch (error) {
      await meta.close();
      throw error;
    }
    saved.update(cluster);
    const { replicas, clusterId, rights, snapshot } = cluster;
    const steps = cluster.steps as PathStep[];
    const tree = snapshot ? meta.snapshots.open(snapshot) : meta;
    const leafCache = options.diskCache && new DiskCache({ timers, logger }, options.diskCache);
    const blocks = new BlockClient(
      {
        connector: blockConnector(keys),
        timers,
        random: jitterRandom(),
        logger,
        ...blockAddresses(() => meta.blockNodes()),
        seenIndex: () => meta.seenIndex(),
        onPutProgress: () => meta.blocksMoved(),
        refusal: meta.refusal,
        leafCache,
        cipher,
        openStoreFiles: isEnabled('local-reads') ? openStoreFiles : undefined,
        workers: new ThreadWorkers(keys),
        buffers: BLOCK_BUFFERS,
      },
      {
        clientName,
        clusterId,
        replicas,
        cacheBytes,
        concurrency: getsFor(memory.getBytes),
        putBytesMax: memory.putBytes,
        ...waits,
      },
    );
    // The VFS of a snapshot does not know `meta`.
    if (snapshot && intents?.isInherited === true) meta.takeOver(blocks);
    const files = new Vfs(
      { meta: tree, blocks, timers, logger, lineageOf, intents },
      {
        owner:
          options.mapsCallers === true && rights && identityOfClient(rights)
            ? undefined
            : rights?.squash && { ...rights.squash, groups: rights.groups?.all },
        root: steps.at(-1)?.ino,
        mountRights:
          options.mapsCallers === true ? (): ClientRights | undefined => client.presentRights : undefined,
        isHard: waits.isHard,
        isPrompt: () => mayWorkAhead === true && !meta.worksAhead,
        notesReads: snapshot ? undefined : (): boolean => client.notesReads(),
        dirtyBytesMax: memory.unflushedBytes,
        kernelInodesMax: kernelInodesFor(memory.metadataBytes),
      },
    );
    const client = new TreeClient(cluster, { meta, tree, blocks, files, leafCache, steps, patience });
    follow = (told) => {
      if (isDeepStrictEqual(told, client.presentRights)) return;
      client.presentRights = told;
      saved.update({ rights: told });
    };
    return client;
  }

  /** Flushes written data, and closes. */
  async close(): Promise<void> {
    this.patience.set(false);
    await this.files.close();
    await this.blocks.close();
    await this.leafCache?.flush();
    await this.meta.close();
  }
}
