import { FsError } from '../base/errno.ts';
import { ROOT_INO } from '../base/ids.ts';
import { msOfInstant } from '../base/instant.ts';
import { knownLevel, LEVEL_MIN } from '../core/namespace/level.ts';
import { damagedPaths, isUnfinished } from '../core/namespace/mirror/row.ts';
import { MirrorRole } from '../gen/ringfs/v1/mirror.ts';
import type { Snapshot } from '../gen/ringfs/v1/namespace.ts';
import { ALL_CHANGED, MomentBaseline } from './baseline.ts';
import { Delta, type DeltaSums } from './delta.ts';
import {
  checkUnsent,
  followAgain,
  followAsNew,
  frozenUnlessFailed,
  hasFollowed,
  hasSent,
  isStandby,
  keepTree,
  needsRejoin,
  peerOf,
  relationOf,
  retried,
  type Side,
  sidesOf,
} from './pairing.ts';
import { MirrorError, type Site } from './site.ts';
import { begin, type StandbyComponents, standbyBaseline, undo } from './standby.ts';

export interface MirrorComponents extends StandbyComponents {
  readonly source: Site;
  readonly target: Site;
  /** The time between two rounds, from which status derives the lag to warn of. */
  readonly everySeconds: number;
}

export interface Round extends DeltaSums {
  /** Of the moment that the standby has now. */
  readonly timeMs: number;
  /** History could not tell what has changed. */
  readonly comparedAll: boolean;
  /** Files that neither side can read. */
  readonly damaged: readonly Uint8Array[];
  /** Of the source. Their pending changes come with a later round. */
  readonly silentClients: readonly string[];
}

interface RoundOptions {
  /** Compare all files, and send the blocks again that the standby has lost. */
  readonly full?: boolean;
  /** The source is frozen, and the standby takes its place. */
  readonly promotes?: boolean;
}

/**
 * A leader raises its cluster to LEVEL_MIN by itself, so a source can be ahead of its standby. The
 * standby then refuses long rows, and keeps its last tree. The code stays E2BIG, which is retried.
 */
function explainLevel(error: unknown, { name, meta }: Site): unknown {
  const level = knownLevel(meta.stamp);
  if (!(error instanceof FsError) || error.code !== 'E2BIG' || level >= LEVEL_MIN) return error;
  const reason = `${name} cannot store a file of its source at cluster level ${level}; upgrade its servers`;
  return new FsError('E2BIG', reason, { cause: error });
}

/** A source and its standby. Every method throws MirrorError and FsError. */
export class Mirror {
  readonly #c: MirrorComponents;

  constructor(components: MirrorComponents) {
    this.#c = components;
  }

  /** Makes an empty target a standby, if it is none. */
  async pair(): Promise<void> {
    const [source, target] = await this.#sides();
    const relation = relationOf(source, target);
    if (relation === 'new') await followAsNew(source, target);
    else if (relation !== 'standby') throw await this.#refusal(source, target);
  }

