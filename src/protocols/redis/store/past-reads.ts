import type { Ino } from '../../../base/ids.ts';
import type { TreeMeta } from '../../../client/files/tree.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import { FileChanged } from '../../../ports/whole-files.ts';

/** The requests that answer a command which changes nothing. */
export type TreeReads = Pick<TreeMeta, 'getattr' | 'lookup' | 'getChunks' | 'root'>;
type StaleTree = NonNullable<ReturnType<TreeMeta['stale']>>;

/** Reads keys as the gateway knew them. Throws FileChanged for everything that it does not know. */
export class PastReads implements TreeReads {
  readonly #past: StaleTree;
  readonly root: Ino;

  constructor(past: StaleTree, root: Ino) {
    this.root = root;
    this.#past = past;
  }

  // These are async, so that an unknown row rejects like any other failed read.

  async getattr(ino: Ino): Promise<Attr> {
    return known(this.#past.attr(ino));
  }

  async lookup(parent: Ino, name: Uint8Array): Promise<Attr | undefined> {
    return known(this.#past.lookup(parent, name)) ?? undefined;
  }

  async getChunks(ino: Ino, first: number, count: number): ReturnType<TreeReads['getChunks']> {
    return known(this.#past.layout(ino, first, count));
  }
}

function known<T>(row: T | undefined): T {
  if (row === undefined) throw new FileChanged();
  return row;
}
