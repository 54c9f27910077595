import { LruMap } from '../../../base/lru-map.ts';
import { groupId, userId } from '../../../core/namespace/usage/charge.ts';
import type { CreditReply, RecallCredit, ReturnCredit, WantCredit } from '../../../gen/ringfs/v1/usage.ts';
import type { Timers } from '../../../ports/clock.ts';
import type { CreditService, Growth } from '../../../ports/credit.ts';
import type { Deadline } from '../../deadline.ts';

/** Directories and owners whose quotas are remembered. Another one costs a request. */
const SCOPES_MAX = 65_536;

/** The quotas that apply to a directory or an owner, by the leader's numbers. */
type Scope = readonly number[];

export interface CreditHooks {
  deadline(signal: AbortSignal | undefined): Deadline;
  ask(want: WantCredit, deadline: Deadline): Promise<CreditReply>;
  /** Resolves when the cluster has the changes that were answered ahead. Never rejects. */
  flushChanges(): Promise<void>;
  hasPendingChange(directory: number): boolean;
}

/** The credit of this client. `server/meta/leader/usage/quotas.ts` is the other side. */
export class Credit implements CreditService {
  isNeeded = false;
  readonly #timers: Timers;
  readonly #hooks: CreditHooks;
  #directories = new LruMap<number, Scope>(SCOPES_MAX);
  /** By `userId` and `groupId`. */
  #owners = new LruMap<number, Scope>(SCOPES_MAX);
  readonly #unspent = new Map<number, { bytes: number; files: number }>();
  /** Replies of earlier rounds are void. */
  #round = 0;
  /** Counts the connections that have ended. Rounds and numbers are those of one leader. */
  #connection = 0;
  /** One request at a time, because its grant probably serves all that wait. Never rejects. */
  #asking: Promise<unknown> | undefined;
  #flush = (): Promise<boolean> => Promise.resolve(true);

  constructor(timers: Timers, hooks: CreditHooks) {
    this.#timers = timers;
    this.#hooks = hooks;
  }

  onRecall(flush: () => Promise<boolean>): void {
    this.#flush = flush;
  }

  /** Undefined: not known. */
  scopeOf(directory: number): Scope | undefined {
    return directory === 0 ? [] : this.#directories.get(directory);
  }

  /** This client has made a directory, which has the quotas of its parent. */
  made(directory: number, parent: number): void {
    const scope = this.scopeOf(parent);
    if (scope !== undefined) this.#directories.set(directory, scope);
  }

  #quotasOf({ directory, uid, gid }: Growth): Scope | undefined {
    const [user, group] = [this.#owners.get(userId(uid)), this.#owners.get(groupId(gid))];
    return user && group && this.scopeOf(directory)?.concat(user, group);
  }

  /** What is not covered. Undefined if the quotas are not known. */
  #lacking(growth: Growth): Pick<Growth, 'bytes' | 'files'> | undefined {
    const quotas = this.#quotasOf(growth);
    if (quotas === undefined) return undefined;
    const lacks = (dimension: 'bytes' | 'files'): number =>
      quotas.some((quota) => (this.#unspent.get(quota)?.[dimension] ?? 0) < growth[dimension])
        ? growth[dimension]
        : 0;
    return { bytes: lacks('bytes'), files: lacks('files') };
  }

  #covers(growth: Growth): boolean {
    const lacking = this.#lacking(growth);
    return lacking?.bytes === 0 && lacking.files === 0;
  }

  trySpend(growth: Growth): boolean {
    if (!this.isNeeded) return true;
    if (!this.#covers(growth)) return false;
    this.#add(this.#quotasOf(growth)!, -growth.bytes, -growth.files);
    return true;
  }

  #add(quotas: Scope, bytes: number, files: number): void {
    for (const quota of quotas) {
      const unspent = this.#unspent.get(quota) ?? { bytes: 0, files: 0 };
      this.#unspent.set(quota, { bytes: unspent.bytes + bytes, files: unspent.files + files });
    }
  }

  async obtain(growth: Growth, signal?: AbortSignal): Promise<void> {
    const deadline = this.#hooks.deadline(signal);
    while (this.isNeeded && !this.#covers(growth)) {
      deadline.check();
      if (this.#asking !== undefined) {
        await deadline.race(this.#asking);
        continue;
      }
      const asked = this.#ask(growth, deadline).finally(() => {
        this.#asking = undefined;
      });
      this.#asking = asked.catch(() => undefined);
      await asked;
    }
  }

  async #ask(growth: Growth, deadline: Deadline): Promise<void> {
    const { directory, uid, gid } = growth;
    // The leader must know where the directory is.
    if (this.#hooks.hasPendingChange(directory)) await deadline.race(this.#hooks.flushChanges());
    // Credit that this client has may serve the new place too.
    const { bytes, files } =
      this.#lacking(growth) ?? (this.#unspent.size === 0 ? growth : { bytes: 0, files: 0 });
    const connection = this.#connection;
    const reply = await this.#hooks.ask({ ino: directory, uid, gid, bytes, files }, deadline);
    if (connection !== this.#connection || reply.round < this.#round) return;
    const { directoryQuotas, userQuotas, groupQuotas } = reply;
    this.isNeeded = reply.hasQuotas;
    this.#directories.set(directory, directoryQuotas);
    this.#owners.set(userId(uid), userQuotas);
    this.#owners.set(groupId(gid), groupQuotas);
    this.#add([...directoryQuotas, ...userQuotas, ...groupQuotas], reply.bytes, reply.files);
  }

  /** Resolves with the answer, when the cluster has all that was spent. Never rejects. */
  async recalled({ round }: RecallCredit): Promise<ReturnCredit> {
    const connection = this.#connection;
    // A grant may have come just before. Its caller must get its turn, or two clients could take
    // the last room from each other for ever.
    await this.#timers.sleep(0);
    this.isNeeded = true;
    if (connection === this.#connection) this.#round = Math.max(this.#round, round);
    this.#forget();
    const committed = await this.#flush();
    await this.#hooks.flushChanges();
    return { round, committed };
  }

  /** A recall may have overtaken the answer to the hello, so this never ends the need. */
  connected(hasQuotas: boolean): void {
    this.isNeeded ||= hasQuotas;
  }

  disconnected(): void {
    this.#connection++;
    this.#round = 0;
    this.#forget();
  }

  #forget(): void {
    this.#directories = new LruMap(SCOPES_MAX);
    this.#owners = new LruMap(SCOPES_MAX);
    this.#unspent.clear();
  }
}
