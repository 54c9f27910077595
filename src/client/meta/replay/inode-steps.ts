import { unreachable } from '../../../base/assert.ts';
import { equalBytes } from '../../../base/bytes.ts';
import { asFsError, FsError, unless } from '../../../base/errno.ts';
import { S_IFMT, withoutSuidSgid } from '../../../base/posix.ts';
import { contentChangedBy } from '../../../core/namespace/operations.ts';
import { hasSameContent, hasSameCtime } from '../../../core/rules/same-file.ts';
import type { Attr, SetAttr, Time } from '../../../gen/ringfs/v1/namespace.ts';
import { REPLAY_TRIES_MAX } from '../../limits.ts';
import { Xattrs } from '../cache/xattr-cache.ts';
import type { Base } from '../write-behind/log/pending-change.ts';
import { hasVersion } from './cluster-access.ts';
import { ConflictCopies, CopyDisturbed, copyByExtents } from './conflict-copies.ts';
import { type ReplayTree, untilDone } from './replay-tree.ts';
import { answeredAttr, changesContent, type InodeOp, type InodeStep, type Place } from './steps.ts';

export interface InodeStepsHooks {
  /** The name that the inode had when the present step was answered, if a later change tells it. */
  upcomingName(ino: number): Place | undefined;
  /** A change of attributes was left out, because another client has changed the same ones. */
  onRefused(step: InodeStep): void;
  /** Bytes of the file that this client did not write were deleted before they could be copied. */
  onIncomplete(step: InodeStep): void;
}

/** The content of a file in this client: its state before some steps, and these steps. */
interface History {
  readonly base: Base;
  readonly steps: InodeStep[];
}

/**
 * Replays changes of content and attributes. Content is changed only if it is the one that the
 * program saw. Otherwise the file of this client becomes a conflict copy. An append overwrites
 * nothing, so it goes to the end of the file as it is now.
 */
export class InodeSteps {
  readonly #tree: ReplayTree;
  readonly #hooks: InodeStepsHooks;
  readonly #copies: ConflictCopies;
  readonly #histories = new Map<number, History>();
  /** The `dataVersion` at which each copy has first found its source. Later steps may change it. */
  readonly #sourceVersions = new Map<InodeOp, number>();

  constructor(tree: ReplayTree, hooks: InodeStepsHooks) {
    this.#tree = tree;
    this.#hooks = hooks;
    this.#copies = new ConflictCopies(tree);
  }

