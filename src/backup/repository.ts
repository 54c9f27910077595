import { toHex } from '../base/bytes.ts';
import type { BlockId } from '../base/ids.ts';
import { BLOCK_SIZE_BYTES_MAX } from '../base/limits.ts';
import { ContentCipher } from '../client/blocks/content-cipher.ts';
import { blockOfForm } from '../content/block-form.ts';
import { hashBlock } from '../content/block-hash.ts';
import { withCompressed } from '../content/compressed-block.ts';
import { type BackupEntry, type BackupManifest, BackupPage } from '../gen/ringfs/v1/backup.ts';
import type { Attr } from '../gen/ringfs/v1/namespace.ts';
import type { HashedBlock } from '../ports/block-store.ts';
import type { ObjectStore } from '../ports/object-store.ts';
import type { ContentKey } from '../ports/transport-keys.ts';
import { BackupError, DamageError } from './backup-error.ts';
import { BlockIndex } from './block-index.ts';
import type { Marker } from './marker.ts';
import { decoded } from './named-objects.ts';

/** A page begins with its length, because encryption may fill it with zeros. */
const LENGTH_BYTES = 4;

export type Entry = BackupEntry & { readonly attr: Attr };

export const idOf = (bytes: Uint8Array): BlockId => toHex(bytes) as BlockId;

/**
 * Reads blocks and pages of backups. It gives out only what it has checked against its hash. The
 * methods throw DamageError and ObjectStoreError.
 */
export class Repository {
  readonly store: ObjectStore;
  readonly index: BlockIndex;
  readonly #cipher: ContentCipher | undefined;

  private constructor(store: ObjectStore, index: BlockIndex, cipher: ContentCipher | undefined) {
    this.store = store;
    this.index = index;
    this.#cipher = cipher;
  }

  /** It sees the backups whose manifests were read before. Throws BackupError without the key. */
  static async open(
    store: ObjectStore,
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
    return new Repository(store, await BlockIndex.load(store), cipher);
  }

  async block(id: BlockId): Promise<HashedBlock> {
    const location = this.index.find(id);
    if (location === undefined) throw new DamageError(`no index has the block ${id}`);
    const { bundle, offset, size } = location;
    const form = await this.store.get(bundle.name, { offset, length: size });
    const block = form && blockOfForm(id, form);
    if (block === undefined) {
      throw new DamageError(`${bundle.name} is ${form === undefined ? 'missing' : 'damaged'}`);
    }
    return block;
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
    return this.#cipher === undefined
      ? { ...hashBlock(bytes), ...withCompressed(bytes) }
      : hashBlock(this.#cipher.encrypt(bytes));
  }

  async page(id: BlockId): Promise<BackupPage> {
    const { data } = await this.block(id);
    const page = decoded((bytes) => {
      const length = Buffer.from(bytes.subarray(0, LENGTH_BYTES)).readUInt32LE();
      return BackupPage.decode(bytes.subarray(LENGTH_BYTES, LENGTH_BYTES + length));
    }, this.#cipher?.decrypt(0, data) ?? data);
    if (page === undefined || page.entries.some(({ attr }) => attr === undefined)) {
      throw new DamageError(`the block ${id} is no page`);
    }
    return page;
  }

  async *pagesOf({ pages, last }: BackupEntry): AsyncGenerator<BackupPage, void> {
    for (const id of pages) yield await this.page(idOf(id));
    if (last !== undefined) yield { ...last, entries: [] };
  }

  async *entriesOf(directory: BackupEntry): AsyncGenerator<Entry, void> {
    for await (const { entries } of this.pagesOf(directory)) yield* entries as Entry[];
  }

  async rootOf({ page }: BackupManifest): Promise<Entry> {
    const [root] = (await this.page(idOf(page))).entries;
    if (root === undefined) throw new DamageError('a backup has no directory');
    return root as Entry;
  }
}
