import type { Ino } from '../../base/ids.ts';
import { LruMap } from '../../base/lru-map.ts';
import { isDirectory, S_IFDIR } from '../../base/posix.ts';
import { type AnsweredChangeSet, isCreated } from '../../core/namespace/change-set.ts';
import { executeOps } from '../../core/namespace/commit.ts';
import { CommitContext } from '../../core/namespace/context.ts';
import { coveringDirectory } from '../../core/namespace/delegations.ts';
import { chunkOf, splitAtChunks } from '../../core/namespace/extents.ts';
import { chunkKey, sessionGrantsKey } from '../../core/namespace/keys.ts';
import type { XattrFlag } from '../../core/namespace/operation.ts';
import { moveBy, nodeMadeBy, operationOf } from '../../core/namespace/operations.ts';
import { CHUNK, SESSION_GRANTS } from '../../core/namespace/rows.ts';
import { type ChangeSet, RowNotLoaded, type Rows } from '../../core/namespace/types.ts';
import type { Granted, RecallDelegations } from '../../gen/ringfs/v1/meta.ts';
import type { Attr, Chunk, CommitOk, Delegation, Dentry, Op } from '../../gen/ringfs/v1/namespace.ts';
import type { Timers } from '../../ports/clock.ts';
import type { Logger } from '../../ports/logger.ts';
import type { CommitOptions } from '../../ports/meta-service.ts';
import {
  DELEGATIONS_GIVEN_BACK,
  DELEGATIONS_HELD_MAX,
  STAGING_DIRECTORIES_MAX,
  STAGING_MS,
} from '../limits.ts';
import { CachedRows } from './cached-rows.ts';
import { ChangeLog, type ChangeLogHooks } from './change-log.ts';
import type { CachedEntry } from './directory-cache.ts';
import { HeldDelegations } from './held-delegations.ts';
import { LocksAhead, type LocksAheadHooks } from './locks-ahead.ts';
import type { MetaCache } from './meta-cache.ts';
import { basesOf, notePlaces } from './replay/footprints.ts';
import type { Footprint } from './replay/steps.ts';
import type { Xattrs } from './xattr-cache.ts';

export interface WorkAheadHooks extends LocksAheadHooks, ChangeLogHooks {
  /** Resolves when the kernel keeps no names of directories that are being given back. */
  namesEnd(): Promise<void>;
  /** The next change of these inodes by another client may not be told. */
  onForgotten(inos: readonly number[]): void;
}

type Uploads = Pick<CommitOptions, 'uploadedAt' | 'blocks' | 'sameSession'>;

/** Without the blocks in memory, a change whose blocks are missing would be lost. */
const lacksBlocks = ({ uploadedAt, blocks }: Uploads): boolean =>
  uploadedAt !== undefined && blocks === undefined;

/**
 * Answers changes before the cluster has them, in directories that are delegated to this client. It
 * runs the state machine of the cluster on the cached rows. So the cluster gets the same result
 * when it applies the changes later.
 */
export class WorkAhead {
  readonly delegations = new HeldDelegations();
  readonly log: ChangeLog;
  readonly locks: LocksAhead;
  readonly #cache: MetaCache;
  readonly #timers: Timers;
  readonly #hooks: WorkAheadHooks;
  recalls = 0;
  /** The session has had an earlier connection. */
  #wasConnected = false;
  /**
   * Batches in flight that end all delegations. A grant that arrives now may end with them, so it
   * is not used.
   */
  #givingAllBack = 0;
  /**
   * Directories whose delegation ended because a directory moved out of them. Installers do this
   * for each package. A commit for each mkdir(2) is faster than the wait for the kernel's names.
   * The value is the time at which the directory stops counting as one.
   */
  readonly #staging = new LruMap<number, number>(STAGING_DIRECTORIES_MAX);

