import type { RingExchanges } from '../../../gen/ringfs/v1/block.ts';
import type { ReplyBody } from '../../../ports/block-messages.ts';
import type { BlockContext } from '../context.ts';
import { chordReplyToWire, chordRequestFromWire } from '../wire.ts';

export async function ring(context: BlockContext, { exchanges }: RingExchanges): Promise<ReplyBody> {
  const replies = context.ring.handle(exchanges.map(chordRequestFromWire));
  return { $case: 'ring', value: { replies: replies.map(chordReplyToWire) } };
}
