import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { type CreateComponents, createBackup } from '../../../src/backup/create.ts';
import { type Backup, hasForeignBytes, readManifests } from '../../../src/backup/manifests.ts';
import type { Marker } from '../../../src/backup/marker.ts';
import type { Encrypt } from '../../../src/backup/plain-content.ts';
import { prune } from '../../../src/backup/prune.ts';
import { Repository } from '../../../src/backup/repository.ts';
import { restore } from '../../../src/backup/restore.ts';
import type { Keeping } from '../../../src/backup/retention.ts';
import { verify } from '../../../src/backup/verify.ts';
import { fromHex, toHex } from '../../../src/base/bytes.ts';
import type { BlockId } from '../../../src/base/ids.ts';
import { seededRandom } from '../../../src/base/random.ts';
import { hashBlock } from '../../../src/content/block-hash.ts';
import { ContentCipher } from '../../../src/content/content-cipher.ts';
import type { Extent } from '../../../src/gen/ringfs/v1/namespace.ts';
import type { BlockRange, Sealing } from '../../../src/ports/block-service.ts';
import type { HashedBlock } from '../../../src/ports/block-store.ts';
import type { MetaService } from '../../../src/ports/meta-service.ts';
import { type ObjectStore, ObjectStoreError } from '../../../src/ports/object-store.ts';
import type { ContentKey } from '../../../src/ports/transport-keys.ts';
import * as op from '../namespace/namespace-ops.ts';
import { MemoryObjectStore } from '../objects/memory-object-store.ts';
import { memoryScratch } from '../objects/memory-scratch.ts';
import type { HistorySite } from './history-site.ts';

/** A repository in memory, for the directory /src of a cluster in virtual time. */
export class BackupSite {
  readonly store = new MemoryObjectStore();
  /** The blocks of the cluster. */
  readonly ring = new Map<BlockId, HashedBlock>();
  readonly site: HistorySite;
  readonly random;
  /** The next run is killed after so many writes. */
  writesLeft = Number.POSITIVE_INFINITY;
  /** The blocks that restores have put. */
  readonly restored = new Map<BlockId, HashedBlock>();
  /** Without it, a restore treats an encrypted cluster as one of level 6. */
  sealing: Sealing | undefined;
  /** With it, a restore treats the cluster as an encrypted one, and the backup as a plain one. */
  encrypt: Encrypt | undefined;
  readonly #key: ContentKey | undefined;
  readonly #marker: Marker;
  readonly #cipher: ContentCipher | undefined;
  #runs = 0;

  constructor(site: HistorySite, seed = 1, key?: ContentKey) {
    this.site = site;
    this.random = seededRandom(seed);
    this.#key = key;
    this.#marker = { identity: 'one', contentKey: key?.id ?? '' };
    this.#cipher = key && new ContentCipher(key.secret);
    // A backup and a restore may put the same bytes into other blocks.
    site.textOfExtent = (extent) => hash('sha256', this.bytesOf(extent));
  }

  extent(offset: number, length = 100): Extent {
    return this.extentWith(offset, this.random.bytes(length));
  }

  /** In a new block. */
  extentWith(offset: number, content: Uint8Array): Extent {
    const block = hashBlock(this.#cipher?.encrypt(content) ?? content);
    this.ring.set(block.id, block);
    const place = { blockId: fromHex(block.id), blockLength: block.data.length };
    return { ...op.inline(offset, ''), length: content.length, ...place };
  }

  contentOf({ data }: HashedBlock): Uint8Array {
    return this.#cipher?.decrypt(0, data) ?? data;
  }

  bytesOf({ blockId, blockOffset: offset, length, inline }: Extent): Uint8Array {
    return blockId.length === 0 ? inline : this.#read(toHex(blockId) as BlockId, { offset, length });
  }

  #read(id: BlockId, { offset, length }: BlockRange): Uint8Array {
    return this.contentOf(this.ring.get(id) ?? this.restored.get(id)!).subarray(offset, offset + length);
  }

