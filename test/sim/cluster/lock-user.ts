import { asFsError } from '../../../src/base/errno.ts';
import type { Ino } from '../../../src/base/ids.ts';
import { F_RDLCK, F_UNLCK, F_WRLCK } from '../../../src/base/posix.ts';
import type { Random } from '../../../src/base/random.ts';
import type { MetaClient } from '../../../src/client/meta/meta-client.ts';
import { OwnerNumbers } from '../../../src/client/vfs/locks/lock-owners.ts';
import { LockWaiters } from '../../../src/client/vfs/locks/lock-waiters.ts';
import { cancelLock } from '../../../src/client/vfs/op.ts';
import { LOCK_END_MAX, rangeMessage } from '../../../src/core/namespace/locks/ranges.ts';
import { LockOutcome, type Op } from '../../../src/gen/ringfs/v1/namespace.ts';
import { SHORT_PATIENCE_MS } from '../../support/meta/patience.ts';
import { SimLogger, type SimProcess } from '../harness/world.ts';
import type { ClusterChecks } from './checks.ts';
import type { Histories, OpenOperation } from './histories.ts';
import type { SimWorld } from './world.ts';

export interface LockUserComponents {
  readonly world: SimWorld;
  readonly checks: ClusterChecks;
  readonly histories: Histories;
  readonly client: MetaClient;
  readonly process: SimProcess;
  readonly random: Random;
}

interface Owner {
  readonly name: string;
  readonly number: number;
  readonly part: string;
  /** The earliest time at which it may have the lock. */
  readonly since: number;
  /** Puts the grant of its lock in doubt. */
  takeBack?: () => void;
}

const WAIT_MS_MAX = 1_500;
const UNLOCK_PAUSE_MS = 200;

/**
 * Takes and releases locks as a mount does. Some requests wait, some give up, and uncertain ones
 * are repeated.
 */
export class LockUser {
  readonly #c: LockUserComponents;
  readonly #name: string;
  readonly #waiters: LockWaiters;
  readonly #owners = new Set<Owner>();
  /**
   * Answers since the cluster last knew all locks of this client. If the client dies, the cluster
   * goes on with the locks from then.
   */
  #doubtful: (() => void)[] = [];
  /** The locks that were released meanwhile. Locks that are still held stay out of doubt. */
  #releases: { readonly atMs: number; readonly takeBacks: readonly Owner['takeBack'][] }[] = [];
  #lastOwner = 0;
  readonly #numbers = new OwnerNumbers();
  #sessionsLost = 0;

  constructor(components: LockUserComponents, name: string) {
    const { client, process } = components;
    this.#c = components;
    this.#name = name;
    this.#waiters = new LockWaiters({ meta: client, timers: process, logger: new SimLogger(process) });
    client.onLocks((event) => {
      this.#waiters.onEvent(event);
      if (event.type === 'revoked') this.#lose(`lock ${event.ino}`);
      if (event.type === 'reconnected') this.#cameBack();
      if (event.type !== 'lost') return;
      this.#sessionsLost += 1;
      components.world.counts.sessionsLost += 1;
      this.died();
    });
  }

  /** The session ends or has ended. The time at which its locks were released is unknown. */
  died(): void {
    this.#lose();
  }

