import { ROOT_INO } from '../../../src/base/ids.ts';
import { isDirectory } from '../../../src/base/posix.ts';
import { numberOfKey, TABLE, tableRange } from '../../../src/core/namespace/keys.ts';
import { ATTR, DENTRY } from '../../../src/core/namespace/rows.ts';
import type { Attr } from '../../../src/gen/ringfs/v1/namespace.ts';
import { type QuotaId, QuotaKind } from '../../../src/gen/ringfs/v1/usage.ts';
import type { MemoryKvStore } from '../../support/namespace/memory-kv-store.ts';

/** Usage by entries and inodes, and not by what the state machine counts. */
export class Recount {
  readonly #inodes = new Map<number, Attr>();
  readonly #entries = new Map<number, number[]>();

  constructor(store: MemoryKvStore) {
    for (const [key, value] of store.scanSync(tableRange(TABLE.inode))) {
      this.#inodes.set(numberOfKey(key), ATTR.decode(value));
    }
    for (const [key, value] of store.scanSync(tableRange(TABLE.dentry))) {
      const parent = numberOfKey(key);
      this.#entries.set(parent, [...(this.#entries.get(parent) ?? []), DENTRY.decode(value).ino]);
    }
  }

  get directories(): number[] {
    return [
      ROOT_INO,
      ...this.#below(ROOT_INO)
        .filter(isDirectory)
        .map(({ ino }) => ino),
    ];
  }

  of({ kind, id }: QuotaId): { readonly bytes: number; readonly files: number } {
    const owns = ({ uid, gid }: Attr): boolean => (kind === QuotaKind.USER ? uid : gid) === id;
    const inodes = kind === QuotaKind.DIRECTORY ? this.#below(id) : [...this.#inodes.values()].filter(owns);
    return {
      bytes: inodes.reduce((sum, { allocatedBytes }) => sum + allocatedBytes, 0),
      files: inodes.length,
    };
  }

  #below(directory: number): Attr[] {
    const inos = new Set(this.#entries.get(directory));
    for (const ino of inos) for (const entry of this.#entries.get(ino) ?? []) inos.add(entry);
    return [...inos].map((ino) => this.#inodes.get(ino)!);
  }
}
