import { retrying } from '../base/async.ts';
import { FsError, hasCode } from '../base/errno.ts';
import { instantOfMs, utcText } from '../base/instant.ts';
import { STANDBYS_MAX } from '../core/namespace/mirror/commands.ts';
import { takesWrites } from '../core/namespace/mirror/row.ts';
import { MIRROR_NAME_LENGTH_MAX } from '../core/rules/mirror.ts';
import { type Freeze, type MirrorPeer, MirrorRole } from '../gen/ringfs/v1/mirror.ts';
import type { MirrorState } from '../ports/mirror.ts';
import { FREEZE_TRIES_MAX, STEP_TRIES_MAX } from './limits.ts';
import { MirrorError, type Site } from './site.ts';

/** Decides whether one cluster may follow another one, and makes it a standby. */

export interface Side {
  readonly site: Site;
  readonly state: MirrorState;
}

export async function sideOf(site: Site, signal: AbortSignal | undefined): Promise<Side> {
  return { site, state: await site.meta.mirror.read(signal) };
}

/** The source is read last, so that it has noted every moment that the target shows. */
export async function sidesOf(
  source: Site,
  target: Site,
  signal: AbortSignal | undefined,
): Promise<[source: Side, target: Side]> {
  const ofTarget = await sideOf(target, signal);
  return [await sideOf(source, signal), ofTarget];
}

export function peerOf({ site, state }: Side, more: Partial<MirrorPeer>): MirrorPeer {
  const { identity, epoch } = state;
  const name = site.name.slice(0, MIRROR_NAME_LENGTH_MAX);
  return { identity, epoch, name, moment: 0, timeMs: 0, everySeconds: 0, promoted: false, ...more };
}

/** Whether `a` is a standby of `b`, or was one until its promotion. */
export const hasFollowed = (a: Side, b: Side): boolean => a.state.row.source?.identity === b.state.identity;

export const isStandby = ({ state }: Side): boolean => state.row.shown > 0;

/**
 * Whether the history of `source` has the moment that `follower` got from it last. A source notes
 * each moment before the standby shows it. An older disk lacks that note, and never gets it.
 */
export function hasSent(source: Side, follower: Side): boolean {
  const { row, epoch } = source.state;
  const common = follower.state.row.source;
  if (common?.epoch !== epoch) return false;
  if (common.moment === 0 || (hasFollowed(source, follower) && common.moment <= row.ownMoment)) return true;
  const note = row.standbys.find(({ identity }) => identity === follower.state.identity);
  // The notes of other standbys may have displaced it.
  if (note === undefined) return row.standbys.length === STANDBYS_MAX;
  // RingFS 0.2.0 has noted only the time.
  return note.moment === 0 ? note.timeMs === common.timeMs : note.moment >= common.moment;
}

/**
 * - `standby`: the target follows the source.
 * - `new`: it has never been related to it.
 * - `promoted`: it was the standby, and takes writes of its own.
 * - `former-source`: the source was its standby.
 * - `recovered`: it follows a history of the source that a recovery has ended.
 * - `set-back`: it has a moment that the source does not know.
 */
export type Relation = 'standby' | 'new' | 'promoted' | 'former-source' | 'recovered' | 'set-back';

/** Throws MirrorError if the target cannot follow the source at all. */
export function relationOf(source: Side, target: Side): Relation {
  const [from, to] = [source.site.name, target.site.name];
  const { row, identity, contentKey } = target.state;
  if (identity === source.state.identity) {
    throw new MirrorError(`${from} and ${to} are one cluster, or one was loaded from a dump of the other`);
  }
  if (contentKey !== source.state.contentKey) {
    throw new MirrorError(
      `${from} and ${to} do not encrypt their files with the same key`,
      'start the standby with the key file of the source',
    );
  }
  if (isStandby(target) && !hasFollowed(target, source)) {
    throw new MirrorError(`${to} is the standby of another cluster: ${row.source?.name}`);
  }
  if (isStandby(source) && hasFollowed(source, target)) {
    throw new MirrorError(`${from} is the standby of ${to}, and not its source`, 'exchange the two');
  }
  if (row.role === MirrorRole.PROMOTING) {
    throw new MirrorError(`${to} is being promoted`, 'finish that with: ringfs mirror promote');
  }
  if (isStandby(target)) {
    if (row.source?.epoch !== source.state.epoch) return 'recovered';
    return hasSent(source, target) ? 'standby' : 'set-back';
  }
  if (!hasFollowed(target, source)) return hasFollowed(source, target) ? 'former-source' : 'new';
  // Each has followed the other. The one that was promoted last has the later common state.
  const isBack = hasFollowed(source, target) && source.state.row.source!.timeMs > row.source!.timeMs;
  return isBack ? 'former-source' : 'promoted';
}

