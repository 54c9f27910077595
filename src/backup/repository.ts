import { forEachLimited } from '../base/async.ts';
import { toHex } from '../base/bytes.ts';
import type { BlockId } from '../base/ids.ts';
import { BLOCK_SIZE_BYTES_MAX } from '../base/limits.ts';
import { runsOf } from '../base/runs.ts';
import { blockOfForm } from '../content/block-form.ts';
import { hashBlock } from '../content/block-hash.ts';
import { ContentCipher } from '../content/content-cipher.ts';
import { type BackupEntry, type BackupManifest, BackupPage } from '../gen/ringfs/v1/backup.ts';
import type { Attr } from '../gen/ringfs/v1/namespace.ts';
import type { HashedBlock } from '../ports/block-store.ts';
import type { ObjectStore } from '../ports/object-store.ts';
import type { ContentKey } from '../ports/transport-keys.ts';
import { BackupError, DamageError } from './backup-error.ts';
import { BlockIndex } from './block-index.ts';
import { BLOCKS_IN_FLIGHT_MAX, GAP_BYTES_MAX } from './limits.ts';
import type { Marker } from './marker.ts';
import { decoded } from './named-objects.ts';
import { readObject } from './read-object.ts';
import type { Scratch } from './scratch/scratch.ts';

/** A page begins with its length, because encryption may fill it with zeros. */
const LENGTH_BYTES = 4;

export type Entry = BackupEntry & { readonly attr: Attr };

type OnDamage = (error: DamageError) => void;

export const idOf = (bytes: Uint8Array): BlockId => toHex(bytes) as BlockId;

/**
 * Reads blocks and pages of backups. It gives out only what it has checked against its hash. The
 * methods throw DamageError and ObjectStoreError.
 */
export class Repository {
  readonly store: ObjectStore;
  readonly index: BlockIndex;
  readonly #cipher: ContentCipher | undefined;
  #scan: (() => Promise<unknown>) | undefined;

  private constructor(store: ObjectStore, index: BlockIndex, cipher: ContentCipher | undefined) {
    this.store = store;
    this.index = index;
    this.#cipher = cipher;
  }

  /** It sees the backups whose manifests were read before. Throws BackupError without the key. */
  static async open(
    { store, scratch }: { readonly store: ObjectStore; readonly scratch: Scratch },
    { contentKey }: Marker,
    key: ContentKey | undefined,
  ): Promise<Repository> {
    if (contentKey !== '' && key?.id !== contentKey) {
      throw new BackupError(
        'these backups are encrypted, and their key is missing',
        'name the key file of their cluster with --key',
      );
    }
    const cipher = contentKey === '' ? undefined : new ContentCipher(key!.secret);
    return new Repository(store, await BlockIndex.load(store, scratch), cipher);
  }

