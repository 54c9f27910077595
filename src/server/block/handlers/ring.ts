import { EMPTY_BYTES, fromHex } from '../../../base/bytes.ts';
import { BlockErrorCode, type FindOwners, type RingExchanges } from '../../../gen/ringfs/v1/block.ts';
import type { ReplyBody } from '../../../ports/block-messages.ts';
import type { BlockContext } from '../context.ts';
import {
  BlockRequestError,
  chordReplyToWire,
  chordRequestFromWire,
  memberToWire,
  positionFromWire,
} from '../wire.ts';

export async function ring(context: BlockContext, { exchanges }: RingExchanges): Promise<ReplyBody> {
  // The sender then drops all virtual nodes of this one, as if it had stopped.
  if (context.ring.isOutside) {
    throw new BlockRequestError(BlockErrorCode.UNAVAILABLE, 'this node has left the ring');
  }
  const replies = context.ring.handle(exchanges.map(chordRequestFromWire));
  return { $case: 'ring', value: { replies: replies.map(chordReplyToWire) } };
}

export async function findOwners(context: BlockContext, request: FindOwners): Promise<ReplyBody> {
  if (!context.ring.joined) {
    throw new BlockRequestError(BlockErrorCode.UNAVAILABLE, 'this node has not joined the ring');
  }
  const answer = context.ring.core.owners(positionFromWire(request.key), Math.max(1, request.count));
  if (!answer.done) {
    const nothing = { owners: [], rangeStart: EMPTY_BYTES, rangeEnd: EMPTY_BYTES };
    return { $case: 'owners', value: { ...nothing, done: false, nextHop: memberToWire(answer.nextHop) } };
  }
  return {
    $case: 'owners',
    value: {
      done: true,
      owners: answer.owners.map(memberToWire),
      nextHop: undefined,
      rangeStart: fromHex(answer.rangeStart),
      rangeEnd: fromHex(answer.rangeEnd),
    },
  };
}
