import { FsError } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { LruMap } from '../../../base/lru-map.ts';
import { hasSubject } from '../../../core/namespace/operations.ts';
import type { GuardReply, MetaRequest, ReadAt } from '../../../gen/ringfs/v1/meta.ts';
import { type CommitOk, LockOutcome, type Op, type Snapshot } from '../../../gen/ringfs/v1/namespace.ts';
import type { Instant } from '../../../ports/clock.ts';
import type { ValuesOf } from '../../../ports/rpc.ts';
import type { PastService } from '../../../ports/snapshots.ts';
import type { Deadline } from '../../deadline.ts';
import { MetaCache } from '../cache/meta-cache.ts';
import type { ClientState } from '../client-state.ts';
import type { MetaAnswer, MetaQuestion } from '../connection/meta-requests.ts';
import { MetaReads } from '../meta-reads.ts';

/** A change of rights or of content closes the past after this time at the latest. */
const GUARD_CACHED_MS = 1_000;
const GUARDS_CACHED_MAX = 1_024;

type Connection = Pick<
  ClientState,
  'requests' | 'lease' | 'runningTime' | 'deadline' | 'time' | 'session' | 'hasPath' | 'cache'
>;

/** Sends each read of MetaReads as a read of the snapshot. */
const askerOf =
  ({ requests }: Connection, { name, moment }: Snapshot, cache: MetaCache) =>
  async <Q extends MetaQuestion>(
    $case: Q,
    value: ValuesOf<MetaRequest>[Q],
    deadline: Deadline,
  ): Promise<MetaAnswer<Q>> => {
    if ($case === 'statFs') return await requests.ask($case, value, deadline);
    const token = cache.token();
    const reply = await requests.ask(
      'readAt',
      { name, moment, read: { $case, value } as ReadAt['read'] },
      deadline,
    );
    const { read } = reply.value;
    if (read?.$case !== $case) {
      throw new FsError('EIO', `${$case} was answered with ${read?.$case ?? 'nothing'}`);
    }
    return { value: read.value as MetaAnswer<Q>['value'], token };
  };

/** A snapshot over the connection of a MetaClient. Its cache is never recalled. */
export class PastTree extends MetaReads implements PastService {
  readonly root: Ino;
  readonly isPast = true;
  readonly #connection: Connection;
  readonly #moment: number;
  readonly #cache: MetaCache;
  readonly #guards = new LruMap<string, { readonly guard: GuardReply; readonly askedMs: number }>(
    GUARDS_CACHED_MAX,
  );

  constructor(connection: Connection, snapshot: Snapshot) {
    // The lease ends with the rights of a client, so a revoked one is not served from its cache.
    const cache = new MetaCache(() => connection.lease.held, connection.cache.limits);
    super({
      cache,
      requests: { ask: askerOf(connection, snapshot, cache) },
      runningTime: connection.runningTime,
      writeBehind: undefined,
      hasPath: connection.hasPath,
      deadline: (what, signal) => connection.deadline(what, signal),
    });
    this.root = snapshot.root as Ino;
    this.#connection = connection;
    this.#moment = snapshot.moment;
    this.#cache = cache;
  }

  async guardOf(ino: Ino, withAncestors: boolean, signal?: AbortSignal): Promise<GuardReply> {
    const { requests, runningTime } = this.#connection;
    const key = `${ino}/${withAncestors}`;
    const askedMs = runningTime.nowMs();
    const known = this.#guards.get(key);
    if (known !== undefined && askedMs - known.askedMs < GUARD_CACHED_MS) return known.guard;
    const deadline = this.#connection.deadline('access', signal);
    const guard = (await requests.ask('getGuard', { moment: this.#moment, ino, withAncestors }, deadline))
      .value;
    this.#guards.set(key, { guard, askedMs });
    return guard;
  }

  dropCache(): void {
    this.#cache.reset();
  }

  /**
   * Grants every lock, because no holder can change anything. Programs such as SQLite need that.
   */
  commit(ops: readonly Op[]): Promise<CommitOk & { readonly index: number }> {
    if (!ops.every(({ body }) => hasSubject(body, 'locks'))) {
      return Promise.reject(new FsError('EROFS', 'a snapshot cannot be changed'));
    }
    const results = ops.map(() => ({ ino: 0, offset: 0, lock: LockOutcome.GRANTED }));
    return Promise.resolve({ results, touched: [], index: this.#moment });
  }

  now(): Instant {
    return this.#connection.time.now();
  }

  seenIndex(): number {
    return this.#connection.session.seenIndex;
  }

  // The rest of the port is about changes, and there are none.
  readonly stale = (): undefined => undefined;
  readonly durable = (): Promise<void> => Promise.resolve();
  readonly close = (): Promise<void> => Promise.resolve();
  readonly getLock = (): Promise<undefined> => Promise.resolve(undefined);
  readonly lockWaits = (): Promise<boolean> => Promise.resolve(false);
  readonly watches = (): boolean => true;
  readonly answersAhead = (): boolean => false;
  readonly packs = (): boolean => false;
  readonly mayKeepNames = (): boolean => false;
  readonly packInto = ignore;
  readonly onLoss = ignore;
  readonly onRecovery = ignore;
  readonly onLocks = ignore;
  readonly onChange = ignore;
  readonly setOpenInodesProbe = ignore;
}

function ignore(): void {
  // The event never comes.
}
