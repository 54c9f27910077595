import type { ReplyBody, RequestBody } from '../../../ports/block-messages.ts';
import type { ReplyMemory } from '../../../ports/rpc.ts';
import type { BlockContext } from '../context.ts';
import { confirm } from './confirm.ts';
import { deleteBlocks, digests, has, list, verify } from './copies.ts';
import { get } from './get.ts';
import { hello } from './hello.ts';
import { info } from './info.ts';
import { locate } from './locate.ts';
import { put } from './put.ts';
import { findOwners, ring } from './ring.ts';
import { fragments, tier } from './tiers.ts';

/** Expected errors are those of `expectedErrorReply`. A slow handler calls `progress` often. */
type Handler<Request> = (
  context: BlockContext,
  request: Request,
  progress?: () => void,
  memory?: ReplyMemory,
) => Promise<ReplyBody>;

/** The handler of each request, by its name on the wire. A request without one does not compile. */
const HANDLERS: {
  readonly [Case in RequestBody['$case']]: Handler<Extract<RequestBody, { readonly $case: Case }>['value']>;
} = {
  hello,
  put,
  get,
  locate,
  has,
  list,
  digests,
  delete: deleteBlocks,
  verify,
  confirm,
  findOwners,
  ring,
  info,
  fragments,
  tier,
};

export function handle(
  context: BlockContext,
  { $case, value }: RequestBody,
  progress?: () => void,
  memory?: ReplyMemory,
): Promise<ReplyBody> {
  const run = HANDLERS[$case] as Handler<RequestBody['value']>;
  return run(context, value, progress, memory);
}
