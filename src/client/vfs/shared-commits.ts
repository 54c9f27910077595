import { offAbort, onAbort } from '../../base/abort.ts';
import { type Deferred, deferred } from '../../base/async.ts';
import { toBinary } from '../../base/bytes.ts';
import { FsError, hasCode } from '../../base/errno.ts';
import type { Op, Precondition } from '../../gen/ringfs/v1/namespace.ts';
import type { Timers } from '../../ports/clock.ts';
import type { Entry, ExpectedFile } from '../../ports/file-system.ts';
import { PreconditionFailed } from '../../ports/meta-service.ts';
import { type Expectation, FileChanged } from '../../ports/whole-files.ts';
import { type CommitSize, EMPTY_COMMIT, fitsCommit, joinedSize, sizeOfOp } from './commit-room.ts';
import type { VfsContext } from './context.ts';
import type { Committed } from './core.ts';
import { Gatherer, type Group } from './gatherer.ts';
import { VFS_CHANGES_PER_SHARED_COMMIT_MAX } from './limits.ts';
import { commitExpected } from './ops/make.ts';

/** The part of one caller in a commit. */
export interface Share {
  readonly ctx: VfsContext;
  readonly expected: readonly (Expectation | ExpectedFile)[];
  /** See CommitOptions. 0 without blocks. */
  readonly uploadedAt: number;
  /** Appends its operations. It is called for each commit that carries them. */
  addOps(ops: Op[]): void;
}

interface Member {
  readonly share: Share;
  /** The names and inodes that it changes or relies on. */
  readonly keys: readonly string[];
  readonly outcome: Deferred<Committed>;
}

const nameKey = ({ parent, name }: { readonly parent: number; readonly name: Uint8Array }): string =>
  `${parent}/${toBinary(name)}`;

function keyOf({ body }: Precondition): string {
  return body?.$case === 'dentry' ? nameKey(body.value) : `${body?.value.ino}`;
}

/**
 * Lets concurrent changes of single names share commits. Each has the outcome that it could have
 * had alone. docs/internals/whole-files.md has the rules.
 */
export class SharedCommits {
  readonly #gatherer: Gatherer<Member>;

  constructor(timers: Pick<Timers, 'after'>) {
    this.#gatherer = new Gatherer(timers, () => new SharedCommit());
  }

  /** `share` changes only `entry` and its file, and expects nothing of other names. */
  commit(entry: Entry, share: Share): Promise<Committed> {
    const inos = share.expected.flatMap(({ ino }) => (ino === 0 ? [] : `${ino}`));
    const member = { share, keys: [nameKey(entry), ...inos], outcome: deferred<Committed>() };
    // A commit names one sender.
    const { uid, pid, login } = share.ctx.caller;
    this.#gatherer.add(member, JSON.stringify([uid, pid, login]));
    return member.outcome.promise;
  }
}

class SharedCommit implements Group<Member> {
  readonly #members: Member[] = [];
  readonly #keys = new Set<string>();
  /** Undefined while there is at most one member. A lone change is not measured. */
  #size: CommitSize | undefined;

  tryAdd(member: Member): boolean {
    const [first] = this.#members;
    if (first !== undefined) {
      if (this.#members.length === VFS_CHANGES_PER_SHARED_COMMIT_MAX) return false;
      // All preconditions are checked before the first operation.
      if (member.keys.some((key) => this.#keys.has(key))) return false;
      const size = joinedSize(this.#size ?? sizeOf(first), sizeOf(member));
      if (!fitsCommit(size)) return false;
      this.#size = size;
    }
    this.#members.push(member);
    for (const key of member.keys) this.#keys.add(key);
    return true;
  }

  send(): Promise<void> {
    return settle(this.#members);
  }
}

function sizeOf({ share }: Member): CommitSize {
  const ops: Op[] = [];
  try {
    share.addOps(ops);
    return ops.map(sizeOfOp).reduce(joinedSize, EMPTY_COMMIT);
  } catch {
    // A value that cannot be encoded, such as a negative uid, fails in a commit of its own.
    return { ...EMPTY_COMMIT, bytes: Number.POSITIVE_INFINITY };
  }
}

/** After a refusal, commits the members again without those that have caused it. */
async function settle(all: readonly Member[]): Promise<void> {
  const members = all.some(hasGivenUp) ? without(all, hasGivenUp, new FsError('EINTR')) : all;
  if (members.length === 0) return;
  let isInDoubt = false;
  try {
    const ok = await commitTogether(members, () => {
      isInDoubt = true;
    });
    for (const { outcome } of members) outcome.resolve(ok);
  } catch (thrown) {
    if (members.length === 1 || isInDoubt || concernsAll(thrown)) {
      for (const { outcome } of members) outcome.reject(thrown);
      return;
    }
    const cause = thrown instanceof FileChanged ? thrown.cause : undefined;
    const failed = new Set(cause instanceof PreconditionFailed ? cause.current.map(keyOf) : []);
    const others = without(members, ({ keys }) => keys.some((key) => failed.has(key)), thrown);
    // Other refusals do not tell their operation.
    const half = others.length < members.length ? others.length : Math.ceil(others.length / 2);
    await Promise.all([settle(others.slice(0, half)), settle(others.slice(half))]);
  }
}

const hasGivenUp = ({ share }: Member): boolean => share.ctx.signal?.aborted === true;

/** These errors come from the connection or the session. */
const concernsAll = hasCode('EIO', 'ETIMEDOUT', 'EINTR');

/** Gives `error` to the members that fail, and returns the others. */
function without(members: readonly Member[], fails: (member: Member) => boolean, error: unknown): Member[] {
  const others: Member[] = [];
  for (const member of members) {
    if (fails(member)) member.outcome.reject(error);
    else others.push(member);
  }
  return others;
}

/** The commit is given up only when all of its callers have given up. */
async function commitTogether(members: readonly Member[], onDoubt: () => void): Promise<Committed> {
  const shares = members.map(({ share }) => share);
  const { ctx } = shares[0]!;
  const signals = new Set(shares.map((share) => share.ctx.signal));
  if (signals.size === 1) return await commitShares(ctx, shares, onDoubt);
  const all = new AbortController();
  const check = (): void => {
    if ([...signals].every((signal) => signal?.aborted === true)) all.abort();
  };
  for (const signal of signals) if (signal !== undefined) onAbort(signal, check);
  try {
    return await commitShares({ ...ctx, signal: all.signal }, shares, onDoubt);
  } finally {
    for (const signal of signals) if (signal !== undefined) offAbort(signal, check);
  }
}

/** One commit with all of `shares`. Throws as `commitExpected` does. */
export function commitShares(
  ctx: VfsContext,
  shares: readonly Share[],
  onDoubt?: () => void,
): Promise<Committed> {
  const ops: Op[] = [];
  for (const share of shares) share.addOps(ops);
  const uploads = shares.map(({ uploadedAt }) => uploadedAt).filter((index) => index > 0);
  const expected = shares.flatMap((share) => share.expected);
  return commitExpected(ctx, ops, expected, {
    ...(uploads.length > 0 && { uploadedAt: Math.min(...uploads) }),
    ...(onDoubt !== undefined && { onDoubt }),
  });
}
