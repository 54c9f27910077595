import assert from 'node:assert/strict';
import { it } from 'node:test';
import { strandedBatches, toUnsent } from '../../../src/client/meta/replay/unsent.ts';
import { Attr, Chunk, CommitOk, Op } from '../../../src/gen/ringfs/v1/namespace.ts';
import type { UnsentChange } from '../../../src/gen/ringfs/v1/unsent.ts';
import type { KeptBlocks } from '../../../src/ports/meta-service.ts';
import { bytes } from '../../support/namespace/namespace-ops.ts';

const EMPTY = new Uint8Array();
const attr = (ino: number): Attr => ({ ...Attr.decode(EMPTY), ino });
const chunk = (index: number): Chunk => ({ ...Chunk.decode(EMPTY), index });

it('an unsent change keeps each field when a mount reads it and writes it again', () => {
  // The type makes the compiler ask for each new field.
  const change: Required<UnsentChange> = {
    time: { sec: 1, nsec: 2 },
    ops: [Op.decode(EMPTY)],
    uploadedAt: 3,
    uid: 4,
    blocks: [bytes('block')],
    attrs: [attr(5)],
    entries: [{ parent: 6, name: bytes('name'), ino: 5 }],
    xattrs: { names: [bytes('user.known'), bytes('user.unknown')], values: [bytes('value')] },
    bases: [{ attr: attr(7), chunks: [chunk(8)], complete: true }],
    copied: [chunk(9)],
    ok: CommitOk.decode(EMPTY),
    underLock: true,
    lockedFiles: [attr(10)],
  };
  const unsent = { batches: [{ changes: [change] }], places: [] };
  const keep = (blocks: readonly Uint8Array[]) => ({ contents: () => blocks }) as KeptBlocks;
  const [batch] = strandedBatches(unsent, { isOldEpoch: false, wasBegun: false, keep });
  assert.deepEqual(toUnsent([batch!.changes], new Map()), unsent);
});
