import type { ServerId } from '../../base/ids.ts';
import { LOG_INDEX_MAX } from '../../base/limits.ts';
import { EntryType, type RaftEntry, type RaftMessage, RaftMessageType } from '../../gen/ringfs/v1/raft.ts';

/** Shared by all messages without entries. Frozen, so that no receiver can change it. */
const NO_ENTRIES = Object.freeze([]) as unknown as RaftEntry[];

/**
 * Makes a message with all fields, in one order: then V8 uses one hidden class for all messages.
 * Zero means unused.
 */
export function createMessage(
  type: RaftMessageType,
  from: ServerId,
  to: ServerId,
  term: number,
): RaftMessage {
  return {
    type,
    from,
    to,
    term,
    logTerm: 0,
    index: 0,
    commit: 0,
    entries: NO_ENTRIES,
    reject: false,
    rejectHint: 0,
    rejectHintTerm: 0,
    snapshot: undefined,
    stateHash: undefined,
    context: 0,
    force: false,
  };
}

/**
 * Whether a message may be sent before its Ready is persisted. Then the disks of leader and
 * followers work in parallel (thesis, 10.2.1).
 *
 * This is safe, because such a message promises nothing about the leader's disk. A node leads only
 * after its term and its vote are persisted. It counts its own entries only once they are
 * persisted.
 */
export function mayPrecedePersistence(message: RaftMessage): boolean {
  return message.type === RaftMessageType.APPEND || message.type === RaftMessageType.HEARTBEAT;
}

/** Heartbeats and their plain answers. Of the stored state they promise only the term. */
export function isSignOfLife({ type, reject }: RaftMessage): boolean {
  return type === RaftMessageType.HEARTBEAT || (type === RaftMessageType.HEARTBEAT_RESPONSE && !reject);
}

function isCount(value: number): boolean {
  return Number.isInteger(value) && value >= 0 && value <= LOG_INDEX_MAX;
}

/**
 * The entries must follow (index, logTerm) without gaps. Their terms must not decrease, nor exceed
 * the sender's term.
 */
function entriesAreSane(message: RaftMessage): boolean {
  let index = message.index;
  let term = message.logTerm;
  for (const entry of message.entries) {
    index += 1;
    if (entry.index !== index || entry.term < term || entry.term > message.term) return false;
    if (!isCount(entry.term) || entry.term === 0) return false;
    if (entry.type !== EntryType.NORMAL && entry.type !== EntryType.CONF_CHANGE) return false;
    if (!(entry.data instanceof Uint8Array)) return false;
    term = entry.term;
  }
  return index <= LOG_INDEX_MAX;
}

/** False for a message that no correct node sends to `self`. Such a message is dropped. */
export function isSaneMessage(message: RaftMessage, self: ServerId): boolean {
  if (message.to !== self || message.from === self || message.from === '') return false;
  if (!isCount(message.term) || message.term === 0) return false;
  if (!isCount(message.index) || !isCount(message.logTerm) || !isCount(message.commit)) return false;
  if (!isCount(message.rejectHint) || !isCount(message.rejectHintTerm) || !isCount(message.context)) {
    return false;
  }
  if (message.type !== RaftMessageType.APPEND) return true;
  if (message.logTerm > message.term || (message.index === 0) !== (message.logTerm === 0)) return false;
  return entriesAreSane(message);
}

/** Only the leader of the message's term sends these types. */
export function isFromLeader(type: RaftMessageType): boolean {
  return (
    type === RaftMessageType.APPEND || type === RaftMessageType.HEARTBEAT || type === RaftMessageType.SNAPSHOT
  );
}
