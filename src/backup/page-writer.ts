import { fromHex } from '../base/bytes.ts';
import type { BlockId } from '../base/ids.ts';
import { BackupEntry, type BackupPage, type BackupXattr } from '../gen/ringfs/v1/backup.ts';
import type { Extent } from '../gen/ringfs/v1/namespace.ts';
import { ENTRY_BYTES_MAX, PAGE_BYTES } from './limits.ts';

/** At least what an extent or an extended attribute takes beside its bytes. */
const ITEM_BYTES = 80;

/** True for one name in 256. So a new name changes one page, and does not shift the others. */
function endsPage(name: Uint8Array): boolean {
  let hash = 0x811c9dc5;
  for (const byte of name) hash = Math.imul(hash ^ byte, 0x01000193);
  return Math.imul(hash ^ (hash >>> 15), 0x85ebca6b) >>> 24 === 0;
}

/** Divides what one inode has into pages. A caller must wait for each call before the next. */
export class PageWriter {
  readonly #store: (page: BackupPage) => Promise<BlockId>;
  readonly #pages: Uint8Array[] = [];
  #page: BackupPage = { entries: [], extents: [], xattrs: [] };
  #bytes = 0;

  constructor(store: (page: BackupPage) => Promise<BlockId>) {
    this.#store = store;
  }

  async addEntry(entry: BackupEntry): Promise<void> {
    this.#page.entries.push(entry);
    await this.#grow(BackupEntry.encode(entry).finish().length, endsPage(entry.name));
  }

  async addExtent(extent: Extent): Promise<void> {
    this.#page.extents.push(extent);
    await this.#grow(ITEM_BYTES + extent.inline.length);
  }

  async addXattr(xattr: BackupXattr): Promise<void> {
    this.#page.xattrs.push(xattr);
    await this.#grow(ITEM_BYTES + xattr.name.length + xattr.value.length);
  }

  async finish(): Promise<Pick<BackupEntry, 'pages' | 'last'>> {
    if (this.#page.entries.length > 0 || this.#bytes > ENTRY_BYTES_MAX) await this.#grow(0, true);
    return { pages: this.#pages, last: this.#bytes === 0 ? undefined : this.#page };
  }

  async #grow(bytes: number, ends = false): Promise<void> {
    this.#bytes += bytes;
    if (this.#bytes < PAGE_BYTES && !ends) return;
    this.#pages.push(fromHex(await this.#store(this.#page)));
    this.#page = { entries: [], extents: [], xattrs: [] };
    this.#bytes = 0;
  }
}
