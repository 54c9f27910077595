import { EMPTY_BYTES } from '../../../base/bytes.ts';
import { Scopes } from '../../../core/namespace/history/scopes.ts';
import { PathGuards } from '../../../core/namespace/paths/path-guards.ts';
import type { NodeSpace } from '../../../core/space/history.ts';
import { SETTING_FLUSH_MS_MAX } from '../limits.ts';
import { flushHolders } from './coherence/flush-holders.ts';
import { OwnPurges } from './purge/own-purges.ts';
import { Purge, type PurgeComponents } from './purge/purge.ts';
import { Catalog } from './snapshots/catalog.ts';
import { History } from './snapshots/history.ts';
import { Pruner } from './snapshots/journal-pruner.ts';
import { Scheduler } from './snapshots/scheduler.ts';
import { SessionSnapshots } from './snapshots/session-snapshots.ts';
import { Snapshots, type SnapshotsComponents } from './snapshots/snapshots.ts';
import { Sweeper } from './snapshots/sweeper.ts';
import { Ticker } from './snapshots/ticker.ts';
import { Watches } from './snapshots/watches.ts';

export interface PastComponents extends Pick<SnapshotsComponents, 'replica' | 'timers' | 'logger'> {
  readonly nodes: () => Promise<readonly NodeSpace[]>;
  readonly reaper: PurgeComponents['reaper'];
  /**
   * The metadata may be that of an old disk. Its log must not grow then: once the entries that the
   * block nodes know are compacted, nothing tells it from the right one.
   */
  readonly isFenced: () => boolean;
  readonly lead: SnapshotsComponents['lead'] & { readonly noticedIndex: number };
}

/** Connects the parts that keep, read and delete the past, for one term of the leader. */
export class Past {
  readonly catalog: Catalog;
  readonly scopes: Scopes;
  readonly guards: PathGuards;
  readonly ticker: Ticker;
  readonly watches: Watches;
  readonly sweeper: Sweeper;
  readonly history: History;
  readonly purge: Purge;
  readonly ownPurges: OwnPurges;
  readonly snapshots: Snapshots;
  readonly scheduler: Scheduler;
  readonly ofSessions: SessionSnapshots;
  readonly #pruner: Pruner;

  constructor(components: PastComponents) {
    const { replica, lead } = components;
    this.catalog = new Catalog(replica.state, (totals) => {
      this.ticker.follow(totals);
      if (totals.snapshots > 0) void this.ofSessions.wake();
      if (totals.keepSeconds + totals.moments > 0) void this.history.expiry.wake();
    });
    this.scopes = new Scopes(replica.state);
    this.guards = new PathGuards(replica.state);
    const roomBytes = (): number => lead.space.roomBytes;
    const shared = {
      ...components,
      signal: lead.signal,
      catalog: this.catalog,
      scopes: this.scopes,
      roomBytes,
    };
    const onTick = (): void => this.watches.ticked();
    const ticker = new Ticker({ ...shared, noticedIndex: () => lead.noticedIndex, onTick });
    this.ticker = ticker;
    this.watches = new Watches({ ...shared, ticker });
    this.#pruner = new Pruner(shared);
    const sweeper = new Sweeper({ ...shared, ticker });
    this.sweeper = sweeper;
    const prepare = (patienceMs?: number) => async (): Promise<string[]> => {
      await replica.readBarrier();
      return await flushHolders(components, patienceMs);
    };
    this.history = new History({
      ...shared,
      ticker,
      sweeper,
      pruner: this.#pruner,
      grownMs: () => lead.space.grownMs,
      prepareChange: prepare(SETTING_FLUSH_MS_MAX),
    });
    const preparePurge = async (): Promise<string[]> => {
      // The standby still shows the versions that the delta has replaced.
      await lead.mirror.untilFinished();
      return await prepare()();
    };
    this.purge = new Purge({ ...shared, prepareChange: preparePurge });
    this.ownPurges = new OwnPurges({ ...shared, prepareChange: preparePurge });
    const snapshots = new Snapshots({
      ...components,
      sweeper,
      cut: () => ticker.cut(),
      onSchedules: () => void this.scheduler.wake(),
    });
    this.snapshots = snapshots;
    this.scheduler = new Scheduler({
      ...shared,
      state: replica.state,
      take: ({ name: schedule, root, path }, name) =>
        snapshots.take({ name, path, root, schedule, request: EMPTY_BYTES, strict: false }),
      remove: (snapshot) => snapshots.delete(snapshot),
    });
    this.ofSessions = new SessionSnapshots({
      ...shared,
      state: replica.state,
      take: (wanted) => snapshots.take({ ...wanted, strict: false }),
      remove: (snapshot) => snapshots.delete(snapshot, true),
    });
  }

  start(): void {
    void this.sweeper.wake();
    void this.#pruner.wake();
    void this.scheduler.wake();
  }
}
