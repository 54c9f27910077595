import { EMPTY_BYTES } from '../../../base/bytes.ts';
import { FsError } from '../../../base/errno.ts';
import { type Ino, ROOT_INO } from '../../../base/ids.ts';
import { LOG_INDEX_MAX, NAME_BYTES_MAX } from '../../../base/limits.ts';
import { checkName } from '../../../base/posix.ts';
import { R_OK, W_OK, X_OK } from '../../../core/access/permission.ts';
import { SNAPSHOT_REQUEST_BYTES } from '../../../core/namespace/limits.ts';
import { NAMES_MAX } from '../../../core/rules/versions.ts';
import { type AskPurge, MountAnswer, MountQuestion } from '../../../gen/ringfs/v1/mount_questions.ts';
import type { Attr, Owner } from '../../../gen/ringfs/v1/namespace.ts';
import { type QuotaId, QuotaKind, type QuotaStatus } from '../../../gen/ringfs/v1/usage.ts';
import type { PurgeOwn, PurgeOwnReply } from '../../../gen/ringfs/v1/versions.ts';
import type { Clock } from '../../../ports/clock.ts';
import type { Caller, FileSystem, OpContext } from '../../../ports/file-system.ts';
import type { MetaService } from '../../../ports/meta-service.ts';
import type { SnapshotService } from '../../../ports/snapshots.ts';
import type { VersionService } from '../../../ports/versions.ts';
import { withoutCall } from '../../state/calls.ts';
import { allows, type User } from '../past/admission.ts';
import type { PastFiles } from '../past/past-files.ts';
import { isPast } from '../past/past-numbers.ts';
import { type Asking, deletedPage, pastsPage, removalOf, shownAttr, versionsPage } from './past-answers.ts';
import { denied, directoriesOn, type Names, Sight } from './sight.ts';

/**
 * Questions that run at once: of one user, and of all. Each has one request under way.
 * Further ones get EAGAIN, because a waiting request would keep a buffer of the mount.
 */
const RUNNING_OF_USER_MAX = 2;
const RUNNING_MAX = 16;
/** A question that makes all mounts send their changes counts as running for this long. */
const RUNNING_MS_MIN = 100;

export interface QuestionsComponents {
  readonly clock: Pick<Clock, 'nowMs'>;
  readonly files: FileSystem;
  readonly present: MetaService;
  readonly snapshots: SnapshotService;
  readonly versions: VersionService;
  readonly quotasOf: (target: QuotaId, signal: AbortSignal | undefined) => Promise<QuotaStatus[]>;
  /** Undefined if the mount is read-only. */
  readonly purgeOwn: ((request: PurgeOwn, signal?: AbortSignal) => Promise<PurgeOwnReply>) | undefined;
  /** Undefined if the mount has no `.snapshots`, or shows a snapshot. */
  readonly past: { readonly files: PastFiles; readonly listName: Uint8Array } | undefined;
  readonly userOf: (caller: Caller) => User;
  /** The owner of all new files, if the key of the mount has one. */
  readonly owner: Owner | undefined;
  readonly hasKey: boolean;
}

type Question = NonNullable<MountQuestion['question']>;
type Answer = NonNullable<MountAnswer['answer']>;

/**
 * Answers the commands of users who have no key. No answer changes the present, and none has more
 * than the caller could learn through the kernel, except for the authors of changes.
 */
export class Questions {
  readonly #c: QuestionsComponents;
  #running: { readonly uid: number; endMs: number }[] = [];

  constructor(components: QuestionsComponents) {
    this.#c = components;
  }

