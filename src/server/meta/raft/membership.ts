import type { ServerId } from '../../../base/ids.ts';
import { type ConfChangeStep, encodeConfChange } from '../../../core/raft/conf-change.ts';
import type { PeerProgress, ProposeConfChangeResult, RaftCoreStatus } from '../../../core/raft/types.ts';
import type { ChangeMembersRequest, ReadmitRequest, RemoveMember } from '../../../gen/ringfs/v1/admin.ts';
import type { RaftConfState } from '../../../gen/ringfs/v1/raft.ts';
import type { Logger } from '../../../ports/logger.ts';
import { PROMOTE_INTERVAL_TICKS, PROMOTE_LAG_ENTRIES_MAX } from '../limits.ts';
import { NotLeaderError, notLeader } from '../replica/replica.ts';
import type { MemberAddress } from './members.ts';

/** `demote` makes a voter a learner. Only the leader itself asks for that. */
export type MemberChange =
  | NonNullable<ChangeMembersRequest['change']>
  | { readonly $case: 'demote'; readonly value: string };

/**
 * The change is invalid or would endanger the cluster. The message is for operators and says what
 * to do.
 */
export class MemberChangeRefusedError extends Error {
  override readonly name = 'MemberChangeRefusedError';
}

/** The change is not possible now. The message says why. Nothing was changed. */
export class MemberChangeLaterError extends Error {
  override readonly name = 'MemberChangeLaterError';
}

/** The answer to a change that has thrown `error`. Throws it again if it is unexpected. */
export function refusalOfChange(
  error: unknown,
  leader: NotLeaderError['leader'],
): { $case: 'refused'; value: string } | { $case: 'retry'; value: string } | ReturnType<typeof notLeader> {
  if (error instanceof MemberChangeRefusedError) return { $case: 'refused', value: error.message };
  if (error instanceof MemberChangeLaterError) return { $case: 'retry', value: error.message };
  if (error instanceof NotLeaderError) return notLeader(error.leader ?? leader);
  throw error;
}

export interface MembershipCore {
  status(): RaftCoreStatus;
  proposeConfChange(data: Uint8Array): ProposeConfChangeResult;
  transferLeadership(to: ServerId): void;
}

/**
 * Membership changes that an operator requests from the leader, one member at a time (thesis,
 * chapter 4). Changes that would stop the cluster are refused.
 */
export class Membership {
  readonly #core: MembershipCore;
  readonly #logger: Logger;
  #ticks = 0;

  constructor(core: MembershipCore, logger: Logger) {
    this.#core = core;
    this.#logger = logger;
  }

  /**
   * Proposes the change. Returns the index and term of its log entry, or undefined for a transfer
   * of leadership. Throws MemberChangeRefusedError, MemberChangeLaterError.
   */
  start(change: MemberChange): { readonly index: number; readonly term: number } | undefined {
    const status = this.#core.status();
    switch (change.$case) {
      case 'add':
        return this.#propose(addStep(change.value, status));
      case 'promote':
        return this.#propose(promoteStep(change.value, status));
      case 'demote':
        return this.#propose(demoteStep(change.value, status));
      case 'remove': {
        const step = removeStep(change.value, status);
        if (step.id === status.id) this.#handOver(status);
        return this.#propose(step);
      }
      default:
        checkTransfer(change.value, status);
        this.#core.transferLeadership(change.value as ServerId);
        return undefined;
    }
  }

  /** Proposes the first entry of a readmission. Throws like `start`. */
  readmit({ id, address }: ReadmitRequest): { readonly index: number; readonly term: number } {
    const { id: self, confState, progress, lastIndex } = this.#core.status();
    const member = progress.find((p) => p.id === id);
    if (member === undefined) {
      throw new MemberChangeRefusedError(
        `${id} is not a member; add it: ringfs cluster add ${id}=${address || 'HOST:PORT'}`,
      );
    }
    if (id === self || member.recentActive) {
      throw new MemberChangeLaterError(
        `the leader still hears a server ${id}; if that lasts, two machines have this name`,
      );
    }
    refuseTakenAddress({ id, address }, confState);
    return this.#propose({ id: id as ServerId, address, kind: 'readmit', admittedAt: lastIndex + 1 });
  }

  /**
   * Proposes to make a new member a voter once it has caught up. Before that, its vote would only
   * delay commits (thesis, 4.2.1). Also proposes the new address of a member that has `moved`.
   * Returns true if it has proposed a change.
   */
  tick(moved?: MemberAddress): boolean {
    if (this.#ticks++ % PROMOTE_INTERVAL_TICKS !== 0) return false;
    const { role, progress, commit, confState } = this.#core.status();
    if (role !== 'leader') return false;
    if (moved !== undefined) return this.#recordAddress(moved, confState);
    const ready = progress.find((p) => confState.promotable.includes(p.id) && hasCaughtUp(p, commit));
    if (ready === undefined) return false;
    const steps = [{ kind: 'promote', id: ready.id, address: '' }] as const;
    const { ok } = this.#core.proposeConfChange(encodeConfChange({ transition: 'auto', steps }));
    if (ok) this.#logger.info({ id: ready.id }, 'a new member has caught up and becomes a voter');
    return ok;
  }

  /** Adds the member again in the role that it has. Replicas of every version understand that. */
  #recordAddress({ id, address }: MemberAddress, confState: RaftConfState): boolean {
    const kind = sameRole(id, confState);
    const { ok } = this.#core.proposeConfChange(
      encodeConfChange({ transition: 'auto', steps: [{ kind, id, address }] }),
    );
    if (ok) this.#logger.info({ id, address }, 'a member has moved to another address');
    return ok;
  }

  /**
   * Transfers leadership before the leader is removed. A removed leader could not make sure that
   * the others learn of the change.
   */
  #handOver({ id, confState, progress }: RaftCoreStatus): never {
    const others = progress.filter((p) => p.id !== id && confState.voters.includes(p.id) && p.recentActive);
    const target = others.reduce<PeerProgress | undefined>(
      (a, b) => (a && a.match >= b.match ? a : b),
      undefined,
    );
    if (target === undefined) {
      throw new MemberChangeLaterError(`${id} leads, and no other voter answers to take over`);
    }
    this.#core.transferLeadership(target.id);
    throw new MemberChangeLaterError(`${id} leads, and hands over to ${target.id} first`);
  }

  #propose(step: ConfChangeStep): { readonly index: number; readonly term: number } {
    const proposed = this.#core.proposeConfChange(encodeConfChange({ transition: 'auto', steps: [step] }));
    if (proposed.ok) {
      this.#logger.info({ ...step, index: proposed.index }, 'changing the members of the metadata cluster');
      return proposed;
    }
    if (proposed.reason === 'conf-change-invalid') {
      throw new MemberChangeRefusedError(
        'the current members do not allow this change; see: ringfs cluster list',
      );
    }
    throw new MemberChangeLaterError(
      proposed.reason === 'conf-change-pending'
        ? 'another change of members is under way'
        : `the leader takes no changes now (${proposed.reason})`,
    );
  }
}

