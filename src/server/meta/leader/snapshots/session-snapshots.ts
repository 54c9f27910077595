import { toHex } from '../../../../base/bytes.ts';
import { FsError } from '../../../../base/errno.ts';
import { scheduleOfSession, sessionOf } from '../../../../core/namespace/history/snapshots.ts';
import { sessionKey } from '../../../../core/namespace/keys.ts';
import type { RowSource } from '../../../../core/namespace/types.ts';
import type { Snapshot } from '../../../../gen/ringfs/v1/namespace.ts';
import { Chore, type ChoreComponents, UNTIL_WOKEN } from '../../../../ports/chore.ts';
import type { Catalog } from './catalog.ts';

/** One for each clone under way. */
export const SNAPSHOTS_PER_SESSION_MAX = 16;
const CHECK_MS = 10_000;
const NAME_BYTES = 8;

export interface SessionSnapshotsComponents extends ChoreComponents {
  readonly state: RowSource;
  readonly catalog: Catalog;
  readonly take: (
    wanted: Pick<Snapshot, 'name' | 'path' | 'root' | 'request' | 'schedule'>,
  ) => Promise<Snapshot>;
  readonly remove: (snapshot: Snapshot) => Promise<void>;
}

const nameOf = (request: Uint8Array): string => `clone-${toHex(request.subarray(0, NAME_BYTES))}`;

/** The snapshots that clones read. They end with their session, so a killed client leaves none. */
export class SessionSnapshots extends Chore {
  readonly #c: SessionSnapshotsComponents;
  /** The requests under way, which the catalog does not count yet. */
  readonly #taking = new Set<{ readonly session: number; readonly name: string; isReleased: boolean }>();

  constructor(components: SessionSnapshotsComponents) {
    super(components, {
      intervalMs: CHECK_MS,
      failure: 'the snapshot of a clone could not be deleted',
      run: () => this.#removeAbandoned(),
    });
    this.#c = components;
  }

  /** Throws EAGAIN if the session has too many, and what Snapshots.take throws. */
  async take(
    session: number,
    request: Uint8Array,
    { ino, path }: { readonly ino: number; readonly path: string },
  ): Promise<Snapshot> {
    const name = nameOf(request);
    const others = (await this.#of(session)).filter((snapshot) => snapshot.name !== name);
    const underWay = [...this.#taking].filter((taking) => taking.session === session);
    if (others.length + underWay.length >= SNAPSHOTS_PER_SESSION_MAX) {
      throw new FsError('EAGAIN', `a client can make ${SNAPSHOTS_PER_SESSION_MAX} clones at a time`);
    }
    const taking = { session, name, isReleased: false };
    this.#taking.add(taking);
    try {
      const schedule = scheduleOfSession(session);
      const snapshot = await this.#c.take({ name, path, root: ino, request, schedule });
      if (taking.isReleased) await this.release(session, request);
      return snapshot;
    } finally {
      this.#taking.delete(taking);
      void this.wake();
    }
  }

  /** A snapshot that still waits for a mount is deleted when it is taken. */
  async release(session: number, request: Uint8Array): Promise<void> {
    for (const taking of this.#taking) {
      if (taking.session === session && taking.name === nameOf(request)) taking.isReleased = true;
    }
    const snapshot = (await this.#of(session)).find(({ name }) => name === nameOf(request));
    if (snapshot !== undefined) await this.#c.remove(snapshot);
  }

  async #of(session: number): Promise<Snapshot[]> {
    return (await this.#c.catalog.read()).snapshots.filter((snapshot) => sessionOf(snapshot) === session);
  }

  async #removeAbandoned(): Promise<number> {
    const { catalog, state, remove } = this.#c;
    let areLeft = false;
    for (const snapshot of (await catalog.read()).snapshots) {
      const session = sessionOf(snapshot);
      if (session === undefined) continue;
      if ((await state.get(sessionKey(session))) === undefined) await remove(snapshot);
      else areLeft = true;
    }
    return areLeft ? CHECK_MS : UNTIL_WOKEN;
  }
}
