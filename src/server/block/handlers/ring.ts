import { BlockErrorCode, type RingExchanges } from '../../../gen/ringfs/v1/block.ts';
import type { ReplyBody } from '../../../ports/block-messages.ts';
import type { BlockContext } from '../context.ts';
import { BlockRequestError, chordReplyToWire, chordRequestFromWire } from '../wire.ts';

export async function ring(context: BlockContext, { exchanges }: RingExchanges): Promise<ReplyBody> {
  // The sender then drops all virtual nodes of this one, as if it had stopped.
  if (context.ring.isOutside) {
    throw new BlockRequestError(BlockErrorCode.UNAVAILABLE, 'this node has left the ring');
  }
  const replies = context.ring.handle(exchanges.map(chordRequestFromWire));
  return { $case: 'ring', value: { replies: replies.map(chordReplyToWire) } };
}
