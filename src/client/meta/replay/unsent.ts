/** Converts pending changes to the message in which they outlive their mount, and back. */
import type { Unsent, UnsentChange, UnsentName, UnsentXattrs } from '../../../gen/ringfs/v1/unsent.ts';
import type { KeptBlocks } from '../../../ports/meta-service.ts';
import { Xattrs } from '../cache/xattr-cache.ts';
import type { StrandedBatch } from './replay.ts';
import type { AnsweredChange, Place } from './steps.ts';

export type UnsentChanges = Pick<Unsent, 'batches' | 'places'>;

export interface Adoption {
  /** The changes are from another epoch of the cluster. */
  readonly isOldEpoch: boolean;
  /** An earlier replay of them has not ended. */
  readonly wasBegun: boolean;
  readonly keep: (blocks: readonly Uint8Array[]) => KeptBlocks;
}

export function toUnsent(
  batches: readonly (readonly AnsweredChange[])[],
  places: ReadonlyMap<number, Place>,
): UnsentChanges {
  return {
    batches: batches.map((changes) => ({
      changes: changes.map((change) => toMessage(change, change.blocks?.contents())),
    })),
    places: namesOf(places),
  };
}

export const namesOf = (places: ReadonlyMap<number, Place>): UnsentName[] =>
  [...places].map(([ino, { parent, name }]) => ({ parent, name, ino }));

/** The mount may have sent each batch. */
export function strandedBatches({ batches }: UnsentChanges, { wasBegun, keep }: Adoption): StrandedBatch[] {
  return batches.map(({ changes }) => ({
    changes: changes.map((change) =>
      fromMessage(change, change.blocks.length === 0 ? undefined : maybeUnstored(keep(change.blocks))),
    ),
    maybeApplied: wasBegun ? 'partly' : true,
  }));
}

/** A report of locks has no footprint. The message shares its arrays with the change. */
export function toMessage(
  { time, ops, uploadedAt, uid, footprint }: Pick<AnsweredChange, 'time' | 'ops'> & Partial<AnsweredChange>,
  blocks: readonly Uint8Array[] = [],
): UnsentChange {
  const {
    attrs = [],
    entries = [],
    xattrs,
    bases = [],
    copied = [],
    ok,
    underLock = false,
    lockedFiles = [],
  } = footprint ?? {};
  return {
    time,
    ops,
    uploadedAt,
    uid,
    blocks,
    attrs,
    entries,
    xattrs: xattrs && listed(xattrs),
    bases,
    copied,
    ok,
    underLock,
    lockedFiles,
  } as UnsentChange;
}

function listed(xattrs: Xattrs): UnsentXattrs {
  const known = xattrs.names.filter((name) => xattrs.value(name) !== undefined);
  const unknown = xattrs.names.filter((name) => xattrs.value(name) === undefined);
  return { names: [...known, ...unknown], values: known.map((name) => xattrs.value(name)!) };
}

/** The mount may have ended before the first put of a block. */
export const maybeUnstored = (blocks: KeptBlocks): KeptBlocks => ({
  ...blocks,
  unstored: { store: async () => void (await blocks.uploadAgain()), release: () => undefined },
});

export function fromMessage(change: UnsentChange, blocks: KeptBlocks | undefined): AnsweredChange {
  const { time, ops, uploadedAt, attrs, entries, xattrs, bases, copied, ok, underLock } = change;
  return {
    time: time!,
    ops,
    uploadedAt,
    uid: change.uid,
    blocks,
    footprint: {
      attrs,
      entries,
      xattrs: xattrs && Xattrs.of(xattrs),
      bases: bases.map((base) => ({ ...base, attr: base.attr! })),
      copied,
      ok: ok!,
      underLock,
      lockedFiles: change.lockedFiles,
    },
  };
}
