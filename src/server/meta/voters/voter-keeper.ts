import { readCluster } from '../../../core/namespace/read.ts';
import { Conditions, SOUND_AFTER_MS } from '../../../core/voters/conditions.ts';
import { nextVoterStep, type VoterStep, type VoterView } from '../../../core/voters/plan.ts';
import type { RaftPeerProgress } from '../../../gen/ringfs/v1/admin.ts';
import type { BlockNodeState } from '../../../gen/ringfs/v1/meta.ts';
import type { Audit } from '../../../ports/audit.ts';
import { Chore, UNTIL_WOKEN } from '../../../ports/chore.ts';
import type { Timers } from '../../../ports/clock.ts';
import type { Logger } from '../../../ports/logger.ts';
import { type MemberChange, MemberChangeLaterError, MemberChangeRefusedError } from '../raft/membership.ts';
import type { RaftReplica } from '../raft/raft-replica.ts';

const LOOK_INTERVAL_MS = 250;
/** A follower that keeps up stores a committed entry within some 20 ms. */
const LAG_MS_MAX = 3_000;
/** A member counts as leaving for so long after each request. The command repeats its request. */
const LEAVING_MS = 10_000;

export interface VoterKeeperComponents {
  readonly replica: Pick<
    RaftReplica,
    'id' | 'state' | 'status' | 'leader' | 'onRoleChange' | 'changeMembers'
  >;
  readonly timers: Timers;
  readonly logger: Logger;
  readonly audit?: Audit | undefined;
  readonly nodes: () => Promise<readonly BlockNodeState[]>;
}

interface Term {
  readonly chore: Chore;
  /** Time of the last request to remove each member. */
  readonly leaving: Map<string, number>;
  /** Undefined while an operator chooses the voters. */
  watch?: { readonly conditions: Conditions; readonly sinceMs: number } | undefined;
}

const ACTIONS = { promote: 'member.promote', demote: 'member.demote', transfer: 'member.lead' } as const;

const keepsUp = ({ recentlyActive, state, matchIndex, lagMs = 0 }: RaftPeerProgress): boolean =>
  recentlyActive && state !== 'snapshot' && matchIndex > 0 && lagMs <= LAG_MS_MAX;

/** At the leader of a cluster with a goal for its voters: makes the steps of `nextVoterStep`. */
export class VoterKeeper {
  readonly #c: VoterKeeperComponents;
  #term: Term | undefined;
  #stopped = false;

  /** Make it before the replica starts. */
  constructor(components: VoterKeeperComponents) {
    this.#c = components;
    components.replica.onRoleChange((role) => {
      this.#end();
      if (role === 'leader' && !this.#stopped) this.#begin();
    });
  }

  stop(): void {
    this.#stopped = true;
    this.#end();
  }

  #end(): void {
    void this.#term?.chore.stop();
    this.#term = undefined;
  }

  /** Call it after a change of the goal. */
  wake(): void {
    void this.#term?.chore.wake();
  }

  leader(): ReturnType<RaftReplica['leader']> {
    return this.#c.replica.leader();
  }

  /**
   * The change of an operator. With a goal, new members begin as spares, and a spare takes the vote
   * of a member before that is removed. Throws like `RaftReplica.changeMembers`.
   */
  async changeMembers(change: MemberChange): Promise<number> {
    const { replica } = this.#c;
    const term = this.#term;
    const goal = term === undefined ? 0 : await this.#goal();
    if (term === undefined || goal === 0) return await replica.changeMembers(change);
    if (change.$case === 'promote') {
      throw new MemberChangeRefusedError(
        'this cluster chooses its voters by itself; to choose them yourself, run: ringfs cluster voters manual',
      );
    }
    if (change.$case === 'remove' && !change.value.force) await this.#handOver(term, goal, change.value.id);
    return await replica.changeMembers(
      change.$case === 'add' ? { $case: 'add', value: { ...change.value, learner: true } } : change,
    );
  }

  /** Throws MemberChangeLaterError while there are steps to make before `id` is removed. */
  async #handOver(term: Term, goal: number, id: string): Promise<void> {
    const { replica, timers } = this.#c;
    if (!replica.status().voters.includes(id)) return;
    term.leaving.set(id, timers.nowMs());
    const view = await this.#look(term, goal);
    const awaitsSpare = view?.members.some(({ votes, condition }) => !votes && condition === 'recovering');
    if (view !== undefined && awaitsSpare !== true && nextVoterStep(view) === undefined) return;
    throw new MemberChangeLaterError(`${id} hands over its vote first`);
  }

  #begin(): void {
    const run = (): Promise<number> => this.#run(term);
    const options = { intervalMs: LOOK_INTERVAL_MS, failure: 'the voters could not be changed', run };
    const term: Term = { leaving: new Map(), chore: new Chore(this.#c, options) };
    this.#term = term;
    this.wake();
  }

  async #goal(): Promise<number> {
    return (await readCluster(this.#c.replica.state))?.votersGoal ?? 0;
  }

  async #run(term: Term): Promise<number> {
    const goal = await this.#goal();
    if (goal === 0) {
      term.watch = undefined;
      return UNTIL_WOKEN;
    }
    const view = await this.#look(term, goal);
    const step = view && nextVoterStep(view);
    if (step !== undefined) await this.#make(step);
    return LOOK_INTERVAL_MS;
  }

  /** Undefined until this leader can know which members are sound, and after its term. */
  async #look(term: Term, goal: number): Promise<VoterView | undefined> {
    const { replica, timers, nodes } = this.#c;
    const domains = new Map((await nodes()).map(({ info }) => [info?.id, info?.domain]));
    if (term !== this.#term) return undefined;
    const { voters, learners, peers } = replica.status();
    const nowMs = timers.nowMs();
    const ids = [...voters, ...learners];
    term.watch ??= { conditions: new Conditions(), sinceMs: nowMs };
    const { conditions, sinceMs } = term.watch;
    conditions.observe(
      new Map([[replica.id, true], ...peers.map((peer) => [peer.id, keepsUp(peer)] as const)]),
      nowMs,
    );
    for (const [id, askedMs] of term.leaving) {
      if (nowMs - askedMs > LEAVING_MS || !ids.includes(id)) term.leaving.delete(id);
    }
    // The first look can come before the first answers of the followers.
    if (nowMs - sinceMs < SOUND_AFTER_MS + LOOK_INTERVAL_MS || !voters.includes(replica.id)) return undefined;
    const members = ids.map((id) => ({
      id,
      votes: voters.includes(id),
      condition: conditions.of(id, nowMs),
      leaves: term.leaving.has(id),
      domain: domains.get(id) || id,
    }));
    return { goal, leader: replica.id, members };
  }

  async #make({ kind, id }: VoterStep): Promise<void> {
    const { replica, audit, logger } = this.#c;
    try {
      await replica.changeMembers({ $case: kind === 'transfer' ? 'transferTo' : kind, value: id });
    } catch (error) {
      if (!(error instanceof MemberChangeLaterError || error instanceof MemberChangeRefusedError)) {
        throw error;
      }
      logger.debug({ kind, id, reason: error.message }, 'a change of the voters has to wait');
      return;
    }
    const who = { role: 'server', name: replica.id, keyId: '' } as const;
    audit?.note({ action: ACTIONS[kind], target: id, outcome: 'done', who, from: 'automatic voters' });
  }
}
