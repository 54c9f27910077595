import { isRegular } from '../../../src/base/posix.ts';
import type { Attr, Batch, Change, Command, Op, TouchedInode } from '../../../src/gen/ringfs/v1/namespace.ts';
import type { Applied } from '../../../src/server/meta/replica/replica.ts';
import { text } from '../../support/namespace/namespace-ops.ts';
import { Violation } from '../harness/world.ts';
import type { SimWorld } from './world.ts';

/** A change that a client has answered before the cluster had it. */
interface AheadChange {
  readonly client: string;
  readonly key: string;
  readonly ops: readonly Op[];
  readonly inodes: readonly string[];
  readonly answeredAt: number;
  /** Each time that the cluster has applied it. */
  readonly applied: { readonly at: number; readonly inodes: readonly string[] }[];
}

/** A client has changed an inode in the cluster. */
interface Touch {
  readonly client: string;
  readonly at: number;
  /** The number in the cluster. */
  readonly ino: number;
  readonly made: boolean;
  readonly wrote: boolean;
  readonly removed: boolean;
}

const CONFLICT = '(conflict of';

/** An inode keeps its time of birth when a replay gives it another number. */
const identityOf = ({ btimeSec, btimeNsec }: Attr): string => `${btimeSec}.${btimeNsec}`;
const kindsOf = (ops: readonly Op[]): string => ops.map(({ body }) => body?.$case).join('+');
const keyOf = (client: string, sec: number, nsec: number, ops: readonly Op[]): string =>
  `${kindsOf(ops)} of ${client} at ${sec}.${nsec}`;
const hasData = ({ ops }: AheadChange): boolean => /makeNode|Extents/.test(kindsOf(ops));

/**
 * Compares the changes that clients have answered with those that the cluster has applied. A change
 * is known by its client and its time, which a replay keeps.
 */
export class AnsweredChanges {
  readonly #world: SimWorld;
  /** By key, in the order of the answers. */
  readonly #ahead = new Map<string, AheadChange>();
  /** When the cluster has first applied each change or commit. */
  readonly #appliedAt = new Map<string, number>();
  /** Commits that the cluster has decided, with the time of their call. */
  readonly #decided = new Map<
    string,
    { readonly client: string; readonly key: string; readonly calledAt: number }
  >();
  readonly #clients = new Map<number, string>();
  readonly #touches = new Map<string, Touch[]>();
  /** When each client has last reported a conflict. */
  readonly #reportedAt = new Map<string, number>();
  /** When each client has last used a conflict name. */
  readonly #divertedAt = new Map<string, number>();
  /** The client that has made each inode. */
  readonly #makers = new Map<number, string>();
  /** The log index at which the delegations of each session were last revoked. */
  readonly #revokedAt = new Map<number, number>();

  constructor(world: SimWorld) {
    this.#world = world;
  }

  /** Must be called once for each entry, in the order of the log. */
  applied(command: Command['body'], outcome: Applied['outcome']): void {
    const { duplicate, result, session } = outcome;
    if (command?.$case === 'openSession') this.#clients.set(outcome.value, command.value.client);
    if (command?.$case === 'revokeDelegations') this.#revokedAt.set(command.value.session, result.index);
    const client = this.#clients.get(session);
    if (duplicate || client === undefined) return;
    const { body } = result;
    if (command?.$case === 'commit' && body?.$case === 'ok') {
      const change = this.#note(client, command.value, body.value.touched);
      if (change !== undefined) this.#checkOverwrite(change, body.value.touched);
      this.#touched(client, body.value.touched);
      if (command.value.ops.some(hasConflictName)) this.#divertedAt.set(client, this.#world.moment());
    } else if (command?.$case === 'batch' && body?.$case === 'batch' && body.value.lost) {
      const isWithdrawal = command.value.giveBackAll === true && this.#world.options.refusals > 0;
      if (isWithdrawal) this.#revokedAt.set(session, result.index);
      else this.#checkRevoked(client, command.value);
    } else if (command?.$case === 'batch' && body?.$case === 'batch') {
      const { failures } = body.value;
      for (const [at, change] of command.value.changes.entries()) {
        if (!failures.some((failure) => failure.change === at)) this.#note(client, change, undefined);
      }
      this.#touched(client, outcome.changes?.inodes ?? []);
    }
  }

