import { defined } from '../../base/assert.ts';
import { QueueFullError } from '../../base/async.ts';
import { fromHex, toHex } from '../../base/bytes.ts';
import type { BlockId } from '../../base/ids.ts';
import { BLOCK_ID_BYTES } from '../../base/limits.ts';
import type { Position } from '../../core/chord/identifiers.ts';
import type { ChordBody, ChordReply, ChordRequest, Member } from '../../core/chord/types.ts';
import {
  BlockErrorCode,
  type RingExchange,
  type RingExchangeReply,
  type RingMember,
} from '../../gen/ringfs/v1/block.ts';
import type { ReplyBody } from '../../ports/block-messages.ts';
import { BlockStoreError } from '../../ports/block-store.ts';
import { ObjectStoreError } from '../../ports/object-store.ts';
import { GivenUpError } from '../../ports/rpc.ts';

/** An expected failure. The caller gets it as a reply with this code. */
export class BlockRequestError extends Error {
  override readonly name = 'BlockRequestError';
  readonly code: BlockErrorCode;
  constructor(code: BlockErrorCode, message: string) {
    super(message);
    this.code = code;
  }
}

export const wrongContent = (): BlockRequestError =>
  new BlockRequestError(BlockErrorCode.INVALID, 'the content does not have this hash');

export function errorReply(code: BlockErrorCode, message: string): ReplyBody {
  return { $case: 'error', value: { code, message } };
}

const ERROR_NAMES: ReadonlyMap<BlockErrorCode, string> = new Map(
  Object.entries(BlockErrorCode).map(([name, code]) => [code, name.toLowerCase()]),
);

/** `ok`, or the name of the error code. */
export function outcomeOf(reply: ReplyBody): string {
  return reply.$case === 'error' ? (ERROR_NAMES.get(reply.value.code) ?? 'unrecognized') : 'ok';
}

/** The store has not tried the call, because its disk fails or hangs. The watch has logged that. */
export const isRefusal = (error: unknown): boolean =>
  error instanceof BlockStoreError && error.code === 'closed';

/** The reply for an expected error, otherwise undefined. */
export function expectedErrorReply(error: unknown): ReplyBody | undefined {
  if (error instanceof BlockRequestError) return errorReply(error.code, error.message);
  if (error instanceof QueueFullError || error instanceof GivenUpError || error instanceof ObjectStoreError) {
    return errorReply(BlockErrorCode.UNAVAILABLE, error.message);
  }
  if (!(error instanceof BlockStoreError)) return undefined;
  const code = {
    corrupt: BlockErrorCode.CORRUPT,
    'no-space': BlockErrorCode.NO_SPACE,
    io: BlockErrorCode.IO,
    closed: BlockErrorCode.UNAVAILABLE,
  }[error.code];
  return errorReply(code, error.message);
}

/** Throws BlockRequestError INVALID. */
function hexFromWire(bytes: Uint8Array, what: string): string {
  if (bytes.length === BLOCK_ID_BYTES) return toHex(bytes);
  throw new BlockRequestError(BlockErrorCode.INVALID, `${what} is not 32 bytes`);
}

export const blockIdFromWire = (bytes: Uint8Array): BlockId => hexFromWire(bytes, 'block id') as BlockId;

export const positionFromWire = (bytes: Uint8Array): Position => hexFromWire(bytes, 'position') as Position;

export function memberToWire(member: Member): RingMember {
  return { position: fromHex(member.position), nodeId: member.nodeId, address: member.address };
}

export function memberFromWire(member: RingMember): Member {
  return { position: positionFromWire(member.position), nodeId: member.nodeId, address: member.address };
}

export function chordRequestToWire(request: ChordRequest): RingExchange {
  const target = request.target === undefined ? new Uint8Array(0) : fromHex(request.target);
  return { target, sender: memberToWire(request.sender), body: chordBodyToWire(request.body) };
}

function chordBodyToWire(body: ChordBody): NonNullable<RingExchange['body']> {
  switch (body.kind) {
    case 'neighbors':
      return { $case: 'getNeighbors', value: {} };
    case 'notify':
      return { $case: 'notify', value: {} };
    case 'find':
      return { $case: 'findSuccessor', value: { key: fromHex(body.key) } };
    case 'leave': {
      const predecessor = body.predecessor && memberToWire(body.predecessor);
      return { $case: 'leave', value: { predecessor, successors: body.successors.map(memberToWire) } };
    }
  }
}

export function chordRequestFromWire(exchange: RingExchange): ChordRequest {
  return {
    target: exchange.target.length === 0 ? undefined : positionFromWire(exchange.target),
    sender: memberFromWire(defined(exchange.sender, 'a checked request')),
    body: chordBodyFromWire(defined(exchange.body, 'a checked request')),
  };
}

function chordBodyFromWire(body: NonNullable<RingExchange['body']>): ChordBody {
  switch (body.$case) {
    case 'getNeighbors':
      return { kind: 'neighbors' };
    case 'notify':
      return { kind: 'notify' };
    case 'findSuccessor':
      return { kind: 'find', key: positionFromWire(body.value.key) };
    case 'leave': {
      const { predecessor, successors } = body.value;
      return {
        kind: 'leave',
        predecessor: predecessor && memberFromWire(predecessor),
        successors: successors.map(memberFromWire),
      };
    }
  }
}

/** Undefined: there is no such virtual node. */
export function chordReplyToWire(reply: ChordReply | undefined): RingExchangeReply {
  if (reply === undefined) {
    return { predecessor: undefined, successors: [], done: false, result: undefined, unknown: true };
  }
  return {
    predecessor: reply.predecessor && memberToWire(reply.predecessor),
    successors: reply.successors.map(memberToWire),
    done: reply.done,
    result: reply.result && memberToWire(reply.result),
    unknown: false,
  };
}

/** Undefined: there is no such virtual node. Throws BlockRequestError INVALID. */
export function chordReplyFromWire(reply: RingExchangeReply): ChordReply | undefined {
  if (reply.unknown) return undefined;
  return {
    predecessor: reply.predecessor && memberFromWire(reply.predecessor),
    successors: reply.successors.map(memberFromWire),
    done: reply.done,
    result: reply.result && memberFromWire(reply.result),
  };
}
