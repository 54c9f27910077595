import { assert } from '../../base/assert.ts';
import { toBinary } from '../../base/bytes.ts';
import type { ServerId } from '../../base/ids.ts';
import { LOG_INDEX_MAX } from '../../base/limits.ts';
import type { RaftConfState, RaftMemberAddress } from '../../gen/ringfs/v1/raft.ts';

/**
 * Membership changes (thesis, chapter 4). A change of one voter is simple, because the majorities
 * before and after it overlap. All other changes go through a joint configuration, in which both
 * majorities have to agree. A second, empty change ends it.
 */

/**
 * - `add-voter`: adds a voter, or makes a learner one.
 * - `add-learner`: adds a learner, or demotes a voter.
 * - `promote`: makes a learner a voter; refused for any other node.
 * - `remove`: removes a member.
 * - `join`: adds a learner that the leader promotes once it has caught up; refused for a voter.
 * - `readmit`: records that a member has a new store, and keeps its role. It needs cluster level 6.
 */
export type ConfChangeKind = 'add-voter' | 'add-learner' | 'promote' | 'remove' | 'join' | 'readmit';

export interface ConfChangeStep {
  readonly kind: ConfChangeKind;
  readonly id: ServerId;
  /** The address of the member, for the driver. Empty: unchanged. */
  readonly address: string;
  /** Only with `readmit`: the index of this entry. */
  readonly admittedAt?: number;
}

export interface ConfChange {
  /**
   * - `auto`: a simple change where that is safe, otherwise a joint one.
   * - `joint-auto-leave`: the leader ends the joint configuration once it is applied.
   * - `joint-explicit`: the joint configuration lasts until a change without steps is proposed.
   */
  readonly transition: 'auto' | 'joint-auto-leave' | 'joint-explicit';
  /** Empty: end the joint configuration. */
  readonly steps: readonly ConfChangeStep[];
}

/** The configuration of a replica that belongs to no cluster yet. */
export const NO_MEMBERS: RaftConfState = {
  voters: [],
  learners: [],
  votersOutgoing: [],
  learnersNext: [],
  autoLeave: false,
  addresses: [],
  promotable: [],
};

export const LEAVE_JOINT: ConfChange = { transition: 'auto', steps: [] };

/*
 * Encoding: version (1), transition, number of steps. Then for each step: kind, length of the id,
 * id, length of the address, address. Each number is one byte. Transition and kind are positions in
 * the lists below. A step `readmit` ends with the length and the decimal digits of `admittedAt`.
 */
const VERSION = 1;
const TRANSITIONS = ['auto', 'joint-auto-leave', 'joint-explicit'] as const;
const KINDS = ['add-voter', 'add-learner', 'promote', 'remove', 'join', 'readmit'] as const;

function isText(text: string, bytesMin: number): boolean {
  return text.length >= bytesMin && text.length <= 255 && /^[\x21-\x7e]*$/.test(text);
}

const isIndex = (digits: string): boolean => /^[1-9]\d*$/.test(digits) && Number(digits) <= LOG_INDEX_MAX;

/**
 * Ids and addresses must be printable ASCII without blanks and have at most 255 bytes. There may be
 * at most 255 steps.
 */
export function encodeConfChange(change: ConfChange): Uint8Array {
  assert(change.steps.length <= 255, 'too many steps in a configuration change');
  const out: number[] = [VERSION, TRANSITIONS.indexOf(change.transition), change.steps.length];
  const putText = (text: string): void => {
    out.push(text.length);
    for (let i = 0; i < text.length; i++) out.push(text.charCodeAt(i));
  };
  for (const step of change.steps) {
    assert(
      isText(step.id, 1) && isText(step.address, 0),
      'a member id or address that is not printable ASCII',
    );
    out.push(KINDS.indexOf(step.kind));
    putText(step.id);
    putText(step.address);
    if (step.kind === 'readmit') putText(String(step.admittedAt));
  }
  return Uint8Array.from(out);
}