  /** `mayBeApplied`: the cluster may have this step already, so an append must not be repeated. */
  async replay(step: InodeStep, mayBeApplied: boolean): Promise<void> {
    const history = this.#remember(step);
    if (await this.#apply(step, mayBeApplied)) return;
    const { base, steps } = history!;
    await untilDone(async () => {
      const name = this.#hooks.upcomingName(step.ino);
      if (!(await this.#fill(step, this.#copies.make(base, name)))) return false;
      for (const earlier of steps) if (!(await this.#repeat(earlier))) return false;
      return true;
    });
  }

  /**
   * Applies a step to a conflict copy. The copy lacks the extended attributes of the original, so a
   * change of one may fail. The content of later steps must be stored all the same.
   */
  async #repeat(step: InodeStep): Promise<boolean> {
    try {
      return await this.#apply(step, true);
    } catch (error) {
      if (!(error instanceof FsError) || step.ops.some(changesContent)) throw error;
      return true;
    }
  }

  /** False: another client has got in between, so the content needs a new conflict copy. */
  async #fill(step: InodeStep, isWhole: Promise<boolean>): Promise<boolean> {
    try {
      if (!(await isWhole)) this.#hooks.onIncomplete(step);
      return true;
    } catch (error) {
      if (error instanceof CopyDisturbed) return false;
      throw error;
    }
  }

  #remember(step: InodeStep): History | undefined {
    const { ino, change } = step;
    const base = change.bases.find(({ attr }) => attr.ino === ino);
    if (base !== undefined && this.#histories.get(ino)?.base !== base) {
      this.#histories.set(ino, { base, steps: [] });
    }
    const history = this.#histories.get(ino);
    history?.steps.push(step);
    return history;
  }

  /** Returns false if the content conflicts. A part of the step may have been applied. */
  async #apply(step: InodeStep, mayBeApplied: boolean): Promise<boolean> {
    const tree = this.#tree;
    const { change, ino } = step;
    const hasContent = step.ops.some(changesContent);
    let { uploadedAt } = change;
    if (tree.isOldEpoch && change.kept !== undefined) uploadedAt = await tree.cluster.upload(change.kept);
    for (let tries = 0; tries < REPLAY_TRIES_MAX; tries++) {
      const now = await tree.find(ino);
      if (now === undefined && !hasContent && tree.isOldEpoch) this.#hooks.onRefused(step);
      if (now === undefined) return !hasContent;
      if (hasContent && !(await this.#mayWrite(step, now, mayBeApplied))) return false;
      const sources = await this.#sources(step);
      if (sources === undefined) return await this.#fill(step, copyByExtents(tree, step, uploadedAt));
      const ops = tree.versions.isUnchanged(now) ? step.ops : await this.#withoutConflicts(step, now);
      if (ops.length === 0) return true;
      const preconditions = [now, ...sources].map(hasVersion);
      const outcome = await tree
        .commit({ ops, time: change.time, uid: change.uid, preconditions, uploadedAt }, change.kept)
        .catch((error: unknown) => {
          if (!hasContent || !takesNoContent(error)) throw error;
          return 'full' as const;
        });
      if (outcome === 'full') return false;
      if (typeof outcome !== 'string') return true;
      if (outcome === 'changed') continue;
      const sent = { ...step, ops };
      const applied = await (hasContent ? this.#hasWritten(sent, now) : this.#hasSetAttributes(sent, now));
      if (applied !== false) return applied === true;
    }
    if (!hasContent) this.#hooks.onRefused(step);
    return !hasContent;
  }

  async #mayWrite({ change, ops }: InodeStep, now: Attr, mayBeApplied: boolean): Promise<boolean> {
    const beside = change.lockedFiles.filter(({ ino }) => ino !== now.ino);
    // The successor does not use a file with a conflict name.
    if (!this.#tree.homes.has(now.ino) && (await this.#tree.hasSuccessor(beside))) return false;
    const isOwn = this.#tree.versions.hasOwnContent(now);
    if (change.underLock) return isOwn && !(await this.#tree.isLockedByOthers(now.ino));
    return isOwn || (!mayBeApplied && ops.every((body) => contentChangedBy({ body }) !== 'offsets'));
  }

  /** The sources of copy_file_range(2). Undefined if one has not the content that was copied. */
  async #sources({ ops }: InodeStep): Promise<Attr[] | undefined> {
    const sources: Attr[] = [];
    for (const op of ops) {
      if (op.$case !== 'copyRange') continue;
      const source = await this.#tree.find(op.value.source);
      if (source === undefined || !this.#tree.versions.hasOwnContent(source)) return undefined;
      if ((this.#sourceVersions.get(op) ?? source.dataVersion) !== source.dataVersion) return undefined;
      this.#sourceVersions.set(op, source.dataVersion);
      sources.push(source);
    }
    return sources;
  }

  /** Whether a commit in doubt has changed the content. Undefined if it cannot be told. */
  async #hasWritten(step: InodeStep, before: Attr): Promise<boolean | undefined> {
    const { versions } = this.#tree;
    const now = await this.#tree.find(step.ino);
    if (now?.dataVersion === before.dataVersion) return false;
    const after = answeredAttr(step.change, step.ino);
    const version = before.version + step.ops.length;
    if (now === undefined || after === undefined || now.dataVersion > version) return undefined;
    const isOwn = versions.hasOwnContent(before);
    if (!hasSameContent(now, isOwn ? after : { ...after, size: now.size })) return undefined;
    versions.changed(before, { ...now, version });
    return true;
  }

  /**
   * Whether a commit in doubt has changed the attributes. False also if it cannot be told. The step
   * is then compared with the changes of other clients again.
   */
  async #hasSetAttributes(step: InodeStep, before: Attr): Promise<boolean> {
    const now = await this.#tree.find(step.ino);
    const after = answeredAttr(step.change, step.ino);
    if (now === undefined || after === undefined || !hasSameCtime(now, after)) return false;
    // A compaction raises both versions, and keeps the ctime.
    if (now.version === before.version || now.dataVersion !== before.dataVersion) return false;
    this.#tree.versions.changed(before, now);
    return true;
  }

  /** The operations without attributes that are set already, or that another client has changed. */
  async #withoutConflicts(step: InodeStep, now: Attr): Promise<InodeOp[]> {
    const { attrs, xattrs } = step.change;
    const before = attrs.find(({ ino }) => ino === step.ino) ?? now;
    const ops: InodeOp[] = [];
    let refused = false;
    for (const op of step.ops) {
      switch (op.$case) {
        case 'setAttr': {
          const taken = takenFields(op.value, before, now);
          const value = { ...op.value, ...Object.fromEntries(taken.map((field) => [field, undefined])) };
          if (!this.#tree.versions.hasOwnContent(now)) value.mtime = undefined;
          refused ||= taken.length > 0;
          if (!hasValues(now, value)) ops.push({ $case: 'setAttr', value });
          break;
        }
        case 'setXattr':
        case 'removeXattr': {
          const value = await this.#xattr(step.ino, op.value.name);
          if (isSame(value, op.$case === 'setXattr' ? op.value.value : null)) break;
          if (isSame(value, (xattrs && Xattrs.of(xattrs).value(op.value.name)) ?? null)) ops.push(op);
          else refused = true;
          break;
        }
        case 'writeExtents':
        case 'appendExtents':
        case 'fallocate':
        case 'copyRange':
          ops.push(op);
          break;
        default:
          unreachable(op);
      }
    }
    if (refused) this.#hooks.onRefused(step);
    return ops;
  }

  /** Null: the inode has no such attribute. */
  async #xattr(ino: number, name: Uint8Array): Promise<Uint8Array | null> {
    return (await this.#tree.cluster.ask('getXattr', { ino, name }).catch(unless('ENODATA')))?.value ?? null;
  }
}

/** Other clients have filled the row of the chunk or the file, or the key has lost its right. */
const takesNoContent = (error: unknown): boolean =>
  ['E2BIG', 'EFBIG', 'EACCES'].includes(asFsError(error).code);

const isSame = (a: Uint8Array | null, b: Uint8Array | null): boolean =>
  a === null || b === null ? a === b : equalBytes(a, b);

/** Whether `wanted` would change nothing but the ctime. */
function hasValues(now: Attr, wanted: SetAttr): boolean {
  const { uid = now.uid, gid = now.gid } = wanted;
  const mode = (now.mode & S_IFMT) | ((wanted.mode ?? now.mode) & 0o7777);
  const isTime = (time: Time | undefined, sec: number, nsec: number): boolean =>
    time === undefined || (time.sec === sec && time.nsec === nsec);
  return (
    wanted.size === undefined &&
    (wanted.clearSuidSgid ? withoutSuidSgid(mode) : mode) === now.mode &&
    uid === now.uid &&
    gid === now.gid &&
    isTime(wanted.atime, now.atimeSec, now.atimeNsec) &&
    isTime(wanted.mtime, now.mtimeSec, now.mtimeNsec)
  );
}

/** The fields of `wanted` to which another client has given a third value. */
function takenFields(wanted: SetAttr, before: Attr, now: Attr): ('mode' | 'uid' | 'gid')[] {
  return (['mode', 'uid', 'gid'] as const).filter((field) => {
    const value = field === 'mode' ? now.mode & 0o7777 : now[field];
    return wanted[field] !== undefined && now[field] !== before[field] && value !== wanted[field];
  });
}
