import { FsError } from '../../../../base/errno.ts';
import { isBefore, msOfInstant, secondsBefore, utcText } from '../../../../base/instant.ts';
import { DIRECTORY_WALK_MAX } from '../../../../base/limits.ts';
import { momentAfter, momentAt, readMoment } from '../../../../core/namespace/history/moments.ts';
import { readHistory } from '../../../../core/namespace/history/read.ts';
import { keepSecondsByRoot } from '../../../../core/namespace/history/retention.ts';
import type { When } from '../../../../core/namespace/history/when.ts';
import { withPresentPaths } from '../../../../core/namespace/paths/places.ts';
import { findAttrs } from '../../../../core/namespace/read.ts';
import type { ChangeRetention, HistoryStatus, TimeSpan } from '../../../../gen/ringfs/v1/meta.ts';
import type { Moment, Retention } from '../../../../gen/ringfs/v1/namespace.ts';
import { CLOCK_SKEW_MS_MAX } from '../../limits.ts';
import { directoryAt } from '../../replica/directory-at.ts';
import { proposeOrFail } from '../../replica/propose.ts';
import { Expiry, type ExpiryComponents } from './expiry.ts';

export interface HistoryComponents extends ExpiryComponents {
  /** Throws FsError if the cluster cannot have history. Has all mounts send their changes. */
  readonly prepareChange: () => Promise<unknown>;
}

/**
 * The moments and retentions, for one term of the leader. The methods throw FsError, and what
 * Replica.propose throws. See docs/internals/past.md.
 */
export class History {
  readonly expiry: Expiry;
  readonly #c: HistoryComponents;

  constructor(components: HistoryComponents) {
    this.#c = components;
    this.expiry = new Expiry(components);
  }

  /** A moment with all applied changes. 0: the cluster keeps no history. */
  cut(): Promise<number> {
    return this.#c.ticker.cut();
  }

  /** Throws ENOENT, with the reason. */
  async find(when: When): Promise<Moment> {
    const { replica, timers, signal } = this.#c;
    if ('index' in when) {
      return (
        (await readMoment(replica.state, when.index)) ?? (await this.#notKept('there is no such moment'))
      );
    }
    const now = timers.wallTime();
    const time = 'time' in when ? when.time : secondsBefore(now, when.agoSeconds);
    const aheadMs = msOfInstant(time) - msOfInstant(now);
    if (aheadMs > CLOCK_SKEW_MS_MAX) {
      throw new FsError(
        'ENOENT',
        `that time has not come: it is ${utcText(now)}, and a time without an offset is UTC`,
      );
    }
    if (aheadMs > 0) await timers.sleep(aheadMs, signal);
    // A moment may get the time of its last change. So the answer could change without this.
    const { newest } = await readHistory(replica.state);
    if (newest?.time === undefined || !isBefore(time, newest.time)) await this.cut();
    return (await momentAt(replica.state, time)) ?? (await this.#notKept('that time is not kept'));
  }

  /** The whole seconds that name a moment. None if `fromSec` is after `toSec`. */
  async span(): Promise<TimeSpan> {
    const toSec = this.#c.timers.wallTime().sec;
    return { fromSec: ((await this.#oldestByTime())?.time?.sec ?? toSec) + 1, toSec };
  }

  async status(): Promise<HistoryStatus> {
    const { replica, catalog, sweeper } = this.#c;
    const { retentions, totals } = await catalog.read();
    return {
      retentions: [...retentions],
      moments: totals.moments,
      oldest: totals.moments === 0 ? undefined : (await momentAfter(replica.state, 0))?.time,
      heldBytes: totals.heldBytes,
      rowBytes: sweeper.historyBytes(totals),
      hasGivenWay: this.expiry.hasGivenWay(totals),
    };
  }

  /** Sets the retention of a directory, or removes it. Throws EBUSY if that needs `force`. */
  async change({ path, keepSeconds, force }: ChangeRetention): Promise<void> {
    const { replica, catalog, sweeper } = this.#c;
    await this.#c.prepareChange();
    const { retentions } = await catalog.read();
    const root = await this.#rootOf(path, keepSeconds === undefined ? retentions : []);
    const others = retentions.filter((retention) => retention.root !== root);
    if (keepSeconds === undefined && others.length === retentions.length) {
      throw new FsError('ENOENT', 'the directory has no retention of its own', { path });
    }
    const after = keepSeconds ?? (await this.keepSecondsOf(root, others));
    if (!force && after < (await this.keepSecondsOf(root, retentions))) {
      throw new FsError('EBUSY', 'that is a shorter time, so the older past would be deleted', { path });
    }
    await proposeOrFail(
      replica,
      keepSeconds === undefined
        ? { $case: 'removeRetention', value: { root } }
        : { $case: 'setRetention', value: { root, path, keepSeconds } },
    );
    await catalog.read();
    await this.cut();
    await this.expiry.wake();
    void sweeper.wake();
  }

  /** `listed`: retentions that are also found by their last path, and by their first one. */
  async #rootOf(path: string, listed: readonly Retention[]): Promise<number> {
    const shown = await withPresentPaths(this.#c.replica.state, listed);
    const former = [...shown, ...listed].find((retention) => retention.path === path)?.root;
    try {
      const root = await directoryAt(this.#c.replica.state, path, 'have a retention');
      return listed.some((retention) => retention.root === root) ? root : (former ?? root);
    } catch (error) {
      if (former === undefined || !(error instanceof FsError)) throw error;
      return former;
    }
  }

  /** The retention that holds for a directory of the present. */
  async keepSecondsOf(directory: number, retentions: readonly Retention[]): Promise<number> {
    const byRoot = keepSecondsByRoot(retentions);
    for (let ino = directory, depth = 0; depth < DIRECTORY_WALK_MAX; depth++) {
      const own = byRoot.get(ino);
      if (own !== undefined) return own;
      const [attr] = await findAttrs(this.#c.replica.state, [ino]);
      if (attr === undefined || attr.parent === ino) break;
      ino = attr.parent;
    }
    return 0;
  }

  async #oldestByTime(): Promise<Moment | undefined> {
    const { state } = this.#c.replica;
    return await momentAfter(state, Math.max(0, (await readHistory(state)).orderedFrom - 1));
  }

  async #notKept(problem: string): Promise<never> {
    const oldest = await this.#oldestByTime();
    if (oldest?.time === undefined) {
      throw new FsError('ENOENT', 'the cluster keeps no history');
    }
    const from = utcText({ sec: oldest.time.sec + 1 });
    throw new FsError('ENOENT', `${problem}; history begins at ${from}, with @${oldest.index}`);
  }
}