  /**
   * Makes a target with changes of its own a standby. Returns the name of the snapshot that has
   * them, or undefined if it is a standby already.
   */
  async rejoin(force: boolean): Promise<string | undefined> {
    const [source, target] = await this.#sides();
    const relation = relationOf(source, target);
    if (relation === 'standby') return undefined;
    if (relation === 'new') throw await this.#refusal(source, target);
    if (isUnfinished(target.state.row)) await undo(this.#c, target, false);
    return await frozenUnlessFailed(target, { ifEmpty: false, force }, async () => {
      const name = await keepTree(target);
      await followAgain(source, target, relation);
      return name;
    });
  }

  /**
   * Whether `rejoin` or `switch` has anything to do. Changes nothing, and throws their refusals.
   */
  async plan(step: 'rejoin' | 'switch'): Promise<boolean> {
    const [source, target] = await this.#sides();
    if (step === 'switch' && isStandby(source) && hasFollowed(source, target)) return false;
    const relation = relationOf(source, target);
    if (relation === 'new') throw await this.#refusal(source, target);
    if (step === 'rejoin') return relation !== 'standby';
    if (isStandby(source)) throw new MirrorError(`${source.site.name} is itself a standby`);
    if (relation === 'standby' || (relation === 'promoted' && this.#wasSwitched(source, target))) return true;
    throw needsRejoin(source, target, relation);
  }

  /** Brings the standby to the present of the source. */
  async round(options: RoundOptions = {}): Promise<Round> {
    const { signal } = this.#c;
    const [source, target] = await this.#sides();
    if (relationOf(source, target) !== 'standby') throw await this.#refusal(source, target);
    const { versions } = source.site.meta;
    const send = (snapshot: Snapshot): Promise<Round> => this.#send(source, target, snapshot, options);
    return await versions.holding({ ino: ROOT_INO, path: '/' }, send, signal).catch((error: unknown) => {
      throw explainLevel(error, target.site);
    });
  }

  /**
   * Exchanges the roles, and loses no change that the source has answered. After a failure the
   * source may be left frozen, and the same call goes on.
   */
  switch(force: boolean): Promise<void> {
    return retried(() => this.#switch(force));
  }

  async #switch(force: boolean): Promise<void> {
    const [before, standby] = await this.#sides();
    if (isStandby(before) && hasFollowed(before, standby)) return;
    const relation = relationOf(before, standby);
    if (isStandby(before)) throw new MirrorError(`${before.site.name} is itself a standby`);
    if (relation === 'standby') {
      if (!force) checkUnsent(before.site, before.state.silentClients);
      // Most changes are sent while the source still takes writes.
      const silent = await this.#catchUp(force);
      if (!force) checkUnsent(before.site, silent);
      await frozenUnlessFailed(before, { ifEmpty: false, force }, async () => undefined);
      await this.round({ promotes: true });
    } else if (relation !== 'promoted' || !this.#wasSwitched(before, standby)) {
      throw await this.#refusal(before, standby);
    }
    const [former, promoted] = await this.#sides();
    await followAgain(promoted, former, 'former-source');
  }

  /** Returns the silent clients. If another process keeps the standby in step, there is no need. */
  async #catchUp(force: boolean): Promise<readonly string[]> {
    try {
      const { damaged, silentClients } = await this.round();
      if (damaged.length === 0 || force) return silentClients;
      throw new MirrorError(
        'the source has damaged files',
        'find them with ringfs fsck; to switch anyway, add --force',
      );
    } catch (error) {
      if (error instanceof FsError && ['EBUSY', 'EAGAIN'].includes(error.code)) return [];
      throw error;
    }
  }

  /** Whether the source has been frozen since before the common state, so it has nothing unsent. */
  #wasSwitched({ state: { row, epoch } }: Side, promoted: Side): boolean {
    const common = promoted.state.row.source!;
    return row.role === MirrorRole.FROZEN && common.epoch === epoch && row.version < common.moment;
  }

  async #send(source: Side, target: Side, snapshot: Snapshot, options: RoundOptions): Promise<Round> {
    const { signal, everySeconds } = this.#c;
    const { full = false, promotes = false } = options;
    const common = target.state.row.source!.moment;
    if (snapshot.moment <= common) {
      throw new MirrorError(`${source.site.name} is older than its standby; its disks were set back`);
    }
    const { row } = await begin(target, { takesOver: promotes, promoting: false }, signal);
    const [ofSource, ofTarget] = await Promise.all([
      MomentBaseline.sinceIndex(source.site, full ? 0 : common, snapshot.moment, signal),
      standbyBaseline(target, signal),
    ]);
    const sums = await new Delta({
      ...this.#c,
      from: source.site,
      tree: source.site.meta.snapshots.open(snapshot),
      to: target.site,
      baselines: { source: ofSource, target: ofTarget },
      checksAll: full,
      damaged: row.damaged?.files,
    }).run();
    const timeMs = msOfInstant(snapshot.time!);
    const value = { source: peerOf(source, { moment: snapshot.moment, timeMs, everySeconds }), promotes };
    const note = (arrivedMs: number): Promise<unknown> => {
      const standby = peerOf(target, { moment: snapshot.moment, timeMs: arrivedMs, everySeconds });
      return source.site.meta.mirror.change({ $case: 'noteStandby', value: standby }, signal);
    };
    await note(target.state.row.source!.timeMs);
    const damaged = damagedPaths(
      (await target.site.meta.mirror.change({ $case: 'finish', value }, signal)).row,
    );
    await note(timeMs);
    const comparedAll = ofSource === ALL_CHANGED && common > 0 && !full;
    return { ...sums, timeMs, comparedAll, damaged, silentClients: snapshot.silentClients };
  }

  /** It also lets the status of the source warn of a promotion. */
  async #refusal(source: Side, target: Side): Promise<MirrorError> {
    const relation = relationOf(source, target);
    if (relation === 'new') {
      return new MirrorError(`${target.site.name} is no standby`, 'begin with: ringfs mirror --to SERVERS');
    }
    if (relation === 'promoted') {
      const { moment, timeMs } = target.state.row.source!;
      const value = peerOf(target, { ...(hasSent(source, target) && { moment, timeMs }), promoted: true });
      await source.site.meta.mirror.change({ $case: 'noteStandby', value });
    }
    return needsRejoin(source, target, relation);
  }

  #sides(): Promise<[source: Side, target: Side]> {
    const { source, target, signal } = this.#c;
    return sidesOf(source, target, signal);
  }
}
