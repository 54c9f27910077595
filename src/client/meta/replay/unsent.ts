/** Converts pending changes to the message in which they outlive their mount, and back. */
import type { Unsent, UnsentChange, UnsentXattrs } from '../../../gen/ringfs/v1/unsent.ts';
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
    batches: batches.map((changes) => ({ changes: changes.map(toMessage) })),
    places: [...places].map(([ino, { parent, name }]) => ({ parent, name, ino })),
  };
}

/** The mount may have sent each batch. */
export function strandedBatches({ batches }: UnsentChanges, { wasBegun, keep }: Adoption): StrandedBatch[] {
  return batches.map(({ changes }) => ({
    changes: changes.map((change) => fromMessage(change, keep)),
    maybeApplied: wasBegun ? 'partly' : true,
  }));
}

function toMessage({ time, ops, uploadedAt, uid, blocks, footprint }: AnsweredChange): UnsentChange {
  const { attrs, entries, xattrs, bases, copied = [], ok, underLock, lockedFiles = [] } = footprint;
  return {
    time,
    ops: [...ops],
    uploadedAt,
    uid,
    blocks: [...(blocks?.contents() ?? [])],
    attrs: [...attrs],
    entries: [...entries],
    xattrs: xattrs && listed(xattrs),
    bases: bases.map((base) => ({ ...base, chunks: [...base.chunks] })),
    copied: [...copied],
    ok,
    underLock,
    lockedFiles: [...lockedFiles],
  };
}

function listed(xattrs: Xattrs): UnsentXattrs {
  const known = xattrs.names.filter((name) => xattrs.value(name) !== undefined);
  const unknown = xattrs.names.filter((name) => xattrs.value(name) === undefined);
  return { names: [...known, ...unknown], values: known.map((name) => xattrs.value(name)!) };
}

/** The mount may have ended before the first put of a block. */
const maybeUnstored = (blocks: KeptBlocks): KeptBlocks => ({
  ...blocks,
  unstored: { store: async () => void (await blocks.uploadAgain()), release: () => undefined },
});

function fromMessage(change: UnsentChange, keep: Adoption['keep']): AnsweredChange {
  const { time, ops, uploadedAt, blocks, attrs, entries, xattrs, bases, copied, ok, underLock } = change;
  return {
    time: time!,
    ops,
    uploadedAt,
    uid: change.uid,
    blocks: blocks.length === 0 ? undefined : maybeUnstored(keep(blocks)),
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
