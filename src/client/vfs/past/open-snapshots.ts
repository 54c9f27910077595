import type { Snapshot } from '../../../gen/ringfs/v1/namespace.ts';
import type { FileSystem } from '../../../ports/file-system.ts';
import type { PastService, SnapshotService } from '../../../ports/snapshots.ts';

/** So many snapshots keep their cached metadata. diff needs two. */
const CACHED_SNAPSHOTS_MAX = 3;

export interface OpenSnapshot {
  readonly moment: number;
  readonly source: Snapshot;
  readonly meta: PastService;
  readonly files: FileSystem;
  users: number;
}

/**
 * One file system for each snapshot that is in use, however many directories it was entered from.
 */
export class OpenSnapshots {
  readonly #snapshots: SnapshotService;
  readonly #serve: (meta: PastService) => FileSystem;
  readonly #byMoment = new Map<number, OpenSnapshot>();
  /** The most recently used one is last. */
  #cached: OpenSnapshot[] = [];

  constructor(snapshots: SnapshotService, serve: (meta: PastService) => FileSystem) {
    this.#snapshots = snapshots;
    this.#serve = serve;
  }

  get size(): number {
    return this.#byMoment.size;
  }

  /** The caller must `release` it. */
  acquire(snapshot: Snapshot): OpenSnapshot {
    const open = this.#byMoment.get(snapshot.moment) ?? this.#open(snapshot);
    open.users++;
    this.used(open);
    return open;
  }

  release(open: OpenSnapshot): void {
    if (--open.users > 0) return;
    this.#byMoment.delete(open.moment);
    this.#cached = this.#cached.filter((other) => other !== open);
    // It has nothing to store, so this cannot fail.
    void open.files.close();
  }

  used(open: OpenSnapshot): void {
    if (this.#cached.at(-1) === open) return;
    this.#cached = [...this.#cached.filter((other) => other !== open), open];
    if (this.#cached.length > CACHED_SNAPSHOTS_MAX) this.#cached.shift()?.meta.dropCache();
  }

  #open(snapshot: Snapshot): OpenSnapshot {
    const meta = this.#snapshots.open(snapshot);
    const open = { moment: snapshot.moment, source: snapshot, meta, files: this.#serve(meta), users: 0 };
    this.#byMoment.set(open.moment, open);
    return open;
  }
}
