import { isAddress, isServerId } from '../../base/address.ts';
import { BLOCK_ID_BYTES, LOG_INDEX_MAX, NODE_ID_LENGTH_MAX, VIRTUAL_NODES_MAX } from '../../base/limits.ts';
import type { BlockCopy, BlockNodeInfo, DrainProgress } from '../../gen/ringfs/v1/namespace.ts';
import type { Login } from '../../gen/ringfs/v1/on_behalf.ts';
import { CLUSTER_ID_LENGTH_MAX, DOMAIN_LENGTH_MAX } from './limits.ts';
import {
  between,
  bytesOf,
  emptyOr,
  free,
  message,
  optional,
  type Rule,
  textThat,
  textUpTo,
  upTo,
} from './rule.ts';

/** Rules for fields that several services share. */

export const address = textThat(isAddress, 'an address such as 10.0.0.1:7400');
export const addressOrNone = emptyOr(address);
export const serverId = textThat(isServerId, 'the name of a server');
/** An empty id stands for any cluster. */
export const clusterId = textUpTo(CLUSTER_ID_LENGTH_MAX);
/** The identity of a cluster, or the id of an epoch. */
export const historyId = textUpTo(64);
export const logIndex = upTo(LOG_INDEX_MAX);
export const blockId = bytesOf(BLOCK_ID_BYTES);
export const nothing: Rule<object> = message({});

const NODE_ID = new RegExp(`^[\\x21-\\x7e]{1,${NODE_ID_LENGTH_MAX}}$`);
export const nodeId = textThat((text) => NODE_ID.test(text), 'the name of a block node');

export const blockCopy: Rule<BlockCopy> = message({ blockId, length: free, uploadedAt: logIndex });

export const blockNode: Rule<BlockNodeInfo> = message({
  id: nodeId,
  address,
  // Sums over all nodes saturate, so any value is valid.
  capacityBytes: free,
  usedBytes: free,
  virtualNodes: between(1, VIRTUAL_NODES_MAX),
  availableBytes: free,
  domain: optional(textUpTo(DOMAIN_LENGTH_MAX)),
});

export const drainProgress: Rule<DrainProgress> = message({ blocksLeft: free, bytesLeft: free, done: free });

/** The name of a client, or `s3:` and an access key of up to 128 characters. */
export const login: Rule<string> = textUpTo(131);

const REMOTE_LENGTH_MAX = 128;

/** The person for whom a gateway asks. */
export const onBehalf: Rule<Login | undefined> = optional(
  message({ name: serverId, keyId: textUpTo(64), remote: textUpTo(REMOTE_LENGTH_MAX) }),
);
