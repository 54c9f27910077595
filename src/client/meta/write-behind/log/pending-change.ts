import { defined } from '../../../../base/assert.ts';
import { EMPTY_BYTES } from '../../../../base/bytes.ts';
import type { Attr, CommitOk, Time } from '../../../../gen/ringfs/v1/namespace.ts';
import { type UnsentBase, UnsentChange } from '../../../../gen/ringfs/v1/unsent.ts';
import type { KeptBlocks } from '../../../../ports/meta-service.ts';

/**
 * A change that this client has acknowledged, and that the cluster may lack. It is the message that
 * the intent log and the file of unsent changes store. A successor derives the other fields.
 */
export interface PendingChange extends UnsentChange {
  readonly time: Time;
  /** Has the content of the blocks. `blocks` is used only in the file. */
  readonly kept?: KeptBlocks | undefined;
  /** To be called when the content of `kept` is not needed any more. */
  unpin?: (() => void) | undefined;
  readonly inos: readonly number[];
  /** Directories whose entries the change has edited. */
  readonly directories: readonly number[];
  /** Set for locks. Called if the cluster does not get the locks with their batch. */
  readonly onLost?: (() => void) | undefined;
}

/** A file before a change of its content. A conflict copy begins with it. */
export interface Base extends UnsentBase {
  readonly attr: Attr;
}

/** A change with the rows that it has read. A reintegration compares the cluster with them. */
export interface TreeChange extends PendingChange {
  readonly ok: CommitOk;
  bases: Base[];
}

/** The other changes report locks, which are never reintegrated. */
export const isTreeChange = (change: PendingChange): change is TreeChange => change.ok !== undefined;

/** A change without operations that has read nothing. */
export const NO_CHANGE: Readonly<UnsentChange> = UnsentChange.decode(EMPTY_BYTES);

/** A change of the tree that an earlier worker or mount has stored. */
export function restored(change: UnsentChange, kept: KeptBlocks | undefined): PendingChange {
  const inos = defined(change.ok, 'the answer to a change').touched.map(({ attr }) => attr!.ino);
  return { ...change, time: defined(change.time, 'the time of a change'), kept, inos, directories: inos };
}

/** The inodes that the changes touch, with their first version and their last attributes. */
export function netEffectOf(changes: readonly TreeChange[]): Map<number, { since: number; after: Attr }> {
  const inodes = new Map<number, { since: number; after: Attr }>();
  for (const { attr, previousVersion } of changes.flatMap(({ ok }) => ok.touched)) {
    inodes.set(attr!.ino, { since: inodes.get(attr!.ino)?.since ?? previousVersion, after: attr! });
  }
  return inodes;
}
