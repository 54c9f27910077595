import { mkdir, rm } from 'node:fs/promises';
import path from 'node:path';
import type { KeyRange } from '../core/namespace/keys.ts';
import { openRocksKv } from '../io/rocksdb/rocks-kv.ts';
import type { KvStore } from '../ports/kv-store.ts';

export const ALL_KEYS: KeyRange = { gte: Uint8Array.of(0), lt: Uint8Array.of(0xff) };

/** Scratch space on disk, so that the memory of a migration does not grow with the cluster. */
export class Workspace {
  readonly #folder: string;
  readonly #stores: KvStore[] = [];
  #names = 0;

  private constructor(folder: string) {
    this.#folder = folder;
  }

  /** Runs `work`. `folder` is emptied before, because a killed run leaves it behind. */
  static async run<T>(folder: string, work: (workspace: Workspace) => Promise<T>): Promise<T> {
    await rm(folder, { recursive: true, force: true });
    await mkdir(folder, { mode: 0o700 });
    const workspace = new Workspace(folder);
    try {
      return await work(workspace);
    } finally {
      // On a full disk, a store may fail to close. Its content is of no use any more.
      await Promise.allSettled(workspace.#stores.map((store) => store.close()));
      await rm(folder, { recursive: true, force: true });
    }
  }

  /** A path that does not exist. */
  newPath(): string {
    return path.join(this.#folder, String(++this.#names));
  }

  /** An empty store. It is closed with the workspace. */
  async newStore(): Promise<KvStore> {
    const store = await openRocksKv(this.newPath());
    this.#stores.push(store);
    return store;
  }
}

/** Called after `bytes` more bytes of the step `what`. Also called with 0 between two renames. */
export type OnProgress = (what: string, bytes: number) => void;
