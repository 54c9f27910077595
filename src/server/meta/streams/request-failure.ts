import { asFsError, ERRNO, errnoName } from '../../../base/errno.ts';
import { KvDamagedError } from '../../../ports/kv-store.ts';
import { AccessError, RevokedError } from '../access/access-error.ts';
import { NoRoomError } from '../leader/block-nodes/space-admission.ts';
import { ReplicaStoppedError } from '../raft/errors.ts';
import {
  NotLeaderError,
  OverloadedError,
  ProposalLostError,
  type Replica,
  WrongClusterError,
} from '../replica/replica.ts';
import type { ReplyBody } from '../requests/context.ts';

/** The reply to a failed request, and the level of its log line. */
export interface RequestFailure {
  readonly reply: ReplyBody;
  /**
   * - `error`: a fault of this program or machine.
   * - `warn`: a fault of the client, or too much load.
   * - `debug`: part of normal operation.
   */
  readonly level: 'error' | 'warn' | 'debug';
}

/** Translates an error of a request into the reply to the client. */
export function requestFailure(thrown: unknown, replica: Replica): RequestFailure {
  // The client sends a lost proposal to the new leader again, with the same sequence number.
  if (thrown instanceof NotLeaderError || thrown instanceof ProposalLostError) {
    return { reply: notLeaderReply(replica), level: 'debug' };
  }
  // The replica is starting or stopping.
  if (thrown instanceof ReplicaStoppedError) return { reply: notLeaderReply(replica), level: 'debug' };
  // The replica stops when its data is damaged, so another server must answer.
  if (thrown instanceof KvDamagedError) return { reply: notLeaderReply(replica), level: 'error' };
  if (thrown instanceof OverloadedError) {
    return { reply: errorReply(ERRNO.EAGAIN, 'overloaded'), level: 'warn' };
  }
  if (thrown instanceof RevokedError) {
    const value = { errno: thrown.errno, message: thrown.reason, keyRefused: true };
    return { reply: { $case: 'error', value }, level: 'debug' };
  }
  const error = asFsError(thrown);
  const isExpected =
    error instanceof NoRoomError ||
    EXPECTED.has(error.code) ||
    error instanceof AccessError ||
    error instanceof WrongClusterError;
  const level = error.code === 'EIO' ? 'error' : isExpected ? 'debug' : 'warn';
  // The message of an unknown error may contain paths of this machine. So only the log has it.
  const message = error.cause === undefined ? error.message : error.code;
  return { reply: errorReply(error.errno, message), level };
}

const EXPECTED: ReadonlySet<string> = new Set([
  'ESTALE',
  'ENODATA',
  'ENOENT',
  'ENOTDIR',
  'EPIPE',
  'EDQUOT',
  'EACCES',
]);

function errorReply(errno: number, message: string): ReplyBody {
  return { $case: 'error', value: { errno, message } };
}

/**
 * Names the leader, if it is known. This replica never names itself, because it has just refused
 * the request.
 */
export function notLeaderReply(replica: Replica): ReplyBody {
  const leader = replica.leader();
  const known = leader !== undefined && leader.id !== replica.id;
  return {
    $case: 'notLeader',
    value: { leaderId: known ? leader.id : '', leaderAddress: known ? leader.address : '' },
  };
}

/**
 * The outcome of a request as a metric label: `ok`, the name of an errno, or the reason why a
 * commit was refused.
 */
export function outcomeOf(reply: ReplyBody): string {
  if (reply.$case === 'error') return errnoName(reply.value.errno);
  if (reply.$case === 'notLeader') return 'not_leader';
  if (reply.$case !== 'commit') return 'ok';
  const { body } = reply.value;
  switch (body?.$case) {
    case 'rejected':
      return body.value.errno === 0 ? 'precondition_failed' : errnoName(body.value.errno);
    case 'missingBlocks':
      return 'missing_blocks';
    case 'sessionUnknown':
      return 'session_unknown';
    default:
      return 'ok';
  }
}
