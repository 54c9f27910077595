import { TaskGroup } from '../base/async.ts';
import { isDirectory } from '../base/posix.ts';
import type { BackupPage } from '../gen/ringfs/v1/backup.ts';
import type { Attr, Extent } from '../gen/ringfs/v1/namespace.ts';
import { DamageError } from './backup-error.ts';
import type { BlockSet } from './block-set.ts';
import { BLOCKS_IN_FLIGHT_MAX } from './limits.ts';
import type { Repository } from './repository.ts';
import { Words } from './scratch/scratch.ts';

export interface Reach {
  /** Of content and of pages. */
  readonly blocks: BlockSet;
  /** Pages that could not be read. What is below them is unknown. */
  readonly lostPages: BlockSet;
}

export interface ReachListeners {
  readonly onExtent?: ((extent: Extent) => void) | undefined;
  /**
   * Gets the files that may have several names. An entry that was taken over from an earlier backup
   * does not know of a later link, but the entry of that link does.
   */
  readonly onLinked?: (attr: Attr) => void;
}

/** All that is below these pages. It reads each page once. Throws ObjectStoreError. */
export async function reachOf(
  repository: Repository,
  tops: readonly Uint8Array[],
  signal?: AbortSignal,
  listeners: ReachListeners = {},
): Promise<Reach> {
  const walk = new Walk(repository, tops, signal, listeners);
  while (!walk.isDone) await walk.descend();
  return walk;
}

/**
 * Has each block below the page `top` that is not below `other`. It enters no page that both have
 * at one depth. So it may also have a block that `other` has only there. Throws ObjectStoreError.
 */
export async function reachBeyond(
  repository: Repository,
  top: Uint8Array,
  other: Uint8Array,
  signal: AbortSignal | undefined,
): Promise<BlockSet> {
  const [own, shared] = [new Walk(repository, [top], signal), new Walk(repository, [other], signal)];
  while (!own.isDone || !shared.isDone) await Promise.all([own.descend(shared), shared.descend(own)]);
  return await own.blocks.filter((number) => !shared.blocks.numbers.has(number));
}

/** Reads a tree of pages, one depth after another. */
class Walk implements Reach {
  readonly blocks: BlockSet;
  readonly lostPages: BlockSet;
  readonly #repository: Repository;
  readonly #signal: AbortSignal | undefined;
  readonly #listeners: ReachListeners;
  /**
   * A file may have the bytes of a page as its content, so `blocks` does not tell what was read.
   */
  readonly #pages: BlockSet;
  /** The numbers of `#pages`, in the order in which they were found. */
  readonly #queue: Words;
  #next = 0;

  constructor(
    repository: Repository,
    tops: readonly Uint8Array[],
    signal?: AbortSignal,
    listeners: ReachListeners = {},
  ) {
    const { index } = repository;
    this.blocks = index.newSet();
    this.lostPages = index.newSet();
    this.#repository = repository;
    this.#signal = signal;
    this.#listeners = listeners;
    this.#pages = index.newSet();
    this.#queue = new Words(index.listings.scratch);
    for (const id of tops) this.#notePage(id);
  }

  get isDone(): boolean {
    return this.#next === this.#pages.size;
  }

  /** Reads the pages that are found so far, except those that `other` has found too. */
  async descend(other?: Walk): Promise<void> {
    const reads = new TaskGroup(BLOCKS_IN_FLIGHT_MAX);
    for (const end = this.#pages.size; this.#next < end; this.#next++) {
      const number = this.#queue.get(this.#next);
      this.blocks.numbers.add(number);
      if (other === undefined || !other.#pages.numbers.has(number)) {
        await reads.start(() => this.#read(number));
      }
    }
    await reads.finish();
  }

  async #read(number: number): Promise<void> {
    this.#signal?.throwIfAborted();
    const id = this.#repository.index.listings.idAt(number);
    await this.#repository.page(id).then(
      (page) => this.#note(page),
      (error: unknown) => {
        if (!(error instanceof DamageError)) throw error;
        this.lostPages.numbers.add(number);
      },
    );
  }

  #note({ entries, extents }: BackupPage): void {
    const { onExtent, onLinked } = this.#listeners;
    for (const extent of extents) {
      if (extent.blockId.length > 0) this.blocks.add(extent.blockId);
      onExtent?.(extent);
    }
    for (const entry of entries) {
      if (!isDirectory(entry.attr!) && entry.attr!.nlink > 1) onLinked?.(entry.attr!);
      if (entry.last !== undefined) this.#note({ ...entry.last, entries: [] });
      for (const id of entry.pages) this.#notePage(id);
    }
  }

  #notePage(id: Uint8Array): void {
    const number = this.#repository.index.listings.numberFor(id);
    if (this.#pages.numbers.add(number)) this.#queue.set(this.#pages.size - 1, number);
  }
}
