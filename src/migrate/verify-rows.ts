import { pathOf } from '../admin/fsck/paths.ts';
import { assert } from '../base/assert.ts';
import { equalBytes, toHex } from '../base/bytes.ts';
import { BLOCK_ID_BYTES } from '../base/limits.ts';
import { checkNamespace } from '../core/namespace/check/check-namespace.ts';
import { TAG } from '../core/namespace/check/scratch.ts';
import { blockIdOfKey, readU64, TABLE, tableRange } from '../core/namespace/keys.ts';
import { ATTR, BLOCK, CHUNK, DENTRY } from '../core/namespace/rows.ts';
import type { KvStore } from '../ports/kv-store.ts';
import { type NewNameOf, UNCHANGED_TABLES } from './convert-rows.ts';
import type { Workspace } from './workspace.ts';

/** Lines about losses that are shown. */
const LOSSES_TOLD_MAX = 20;

export interface VerifiedRows {
  readonly inodes: number;
  /** Blocks in use of which no server has a good copy. */
  readonly lostBlocks: number;
  /** Contradictions in the rows, as `ringfs meta check` finds them. */
  readonly findings: number;
  /** The first of both, for people. */
  readonly losses: readonly string[];
}

/** Compares converted rows with the old ones, and looks for what was wrong before. */
export async function verifyRows(
  old: KvStore,
  rows: KvStore,
  newNameOf: NewNameOf,
  workspace: Workspace,
): Promise<VerifiedRows> {
  await assertSameTree(old, rows, newNameOf);
  const losses = new Set<string>();
  let findings = 0;
  const sorted = await workspace.newStore();
  const { inodes } = await checkNamespace(rows, sorted, ({ check, ino, detail }) => {
    if (findings++ < LOSSES_TOLD_MAX) losses.add(`${check}${ino ? ` of inode ${ino}` : ''}: ${detail}`);
  });
  let lostBlocks = 0;
  for await (const [key, value] of old.scan(tableRange(TABLE.block))) {
    const name = blockIdOfKey(key);
    if (BLOCK.decode(value).refs === 0 || (await newNameOf(name)) !== undefined) continue;
    lostBlocks++;
    const gte = Uint8Array.of(TAG.blockUse, ...name);
    for await (const [use] of sorted.scan({ gte, lt: Uint8Array.of(...gte, 0xff) })) {
      if (losses.size >= LOSSES_TOLD_MAX) break;
      const ino = readU64(use, 1 + BLOCK_ID_BYTES);
      losses.add(`${(await pathOf(sorted, ino)) ?? `the deleted file ${ino}`} lacks a block`);
    }
  }
  return { inodes, lostBlocks, findings, losses: [...losses] };
}

/** Every inode, name, attribute and extent must be there, and say the same. */
async function assertSameTree(old: KvStore, rows: KvStore, newNameOf: NewNameOf): Promise<void> {
  for (const table of [TABLE.inode, TABLE.dentry, TABLE.chunk, ...UNCHANGED_TABLES]) {
    for await (const [key, before] of old.scan(tableRange(table))) {
      const after = await rows.get(key);
      const isSame = after !== undefined && (await saysTheSame(table, before, after, newNameOf));
      if (!isSame) assert(false, `the converted row ${toHex(key)} says the same as the old one`);
    }
  }
}

async function saysTheSame(
  table: number,
  before: Uint8Array,
  after: Uint8Array,
  newNameOf: NewNameOf,
): Promise<boolean> {
  if (table === TABLE.chunk) {
    const expected = CHUNK.decode(before);
    const names = await Promise.all(expected.extents.map(({ blockId }) => newNameOf(blockId)));
    const extents = expected.extents.map((extent, at) => ({
      ...extent,
      blockId: names[at] ?? extent.blockId,
    }));
    return equalBytes(CHUNK.encode({ ...expected, extents }), after);
  }
  const essence = (value: Uint8Array): Uint8Array => {
    if (table === TABLE.inode) return ATTR.encode({ ...ATTR.decode(value), parent: 0, names: undefined });
    return table === TABLE.dentry ? DENTRY.encode({ ...DENTRY.decode(value), since: 0 }) : value;
  };
  return equalBytes(essence(before), essence(after));
}