function sameRole(id: string, { voters, promotable }: RaftConfState): ConfChangeStep['kind'] {
  return voters.includes(id) ? 'add-voter' : promotable.includes(id) ? 'join' : 'add-learner';
}

function refuseTakenAddress(
  { id, address }: { id: string; address: string },
  confState: RaftConfState,
): void {
  const holder = confState.addresses.find((a) => a.address === address && a.id !== id);
  if (holder === undefined || address === '') return;
  throw new MemberChangeRefusedError(
    `${address} is the address of member ${holder.id}; remove that one first`,
  );
}

function hasCaughtUp(member: PeerProgress, commit: number): boolean {
  const { learner, recentActive, state, match } = member;
  return learner && recentActive && state === 'replicate' && commit - match <= PROMOTE_LAG_ENTRIES_MAX;
}

function addStep(
  { id, address, learner }: { id: string; address: string; learner: boolean },
  { confState }: RaftCoreStatus,
): ConfChangeStep {
  if (confState.voters.includes(id)) throw new MemberChangeRefusedError(`${id} is a member already`);
  refuseTakenAddress({ id, address }, confState);
  return { kind: learner ? 'add-learner' : 'join', id: id as ServerId, address };
}

function promoteStep(id: string, { confState, progress, commit }: RaftCoreStatus): ConfChangeStep {
  if (confState.voters.includes(id)) throw new MemberChangeRefusedError(`${id} is a voter already`);
  const member = progress.find((p) => p.id === id);
  if (member === undefined) {
    throw new MemberChangeRefusedError(`${id} is not a member; add it first: ringfs cluster add`);
  }
  if (!member.recentActive) throw new MemberChangeLaterError(`${id} does not answer`);
  if (!hasCaughtUp(member, commit)) {
    throw new MemberChangeLaterError(`${id} is ${commit - member.match} entries behind`);
  }
  return { kind: 'promote', id: id as ServerId, address: '' };
}

function demoteStep(id: string, status: RaftCoreStatus): ConfChangeStep {
  if (id === status.id || !status.confState.voters.includes(id)) {
    throw new MemberChangeRefusedError(`${id} is no voting follower`);
  }
  return { ...removeStep({ id, force: false }, status), kind: 'add-learner' };
}

function removeStep(
  removal: RemoveMember,
  { id: self, confState, progress }: RaftCoreStatus,
): ConfChangeStep {
  const { id } = removal;
  const isMember = [...confState.voters, ...confState.learners].includes(id);
  if (!isMember) throw new MemberChangeRefusedError(`${id} is not a member`);
  const answers = (voter: string): boolean =>
    voter === self || progress.some((p) => p.id === voter && p.recentActive);
  const refusal = removalRefusal(removal, confState.voters, answers);
  if (refusal !== undefined) throw new MemberChangeRefusedError(refusal);
  // A new leader takes all members for active during its first election timeout, also dead ones.
  const follows = (voter: string): boolean =>
    voter === self || progress.some((p) => p.id === voter && p.recentActive && p.match > 0);
  if (removalRefusal(removal, confState.voters, follows) !== undefined) {
    throw new MemberChangeLaterError(`without ${id}, no majority has acknowledged entries of ${self} yet`);
  }
  return { kind: 'remove', id: id as ServerId, address: '' };
}

/** Why the remaining voters could not commit, like the strict reconfiguration check of etcd. */
export function removalRefusal(
  { id, force }: RemoveMember,
  voters: readonly string[],
  answers: (voter: string) => boolean,
): string | undefined {
  const left = voters.filter((voter) => voter !== id);
  if (left.length === 0) return `${id} is the last voter: nothing would be left`;
  const answering = left.filter(answers).length;
  if (!voters.includes(id) || answering > left.length / 2 || force) return undefined;
  return (
    `without ${id} only ${answering} of ${left.length} voters answer, which is no majority: the cluster would stop. ` +
    'Start the others again or add a voter first; --force removes it all the same'
  );
}

function checkTransfer(to: string, { id: self, confState, progress }: RaftCoreStatus): void {
  if (to === self) throw new MemberChangeRefusedError(`${to} leads already`);
  if (!confState.voters.includes(to)) throw new MemberChangeRefusedError(`${to} is not a voter`);
  if (progress.find((p) => p.id === to)?.recentActive !== true) {
    throw new MemberChangeLaterError(`${to} does not answer`);
  }
}