  /**
   * Only a revocation or a withdrawn batch ends a delegation that its client still uses. Other
   * checks excuse the changes of a stranded batch, because they are in doubt until their replay.
   */
  #checkRevoked(client: string, { session, reliesOn }: Batch): void {
    if (reliesOn.some(({ epoch }) => epoch < (this.#revokedAt.get(session) ?? 0))) return;
    const inos = reliesOn.map(({ ino }) => ino).join(', ');
    this.#world.fail(new Violation('returned-delegation', `${client} has given back one of ${inos}`));
  }

  #note(
    client: string,
    { time, ops }: Pick<Change, 'time' | 'ops'>,
    touched: readonly TouchedInode[] | undefined,
  ): AheadChange | undefined {
    const key = keyOf(client, time?.sec ?? 0, time?.nsec ?? 0, ops);
    const at = this.#world.moment();
    if (!this.#appliedAt.has(key)) this.#appliedAt.set(key, at);
    const change = this.#ahead.get(key);
    if (change === undefined) return undefined;
    const inodes = touched?.map(({ attr }) => identityOf(attr!)) ?? change.inodes;
    // A conflict copy is another inode. A new inode is made again only if no trace of it is left.
    const earlier = change.applied.findLast((each) => each.inodes[0] === inodes[0]);
    if (earlier !== undefined) {
      const mayRepeat =
        kindsOf(ops) === 'appendExtents'
          ? this.#isMadeAgain(client, touched?.[0]?.attr, earlier.at)
          : this.#isTouchedByOthers(change, inodes.slice(0, 1)) || this.#hasLeftNoTrace(change);
      if (!mayRepeat) this.#world.fail(new Violation('replayed-twice', key));
    }
    change.applied.push({ at, inodes });
    return change;
  }

  /**
   * Whether the client has removed its new inode itself, and others have changed the directory. If
   * the inode is made again for that reason, its later changes are repeated too.
   */
  #hasLeftNoTrace(change: AheadChange): boolean {
    if (kindsOf(change.ops) !== 'makeNode') {
      const isMaking = ({ ops, inodes }: AheadChange): boolean =>
        kindsOf(ops) === 'makeNode' && inodes[0] === change.inodes[0];
      const making = [...this.#ahead.values()].find(isMaking);
      return making !== undefined && making.applied.length > change.applied.length;
    }
    const [made = '', ...directories] = change.inodes;
    const touches = this.#touches.get(made) ?? [];
    const isGone = touches.every(({ ino }) => touches.some((each) => each.removed && each.ino === ino));
    const isChangedSince = (directory: string): boolean =>
      this.#touchesByOthers(change, directory).some(({ at }) => at > change.applied.at(-1)!.at);
    return isGone && directories.some(isChangedSince);
  }

  /** Whether `client` has made this file anew, after another client had deleted it. */
  #isMadeAgain(client: string, attr: Attr | undefined, since: number): boolean {
    if (attr === undefined) return false;
    const touches = (this.#touches.get(identityOf(attr)) ?? []).filter(({ at }) => at > since);
    const madeAt = touches.find(({ ino, made }) => made && ino === attr.ino)?.at ?? 0;
    return touches.some((each) => each.removed && each.client !== client && each.at < madeAt);
  }

  #touched(client: string, touched: readonly TouchedInode[]): void {
    for (const { attr, previousVersion, previousDataVersion, removed } of touched) {
      const inode = identityOf(attr!);
      const wrote = isRegular(attr!) && attr!.dataVersion !== previousDataVersion;
      if (!this.#touches.has(inode)) this.#touches.set(inode, []);
      const at = this.#world.moment();
      this.#touches
        .get(inode)
        ?.push({ client, at, ino: attr!.ino, made: previousVersion === 0, wrote, removed });
    }
  }

  /** A replay must not overwrite or remove bytes that its client has never seen. */
  #checkOverwrite(change: AheadChange, touched: readonly TouchedInode[]): void {
    if (['appendExtents', 'makeNode'].includes(kindsOf(change.ops))) return;
    const hit = touched.filter(
      ({ attr, removed, previousDataVersion }) => removed || attr?.dataVersion !== previousDataVersion,
    );
    const isWrittenByOthers = ({ attr }: TouchedInode): boolean =>
      this.#touchesByOthers(change, identityOf(attr!)).some(({ ino, wrote }) => wrote && ino === attr!.ino);
    if (!hit.some(isWrittenByOthers)) return;
    this.#world.fail(new Violation('overwritten', `${change.key} destroys what another client has written`));
  }

  #isTouchedByOthers(change: AheadChange, inodes: readonly string[]): boolean {
    return inodes.some((inode) => this.#touchesByOthers(change, inode).length > 0);
  }

  #touchesByOthers({ client, answeredAt }: AheadChange, inode: string): Touch[] {
    return (this.#touches.get(inode) ?? []).filter((each) => each.client !== client && each.at > answeredAt);
  }

  answered(client: string, ops: readonly Op[], touched: readonly TouchedInode[], calledAt: number): void {
    for (const { attr, previousVersion } of touched) {
      if (attr === undefined || previousVersion > 0) continue;
      const maker = this.#makers.get(attr.ino);
      this.#makers.set(attr.ino, client);
      if (maker === undefined) continue;
      this.#world.fail(new Violation('inode-number', `${client} made inode ${attr.ino}, as ${maker} had`));
    }
    const first = touched[0]?.attr;
    // A replay leaves out changes of attributes of a removed directory.
    if (first === undefined || touched.every(({ removed }) => removed)) return;
    const key = keyOf(client, first.ctimeSec, first.ctimeNsec, ops);
    if (this.#ahead.has(key) || this.#decided.has(key)) {
      this.#world.fail(new Violation('same-time', `two changes are ${key}`));
    }
    if (this.#appliedAt.has(key)) {
      this.#decided.set(key, { client, key, calledAt });
      return;
    }
    const inodes = touched.map(({ attr }) => identityOf(attr!));
    this.#ahead.set(key, { client, key, ops, inodes, answeredAt: this.#world.moment(), applied: [] });
  }

  /** An fsync that began at `calledAt` has succeeded. */
  synced(client: string, calledAt: number): void {
    for (const change of this.#ahead.values()) {
      if (change.client !== client || change.answeredAt > calledAt) continue;
      if (change.applied.length > 0 || this.#mayBeLeftOut(change)) continue;
      this.#world.fail(new Violation('fsync', `the cluster lacks ${change.key}`));
    }
  }

  conflictReported(client: string): void {
    this.#reportedAt.set(client, this.#world.moment());
  }

  hasUsedConflictName(client: string, since: number): boolean {
    return (this.#divertedAt.get(client) ?? 0) > since;
  }

  /**
   * To be called when no change is under way. A living client loses no file and no bytes. It leaves
   * out another operation only if it has reported a conflict, or if another client has changed the
   * same inodes. Of a client that has died, the cluster has a prefix.
   */
  check(isAlive: (client: string) => boolean): void {
    const all = [...this.#ahead.values()];
    for (const client of new Set(all.map((change) => change.client))) {
      const changes = all.filter((change) => change.client === client);
      this.#checkOrder(client, changes);
      const at = changes.findIndex((change) => change.applied.length === 0 && !this.#mayBeLeftOut(change));
      if (at < 0) continue;
      const missing = `the cluster lacks ${changes[at]?.key}`;
      const later = changes.slice(at).find((change) => change.applied.length > 0);
      if (later !== undefined) this.#world.fail(new Violation('prefix', `${missing}, but has ${later.key}`));
      if (isAlive(client)) this.#world.fail(new Violation('lost', missing));
    }
  }

  #mayBeLeftOut(change: AheadChange): boolean {
    if (hasData(change)) return false;
    const isReported = (this.#reportedAt.get(change.client) ?? 0) > change.answeredAt;
    const isDiverted = this.hasUsedConflictName(change.client, change.answeredAt);
    return isReported || isDiverted || this.#isTouchedByOthers(change, change.inodes);
  }

  /** No change or commit takes effect before a change that was answered before its call. */
  #checkOrder(client: string, changes: readonly AheadChange[]): void {
    const calls = [
      ...changes.map(({ key, answeredAt }) => ({ key, calledAt: answeredAt })),
      ...[...this.#decided.values()].filter((commit) => commit.client === client),
    ];
    let latest = { key: '', at: 0 };
    for (const { key } of calls.sort((a, b) => a.calledAt - b.calledAt)) {
      const at = this.#appliedAt.get(key);
      if (at === undefined) continue;
      if (at < latest.at) this.#world.fail(new Violation('order', `${key} has overtaken ${latest.key}`));
      if (this.#ahead.has(key)) latest = { key, at };
    }
  }
}

function hasConflictName({ body }: Op): boolean {
  const { name, newName = name } = (body?.value ?? {}) as { name?: Uint8Array; newName?: Uint8Array };
  return newName !== undefined && text(newName).includes(CONFLICT);
}