/** Undefined for anything that `encodeConfChange` does not write. */
export function decodeConfChange(data: Uint8Array): ConfChange | undefined {
  const transition = TRANSITIONS[data[1] ?? -1];
  const count = data[2];
  if (data[0] !== VERSION || transition === undefined || count === undefined) return undefined;
  let at = 3;
  const takeText = (): string => {
    const length = data[at] ?? 0;
    const text = toBinary(data.subarray(at + 1, at + 1 + length));
    at += 1 + length;
    return text;
  };
  const steps: ConfChangeStep[] = [];
  for (let i = 0; i < count; i++) {
    const kind = KINDS[data[at] ?? -1];
    at += 1;
    const id = takeText();
    const address = takeText();
    const digits = kind === 'readmit' ? takeText() : undefined;
    if (kind === undefined || at > data.length || !isText(id, 1) || !isText(address, 0)) return undefined;
    if (digits !== undefined && !isIndex(digits)) return undefined;
    steps.push({ kind, id: id as ServerId, address, ...(digits && { admittedAt: Number(digits) }) });
  }
  return at === data.length ? { transition, steps } : undefined;
}

/**
 * The configuration after `change`, or undefined if `conf` does not allow it. It depends on the
 * arguments only, so all replicas get the same result.
 */
export function changedConfState(conf: RaftConfState, change: ConfChange): RaftConfState | undefined {
  const joint = conf.votersOutgoing.length > 0;
  if (change.steps.length === 0) return joint ? leftJoint(conf) : undefined;
  if (joint) return undefined;
  const members: Members = {
    voters: new Set(conf.voters),
    learners: new Set(conf.learners),
    promotable: new Set(conf.promotable),
    addresses: new Map(conf.addresses.map((member) => [member.id, member])),
  };
  if (!applySteps(change.steps, members) || members.voters.size === 0) return undefined;
  const { voters, learners } = members;
  const difference =
    conf.voters.filter((id) => !voters.has(id)).length +
    [...voters].filter((id) => !conf.voters.includes(id)).length;
  if (change.transition === 'auto' && difference <= 1) return makeConfState(members);
  // A voter of the outgoing half becomes a learner only when the joint configuration ends.
  const outgoing = new Set(conf.voters);
  const learnersNow = new Set([...learners].filter((id) => !outgoing.has(id)));
  for (const member of conf.addresses) {
    if (outgoing.has(member.id) && !members.addresses.has(member.id)) {
      members.addresses.set(member.id, member);
    }
  }
  return {
    ...makeConfState({ ...members, learners: learnersNow }),
    votersOutgoing: [...outgoing].sort(),
    learnersNext: [...learners].filter((id) => outgoing.has(id)).sort(),
    autoLeave: change.transition !== 'joint-explicit',
  };
}

interface Members {
  readonly voters: Set<string>;
  readonly learners: Set<string>;
  readonly promotable: Set<string>;
  readonly addresses: Map<string, RaftMemberAddress>;
}

/** Returns false for a change that is not allowed. */
function applySteps(steps: readonly ConfChangeStep[], members: Members): boolean {
  const { voters, learners, promotable, addresses } = members;
  const seen = new Set<string>();
  for (const { kind, id, address, admittedAt } of steps) {
    if (seen.has(id)) return false;
    seen.add(id);
    const before = addresses.get(id);
    if (kind === 'readmit') {
      if (!voters.has(id) && !learners.has(id)) return false;
      addresses.set(id, { id, address: address || (before?.address ?? ''), admittedAt });
      continue;
    }
    if (kind === 'promote' && !learners.has(id)) return false;
    if (kind === 'join' && voters.has(id)) return false;
    voters.delete(id);
    learners.delete(id);
    promotable.delete(id);
    if (kind === 'remove') {
      addresses.delete(id);
      continue;
    }
    if (kind === 'add-voter' || kind === 'promote') voters.add(id);
    else learners.add(id);
    if (kind === 'join') promotable.add(id);
    if (address !== '') addresses.set(id, { ...before, id, address });
  }
  return true;
}

function leftJoint(conf: RaftConfState): RaftConfState {
  const learners = [...conf.learners, ...conf.learnersNext].sort();
  const isMember = (id: string): boolean => conf.voters.includes(id) || learners.includes(id);
  return {
    ...conf,
    learners,
    addresses: conf.addresses.filter(({ id }) => isMember(id)),
    votersOutgoing: [],
    learnersNext: [],
    autoLeave: false,
  };
}

function makeConfState({ voters, learners, promotable, addresses }: Members): RaftConfState {
  return {
    ...NO_MEMBERS,
    voters: [...voters].sort(),
    learners: [...learners].sort(),
    addresses: [...addresses.keys()].sort().map((id) => addresses.get(id)!),
    promotable: [...promotable].sort(),
  };
}