  constructor(
    components: { readonly timers: Timers; readonly logger: Logger; readonly cache: MetaCache },
    hooks: WorkAheadHooks,
  ) {
    this.#cache = components.cache;
    this.#timers = components.timers;
    this.#hooks = hooks;
    this.log = new ChangeLog(components, hooks);
    const { delegations, log } = this;
    this.locks = new LocksAhead(
      { ...components, delegations, log, ownAttr: (ino) => this.#ownAttr(ino) },
      hooks,
    );
  }

  /**
   * Applies `ops` here and adds them to the change log. Returns undefined if the cluster has to
   * decide. Throws the same FsError as the cluster would.
   */
  apply(ops: readonly Op[], options: Uploads): CommitOk | undefined {
    const { delegations, log } = this;
    const { uploadedAt, blocks } = options;
    if (lacksBlocks(options) || delegations.size === 0 || log.full || log.replaying) return undefined;
    if (ops.some((op) => this.#leavesDelegation(op) || this.#isStaged(op))) return undefined;
    // The result depends on each inode that is read, even if it does not change.
    const reliesOn: Delegation[] = [];
    const attrs: Attr[] = [];
    const entries: Footprint['entries'][number][] = [];
    let xattrs: Xattrs | undefined;
    const rows = new CachedRows({
      attr: (ino) => {
        const attr = this.#ownAttr(ino);
        const delegation = attr && delegations.delegationOf(coveringDirectory(attr));
        if (delegation !== undefined) reliesOn.push(delegation);
        if (attr !== undefined) attrs.push(attr);
        return attr;
      },
      entry: (parent, name) => {
        const entry = this.#cache.entry(parent, name);
        entries.push({ parent, name, ino: entry?.ino ?? 0 });
        return dentryOf(entry);
      },
      chunk: (ino, index) => this.#cache.chunk(ino, index),
      chunks: (ino) => this.#cache.chunkIndexes(ino),
      xattrs: (ino) => {
        xattrs = this.#cache.xattrs(ino);
        return xattrs;
      },
      grants: delegations.grants,
    });
    const numbered = this.#numbered(ops);
    if (numbered === undefined) return undefined;
    const time = this.#hooks.now();
    let ok: CommitOk;
    let changes: ChangeSet;
    try {
      ({ ok, changes } = executeOps(new CommitContext(rows, 0, time, 0), numbered));
    } catch (error) {
      if (error instanceof RowNotLoaded) return undefined;
      throw error;
    }
    if (changes.inodes.some(isCreated)) delegations.used(rows.read(sessionGrantsKey(0), SESSION_GRANTS)!);
    const bases = basesOf(this.#cache, ops, ok, attrs);
    const copied = copiedChunks(rows, changes);
    const footprint = { attrs, entries, xattrs, bases, copied, ok, underLock: options.sameSession === true };
    this.#followDirectories(changes);
    this.#cache.apply(changes, 'delegated');
    this.locks.moving(changes);
    this.applied(ops, changes);
    const inos = changes.inodes.map(({ attr }) => attr.ino);
    const directories = changes.edits.entries.map(({ parent }) => parent);
    for (const inode of changes.inodes) {
      if (isCreated(inode) && isDirectory(inode.attr)) directories.push(inode.attr.ino);
    }
    log.append({ time, ops: numbered, uploadedAt, blocks, inos, directories, reliesOn, footprint });
    return ok;
  }

  #followDirectories({ inodes }: ChangeSet): void {
    for (const inode of inodes) {
      const { attr } = inode;
      if (!isDirectory(attr)) continue;
      if (isCreated(inode)) this.delegations.created(attr.ino, attr.parent);
      else if (inode.removed) this.delegations.removed(attr.ino);
    }
  }

  /** To be called before the cache is dropped. A replay may need the names of changed files. */
  keepNames(): void {
    const { log } = this;
    if (log.pending > 0) notePlaces(this.#cache, log.inos, log.replays.places);
  }

  /**
   * The chunk that `apply` needs in the cache to change the content of a delegated file. The answer
   * to a commit does not bring it. So without one read, each change would wait for the cluster.
   * Undefined if no chunk is needed, or perhaps several.
   */
  neededChunk(
    [op]: readonly Op[],
    options: Uploads,
  ): { readonly ino: Ino; readonly index: number } | undefined {
    const content = op && contentChangedBy(op);
    if (content === undefined || lacksBlocks(options)) return undefined;
    const { ino, where } = content;
    const size = this.#ownAttr(ino)?.size ?? 0;
    const index = chunkOf(size);
    if (size === 0 || (index > 0 && where !== 'end')) return undefined;
    return { ino: ino as Ino, index };
  }

  /** Like `neededChunk`: the delegated inode whose extended attributes are missing in the cache. */
  neededXattrs([op]: readonly Op[]): Ino | undefined {
    const read = op && readsXattrsOf(op);
    if (read === undefined || this.#ownAttr(read.ino)?.[read.flag] !== true) return undefined;
    return this.#cache.xattrs(read.ino) === undefined ? (read.ino as Ino) : undefined;
  }

  /** Must be called for each commit that took effect, here or in the cluster. */
  applied(ops: readonly Op[], { inodes }: AnsweredChangeSet): void {
    for (const op of ops) {
      const move = moveBy(op);
      if (move === undefined) continue;
      const { parent } = move.from;
      for (const { attr } of inodes) {
        if (attr.ino === parent || attr.ino === move.to.parent) continue;
        if (!isDirectory(attr)) this.delegations.moved(attr);
        else if (this.#isStaging(parent)) this.#stage(parent);
      }
    }
  }

  /**
   * Whether no other client can read this inode before a delegation is recalled from this client.
   */
  owns(attr: Attr): boolean {
    return this.delegations.covers(attr);
  }

  /**
   * Whether the cluster's answer may lack changes of this client that are not in the cache. The
   * question is about the inode itself, or about the entries of a directory. For entries, pending
   * changes of attributes do not matter, because those are in the cache.
   */
  isAheadOf(ino: number, question: 'inode' | 'entries'): boolean {
    const { log } = this;
    if (log.pending === 0) return false;
    if (log.replaying) return true;
    if (question === 'inode') return log.touches(ino);
    if (log.touchesEntriesOf(ino)) return true;
    for (const changed of log.inos) if (this.#cache.attr(changed) === undefined) return true;
    return false;
  }

  /**
   * Prepares for a commit that the cluster has to decide. If a rename may move a directory out of
   * the delegation that covers it, the delegation is given back first.
   */
  async prepare(ops: readonly Op[]): Promise<void> {
    const directories: number[] = [];
    for (const op of ops) {
      const move = moveBy(op);
      if (move === undefined || !this.#leavesDelegation(op)) continue;
      this.#stage(move.from.parent);
      directories.push(
        ...this.delegations.rootsOf(move.from.parent),
        ...this.delegations.rootsOf(move.to.parent),
      );
    }
    if (directories.length > 0) await this.#giveBack(directories);
    this.locks.asking(ops);
  }

  granted({ delegations, inos, lastInos }: Granted): void {
    this.delegations.granted(this.#givingAllBack > 0 ? [] : delegations, lastInos ?? inos);
    if (this.delegations.size >= DELEGATIONS_HELD_MAX) {
      void this.#giveBack(this.delegations.leastUsed(DELEGATIONS_GIVEN_BACK));
    }
  }

  /** Never rejects. */
  async recalled({ inos }: RecallDelegations): Promise<void> {
    this.recalls++;
    await this.#giveBack(inos);
  }

  /**
   * The connection to the leader is lost. The delegations may end without this client hearing of
   * it.
   */
  disconnected(): void {
    this.keepNames();
    this.#end([...this.delegations.directories]);
    this.log.seal();
  }

  /**
   * After a reconnect, all delegations of the session are given back, including grants that never
   * arrived here. The pending changes rely on the delegations, so they are sent first.
   */
  connected(): void {
    if (this.#wasConnected) {
      this.#givingAllBack++;
      void this.#hooks
        .namesEnd()
        .then(() => this.log.giveBack('all'))
        .then(() => this.#givingAllBack--);
    }
    this.#wasConnected = true;
  }

  sessionLost(): void {
    this.keepNames();
    this.log.seal();
    this.locks.sessionLost();
    this.delegations.clear();
    this.#dropOutlived();
    this.#wasConnected = false;
  }

  /**
   * The session has ended, and the cluster is in another epoch now. Inode numbers and versions of
   * the pending changes prove nothing there. Their files are kept as copies.
   */
  epochEnded(): void {
    if (this.log.pending > 0) this.log.replays.epochEnded();
  }

  /** From now on, the cluster decides all changes in these directories. */
  #end(directories: readonly number[]): void {
    this.locks.giveBack(directories);
    this.delegations.giveBack(directories);
    this.#dropOutlived();
  }

  #dropOutlived(): void {
    const dropped = this.#cache.dropOutlived();
    if (dropped.size > 0) this.#hooks.onForgotten([...dropped]);
  }

  /** Never rejects. */
  async #giveBack(directories: readonly number[]): Promise<void> {
    this.#end(directories);
    // The changes travel while the names in the kernel expire.
    this.log.seal();
    await this.#hooks.namesEnd();
    await this.log.giveBack(directories);
  }

  #ownAttr(ino: number): Attr | undefined {
    const attr = this.#cache.attr(ino);
    return attr !== undefined && this.delegations.covers(attr) ? attr : undefined;
  }

  /** Gives a reserved number to each new inode. Undefined if no numbers are left. */
  #numbered(ops: readonly Op[]): readonly Op[] | undefined {
    let next = this.delegations.nextIno;
    const out: Op[] = [];
    for (const op of ops) {
      const own = ownBytes(op);
      const made = nodeMadeBy(own);
      if (made !== undefined) {
        if (next === undefined) return undefined;
        made.ino = next++;
      }
      out.push(own);
    }
    return out;
  }

  /**
   * Whether a rename may move a directory out of the delegation that covers it. Other clients could
   * then reach the directory, and everything below it, without a recall.
   */
  #leavesDelegation(op: Op): boolean {
    const move = moveBy(op);
    if (move === undefined) return false;
    const [parent, newParent] = [move.from.parent, move.to.parent];
    const { delegations } = this;
    if (`${delegations.rootsOf(parent)}` === `${delegations.rootsOf(newParent)}`) return false;
    const ends = [this.#cache.entry(parent, move.from.name), this.#cache.entry(newParent, move.to.name)];
    if (ends.includes(undefined)) return true;
    const moved = ends.flatMap((entry) => (entry?.type === S_IFDIR ? [entry.ino] : []));
    // A delegation moves with its directory. Only a cover depends on the path.
    return moved.length > 0 && [...moved, parent, newParent].some((ino) => delegations.hasCover(ino));
  }

  /** Whether the operation makes a directory that will probably move away. It gets no cover. */
  #isStaged(op: Op): boolean {
    const made = nodeMadeBy(op);
    return made !== undefined && isDirectory(made) && this.#isStaging(made.parent);
  }

  #stage(directory: number): void {
    this.#staging.set(directory, this.#timers.nowMs() + STAGING_MS);
  }

  #isStaging(directory: number): boolean {
    return this.#timers.nowMs() < (this.#staging.peek(directory) ?? 0);
  }
}

/**
 * A copy of the operation, with its own names and values. A front end uses their memory again as
 * soon as the change is answered. Content is not copied, because the file system never changes it.
 */
function ownBytes(op: Op): Op {
  const { body } = op;
  if (body === undefined) return op;
  const value: Record<string, unknown> = { ...body.value };
  for (const field in value) {
    const part = value[field];
    if (part instanceof Uint8Array && part.length > 0) value[field] = new Uint8Array(part);
  }
  return { body: { $case: body.$case, value } } as unknown as Op;
}

function contentChangedBy({
  body,
}: Op): { readonly ino: number; readonly where: 'end' | 'offsets' } | undefined {
  const operation = body && operationOf(body);
  if (body === undefined || operation?.subject !== 'inode') return undefined;
  const where = operation.content(body.value);
  return where && { ino: operation.changes(body.value)[0], where };
}

/** The operation reads extended attributes of this inode, if the inode has this flag. */
function readsXattrsOf(op: Op): { readonly ino: number; readonly flag: XattrFlag } | undefined {
  const made = nodeMadeBy(op);
  if (made !== undefined) return { ino: made.parent, flag: 'hasDefaultAcl' };
  const { body } = op;
  const operation = body && operationOf(body);
  if (body === undefined || operation?.subject !== 'inode') return undefined;
  const flag = operation.readsXattrsIf(body.value);
  return flag && { ino: operation.changes(body.value)[0], flag };
}

/** The rows with extents that a change has taken from a file. Undefined if there are none. */
function copiedChunks(rows: Rows, { edits }: ChangeSet): Chunk[] | undefined {
  const copies = edits.content.filter(({ sent, extents }) => sent === undefined && extents.length > 0);
  if (copies.length === 0) return undefined;
  const keys = copies.flatMap(({ ino, extents }) =>
    splitAtChunks(extents).map(({ index }) => chunkKey(ino, index)),
  );
  return [...new Set(keys.flatMap((key) => rows.read(key, CHUNK) ?? []))];
}

function dentryOf(entry: CachedEntry | null | undefined): Dentry | null | undefined {
  return entry && { ...entry, since: entry.since ?? 0 };
}