  /**
   * From now on, the first block that is not found starts a scan of the bundles. So a reader gets
   * past a damaged index without writing to the store.
   */
  scanAtDamage(signal: AbortSignal | undefined, onScan?: () => void): this {
    let scanning: Promise<unknown> | undefined;
    this.#scan = () => {
      if (scanning === undefined) onScan?.();
      scanning ??= this.index.scan(signal);
      return scanning;
    };
    return this;
  }

  async block(id: BlockId): Promise<HashedBlock> {
    try {
      return await this.#anyCopy(id);
    } catch (error) {
      if (!(error instanceof DamageError) || this.#scan === undefined) throw error;
      await this.#scan();
      return await this.#anyCopy(id);
    }
  }

  /** Reads neighbours in a bundle with one request. It leaves out what only `block` can judge. */
  async smallBlocks(ids: Iterable<BlockId>): Promise<Map<BlockId, HashedBlock>> {
    const runs = [...this.index.bundlesOf(ids)].flatMap(({ name, blocks }) =>
      runsOf(blocks, ({ offset, size }) => ({ offset, length: size }), GAP_BYTES_MAX).map((run) => ({
        name,
        ...run,
      })),
    );
    const found = new Map<BlockId, HashedBlock>();
    await forEachLimited(runs, BLOCKS_IN_FLIGHT_MAX, async (run) => {
      const bytes = await readObject(this.store, run.name, { offset: run.offset, length: run.length });
      for (const { id, offset, size } of run.items) {
        const block = bytes && blockOfForm(idOf(id), bytes.subarray(offset - run.offset).subarray(0, size));
        if (block !== undefined) found.set(block.id, block);
      }
    });
    return found;
  }

  async #anyCopy(id: BlockId): Promise<HashedBlock> {
    let problem = `no index has the block ${id}`;
    for (const { bundle, offset, size } of this.index.locationsOf(id)) {
      const form = await readObject(this.store, bundle.name, { offset, length: size });
      const block = form && blockOfForm(id, form);
      this.index.learn(id, bundle.name, block !== undefined);
      if (block !== undefined) return block;
      problem = `${bundle.name} is ${form === undefined ? 'missing' : 'damaged'}`;
    }
    throw new DamageError(problem);
  }

  /** Throws BackupError if it is too large. */
  blockOfPage(page: BackupPage): HashedBlock {
    const encoded = BackupPage.encode(page).finish();
    const bytes = Buffer.alloc(LENGTH_BYTES + encoded.length);
    if (bytes.length > BLOCK_SIZE_BYTES_MAX) {
      throw new BackupError('a file or a directory is too large for a backup');
    }
    bytes.writeUInt32LE(encoded.length);
    bytes.set(encoded, LENGTH_BYTES);
    return this.blockOf(bytes);
  }

  /** The block that a client of the cluster would make of this content. */
  blockOf(content: Uint8Array): HashedBlock {
    return hashBlock(this.#cipher?.encrypt(content) ?? content);
  }

  /** The reverse of `blockOf`. Encryption may have added zeros. */
  contentOf({ data }: HashedBlock): Uint8Array {
    return this.#cipher?.decrypt(0, data) ?? data;
  }

  async page(id: BlockId): Promise<BackupPage> {
    const content = this.contentOf(await this.block(id));
    const page = decoded((bytes) => {
      const length = Buffer.from(bytes.subarray(0, LENGTH_BYTES)).readUInt32LE();
      return BackupPage.decode(bytes.subarray(LENGTH_BYTES, LENGTH_BYTES + length));
    }, content);
    if (page === undefined || page.entries.some(({ attr }) => attr === undefined)) {
      throw new DamageError(`the block ${id} is no page`);
    }
    return page;
  }

  /** With `onDamage`, it goes on after a lost page. */
  async *pagesOf({ pages, last }: BackupEntry, onDamage?: OnDamage): AsyncGenerator<BackupPage, void> {
    for (const id of pages) {
      const page = await this.page(idOf(id)).catch((error: unknown) => {
        if (!(error instanceof DamageError) || onDamage === undefined) throw error;
        onDamage(error);
        return undefined;
      });
      if (page !== undefined) yield page;
    }
    if (last !== undefined) yield { ...last, entries: [] };
  }

  async *entriesOf(directory: BackupEntry, onDamage?: OnDamage): AsyncGenerator<Entry, void> {
    for await (const { entries } of this.pagesOf(directory, onDamage)) yield* entries as Entry[];
  }

  /** Whether the pages of an entry can be read, and each of its blocks has a good location. */
  async hasAllOf(entry: BackupEntry): Promise<boolean> {
    const errors: DamageError[] = [];
    for await (const { extents } of this.pagesOf(entry, (error) => errors.push(error))) {
      if (extents.some(({ blockId }) => blockId.length > 0 && !this.index.has(idOf(blockId)))) return false;
    }
    return errors.length === 0;
  }

  async rootOf({ page }: BackupManifest): Promise<Entry> {
    const [root] = (await this.page(idOf(page))).entries;
    if (root === undefined) throw new DamageError('a backup has no directory');
    return root as Entry;
  }
}