/** Throws MirrorError if there are any. */
export function checkUnsent(site: Site, clients: readonly string[]): void {
  if (clients.length === 0) return;
  throw new MirrorError(
    `these clients of ${site.name} have not sent their changes: ${clients.join(', ')}`,
    'wake them, and run the command again; if they are gone, add --force',
  );
}

/** Throws MirrorError if a mount may have changes that the cluster lacks, unless `force`. */
export async function freeze(site: Site, options: Freeze): Promise<void> {
  for (let tries = 1; ; tries++) {
    const { silentClients, holders } = await site.meta.mirror.change({ $case: 'freeze', value: options });
    if (!options.force) {
      checkUnsent(site, silentClients.length > 0 || tries < FREEZE_TRIES_MAX ? silentClients : holders);
    }
    if (holders.length === 0) return;
  }
}

/** Tries again after EAGAIN, which comes from another process or a new leader. */
export const retried = <T>(step: () => Promise<T>): Promise<T> =>
  retrying(STEP_TRIES_MAX, hasCode('EAGAIN'), step);

/** Runs `work` with a frozen cluster. After a failure it takes writes again, if it did before. */
export async function frozenUnlessFailed<T>(
  { site, state }: Side,
  options: Freeze,
  work: () => Promise<T>,
): Promise<T> {
  try {
    if (state.row.shown === 0) await freeze(site, options);
    return await work();
  } catch (error) {
    if (takesWrites(state.row)) {
      await site.meta.mirror.change({ $case: 'thaw', value: {} }).catch(() => undefined);
    }
    throw error;
  }
}

export const notEmpty = ({ name }: Site): MirrorError =>
  new MirrorError(`${name} is not empty, so it cannot become a standby`, 'start a new cluster');

export async function followAsNew(source: Side, target: Side): Promise<void> {
  const value = { source: peerOf(source, {}), ownMoment: 0, related: false };
  try {
    await frozenUnlessFailed(target, { ifEmpty: true, force: false }, () =>
      retried(() => target.site.meta.mirror.change({ $case: 'follow', value })),
    );
  } catch (error) {
    if (!(error instanceof FsError && error.code === 'ENOTEMPTY')) throw error;
    throw notEmpty(target.site);
  }
}

/** Makes a frozen cluster, or a standby, follow a source whose inode numbers it shares. */
export async function followAgain(source: Side, target: Side, relation: Relation): Promise<void> {
  const isBack = relation === 'former-source';
  // The cluster that was the standby knows the common state.
  const [knower, other] = isBack ? [source, target] : [target, source];
  const { ownMoment, source: known } = knower.state.row;
  const otherMoment = hasSent(other, knower) ? known!.moment : 0;
  const value = {
    source: peerOf(source, { moment: isBack ? ownMoment : otherMoment, timeMs: known?.timeMs ?? 0 }),
    ownMoment: isBack ? otherMoment : ownMoment,
    related: true,
  };
  await target.site.meta.mirror.change({ $case: 'follow', value });
}

/** Returns the name of a new snapshot of the whole tree. */
export async function keepTree({ site, state }: Side): Promise<string> {
  const { snapshots } = site.meta;
  const base = `unsent-${utcText(instantOfMs(state.nowMs)).replaceAll(/[-:]/g, '')}`;
  const taken = new Set((await snapshots.list()).map(({ name }) => name));
  let name = base;
  for (let count = 2; taken.has(name); count++) name = `${base}-${count}`;
  await snapshots.take(name, '/', false);
  return name;
}

/** Why the target follows only after `rejoin`. */
export function needsRejoin({ site: from }: Side, { site: to }: Side, relation: Relation): MirrorError {
  const rejoin = `ringfs mirror rejoin keeps the tree of ${to.name} as a snapshot, and makes it a standby of ${from.name}`;
  if (relation === 'promoted') {
    return new MirrorError(
      `${to.name} was promoted, and takes writes of its own`,
      `stop the writes to ${from.name} with: ringfs mirror freeze; then rejoin in the other direction. If the promotion was a test: ${rejoin}`,
    );
  }
  if (relation === 'set-back') {
    return new MirrorError(
      `${from.name} does not know the last moment of ${to.name}: its disks were set back, it is a clone, or it has forgotten this standby`,
      `${to.name} may have the only copy of later files; to go on there: ringfs mirror promote. Otherwise ${rejoin}`,
    );
  }
  const problem =
    relation === 'recovered'
      ? `${from.name} was recovered from an earlier state, so ${to.name} may have later files`
      : `${to.name} was the source, and may have changes that it had not sent`;
  return new MirrorError(problem, rejoin);
}
