import { unless } from '../../base/errno.ts';
import { getOrInsert } from '../../base/get-or-insert.ts';
import type { Ino } from '../../base/ids.ts';
import { READDIR_ENTRIES_MAX } from '../../base/limits.ts';
import { S_IFDIR } from '../../base/posix.ts';
import type { TreeMeta } from '../../client/files/tree.ts';
import { listParts } from '../../client/vfs/listing.ts';
import type { UsageRow } from './overview.ts';
import { encodePath } from './path.ts';

/**
 * Finds the encoded paths of directories that the cluster names by inode and text. The text has
 * U+FFFD for bytes that are no UTF-8. Only then are the directories above listed, each once.
 */
export class EncodedPaths {
  readonly #meta: TreeMeta;
  readonly #signal: AbortSignal;
  /** The names of subdirectories by their inodes, for each listed directory. */
  readonly #listed = new Map<number, Promise<ReadonlyMap<number, Uint8Array>>>();

  constructor(meta: TreeMeta, signal: AbortSignal) {
    this.#meta = meta;
    this.#signal = signal;
  }

  /** Null if the row has no path, or if the directory was removed meanwhile. */
  async of({ id, path }: UsageRow): Promise<string | null> {
    if (path === null) return null;
    const texts = path.split('/').filter((text) => text !== '');
    const names = await this.#names(id, texts).catch(unless('ESTALE', 'ENOENT'));
    return names === undefined ? null : encodePath(names);
  }

  async #names(ino: number, texts: readonly string[]): Promise<Uint8Array[] | undefined> {
    if (!texts.some((text) => text.includes('\ufffd'))) return texts.map((text) => Buffer.from(text));
    const { parent } = await this.#meta.getattr(ino as Ino, this.#signal);
    const listed = await getOrInsert(this.#listed, parent, () => this.#subdirectories(parent as Ino));
    const name = listed.get(ino);
    const above = await this.#names(parent, texts.slice(0, -1));
    return name && above && [...above, name];
  }

  async #subdirectories(ino: Ino): Promise<ReadonlyMap<number, Uint8Array>> {
    const names = new Map<number, Uint8Array>();
    const options = { limit: READDIR_ENTRIES_MAX, signal: this.#signal };
    for await (const entries of listParts(this.#meta, ino, false, options)) {
      for (const entry of entries) if (entry.type === S_IFDIR) names.set(entry.ino, entry.name);
    }
    return names;
  }
}
