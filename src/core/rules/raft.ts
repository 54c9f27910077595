import { LOG_INDEX_MAX, SESSIONS_SILENT_REPORTED_MAX } from '../../base/limits.ts';
import type {
  RaftConfState,
  RaftEnvelope,
  RaftMessage,
  RaftSnapshotMeta,
  SnapshotHeader,
} from '../../gen/ringfs/v1/raft.ts';
import { EntryType, RaftMessageType } from '../../gen/ringfs/v1/raft.ts';
import { addressOrNone, clusterId, historyId, logIndex, serverId } from './fields.ts';
import { RAFT_MEMBERS_MAX, RAFT_MESSAGES_PER_ENVELOPE_MAX } from './limits.ts';
import {
  between,
  enumOf,
  free,
  judgedLater,
  listOf,
  message,
  optional,
  type Rule,
  required,
} from './rule.ts';

/**
 * Messages between the replicas of the metadata cluster. The Raft core checks how the numbers of a
 * message fit together.
 */

const members = listOf(serverId, RAFT_MEMBERS_MAX);
const term = logIndex;

const confState: Rule<RaftConfState> = message({
  voters: members,
  learners: members,
  votersOutgoing: members,
  learnersNext: members,
  autoLeave: free,
  // A member with an unusable address does not answer. That is no reason to refuse the others.
  addresses: listOf(
    message({ id: serverId, address: judgedLater, admittedAt: optional(logIndex) }),
    RAFT_MEMBERS_MAX,
  ),
  promotable: members,
});

const snapshotMeta: Rule<RaftSnapshotMeta> = message({
  index: logIndex,
  term,
  confState: optional(confState),
  stateHash: free,
});

export const raftMessage: Rule<RaftMessage> = message({
  type: enumOf(RaftMessageType),
  from: serverId,
  to: serverId,
  term: between(1, LOG_INDEX_MAX),
  logTerm: term,
  index: logIndex,
  commit: logIndex,
  entries: listOf(
    message({ term: between(1, LOG_INDEX_MAX), index: logIndex, type: enumOf(EntryType), data: free }),
    Number.MAX_SAFE_INTEGER,
  ),
  reject: free,
  rejectHint: logIndex,
  rejectHintTerm: term,
  snapshot: optional(snapshotMeta),
  context: logIndex,
  stateHash: optional(message({ index: logIndex, hash: free })),
  force: free,
  mayBlock: free,
  admittedAt: optional(logIndex),
  silence: optional(
    message({
      sessions: listOf(message({ session: logIndex, silentMs: free }), SESSIONS_SILENT_REPORTED_MAX),
    }),
  ),
  room: optional(message({ bytes: free, index: logIndex, displaced: free })),
  sender: optional(
    message({
      levelMax: free,
      identity: optional(historyId),
      epoch: optional(historyId),
      epochIndex: free,
      loadedIndex: free,
      admittedThrough: free,
    }),
  ),
});

/** The messages are checked one by one, so a bad one does not lose the others. */
export const raftEnvelope: Rule<RaftEnvelope> = message({
  clusterId,
  messages: listOf(judgedLater, RAFT_MESSAGES_PER_ENVELOPE_MAX),
  from: serverId,
  fromAddress: addressOrNone,
  // Only compared with the own address.
  toAddress: judgedLater,
});

/** First part of a snapshot stream. The checksum in the trailer covers the rows. */
export const snapshotHeader: Rule<SnapshotHeader> = message({
  clusterId,
  from: serverId,
  term,
  meta: required(snapshotMeta),
  formatVersion: judgedLater,
  level: judgedLater,
});
