/**
 * The replica must not start from this directory. The message is for operators and says what to do.
 */
export class DataDirectoryError extends Error {
  override readonly name = 'DataDirectoryError';
}

/** The store has lost or changed what was written to it, and may lack committed entries. */
export class StoreDamagedError extends DataDirectoryError {
  constructor(location: string, what: string, cause?: unknown) {
    super(`the metadata in ${location} is damaged (${what})`, { cause });
  }
}

/**
 * The rows of this replica are wrong, so it must not take part in the cluster. The message is for
 * operators.
 */
export class StateDivergedError extends Error {
  override readonly name = 'StateDivergedError';
}

/** The replica has stopped or is stopping. */
export class ReplicaStoppedError extends Error {
  override readonly name = 'ReplicaStoppedError';
  constructor() {
    super('the replica is stopped');
  }
}

/**
 * The snapshot stream is invalid, or the replica cannot receive it now. The sender tries again
 * later.
 */
export class SnapshotRefusedError extends Error {
  override readonly name = 'SnapshotRefusedError';
}

/** A batch of messages that no correct replica sends. The stream that carried it is closed. */
export class RaftMessageRefusedError extends Error {
  override readonly name = 'RaftMessageRefusedError';
}

/**
 * The log has an entry of a later release. The rows are right up to that entry, so a newer program
 * can go on from them.
 */
export class UnknownCommandError extends Error {
  override readonly name = 'UnknownCommandError';
  constructor(index: number, unknown: string) {
    super(`log entry ${index} has ${unknown} that this RingFS does not know: upgrade RingFS on this machine`);
  }
}