  /** Of a new process. All earlier ones have ended, unless a test says otherwise. */
  components(more: Partial<CreateComponents> = {}) {
    const { admin, cluster } = this.site;
    const write = <T>(work: () => Promise<T>): Promise<T> =>
      this.writesLeft-- > 0 ? work() : Promise.reject(new ObjectStoreError('killed'));
    const store: ObjectStore = {
      put: (...args) => write(() => this.store.put(...args)),
      delete: async (names) => {
        for (const name of names) await write(() => this.store.delete([name]));
      },
      get: (name, range) => this.store.get(name, range),
      list: (prefix) => this.store.list(prefix),
      close: () => undefined,
    };
    return {
      store,
      scratch: memoryScratch(),
      timers: cluster.timers,
      random: this.random,
      self: { holder: 'a test', process: `${this.#runs++}`, hasEnded: () => true },
      snapshots: admin.snapshots,
      versions: admin.versions,
      cluster: { ...this.#marker, epoch: '' },
      addresses: ['a:1'],
      marker: this.#marker,
      key: this.#key,
      trims: true,
      blocks: { read: async (id: BlockId, range: BlockRange) => this.#read(id, range) },
      signal: undefined,
      fetch: async (id: BlockId) => this.ring.get(id)!,
      onProgress: () => undefined,
      ...more,
    };
  }

  async create(more: Partial<CreateComponents> = {}, adopts = false, { path = '/src', subtree = '' } = {}) {
    const ino = await this.site.ino(`${subtree}${path}`);
    return await createBackup(this.components(more), { ino, path, subtree }, adopts);
  }

  /** A cluster from a disk image of this moment, whose log has grown far. It shares the tree. */
  async clone(): Promise<Partial<CreateComponents>> {
    const { versions } = this.site.admin;
    const image = await versions.setMilestone();
    let index = 1_000_000;
    return {
      versions: {
        holding: versions.holding.bind(versions),
        unchanged: versions.unchanged.bind(versions),
        setMilestone: async () => [...image, { timeline: 'clone', index: index++ }],
      },
    };
  }

  prune(newest: number, more: Partial<CreateComponents> = {}, keeping: Partial<Keeping> = {}) {
    return prune(this.components(more), { newest, ...keeping }, false);
  }

  async backups() {
    return (await readManifests(this.store)).backups;
  }

  async verify(fast = false) {
    return await verify(await this.open(), await this.backups(), {
      fast,
      withUnused: true,
      onProgress: () => undefined,
    });
  }

  /**
   * Fails if a commit names a block that was not put. It is killed after `commitsLeft` commits.
   * With `damaged`, it goes on past damage, and adds the paths.
   */
  async restore(backup: Backup, to: string, commitsLeft = Number.POSITIVE_INFINITY, damaged?: Set<string>) {
    const repository = await this.open();
    if (damaged !== undefined) repository.scanAtDamage(undefined);
    const { admin } = this.site;
    const put = new Set<string>(['']);
    const commit: MetaService['commit'] = (ops, options) => {
      if (commitsLeft-- <= 0) throw new ObjectStoreError('killed');
      for (const { body } of ops) {
        for (const { blockId } of body?.$case === 'writeExtents' ? body.value.extents : []) {
          assert.ok(put.has(toHex(blockId)));
        }
      }
      return admin.commit(ops, options);
    };
    const present = new Proxy(admin, {
      get(target, name) {
        const value = Reflect.get(target, name);
        return name === 'commit' ? commit : typeof value === 'function' ? value.bind(target) : value;
      },
    });
    const rest = {
      owner: { uid: 0, gid: 0 },
      squash: undefined,
      trims: hasForeignBytes(backup),
      onDamage: damaged && ((path: Uint8Array) => damaged.add(op.text(path))),
      signal: undefined,
      onProgress: () => undefined,
    };
    const store = async (block: HashedBlock): Promise<void> => {
      put.add(block.id);
      this.restored.set(block.id, block);
    };
    const components = {
      ...rest,
      repository,
      present,
      put: store,
      sealing: this.sealing,
      encrypt: this.encrypt,
    };
    return await restore(components, await repository.rootOf(backup), [op.bytes(to.slice(1))]);
  }

  /** Flips a bit in the best copy of a block. */
  async rot(id: BlockId, at = 20): Promise<void> {
    const { bundle, offset } = (await this.open()).index.find(id)!;
    this.store.objects.get(bundle.name)![offset + at]! ^= 1;
  }

  open(): Promise<Repository> {
    return Repository.open({ store: this.store, scratch: memoryScratch() }, this.#marker, this.#key);
  }
}