  /** After a revocation or a withdrawal, other clients have met the locks that the cluster knew. */
  #cameBack(): void {
    const { nowMs, options } = this.#c.world;
    const longAgoMs = options.refusals > 0 ? nowMs : nowMs - SHORT_PATIENCE_MS / 2;
    const old = this.#releases.filter(({ atMs }) => atMs < longAgoMs);
    for (const takeBack of old.flatMap(({ takeBacks }) => takeBacks)) takeBack?.();
    this.#releases = this.#releases.filter(({ atMs }) => atMs >= longAgoMs);
  }

  /** The locks of one file, or all of them, are lost. */
  #lose(only?: string): void {
    this.#numbers.retire();
    for (const owner of this.#owners) {
      const { part, name, since } = owner;
      if (only !== undefined && part !== only) continue;
      this.#c.histories.begin(part, this.#name, { kind: 'lose', owner: name }, since);
      this.#owners.delete(owner);
    }
    for (const takeBack of this.#doubtful.splice(0)) takeBack();
  }

  /** Locks `ino` if possible, holds the lock for a while and releases it. */
  async use(ino: Ino, who: string): Promise<void> {
    const { histories, random, process } = this.#c;
    const number = this.#numbers.take();
    const exclusive = random.below(3) > 0;
    const part = `lock ${ino}`;
    const name = `${this.#name}#${++this.#lastOwner}`;
    const operation = histories.begin(part, who, { kind: 'lock', owner: name, exclusive });
    const owner: Owner = { name, number, part, since: operation.call };
    const session = this.#sessionsLost;
    this.#owners.add(owner);
    const held = await this.#acquire(ino, owner, exclusive, operation);
    if (held) {
      await process.sleep(random.below(this.#c.world.options.lockHoldMs));
      // A lost session has released the lock, and the history has it as `lose`.
      while (session === this.#sessionsLost && !(await this.#unlock(ino, owner, who))) {
        await process.sleep(UNLOCK_PAUSE_MS);
      }
    }
    this.#owners.delete(owner);
    this.#numbers.giveBack(number);
  }

  /** Returns whether the owner has the lock, or may have it. */
  async #acquire(ino: Ino, owner: Owner, exclusive: boolean, operation: OpenOperation): Promise<boolean> {
    const session = this.#sessionsLost;
    const waits = this.#c.random.below(2) === 0;
    const ticket = waits ? this.#waiters.newTicket() : 0;
    const wait = waits ? this.#waiters.add(ino, ticket) : undefined;
    try {
      const type = exclusive ? F_WRLCK : F_RDLCK;
      const { outcome, index } = await this.#commit(setLock(ino, owner.number, type, ticket));
      if (outcome === LockOutcome.GRANTED) {
        owner.takeBack = operation.end('granted', index);
        this.#answered(owner.takeBack);
        return true;
      }
      if (outcome === LockOutcome.REFUSED) {
        this.#answered(operation.end('refused', index));
        return false;
      }
      wait?.queued();
      return await this.#await(ino, ticket, wait!.ended, operation);
    } catch (error) {
      this.#numbers.retire();
      if (asFsError(error).code === 'ESTALE') throw error;
      operation.unknown();
      // A request that stayed in the queue would be granted after the unlock.
      while (waits && session === this.#sessionsLost && !(await this.#cancel(ino, ticket))) {
        await this.#c.process.sleep(UNLOCK_PAUSE_MS);
      }
      return true;
    } finally {
      this.#waiters.end(ticket, 'cancelled');
    }
  }

  async #await(
    ino: Ino,
    ticket: number,
    ended: Promise<'granted' | 'lost' | 'cancelled'>,
    operation: OpenOperation,
  ): Promise<boolean> {
    const { process, random } = this.#c;
    const patience = process.sleep(random.below(WAIT_MS_MAX)).then(() => 'tired' as const);
    const how = await Promise.race([ended, patience]);
    if (how === 'granted') {
      operation.end('granted');
      return true;
    }
    if (how === 'tired') {
      const { outcome } = await this.#commit(cancelLock({ ino, ticket }));
      if (outcome === LockOutcome.CANCELLED) {
        operation.forget();
        return false;
      }
      operation.end('granted');
      return true;
    }
    operation.unknown();
    return true;
  }

  /** Returns whether the request was answered. */
  #cancel(ino: Ino, ticket: number): Promise<boolean> {
    return this.#commit(cancelLock({ ino, ticket })).then(
      () => true,
      () => false,
    );
  }

  #answered(takeBack: () => void): void {
    const { locksUnreported, changesPending } = this.#c.client.stats();
    if (locksUnreported + changesPending === 0) [this.#doubtful, this.#releases] = [[], []];
    else this.#doubtful.push(takeBack);
  }

  async #unlock(ino: Ino, owner: Owner, who: string): Promise<boolean> {
    const operation = this.#c.histories.begin(owner.part, who, { kind: 'unlock', owner: owner.name });
    try {
      const { index } = await this.#commit(setLock(ino, owner.number, F_UNLCK, 0));
      const takeBack = operation.end('done', index);
      this.#releases.push({ atMs: this.#c.world.nowMs, takeBacks: [owner.takeBack, takeBack] });
      this.#answered(takeBack);
      return true;
    } catch {
      this.#numbers.retire();
      operation.unknown();
      return false;
    }
  }

  async #commit(op: Op): Promise<{ readonly outcome: LockOutcome | undefined; readonly index: number }> {
    // A lock belongs to the session that requested it.
    const ok = await this.#c.client.commit([op], { sameSession: true });
    this.#c.checks.acknowledged(this.#name, ok.index);
    return { outcome: ok.results[0]?.lock, index: ok.index };
  }
}

function setLock(ino: number, owner: number, type: number, ticket: number): Op {
  const range = rangeMessage(0n, LOCK_END_MAX);
  return { body: { $case: 'setLock', value: { ino, flock: true, owner, range, type, pid: 1, ticket } } };
}
