import { FsError } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import type { Random } from '../../../base/random.ts';
import { momentName } from '../../../core/namespace/history/moments.ts';
import { WHEN_EXAMPLES } from '../../../core/namespace/history/when.ts';
import { SNAPSHOT_NAME_LENGTH_MAX, SNAPSHOT_REQUEST_BYTES } from '../../../core/namespace/limits.ts';
import type {
  ChangeRetention,
  ChangeSnapshots,
  ChangeSnapshotsReply,
  HistoryStatus,
  PurgePlan,
  PurgeResult,
  SnapshotList,
} from '../../../gen/ringfs/v1/meta.ts';
import type { Schedule, Snapshot } from '../../../gen/ringfs/v1/namespace.ts';
import type { PurgeOwn, PurgeOwnReply } from '../../../gen/ringfs/v1/versions.ts';
import {
  type FoundSnapshot,
  NoSuchSnapshot,
  type PastOfDirectory,
  type PastService,
  type SnapshotFilter,
  type SnapshotService,
} from '../../../ports/snapshots.ts';
import type { ClientState } from '../client-state.ts';
import { LeasedNames } from './leased-names.ts';
import { PastTree } from './past-tree.ts';

export type SnapshotOverview = Omit<SnapshotList, 'end'>;

const NONE: SnapshotOverview = { snapshots: [], schedules: [], pastRows: 0, heldBytes: 0 };

/** For a name that is neither a snapshot's nor a valid time. */
export function unknownPast(name: string): FsError {
  if (!/^[-@\d]/.test(name)) return new NoSuchSnapshot(`there is no snapshot ${name}`);
  return new FsError('ENOENT', `there is no snapshot ${name}; a time is written like ${WHEN_EXAMPLES}`);
}

/** The snapshots of a cluster. Changes need the key of the cluster. Every method throws FsError. */
export class SnapshotClient implements SnapshotService {
  readonly #state: ClientState;
  readonly #random: Random;
  readonly #names: LeasedNames<SnapshotOverview>;

  constructor(state: ClientState, random: Random) {
    this.#state = state;
    this.#random = random;
    this.#names = new LeasedNames(state);
  }

  async list(filter: SnapshotFilter = {}, signal?: AbortSignal): Promise<readonly FoundSnapshot[]> {
    const { snapshots, predecessor } = await this.overview(filter, signal);
    return predecessor === undefined ? snapshots : snapshots.map((each) => ({ ...each, predecessor }));
  }

  /** With a filter, and for a client with a path, it has only snapshots. */
  overview(filter: SnapshotFilter = {}, signal?: AbortSignal): Promise<SnapshotOverview> {
    const { name, ino, byPath, wantsLease } = filter;
    const ask = (): Promise<SnapshotOverview> => this.#ask(filter, signal);
    return wantsLease === true ? this.#names.get(JSON.stringify([name, ino, byPath]), ask) : ask();
  }

  async #ask(
    { name, ino, byPath, wantsLease }: SnapshotFilter,
    signal: AbortSignal | undefined,
  ): Promise<SnapshotOverview> {
    if (name !== undefined && Buffer.byteLength(name) > SNAPSHOT_NAME_LENGTH_MAX) return NONE;
    const page = async (after: string): Promise<SnapshotList> => {
      const request = { after, name, byPath, wantsLease, ino: ino && this.numberOf(ino) };
      return (
        await this.#state.requests.ask('listSnapshots', request, this.#state.deadline('snapshots', signal))
      ).value;
    };
    const first = await page('');
    const snapshots = [...first.snapshots];
    for (let last = first; !last.end; snapshots.push(...last.snapshots)) {
      last = await page(snapshots.at(-1)!.name);
    }
    return { ...first, snapshots };
  }

  /** Throws EOPNOTSUPP for a client with a path. */
  async history(signal?: AbortSignal): Promise<HistoryStatus> {
    const { history } = await this.overview({}, signal);
    if (history !== undefined) return history;
    throw new FsError('EOPNOTSUPP', 'this key has a path, or the leader is of a RingFS without history');
  }

  pastOf(ino: Ino, signal?: AbortSignal, wantsLease?: boolean): Promise<PastOfDirectory> {
    return this.overview({ ino, byPath: true, wantsLease }, signal);
  }

  /** A snapshot by its name, or a moment of history by a time or `@INDEX`. Throws ENOENT. */
  async find(name: string, signal?: AbortSignal): Promise<Snapshot> {
    const [snapshot] = await this.list({ name }, signal);
    if (snapshot === undefined) throw unknownPast(name);
    return snapshot;
  }

  open(snapshot: Snapshot): PastService {
    return new PastTree(this.#state, snapshot);
  }

  numberOf(ino: Ino): Ino {
    return this.#state.numbers.toCluster({ ino }).ino;
  }

  /** `path` begins at the root of the cluster. Throws EEXIST, and with `strict` EBUSY. */
  async take(name: string, path: string, strict: boolean, signal?: AbortSignal): Promise<Snapshot> {
    const value = { name, path, strict, request: this.#random.bytes(SNAPSHOT_REQUEST_BYTES) };
    const { snapshot } = await this.#change({ $case: 'take', value }, signal);
    if (snapshot === undefined) throw new FsError('EIO', 'a reply has no snapshot');
    return snapshot;
  }

  async delete({ name, moment }: Snapshot, signal?: AbortSignal): Promise<void> {
    if (name === momentName(moment)) {
      throw new FsError('EINVAL', `${name} is a moment of history, not a snapshot`);
    }
    await this.#change({ $case: 'delete', value: { name, moment } }, signal);
  }

  async setSchedule(schedule: Omit<Schedule, 'root'>): Promise<void> {
    await this.#change({ $case: 'setSchedule', value: { ...schedule, root: 0 } });
  }

  async removeSchedule(name: string): Promise<void> {
    await this.#change({ $case: 'removeSchedule', value: { name } });
  }

  /** Throws EBUSY if the time gets shorter without `force`. */
  async changeRetention(change: ChangeRetention, signal?: AbortSignal): Promise<void> {
    await this.#change({ $case: 'retention', value: change }, signal);
  }

  /** Changes nothing. Throws EBUSY or EISDIR if the path must be deleted first, and ENOENT. */
  async planPurge(path: string, signal?: AbortSignal, lenient?: boolean): Promise<PurgePlan> {
    const value = { path, lenient, request: this.#random.bytes(SNAPSHOT_REQUEST_BYTES) };
    for (;;) {
      const { plan } = await this.#change({ $case: 'planPurge', value }, signal);
      if (plan !== undefined) return plan;
    }
  }

  /** It goes on in the leader if the caller gives up. `planned` is the index of its plan. */
  async purge(path: string, signal?: AbortSignal, planned?: number): Promise<PurgeResult> {
    const value = { path, planned, request: this.#random.bytes(SNAPSHOT_REQUEST_BYTES) };
    for (;;) {
      const { purged } = await this.#change({ $case: 'purge', value }, signal);
      if (purged !== undefined) return purged;
    }
  }

  /** The outcome is undefined while the work goes on. The caller then repeats the request. */
  async purgeOwn(request: PurgeOwn, signal?: AbortSignal): Promise<PurgeOwnReply> {
    return (await this.#state.requests.ask('purgeOwn', request, this.#state.deadline('purge', signal))).value;
  }

  async #change(change: ChangeSnapshots['change'], signal?: AbortSignal): Promise<ChangeSnapshotsReply> {
    const deadline = this.#state.deadline('snapshots', signal);
    return (await this.#state.requests.ask('changeSnapshots', { change }, deadline)).value;
  }
}
