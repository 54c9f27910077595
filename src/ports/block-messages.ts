/** The bodies of the messages between a block node and its callers. */

import type { BlockReply, BlockRequest } from '../gen/ringfs/v1/block.ts';

export type RequestBody = NonNullable<BlockRequest['body']>;
export type ReplyBody = NonNullable<BlockReply['body']>;