  /** See FileSystem. An FsError becomes a refusal, so that the command gets its reason. */
  async ask(ctx: OpContext, ino: Ino, bytes: Uint8Array): Promise<Uint8Array> {
    const answer = await this.#answer(withoutCall(ctx), ino, bytes).catch((error: unknown): Answer => {
      if (!(error instanceof FsError) || error.code === 'EINTR') throw error;
      return { $case: 'refusal', value: { errno: error.errno, reason: error.reason } };
    });
    return MountAnswer.encode({ answer }).finish();
  }

  async #answer(ctx: OpContext, ino: Ino, bytes: Uint8Array): Promise<Answer> {
    const { names, question } = decoded(bytes);
    const { owner, past, hasKey } = this.#c;
    if (question.$case === 'about') {
      const { uid, gid } = owner ?? ctx.caller;
      return {
        $case: 'about',
        value: { uid, gid, hasKey, snapshotDirectory: past?.listName ?? EMPTY_BYTES },
      };
    }
    // It costs no more than stat(2).
    if (question.$case === 'attr') {
      return {
        $case: 'attr',
        value: { ...shownAttr(await this.#attr(ctx, ino)), symlinkTarget: EMPTY_BYTES },
      };
    }
    const { uid } = ctx.caller;
    const nowMs = this.#c.clock.nowMs();
    this.#running = this.#running.filter(({ endMs }) => endMs > nowMs);
    const own = this.#running.filter((each) => each.uid === uid).length;
    if (own >= RUNNING_OF_USER_MAX || this.#running.length >= RUNNING_MAX) throw new FsError('EAGAIN');
    const running = { uid, endMs: Number.POSITIVE_INFINITY };
    this.#running.push(running);
    try {
      return await this.#withLeader(ctx, ino, names, question);
    } finally {
      running.endMs = flushesMounts(question) ? nowMs + RUNNING_MS_MIN : nowMs;
    }
  }

  /** With the number that the cluster has. */
  async #attr(ctx: OpContext, ino: Ino): Promise<Attr> {
    const { files, past, snapshots } = this.#c;
    if (past !== undefined && isPast(ino)) return await past.files.original(ctx, ino);
    const attr = await files.getattr(ctx, ino);
    return { ...attr, ino: snapshots.numberOf(attr.ino as Ino) };
  }

  async #withLeader(
    ctx: OpContext,
    ino: Ino,
    names: Names,
    { $case, value }: Exclude<Question, { $case: 'about' | 'attr' }>,
  ): Promise<Answer> {
    if ($case === 'links') {
      const inos = [(await this.#attr(ctx, ino)).ino];
      const counts = await this.#c.versions.links({ inos, moment: value.moment }, ctx.signal);
      return { $case, value: { counts: [...(counts ?? [])] } };
    }
    if (isPast(ino)) throw new FsError('EINVAL', 'name a path of the present');
    const asking = (wanted?: number): Promise<Asking> => this.#asking(ctx, ino, names, wanted);
    switch ($case) {
      case 'quota':
        return { $case, value: { quotas: await this.#quotas(ctx, ino, names, value), end: true } };
      case 'purge':
        return { $case, value: await this.#purge(ctx, ino, names, value) };
      case 'versions':
        return { $case, value: await versionsPage(await asking(), value.before) };
      case 'deleted':
        return { $case, value: await deletedPage(await asking(R_OK | X_OK), value.after) };
      case 'removal':
        return { $case, value: await removalOf(await asking(R_OK | X_OK)) };
      case 'pasts':
        return { $case, value: await pastsPage(await asking(), value) };
    }
  }

  async #asking(ctx: OpContext, ino: Ino, names: Names, wanted: number | undefined): Promise<Asking> {
    const { files, present, snapshots, past, userOf } = this.#c;
    if (past === undefined) throw new FsError('EOPNOTSUPP', 'this mount does not show the past');
    const { caller, signal } = ctx;
    const anchor = await files.getattr(ctx, ino);
    const root = async (): Promise<Ino> => (await this.#attr(ctx, ROOT_INO)).ino as Ino;
    const components = { present, snapshots, listName: past.listName, root, user: userOf(caller), signal };
    const sight = await Sight.of(components, anchor, names, wanted);
    const isClientRoot = anchor.ino === (present.root ?? ROOT_INO);
    const visitor = { root: snapshots.numberOf(anchor.ino as Ino), added: undefined };
    const versions = isClientRoot ? this.#c.versions : this.#c.versions.forVisitor(visitor);
    return { sight, versions, names, uid: caller.uid, signal };
  }

  async #purge(ctx: OpContext, ino: Ino, names: Names, question: AskPurge): Promise<PurgeOwnReply> {
    const { files, present, snapshots, purgeOwn, userOf } = this.#c;
    if (purgeOwn === undefined) throw new FsError('EROFS', 'the mount is read-only');
    const [user, anchor] = [userOf(ctx.caller), await files.getattr(ctx, ino)];
    await directoriesOn({ present, user, signal: ctx.signal }, anchor, names);
    const isClientRoot = anchor.ino === (present.root ?? ROOT_INO);
    const root = isClientRoot ? undefined : snapshots.numberOf(anchor.ino as Ino);
    return await purgeOwn({ ...question, root, names: [...names], uid: user.uid }, ctx.signal);
  }

  async #quotas(ctx: OpContext, ino: Ino, names: Names, { kind, id }: QuotaId): Promise<QuotaStatus[]> {
    const { files, present, quotasOf, userOf, owner } = this.#c;
    const { signal } = ctx;
    const user = userOf(ctx.caller);
    if (kind === QuotaKind.USER || kind === QuotaKind.GROUP) {
      const own = kind === QuotaKind.USER ? [user.uid, owner?.uid] : [user.gid, ...(user.groups() ?? [])];
      if (own.includes(id) || (user.uid === 0 && id < 2 ** 32)) return await quotasOf({ kind, id }, signal);
      throw new FsError('EACCES', 'you may see only your own quota, and those of your groups');
    }
    const directories = await directoriesOn({ present, user, signal }, await files.getattr(ctx, ino), names);
    const directory = directories[names.length];
    if (directory === undefined) throw new FsError('ENOENT', 'there is no such directory');
    const may = (wanted: number): Promise<boolean> => allows(present, user, directory, wanted, signal);
    if (!(await may(X_OK))) throw denied();
    const quotas = await quotasOf({ kind: QuotaKind.DIRECTORY, id: directory.ino }, signal);
    // The sum includes closed subdirectories. Under a limit, df(1) shows it too.
    const { bytes, files: count } = quotas[0]?.quota ?? {};
    if ((bytes ?? count) !== undefined || directory.uid === user.uid || (await may(W_OK))) return quotas;
    throw new FsError('EACCES', 'it has no quota, and you may not write in it');
  }
}

function flushesMounts({ $case, value }: Question): boolean {
  if ($case === 'versions') return value.before === undefined;
  return $case === 'deleted' ? value.after.length === 0 : $case === 'removal' || $case === 'quota';
}

/** The leader must get nothing from a user that breaks its rules. Throws FsError. */
function decoded(bytes: Uint8Array): { readonly names: Names; readonly question: Question } {
  let message: MountQuestion;
  try {
    message = MountQuestion.decode(bytes);
  } catch {
    throw new FsError('EINVAL', 'the question is malformed');
  }
  const { names, question } = message;
  if (question === undefined) throw new FsError('EOPNOTSUPP', 'the mount does not know this question');
  if (names.length > NAMES_MAX) throw new FsError('EINVAL', `a path has at most ${NAMES_MAX} names`);
  for (const name of names) checkName(name);
  const { $case, value } = question;
  if (
    $case === 'purge' &&
    (value.request.length !== SNAPSHOT_REQUEST_BYTES || (value.planned ?? 0) > LOG_INDEX_MAX)
  ) {
    throw new FsError('EINVAL', 'the purge is malformed');
  }
  const index = $case === 'versions' ? value.before : $case === 'links' ? value.moment : undefined;
  if ((index ?? 0) > LOG_INDEX_MAX || ($case === 'deleted' && value.after.length > NAME_BYTES_MAX)) {
    throw new FsError('EINVAL', 'the cursor is invalid');
  }
  return { names, question };
}
