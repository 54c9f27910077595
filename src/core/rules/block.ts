import {
  BLOCK_IDS_PER_CALL_MAX,
  BLOCK_LEAVES_MAX,
  BLOCK_NODES_MAX,
  BLOCK_SIZE_BYTES_MAX,
  DIGESTS_PER_CALL_MAX,
  LOCATE_BLOCKS_PER_CALL_MAX,
  RING_EXCHANGES_PER_CALL_MAX,
  VERIFY_BLOCKS_PER_CALL_MAX,
} from '../../base/limits.ts';
import type {
  BlockIdRange,
  BlockRequest,
  LeafRange,
  RingExchange,
  RingMember,
} from '../../gen/ringfs/v1/block.ts';
import { CHORD_LIMITS } from '../chord/types.ts';
import { address, blockId, clusterId, historyId, logIndex, nodeId, nothing } from './fields.ts';
import { CLIENT_NAME_BYTES_MAX } from './limits.ts';
import {
  between,
  bytesUpTo,
  free,
  listOf,
  message,
  oneOf,
  optional,
  type Rule,
  required,
  textUpTo,
  upTo,
} from './rule.ts';
import { fragmentsRequest, tierCall } from './tiers.ts';

/** Requests of clients and other nodes to a block node. */

const LEAF_HASH_BYTES = 32;

const blockIds = listOf(blockId, BLOCK_IDS_PER_CALL_MAX);
const blockIdOrNone: Rule<Uint8Array> = (value) => (value.length === 0 ? undefined : blockId(value));

const member: Rule<RingMember> = message({ position: blockId, nodeId, address });

const ringExchange: Rule<RingExchange> = message({
  target: blockIdOrNone,
  sender: required(member),
  body: required(
    oneOf<NonNullable<RingExchange['body']>>({
      getNeighbors: nothing,
      notify: nothing,
      findSuccessor: message({ key: blockId }),
      leave: message({
        predecessor: optional(member),
        successors: listOf(member, CHORD_LIMITS.successorsMax),
      }),
    }),
  ),
});

export const blockRequest = oneOf<NonNullable<BlockRequest['body']>>({
  hello: message({
    clusterId,
    from: textUpTo(CLIENT_NAME_BYTES_MAX),
    origin: optional(message({ identity: historyId, epoch: historyId, address })),
  }),
  put: message({
    blockId,
    data: bytesUpTo(BLOCK_SIZE_BYTES_MAX),
    replicate: free,
    asCopies: free,
    uploadedAt: optional(logIndex),
    length: optional(upTo(BLOCK_SIZE_BYTES_MAX)),
    leafHashes: optional(bytesUpTo(BLOCK_LEAVES_MAX * LEAF_HASH_BYTES)),
  }),
  get: message({
    blockId,
    withUploadedAt: free,
    leaves: optional(
      message<LeafRange>({
        first: upTo(BLOCK_LEAVES_MAX),
        count: upTo(BLOCK_LEAVES_MAX),
        withHashes: free,
      }),
    ),
    compressed: free,
    place: free,
    forwarded: free,
    again: free,
  }),
  locate: message({ blockIds: listOf(blockId, LOCATE_BLOCKS_PER_CALL_MAX) }),
  has: message({ blockIds, uploadedAt: optional(logIndex), inFiles: free }),
  findOwners: message({ key: blockId, count: upTo(BLOCK_NODES_MAX) }),
  ring: message({ exchanges: listOf(ringExchange, RING_EXCHANGES_PER_CALL_MAX) }),
  // The handler cuts `limit` to its own maximum.
  list: message({ after: blockIdOrNone, until: blockIdOrNone, limit: free }),
  digests: message({
    ranges: listOf(
      message<BlockIdRange>({ after: blockIdOrNone, until: blockIdOrNone }),
      DIGESTS_PER_CALL_MAX,
    ),
  }),
  fragments: fragmentsRequest,
  tier: tierCall,
  info: message({ withRing: free }),
  // `before` is only compared, so any index is valid.
  delete: message({ blockIds, before: between(1, Number.MAX_SAFE_INTEGER) }),
  verify: message({ blockIds: listOf(blockId, VERIFY_BLOCKS_PER_CALL_MAX), heal: free }),
  confirm: message({
    blockIds,
    uploadedAt: listOf(logIndex, BLOCK_IDS_PER_CALL_MAX),
    read: listOf(free, BLOCK_IDS_PER_CALL_MAX),
  }),
});
